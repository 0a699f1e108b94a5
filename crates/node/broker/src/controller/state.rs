//! The interface between the controller and the rest of the broker: receives heartbeats, and
//! returns what the controller last reported.
//!
//! Owns the [`Watch`] while this broker is the controller; `walrus-background` acts on its results.

mod disks;
mod failures;
mod loads;
mod reach;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::{
    sync::{Notify, oneshot, watch},
    time::timeout,
};
use walrus_controller::{
    liveness::{Answer, Dial, DiskRoom, Fence, Reach, Resignation, Watch},
    placement::Nodes,
    seal::{Blocked, UnsafePlan, UnsafeRefusal},
};
use walrus_metadata::{Metadata, NodeState};
use walrus_replication::{
    UptimeMs,
    isr::{Board, LagReport, OutOfSync, OwnOutOfSync, Published, Shown},
};
use walrus_types::{BrokerEpoch, NodeId, SegmentId, TimestampMs};

pub use self::failures::FailedRepair;
pub(crate) use self::loads::PartitionLoads;
use self::{failures::Failures, loads::Reported};
use super::{
    heartbeat::BEAT_MAX,
    messages::{BeatReply, BeatRequest},
    times::Times,
};
use crate::{
    clock::Clock,
    nodes::{self, NodeReports},
    peer::PeerIdentity,
};

/// A running seal picks up an operator's confirmation within this time.
const AGREED_MAX: Duration = Duration::from_secs(2);
/// A broker stays removable for this long after its removal last said so.
const REMOVABLE_MS: u64 = 5_000;

/// Exists on every broker, whether it is the controller or not.
#[derive(Debug)]
pub struct ControllerState {
    me: NodeId,
    clock: Clock,
    pub times: Times,
    active: Mutex<Option<ActiveTerm>>,
    /// The last report of the controller.
    reports: Mutex<NodeReports>,
    lag: Mutex<Lag>,
    /// Whether the disk of this broker counts as full.
    disk: Mutex<DiskRoom>,
    /// Brokers whose connection to this one ended. Every broker keeps them: a new controller then
    /// knows which brokers may have failed together with the previous one.
    ended: Mutex<BTreeMap<NodeId, Ended>>,
    /// Notified when `ended` grows.
    bell: Notify,
    /// Segments that cannot be sealed without missing replicas, with the plan of an unsafe seal.
    blocked: Mutex<BTreeMap<SegmentId, UnsafePlan>>,
    /// Plans that an operator confirmed, until the seal takes them.
    agreed: Mutex<BTreeMap<SegmentId, Agreed>>,
    /// Whether this broker is about to stop.
    leaves: AtomicBool,
    /// The controller's term, and when it next gets a report of the load.
    report_due: Mutex<(u64, UptimeMs)>,
    /// What the attempts of this broker to open new connections have shown.
    dials: Mutex<Option<Vec<Dial>>>,
    resignation: Mutex<Resignation>,
}

/// The connections from one broker that have ended since it was last checked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Ended {
    /// The newest broker epoch among them.
    pub broker_epoch: BrokerEpoch,
    /// The number of connections. If it grows during a probe, the broker is probed again.
    pub connections: u64,
}

/// A confirmed plan; `answer` reports whether it is carried out.
#[derive(Debug)]
pub struct Agreed {
    pub plan: UnsafePlan,
    pub answer: oneshot::Sender<Result<(), UnsafeRefusal>>,
}

/// Lagging followers: `own` of the partitions that this broker leads, `shown` of all partitions.
#[derive(Debug, Default)]
struct Lag {
    own: OwnOutOfSync,
    shown: Shown,
}

/// State that exists while this broker is the controller.
#[derive(Debug)]
struct ActiveTerm {
    term: u64,
    watch: Watch,
    board: Board,
    reported: Reported,
    /// Leases may be extended until then: a majority of voters has answered, so no other controller
    /// exists before. An absolute time, so that a process that was suspended does not rely on an
    /// old answer.
    quorum_until: watch::Sender<UptimeMs>,
    /// When each broker was last found removable. At most one entry for each broker.
    removable: BTreeMap<NodeId, UptimeMs>,
    failures: Failures,
    /// As of the last tick.
    reach: Reach,
}

