//! Sends openraft's requests through the broker's [`Transport`].

use std::{sync::Arc, time::Duration};

use openraft::{
    OptionalSend, RaftNetworkFactory, RaftNetworkV2,
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable},
    network::RPCOption,
    raft::{
        AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
        TransferLeaderResponse, VoteRequest, VoteResponse,
    },
};
use tokio::sync::watch;
use walrus_controller::liveness::DELAY_MAX_MS;
use walrus_metadata::{Feature, Metadata};
use walrus_types::planted;

use crate::{
    gate::Gate,
    log::LogStore,
    message::{self, Appended, Candidacy, Request, Response, SnapshotPiece, SnapshotRequest},
    transport::{CallError, Destination, Lane, Transport},
    types::{RaftId, RaftPeer, Snapshot, TypeConfig, Vote},
};

/// Timeout of entries, heartbeats and votes. A connection loses no single request, and one that ends
/// fails its requests at once. So a shorter timeout would only drop late answers.
const ANSWER_MAX: Duration = Duration::from_millis(DELAY_MAX_MS);
/// Each byte of a request adds this to its timeout: a link of 1 Mbit/s is enough.
const EACH_BYTE: Duration = Duration::from_micros(8);
/// The bytes of the entries in one request, unless a single one has more. Heartbeats wait behind
/// them.
pub(crate) const REQUEST_BYTES_MAX: usize = 256 << 10;

/// A snapshot is sent in pieces of this size.
const PIECE_BYTES: usize = 1 << 20;
/// The time that a member may take for each piece when it installs a snapshot.
const INSTALL_PIECE: Duration = Duration::from_millis(200);

/// Creates a connection per member.
#[derive(Debug, Clone)]
pub(crate) struct Network {
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) views: watch::Receiver<Arc<Metadata>>,
    pub(crate) log: LogStore,
    pub(crate) gate: Arc<Gate>,
}

/// The connection to one member.
#[derive(Debug)]
pub(crate) struct Connection {
    to: Destination,
    transport: Arc<dyn Transport>,
    views: watch::Receiver<Arc<Metadata>>,
    log: LogStore,
    gate: Arc<Gate>,
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, to: RaftId, peer: &RaftPeer) -> Connection {
        self.connection(to, peer)
    }
}

impl Network {
    pub(crate) fn connection(&self, to: RaftId, peer: &RaftPeer) -> Connection {
        let to = Destination { member: to, peer: peer.clone() };
        let transport = Arc::clone(&self.transport);
        let gate = Arc::clone(&self.gate);
        Connection { to, transport, views: self.views.clone(), log: self.log.clone(), gate }
    }
}

/// A response of another kind than the request.
#[derive(Debug, thiserror::Error)]
#[error("unexpected response from {to}: {said}")]
struct UnexpectedResponse {
    to: Destination,
    said: String,
}

impl Connection {
    async fn ask(
        &self,
        request: &Request,
        lane: Lane,
        limit: Duration,
    ) -> Result<Response, RPCError<TypeConfig>> {
        if !self.gate.may_send(request, self.to.member).await {
            let why = CallError::NotSent("the disk of this node is not proven".into());
            return Err(Unreachable::new(&why).into());
        }
        let bytes = message::encode(request);
        let limit = limit + EACH_BYTE * u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        match self.transport.call(self.to.clone(), lane, bytes, limit).await {
            Ok(answer) => message::decode(&answer).map_err(|why| self.odd(why.to_string())),
            // Nobody listens at the other end: openraft waits before it retries.
            Err(why @ CallError::NotSent(_)) => Err(Unreachable::new(&why).into()),
            Err(why @ CallError::NoAnswer(_)) => Err(NetworkError::new(&why).into()),
        }
    }

    /// Asks whether the member would grant its vote. `None` if it does not say.
    pub(crate) async fn pre_vote(&self, request: Candidacy) -> Option<VoteResponse<TypeConfig>> {
        match self.ask(&Request::PreVote(request), Lane::Control, ANSWER_MAX).await {
            Ok(Response::Vote(answer)) => Some(answer),
            Ok(_) | Err(_) => None,
        }
    }

