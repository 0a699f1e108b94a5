//! Proposals: to this node's log if it is the leader, else to the leader. Limits how many run at
//! once.
//!
//! The WAL ring must never be full, because the marker that frees space in it is written to it as
//! well. So proposals wait while half of the ring is in use, and those in progress take at most an
//! eighth, each counted as if it had a WAL group of its own. The rest is for markers, votes, and
//! the file of the ring that is only partly free.
//!
//! The ring counts an entry only when it is durable here, and the other members can commit it before
//! that. So a proposal is in progress until it is both committed and durable on this node.

use std::{sync::Arc, time::Duration};

use openraft::{
    Raft,
    async_runtime::WatchReceiver as _,
    errors::{ClientWriteError, Fatal, ForwardToLeader, RaftError},
};
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, oneshot, watch},
    time::{Instant, sleep, timeout_at},
};
use walrus_metadata::{Command, FeatureLevel, Metadata, Reply, features::Feature};
use walrus_storage::disk::ALIGN_BYTES;

use crate::{
    author,
    config::RaftConfig,
    elections::Elections,
    log::{LogStore, Pressure},
    machine::Machine,
    message::{self, MessageError, NotProposed, Proposed, Request, Response},
    transport::{CallError, Destination, Lane, Transport},
    types::{Proposal, RaftId, RaftPeer, TypeConfig},
};

/// The most that a WAL record needs in addition to the command.
const OVERHEAD_BYTES: usize = 512;

/// Why a proposal has no reply.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposeError {
    /// Not proposed: the command is larger than an entry may be, and has no parts that fit.
    #[error("the metadata command has {bytes} bytes, and the limit is {limit}")]
    TooLarge { bytes: usize, limit: usize },
    /// Not proposed: some nodes of the cluster may not understand it yet.
    #[error(
        "this needs feature level {needs}, and the cluster has not finished its upgrade to that level\n  \
         next: walrusctl cluster features"
    )]
    NotFinalised { needs: FeatureLevel },
    /// Not proposed: another node is the leader, or there is none.
    #[error("this node is not the controller; {}", who_is(.leader.as_ref()))]
    NotLeader { leader: Option<(RaftId, RaftPeer)> },
    /// Not proposed: the log has no room until the next snapshot. The caller may retry later.
    #[error("the metadata log is full until its next snapshot; try again")]
    Full,
    /// The command may have been applied, or may still be. Only the state tells.
    #[error("the metadata quorum did not respond in time; the command may still be applied")]
    Unknown,
    /// Raft has failed and the process must stop. The command may have been applied.
    #[error("the metadata quorum has stopped: {0}")]
    Stopped(Arc<str>),
}

fn who_is(leader: Option<&(RaftId, RaftPeer)>) -> String {
    leader.map_or_else(
        || "the metadata quorum has no leader".to_owned(),
        |(_, peer)| format!("{peer} is"),
    )
}

/// The wait of a node that knows no leader, or that got an error from it, before it tries again.
pub(crate) const RETRY_AFTER: Duration = Duration::from_millis(10);

/// Why a request to another member has no valid response. It may have had an effect.
#[derive(Debug, thiserror::Error)]
pub(crate) enum RequestError {
    #[error(transparent)]
    Call(CallError),
    #[error("invalid response: {0}")]
    Response(MessageError),
}

/// Proposes commands, wherever the leader is.
#[derive(Debug, Clone)]
pub(crate) struct Proposer {
    raft: Raft<TypeConfig, Machine>,
    pub(crate) log: LogStore,
    pub(crate) elections: Arc<Elections>,
    views: watch::Receiver<Arc<Metadata>>,
    transport: Arc<dyn Transport>,
    /// In units of [`ALIGN_BYTES`], the smallest WAL group.
    under_way: Arc<Semaphore>,
    command_bytes_max: usize,
    patience: Duration,
    /// How long a leader that was replaced still has for its response.
    replaced_patience: Duration,
    pub(crate) stops: StopSignal,
}

/// Set when the node shuts down. From then on nothing may call openraft, which would log an error.
#[derive(Debug, Clone)]
pub(crate) struct StopSignal(pub(crate) watch::Receiver<bool>);

