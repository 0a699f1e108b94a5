//! What limits the writes of a node at this moment.

use walrus_admin_api::snapshot::WritesView;

use super::rates::Rate;

/// From this share of its processors on, a node is limited by them.
const BUSY_SHARE: f64 = 0.85;
/// More than two groups of the write-ahead log wait.
const QUEUED_BYTES: u64 = 2 << 20;
/// Records wait for followers for longer than this.
const FOLLOWERS_SECONDS: f64 = 0.02;

/// `device`, `CPU`, `followers`, or `clients` if the node could take more; `None` while it is idle.
#[must_use]
pub fn of(writes: WritesView, rate: Rate) -> Option<&'static str> {
    // A few records are always on their way.
    let on_their_way = (rate.records_in * FOLLOWERS_SECONDS).max(16.0);
    if rate.cores.is_some_and(|cores| cores >= BUSY_SHARE * writes.cores as f64) {
        Some("CPU")
    } else if writes.queued_bytes >= QUEUED_BYTES {
        Some("device")
    } else if writes.unreplicated_records as f64 > on_their_way {
        Some("followers")
    } else {
        (rate.logged_bytes + rate.direct_bytes > 0.0).then_some("clients")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_bound_by_what_its_appends_wait_for() {
        for (cores, queued_bytes, unreplicated_records, records_in, expected) in [
            (0.0, 0, 0, 0.0, None),
            (1.0, 4096, 100, 10_000.0, Some("clients")),
            (1.0, 4096, 300, 10_000.0, Some("followers")),
            (0.0, 0, 300, 0.0, Some("followers")),
            (1.0, 8 << 20, 300, 10_000.0, Some("device")),
            (3.9, 8 << 20, 300, 10_000.0, Some("CPU")),
        ] {
            let writes =
                WritesView { direct_bytes: 0, queued_bytes, unreplicated_records, cores: 4 };
            let rate = Rate {
                records_in,
                logged_bytes: records_in,
                cores: Some(cores),
                ..Rate::default()
            };
            assert_eq!(of(writes, rate), expected, "{writes:?} {rate:?}");
        }
    }
}
