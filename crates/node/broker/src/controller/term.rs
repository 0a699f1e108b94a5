//! The work of the controller: it watches the brokers, fences those that failed, and seals the
//! segments that they left open.
//!
//! ```text
//!   elected ──> new Watch ──> heartbeats ──> silent for a whole lease ──┐
//!                       └──> connection ended, port refuses ────────────┴─> Fence ──> Seal
//! ```
//!
//! A controller inherits nothing from the previous one: fenced brokers and their open segments are
//! in the metadata, so a new controller completes at once what the last one began. It starts after
//! it has applied everything that was committed before: it must not extend the lease of a fenced
//! broker. Only for silence it waits a whole lease (M6), of which a part has passed if the previous
//! controller hung: see `times.rs`.

mod disks;
mod members;
mod reach;
mod upkeep;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, MissedTickBehavior, sleep, sleep_until, timeout},
};
use tracing::{debug, error, info, warn};
use walrus_controller::{
    liveness::{Fence, Reach},
    placement::Move,
    seal::UnsealedSegment,
};
use walrus_metadata::{Address, Command, Leader, Metadata, NodeState, Reply};
use walrus_raft::{LeaderAndTerm, RaftId};
use walrus_replication::UptimeMs;
use walrus_types::{BrokerEpoch, NodeId, SegmentId, StorageId, TopicPartition};

use crate::{
    controller::{
        balance::Balance,
        cluster::Cluster,
        messages::Orders,
        repair::{Repair, Survey},
        rolls,
        seal::Seal,
        state::{ControllerState, Ended},
        times::{QUORUM_PROVES_MS, SILENT_BEFORE_MS},
    },
    nodes::is_alone,
    tasks::whole,
};

/// Interval of the timer.
const TICK: Duration = Duration::from_millis(50);
/// Milliseconds before each probe of the peer port: a process that ends closes its ports one after
/// the other.
const PROBES_MS: [u64; 8] = [0, 5, 10, 20, 40, 80, 160, 320];
/// A connection attempt without a result for this time proves nothing.
const PROBE_MAX: Duration = Duration::from_millis(300);
/// Each further voter waits this much longer before it starts an election.
const SUCCESSOR_EACH: Duration = Duration::from_millis(40);
/// Interval of the checks of the metadata quorum.
const MEMBERSHIP_EACH_MS: u64 = 200;
/// Pause after a failed change of the metadata quorum.
const MEMBERSHIP_AGAIN_MS: u64 = 1_000;
/// Interval of the balance checks.
const BALANCE_EACH_MS: u64 = 1_000;
/// Interval of the checks for missing replicas.
const REPAIR_EACH_MS: u64 = 1_000;
/// The balance waits this long for a seal, whose partitions get new leaders anyway. One that lacks
/// replicas may never end.
const SEAL_WAIT_MS: u64 = 3_000;

/// The facts about a broker whose changes matter here.
type Seen = (NodeId, BrokerEpoch, NodeState, StorageId);

/// Runs the controller while this broker leads the metadata quorum.
pub(crate) async fn run<C: Cluster>(cluster: Arc<C>, state: Arc<ControllerState>) {
    let mut leadership = cluster.leadership();
    let mut before = None;
    while let Some(term) = elected(&*cluster, &state, &mut leadership, &mut before).await {
        tokio::select! {
            ended = serve_term(&cluster, &state, term, before) => return ended,
            outcome = deposed(&mut leadership, term) => {
                // The metadata quorum has stopped. The closed watch still names this broker as
                // the leader, so `elected` would return at once, again and again.
                if outcome.is_err() {
                    return;
                }
            }
        }
        info!(term, "this node is no longer the controller");
    }
}

/// Is the controller in a Raft term, after `before`, while it is polled and the metadata quorum
/// runs.
async fn serve_term<C: Cluster>(
    cluster: &Arc<C>,
    state: &Arc<ControllerState>,
    term: u64,
    before: Option<RaftId>,
) {
    if !cluster.caught_up(term).await {
        return;
    }
    let metadata = Arc::clone(&cluster.views().borrow());
    let before = before.and_then(|leader| metadata.node_of(StorageId::from(leader)));
    info!(term, after = ?before, "this node is now the controller");
    state.begin(term, before.map(|node| (node, SILENT_BEFORE_MS)), cluster.uptime());
    let _ends = EndTerm(state);
    tokio::select! {
        biased;
        () = ControllerTerm::new(Arc::clone(cluster), Arc::clone(state)).run() => {}
        () = upkeep::end_reassignments_while_alone(cluster) => {}
    }
}

/// Ends the term in [`ControllerState`], however its task ends.
struct EndTerm<'a>(&'a ControllerState);

impl Drop for EndTerm<'_> {
    fn drop(&mut self) {
        self.0.end();
    }
}

