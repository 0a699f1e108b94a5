//! A cluster without a network: metadata applies at once, brokers answer by script, the test moves
//! the clock.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    time::Instant,
};

use parking_lot::Mutex;
use tokio::sync::watch;
use walrus_config::RepairConfig;
use walrus_controller::{liveness::Answer, seal::Report};
use walrus_metadata::{
    Address, Command, Digest, Metadata, Reply, Roll, SegmentKey, Topic, quorum::MembershipChange,
};
use walrus_raft::{LeaderAndTerm, MembershipError, ProposeError, RaftId};
use walrus_replication::{Held, ReplicaId, UptimeMs, isr::Published};
pub(crate) use walrus_testing::metadata::*;
use walrus_types::{NodeId, Offset, SegmentId, TimestampMs};

use crate::{
    controller::{
        cluster::{Cluster, Copying, Fencing},
        messages::{BeatReply, Orders},
    },
    nodes::TopicTerms,
    peer::PeerError,
    replica::messages::{RepairOrder, RepairReply},
};

/// The outcome of a proposal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fate {
    /// Not applied; the proposer gets an unknown outcome.
    Dropped,
    /// Applied; the proposer gets an unknown outcome.
    AnswerLost,
    /// Not proposed.
    NotLeader,
    /// Applied after something else.
    After(&'static str),
}

/// Recorded requests, and scripted answers.
#[derive(Debug, Default)]
pub(crate) struct Log {
    pub(crate) fences: Vec<(i32, Fencing)>,
    pub(crate) copies: Vec<Copying>,
    pub(crate) commands: Vec<Command>,
    pub(crate) orders: Vec<(i32, Orders)>,
    pub(crate) repairs: Vec<(i32, RepairOrder)>,
    /// The next repair reports that it is in progress.
    pub(crate) repair_is_under_way: bool,
    /// The next repair is refused because the broker is busy.
    pub(crate) repair_is_early: bool,
    pub(crate) membership_changes: Vec<MembershipChange>,
    pub(crate) beats: Vec<i32>,
    /// Send times of answered heartbeats, with the terms of the answers.
    pub(crate) answered: Vec<(u64, u64)>,
    pub(crate) probes: Vec<i32>,
    /// Brokers that neither answer nor listen.
    pub(crate) down: BTreeSet<i32>,
    /// Brokers that never answer.
    pub(crate) hangs: BTreeSet<i32>,
    /// Brokers that answer heartbeats without being the controller.
    pub(crate) no_controller: BTreeSet<i32>,
    /// Log end offsets by broker and partition; 5 if not given.
    pub(crate) ends: BTreeMap<(i32, i32), i64>,
    /// Outcomes of the next proposals; later ones are applied.
    pub(crate) fates: VecDeque<Fate>,
    pub(crate) members: Vec<walrus_raft::QuorumMember>,
    pub(crate) quorum_age_ms: u64,
    /// Times of requested elections.
    pub(crate) elections: Vec<Instant>,
}

pub(crate) struct Fake {
    views: watch::Sender<Arc<Metadata>>,
    leadership: Mutex<watch::Sender<LeaderAndTerm>>,
    /// The term up to which this broker has applied everything.
    caught_up: watch::Sender<u64>,
    pub(crate) uptime: AtomicU64,
    pub(crate) log: Mutex<Log>,
}

impl Fake {
    pub(crate) fn of(metadata: Metadata) -> Arc<Self> {
        Arc::new(Self {
            views: watch::Sender::new(Arc::new(metadata)),
            leadership: Mutex::new(watch::Sender::new(LeaderAndTerm::default())),
            caught_up: watch::Sender::new(u64::MAX),
            uptime: AtomicU64::new(0),
            log: Mutex::default(),
        })
    }

    pub(crate) fn metadata(&self) -> Arc<Metadata> {
        Arc::clone(&self.views.borrow())
    }

    pub(crate) fn apply(&self, command: &Command) -> Reply {
        let mut metadata = Metadata::clone(&self.metadata());
        let reply = apply(&mut metadata, command);
        self.views.send_replace(Arc::new(metadata));
        reply
    }

    pub(crate) fn leads(&self, node: i32, term: u64) {
        let leader = Some(RaftId::from(member(node).storage));
        self.leadership.lock().send_replace(LeaderAndTerm { term, leader, is_self: node == 1 });
    }

    /// Closes the watches of the leadership, which keep their last value.
    pub(crate) fn quorum_stops(&self) {
        *self.leadership.lock() = watch::Sender::new(LeaderAndTerm::default());
    }

    pub(crate) fn caught_up_to(&self, term: u64) {
        self.caught_up.send_replace(term);
    }

    pub(crate) fn down(&self, node: i32) {
        self.log.lock().down.insert(node);
    }

    pub(crate) fn up(&self, node: i32) {
        self.log.lock().down.remove(&node);
    }

    pub(crate) fn pass(&self, ms: u64) {
        self.uptime.fetch_add(ms, Relaxed);
    }

    /// The rolls of each roll command.
    pub(crate) fn rolls(&self) -> Vec<Vec<Roll>> {
        let rolls = |command: &Command| match command {
            Command::Roll(rolls) => Some(rolls.clone()),
            _ => None,
        };
        self.log.lock().commands.iter().filter_map(rolls).collect()
    }

    fn held(&self, node: i32, segment: SegmentId) -> Held {
        let base = segment.base.0;
        let end = self.log.lock().ends.get(&(node, segment.partition.partition.0)).copied();
        let end = end.unwrap_or(base + 5).max(base);
        Held {
            end: Offset(end),
            bytes: u64::try_from(end - base).unwrap() * 10,
            max_timestamp: if end > base { NOW } else { TimestampMs::NONE },
            storage: member(node).storage,
            high_watermark: segment.base,
        }
    }

