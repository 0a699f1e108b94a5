//! The followers of a led partition's open segment.
//!
//! `walrus_replication::Senders` decides what each follower gets. This file carries that out under
//! the partition's lock, so that messages leave in the order in which they were decided. Sending
//! never waits; reads from the disk run in tasks of their own.

use std::sync::Arc;

use bytes::Bytes;
use tracing::{debug, warn};
use walrus_controller::liveness::PartitionLease;
use walrus_host::spawn_blocking;
use walrus_replication::{
    Advance, Append, Effect, OpenSegment, PartitionLeader, ReplicaId, Senders, UptimeMs,
};
use walrus_storage::segment::{Chunk, ReadError, Segment};
use walrus_types::{Epoch, NodeId, Offset, TopicPartition, batch::BatchHeader};

use super::{
    Partition,
    append::Core,
    leader_context::{LeaderContext, SENDER_LIMITS},
    log_limit::LogLimit,
    ticks::{Tick, TickKind},
};
use crate::peer::{
    PeerIdentity,
    append::{AppendAnswer, AppendMessage},
};

#[derive(Debug)]
pub(super) struct Followers {
    senders: Senders,
    /// Reused buffer, empty between two events.
    effects: Vec<Effect>,
    /// The next scheduled tick of each kind.
    tick_at: Option<UptimeMs>,
    retry_at: Option<UptimeMs>,
    malformed_warnings: LogLimit,
    read_warnings: LogLimit,
}

impl Followers {
    /// The followers of `segment`; `None` when this broker has the only replica.
    pub(super) fn open(
        partition: TopicPartition,
        me: ReplicaId,
        segment: &OpenSegment,
        log_end: Offset,
        context: &LeaderContext,
    ) -> Option<Self> {
        let followers: Vec<ReplicaId> =
            segment.replicas.iter().copied().filter(|member| *member != me).collect();
        if followers.is_empty() {
            return None;
        }
        let now = context.clock.uptime();
        let mut senders = Senders::open(me, segment, log_end, SENDER_LIMITS, now);
        let mut effects = Vec::new();
        for member in &followers {
            if context.is_connected(*member, partition) {
                senders.connected(*member, now, &mut effects);
            }
        }
        Some(Self {
            senders,
            effects,
            tick_at: None,
            retry_at: None,
            malformed_warnings: LogLimit::default(),
            read_warnings: LogLimit::default(),
        })
    }

    const fn scheduled(&mut self, kind: TickKind) -> &mut Option<UptimeMs> {
        match kind {
            TickKind::Punctual => &mut self.tick_at,
            TickKind::Retry => &mut self.retry_at,
        }
    }

    /// The high watermark moved.
    pub(super) fn committed(&mut self, commit: Offset) {
        self.senders.committed(commit);
    }

    /// In-sync followers.
    pub(super) fn in_sync(&self, now: UptimeMs) -> Vec<ReplicaId> {
        self.senders.in_sync(now).collect()
    }

    /// Followers that are not in sync.
    pub(super) fn behind(&self, now: UptimeMs) -> Vec<NodeId> {
        self.senders.behind(now).map(|member| member.node).collect()
    }
}

/// A new lease for `segment`, without any answers yet.
pub(super) fn lease(me: ReplicaId, segment: &OpenSegment) -> PartitionLease {
    let followers = segment.replicas.iter().filter(|member| **member != me);
    PartitionLease::open(segment.write_quorum, followers.map(|member| member.node))
}

/// The batch that was just appended.
pub(super) struct Tail {
    pub(super) prev_end: Offset,
    pub(super) end: Offset,
    pub(super) batch: Bytes,
}

/// What a message to a follower has, besides the high watermark.
enum Content {
    /// A batch with its base offset.
    Batch(Offset, Bytes),
    /// The request for its position.
    Question,
    /// Nothing else, so it needs no answer.
    HighWatermark,
}