impl ControllerState {
    pub fn new(me: NodeId, clock: Clock, times: Times) -> Arc<Self> {
        Arc::new(Self {
            me,
            clock,
            times,
            active: Mutex::default(),
            reports: Mutex::default(),
            lag: Mutex::default(),
            disk: Mutex::default(),
            ended: Mutex::default(),
            bell: Notify::new(),
            blocked: Mutex::default(),
            agreed: Mutex::default(),
            leaves: AtomicBool::new(false),
            report_due: Mutex::default(),
            dials: Mutex::default(),
            resignation: Mutex::default(),
        })
    }

    /// This broker is about to stop: its heartbeats say so, and it gets no new partitions to lead.
    pub fn leave(&self) {
        self.leaves.store(true, Ordering::Release);
    }

    pub fn is_leaving(&self) -> bool {
        self.leaves.load(Ordering::Acquire)
    }

    /// Whether all brokers know that this one is about to stop.
    pub(crate) fn is_known_to_leave(&self) -> bool {
        self.reports.lock().silent.contains_key(&self.me)
    }

    /// Returns the reply to a heartbeat.
    pub async fn heartbeat(&self, from: PeerIdentity, bytes: &[u8]) -> Bytes {
        let arrived = self.clock.uptime();
        let mut reply = match BeatRequest::decode(bytes, from.level) {
            // A broker sends heartbeats only for itself.
            Ok(request) if request.node == from.node => self.heard(request, arrived),
            Ok(_) | Err(_) => self.no_controller(),
        };
        if reply.answer == Answer::Extended && !self.was_only_controller(reply.term, arrived).await
        {
            // There may be a new controller: the sender has to look for it.
            reply = self.no_controller();
        }
        reply.encode(from.level)
    }

    /// Whether a majority of voters proves that no later controller existed at that time. If their
    /// answers are late, this waits for them.
    pub(super) async fn was_only_controller(&self, term: u64, at: UptimeMs) -> bool {
        let mut proofs = match self.active.lock().as_ref() {
            Some(active) if active.term == term => active.quorum_until.subscribe(),
            Some(_) | None => return false,
        };
        let proven = timeout(BEAT_MAX, proofs.wait_for(|until| at <= *until)).await;
        matches!(proven, Ok(Ok(_)))
    }

    /// The reply to a heartbeat that arrives now. It extends a lease only if this broker is still the
    /// controller, which [`ControllerState::heartbeat`] has to prove before it is sent.
    pub(super) fn heard(&self, request: BeatRequest, now: UptimeMs) -> BeatReply {
        let BeatRequest { node, beat, lag, load } = request;
        let mut active = self.active.lock();
        let Some(ActiveTerm { term, watch, board, reported, reach, .. }) = active.as_mut() else {
            return self.no_controller();
        };
        let broker_epoch = beat.broker_epoch;
        let answer = watch.heartbeat(node, beat, now);
        if answer == Answer::Extended {
            board.receive(node, broker_epoch, &lag);
        }
        if let Some(load) = load {
            reported.add(node, load, now);
        }
        let NodeReports { mut silent, unreachable, undialable, full_disks, slow_disks, loads } =
            heard(watch, reported, reach, now);
        // A broker that stops waits for its own name, so it gets that when all others have it.
        if answer == Answer::Extended && !watch.is_known_to_leave(node, now) {
            silent.remove(&node);
        }
        BeatReply {
            answer,
            term: *term,
            controller: Some(self.me),
            silent: silent.into_iter().collect(),
            unreachable: unreachable.into_iter().collect(),
            lag: board.publish(node, broker_epoch, lag.edition, now),
            // For placement both mean the same: other brokers should lead.
            full_disks: full_disks.iter().chain(&slow_disks).copied().collect(),
            clock: Some(self.clock.known()),
            loads,
            undialable: undialable.into_iter().collect(),
        }
    }

