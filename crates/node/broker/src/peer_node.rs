//! Dispatches requests and messages of other brokers to the part that handles them, and lets new
//! brokers join the cluster.
//!
//! The parts register one by one during the start. Until then the response to a request is empty,
//! and the sender retries.

use std::{
    fmt,
    net::IpAddr,
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use bytes::Bytes;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tracing::{debug, info, warn};
use walrus_metadata::{Malformed, NodeState};
use walrus_raft::{Lane, Quorum, RaftId, RaftPeer};
use walrus_replication::Refusal;
use walrus_types::{BrokerEpoch, ClusterId, NodeId};

use crate::{
    controller::ControllerState,
    history::History,
    peer::{
        append::{AnswerMessage, AppendAnswer, AppendMessage},
        frame::Subject,
        hello::{Hello, HelloRefusal, PeerIdentity, Welcome},
        joined,
        peers::Peers,
        recipient::Recipient,
        server::{PeerHandler, ReplySender},
    },
    replica::{Replicas, messages},
    runtimes::Runtimes,
};

/// How long a joining broker waits for one response.
const JOIN_MAX: Duration = Duration::from_secs(15);

/// Sent by a broker that has not joined a cluster.
#[derive(Debug, Serialize, Deserialize)]
enum JoinRequest {
    /// Asks which cluster the other broker belongs to.
    Probe,
    /// Asks to join; other brokers reach the sender at this address.
    Join(RaftPeer),
    /// Asks to free an id. Only sent to brokers that know `Feature::Replacements`.
    Claim(Claim),
}

/// A broker without data wants an id that a broker with a lost disk may still have.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Claim {
    /// The id, and the address that the broker advertises.
    pub peer: RaftPeer,
    /// Whether the broker has reached itself at that address.
    pub has_address: bool,
}

/// A broker that has connected, and that belongs to a cluster.
#[derive(Debug, Clone, Copy)]
pub struct Visit {
    pub node: NodeId,
    pub cluster: ClusterId,
    pub at: Instant,
}

#[derive(Debug, Serialize, Deserialize)]
enum JoinAnswer {
    /// The broker has not joined a cluster, or has not read its metadata yet.
    NoCluster,
    /// The broker's cluster; after [`JoinRequest::Join`] the sender belongs to it too.
    Cluster(ClusterId),
    /// The request was refused, with the reason for an operator.
    Refused(String),
}

/// Why a broker could not join.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    /// No broker answers at that address.
    #[error("{0}")]
    NoAnswer(String),
    /// That broker has not joined a cluster yet.
    #[error("that broker has not joined a cluster yet")]
    NoCluster,
    /// The cluster refused.
    #[error("{0}")]
    Refused(String),
}

/// Handles heartbeats.
pub trait Heartbeats: Send + Sync + 'static {
    /// Returns the reply to a heartbeat.
    fn heartbeat(self: Arc<Self>, from: PeerIdentity, bytes: Bytes) -> BoxFuture<'static, Bytes>;

    /// The control connection of a broker ended.
    fn peer_ended(&self, from: PeerIdentity);
}

impl Heartbeats for ControllerState {
    fn heartbeat(self: Arc<Self>, from: PeerIdentity, bytes: Bytes) -> BoxFuture<'static, Bytes> {
        Box::pin(async move { Self::heartbeat(&self, from, &bytes).await })
    }

    fn peer_ended(&self, from: PeerIdentity) {
        self.peer_ended(from);
    }
}

/// Handles roll requests of the controller.
pub trait RollRequests: Send + Sync + 'static {
    /// Returns the reply to a roll request.
    fn order(&self, from: PeerIdentity, bytes: Bytes) -> BoxFuture<'static, Bytes>;
}

/// Handles [`rpc`](crate::rpc) requests.
pub trait RpcHandler: Send + Sync + 'static {
    fn request(&self, from: PeerIdentity, body: Bytes) -> BoxFuture<'static, Bytes>;
}

/// Handles claims.
pub trait Claims: Send + Sync + 'static {
    /// Succeeds if the id is free for the sender. Otherwise returns what that has to wait for.
    fn claim(&self, from: PeerIdentity, claim: Claim) -> BoxFuture<'static, Result<(), String>>;
}

