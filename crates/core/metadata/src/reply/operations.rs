//! Why an operation was not started or ended. Nothing was changed then.

use serde::{Deserialize, Serialize};
use walrus_types::OperationId;

use super::NodeStateRefusal;

/// Why an operation was not started or ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum OperationRefusal {
    /// The operation never existed, or ended so long ago that it was deleted.
    #[error("there is no operation {id}")]
    Unknown {
        /// The operation of the command.
        id: OperationId,
    },
    /// The command was applied before, or another controller was first.
    #[error("operation {id} has already ended")]
    Ended {
        /// The operation of the command.
        id: OperationId,
    },
    /// A running operation changes the same node or segment.
    #[error("operation {id} is already changing this")]
    Busy {
        /// The running operation.
        id: OperationId,
    },
    /// Too many operations are running.
    #[error("{limit} operations are running, the maximum")]
    TooMany {
        /// The greatest number of running operations.
        limit: u64,
    },
    /// The list of partitions is empty or too long.
    #[error("an operation rolls 1 to {limit} partitions")]
    Targets {
        /// The greatest number of partitions.
        limit: u64,
    },
    /// The user name or the reason is too long.
    #[error("the user name may have {actor_max} bytes, and the reason {reason_max}")]
    TooLong {
        /// The greatest length of the user name in bytes.
        actor_max: u64,
        /// The greatest length of the reason in bytes.
        reason_max: u64,
    },
    /// The node has another disk than the one that the operation was planned for.
    #[error("the node has a new disk since the operation was planned")]
    OtherStorage,
    /// The operation needs a change of the node's state that is not possible.
    #[error(transparent)]
    Node(#[from] NodeStateRefusal),
    /// A segment that was to be given up has changed, or one of its nodes has returned.
    #[error("the segments or their nodes have changed since the plan was made")]
    NotLost,
}
