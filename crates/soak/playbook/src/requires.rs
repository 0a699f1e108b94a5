//! What a fault requires of the cluster and of the faults around it.

use crate::{
    spec::{Fault, RestoreCase},
    witnessed::{Damaged, Witnessed},
};

/// What a fault requires of the cluster's bucket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bucket {
    /// It works with and without one.
    Optional,
    /// It needs a bucket of any kind.
    Any,
    /// The one in the directory of the run, because the fault damages it.
    Folder,
    /// There must be none, because it would have the records that the fault takes from the nodes.
    Absent,
}

impl Bucket {
    #[must_use]
    pub const fn is_needed(self) -> bool {
        matches!(self, Self::Any | Self::Folder)
    }
}

impl Fault {
    #[must_use]
    pub const fn bucket(&self) -> Bucket {
        match self {
            Self::Restore { case: RestoreCase::DamagedSegment }
            | Self::Witnessed(
                Witnessed::BucketSkip | Witnessed::Damage { file: Damaged::Object, .. },
            ) => Bucket::Folder,
            Self::Restore { .. }
            | Self::Witnessed(Witnessed::Fork { .. } | Witnessed::Undelete { .. }) => Bucket::Any,
            Self::Witnessed(
                Witnessed::LoseSegment | Witnessed::LoseDisk | Witnessed::SecondFailure,
            ) => Bucket::Absent,
            _ => Bucket::Optional,
        }
    }

    /// Whether it loses the nodes and cuts every topic. It needs the nodes that the run began with.
    #[must_use]
    pub const fn replaces_cluster(&self) -> bool {
        matches!(self, Self::Restore { .. } | Self::Recover)
    }

    /// Whether the cluster has other nodes afterwards.
    #[must_use]
    pub const fn changes_members(&self) -> bool {
        matches!(self, Self::Join | Self::Remove | Self::Replace)
    }
}