    fn no_controller(&self) -> BeatReply {
        BeatReply {
            answer: Answer::Withheld,
            term: 0,
            controller: None,
            silent: Vec::new(),
            unreachable: Vec::new(),
            lag: Published::default(),
            full_disks: Vec::new(),
            clock: None,
            loads: BTreeMap::new(),
            undialable: Vec::new(),
        }
    }

    /// A connection from another broker ended.
    pub fn peer_ended(&self, from: PeerIdentity) {
        let mut ended = self.ended.lock();
        let known = ended.entry(from.node).or_default();
        known.broker_epoch = known.broker_epoch.max(from.broker_epoch);
        known.connections += 1;
        drop(ended);
        self.bell.notify_one();
    }

    /// The clocks of the other brokers, by their heartbeats. Empty unless this broker is the
    /// controller.
    pub fn clocks(&self) -> Vec<TimestampMs> {
        let active = self.active.lock();
        let Some(ActiveTerm { watch, .. }) = active.as_ref() else { return Vec::new() };
        let others = watch.nodes().filter(|node| *node != self.me);
        others.filter_map(|node| watch.last_beat(node)?.wall_clock).collect()
    }

    /// The last report of the controller.
    pub fn node_reports(&self) -> NodeReports {
        self.reports.lock().clone()
    }

    pub fn is_controller(&self) -> bool {
        self.active.lock().is_some()
    }

    /// Segments that cannot be sealed because replicas are missing. Only known to the controller.
    pub fn blocked(&self) -> Vec<Blocked> {
        self.blocked.lock().values().map(|plan| plan.blocked.clone()).collect()
    }

    /// What an unsafe seal of a blocked segment would lose (L19).
    pub fn unsafe_plan(&self, segment: SegmentId) -> Option<UnsafePlan> {
        self.blocked.lock().get(&segment).cloned()
    }

    /// The same for all blocked segments.
    pub fn unsafe_plans(&self) -> Vec<UnsafePlan> {
        self.blocked.lock().values().cloned().collect()
    }

    /// Seals a segment without its missing replicas, after an operator has confirmed `plan`. Only
    /// the controller can do it.
    ///
    /// # Errors
    /// [`UnsafeRefusal`]: the segment is not blocked, or the plan is out of date.
    pub async fn seal_unsafe(&self, plan: UnsafePlan) -> Result<(), UnsafeRefusal> {
        let segment = plan.blocked.segment;
        let gone = UnsafeRefusal::NotWaiting(segment);
        if self.unsafe_plan(segment).is_none() {
            return Err(gone);
        }
        let (answer, answered) = oneshot::channel();
        self.agreed.lock().insert(segment, Agreed { plan, answer });
        // A seal that has just ended does not answer.
        match timeout(AGREED_MAX, answered).await {
            Ok(Ok(told)) => told,
            Ok(Err(_)) | Err(_) => Err(gone),
        }
    }

    /// Nothing speaks against the removal of `node`, so the controller may drop its replicas. The
    /// caller repeats this for as long as it is true.
    pub fn note_removable(&self, node: NodeId, now: UptimeMs) {
        if let Some(active) = self.active.lock().as_mut() {
            active.removable.insert(node, now);
        }
    }

    /// The brokers of [`ControllerState::note_removable`] for which that still holds.
    pub(crate) fn removable(&self, now: UptimeMs) -> BTreeSet<NodeId> {
        let active = self.active.lock();
        let Some(ActiveTerm { removable, .. }) = active.as_ref() else { return BTreeSet::new() };
        let recent = removable.iter().filter(|(_, at)| now.since(**at) < REMOVABLE_MS);
        recent.map(|(node, _)| *node).collect()
    }