/// Waits until this broker leads, and returns the term; `None` when the metadata quorum has
/// stopped. Remembers the last leader.
async fn elected<C: Cluster>(
    cluster: &C,
    state: &ControllerState,
    leadership: &mut watch::Receiver<LeaderAndTerm>,
    before: &mut Option<RaftId>,
) -> Option<u64> {
    let mut leads_here = |leads: &LeaderAndTerm| {
        if !leads.is_self {
            *before = leads.leader.or(*before);
        }
        leads.is_self
    };
    loop {
        tokio::select! {
            leads = leadership.wait_for(&mut leads_here) => return leads.ok().map(|leads| leads.term),
            () = succeed(cluster, state) => {}
        }
    }
}

/// When the process of the leader is gone, starts an election as soon as the voters may agree. By
/// themselves they would wait as long again.
async fn succeed<C: Cluster>(cluster: &C, state: &ControllerState) {
    state.a_peer_ended().await;
    let leader = cluster.leadership().borrow().leader;
    let metadata = Arc::clone(&cluster.views().borrow());
    let node = leader.and_then(|leader| metadata.node_of(StorageId::from(leader)));
    let Some((node, ended)) = state.ended().into_iter().find(|(id, _)| Some(*id) == node) else {
        return;
    };
    let Some(known) = metadata.node(node) else { return };
    let wait_until = Instant::now() + state.times.first_election();
    if probe(cluster, known.addresses.peer.clone()).await == Gone::NotKnown {
        state.settled(node, ended);
        return;
    }
    if cluster.leadership().borrow().leader == leader {
        cluster.leader_is_gone();
    }
    let me = cluster.me().storage;
    let members = cluster.members();
    let mut successors = members.iter().filter(|member| member.votes && Some(member.id) != leader);
    let Some(rank) = successors.position(|member| StorageId::from(member.id) == me) else { return };
    // The first voter is enough; the others take over if it fails too.
    sleep_until(wait_until + SUCCESSOR_EACH * u32::try_from(rank).unwrap_or(u32::MAX)).await;
    if cluster.leadership().borrow().leader == leader {
        info!(leader = %node, "the controller's process ended: starting an election");
        cluster.elect();
    }
}

/// Waits until this broker does not lead in `term`. Fails when the metadata quorum has stopped.
async fn deposed(
    leadership: &mut watch::Receiver<LeaderAndTerm>,
    term: u64,
) -> Result<(), watch::error::RecvError> {
    leadership.wait_for(|leads| !leads.is_self || leads.term != term).await.map(drop)
}

/// The segments of one seal. Those with a single replica have a seal of their own, because it ends
/// when their node returns, and must begin again if that node fails while the others are blocked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct SealKey {
    leader: Leader,
    has_single_replica: bool,
}

/// The end of a task.
enum Event {
    Fenced((NodeId, BrokerEpoch)),
    Probed {
        broker: (NodeId, BrokerEpoch),
        ended: Ended,
        gone: Gone,
    },
    Sealed(SealKey),
    MembershipChanged {
        done: bool,
    },
    Ordered {
        orders: Orders,
        given: bool,
    },
    Copied {
        segment: SegmentId,
        is_made: bool,
    },
    Planned(Vec<Move>),
    Surveyed(Survey),
    /// The commands that follow from a survey have ended.
    Regrouped,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Gone {
    Yes,
    NotKnown,
}

/// One term as controller. Dropping it aborts everything in progress.
struct ControllerTerm<C> {
    cluster: Arc<C>,
    state: Arc<ControllerState>,
    seen: Vec<Seen>,
    under_way: JoinSet<Event>,
    fencing: BTreeSet<(NodeId, BrokerEpoch)>,
    probing: BTreeSet<(NodeId, BrokerEpoch)>,
    /// With the time at which each seal began.
    sealing: BTreeMap<SealKey, UptimeMs>,
    /// The next check of the metadata quorum; `None` while a change is in progress.
    membership_at: Option<UptimeMs>,
    /// When this term first saw each learner that has not registered. At most one for each member.
    joining: BTreeMap<StorageId, UptimeMs>,
    balance: Balance,
    /// The next check of the balance; `None` during one.
    balance_at: Option<UptimeMs>,
    /// Brokers with full or slow disks, at the last check.
    troubled: BTreeSet<NodeId>,
    /// To which brokers the others can open connections, at the last check.
    reach: Reach,
    repair: Repair,
    /// The next survey; `None` until the last one and its commands have ended.
    repair_at: Option<UptimeMs>,
}

impl<C: Cluster> ControllerTerm<C> {
    fn new(cluster: Arc<C>, state: Arc<ControllerState>) -> Self {
        let now = cluster.uptime();
        note_quorum(&*cluster, &state, now);
        Self {
            cluster,
            state,
            seen: Vec::new(),
            under_way: JoinSet::new(),
            fencing: BTreeSet::new(),
            probing: BTreeSet::new(),
            sealing: BTreeMap::new(),
            membership_at: Some(now),
            joining: BTreeMap::new(),
            balance: Balance::default(),
            balance_at: Some(UptimeMs(now.0 + BALANCE_EACH_MS)),
            troubled: BTreeSet::new(),
            reach: Reach::default(),
            repair: Repair::default(),
            repair_at: Some(UptimeMs(now.0 + REPAIR_EACH_MS)),
        }
    }

