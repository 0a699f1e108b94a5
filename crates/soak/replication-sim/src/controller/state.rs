//! What the controller of a node knows.

use std::collections::BTreeMap;

use walrus_controller::{liveness::Watch, seal::ForcedSeal};
use walrus_replication::Writer;
use walrus_types::SegmentId;

pub(crate) struct Controller {
    pub(crate) term: u64,
    /// When a majority of the voters last responded.
    pub(crate) quorum_at: u64,
    pub(super) watch: Watch,
    pub(super) seals: BTreeMap<Writer, ForcedSeal>,
    /// When the end of each segment was decided.
    pub(super) decided_at: BTreeMap<SegmentId, u64>,
}
