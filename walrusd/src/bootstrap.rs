//! How a node gets its cluster: it belongs to one already, joins one, or creates one, alone or with
//! others.
//!
//! | data directory | settings | result |
//! |---|---|---|
//! | belongs to a cluster | any | continues in that cluster; `--join` and `--peers` are only
//! checked |
//! | empty | `--join host:port` | asks that node until it has joined |
//! | empty | `--peers a,b,c` | joins the cluster of any of these; if all respond and have none, the
//! first of the list creates one |
//! | empty | none | creates a cluster of one node |
//!
//! `bootstrap/replacement.rs` has what changes with `cluster.replace-lost-disk`, and
//! `bootstrap/zookeeper.rs` what changes with `cluster.zookeeper`.
//!
//! A node whose settings name others never creates a cluster because these do not respond: that
//! would be a second one under the same addresses (M14). To find out whether an address is its own,
//! the node connects to it, because it may be listed under any of its names.
//!
//! The order in which the data directory gets the cluster id matters: a node that creates a cluster
//! saves the id first, a node that joins saves it when it has the metadata. So a data directory
//! with a cluster id has the metadata too, unless no other node ever saw the cluster. One without
//! an id never creates the cluster that it was joining.

mod replacement;
mod zookeeper;

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use futures::future::join_all;
use tracing::{info, warn};
use walrus_admin_api::LastResort;
use walrus_broker::{
    peer::{GreetError, HelloRefusal, PeerIdentity, Peers},
    peer_node::join,
};
use walrus_config::{ClusterConfig, HostPort};
use walrus_host::random;
use walrus_metadata::FeatureLevel;
use walrus_raft::{MetadataNode, RaftPeer, Start};
use walrus_types::{ClusterId, NodeId};

pub use self::{replacement::Replacement, zookeeper::Meeting};

/// The delay before the other nodes are asked again.
const ASK_AGAIN: Duration = Duration::from_millis(100);
/// The interval of log lines while the node waits.
const LOG_EVERY: Duration = Duration::from_secs(5);
/// A node that has not registered repeats its request to join at this interval.
const JOIN_AGAIN: Duration = Duration::from_secs(5);
/// The time limit for the check of `--join` and `--peers` by a node that has a cluster.
pub(crate) const HINTS_MAX: Duration = Duration::from_millis(500);
/// The time in which a node that was down learns that the id of a removed node is free.
const CATCH_UP_MAX: Duration = Duration::from_secs(5);

/// What the data directory knows of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Folder {
    Empty,
    /// The node was joining this cluster, and may have been accepted.
    Joining(ClusterId),
    /// The node belongs to this cluster.
    In(ClusterId),
}

/// The cluster of a node, and how its part of the metadata quorum starts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Bootstrapped {
    pub cluster: ClusterId,
    /// Applies if the data directory has no metadata log.
    pub start: Start,
    /// The feature level of a new cluster: the newest that all its first nodes support.
    pub level: FeatureLevel,
}

impl Bootstrapped {
    /// An existing cluster.
    const fn existing(cluster: ClusterId, start: Start) -> Self {
        Self { cluster, start, level: FeatureLevel::FIRST }
    }

    /// Whether other nodes have the metadata and send it to this one.
    pub fn joins(&self) -> bool {
        self.start == Start::Join
    }
}

/// Why a node cannot get a cluster, however long it waits.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BootstrapError {
    /// Another node rejects the connection.
    #[error("the node at {at} rejects this one: {why}\n  next: {}", next_step(.why))]
    SentAway { at: HostPort, why: HelloRefusal },
    /// `--join` names this node.
    #[error(
        "{at} is this node itself\n  next: give --join another node of the cluster, or omit it \
         to create a cluster of one node"
    )]
    Itself { at: HostPort },
    /// Another node has the same id.
    #[error(
        "the node at {at} has the same id, {node}\n  next: give each node its own --node-id, like {} \
         for this one; in the image for Kafka that is KAFKA_BROKER_ID or KAFKA_NODE_ID", .node.0.saturating_add(1)
    )]
    SameNumber { at: HostPort, node: NodeId },
    /// The named nodes belong to different clusters.
    #[error(
        "the node at {at} belongs to cluster {cluster}, the one at {other_at} to cluster {other}\n  \
         next: name nodes of one cluster only; if a node created a cluster by mistake, start it \
         again with an empty --data-dir"
    )]
    TwoClusters { at: HostPort, cluster: ClusterId, other_at: HostPort, other: ClusterId },
    /// The node was joining another cluster.
    #[error(
        "this data directory was joining cluster {ours}, but the settings name cluster {given}\n  \
         next: to join that one, start the node with an empty --data-dir"
    )]
    OtherCluster { ours: ClusterId, given: ClusterId },
}