impl Partition {
    /// Sends an appended batch to the followers.
    pub(super) fn replicate(self: &Arc<Self>, core: &mut Core, tail: &Tail) {
        let Some(followers) = &mut core.followers else { return };
        let now = self.context.clock.uptime();
        let bytes = u64::try_from(tail.batch.len()).unwrap_or(u64::MAX);
        // The followers must get the batch during the flush here, and can commit it if that hangs.
        walrus_storage::wal::Caller::must_not_block();
        followers.senders.appended(tail.end, bytes, now, &mut followers.effects);
        self.carry_out_effects(core, Some(tail), now);
    }

    /// Sends the first messages of a new segment.
    pub(super) fn begin_replicating(self: &Arc<Self>, core: &mut Core) {
        self.carry_out_effects(core, None, self.context.clock.uptime());
    }

    /// The replication stream to a follower is connected.
    pub fn connected(self: &Arc<Self>, member: ReplicaId) {
        self.with_followers(|followers, now| {
            followers.senders.connected(member, now, &mut followers.effects);
        });
    }

    /// The replication stream to a follower is lost.
    pub fn disconnected(self: &Arc<Self>, member: ReplicaId) {
        self.with_followers(|followers, _now| followers.senders.disconnected(member));
    }

    /// Runs timeouts that are due.
    pub(super) fn tick(self: &Arc<Self>, kind: TickKind, now: UptimeMs) {
        self.with_followers(|followers, _now| {
            followers.scheduled(kind).take_if(|at| *at <= now);
            followers.senders.tick(now, &mut followers.effects);
        });
    }

    /// Sends every follower a message that it has to answer: see [`Senders::probe`].
    pub fn probe(self: &Arc<Self>) {
        self.with_followers(|followers, now| followers.senders.probe(now, &mut followers.effects));
    }

    /// The followers that [`Partition::probe`] would reach now.
    pub(super) fn probed_nodes(&self) -> Vec<NodeId> {
        let core = self.core.lock();
        match &core.followers {
            Some(followers) if core.closed.is_none() => followers.senders.probed().collect(),
            Some(_) | None => Vec::new(),
        }
    }

    fn with_followers(self: &Arc<Self>, event: impl FnOnce(&mut Followers, UptimeMs)) {
        let mut core = self.core.lock();
        let now = self.context.clock.uptime();
        if core.closed.is_some() {
            return;
        }
        let Some(followers) = &mut core.followers else { return };
        event(followers, now);
        self.carry_out_effects(&mut core, None, now);
    }

    /// Handles a follower's answer to an append.
    pub fn answered(self: &Arc<Self>, from: &PeerIdentity, answer: &AppendAnswer) {
        let mut core = self.core.lock();
        let now = self.context.clock.uptime();
        if core.closed.is_some() {
            return;
        }
        let epoch = core.leader.epoch();
        let Core { leader, followers: Some(followers), until_answered, .. } = &mut *core else {
            return;
        };
        let mut advance = Advance::default();
        match answer {
            AppendAnswer::Position(position) => {
                let member = ReplicaId { node: from.node, storage: from.storage };
                if position.epoch == epoch {
                    until_answered.wake();
                }
                followers.senders.answered(member, position, now, &mut followers.effects);
                advance = leader.acked(position.epoch, member, position.durable);
            }
            AppendAnswer::Refused { epoch: of, stream, refusal } if *of == epoch => {
                debug!(partition = %self.id(), peer = %from.node, %refusal, "follower rejected an append");
                followers.senders.refused(from.node, *stream, refusal, now, &mut followers.effects);
            }
            AppendAnswer::Refused { .. } => {}
        }
        self.advance(&mut core, advance);
        self.carry_out_effects(&mut core, None, now);
    }

