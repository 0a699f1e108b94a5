//! Why the bucket cannot be used.

use walrus_backup::footer::Damage;
use walrus_bucket::BucketError;
use walrus_metadata::BucketRefusal;
use walrus_raft::ProposeError;
use walrus_types::ClusterId;

#[derive(Debug, Clone, thiserror::Error)]
pub enum BucketFailure {
    #[error("the cluster has no bucket")]
    NoBucket,
    #[error(transparent)]
    Store(#[from] BucketError),
    #[error("the object {name} is damaged: {damage}")]
    Damaged { name: String, damage: Damage },
    #[error(
        "cluster {0} was restored from the bucket and has taken it over; this cluster writes and \
         deletes nothing there, and should be switched off"
    )]
    TakenOver(ClusterId),
    #[error(
        "the bucket has lost the claim of this cluster; if this is the correct bucket (and its \
         directory is mounted), walrusctl bucket check takes the claim again"
    )]
    NoClaim,
    #[error(
        "the bucket has newer data than this node, whose disk has gone back in time, so nothing is \
         written or deleted there; to get the newer data, stop this node and run walrusctl cluster \
         restore on an empty one; to keep this node as it is, give it a new bucket with walrusctl \
         bucket replace URL"
    )]
    Ahead,
    /// This node's disk, or another node, did not give what was needed.
    #[error("{0}")]
    Local(String),
    #[error("the metadata cannot be changed: {0}")]
    Propose(#[from] ProposeError),
    #[error(transparent)]
    Refused(#[from] BucketRefusal),
}

impl BucketFailure {
    pub fn local(why: impl std::fmt::Display) -> Self {
        Self::Local(why.to_string())
    }

    /// What is wrong with the object that was read; `None` if the store or this node has failed.
    pub fn of_object(&self) -> Option<String> {
        match self {
            Self::Store(BucketError::NotFound(_)) => Some("it is missing".into()),
            Self::Store(why @ BucketError::Refused { .. }) => Some(why.to_string()),
            Self::Damaged { damage, .. } => Some(format!("it is damaged: {damage}")),
            _ => None,
        }
    }

    /// For `map_err`.
    pub fn of(name: &impl std::fmt::Display) -> impl Fn(Damage) -> Self {
        move |damage| Self::Damaged { name: name.to_string(), damage }
    }
}
