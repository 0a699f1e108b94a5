//! The leader epochs that Kafka clients see (KIP-320). Every request takes them from here.
//!
//! Each segment has an epoch of its own, so that epoch rises with each roll. Clients see the first
//! epoch of the *leadership*: the row of segments that one node leads without a break.
//!
//! ```text
//!  epoch of the segment     3      4      5   |   8      9     10
//!  leader                   A      A      A   |   B      B      B
//!  clients see              3      4      5   |   8      8      8
//!                                             ^ another leader, or records were lost
//! ```
//!
//! **A client learns of a truncation only where records were lost.** Consumers read committed
//! records, and only a lossy seal or a restore takes those away. So [`Chain::lost_from`] looks at
//! these alone, and holds for whatever epoch a client or a committed offset has.
//!
//! `docs/internals/epochs.md` describes the effect on each request.

use walrus_types::{Epoch, Offset};

use crate::{
    features::{Feature, Features},
    partition::Chain,
    segment::{Open, Reason, Segment, SegmentKey},
};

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

impl Chain {
    /// The leader epoch that clients get with the leader. It never falls.
    pub fn leader_epoch(&self) -> Epoch {
        self.led_since.unwrap_or(self.open.key.epoch)
    }

    /// Checks the epoch that a client sent. A negative one means that it sent none.
    pub fn judge(&self, given: i32) -> ClientEpoch {
        if given > self.open.key.epoch.0 {
            ClientEpoch::Ahead
        } else if given < 0 || self.is_led_since(Epoch(given)) {
            ClientEpoch::Holds
        } else {
            ClientEpoch::Fenced
        }
    }

    /// As [`Chain::judge`], for a consumer that reads from the replica in its rack. Another
    /// leader means nothing to it, if no records were lost and the epochs of records do not depend
    /// on its own.
    pub fn judge_with_rack(&self, given: i32) -> ClientEpoch {
        let is_harmless = || self.led_since.is_some() && self.lost_from(Epoch(given)).is_none();
        let judged = self.judge(given);
        if judged == ClientEpoch::Fenced && is_harmless() { ClientEpoch::Holds } else { judged }
    }

    /// The epoch of the record at `offset`, for a client whose epoch `known` holds. It does not fall
    /// along the log, because librdkafka commits no offset with a lower epoch than the last one. And
    /// a roll alone does not raise it, or the Java consumer would stop to ask for metadata.
    pub fn epoch_at(&self, offset: Offset, known: i32, features: Features) -> Option<Epoch> {
        let newest = match self.segment_at(offset)? {
            // Compaction gives a segment the oldest epoch of those that it has joined.
            Segment::Sealed(key, sealed) if key.revision > 0 => {
                Epoch(self.segment_at(sealed.end)?.key().epoch.0 - 1)
            }
            link @ (Segment::Sealed(..) | Segment::Open(_)) => link.key().epoch,
        };
        let is_known = known >= 0 && features.allows(Feature::LeadershipEpochs);
        let limit = self.led_since.or(is_known.then_some(Epoch(known)));
        Some(limit.map_or(newest, |limit| limit.min(newest)))
    }

    /// Records the leadership after a roll: `before` was the open segment.
    pub(crate) fn note_leadership(&mut self, before: &Open) {
        self.led_since = Some(if self.goes_on(Segment::Open(before), Segment::Open(&self.open)) {
            self.led_since.unwrap_or(before.key.epoch)
        } else {
            self.open.key.epoch
        });
    }

    fn is_led_since(&self, epoch: Epoch) -> bool {
        if let Some(since) = self.led_since {
            return epoch >= since;
        }
        // Clients see the epoch of each segment, so theirs is a few segments old at most.
        let mut link = Segment::Open(&self.open);
        while link.key().epoch > epoch {
            let Some((key, sealed)) = self.sealed.last_where(|key| *key < link.key()) else {
                return link.reason().is_by_leader() && self.lost_from(epoch).is_none();
            };
            let before = Segment::Sealed(*key, sealed);
            if !self.goes_on(before, link) {
                return false;
            }
            link = before;
        }
        true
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
            || self.inherited().iter().any(|inherited| inherited.end == next.base)
    }
}

impl Reason {
    /// Whether the leader itself sealed the segment before this one. Then no records were lost.
    fn is_by_leader(self) -> bool {
        match self {
            Self::Entries
            | Self::Bytes
            | Self::Age
            | Self::Operator
            | Self::Config
            | Self::Restart
            | Self::Retention
            | Self::QuorumLost
            | Self::Damage
            | Self::Drain
            | Self::Balance
            | Self::Widen
            | Self::Narrow => true,
            Self::Created | Self::Failover | Self::Unsafe | Self::Folded { .. } => false,
        }
    }
}