    /// Logs that a follower has rejected a batch as malformed. Returns the reason for health if
    /// producers wait for that batch; otherwise only this follower lags.
    ///
    /// The leader keeps sending the batch, because it may have been damaged on its way. That never
    /// ends if the leader's copy is damaged, so the operator has to see it.
    pub(super) fn report_malformed(&self, node: NodeId, epoch: Epoch) -> Option<String> {
        let mut core = self.core.lock();
        if core.closed.is_some() || core.leader.epoch() != epoch {
            return None;
        }
        let cursors = core.leader.cursors();
        let high_watermark = cursors.high_watermark();
        let (_, durable, _) = cursors.replicas().find(|(member, _, _)| member.node == node)?;
        let now = self.context.clock.uptime();
        let why = format!(
            "{node} rejects a batch as malformed; if this continues, check the memory and the \
             disks of both nodes, and stop the faulty one"
        );
        if core.followers.as_mut()?.malformed_warnings.admit(now) {
            warn!(partition = %self.id(), follower_end = %durable, "{why}");
        }
        if durable < high_watermark {
            return None;
        }
        Some(why)
    }

    /// Carries out what the decider returned. `tail` is the batch that was just appended.
    fn carry_out_effects(self: &Arc<Self>, core: &mut Core, tail: Option<&Tail>, now: UptimeMs) {
        let Some(mut effects) = core.followers.as_mut().map(|o| std::mem::take(&mut o.effects))
        else {
            return;
        };
        for effect in effects.drain(..) {
            self.carry_out_effect(core, effect, tail, now);
        }
        if let Some(followers) = &mut core.followers {
            followers.effects = effects;
            self.schedule_tick(followers);
        }
    }

    fn carry_out_effect(
        self: &Arc<Self>,
        core: &mut Core,
        effect: Effect,
        tail: Option<&Tail>,
        now: UptimeMs,
    ) {
        match effect {
            Effect::Send { to, stream } => {
                let Tail { prev_end, batch, .. } = tail.expect("a batch was just appended");
                self.push(core, to, stream, Content::Batch(*prev_end, batch.clone()), now);
            }
            Effect::Ask { to, stream } => {
                self.push(core, to, stream, Content::Question, now);
            }
            Effect::SendHighWatermark { to, stream } => {
                self.push(core, to, stream, Content::HighWatermark, now);
            }
            Effect::ReadFromDisk { to, stream, from, bytes_max } => {
                let segment = Arc::clone(&core.open);
                let end = core.leader.cursors().log_end();
                let partition = Arc::clone(self);
                let epoch = core.leader.epoch();
                self.context.runtime.spawn(async move {
                    let read = read_for(segment, from, end, bytes_max).await;
                    partition.was_read(to, stream, epoch, read);
                });
            }
            Effect::ReplicaGone(member) => {
                walrus_types::rare::Branch::FollowerDiskReplaced.reached();
                warn!(partition = %self.id(), node = %member.node, storage = %member.storage,
                    "follower has a different disk: it no longer counts as a replica of this segment");
                core.leader.set_live(member, false);
            }
            Effect::Fenced => {
                core.leader.fenced();
                self.context.lease.set_fenced("a member");
            }
            Effect::Sealed => core.leader.replica_sealed(),
        }
    }

    /// Queues a message on the follower's stream. Returns false when the stream does not accept it.
    fn push(
        &self,
        core: &mut Core,
        to: ReplicaId,
        stream: u32,
        content: Content,
        now: UptimeMs,
    ) -> bool {
        let is_quiet = matches!(content, Content::HighWatermark);
        let (prev_end, batch) = match content {
            Content::Batch(base, batch) => (base, Some(batch)),
            Content::Question | Content::HighWatermark => (core.leader.cursors().log_end(), None),
        };
        let append = self.append_to(&core.leader, to, stream, prev_end, now);
        let base = core.leader.cursors().base();
        let message = AppendMessage { partition: self.id(), base, append, batch, is_quiet };
        let pushed = self.context.streams().push(to, message);
        if !pushed && let Some(followers) = &mut core.followers {
            followers.senders.not_sent(to, stream, now);
        }
        pushed
    }

