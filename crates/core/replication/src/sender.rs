//! What the leader sends to each follower of its open segment, and when.
//!
//! A follower that keeps up receives each batch when it is appended, from the leader's buffer. A
//! window limits its unacknowledged bytes. A follower that exceeds the window holds no buffers: the
//! leader reads from its store what the follower lacks, until it has caught up (L13). Idle
//! followers receive a new high watermark within milliseconds, because consumers that read from
//! them would miss the last batch (L12).
//!
//! Acknowledgements also go to [`PartitionLeader::acked`](crate::PartitionLeader::acked), which
//! decides what is committed. That does not depend on this module: a follower accepts only what
//! continues its log, whatever it is sent.
//!
//! Owns no buffers, connections or clocks: the broker carries out the [`Effect`]s. `sender/peer.rs`
//! has the state of one follower.

mod peer;

use walrus_types::{Epoch, NodeId, Offset};

use self::peer::{Feed, Peer};
use crate::{
    cursors::{OpenSegment, ReplicaId},
    replica::{Position, Refusal},
    roll::UptimeMs,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SenderLimits {
    /// Unacknowledged bytes of one follower; one batch may exceed it.
    pub window_bytes: u64,
    /// The largest read for a follower that is behind. Not zero.
    pub read_bytes_max: u64,
    /// `replica.lag.time.max.ms`: the largest lag of an in-sync replica.
    pub lag_max_ms: u64,
    /// An idle follower receives a new high watermark after this time.
    pub commit_idle_ms: u64,
}

/// What the broker has to do. Every message carries the stream, the high watermark and the time of
/// sending: see [`Append`](crate::Append).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// Send the batch that was just appended, or call [`Senders::not_sent`].
    Send {
        to: ReplicaId,
        /// The attempt to which the message belongs.
        stream: u32,
    },
    /// Read whole batches from offset `from`: at least one, and up to `bytes_max`. Then call
    /// [`Senders::read`] and send them if it returns true, or call [`Senders::not_sent`].
    ReadFromDisk {
        to: ReplicaId,
        stream: u32,
        /// The follower's log end.
        from: Offset,
        bytes_max: u64,
    },
    /// Send a message without a batch, to learn the follower's position.
    Ask { to: ReplicaId, stream: u32 },
    /// Send a message without a batch, for its high watermark. The follower need not respond.
    SendHighWatermark { to: ReplicaId, stream: u32 },
    /// The replica's disk is another one, or the node has no replica: it does not count any more.
    /// Call [`PartitionLeader::set_live`](crate::PartitionLeader::set_live).
    ReplicaGone(ReplicaId),
    /// A follower has fenced this leader. Call
    /// [`PartitionLeader::fenced`](crate::PartitionLeader::fenced).
    Fenced,
    /// A follower knows that the segment is sealed. Call
    /// [`PartitionLeader::replica_sealed`](crate::PartitionLeader::replica_sealed).
    Sealed,
}

/// The followers of a leader's open segment.
///
/// Invariants: `high_watermark <= log_end`; each follower's durable end is in `base ..= log_end`.
#[derive(Debug, Clone)]
pub struct Senders {
    epoch: Epoch,
    base: Offset,
    log_end: Offset,
    high_watermark: Offset,
    write_quorum: usize,
    peers: Vec<Peer>,
    limits: SenderLimits,
}

impl Senders {
    /// The followers of a segment that was just opened, none of them connected. `log_end` is past
    /// its base when the leader carried uncommitted batches over.
    #[must_use]
    pub fn open(
        me: ReplicaId,
        segment: &OpenSegment,
        log_end: Offset,
        limits: SenderLimits,
        now: UptimeMs,
    ) -> Self {
        assert!(limits.read_bytes_max > 0, "a read of nothing never ends");
        let others = segment.replicas.iter().filter(|replica| **replica != me);
        let base = segment.base;
        Self {
            epoch: segment.epoch,
            base,
            log_end,
            high_watermark: base,
            write_quorum: segment.write_quorum,
            peers: others.map(|replica| Peer::new(*replica, base, now)).collect(),
            limits,
        }
    }