    /// Sends a snapshot, from where the member says that it needs it. Returns the last response.
    async fn send(
        &self,
        whole: SnapshotRequest,
        limit: Duration,
    ) -> Result<Response, RPCError<TypeConfig>> {
        if !self.views.borrow().features().allows(Feature::SnapshotPieces) {
            return self.ask(&Request::Snapshot(whole), Lane::Bulk, limit).await;
        }
        let SnapshotRequest { vote, meta, state } = whole;
        let mut at = 0;
        loop {
            let end = state.len().min(at + PIECE_BYTES);
            let part = SnapshotRequest { vote, meta: meta.clone(), state: state.slice(at..end) };
            let piece = Request::SnapshotPiece(SnapshotPiece { at, of: state.len(), part });
            // After the last piece the member decodes and writes all of them.
            let pieces = if end == state.len() { end / PIECE_BYTES } else { 0 };
            let limit = limit + INSTALL_PIECE * u32::try_from(pieces).unwrap_or(u32::MAX);
            match self.ask(&piece, Lane::Bulk, limit).await? {
                Response::SnapshotWanted(from) if from < state.len() && from != at => at = from,
                last => return Ok(last),
            }
        }
    }

    /// An unexpected response. The member is starting, stopping or has another version, so an
    /// immediate retry would not help.
    fn odd(&self, said: String) -> RPCError<TypeConfig> {
        Unreachable::new(&UnexpectedResponse { to: self.to.clone(), said }).into()
    }

    fn other(&self, response: Response) -> RPCError<TypeConfig> {
        match response {
            Response::Failed(why) => self.odd(why),
            other => self.odd(format!("{other:?}")),
        }
    }
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = bytes::Bytes;

    async fn append_entries(
        &mut self,
        mut request: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        // openraft names no committed entry until a majority has one of this term. A member that is
        // far behind may be needed for that majority, and only committed entries leave its ring.
        if request.leader_commit.is_none() {
            request.leader_commit = self.log.committed_under(&request.vote);
        }
        let is_impatient = request.entries.is_empty() && planted::is("late-answers-dropped");
        let limit = if is_impatient { Duration::from_millis(100) } else { ANSWER_MAX };
        let previous = request.prev_log_id;
        let last = request.last_log_id();
        let response = self.ask(&Request::Append(request), Lane::Control, limit).await?;
        match (response, previous) {
            (Response::Append(Appended::All), _) => Ok(Ok(last)),
            (Response::Append(Appended::Conflict), Some(previous)) => {
                Ok(Err(AppendError::Conflict { log_id: previous, hint: None }))
            }
            (Response::Append(Appended::HigherVote(vote)), _) => {
                Ok(Err(AppendError::HigherVote(vote)))
            }
            (other, _) => Err(self.other(other)),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RPCError<TypeConfig>> {
        let is_impatient = planted::is("late-votes-dropped");
        let limit = if is_impatient { Duration::from_millis(225) } else { ANSWER_MAX };
        match self.ask(&Request::Vote(request.into()), Lane::Control, limit).await? {
            Response::Vote(answer) => Ok(answer),
            other => Err(self.other(other)),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let Snapshot { meta, snapshot: state } = snapshot;
        let asked = tokio::select! {
            asked = self.send(SnapshotRequest { vote, meta, state }, option.soft_ttl()) => asked,
            closed = cancel => return Err(closed.into()),
        };
        match asked {
            Ok(Response::Snapshot(answer)) => Ok(answer),
            Ok(other) => Err(streaming(self.other(other))),
            Err(error) => Err(streaming(error)),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RPCError<TypeConfig>> {
        match self.ask(&Request::Transfer(request), Lane::Control, ANSWER_MAX).await? {
            Response::Transfer(answer) => Ok(answer),
            other => Err(self.other(other)),
        }
    }
}

fn streaming(error: RPCError<TypeConfig>) -> StreamingError<TypeConfig> {
    match error {
        RPCError::Timeout(error) => error.into(),
        RPCError::Unreachable(error) => error.into(),
        RPCError::Network(error) => error.into(),
        RPCError::RemoteError(error) => match error.source {},
    }
}