impl StopSignal {
    /// The result of `work`, or `None` if the node shuts down first.
    pub(crate) async fn unless<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        let mut stops = self.0.clone();
        tokio::select! {
            biased;
            // A dropped sender means that the node has shut down.
            _ = stops.wait_for(|stops| *stops) => None,
            done = work => Some(done),
        }
    }
}

impl Proposer {
    pub(crate) fn new(
        raft: Raft<TypeConfig, Machine>,
        log: LogStore,
        views: watch::Receiver<Arc<Metadata>>,
        transport: Arc<dyn Transport>,
        stops: StopSignal,
        config: &RaftConfig,
    ) -> Self {
        // The ring keeps the size with which it was created, whatever the configuration says.
        let ring_bytes = usize::try_from(log.wal_stats().ring_bytes).unwrap_or(usize::MAX);
        let units = (ring_bytes / 8 / ALIGN_BYTES).clamp(1, Semaphore::MAX_PERMITS >> 3);
        let fits = (units * ALIGN_BYTES).saturating_sub(OVERHEAD_BYTES);
        let elections = Elections::new(raft.clone(), log.clone(), config.election_timeout_ms);
        Self {
            raft,
            log,
            elections: Arc::new(elections),
            views,
            transport,
            under_way: Arc::new(Semaphore::new(units)),
            command_bytes_max: config.command_bytes_max.min(fits),
            patience: config.propose_timeout,
            replaced_patience: Duration::from_millis(config.election_timeout_ms),
            stops,
        }
    }

    pub(crate) fn state(&self) -> Arc<Metadata> {
        Arc::clone(&self.views.borrow())
    }

    /// Proposes a command. A list of independent changes that does not fit into one entry takes
    /// several.
    pub(crate) async fn propose(&self, command: &Command) -> Result<Reply, ProposeError> {
        let proposed = self.propose_whole(command).await;
        match smaller_parts(command, &proposed) {
            Some(parts) => Box::pin(self.propose_in_parts(parts)).await,
            None => proposed,
        }
    }

    /// Proposes the parts of a command one after the other, and joins their replies.
    async fn propose_in_parts(&self, mut todo: Vec<Command>) -> Result<Reply, ProposeError> {
        todo.reverse();
        let mut joined: Option<Reply> = None;
        while let Some(part) = todo.pop() {
            let proposed = self.propose_whole(&part).await;
            // The leader's ring can be smaller than this node's.
            if let Some(parts) = smaller_parts(&part, &proposed) {
                todo.extend(parts.into_iter().rev());
                continue;
            }
            let reply = match (joined, proposed) {
                (None, Ok(reply)) => reply,
                (Some(earlier), Ok(reply)) => {
                    earlier.followed_by(reply).ok_or(ProposeError::Unknown)?
                }
                (None, Err(why)) | (Some(_), Err(why @ ProposeError::Stopped(_))) => {
                    return Err(why);
                }
                // Earlier parts are applied, so the error must not say that nothing was proposed.
                (Some(_), Err(_)) => return Err(ProposeError::Unknown),
            };
            joined = Some(reply);
        }
        Ok(joined.expect("a command that is split has parts"))
    }

    /// Proposes until the result is known or the timeout is over. This node's own state contains
    /// the effect when it returns.
    async fn propose_whole(&self, command: &Command) -> Result<Reply, ProposeError> {
        let needs = command.needs();
        if needs > self.state().features().level() {
            return Err(ProposeError::NotFinalised { needs });
        }
        let has_journal = self.state().features().allows(Feature::Journal);
        let signed = if has_journal { command.signed(author::current()) } else { None };
        let proposal = Proposal(signed.as_ref().unwrap_or(command).encode().into());
        let until = Instant::now() + self.patience;
        let Proposed { index, reply } = loop {
            let leader = match self.propose_here(proposal.clone(), until).await {
                Err(ProposeError::NotLeader { leader }) => leader,
                known => break known?,
            };
            if let Some(to) = self.other(leader.clone())
                && let Some(known) = self.propose_there(to, proposal.clone(), until).await
            {
                break known?;
            }
            if Instant::now() + RETRY_AFTER >= until {
                return Err(ProposeError::NotLeader { leader });
            }
            sleep(RETRY_AFTER).await;
        };
        let mut views = self.views.clone();
        let applied = timeout_at(until, views.wait_for(|view| view.applied() >= index)).await;
        match applied {
            Ok(Ok(_view)) => Ok(reply),
            // The command is committed, but this node's view does not contain it yet.
            Ok(Err(_)) | Err(_) => Err(ProposeError::Unknown),
        }
    }

