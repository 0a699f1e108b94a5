//! Which broker epochs may no longer write to segments on this node.
//!
//! A fence applies to a node and not to a segment, so it covers segments that this node does not
//! know yet (M8). It takes effect at once, but is acknowledged only when it is on disk together
//! with all batches that were accepted before it (M7): the broker writes it to the WAL behind those
//! batches, and one flush covers both.
//!
//! A fence request contains the metadata index of the `Fence` command, and the broker first applies
//! the metadata up to that index. Then it knows every segment that the fenced broker epoch leads,
//! because no later roll may name it (M20), and an invalid request fences nobody.
//!
//! `replica.rs` checks the fences before it accepts a batch and before it reports a log end.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use walrus_types::{BrokerEpoch, NodeId};

/// The only leader that ever writes a segment: one node in one broker epoch (I1).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Writer {
    pub node: NodeId,
    pub broker_epoch: BrokerEpoch,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FenceEffect {
    /// Write the fence behind all accepted batches, flush, call [`Fences::durable`], then respond.
    FlushThenAnswer,
    /// The fence is on disk already: respond.
    Answer,
}

/// The fence of one node. Invariant: `durable <= up_to`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Fence {
    /// This broker epoch and all earlier ones are fenced.
    up_to: BrokerEpoch,
    durable: Option<BrokerEpoch>,
}

/// All fences that a node knows, at most one per node of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Fences(BTreeMap<NodeId, Fence>);

impl Fences {
    /// Restores the fences found on disk.
    pub fn restore(found: impl IntoIterator<Item = Writer>) -> Self {
        let mut fences = Self::default();
        for writer in found {
            fences.fence(writer);
            fences.durable(writer);
        }
        fences
    }

    /// Fences this broker epoch and all earlier ones.
    pub fn fence(&mut self, Writer { node, broker_epoch }: Writer) -> FenceEffect {
        let fence = self.0.entry(node).or_insert(Fence { up_to: broker_epoch, durable: None });
        fence.up_to = fence.up_to.max(broker_epoch);
        if fence.durable >= Some(broker_epoch) {
            FenceEffect::Answer
        } else {
            FenceEffect::FlushThenAnswer
        }
    }

    /// The flush for [`FenceEffect::FlushThenAnswer`] is done.
    ///
    /// # Panics
    /// When that broker epoch was never fenced.
    pub fn durable(&mut self, Writer { node, broker_epoch }: Writer) {
        let fence = self.0.get_mut(&node).expect("a fence is known before it is durable");
        assert!(broker_epoch <= fence.up_to, "{node} is fenced up to broker epoch {}", fence.up_to);
        fence.durable = fence.durable.max(Some(broker_epoch));
    }

    /// Whether this broker epoch is fenced, durably or not.
    #[must_use]
    pub fn covers(&self, writer: Writer) -> bool {
        self.0.get(&writer.node).is_some_and(|fence| writer.broker_epoch <= fence.up_to)
    }

    /// Whether this broker epoch is fenced on disk.
    #[must_use]
    pub fn covers_durably(&self, writer: Writer) -> bool {
        self.0.get(&writer.node).is_some_and(|fence| Some(writer.broker_epoch) <= fence.durable)
    }

    /// What to write to disk for [`Fences::restore`]. A fence that is not durable yet may be
    /// included: an unacknowledged fence on disk does no harm.
    pub fn records(&self) -> impl Iterator<Item = Writer> + '_ {
        self.0.iter().map(|(&node, fence)| Writer { node, broker_epoch: fence.up_to })
    }
}
