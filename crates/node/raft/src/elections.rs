//! The timers of Raft: the leader's heartbeats, pre-votes, and the start of elections.
//!
//! openraft's own timers are fixed at its start, and it drops every answer that comes after them.
//! So they are switched off, and its timeouts are set to the longest delays that a node tolerates.
//! [`ElectionTimer`] decides in their place, by the delays that are measured here. The messages are
//! openraft's, so a member of an earlier version sees no difference.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use openraft::{
    Instant as _, Raft, ServerState,
    async_runtime::WatchReceiver as _,
    metrics::SerdeInstant,
    raft::{VoteRequest, VoteResponse},
};
use parking_lot::Mutex;
use tokio::{
    sync::{Mutex as AsyncMutex, Notify, watch},
    task::JoinSet,
    time::{Instant, sleep, sleep_until},
};
use tracing::debug;
use walrus_controller::liveness::{Chance, DELAY_MAX_MS, ElectionTimer, PATIENCE_MAX_MS};
use walrus_host::random;
use walrus_types::UptimeMs;

use crate::{
    gate::Gate,
    log::LogStore,
    machine::Machine,
    message::{Candidacy, Response},
    network::Network,
    types::{LeaderId, RaftId, RaftPeer, TypeConfig, Vote},
};

/// The longest sleep of a member that is not the leader.
const LOOK_AGAIN: Duration = Duration::from_secs(1);
/// openraft lets a leader campaign when a handover has lasted for its election timeout.
const HANDOVER_MAX: Duration = Duration::from_millis(PATIENCE_MAX_MS + 1);

/// The election timer of this member.
#[derive(Debug)]
pub(crate) struct Elections {
    raft: Raft<TypeConfig, Machine>,
    log: LogStore,
    /// The leader sends three heartbeats in the shortest election timeout.
    heartbeat_every: Duration,
    began: Instant,
    timer: Mutex<ElectionTimer>,
    /// The leader that was heard last. The lock is held from the check of a vote until openraft has
    /// that vote, so that no message of the leader is acknowledged in between.
    ballot: AsyncMutex<Option<LeaderId>>,
    /// Starts a pre-vote before it is due.
    hurry: Notify,
    /// The first handover that this member has begun in its latest term with one.
    handover: watch::Sender<Option<Handover>>,
}

/// A leader has asked another voter to take over.
#[derive(Debug, Clone, Copy)]
struct Handover {
    from: LeaderId,
    began: Instant,
}

/// What the pre-votes of one election have shown so far.
#[derive(Default)]
struct PreVotes {
    under_way: JoinSet<Answer>,
    /// A voter gets no second request before it has answered the first.
    asked: BTreeSet<RaftId>,
    granted: BTreeSet<RaftId>,
    /// The greatest term that a voter has named.
    term: u64,
}

/// The end of one pre-vote.
struct Answer {
    voter: RaftId,
    sent: Instant,
    response: Option<VoteResponse<TypeConfig>>,
}

/// openraft's election timer runs until this is dropped. Nothing else makes a leader campaign, and
/// the timer does so at once if the leader's handover has timed out.
struct OpenraftsTimer<'a>(&'a Raft<TypeConfig, Machine>);

impl<'a> OpenraftsTimer<'a> {
    fn start(raft: &'a Raft<TypeConfig, Machine>) -> Self {
        raft.runtime_config().elect(true);
        Self(raft)
    }
}

impl Drop for OpenraftsTimer<'_> {
    fn drop(&mut self) {
        self.0.runtime_config().elect(false);
    }
}

impl Elections {
    /// For a log that was just opened.
    pub(crate) fn new(raft: Raft<TypeConfig, Machine>, log: LogStore, timeout_ms: u64) -> Self {
        let timer = ElectionTimer::start(timeout_ms, log.vote().is_some(), UptimeMs(0));
        Self {
            raft,
            log,
            heartbeat_every: Duration::from_millis(timeout_ms / 3),
            began: Instant::now(),
            timer: Mutex::new(timer),
            ballot: AsyncMutex::default(),
            hurry: Notify::new(),
            handover: watch::Sender::default(),
        }
    }

