//! Seals the segments that a fenced broker left open: fences the replicas, copies missing records
//! between them, proposes rolls, and reads each outcome from the metadata.
//!
//! [`ForcedSeal`] decides. Everything in progress ends with the [`Seal`]; the next controller
//! starts again, and replicas keep their fences and copied records.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use tokio::{
    sync::Semaphore,
    task::{JoinError, JoinSet},
    time::{Instant, sleep_until, timeout},
};
use tracing::{debug, error, info, warn};
use walrus_controller::{
    placement::Nodes,
    seal::{
        Blocked, COPY_PATIENCE_MS, Effect, ForcedSeal, Outcome, Report, SealDecision, UnsafePlan,
        UnsealedSegment,
    },
};
use walrus_metadata::{Command, Leader, Metadata, Reply, Roll, RollRefusal};
use walrus_raft::ProposeError;
use walrus_replication::{Held, UptimeMs, Writer};
use walrus_types::{BrokerEpoch, NodeId, SegmentId, limits::CHANGES_PER_COMMAND_MAX};

use crate::{
    controller::{
        cluster::{Cluster, Copying, FENCE_MAX, Fencing},
        rolls::{self, ByHand, NoRoll},
        state::{Agreed, ControllerState},
    },
    peer::PeerError,
    tasks::whole,
    wait,
};

/// The timer looks at every segment that is left. It pauses this long for each [`STEP_SEGMENTS`] of
/// them, so that its share of the CPU does not grow with their number.
const TICK: Duration = Duration::from_millis(50);
/// One fence request names this many segments. The next follows when it is answered, so the most
/// urgent ones are sealed first, and a slow broker sets the pace.
const STEP_SEGMENTS: usize = CHANGES_PER_COMMAND_MAX;
/// Concurrent copies of one seal.
const COPIES_MAX: usize = 64;
/// Placements within this time use the same load figures.
const COUNT_AGAIN_MS: u64 = 100;
/// Minimum interval between log lines about refused rolls.
const TELL_AGAIN_MS: u64 = 1_000;

/// The end of a task.
#[derive(Debug)]
enum Event {
    Answered {
        node: NodeId,
        reports: Result<Vec<(SegmentId, Report)>, PeerError>,
        /// The segments for the following requests.
        rest: Vec<SegmentId>,
    },
    Copied(SegmentId, NodeId, Option<Held>),
    Proposed(Vec<(SegmentId, Outcome)>, Option<Refused>),
}

/// A refused roll and the reason.
type Refused = (SegmentId, String);

/// Seals open segments of one broker epoch.
pub(super) struct Seal<C> {
    cluster: Arc<C>,
    state: Arc<ControllerState>,
    machine: ForcedSeal,
    leader: Leader,
    /// The metadata index at which the broker epoch is fenced.
    index: u64,
    begun: UptimeMs,
    /// Segments that are still open.
    left: BTreeSet<SegmentId>,
    /// Brokers with a fence request in progress.
    asked: BTreeSet<NodeId>,
    under_way: JoinSet<Event>,
    copies: Arc<Semaphore>,
    /// Broker epochs of the brokers in service, at the last check.
    broker_epochs: BTreeMap<NodeId, BrokerEpoch>,
    /// Input of placement, and its age.
    placing: Option<(UptimeMs, Nodes)>,
    /// The metadata index up to which seals by others were looked up.
    searched: u64,
    told: Option<UptimeMs>,
    /// Segments that an operator sealed unsafely.
    by_hand: BTreeMap<SegmentId, ByHand>,
}

impl<C: Cluster> Seal<C> {
    /// Starts to seal `unsealed`, segments that the fenced broker epoch `leader` leads.
    pub(super) fn begin(
        cluster: Arc<C>,
        state: Arc<ControllerState>,
        leader: Leader,
        metadata: &Metadata,
        unsealed: Vec<UnsealedSegment>,
    ) -> Self {
        let begun = cluster.uptime();
        let left: BTreeSet<SegmentId> =
            unsealed.iter().map(|unsealed_segment| unsealed_segment.id).collect();
        info!(
            node = %leader.node, broker_epoch = %leader.broker_epoch, segments = left.len(),
            "sealing the open segments of a fenced broker"
        );
        let fenced = Writer { node: leader.node, broker_epoch: leader.broker_epoch };
        let (machine, effects) = ForcedSeal::begin(fenced, unsealed, begun);
        let mut seal = Self {
            cluster,
            state,
            machine,
            leader,
            index: metadata.applied(),
            begun,
            left,
            asked: BTreeSet::new(),
            under_way: JoinSet::new(),
            copies: Arc::new(Semaphore::new(COPIES_MAX)),
            broker_epochs: broker_epochs(metadata),
            placing: None,
            searched: metadata.applied(),
            told: None,
            by_hand: BTreeMap::new(),
        };
        seal.carry_out(effects);
        seal
    }

