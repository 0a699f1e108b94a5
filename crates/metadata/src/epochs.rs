//! Which leader epochs of Kafka clients are still valid (KIP-320).
//!
//! Every segment has a leader epoch of its own, so the epoch rises with each roll. While the leader
//! stays the same, this means nothing to clients: all records that they have read are still in the
//! log, and they send their requests to the right node. So an epoch is valid as long as the
//! leadership that it belongs to.
//!
//! ```text
//!  epoch      3      4      5   |   8      9     10
//!  leader     A      A      A   |   B      B      B      the leadership of B: 8 to 10
//!                               ^ another leader, or records were lost
//! ```
//!
//! `docs/internals/epochs.md` describes the effect on each request.

use walrus_types::Epoch;

use crate::{
    partition::Partition,
    segment::{Reason, Segment, SegmentKey},
};

/// The epochs in which one node has led a partition without interruption.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Leadership {
    /// The first epoch.
    pub since: Epoch,
    /// The epoch of the open segment.
    pub current: Epoch,
}

/// The result of the check of a client's leader epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ClientEpoch {
    /// The epoch belongs to the current leadership, or the client sent none.
    Holds,
    /// Another node has led since, or records were lost: the client has to refresh its metadata.
    Fenced,
    /// The client has newer metadata than this node.
    Ahead,
}

impl Leadership {
    /// Checks the epoch that a client sent. A negative one means that it sent none.
    pub fn judge(self, given: i32) -> ClientEpoch {
        if given > self.current.0 {
            ClientEpoch::Ahead
        } else if given < 0 || given >= self.since.0 {
            ClientEpoch::Holds
        } else {
            ClientEpoch::Fenced
        }
    }
}

/// The end of a leader epoch, for OffsetForLeaderEpoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EpochEnd {
    /// The epoch to which the end belongs.
    pub epoch: Epoch,
    /// The end offset of its leadership; `None` for the current one, whose end only the leader
    /// knows.
    pub end: Option<walrus_types::Offset>,
}

impl Partition {
    /// The current leadership, as far as the chain shows it.
    pub fn leadership(&self) -> Leadership {
        let mut links = self.chain();
        let mut before = links.next().expect("a chain has an open segment");
        let mut since = before.key().epoch;
        for link in links {
            if !self.goes_on(before, link) {
                since = link.key().epoch;
            }
            before = link;
        }
        Leadership { since, current: self.open().key.epoch }
    }

    /// The end of the leadership that the greatest epoch up to `asked` belongs to. For an epoch
    /// whose segments were empty, this is the epoch before it.
    ///
    /// An epoch before the whole chain may belong to the first leadership of the chain. If it
    /// cannot, its end is the log start offset, as in Kafka's epoch cache.
    pub fn epoch_end(&self, asked: Epoch) -> EpochEnd {
        let mut links = self.chain().peekable();
        let first = *links.peek().expect("a chain has an open segment");
        if asked < first.key().epoch && !first.reason().is_by_leader() {
            return EpochEnd { epoch: asked, end: Some(self.log_start()) };
        }
        let (mut epoch, mut before) = (asked.min(first.key().epoch), first);
        for link in links {
            let is_past = link.key().epoch > asked;
            if is_past && !self.goes_on(before, link) {
                break;
            }
            if !is_past {
                epoch = link.key().epoch;
            }
            before = link;
        }
        EpochEnd { epoch, end: before.end() }
    }

    /// Whether both segments belong to one leadership.
    fn goes_on(&self, before: Segment<'_>, next: Segment<'_>) -> bool {
        before.leader() == next.leader()
            && next.reason().is_by_leader()
            && !self.is_lost_between(before.key(), next.key())
    }

    /// Whether a seal or a restore between these segments may have lost records. Empty segments
    /// are not in the chain, and neither is the reason for which the next one was opened.
    pub fn is_lost_between(&self, before: SegmentKey, next: SegmentKey) -> bool {
        let last = self.losses().last_where(|key| key.epoch < next.epoch);
        last.is_some_and(|(key, _loss)| key.epoch >= before.epoch)
            || self.inherited().iter().any(|one| one.end == next.base)
    }
}

impl Reason {
    /// Whether the leader itself sealed the segment before this one. Then no records were lost.
    pub fn is_by_leader(self) -> bool {
        match self {
            Self::Entries
            | Self::Bytes
            | Self::Age
            | Self::Operator
            | Self::Config
            | Self::Restart
            | Self::Retention
            | Self::QuorumLost
            | Self::Drain
            | Self::Balance
            | Self::Widen
            | Self::Narrow => true,
            Self::Created | Self::Failover | Self::Unsafe => false,
        }
    }
}