    /// The leader appended and stored the batch that ends at `end`.
    ///
    /// # Panics
    /// When `end` is not past the log end.
    pub fn appended(&mut self, end: Offset, bytes: u64, now: UptimeMs, out: &mut Vec<Effect>) {
        let prev_end = std::mem::replace(&mut self.log_end, end);
        assert!(end > prev_end, "appended up to {end}, the log ends at {prev_end}");
        for peer in &mut self.peers {
            if peer.appended(prev_end, end, bytes, &self.limits, now) {
                out.push(Effect::Send { to: peer.replica, stream: peer.stream });
                peer.sent(self.high_watermark, now);
            }
            peer.due(end, self.high_watermark, &self.limits, now, out);
            peer.check(&self.limits);
        }
    }

    /// The high watermark advanced. Followers receive it with the next batch, or by
    /// [`Senders::tick`].
    pub fn committed(&mut self, high_watermark: Offset) {
        assert!(
            high_watermark <= self.log_end,
            "{high_watermark} is committed, the log ends at {}",
            self.log_end
        );
        self.high_watermark = self.high_watermark.max(high_watermark);
    }

    /// A follower is connected. If it never received anything, it gets batches at once; else it is
    /// first asked for its position.
    pub fn connected(&mut self, replica: ReplicaId, now: UptimeMs, out: &mut Vec<Effect>) {
        let base = self.base;
        self.with(replica, now, out, |peer| peer.connected(base, now));
    }

    /// A follower's connection was lost, with all messages in flight.
    pub fn disconnected(&mut self, replica: ReplicaId) {
        if let Some(peer) = self.peers.iter_mut().find(|peer| peer.replica == replica) {
            peer.disconnected();
        }
    }

    /// The batches for [`Effect::ReadFromDisk`] were read up to `end`. Returns whether to send
    /// them: not if the follower's position has changed.
    #[must_use]
    pub fn read(
        &mut self,
        replica: ReplicaId,
        stream: u32,
        end: Offset,
        bytes: u64,
        now: UptimeMs,
        out: &mut Vec<Effect>,
    ) -> bool {
        let high_watermark = self.high_watermark;
        let mut wanted = false;
        self.with(replica, now, out, |peer| {
            wanted = peer.read(stream, end, bytes);
            if wanted {
                peer.sent(high_watermark, now);
            }
        });
        wanted
    }

    /// A message of that stream was not sent: the batches cannot be read now, or the connection,
    /// which many segments share, is full. The follower is asked for its position after a pause.
    pub fn not_sent(&mut self, replica: ReplicaId, stream: u32, now: UptimeMs) {
        if let Some(peer) = self.peers.iter_mut().find(|peer| peer.replica == replica)
            && peer.stream == stream
            && peer.accepts_batches()
        {
            peer.pause(now);
        }
    }

    /// Sends every connected follower a message without a batch. The responses prove that `w`
    /// replicas had not fenced this leader, also for an idle partition (M6, L6).
    pub fn probe(&mut self, now: UptimeMs, out: &mut Vec<Effect>) {
        for peer in self.peers.iter_mut().filter(|peer| peer.accepts_batches()) {
            out.push(Effect::Ask { to: peer.replica, stream: peer.stream });
            peer.sent(self.high_watermark, now);
        }
    }

    /// The followers that [`Senders::probe`] sends to.
    pub fn probed(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.peers.iter().filter(|peer| peer.accepts_batches()).map(|peer| peer.replica.node)
    }

    /// A follower reported its position. Impossible values are an error of the follower and
    /// ignored.
    pub fn answered(
        &mut self,
        replica: ReplicaId,
        position: &Position,
        now: UptimeMs,
        out: &mut Vec<Effect>,
    ) {
        let Position { epoch, end, durable, .. } = *position;
        let log_end = self.log_end;
        let possible = self.base <= durable && durable <= end && end <= log_end;
        if epoch == self.epoch && possible {
            self.with(replica, now, out, |peer| peer.answered(position, log_end, now));
        }
    }

