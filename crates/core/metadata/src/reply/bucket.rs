//! Why a change that concerns the bucket was refused.

use serde::{Deserialize, Serialize};

use super::CreateRefusal;
use crate::segment::Digest;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum BucketRefusal {
    #[error("the cluster has no bucket")]
    NoBucket,
    #[error("the cluster already has the bucket {url}")]
    HasOne { url: String },
    #[error("a restore needs a cluster without topics, and this one has {example}")]
    HasTopics { example: String },
    #[error("the segment was deleted or compacted")]
    Gone,
    #[error("the segment has the digest {known}")]
    OtherDigest { known: Digest },
    #[error("no node has a replica of the segment")]
    LastCopy,
    #[error("another large change began before this one was complete")]
    Interrupted,
    #[error(transparent)]
    Topic(#[from] CreateRefusal),
    #[error("the change is invalid: {0}")]
    Invalid(String),
}