    fn now(&self) -> UptimeMs {
        UptimeMs(milliseconds(self.began.elapsed()))
    }

    fn note_delay(&self, delay: Duration) {
        self.timer.lock().delayed(milliseconds(delay), self.now());
    }

    /// For how long after its last contact a leader counts as alive.
    pub(crate) fn patience(&self) -> Duration {
        Duration::from_millis(self.timer.lock().patience_ms(self.now()))
    }

    /// Must precede the response to a message of a leader.
    pub(crate) async fn leader_heard(&self, vote: Vote) {
        let mut last_leader = self.ballot.lock().await;
        if self.log.vote().is_none_or(|own| own.leader_id <= vote.leader_id) {
            let is_same = last_leader.replace(vote.leader_id) == Some(vote.leader_id);
            self.timer.lock().leader_heard(is_same, self.now());
        }
    }

    pub(crate) fn leader_gone(&self) {
        self.timer.lock().leader_gone();
    }

    pub(crate) fn hurry(&self) {
        self.hurry.notify_one();
    }

    /// Notes that this leader has asked another voter to take over.
    pub(crate) fn handover_begun(&self) {
        let Some(from) = self.log.vote().map(|vote| vote.leader_id) else { return };
        // A repeated request must not put off the timeout.
        if self.handover.borrow().is_none_or(|earlier| earlier.from != from) {
            self.handover.send_replace(Some(Handover { from, began: Instant::now() }));
        }
    }