/// Handles everything that arrives on the peer port.
pub struct PeerNode {
    peers: Arc<Peers>,
    group: OnceLock<Quorum>,
    history: OnceLock<Arc<History>>,
    replicas: OnceLock<Arc<Replicas>>,
    heartbeats: OnceLock<Arc<dyn Heartbeats>>,
    rolls: OnceLock<Arc<dyn RollRequests>>,
    rpc: OnceLock<Arc<dyn RpcHandler>>,
    claims: OnceLock<Arc<dyn Claims>>,
    last_visit: Mutex<Option<Visit>>,
}

impl PeerNode {
    /// Accepts connections before the metadata is open; requests get empty responses.
    pub fn new(peers: Arc<Peers>) -> Arc<Self> {
        Arc::new(Self {
            peers,
            group: OnceLock::new(),
            history: OnceLock::new(),
            replicas: OnceLock::new(),
            heartbeats: OnceLock::new(),
            rolls: OnceLock::new(),
            rpc: OnceLock::new(),
            claims: OnceLock::new(),
            last_visit: Mutex::default(),
        })
    }

    /// Handles messages of the metadata quorum from now on.
    pub fn register_raft(&self, group: Quorum) {
        let _there = self.group.set(group);
    }

    /// Compares marks with other brokers from now on.
    pub fn register_history(&self, history: Arc<History>) {
        let _there = self.history.set(history);
    }

    /// Handles appends, fences and copies from now on.
    pub fn register_replicas(&self, replicas: Arc<Replicas>) {
        let _there = self.replicas.set(replicas);
    }

    pub fn register_heartbeats(&self, heartbeats: Arc<dyn Heartbeats>) {
        let _there = self.heartbeats.set(heartbeats);
    }

    pub fn register_rolls(&self, rolls: Arc<dyn RollRequests>) {
        let _there = self.rolls.set(rolls);
    }

    pub fn register_rpc(&self, rpc: Arc<dyn RpcHandler>) {
        let _there = self.rpc.set(rpc);
    }

    pub fn register_claims(&self, claims: Arc<dyn Claims>) {
        let _there = self.claims.set(claims);
    }

    /// The last broker of any cluster that has connected. It proves that this cluster exists.
    pub fn last_visit(&self) -> Option<Visit> {
        *self.last_visit.lock()
    }

    /// Whether appends of that broker are handled at all. Called for every append: the replica
    /// checks who leads, so this only excludes brokers of other clusters.
    fn keeps_for(&self, from: &PeerIdentity) -> bool {
        self.replicas.get().is_some()
            && from.cluster.is_some()
            && from.cluster == self.peers.me().cluster
    }

    /// Whether that broker is registered in this cluster, with this disk. A broker that is about to
    /// join can connect too, but only sends join requests.
    fn is_of_cluster(&self, from: &PeerIdentity) -> bool {
        let metadata = self.group.get().map(Quorum::state);
        let known = metadata.as_ref().and_then(|metadata| metadata.node(from.node));
        known.is_some_and(|known| {
            known.storage == from.storage
                && known.state != NodeState::Removed
                && from.cluster == self.peers.me().cluster
        })
    }

    fn judge(&self, from: &PeerIdentity) -> Result<(), HelloRefusal> {
        if let (Some(ours), Some(given)) = (self.peers.me().cluster, from.cluster)
            && ours != given
        {
            return Err(HelloRefusal::OtherCluster { ours, given });
        }
        let Some(group) = self.group.get() else { return Ok(()) };
        let metadata = group.state();
        let needs = metadata.features().level();
        if from.level < needs {
            return Err(HelloRefusal::old_program(from, needs));
        }
        let PeerIdentity { node, storage, .. } = *from;
        match metadata.node(node) {
            // The id of a removed broker may be used again with another disk. Its disk may not
            // come back.
            Some(known) if known.state == NodeState::Removed && known.storage == storage => {
                Err(HelloRefusal::Removed { node, storage })
            }
            Some(known)
                if known.state != NodeState::Removed
                    && known.storage != storage
                    && !may_have_replaced(from, known.broker_epoch) =>
            {
                Err(HelloRefusal::OtherStorage { node, known: known.storage, given: storage })
            }
            _ if metadata.spent(storage).is_some() => Err(HelloRefusal::Removed { node, storage }),
            Some(_) | None => Ok(()),
        }
    }

