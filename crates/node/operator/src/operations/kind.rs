//! What a kind of operation provides. `kinds/` has one file for each kind.

use std::sync::Arc;

use futures::future::BoxFuture;
use walrus_admin_api::ApiError;
use walrus_metadata::{Metadata, Operation, Outcome, security::Role};
use walrus_types::{NodeId, TimestampMs};

use crate::{
    Operator,
    cuts::Sketch,
    operations::{
        Look,
        node_change::Facts,
        plan::{Judged, Known},
        progress::Progress,
    },
};

/// The result of [`Planner::inquire`]: the gaps that the change would make in partitions.
pub(super) type Inquiry<'a> = BoxFuture<'a, Result<Vec<Sketch>, ApiError>>;

/// The result of [`Runner::step`]: an outcome if the operation has to end.
pub(super) type Step<'a> = BoxFuture<'a, Result<Option<Outcome>, ApiError>>;

/// The result of [`Planner::begin`] and [`Runner::stop`].
pub(super) type Action<'a> = BoxFuture<'a, Result<(), ApiError>>;

/// A request for a change, which can be planned.
pub(super) trait Planner: Send + Sync {
    /// The node whose client connections the plan reports.
    fn clients_at(&self) -> Option<NodeId> {
        None
    }

    /// The number of voters of the metadata quorum after the change.
    fn voters_after(&self, facts: Facts<'_>) -> usize {
        facts.voters()
    }

    /// Finds out what the plan needs beyond [`Known`], so that [`Self::plan`] can be pure.
    fn inquire<'a>(&'a mut self, _operator: &'a Arc<Operator>, _look: &'a Look) -> Inquiry<'a> {
        Box::pin(async { Ok(Vec::new()) })
    }

    /// The effects of the change. Fails if the request names something that does not exist.
    fn plan(&self, known: Known<'_>) -> Result<Judged, ApiError>;

    /// Starts work that the operation only follows. The operation is recorded afterwards, so a
    /// repeated request calls this again, and that must do no harm.
    fn begin<'a>(&'a self, _operator: &'a Arc<Operator>) -> Action<'a> {
        Box::pin(async { Ok(()) })
    }
}

/// An operation that has begun.
pub(super) trait Runner: Send + Sync {
    /// The name of the kind in documents and events.
    fn verb(&self) -> &'static str;

    /// What the operation changes, such as a node or a partition.
    fn subject(&self, metadata: &Metadata) -> String;

    /// The progress at `now`. It is pure, so every controller finds the same next step.
    fn progress(&self, operation: &Operation, facts: Facts<'_>, now: TimestampMs) -> Progress;

    /// What the controller does when the progress says `Next::OwnStep`.
    fn step<'a>(&'a self, _operator: &'a Operator, _look: &'a Look) -> Step<'a> {
        Box::pin(async { Ok(None) })
    }

    /// The role that may cancel the operation, or why nobody can.
    fn role_to_cancel(&self) -> Result<Role, ApiError> {
        Ok(Role::Operator)
    }

    /// Stops what [`Planner::begin`] has started, before the operation is cancelled. A repeated
    /// request calls this again, and that must do no harm.
    fn stop<'a>(&'a self, _operator: &'a Arc<Operator>) -> Action<'a> {
        Box::pin(async { Ok(()) })
    }
}