impl BootstrapError {
    /// The message for an operator who gave the address with `walrusctl cluster join`.
    pub fn for_command(&self) -> String {
        match self {
            Self::Itself { at } => format!(
                "{at} is this node itself\n  next: repeat the command with the peer port of a node \
                 that is in the cluster"
            ),
            other => other.to_string(),
        }
    }

    /// Whether the other node may reject this one only because it has missed a removal.
    const fn may_be_outdated(&self) -> bool {
        matches!(self, Self::SentAway { why: HelloRefusal::OtherStorage { .. }, .. })
    }
}

/// The next step for a removed node.
pub const REMOVED_NEXT: &str = "to use this node again, start it with an empty --data-dir";

fn next_step(why: &HelloRefusal) -> String {
    match why {
        HelloRefusal::OtherProtocol { .. } => "run the same version of walrusd on all nodes".into(),
        HelloRefusal::OtherCluster { ours, .. } => format!(
            "to move this node to cluster {ours}, start it with an empty --data-dir; to keep it in \
             its own cluster, correct --join or --peers"
        ),
        HelloRefusal::OtherStorage { node, known, .. } => format!(
            "start {node} with the data directory of storage {known}; if it is lost, remove {node} \
             from the cluster or set cluster.replace-lost-disk; if this is a new node, give it \
             another --node-id\n  {}",
            LastResort::recover()
        ),
        HelloRefusal::Removed { .. } => REMOVED_NEXT.into(),
        HelloRefusal::OldProgram { .. } => {
            "install the new version of walrusd and start the node again".into()
        }
        HelloRefusal::Malformed(_) => "run the same version of walrusd on all nodes".into(),
    }
}

/// Finds the cluster of this node or creates it. Waits for other nodes as long as necessary, and
/// passes the reason to `waiting`.
///
/// # Errors
/// [`BootstrapError`].
pub async fn form(
    config: &ClusterConfig,
    peers: &Peers,
    me: &RaftPeer,
    folder: Folder,
    mut replacement: Option<&mut Replacement>,
    waiting: impl Fn(&str),
) -> Result<Bootstrapped, BootstrapError> {
    match folder {
        Folder::In(cluster) => {
            heed_hints(config, peers).await?;
            return Ok(Bootstrapped::existing(cluster, Start::Bootstrap(me.clone())));
        }
        // The node that accepted it sends the metadata.
        Folder::Joining(cluster) if !config.names_others() => {
            return Ok(Bootstrapped::existing(cluster, Start::Join));
        }
        Folder::Joining(_) | Folder::Empty => {}
    }
    let mut patience = Patience::default();
    loop {
        let look = match &mut replacement {
            Some(replacement) => Box::pin(replacement.look(config, peers, me)).await,
            None => look(config, peers, me).await,
        };
        let look = match look {
            Ok(look) => {
                patience.not_rejected();
                look
            }
            Err(rejection) => Look::Waits(patience.rejected(rejection)?),
        };
        let why = match (look, folder) {
            (Look::Joined(given), Folder::Joining(ours)) if given != ours => {
                return Err(BootstrapError::OtherCluster { ours, given });
            }
            (Look::Joined(cluster), _) => {
                info!(%cluster, "joined a cluster");
                return Ok(Bootstrapped::existing(cluster, Start::Join));
            }
            (Look::Founds(_), Folder::Joining(ours)) => {
                format!("no node of --peers belongs to cluster {ours}, which this node was joining")
            }
            (Look::Founds(level), _) => {
                let cluster = config.id.unwrap_or_else(|| ClusterId(random::uuid()));
                info!(%cluster, feature_level = %level, "creating a new cluster");
                return Ok(Bootstrapped { cluster, start: Start::Bootstrap(me.clone()), level });
            }
            (Look::Waits(why), _) => why,
        };
        waiting(&why);
        patience.wait(&why).await;
        if replacement.is_some() {
            tokio::time::sleep(replacement::CLAIM_AGAIN).await;
        }
    }
}