    /// A node refused a message of that stream. It may have another disk than the replica.
    pub fn refused(
        &mut self,
        node: NodeId,
        stream: u32,
        refusal: &Refusal,
        now: UptimeMs,
        out: &mut Vec<Effect>,
    ) {
        let Some(replica) =
            self.peers.iter().map(|peer| peer.replica).find(|replica| replica.node == node)
        else {
            return;
        };
        let possible = self.base..=self.log_end;
        let mut for_good = None;
        self.with(replica, now, out, |peer| {
            let current = stream == peer.stream;
            match *refusal {
                Refusal::Fenced => for_good = Some(Effect::Fenced),
                Refusal::Sealed { .. } => for_good = Some(Effect::Sealed),
                Refusal::OtherStorage { .. } | Refusal::NotReplica => {
                    for_good = Some(Effect::ReplicaGone(replica));
                }
                Refusal::Gap { end } if current && possible.contains(&end) => {
                    peer.feed_from(end, now);
                }
                // Its log is unexpected, or it has to wait, or it has a problem.
                Refusal::Gap { .. }
                | Refusal::NotYet { .. }
                | Refusal::Busy
                | Refusal::Malformed
                | Refusal::NotFenced
                | Refusal::Failed => {
                    if current {
                        peer.pause(now);
                    }
                }
            }
            if for_good.is_some() {
                peer.gone();
            }
        });
        out.extend(for_good);
    }

    /// Sends what is due now.
    pub fn tick(&mut self, now: UptimeMs, out: &mut Vec<Effect>) {
        for peer in &mut self.peers {
            peer.due(self.log_end, self.high_watermark, &self.limits, now, out);
        }
    }

    /// When to call [`Senders::tick`] next; `None` if nothing is due.
    #[must_use]
    pub fn next_tick(&self) -> Option<UptimeMs> {
        self.peers.iter().filter_map(|peer| peer.next_due(self.high_watermark, &self.limits)).min()
    }

    /// Whether [`Senders::next_tick`] is only for retries, which the caller may delay.
    #[must_use]
    pub fn has_only_retries(&self) -> bool {
        let is_idle = |peer: &Peer| peer.next_due(self.high_watermark, &self.limits).is_none();
        self.peers.iter().all(|peer| is_idle(peer) || peer.is_retrying())
    }

    /// The time at which `w` replicas, including the leader, had certainly not fenced this leader.
    /// No seal can have finished before, so the lease counts from then (M6).
    #[must_use]
    pub fn lease_from(&self, now: UptimeMs) -> Option<UptimeMs> {
        let mut accepted_at: Vec<UptimeMs> =
            self.peers.iter().filter_map(|peer| peer.accepted_at).collect();
        accepted_at.push(now);
        accepted_at.sort_unstable_by(|a, b| b.cmp(a));
        accepted_at.get(self.write_quorum - 1).copied()
    }

    /// The followers that are in sync.
    pub fn in_sync(&self, now: UptimeMs) -> impl Iterator<Item = ReplicaId> + '_ {
        let in_sync = self.peers.iter().filter(move |peer| self.keeps_up(peer, now));
        in_sync.map(|peer| peer.replica)
    }

    /// The followers that are out of sync.
    pub fn behind(&self, now: UptimeMs) -> impl Iterator<Item = ReplicaId> + '_ {
        let behind = self.peers.iter().filter(move |peer| !self.keeps_up(peer, now));
        behind.map(|peer| peer.replica)
    }

    fn keeps_up(&self, peer: &Peer, now: UptimeMs) -> bool {
        peer.feed != Feed::Gone && peer.is_in_sync(self.log_end, self.limits.lag_max_ms, now)
    }

    #[must_use]
    pub const fn epoch(&self) -> Epoch {
        self.epoch
    }

    fn with(
        &mut self,
        replica: ReplicaId,
        now: UptimeMs,
        out: &mut Vec<Effect>,
        event: impl FnOnce(&mut Peer),
    ) {
        let Some(peer) = self.peers.iter_mut().find(|peer| peer.replica == replica) else {
            return;
        };
        if peer.feed == Feed::Gone {
            return;
        }
        event(peer);
        peer.due(self.log_end, self.high_watermark, &self.limits, now, out);
        peer.check(&self.limits);
    }
}

#[cfg(test)]
mod tests;
