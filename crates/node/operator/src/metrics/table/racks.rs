//! Metrics of the traffic between racks.

use walrus_admin_api::rack::{Cause, RackBytes};

use crate::metrics::{
    family::{Family, Scrape},
    format::Samples,
};

pub(super) const RACKS: &[Family] = &[Family::counter(
    "walrus_rack_traffic_bytes_total",
    "Bytes exchanged with clients and nodes in the same, another or an unknown rack; each byte \
     is counted once",
    traffic,
)
.by(&["cause", "locality"])];

fn traffic(node: &Scrape<'_>, out: &mut Samples<'_>) {
    let Some(traffic) = &node.facts.racks else { return };
    for cause in Cause::ALL {
        let RackBytes { same, other, unknown } = traffic.of(cause);
        for (locality, bytes) in [("same", same), ("other", other), ("unknown", unknown)] {
            out.of(&[cause.name(), locality], bytes);
        }
    }
}