    async fn join(
        group: Option<Quorum>,
        cluster: Option<ClusterId>,
        claims: Option<Arc<dyn Claims>>,
        from: PeerIdentity,
        body: Bytes,
    ) -> JoinAnswer {
        let (Some(group), Some(cluster)) = (group, cluster) else { return JoinAnswer::NoCluster };
        match postcard::from_bytes(&body).map_err(Malformed::from) {
            Ok(JoinRequest::Probe) => JoinAnswer::Cluster(cluster),
            Ok(JoinRequest::Join(peer)) if peer.node != from.node => JoinAnswer::Refused(format!(
                "broker {} cannot request that {} joins",
                from.node, peer.node
            )),
            Ok(JoinRequest::Join(peer)) => {
                match group.add_learner(RaftId::from(from.storage), peer.clone()).await {
                    Ok(index) => {
                        info!(node = %peer, storage = %from.storage, index, "a new broker joined the cluster");
                        JoinAnswer::Cluster(cluster)
                    }
                    Err(why) => JoinAnswer::Refused(why.to_string()),
                }
            }
            Ok(JoinRequest::Claim(claim)) => {
                let Some(claims) = claims else { return JoinAnswer::NoCluster };
                match claims.claim(from, claim).await {
                    Ok(()) => JoinAnswer::Cluster(cluster),
                    Err(why) => JoinAnswer::Refused(why),
                }
            }
            Err(why) => JoinAnswer::Refused(format!("malformed: {why}")),
        }
    }
}

/// Whether the broker may have taken over the id after a removal that this node has missed. It can
/// be the controller, which alone sends the missing metadata, so its connection has to be accepted.
///
/// A successor has joined the cluster, and has registered with a later broker epoch.
fn may_have_replaced(from: &PeerIdentity, known: BrokerEpoch) -> bool {
    from.cluster.is_some() && from.broker_epoch > known
}

/// A removed broker may have connected before the metadata was open. After a recovery it has a
/// quorum of its own, which must not learn the term of this one.
fn is_expelled(group: &Quorum, from: &PeerIdentity) -> bool {
    group.state().disk_is_removed(from.storage) && !group.has(from.storage.into())
}

impl fmt::Debug for PeerNode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerNode").field("me", &self.peers.me()).finish_non_exhaustive()
    }
}

impl PeerHandler for PeerNode {
    fn runtimes(&self) -> Runtimes {
        self.peers.runtimes()
    }

    fn welcome(&self, hello: &Hello) -> Welcome {
        self.judge(&hello.from)?;
        self.peers.note(hello.from);
        if let Some(cluster) = hello.from.cluster {
            let visit = Visit { node: hello.from.node, cluster, at: Instant::now() };
            *self.last_visit.lock() = Some(visit);
        }
        Ok(self.peers.me())
    }

    fn accepted(&self, from: PeerIdentity, lane: Lane, address: IpAddr) {
        self.peers.routes.accepted(&from, lane, address);
    }