    /// Runs until everything is sealed.
    pub(super) async fn run(mut self) {
        let mut views = self.cluster.views();
        // A broker may have returned since `begin`.
        views.mark_changed();
        let segments = self.left.len();
        let mut next_tick = Instant::now();
        while self.machine.remaining() > 0 {
            tokio::select! {
                Some(event) = self.under_way.join_next() => self.ended(event),
                changed = views.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    let metadata = Arc::clone(&views.borrow_and_update());
                    self.review(&metadata);
                }
                () = sleep_until(next_tick) => {
                    self.tick();
                    let steps = self.left.len().div_ceil(STEP_SEGMENTS).max(1);
                    next_tick = Instant::now() + TICK * u32::try_from(steps).unwrap_or(u32::MAX);
                }
            }
        }
        let took_ms = self.cluster.uptime().since(self.begun);
        info!(node = %self.leader.node, broker_epoch = %self.leader.broker_epoch, segments, took_ms, "a seal of segments of the fenced broker has ended");
    }

    fn metadata(&self) -> Arc<Metadata> {
        Arc::clone(&self.cluster.views().borrow())
    }

    fn tick(&mut self) {
        let metadata = self.metadata();
        if metadata.applied() != self.searched {
            self.searched = metadata.applied();
            // Sealed by another controller whose proposal was applied late, or deleted with the
            // topic.
            let over = |id: &SegmentId| Some((*id, rolls::outcome(&metadata, *id, None)?));
            let outcomes = self.left.iter().filter_map(over).collect();
            self.proposed(outcomes);
        }
        self.take_agreed();
        let effects = self.machine.tick(self.cluster.uptime());
        self.carry_out(effects);
    }

    /// Starts the unsafe seals that an operator confirmed.
    fn take_agreed(&mut self) {
        for Agreed { plan, answer } in self.state.take_agreed(&self.left) {
            let segment = plan.blocked.segment;
            let sealed = self.machine.seal_unsafe(&plan, self.cluster.uptime());
            let told = sealed.as_ref().map(|_effects| ()).map_err(|why| *why);
            // The operator's request may have timed out.
            let _heard = answer.send(told);
            match sealed {
                Ok(effects) => {
                    let UnsafePlan { end, seen, .. } = plan;
                    walrus_types::rare::Branch::UnsafeSeal.reached();
                    warn!(%segment, %end, ?seen, "unsafe seal ordered by an operator: acknowledged records may be lost");
                    self.by_hand.insert(segment, ByHand { seen });
                    self.carry_out(effects);
                }
                Err(why) => {
                    info!(%segment, %why, "unsafe seal refused");
                    self.show_blocked(segment);
                }
            }
        }
    }

    /// Updates the plan that an operator sees for a blocked segment.
    fn show_blocked(&self, segment: SegmentId) {
        match self.machine.plan_unsafe(segment, None) {
            Ok(plan) => self.state.is_blocked(plan),
            Err(_not_blocked) => self.state.is_sealed(segment),
        }
    }

    /// Brokers may be fenced or back after a metadata change.
    fn review(&mut self, metadata: &Metadata) {
        let broker_epochs = broker_epochs(metadata);
        if broker_epochs == self.broker_epochs {
            return;
        }
        self.placing = None;
        let known = std::mem::replace(&mut self.broker_epochs, broker_epochs);
        let now = self.cluster.uptime();
        let broker_epochs = self.broker_epochs.clone();
        for node in known.keys() {
            if !broker_epochs.contains_key(node) {
                self.machine.unreachable(*node);
            }
        }
        for (node, broker_epoch) in broker_epochs {
            if known.get(&node) != Some(&broker_epoch) {
                self.asked.remove(&node);
                let effects = self.machine.reached(node, now);
                self.carry_out(effects);
            }
        }
        let is_left = |id: &&SegmentId| {
            let partition = metadata.partition(id.partition);
            partition.is_some_and(|partition| metadata.is_left_to_its_node(partition))
        };
        let given_up = self.left.iter().filter(is_left).map(|id| (*id, Outcome::OtherEpoch));
        let given_up = given_up.collect();
        self.proposed(given_up);
    }

    fn ended(&mut self, event: Result<Event, JoinError>) {
        let now = self.cluster.uptime();
        let effects = match whole(event) {
            Event::Answered { node, reports, mut rest } => {
                self.asked.remove(&node);
                match reports {
                    Ok(reports) => {
                        rest.retain(|id| self.left.contains(id));
                        self.ask(node, rest);
                        self.machine.answered(node, &reports, now)
                    }
                    Err(why) => {
                        debug!(%node, fenced = %self.leader.node, %why, "fence request failed");
                        Vec::new()
                    }
                }
            }
            Event::Copied(segment, to, held) => self.machine.copied(segment, to, held, now),
            Event::Proposed(outcomes, refused) => {
                if let Some((segment, why)) = refused {
                    self.tell_refused(segment, &why);
                }
                self.proposed(outcomes);
                return;
            }
        };
        self.carry_out(effects);
    }

    /// Passes the outcome of proposals to [`ForcedSeal`].
    fn proposed(&mut self, outcomes: Vec<(SegmentId, Outcome)>) {
        for (id, outcome) in &outcomes {
            match outcome {
                Outcome::Sealed | Outcome::OtherEpoch => {
                    self.left.remove(id);
                    self.state.is_sealed(*id);
                }
                Outcome::Refused | Outcome::Unknown => {}
            }
        }
        let effects = self.machine.proposed(&outcomes, self.cluster.uptime());
        self.carry_out(effects);
    }

    fn carry_out(&mut self, effects: Vec<Effect>) {
        let mut blocked = Vec::new();
        let mut todo = VecDeque::from(effects);
        while let Some(effect) = todo.pop_front() {
            match effect {
                Effect::AskFence { node, segments } => self.ask(node, segments),
                Effect::CopySuffix { segment, from_member, to_member, from, to } => {
                    self.copy(Copying { segment, from_member, to_member, from, to });
                }
                Effect::ProposeRolls(decisions) => {
                    let at_once = self.propose(&decisions);
                    todo.extend(self.machine.proposed(&at_once, self.cluster.uptime()));
                }
                Effect::Blocked(segment) => blocked.push(segment),
                Effect::Done => {}
            }
        }
        self.tell_blocked(blocked);
    }

    fn ask(&mut self, node: NodeId, mut segments: Vec<SegmentId>) {
        if segments.is_empty() || !self.asked.insert(node) {
            return;
        }
        let rest = segments.split_off(segments.len().min(STEP_SEGMENTS));
        let Leader { node: fenced, broker_epoch } = self.leader;
        let fenced = Writer { node: fenced, broker_epoch };
        let fencing = Fencing { fenced, index: self.index, segments };
        let cluster = Arc::clone(&self.cluster);
        self.under_way.spawn(async move {
            let answer = timeout(FENCE_MAX, cluster.fence(node, fencing)).await;
            let late =
                |_elapsed| Err(PeerError::NoAnswer(format!("timed out after {FENCE_MAX:?}")));
            Event::Answered { node, reports: answer.unwrap_or_else(late), rest }
        });
    }

    fn copy(&mut self, copying: Copying) {
        let cluster = Arc::clone(&self.cluster);
        let places = Arc::clone(&self.copies);
        self.under_way.spawn(async move {
            let Copying { segment, from_member, to_member, .. } = copying;
            let source_gone = wait::until_gone(cluster.views(), from_member.node);
            let target_gone = wait::until_gone(cluster.views(), to_member.node);
            let copy = async {
                // Once it has the order, the target watches the source. It may have all records by
                // the time that the source is fenced.
                let _place = wait::unless(source_gone, places.acquire()).await?;
                cluster.copy(copying).await
            };
            // [`ForcedSeal`] measures this time from the request, so waiting for a permit
            // counts.
            let patience = Duration::from_millis(COPY_PATIENCE_MS);
            let copied = timeout(patience, wait::unless(target_gone, Box::pin(copy)));
            let held = match copied.await.map(Result::flatten) {
                Ok(Ok(held)) => held,
                Ok(Err(why)) => {
                    walrus_types::rare::Branch::SealCopyFailed.reached();
                    warn!(%segment, to = %to_member.node, %why, "cannot copy missing records between replicas");
                    None
                }
                Err(_elapsed) => None,
            };
            Event::Copied(segment, to_member.node, held)
        });
    }

    /// Proposes rolls. Returns the outcome of those that cannot be proposed.
    fn propose(&mut self, decisions: &[SealDecision]) -> Vec<(SegmentId, Outcome)> {
        let metadata = self.metadata();
        let at = self.cluster.now();
        let mut nodes = self.take_nodes(&metadata);
        let mut proposals = Vec::new();
        let mut at_once = Vec::new();
        let mut nowhere = None;
        for decision in decisions {
            let id = decision.segment;
            let terms = |topic: &_| self.cluster.terms_of(topic);
            match rolls::forced(
                &metadata,
                &mut nodes.1,
                decision,
                self.by_hand.get(&id).copied(),
                terms,
                at,
            ) {
                Ok(roll) => proposals.push((id, roll)),
                Err(NoRoll::Over) => at_once.push((id, Outcome::OtherEpoch)),
                Err(NoRoll::NoPlace(why)) => {
                    nowhere = Some((id, why.to_string()));
                    at_once.push((id, Outcome::Refused));
                }
            }
        }
        self.placing = Some(nodes);
        if let Some((segment, why)) = nowhere {
            self.tell_refused(segment, &why);
        }
        for (id, outcome) in &at_once {
            if *outcome == Outcome::OtherEpoch {
                self.left.remove(id);
                self.state.is_sealed(*id);
            }
        }
        if !proposals.is_empty() {
            self.under_way.spawn(propose_all(Arc::clone(&self.cluster), proposals));
        }
        at_once
    }

    /// Input of placement, including the placements of the last moments.
    fn take_nodes(&mut self, metadata: &Metadata) -> (UptimeMs, Nodes) {
        let now = self.cluster.uptime();
        let fresh = |(since, _): &(UptimeMs, Nodes)| now.since(*since) < COUNT_AGAIN_MS;
        self.placing
            .take()
            .filter(fresh)
            .unwrap_or_else(|| (now, self.state.nodes(metadata, now, self.cluster.now())))
    }

    fn tell_blocked(&self, blocked: Vec<Blocked>) {
        if let Some(first) = blocked.first() {
            walrus_types::rare::Branch::SealBlocked.reached();
            warn!(
                leader = %self.leader.node, segments = blocked.len(), segment = %first.segment,
                why = %first, "segments cannot be sealed: their partitions accept no writes until enough replicas return"
            );
        }
        for Blocked { segment, .. } in blocked {
            self.show_blocked(segment);
        }
    }

    fn tell_refused(&mut self, segment: SegmentId, why: &str) {
        walrus_types::rare::Branch::SealRefused.reached();
        let now = self.cluster.uptime();
        if self.told.is_none_or(|told| now.since(told) >= TELL_AGAIN_MS) {
            self.told = Some(now);
            warn!(%segment, why, "sealing a segment was refused; will retry");
        }
    }
}