    /// Waits for ever if the broker hangs; fails if it is down.
    async fn reach(&self, node: i32) -> Result<(), PeerError> {
        let hangs = self.log.lock().hangs.contains(&node);
        if hangs {
            std::future::pending::<()>().await;
        }
        if self.log.lock().down.contains(&node) {
            Err(PeerError::not_ready("refused"))
        } else {
            Ok(())
        }
    }
}

impl Cluster for Fake {
    fn me(&self) -> ReplicaId {
        member(1)
    }

    fn uptime(&self) -> UptimeMs {
        UptimeMs(self.uptime.load(Relaxed))
    }

    fn now(&self) -> TimestampMs {
        NOW
    }

    fn views(&self) -> watch::Receiver<Arc<Metadata>> {
        self.views.subscribe()
    }

    fn leadership(&self) -> watch::Receiver<LeaderAndTerm> {
        self.leadership.lock().subscribe()
    }

    fn terms_of(&self, _: &Arc<Topic>) -> TopicTerms {
        TopicTerms::default()
    }

    fn repair_config(&self) -> RepairConfig {
        RepairConfig::default()
    }

    async fn propose(&self, command: Command) -> Result<Reply, ProposeError> {
        let fate = {
            let mut log = self.log.lock();
            log.commands.push(command.clone());
            log.fates.pop_front()
        };
        match fate {
            None => Ok(self.apply(&command)),
            Some(Fate::Dropped) => Err(ProposeError::Unknown),
            Some(Fate::AnswerLost) => {
                self.apply(&command);
                Err(ProposeError::Unknown)
            }
            Some(Fate::NotLeader) => Err(ProposeError::NotLeader { leader: None }),
            Some(Fate::After("fence of 2")) => {
                self.apply(&fence(2, 1));
                Ok(self.apply(&command))
            }
            Some(Fate::After(other)) => panic!("{other}?"),
        }
    }

    async fn note_fence(&self, _fence: walrus_controller::liveness::Fence) {}

    async fn fence(
        &self,
        node: NodeId,
        fencing: Fencing,
    ) -> Result<Vec<(SegmentId, Report)>, PeerError> {
        let segments = fencing.segments.clone();
        self.log.lock().fences.push((node.0, fencing));
        self.reach(node.0).await?;
        let report = |id| (id, Report::Held(self.held(node.0, id)));
        Ok(segments.into_iter().map(report).collect())
    }

    async fn copy(&self, copying: Copying) -> Result<Option<Held>, PeerError> {
        self.log.lock().copies.push(copying);
        let to = copying.to_member.node.0;
        self.reach(copying.from_member.node.0).await?;
        self.reach(to).await?;
        let place = (to, copying.segment.partition.partition.0);
        self.log.lock().ends.insert(place, copying.to.0);
        Ok(Some(self.held(to, copying.segment)))
    }

    async fn repair(&self, node: NodeId, order: RepairOrder) -> Result<RepairReply, PeerError> {
        let (segment, under_way, early) = {
            let mut log = self.log.lock();
            let segment = order.segment;
            log.repairs.push((node.0, order));
            let under_way = std::mem::take(&mut log.repair_is_under_way);
            (segment, under_way, std::mem::take(&mut log.repair_is_early))
        };
        self.reach(node.0).await?;
        if early {
            return Err(PeerError::not_ready("busy"));
        }
        if under_way {
            return Ok(RepairReply::UnderWay);
        }
        let sealed = self.metadata();
        let key = SegmentKey::from(segment);
        let sealed = sealed.partition(segment.partition).unwrap().sealed().get(&key);
        let bytes = sealed.ok_or_else(|| PeerError::failed("unknown segment"))?.bytes;
        Ok(RepairReply::Whole { bytes, digest: Digest::from(7) })
    }

    async fn order(&self, node: NodeId, orders: Orders) -> Result<(), PeerError> {
        self.reach(node.0).await?;
        self.log.lock().orders.push((node.0, orders));
        Ok(())
    }

    async fn is_refused(&self, at: Address) -> bool {
        let node = i32::from(at.port);
        self.log.lock().probes.push(node);
        self.log.lock().down.contains(&node)
    }

    async fn beat(&self, leader: RaftId) -> Result<BeatReply, PeerError> {
        let node = i32::try_from(leader.0.as_u128()).unwrap();
        self.log.lock().beats.push(node);
        self.reach(node).await?;
        let controller = !self.log.lock().no_controller.contains(&node);
        let term = self.leadership.lock().borrow().term;
        Ok(BeatReply {
            answer: Answer::Extended,
            term,
            controller: controller.then_some(NodeId(node)),
            silent: vec![],
            unreachable: vec![],
            lag: Published::default(),
            full_disks: vec![],
            clock: None,
            loads: [].into(),
            undialable: vec![],
        })
    }

    fn has_connection_from(&self, _storage: walrus_types::StorageId) -> bool {
        false
    }

    fn beat_answered(&self, sent: UptimeMs, reply: &BeatReply) {
        self.log.lock().answered.push((sent.0, reply.term));
    }

    fn quorum_age_ms(&self) -> Option<u64> {
        Some(self.log.lock().quorum_age_ms)
    }

    async fn caught_up(&self, term: u64) -> bool {
        self.caught_up.subscribe().wait_for(|upto| *upto >= term).await.is_ok()
    }

    fn leader_is_gone(&self) {}

    fn elect(&self) {
        self.log.lock().elections.push(Instant::now());
    }

    fn members(&self) -> Vec<walrus_raft::QuorumMember> {
        self.log.lock().members.clone()
    }

    async fn change_membership(&self, change: MembershipChange) -> Result<(), MembershipError> {
        self.log.lock().membership_changes.push(change);
        Ok(())
    }
}