/// Waits until a node that joined has received the cluster's metadata.
pub async fn metadata_came(raft: &MetadataNode, cluster: ClusterId, me: &RaftPeer) {
    let mut patience = Patience::default();
    let mut views = raft.watch();
    loop {
        let came = views.wait_for(|view| view.cluster() == Some(cluster));
        match tokio::time::timeout(LOG_EVERY, came).await {
            Ok(Ok(_)) => return,
            // The metadata log has failed. Another task reports this.
            Ok(Err(_)) => std::future::pending().await,
            Err(_elapsed) => {
                let why = format!(
                    "the metadata does not arrive; check that the other nodes can connect to {me}, \
                     and that this node was started with --join or --peers"
                );
                patience.log(&why);
            }
        }
    }
}

/// Repeats the request to join until it is dropped, because the controller gives up a node that is
/// silent before it has registered. Asks the `named` nodes, and the members that this one knows.
pub async fn keep_joining(raft: &MetadataNode, peers: &Peers, named: &[HostPort], me: &RaftPeer) {
    loop {
        tokio::time::sleep(JOIN_AGAIN).await;
        let mut contacts = named.to_vec();
        for member in raft.quorum().members() {
            if member.votes
                && let Ok(host) = member.peer.host.parse()
            {
                contacts.push(HostPort { host, port: member.peer.port });
            }
        }
        for at in &contacts {
            // A rejection is left to the registration, which ends the node with its reason.
            if matches!(knock(peers, at, me).await, Ok(Look::Joined(_))) {
                break;
            }
        }
    }
}

/// The result of one attempt.
#[derive(Debug, PartialEq, Eq)]
enum Look {
    /// This node has joined a cluster.
    Joined(ClusterId),
    /// There is no cluster, and this node has to create it. All its nodes support this feature
    /// level.
    Founds(FeatureLevel),
    /// Neither, with the reason.
    Waits(String),
}

/// One attempt to get a cluster.
async fn look(
    config: &ClusterConfig,
    peers: &Peers,
    me: &RaftPeer,
) -> Result<Look, BootstrapError> {
    match (&config.join, config.peers.as_slice()) {
        (Some(at), _) => knock(peers, at, me).await,
        (None, []) => Ok(Look::Founds(FeatureLevel::NEWEST)),
        (None, listed) => meet(peers, listed, me).await,
    }
}

/// Asks one node to accept this one.
async fn knock(peers: &Peers, at: &HostPort, me: &RaftPeer) -> Result<Look, BootstrapError> {
    match greet(peers, at).await? {
        Met::Silent(why) => Ok(Look::Waits(format!("{at}: {why}"))),
        Met::Itself => Err(BootstrapError::Itself { at: at.clone() }),
        Met::Other(PeerIdentity { cluster: None, .. }) => {
            Ok(Look::Waits(format!("the node at {at} has no cluster yet")))
        }
        Met::Other(_) => Ok(ask_to_join(peers, &[at], me).await),
    }
}

/// Asks all `listed` nodes: joins the cluster of those that have one. Creates a cluster if this node
/// is the first of the list and all others respond and have none.
async fn meet(peers: &Peers, listed: &[HostPort], me: &RaftPeer) -> Result<Look, BootstrapError> {
    let met = join_all(listed.iter().map(|at| greet(peers, at))).await;
    let mut clusters: BTreeMap<ClusterId, &HostPort> = BTreeMap::new();
    let mut silent = Vec::new();
    let mut mine = None;
    let mut level = FeatureLevel::NEWEST;
    let mut members = Vec::new();
    let mut rejections = Vec::new();
    for (at, met) in listed.iter().zip(met) {
        match met {
            Err(rejection) if rejection.may_be_outdated() => rejections.push(rejection),
            Err(error) => return Err(error),
            Ok(Met::Silent(why)) => silent.push(format!("{at}: {why}")),
            Ok(Met::Itself) => mine = mine.or(Some(at)),
            Ok(Met::Other(there)) => {
                level = level.min(there.level);
                if let Some(cluster) = there.cluster {
                    clusters.entry(cluster).or_insert(at);
                    members.push(at);
                }
            }
        }
    }
    // A few nodes with old metadata must not keep this one out. Its registration is checked anyway.
    if !rejections.is_empty() && rejections.len() >= members.len() {
        return Err(rejections.swap_remove(0));
    }
    let mut clusters = clusters.into_iter();
    match (clusters.next(), clusters.next()) {
        (Some((cluster, at)), Some((other, other_at))) => {
            let at = at.clone();
            let other_at = other_at.clone();
            return Err(BootstrapError::TwoClusters { at, cluster, other_at, other });
        }
        (Some(_), None) => return Ok(ask_to_join(peers, &members, me).await),
        (None, _) => {}
    }
    if !silent.is_empty() {
        return Ok(Look::Waits(silent.join("; ")));
    }
    Ok(match (listed.first(), mine) {
        (Some(first), Some(mine)) if first == mine => Look::Founds(level),
        (Some(first), Some(_)) => Look::Waits(format!("waiting for {first} to create the cluster")),
        (_, None) => Look::Waits(format!(
            "--peers does not name this node, which others reach as {me}, and none of its nodes \
             has a cluster"
        )),
        (None, Some(_)) => unreachable!("this node was found in the list"),
    })
}