    /// The time since this leader has sent the last message that a majority of the voters has answered.
    fn quorum_age(&self) -> Option<Duration> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        if metrics.current_leader != Some(metrics.id) {
            return None;
        }
        let mut voters = metrics.membership_config.membership().voter_ids();
        if voters.next() == Some(metrics.id) && voters.next().is_none() {
            return Some(Duration::ZERO);
        }
        metrics.last_quorum_acked.map(|acked| acked.elapsed())
    }

    /// As `quorum_age`, but `None` while this node may be giving its vote to a successor.
    pub(crate) fn proven_quorum_age(&self) -> Option<Duration> {
        // In this order: a vote that is checked later sees the same age, or a shorter one.
        let age = self.quorum_age()?;
        let _no_vote_in_progress = self.ballot.try_lock().ok()?;
        let vote = self.log.vote()?;
        (vote.leader_id.node_id == *self.raft.node_id()).then_some(age)
    }

    /// Whether this node leads, and a majority of the voters has answered it in time.
    pub(crate) fn has_quorum(&self) -> bool {
        self.quorum_age().is_some_and(|age| age < self.patience())
    }

    fn response(&self, is_granted: bool) -> Response {
        let vote = self.log.vote().unwrap_or_else(|| Vote::new(0, *self.raft.node_id()));
        Response::Vote(VoteResponse::new(vote, self.log.state().last_log_id, is_granted))
    }

    /// Whether this member would grant the vote. Nothing changes.
    pub(crate) fn pre_vote(&self, request: &Candidacy) -> Response {
        let is_early = self.timer.lock().rejects_pre_votes(self.now());
        let is_newer = self.log.vote().is_none_or(|own| request.vote >= own);
        let has_log = request.last_log_id >= self.log.state().last_log_id;
        self.response(!is_early && !self.has_quorum() && is_newer && has_log)
    }

    pub(crate) async fn vote(&self, candidacy: Candidacy) -> Response {
        let _ballot = self.ballot.lock().await;
        let is_promised = self.timer.lock().rejects_votes(self.now()) || self.has_quorum();
        // A candidate that the leader itself has chosen does not have to wait.
        if is_promised && !candidacy.is_transfer {
            return self.response(false);
        }
        // This is the only way past openraft's own promise, which lasts for its longest timeout.
        // If openraft has just accepted a newer leader than the log knows, it rejects the candidate.
        let mut request = VoteRequest::new(candidacy.vote, candidacy.last_log_id);
        request.leadership_transfer_from = self.log.vote();
        let began = Instant::now();
        match self.raft.vote(request).await {
            Ok(response) => {
                if response.vote_granted {
                    self.note_delay(began.elapsed());
                    self.timer.lock().voted(self.now());
                }
                Response::Vote(response)
            }
            Err(error) => Response::Failed(error.to_string()),
        }
    }

    /// Runs until Raft stops.
    pub(crate) async fn run(self: Arc<Self>, network: Network, gate: Arc<Gate>) {
        let mut changes = self.raft.server_metrics();
        let is_leader = || self.raft.server_metrics().borrow_watched().state == ServerState::Leader;
        loop {
            let elected = async { while !is_leader() && changes.changed().await.is_ok() {} };
            tokio::select! {
                biased;
                () = elected => {}
                () = self.campaign(&network, &gate) => {}
            }
            if !is_leader() {
                return;
            }
            while is_leader() {
                let members =
                    changes.borrow_watched().membership_config.membership().nodes().count();
                tokio::select! {
                    changed = changes.changed() => if changed.is_err() { return },
                    // The only member needs no timers.
                    () = self.send_heartbeats(), if members > 1 => return,
                    () = self.campaign_after_handover(&network, &gate) => return,
                }
            }
            self.timer.lock().deposed(self.now());
        }
    }

    /// Ends when Raft has stopped.
    async fn send_heartbeats(&self) {
        let mut last_acked = None;
        while self.raft.trigger().heartbeat().await.is_ok() {
            sleep(self.heartbeat_every).await;
            let acked = self.raft.metrics().borrow_watched().last_quorum_acked;
            let Some(acked) = acked.map(SerdeInstant::into_inner) else { continue };
            if last_acked != Some(acked) {
                // The proof of the majority had become this old before the next one arrived.
                self.note_delay(last_acked.unwrap_or(acked).elapsed());
                last_acked = Some(acked);
            }
        }
    }

    /// A leader that has begun a handover takes no more proposals in its term. Usually another voter
    /// is elected. If none can be, only a new term of this member lets the quorum continue. Ends when
    /// Raft has stopped.
    async fn campaign_after_handover(&self, network: &Network, gate: &Gate) {
        let mut handovers = self.handover.subscribe();
        let began = loop {
            let term = self.log.vote().map(|vote| vote.leader_id);
            let latest = *handovers.borrow_and_update();
            if let Some(handover) = latest.filter(|handover| Some(handover.from) == term) {
                break handover.began;
            }
            handovers.changed().await.expect("the sender lives as long as `self`");
        };
        sleep_until(began + HANDOVER_MAX).await;
        self.campaign(network, gate).await;
    }

    /// Starts an election whenever one is due and a majority agrees. Ends when Raft has stopped.
    async fn campaign(&self, network: &Network, gate: &Gate) {
        let mut pre_votes = PreVotes::default();
        let mut chance = draw();
        let mut next_round = Instant::now();
        loop {
            let due = self.timer.lock().due(chance, self.now());
            let wake = next_round.max(self.began + Duration::from_millis(due.0));
            // A delay that is forgotten meanwhile makes the election due earlier.
            let now = Instant::now();
            let wake = wake.clamp(now, now + LOOK_AGAIN);
            let starts_round = tokio::select! {
                () = sleep_until(wake) => {
                    self.note_delay(wake.elapsed());
                    let now = self.now();
                    Instant::now() >= next_round && self.timer.lock().due(chance, now) <= now
                }
                () = self.hurry.notified() => true,
                Some(Ok(answer)) = pre_votes.under_way.join_next() => {
                    if answer.response.is_some() {
                        self.note_delay(answer.sent.elapsed());
                    }
                    pre_votes.answered(answer);
                    false
                }
            };
            let is_early = self.timer.lock().rejects_pre_votes(self.now());
            if is_early || !gate.is_proven() {
                pre_votes = PreVotes::default();
            } else if starts_round {
                self.ask_voters(network, &mut pre_votes);
            }
            if starts_round {
                chance = draw();
                next_round =
                    Instant::now() + Duration::from_millis(self.timer.lock().pause_ms(chance));
            }
            if self.is_majority(&pre_votes.granted) {
                pre_votes = PreVotes::default();
                if !self.elect().await {
                    return;
                }
            }
        }
    }

    /// The other voters, or `None` if this member is none itself.
    fn other_voters(&self) -> Option<BTreeMap<RaftId, RaftPeer>> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let members = metrics.membership_config.membership();
        // The voters need a leader to commit the change that takes the vote of this member.
        let committed = metrics.committed_membership_config.membership();
        members.voter_ids().chain(committed.voter_ids()).find(|id| *id == metrics.id)?;
        let others = members.voter_ids().filter(|id| *id != metrics.id);
        Some(others.filter_map(|id| Some((id, members.get_node(&id)?.clone()))).collect())
    }

    fn ask_voters(&self, network: &Network, pre_votes: &mut PreVotes) {
        let Some(voters) = self.other_voters() else { return };
        let me = *self.raft.node_id();
        pre_votes.granted.insert(me);
        let own_term = self.log.vote().map_or(0, |vote| vote.leader_id.term);
        let vote = Vote::new(own_term.max(pre_votes.term).saturating_add(1), me);
        let last_log_id = self.log.state().last_log_id;
        let request = Candidacy { vote, last_log_id, is_transfer: false };
        for (voter, peer) in voters {
            if pre_votes.asked.insert(voter) {
                let connection = network.connection(voter, &peer);
                let sent = Instant::now();
                pre_votes.under_way.spawn(async move {
                    Answer { voter, sent, response: connection.pre_vote(request).await }
                });
            }
        }
    }

    fn is_majority(&self, granted: &BTreeSet<RaftId>) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let sets = metrics.membership_config.membership().get_joint_config();
        !granted.is_empty()
            && sets.iter().all(|voters| 2 * voters.intersection(granted).count() > voters.len())
    }

    /// Makes this member a candidate. Returns false when Raft has stopped.
    async fn elect(&self) -> bool {
        let ballot = self.ballot.lock().await;
        if self.timer.lock().rejects_pre_votes(self.now()) {
            return true;
        }
        debug!("starting an election");
        self.timer.lock().voted(self.now());
        let before = self.log.vote().map(|vote| vote.leader_id);
        let began = Instant::now();
        // A leader ignores the trigger. It is here only after a handover that has timed out.
        let _own_timer = self.raft.is_leader().then(|| OpenraftsTimer::start(&self.raft));
        if self.raft.trigger().elect(false).await.is_err() {
            return false;
        }
        drop(ballot);
        // openraft reports a vote when it is durable.
        let wait = self.raft.wait(Some(Duration::from_millis(DELAY_MAX_MS)));
        let flushed = wait.metrics(|now| Some(now.vote.leader_id) > before, "its vote is durable");
        if flushed.await.is_ok() {
            self.note_delay(began.elapsed());
        }
        true
    }
}

impl PreVotes {
    fn answered(&mut self, Answer { voter, response, .. }: Answer) {
        self.asked.remove(&voter);
        self.granted.remove(&voter);
        let Some(response) = response else { return };
        self.term = self.term.max(response.vote.leader_id.term);
        if response.vote_granted {
            self.granted.insert(voter);
        }
    }
}

fn draw() -> Chance {
    Chance(random::range(0..Chance::END))
}

fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
