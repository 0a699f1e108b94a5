//! Nodes of one process that look for each other over loopback.

use std::sync::{Arc, Mutex};

use uuid::Uuid;
use walrus_broker::{peer::server, peer_node::PeerNode, tasks::Tasks};
use walrus_host::net::TcpListener;
use walrus_raft::RaftConfig;
use walrus_storage::disk::{Disk, SimDisk};
use walrus_types::{BrokerEpoch, StorageId};

use super::*;

const SOON: Duration = Duration::from_secs(20);
/// Long enough to look at the others several times.
const A_WHILE: Duration = Duration::from_millis(450);

/// A node that is met on its peer port.
struct Node {
    at: HostPort,
    me: RaftPeer,
    peers: Arc<Peers>,
    serves: Arc<PeerNode>,
    raft: Option<MetadataNode>,
    logged: Mutex<Vec<String>>,
    _tasks: Tasks,
}

impl Node {
    async fn start(number: i32, storage: u128) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let peers = Peers::new(PeerIdentity {
            cluster: None,
            node: NodeId(number),
            storage: StorageId(Uuid::from_u128(storage)),
            broker_epoch: BrokerEpoch(1),
            level: walrus_metadata::FeatureLevel::NEWEST,
        });
        let serves = PeerNode::new(Arc::clone(&peers));
        let tasks = Tasks::default();
        let accepting =
            server::accept(listener, None, Arc::<PeerNode>::clone(&serves), tasks.clone());
        tasks.spawn("peers", accepting);
        let me = RaftPeer { node: NodeId(number), host: "127.0.0.1".into(), port };
        let at = format!("127.0.0.1:{port}").parse().unwrap();
        Self { at, me, peers, serves, raft: None, logged: Mutex::default(), _tasks: tasks }
    }

    async fn form(
        &self,
        config: &ClusterConfig,
        folder: Folder,
    ) -> Result<Bootstrapped, BootstrapError> {
        let waiting = |why: &str| self.logged.lock().unwrap().push(why.to_owned());
        form(config, &self.peers, &self.me, folder, None, waiting).await
    }

    /// Opens its metadata and serves it.
    async fn open(&mut self, formed: Bootstrapped) {
        self.peers.joined(formed.cluster);
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(u64::from(self.me.port)));
        let identity =
            walrus_raft::Identity { storage: self.peers.me().storage, cluster: formed.cluster };
        let transport: Arc<dyn walrus_raft::Transport> = Arc::<Peers>::clone(&self.peers);
        let dir = std::path::Path::new("/node/raft_meta");
        let config = RaftConfig::default();
        let opening = MetadataNode::open(disk, dir, identity, formed.start, transport, config);
        let (raft, _opened) = opening.await.unwrap();
        self.serves.register_raft(raft.quorum());
        self.raft = Some(raft);
    }

    fn logged(&self) -> String {
        self.logged.lock().unwrap().join("\n")
    }
}

fn alone() -> ClusterConfig {
    ClusterConfig::default()
}

fn join_at(at: &HostPort) -> ClusterConfig {
    ClusterConfig { join: Some(at.clone()), ..alone() }
}

fn peers(at: &[&HostPort]) -> ClusterConfig {
    ClusterConfig { peers: at.iter().map(|at| (*at).clone()).collect(), ..alone() }
}

/// Founds a cluster of one, and serves it.
async fn founder(number: i32, storage: u128) -> Node {
    let mut node = Node::start(number, storage).await;
    let formed = node.form(&alone(), Folder::Empty).await.unwrap();
    assert!(!formed.joins());
    node.open(formed).await;
    node
}

async fn nobody() -> HostPort {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    listener.local_addr().unwrap().to_string().parse().unwrap()
}