    /// The controller answered a heartbeat of this broker.
    pub fn answered(&self, reply: &BeatReply) {
        let silent = reply.silent.iter().copied().collect();
        let unreachable = reply.unreachable.iter().cloned().collect();
        let full_disks = reply.full_disks.iter().copied().collect();
        let slow_disks = BTreeSet::new();
        let loads = reply.loads.clone();
        let undialable = reply.undialable.iter().copied().collect();
        *self.reports.lock() =
            NodeReports { silent, unreachable, undialable, full_disks, slow_disks, loads };
        self.report_to(reply.term);
        let Lag { own, shown } = &mut *self.lag.lock();
        own.acknowledged(reply.lag.version);
        shown.apply(&reply.lag);
    }

    /// The lagging followers for the next heartbeat. `look` finds those of the partitions that this
    /// broker leads; it is called from time to time.
    pub fn tell_lag(&self, now: UptimeMs, look: impl FnOnce() -> Vec<OutOfSync>) -> LagReport {
        if self.lag.lock().own.is_due(now) {
            let behind = look();
            self.lag.lock().own.update(behind, now);
        }
        let Lag { own, shown } = &*self.lag.lock();
        own.report(shown)
    }

    /// The lagging followers of all partitions.
    pub fn lag(&self) -> Shown {
        self.lag.lock().shown.clone()
    }

    /// This broker becomes the controller. `before` is the previous one, with the milliseconds for
    /// which it has certainly not extended a lease.
    pub fn begin(&self, term: u64, before: Option<(NodeId, u64)>, now: UptimeMs) {
        let watch = Watch::take_over(self.times.lease(), now);
        let watch = match before {
            Some((node, silent_ms)) => watch.after(node, silent_ms),
            None => watch,
        };
        let board = Board::begin(term, now);
        let reported = Reported::default();
        let quorum_until = watch::Sender::new(UptimeMs(0));
        let removable = BTreeMap::new();
        let failures = Failures::default();
        let reach = Reach::default();
        self.resignation.lock().begin_term();
        *self.active.lock() = Some(ActiveTerm {
            term,
            watch,
            board,
            reported,
            quorum_until,
            removable,
            failures,
            reach,
        });
    }

    /// A majority of voters has answered: until then there is no other controller.
    pub fn quorum_until(&self, until: UptimeMs) {
        if let Some(active) = self.active.lock().as_mut() {
            active.quorum_until.send_replace(until);
        }
    }

    /// This broker is no longer the controller.
    pub fn end(&self) {
        *self.active.lock() = None;
        self.blocked.lock().clear();
        self.agreed.lock().clear();
    }

    /// Waits until a connection from another broker ends.
    pub async fn a_peer_ended(&self) {
        self.bell.notified().await;
    }

    /// Brokers whose connection ended and whose state is not known since.
    pub fn ended(&self) -> Vec<(NodeId, Ended)> {
        self.ended.lock().iter().map(|(node, ended)| (*node, *ended)).collect()
    }

    /// Ends the check of a broker from [`ControllerState::ended`]. If another connection has ended
    /// meanwhile, the broker needs a new check: its process may have ended after the last probe.
    pub fn settled(&self, node: NodeId, checked: Ended) {
        let mut ended = self.ended.lock();
        if ended.get(&node) == Some(&checked) {
            ended.remove(&node);
        }
    }

    /// Updates the watch with the brokers of the metadata.
    pub fn review(&self, metadata: &Metadata, now: UptimeMs) {
        let mut active = self.active.lock();
        let Some(ActiveTerm { watch, board, reported, removable, .. }) = active.as_mut() else {
            return;
        };
        // A broker that has failed or begun to drain may block a removal.
        removable.clear();
        reported.keep_running(metadata);
        board.retain(|id, broker_epoch| {
            let node = metadata.node(id);
            node.is_some_and(|node| node.broker_epoch == broker_epoch && node.state.serves())
        });
        for (id, node) in metadata.nodes() {
            match node.state {
                NodeState::Removed => watch.removed(*id),
                NodeState::Active | NodeState::Draining => {
                    watch.registered(*id, node.broker_epoch, now);
                }
                NodeState::Fenced => {
                    watch.registered(*id, node.broker_epoch, now);
                    watch.fenced(*id, node.broker_epoch, now);
                }
            }
        }
    }