    /// Appends to this node's log if it is the leader.
    pub(crate) async fn propose_here(
        &self,
        proposal: Proposal,
        until: Instant,
    ) -> Result<Proposed, ProposeError> {
        if proposal.0.len() > self.command_bytes_max {
            let bytes = proposal.0.len();
            let limit = self.command_bytes_max;
            return Err(ProposeError::TooLarge { bytes, limit });
        }
        let permit = tokio::select! {
            biased;
            room = timeout_at(until, self.room(proposal.0.len())) => {
                room.map_err(|_elapsed| ProposeError::Full)?
            }
            // Only the leader's ring needs room.
            Some(not_leader) = self.until_not_leader() => return Err(not_leader),
        };
        if self.has_lost_quorum() {
            return Err(ProposeError::NotLeader { leader: None });
        }
        // In a task, so that it keeps its permit until it is written, even if the caller is gone.
        // It ends with Raft at the latest.
        let raft = self.raft.clone();
        let log = self.log.clone();
        let stops = self.stops.clone();
        let (sender, writing) = oneshot::channel();
        tokio::spawn(async move {
            let written = stops.unless(raft.client_write(proposal)).await;
            let index = match &written {
                Some(Ok(written)) => Some(written.log_id.index),
                // This node leads again only after a vote, whose flush covers the entry.
                Some(Err(_)) | None => None,
            };
            let _unreceived = sender.send(written);
            if let Some(index) = index {
                stops.unless(log.flushed(index)).await;
            }
            drop(permit);
        });
        match timeout_at(until, writing).await {
            Ok(Ok(None)) => Err(ProposeError::Stopped("this node is shutting down".into())),
            Ok(Ok(Some(Ok(written)))) => {
                let reply = written.data.0;
                let reply = reply.expect("apply returns a reply for every command");
                Ok(Proposed { index: written.log_id.index, reply })
            }
            Ok(Ok(Some(Err(error)))) => Err(refused(error)),
            Ok(Err(_)) | Err(_) => Err(ProposeError::Unknown),
        }
    }

    /// Whether this node leads without a majority. An entry that it appended now would have an
    /// unknown outcome for as long as that lasts.
    pub(crate) fn has_lost_quorum(&self) -> bool {
        self.raft.is_leader() && !self.elections.has_quorum()
    }

    /// Waits until this node is not the leader. `None` if Raft stops first.
    async fn until_not_leader(&self) -> Option<ProposeError> {
        let mut metrics = self.raft.server_metrics();
        loop {
            let now = metrics.borrow_watched().clone();
            if now.current_leader != Some(now.id) {
                let members = now.membership_config.membership();
                let peer = now.current_leader.and_then(|id| members.get_node(&id).cloned());
                return Some(ProposeError::NotLeader { leader: now.current_leader.zip(peer) });
            }
            metrics.changed().await.ok()?;
        }
    }

    /// The end of the timeout of a proposal that starts now.
    pub(crate) fn deadline(&self) -> Instant {
        Instant::now() + self.patience
    }

    /// The leader, if it is another node.
    pub(crate) fn other(&self, leader: Option<(RaftId, RaftPeer)>) -> Option<Destination> {
        let (member, peer) = leader?;
        (member != *self.raft.node_id()).then_some(Destination { member, peer })
    }

    /// Forwards a proposal to the leader. `None` if it was not proposed: the node is no longer the
    /// leader, or cannot be reached.
    async fn propose_there(
        &self,
        to: Destination,
        proposal: Proposal,
        until: Instant,
    ) -> Option<Result<Proposed, ProposeError>> {
        let response = self.ask(to, &Request::Propose(proposal), until).await?;
        Some(match response {
            Ok(Response::Proposed(Ok(proposed))) => Ok(proposed),
            Ok(Response::Proposed(Err(NotProposed::NotLeader))) => return None,
            Ok(Response::Proposed(Err(NotProposed::Full))) => Err(ProposeError::Full),
            Ok(Response::Proposed(Err(NotProposed::TooLarge { bytes, limit }))) => {
                let size = |bytes| usize::try_from(bytes).unwrap_or(usize::MAX);
                Err(ProposeError::TooLarge { bytes: size(bytes), limit: size(limit) })
            }
            // `Failed` means that the member did nothing.
            Ok(Response::Failed(_)) => return None,
            Ok(_) | Err(_) => Err(ProposeError::Unknown),
        })
    }