#[tokio::test]
async fn a_node_that_was_told_nothing_founds_a_cluster_of_one() {
    let one = founder(1, 0x51).await;
    let other = founder(2, 0x52).await;
    assert_ne!(one.peers.me().cluster, other.peers.me().cluster);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_of_the_list_founds_once_all_are_there_and_the_others_join_it() {
    let first = Node::start(1, 0x51).await;
    let second = Node::start(2, 0x52).await;
    let third = nobody().await;
    // Named by another of its names, and still itself.
    let renamed: HostPort = format!("localhost:{}", first.me.port).parse().unwrap();
    let list = [&renamed, &second.at, &third];
    let of_first = peers(&list);
    let of_second = peers(&list);
    let waited = tokio::time::timeout(A_WHILE, async {
        tokio::select! {
            formed = first.form(&of_first, Folder::Empty) => formed,
            formed = second.form(&of_second, Folder::Empty) => formed,
        }
    });
    assert!(waited.await.is_err(), "one of three is not there");
    assert!(first.logged().contains(&third.to_string()), "{}", first.logged());

    let third = Node::start(3, 0x53).await;
    let list = [&renamed, &second.at, &third.at];
    let config = peers(&list);
    let waited = tokio::time::timeout(A_WHILE, second.form(&config, Folder::Empty)).await;
    assert!(waited.is_err(), "the second founds nothing");
    let mut first = first;
    let formed = first.form(&config, Folder::Empty).await.unwrap();
    let cluster = formed.cluster;
    assert!(!formed.joins());
    first.open(formed).await;
    for node in [&second, &third] {
        let formed = tokio::time::timeout(SOON, node.form(&config, Folder::Empty)).await.unwrap();
        assert_eq!(formed, Ok(Bootstrapped::existing(cluster, Start::Join)));
    }
    // The first one lost its folder: it does not found another one over the heads of the others.
    drop(first);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_was_told_of_others_never_founds_a_cluster_because_they_are_silent() {
    let node = Node::start(1, 0x51).await;
    let gone = nobody().await;
    for config in [join_at(&gone), peers(&[&node.at, &gone])] {
        let formed = tokio::time::timeout(A_WHILE, node.form(&config, Folder::Empty)).await;
        assert!(formed.is_err(), "{config:?}: {formed:?}");
        assert!(node.logged().contains(&gone.to_string()), "{}", node.logged());
    }
    // Nor because they are empty too, if it was on its way into one that was there.
    let was = ClusterId(Uuid::from_u128(0xC1));
    let config = peers(&[&node.at]);
    let formed = tokio::time::timeout(A_WHILE, node.form(&config, Folder::Joining(was))).await;
    assert!(formed.is_err(), "{formed:?}");
    let formed = node.form(&alone(), Folder::Joining(was)).await;
    assert_eq!(formed, Ok(Bootstrapped::existing(was, Start::Join)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_joined_has_the_metadata_and_asks_again_without_harm() {
    let first = founder(1, 0x51).await;
    let cluster = first.peers.me().cluster.unwrap();
    let mut second = Node::start(2, 0x52).await;
    let config = join_at(&first.at);
    for folder in [Folder::Empty, Folder::Joining(cluster)] {
        let formed = second.form(&config, folder).await;
        assert_eq!(formed, Ok(Bootstrapped::existing(cluster, Start::Join)));
    }
    let other = ClusterId(Uuid::from_u128(0xC2));
    let refused = second.form(&config, Folder::Joining(other)).await.unwrap_err();
    names_all(&refused, &[cluster.to_string(), other.to_string()]);
    second.open(Bootstrapped::existing(cluster, Start::Join)).await;
    let raft = second.raft.as_ref().unwrap();
    let me = &second.me;
    let came = tokio::time::timeout(A_WHILE, metadata_came(raft, cluster, me)).await;
    assert!(came.is_err(), "nobody has registered, so the metadata names no cluster yet");
    register(&first).await;
    tokio::time::timeout(SOON, metadata_came(raft, cluster, me)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_joins_through_the_next_of_the_list_if_the_first_cannot_accept_it() {
    let working = founder(1, 0x51).await;
    let cluster = working.peers.me().cluster.unwrap();
    // This node names the cluster in its handshake, but never opens its metadata.
    let stuck = Node::start(2, 0x52).await;
    stuck.peers.joined(cluster);
    let joining = Node::start(3, 0x53).await;
    let config = peers(&[&stuck.at, &working.at, &joining.at]);
    let formed = tokio::time::timeout(SOON, joining.form(&config, Folder::Empty)).await.unwrap();
    assert_eq!(formed, Ok(Bootstrapped::existing(cluster, Start::Join)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_was_given_up_before_it_registered_joins_again() {
    let first = founder(1, 0x51).await;
    register(&first).await;
    let mut second = Node::start(2, 0x52).await;
    let formed = second.form(&join_at(&first.at), Folder::Empty).await.unwrap();
    let cluster = formed.cluster;
    let quorum = first.raft.as_ref().unwrap().quorum();
    quorum.remove(second.peers.me().storage.into()).await.unwrap();
    second.open(formed).await;
    let raft = second.raft.as_ref().unwrap();
    let named = std::slice::from_ref(&first.at);
    tokio::select! {
        () = keep_joining(raft, &second.peers, named, &second.me) => panic!("it gave up"),
        came = tokio::time::timeout(SOON, metadata_came(raft, cluster, &second.me)) => came.unwrap(),
    }
}

async fn register(node: &Node) {
    use walrus_metadata::{Address, Addresses, Command, Register};
    let PeerIdentity { cluster, node: id, storage, broker_epoch, .. } = node.peers.me();
    let door = |port| Address { host: "127.0.0.1".into(), port };
    let command = Command::Register(Register {
        node: id,
        storage,
        broker_epoch,
        cluster: cluster.unwrap(),
        rack: None,
        addresses: Addresses { client: door(1), peer: door(node.me.port), admin: door(2) },
        at: walrus_types::TimestampMs(0),
    });
    node.raft.as_ref().unwrap().propose(&command).await.unwrap();
}

#[track_caller]
fn names_all(refused: &BootstrapError, words: &[String]) {
    let text = refused.to_string();
    assert!(words.iter().all(|word| text.contains(word)), "{text} lacks one of {words:?}");
    assert!(text.contains("\n  next: "), "{text}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_another_disk_or_of_another_cluster_ends_with_both_ids_and_a_next_step() {
    let first = founder(1, 0x51).await;
    register(&first).await;
    let cluster = first.peers.me().cluster.unwrap();
    let wiped = Node::start(1, 0x99).await;
    let refused = wiped.form(&join_at(&first.at), Folder::Empty).await.unwrap_err();
    let storages = [0x51, 0x99].map(|id| StorageId(Uuid::from_u128(id)).to_string());
    names_all(&refused, &storages);

    let stranger = founder(2, 0x52).await;
    let other = stranger.peers.me().cluster.unwrap();
    let hinted = stranger.form(&join_at(&first.at), Folder::In(other)).await.unwrap_err();
    names_all(&hinted, &[cluster.to_string(), other.to_string()]);
    let silent = stranger.form(&join_at(&nobody().await), Folder::In(other)).await.unwrap();
    assert_eq!(silent.cluster, other, "a hint that nobody answers is none");

    let third = Node::start(3, 0x53).await;
    let config = peers(&[&first.at, &stranger.at, &third.at]);
    let torn = third.form(&config, Folder::Empty).await.unwrap_err();
    names_all(&torn, &[cluster.to_string(), other.to_string()]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_told_to_join_itself_or_one_of_its_number_is_told_so() {
    let node = Node::start(1, 0x51).await;
    let itself = node.form(&join_at(&node.at), Folder::Empty).await.unwrap_err();
    names_all(&itself, &[node.at.to_string(), "--join".into()]);
    let twin = Node::start(1, 0x52).await;
    let refused = twin.form(&peers(&[&node.at, &twin.at]), Folder::Empty).await.unwrap_err();
    names_all(&refused, &[node.at.to_string(), "n1".into(), "--node-id".into()]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_the_others_do_not_talk_to_finds_out() {
    let first = founder(1, 0x51).await;
    register(&first).await;
    let wiped = Node::start(1, 0x99).await;
    let others = || [first.me.clone(), RaftPeer { node: NodeId(2), ..first.me.clone() }];
    let refused = sent_away(&wiped.peers, others().into_iter()).await.unwrap();
    names_all(&refused, &[first.at.to_string()]);
    let guest = Node::start(3, 0x53).await;
    assert_eq!(sent_away(&guest.peers, others().into_iter()).await, None);
}

#[test]
fn a_rejection_for_another_disk_ends_a_node_only_when_it_lasts() {
    let node = NodeId(1);
    let [known, given] = [0x51, 0x99].map(|id| StorageId(Uuid::from_u128(id)));
    let sent_away = |why| BootstrapError::SentAway { at: "127.0.0.1:1".parse().unwrap(), why };
    let other_disk = sent_away(HelloRefusal::OtherStorage { node, known, given });
    let mut patience = Patience::default();
    assert!(patience.rejected(other_disk.clone()).unwrap().contains(&known.to_string()));
    patience.rejected_since = Instant::now().checked_sub(CATCH_UP_MAX);
    assert_eq!(patience.rejected(other_disk.clone()), Err(other_disk.clone()));
    patience.not_rejected();
    patience.rejected(other_disk).unwrap();
    let removed = sent_away(HelloRefusal::Removed { node, storage: given });
    assert_eq!(patience.rejected(removed.clone()), Err(removed));
}