    /// The brokers to fence now. A controller without a majority of voters receives no heartbeats,
    /// although the others are alive. So its watch advances only as far as a majority has answered.
    pub fn tick(&self, now: UptimeMs) -> Vec<Fence> {
        let mut active = self.active.lock();
        let Some(ActiveTerm { watch, quorum_until, .. }) = active.as_mut() else {
            return Vec::new();
        };
        let proven = now.min(*quorum_until.borrow());
        watch.tick(proven)
    }

    /// The process of that broker is gone. Returns its fence, if it was not fenced yet.
    pub fn process_gone(
        &self,
        node: NodeId,
        broker_epoch: BrokerEpoch,
        now: UptimeMs,
    ) -> Option<Fence> {
        self.active.lock().as_mut()?.watch.process_gone(node, broker_epoch, now)
    }

    /// For how long this broker, the controller, has missed the heartbeats of `node`; `None` while
    /// they arrive.
    pub fn silent_ms(&self, node: NodeId, now: UptimeMs) -> Option<u64> {
        let active = self.active.lock();
        let Some(ActiveTerm { watch, .. }) = active.as_ref() else { return Some(0) };
        let has_beaten = watch.last_beat(node).is_some_and(|beat| beat.applied > 0);
        watch.silent_ms(node, now).or((!has_beaten).then_some(0))
    }

    /// The brokers as input for placement.
    pub fn nodes(&self, metadata: &Metadata, uptime: UptimeMs, now: TimestampMs) -> Nodes {
        let active = self.active.lock();
        let heard = active
            .as_ref()
            .map(|term| heard(&term.watch, &term.reported, &term.reach, uptime))
            .unwrap_or_default();
        drop(active);
        nodes::nodes(metadata, &heard, now)
    }

    /// The seal of a segment needs missing replicas.
    pub fn is_blocked(&self, plan: UnsafePlan) {
        self.blocked.lock().insert(plan.blocked.segment, plan);
    }

    /// Takes the confirmed plans for these segments.
    pub fn take_agreed(&self, of: &BTreeSet<SegmentId>) -> Vec<Agreed> {
        let mut agreed = self.agreed.lock();
        of.iter().filter_map(|id| agreed.remove(id)).collect()
    }

    /// The segment is sealed, or its topic was deleted.
    pub fn is_sealed(&self, segment: SegmentId) {
        self.blocked.lock().remove(&segment);
        self.agreed.lock().remove(&segment);
    }
}

/// Collects what heartbeats report. A broker that is about to stop counts as silent, so that it
/// gets no new partitions to lead.
fn heard(watch: &Watch, reported: &Reported, reach: &Reach, now: UptimeMs) -> NodeReports {
    let silent = |node| {
        let leaves = watch.last_beat(node).is_some_and(|beat| beat.is_leaving);
        watch.silent_ms(node, now).or(leaves.then_some(0)).map(|ms| (node, ms))
    };
    let unreachable = |node| {
        let beat = watch.last_beat(node).filter(|beat| !beat.unreachable.is_empty())?;
        Some((node, beat.unreachable.clone()))
    };
    let is_full = |node: &NodeId| watch.last_beat(*node).is_some_and(|beat| beat.disk_full);
    NodeReports {
        silent: watch.nodes().filter_map(silent).collect(),
        unreachable: watch.nodes().filter_map(unreachable).collect(),
        undialable: reach.unreachable.clone(),
        full_disks: watch.nodes().filter(is_full).collect(),
        slow_disks: watch.slow_disks(now),
        loads: reported.loads(watch.nodes()),
    }
}

#[cfg(test)]
mod tests;