    /// Runs while it is polled and the metadata quorum runs.
    async fn run(mut self) {
        let mut views = self.cluster.views();
        let mut ticks = tokio::time::interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let state = Arc::clone(&self.state);
        let metadata = Arc::clone(&views.borrow_and_update());
        self.review(&metadata);
        let mut alone = is_alone(&metadata);
        loop {
            // The last other broker is still a member of the metadata quorum after its removal.
            let needs_ticks = !alone || self.cluster.members().len() > 1;
            tokio::select! {
                changed = views.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    let metadata = Arc::clone(&views.borrow_and_update());
                    self.review(&metadata);
                    alone = is_alone(&metadata);
                }
                () = state.a_peer_ended() => self.probe(),
                Some(event) = self.under_way.join_next() => {
                    self.ended(whole(event));
                    // Planning reads the whole backlog, so it is done once for all that has ended.
                    while let Some(next) = self.under_way.try_join_next() {
                        self.ended(whole(next));
                    }
                    self.make_copies();
                }
                // A gap in the ticks looks like a suspended process: the watch then starts to
                // count again.
                _ = ticks.tick(), if needs_ticks => {
                    if alone {
                        // A single broker sends no heartbeats, so a whole tick would fence it.
                        self.look_at_members(self.cluster.uptime());
                    } else {
                        self.tick();
                    }
                }
            }
        }
    }

    fn metadata(&self) -> Arc<Metadata> {
        Arc::clone(&self.cluster.views().borrow())
    }

    fn review(&mut self, metadata: &Metadata) {
        let node = |(id, node): (&NodeId, &Arc<walrus_metadata::Node>)| {
            (*id, node.broker_epoch, node.state, node.storage)
        };
        let seen: Vec<Seen> = metadata.nodes().iter().map(node).collect();
        if seen == self.seen {
            return;
        }
        self.seen = seen;
        self.state.review(metadata, self.cluster.uptime());
        self.begin_seals(metadata);
        self.probe();
    }

    /// Seals what fenced broker epochs left open, unless that is in progress. No new segments can
    /// name such an epoch as leader.
    fn begin_seals(&mut self, metadata: &Metadata) {
        let over = metadata.leases().map(|(leader, _)| leader);
        let over: Vec<Leader> = over.filter(|leader| !metadata.may_lead(*leader)).collect();
        let keys_of =
            |leader| [false, true].map(|has_single_replica| SealKey { leader, has_single_replica });
        for key in over.into_iter().flat_map(keys_of) {
            if self.sealing.contains_key(&key) {
                continue;
            }
            let unsealed = self.unsealed(metadata, key);
            if unsealed.is_empty() {
                continue;
            }
            self.sealing.insert(key, self.cluster.uptime());
            let cluster = Arc::clone(&self.cluster);
            let state = Arc::clone(&self.state);
            let seal = Seal::begin(cluster, state, key.leader, metadata, unsealed);
            self.under_way.spawn(async move {
                seal.run().await;
                Event::Sealed(key)
            });
        }
    }

    fn unsealed(&self, metadata: &Metadata, key: SealKey) -> Vec<UnsealedSegment> {
        let traffic = self.state.partition_loads().traffic;
        let open = metadata.led_by(|other| other == key.leader);
        let open =
            open.filter(|(_, chain)| (chain.open().replicas.len() == 1) == key.has_single_replica);
        let open = open.filter(|(_, chain)| !metadata.is_left_to_its_node(chain));
        let unsealed_segment = |(id, chain): (TopicPartition, &Arc<walrus_metadata::Chain>)| {
            let topic = metadata.topic(id.topic)?;
            let bytes_per_s = traffic.get(&id).copied().unwrap_or(0);
            Some(rolls::unsealed_segment(id, chain, topic, bytes_per_s))
        };
        open.filter_map(unsealed_segment).collect()
    }