/// The broker epochs of the brokers in service.
fn broker_epochs(metadata: &Metadata) -> BTreeMap<NodeId, BrokerEpoch> {
    let serving = metadata.nodes().iter().filter(|(_, node)| node.state.serves());
    serving.map(|(id, node)| (*id, node.broker_epoch)).collect()
}

/// Proposes rolls, and reads each outcome from the metadata.
async fn propose_all<C: Cluster>(cluster: Arc<C>, proposals: Vec<(SegmentId, Roll)>) -> Event {
    let command = Command::Roll(proposals.iter().map(|(_, roll)| roll.clone()).collect());
    let proposed = cluster.propose(command).await;
    let metadata = Arc::clone(&cluster.views().borrow());
    let unless_decided = undecided(&proposed);
    let refused = why_refused(&proposed).and_then(|(at, why)| Some((proposals.get(at)?.0, why)));
    let outcomes = proposals.into_iter().map(|(id, roll)| {
        (id, rolls::outcome(&metadata, id, Some(&roll)).unwrap_or(unless_decided))
    });
    Event::Proposed(outcomes.collect(), refused)
}

/// The outcome of a roll that the metadata does not show after this reply.
fn undecided(proposed: &Result<Reply, ProposeError>) -> Outcome {
    match proposed {
        // A command that was not proposed cannot be applied later.
        Ok(Reply::Rolled(_))
        | Err(
            ProposeError::NotLeader { .. }
            | ProposeError::NotFinalised { .. }
            | ProposeError::Full
            | ProposeError::TooLarge { .. },
        ) => Outcome::Refused,
        Ok(other) => {
            error!(?other, "unexpected reply to a roll");
            Outcome::Unknown
        }
        Err(ProposeError::Unknown | ProposeError::Stopped(_)) => Outcome::Unknown,
    }
}

/// The first roll that was refused although its segment is still open, and why.
fn why_refused(proposed: &Result<Reply, ProposeError>) -> Option<(usize, String)> {
    match proposed {
        Ok(Reply::Rolled(each)) => each.iter().enumerate().find_map(|(at, answer)| match answer {
            Ok(_) | Err(RollRefusal::OtherEpoch { .. } | RollRefusal::UnknownPartition) => None,
            Err(why) => Some((at, why.to_string())),
        }),
        Ok(_) => None,
        Err(why) => Some((0, why.to_string())),
    }
}

#[cfg(test)]
mod tests;