    fn append_to(
        &self,
        leader: &PartitionLeader,
        to: ReplicaId,
        stream: u32,
        prev_end: Offset,
        now: UptimeMs,
    ) -> Append {
        Append {
            from: self.context.writer,
            storage: to.storage,
            epoch: leader.epoch(),
            prev_end,
            high_watermark: leader.cursors().high_watermark(),
            stream,
            sent_at: now,
        }
    }

    /// Sends a lagging follower the batches that were read for it.
    fn was_read(
        self: &Arc<Self>,
        to: ReplicaId,
        stream: u32,
        epoch: Epoch,
        read: Result<Chunk, ReadError>,
    ) {
        let mut core = self.core.lock();
        let now = self.context.clock.uptime();
        if core.closed.is_some() || core.leader.epoch() != epoch {
            return;
        }
        let Some(followers) = &mut core.followers else { return };
        match read {
            Ok(chunk) if chunk.total > 0 => {
                let bytes = u64::try_from(chunk.total).unwrap_or(u64::MAX);
                let effects = &mut followers.effects;
                let wanted = followers.senders.read(to, stream, chunk.next, bytes, now, effects);
                if wanted {
                    self.push_all(&mut core, to, stream, chunk, now);
                }
            }
            Ok(_nothing) => followers.senders.not_sent(to, stream, now),
            Err(why) => {
                if followers.read_warnings.admit(now) {
                    warn!(partition = %self.id(), node = %to.node, %why, "cannot read the records that a lagging follower needs");
                }
                followers.senders.not_sent(to, stream, now);
            }
        }
        // This also schedules the tick that ends the pause after a read that has failed.
        self.carry_out_effects(&mut core, None, now);
    }

    /// Sends batches one by one until the stream is full.
    fn push_all(&self, core: &mut Core, to: ReplicaId, stream: u32, chunk: Chunk, now: UptimeMs) {
        for batch in chunk.bytes.into_iter().flat_map(split_batches) {
            let header = BatchHeader::parse(&batch).expect("the store gives whole batches");
            if !self.push(core, to, stream, Content::Batch(header.base_offset, batch), now) {
                return;
            }
        }
    }

    /// Schedules the next timeout of the decider.
    pub(super) fn schedule_tick(self: &Arc<Self>, followers: &mut Followers) {
        let Some(at) = followers.senders.next_tick() else { return };
        let is_retry = followers.senders.has_only_retries();
        let kind = if is_retry { TickKind::Retry } else { TickKind::Punctual };
        let scheduled = followers.scheduled(kind);
        if scheduled.is_some_and(|scheduled| scheduled <= at) {
            return;
        }
        if self.context.schedule_tick(Tick { at, kind, partition: Arc::downgrade(self) }) {
            *scheduled = Some(at);
        }
    }
}

async fn read_for(
    segment: Arc<Segment>,
    from: Offset,
    end: Offset,
    bytes_max: u64,
) -> Result<Chunk, ReadError> {
    let bytes_max = usize::try_from(bytes_max).unwrap_or(usize::MAX);
    if let Some(chunk) = segment.try_read(from, end, bytes_max)? {
        return Ok(chunk);
    }
    let id = segment.id();
    let read = spawn_blocking(move || segment.read(from, end, bytes_max)).await;
    // Aborted only when the runtime shuts down.
    read.unwrap_or(Err(ReadError::Pruned(id)))
}

/// Splits contiguous batches from the store.
pub(super) fn split_batches(mut bytes: Bytes) -> impl Iterator<Item = Bytes> {
    std::iter::from_fn(move || {
        let header = (!bytes.is_empty())
            .then(|| BatchHeader::parse(&bytes).expect("the store gives whole batches"))?;
        Some(bytes.split_to(header.batch_bytes))
    })
}
