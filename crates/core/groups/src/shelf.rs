//! The positions that a group had in deleted topics. They are kept for as long as such a topic can
//! be brought back, and no client sees them meanwhile.

use serde::{Deserialize, Serialize};
use walrus_queues::Saved;
use walrus_types::{Epoch, Offset, TimestampMs};

use crate::offsets::CommittedOffset;

/// How far a group has read a partition.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Position {
    Offset(CommittedOffset),
    Queue(Saved),
}

/// A position in a deleted topic. This type is the format of a record of `__consumer_offsets`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shelved {
    pub position: Position,
    pub expires_at: TimestampMs,
}

impl Position {
    /// The first offset that the group has not finished.
    #[must_use]
    pub fn start(&self) -> Offset {
        match self {
            Self::Offset(committed) => Offset(committed.offset),
            Self::Queue(saved) => saved.start(),
        }
    }

    /// Whether it says anything about the offsets from `cut` on.
    #[must_use]
    pub fn reaches_beyond(&self, cut: Offset) -> bool {
        match self {
            Self::Offset(committed) => committed.offset > cut.0,
            Self::Queue(saved) => {
                let mut lowered = saved.clone();
                lowered.cut(cut);
                lowered != *saved
            }
        }
    }

    /// An epoch of the topic that it belongs to, if one is known.
    #[must_use]
    pub fn epoch(&self) -> Option<Epoch> {
        match self {
            Self::Offset(committed) => committed.epoch(),
            Self::Queue(saved) => Some(saved.epoch),
        }
    }
}