    /// Probes brokers whose connections ended. The connection may be of an earlier broker epoch of
    /// a running process, so only a refusing port proves anything.
    fn probe(&mut self) {
        let metadata = self.metadata();
        for (node, ended) in self.state.ended() {
            let known = metadata.node(node);
            let Some(known) = known.filter(|known| known.broker_epoch >= ended.broker_epoch) else {
                // It has not registered yet. This runs again when it does.
                continue;
            };
            let broker = (node, known.broker_epoch);
            if !known.state.serves() {
                self.state.settled(node, ended);
            } else if self.probing.insert(broker) {
                let cluster = Arc::clone(&self.cluster);
                let at = known.addresses.peer.clone();
                self.under_way.spawn(async move {
                    let gone = probe(&*cluster, at).await;
                    Event::Probed { broker, ended, gone }
                });
            }
        }
    }

    fn ended(&mut self, event: Event) {
        match event {
            Event::Fenced(broker) => {
                self.fencing.remove(&broker);
            }
            Event::Probed { broker, ended, gone } => {
                self.probing.remove(&broker);
                let (node, broker_epoch) = broker;
                self.state.settled(node, ended);
                if gone == Gone::Yes
                    && let Some(fence) =
                        self.state.process_gone(node, broker_epoch, self.cluster.uptime())
                {
                    self.fence(fence);
                }
                // Another connection of this broker may have ended during the probe.
                self.probe();
            }
            Event::Sealed(key) => {
                self.sealing.remove(&key);
                let metadata = self.metadata();
                self.begin_seals(&metadata);
            }
            Event::MembershipChanged { done } => {
                let wait_ms = if done { MEMBERSHIP_EACH_MS } else { MEMBERSHIP_AGAIN_MS };
                self.membership_at = Some(UptimeMs(self.cluster.uptime().0 + wait_ms));
            }
            Event::Ordered { orders, given } => {
                if !given {
                    self.balance.lost(&orders);
                }
            }
            Event::Copied { segment, is_made } => {
                self.repair.ended(segment, is_made, self.cluster.uptime());
            }
            Event::Planned(moves) => self.order(moves),
            Event::Surveyed(survey) => self.surveyed(survey),
            Event::Regrouped => {
                self.repair_at = Some(UptimeMs(self.cluster.uptime().0 + REPAIR_EACH_MS));
            }
        }
    }

    fn tick(&mut self) {
        let now = self.cluster.uptime();
        note_quorum(&*self.cluster, &self.state, now);
        for fence in self.state.tick(now) {
            self.fence(fence);
        }
        self.look_at_disks(now);
        self.look_at_reach(now);
        self.look_at_members(now);
        let fails_over = self.sealing.values().any(|began| now.since(*began) < SEAL_WAIT_MS);
        if self.balance_at.is_some_and(|at| now >= at) && !fails_over {
            self.look_at_balance(now);
        }
        if self.repair_at.is_some_and(|at| now >= at) {
            self.look_at_copies(now);
        }
        self.make_copies();
    }

    fn fence(&mut self, fence: Fence) {
        let Fence { node, broker_epoch, why } = fence;
        if !self.fencing.insert((node, broker_epoch)) {
            return;
        }
        warn!(%node, %broker_epoch, %why, "fencing a broker");
        let at = self.cluster.now();
        let command = Command::Fence(walrus_metadata::Fence { node, broker_epoch, at });
        let cluster = Arc::clone(&self.cluster);
        self.under_way.spawn(async move {
            // The reason goes first, so that whoever sees the fence finds it. Neither waits.
            let ((), reply) =
                tokio::join!(biased; cluster.note_fence(fence), cluster.propose(command));
            match reply {
                Ok(Reply::Fenced(Ok(fenced))) => {
                    info!(%node, %broker_epoch, leads = fenced.leads, "broker fenced");
                }
                Ok(Reply::Fenced(Err(why))) => {
                    debug!(%node, %broker_epoch, %why, "fence not needed");
                }
                Ok(other) => error!(?other, "unexpected reply to a fence"),
                // The watch returns the fence again until the metadata has it.
                Err(why) => warn!(%node, %broker_epoch, %why, "cannot fence a broker; will retry"),
            }
            Event::Fenced((node, broker_epoch))
        });
    }
}

/// Extends the time until which this broker is certainly the only controller.
fn note_quorum<C: Cluster>(cluster: &C, state: &ControllerState, now: UptimeMs) {
    if let Some(age_ms) = cluster.quorum_age_ms() {
        state.quorum_until(UptimeMs((now.0 + QUORUM_PROVES_MS).saturating_sub(age_ms)));
    }
}

/// Tries several times whether the port refuses connections.
async fn probe<C: Cluster>(cluster: &C, at: Address) -> Gone {
    for wait_ms in PROBES_MS {
        sleep(Duration::from_millis(wait_ms)).await;
        if timeout(PROBE_MAX, cluster.is_refused(at.clone())).await == Ok(true) {
            return Gone::Yes;
        }
    }
    Gone::NotKnown
}

#[cfg(test)]
mod tests;