    /// Sends a request to the leader. `None` if it did not leave this node.
    ///
    /// A leader that hangs keeps its connections open, so the wait also ends when it is replaced.
    pub(crate) async fn ask(
        &self,
        to: Destination,
        request: &Request,
        until: Instant,
    ) -> Option<Result<Response, RequestError>> {
        let limit = until.saturating_duration_since(Instant::now());
        let bytes = message::encode(request);
        let asked = to.member;
        let called = tokio::select! {
            biased;
            called = self.transport.call(to, Lane::Control, bytes, limit) => called,
            Some(replaced) = self.until_replaced(asked) => Err(replaced),
        };
        match called {
            Ok(answer) => Some(message::decode(&answer).map_err(RequestError::Response)),
            Err(CallError::NotSent(why)) => {
                tracing::debug!(%why, "cannot reach the leader of the metadata quorum");
                None
            }
            Err(why @ CallError::NoAnswer(_)) => Some(Err(RequestError::Call(why))),
        }
    }

    /// Waits until another member leads, and `asked` has had time to respond. `None` if Raft stops
    /// first.
    async fn until_replaced(&self, asked: RaftId) -> Option<CallError> {
        let mut metrics = self.raft.server_metrics();
        loop {
            let leader = metrics.borrow_watched().current_leader;
            if leader.is_some_and(|leader| leader != asked) {
                break;
            }
            metrics.changed().await.ok()?;
        }
        // A leader that has handed over still responds, and that keeps the outcome known.
        sleep(self.replaced_patience).await;
        Some(CallError::NoAnswer("another node has become the controller".to_owned()))
    }

    /// Waits until the ring has room for this many bytes.
    async fn room(&self, bytes: usize) -> OwnedSemaphorePermit {
        let units = (bytes + OVERHEAD_BYTES).div_ceil(ALIGN_BYTES);
        let units = u32::try_from(units).expect("a command is no larger than all permits together");
        let places = Arc::clone(&self.under_way).acquire_many_owned(units).await;
        let places = places.expect("nobody closes the semaphore");
        // After the permits, so that the statistics include the proposals that held them before.
        self.log.gauge();
        let mut pressure = self.log.pressure();
        let room = pressure.wait_for(|pressure| *pressure != Pressure::Stop).await;
        drop(room.expect("the log holds the sender"));
        places
    }
}

/// The parts of a command that was rejected for its size. `None` after any other result, or if
/// splitting does not help.
fn smaller_parts(
    command: &Command,
    proposed: &Result<Reply, ProposeError>,
) -> Option<Vec<Command>> {
    let bytes_max = match proposed {
        Err(ProposeError::TooLarge { bytes, limit }) => {
            // Each part is signed like the whole.
            let signature_bytes = bytes.saturating_sub(command.encode().len());
            limit.saturating_sub(signature_bytes)
        }
        Ok(Reply::TooMany { .. }) => usize::MAX,
        Ok(_) | Err(_) => return None,
    };
    command.in_parts(bytes_max).filter(|parts| parts.len() > 1)
}

pub(crate) fn stopped(fatal: &Fatal<TypeConfig>) -> ProposeError {
    ProposeError::Stopped(fatal.to_string().into())
}

fn refused(error: RaftError<TypeConfig, ClientWriteError<TypeConfig>>) -> ProposeError {
    match error {
        RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => not_leader(forward),
        RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)) => ProposeError::Unknown,
        RaftError::APIError(ClientWriteError::ChangeMembershipError(error)) => {
            unreachable!("a command is not a membership change: {error}")
        }
        RaftError::APIError(ClientWriteError::PreconditionFailed(error)) => {
            unreachable!("a command has no precondition: {error}")
        }
        RaftError::Fatal(fatal) => stopped(&fatal),
    }
}

fn not_leader(forward: ForwardToLeader<TypeConfig>) -> ProposeError {
    ProposeError::NotLeader { leader: forward.leader_id.zip(forward.leader_node) }
}
