//! Long-running operations: an operator requests a plan with the effects of a change, then runs it.
//! Whichever node is the controller carries it out.
//!
//! ```text
//!  request ──> plan ──> kept for minutes ──> run ──> BeginOperation in the metadata
//!            (pure)    plans: the controller's memory          │
//!                                                              v
//!            every node: rolls its own partitions     the controller: progress ──> next step
//!            (rolling)                                    (pure)          (drive)   or EndOperation
//! ```
//!
//! Each kind of operation has one file in `kinds/`, behind the traits of `kind.rs`. Its plan and its
//! progress are pure, and the progress follows from the metadata, the [`census`], the metadata
//! quorum and what nodes report about their disks, so a new controller continues with the same
//! step. [`node_change`] has the effects of drains, undrains and removals. The other modules carry
//! the decisions out.

mod ages;
pub(crate) mod census;
pub mod documents;
pub(crate) mod drive;
mod kind;
mod kinds;
pub(crate) mod node_change;
pub(crate) mod plan;
pub(crate) mod plans;
pub(crate) mod progress;
mod racks;
pub mod refusal;
pub mod removal;
pub mod replacement;
pub mod requests;
pub(crate) mod rolling;
mod state;
mod tally;

use std::sync::Arc;

use walrus_admin_api::{ApiError, disk::NodeDisks};
use walrus_broker::controller::FailedRepair;
use walrus_host::spawn_blocking;
use walrus_metadata::{Metadata, Topic};
use walrus_raft::{QuorumMember, RaftId};

pub use self::state::Operations;
use self::{census::Census, node_change::Facts, refusal::broken_off};
use crate::{disks, node_stats::others, operator::Operator};

/// The state of the cluster that decisions are based on.
#[derive(Debug, Clone)]
pub struct Look {
    pub metadata: Arc<Metadata>,
    pub census: Arc<Census>,
    members: Vec<QuorumMember>,
    leader: Option<RaftId>,
    disks: Vec<NodeDisks>,
    failing: Vec<FailedRepair>,
}

impl Look {
    /// Reads the state. Counts replicas if the metadata has changed.
    ///
    /// # Errors
    /// The count was aborted because the node is stopping.
    pub async fn take(operator: &Arc<Operator>) -> Result<Self, ApiError> {
        let metadata = operator.broker.metadata();
        let counting = Arc::clone(operator);
        let counted = Arc::clone(&metadata);
        let count = move || census_of(&counting, &counted);
        let census = spawn_blocking(count).await.map_err(|why| broken_off(&why))?;
        if !disks::draining_nodes(&metadata).is_empty() {
            others::gather(operator, others::PATIENCE).await;
        }
        let disks = disks::last_reported(operator, &metadata);
        let group = operator.broker.raft.quorum();
        let members = group.members();
        let failing = operator.broker.controller.failing_repairs(operator.broker.clock.uptime());
        Ok(Self { metadata, census, members, leader: group.leader(), disks, failing })
    }

    pub fn facts(&self) -> Facts<'_> {
        let Self { metadata, census, members, leader, disks, failing } = self;
        Facts { metadata, census, members, leader: *leader, disks, failing }
    }
}

/// The replica counts of a metadata version. If they are not cached, this reads all partitions: do
/// not call it on a thread that serves clients.
pub fn census_of(operator: &Operator, metadata: &Metadata) -> Arc<Census> {
    operator.operations.census.of(metadata, |topic| min_insync(operator, topic))
}

/// The topic's `min.insync.replicas`.
pub(crate) fn min_insync(operator: &Operator, topic: &Arc<Topic>) -> usize {
    usize::try_from(operator.broker.view(topic).config.min_insync_replicas).unwrap_or(1)
}