/// Asks the `members` of one cluster in turn, because a node that responds to a handshake may still
/// hang or be cut off from the others.
async fn ask_to_join(peers: &Peers, members: &[&HostPort], me: &RaftPeer) -> Look {
    let mut failures = Vec::new();
    for at in members {
        match join(peers, (at.host.as_str(), at.port), me.clone()).await {
            Ok(cluster) => return Look::Joined(cluster),
            Err(why) => failures.push(format!("{at}: {why}")),
        }
    }
    Look::Waits(failures.join("; "))
}

/// The node at an address.
enum Met {
    /// No response, with the reason.
    Silent(String),
    Itself,
    Other(PeerIdentity),
}

async fn greet(peers: &Peers, at: &HostPort) -> Result<Met, BootstrapError> {
    let PeerIdentity { node, storage, .. } = peers.me();
    match peers.greet(at.host.as_str(), at.port).await {
        Ok(there) if there.storage == storage => Ok(Met::Itself),
        Ok(there) if there.node == node => Err(BootstrapError::SameNumber { at: at.clone(), node }),
        Ok(there) => Ok(Met::Other(there)),
        Err(GreetError::SentAway(why)) => Err(BootstrapError::SentAway { at: at.clone(), why }),
        Err(GreetError::NoAnswer(why)) => Ok(Met::Silent(why)),
    }
}

/// A node with a cluster needs no names of others. But if a named node belongs to another cluster,
/// the settings are wrong.
async fn heed_hints(config: &ClusterConfig, peers: &Peers) -> Result<(), BootstrapError> {
    let hints: Vec<&HostPort> = config.join.iter().chain(&config.peers).collect();
    let met = join_all(hints.into_iter().map(|at| async move {
        match tokio::time::timeout(HINTS_MAX, greet(peers, at)).await {
            // Other nodes may have old metadata about this one, but they know their own cluster.
            Ok(Err(
                refused @ BootstrapError::SentAway {
                    why: HelloRefusal::OtherCluster { .. }, ..
                },
            )) => Err(refused),
            Ok(_) | Err(_) => Ok(()),
        }
    }));
    met.await.into_iter().collect()
}

/// Whether one of these nodes, which belong to the same cluster, rejects this one.
pub async fn sent_away(
    peers: &Peers,
    others: impl Iterator<Item = RaftPeer>,
) -> Option<BootstrapError> {
    let me = peers.me().node;
    let met = join_all(others.filter(|peer| peer.node != me).map(|peer| async move {
        match peers.greet(peer.host.as_str(), peer.port).await {
            Err(GreetError::SentAway(why)) => {
                let host = peer.host.parse().ok()?;
                Some(BootstrapError::SentAway { at: HostPort { host, port: peer.port }, why })
            }
            Ok(_) | Err(GreetError::NoAnswer(_)) => None,
        }
    }));
    met.await.into_iter().flatten().next()
}

/// Delays the next attempt and logs the reason now and then.
#[derive(Debug, Default)]
pub struct Patience {
    logged_at: Option<Instant>,
    rejected_since: Option<Instant>,
}

impl Patience {
    pub async fn wait(&mut self, why: &str) {
        self.log(why);
        tokio::time::sleep(ASK_AGAIN).await;
    }

    /// Returns the reason to wait, while the other node may still catch up with the metadata.
    ///
    /// # Errors
    /// The rejection, if it is final or has lasted.
    pub fn rejected(&mut self, rejection: BootstrapError) -> Result<String, BootstrapError> {
        let since = *self.rejected_since.get_or_insert_with(Instant::now);
        if !rejection.may_be_outdated() || since.elapsed() >= CATCH_UP_MAX {
            return Err(rejection);
        }
        Ok(rejection.to_string().lines().next().unwrap_or_default().to_owned())
    }

    pub const fn not_rejected(&mut self) {
        self.rejected_since = None;
    }

    fn log(&mut self, why: &str) {
        if self.logged_at.is_none_or(|at| at.elapsed() >= LOG_EVERY) {
            warn!(why, "waiting for the cluster");
            self.logged_at = Some(Instant::now());
        }
    }
}

#[cfg(test)]
mod tests;