    fn answer(
        &self,
        from: PeerIdentity,
        subject: Subject,
        body: Bytes,
    ) -> BoxFuture<'static, Bytes> {
        let nothing = || Box::pin(std::future::ready(Bytes::new()));
        let group = self.group.get().cloned();
        let cluster = self.peers.me().cluster;
        match subject {
            Subject::Raft => match group.filter(|group| !is_expelled(group, &from)) {
                Some(group) => Box::pin(async move { group.handle(&body).await }),
                None => nothing(),
            },
            // A node whose metadata is old or empty may not know the sender as a member.
            Subject::History => match self.history.get().filter(|_| from.cluster == cluster) {
                Some(history) => Box::pin(std::future::ready(history.answer(from, &body))),
                None => nothing(),
            },
            Subject::Join => {
                let claims = self.claims.get().cloned();
                Box::pin(async move {
                    messages::encode(&Self::join(group, cluster, claims, from, body).await)
                })
            }
            Subject::Heartbeat
            | Subject::Roll
            | Subject::Fence
            | Subject::Copy
            | Subject::Read
            | Subject::Rpc
            | Subject::Repair
                if !self.is_of_cluster(&from) =>
            {
                debug!(peer = %from.node, ?subject, "request from a broker that is not registered yet");
                nothing()
            }
            Subject::Heartbeat => match self.heartbeats.get() {
                Some(heartbeats) => Arc::clone(heartbeats).heartbeat(from, body),
                None => nothing(),
            },
            Subject::Roll => match self.rolls.get() {
                Some(rolls) => rolls.order(from, body),
                None => nothing(),
            },
            Subject::Rpc => match self.rpc.get() {
                Some(rpc) => rpc.request(from, body),
                None => nothing(),
            },
            Subject::Fence | Subject::Copy | Subject::Read | Subject::Repair => {
                match self.replicas.get() {
                    Some(replicas) => Box::pin(Arc::clone(replicas).answer(subject, body)),
                    None => nothing(),
                }
            }
            // These are messages, not requests.
            Subject::Append | Subject::Appends | Subject::Position => nothing(),
        }
    }

    fn pushed(&self, from: PeerIdentity, subject: Subject, body: Bytes, back: &ReplySender) {
        let is_ready = self.keeps_for(&from);
        let decoded = joined::decode(&from, subject, body, |message| {
            if !is_ready {
                // The replicas are not open yet: the leader retries.
                let AppendMessage { partition, append, .. } = message;
                let refusal = Refusal::NotYet { applied: 0 };
                let answer =
                    AppendAnswer::Refused { epoch: append.epoch, stream: append.stream, refusal };
                back.answer(AnswerMessage { partition, answer });
            } else if let Some(replicas) = self.replicas.get() {
                replicas.appended(from, message, back);
            }
        });
        if let Err(why) = decoded {
            warn!(peer = %from.node, ?subject, %why, "invalid message from a broker; closing the connection");
            back.end();
        }
    }

    fn ended(&self, from: PeerIdentity, lane: Lane) {
        self.peers.routes.ended(&from, lane);
        if let (Lane::Control, Some(heartbeats)) = (lane, self.heartbeats.get()) {
            heartbeats.peer_ended(from);
        }
    }
}

/// Asks the broker at `at` to let this one, reachable at `me`, join its cluster. Can be repeated
/// safely.
pub async fn join(peers: &Peers, at: (&str, u16), me: RaftPeer) -> Result<ClusterId, JoinError> {
    ask(peers, at, &JoinRequest::Join(me)).await
}

/// Asks the broker at `at` to free an id, and succeeds once it is free. Can be repeated safely.
///
/// # Errors
/// [`JoinError::Refused`] says what the claim waits for. [`JoinError::NoCluster`]: that broker does
/// not serve yet.
pub async fn claim(peers: &Peers, at: (&str, u16), claim: Claim) -> Result<ClusterId, JoinError> {
    ask(peers, at, &JoinRequest::Claim(claim)).await
}

/// Asks the broker at `at` for its cluster.
///
/// # Errors
/// [`JoinError::NoCluster`] when it has none.
pub async fn probe(peers: &Peers, at: (&str, u16)) -> Result<ClusterId, JoinError> {
    ask(peers, at, &JoinRequest::Probe).await
}

async fn ask(
    peers: &Peers,
    at: (&str, u16),
    request: &JoinRequest,
) -> Result<ClusterId, JoinError> {
    let body = postcard::to_vec(request).expect("a request has only plain data");
    let (host, port) = at;
    let to = Recipient { host, port, storage: None };
    let asked = peers.ask(to, Lane::Control, Subject::Join, body.into(), JOIN_MAX).await;
    let (_peer, bytes) = asked.map_err(|why| JoinError::NoAnswer(why.to_string()))?;
    match postcard::from_bytes(&bytes).map_err(Malformed::from) {
        Ok(JoinAnswer::Cluster(cluster)) => Ok(cluster),
        Ok(JoinAnswer::NoCluster) => Err(JoinError::NoCluster),
        Ok(JoinAnswer::Refused(why)) => Err(JoinError::Refused(why)),
        Err(why) => Err(JoinError::NoAnswer(format!("malformed response: {why}"))),
    }
}

#[cfg(test)]
mod tests;
