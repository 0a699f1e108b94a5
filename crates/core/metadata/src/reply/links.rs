//! Why a link or a mirror was not changed.

use serde::{Deserialize, Serialize};

use super::topics::{AddRefusal, ConfigBounds, ConfigRefusal, CreateRefusal};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum LinkRefusal {
    #[error("there is no such link")]
    Unknown,
    #[error("the name of a link has only letters, digits, '.', '_' and '-'")]
    Name,
    #[error("a cluster can have {0} links at most")]
    TooMany(u64),
    #[error("this cluster is read-only")]
    ReadOnly,
    #[error("the link belongs to cluster {0}, and another one responds at its address")]
    OtherCluster(String),
    #[error("{0} is still a mirror: promote it, fail over, or delete the topic")]
    HasMirror(String),
    #[error("{0} is not a topic of this link")]
    NotLinked(String),
    #[error("{0} is not promoted")]
    NotPromoted(String),
    #[error("the partition has changed meanwhile")]
    Changed,
    #[error("an offset or a leader epoch of the source is out of range")]
    Range,
    #[error(transparent)]
    Create(#[from] CreateRefusal),
    #[error(transparent)]
    Add(#[from] AddRefusal),
    #[error(transparent)]
    Configs(#[from] ConfigRefusal),
    #[error(transparent)]
    Settings(#[from] ConfigBounds),
    #[error("another link has a registry, and the ids of two would collide")]
    SecondRegistry,
}
