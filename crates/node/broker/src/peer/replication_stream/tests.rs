//! Leaders and followers over loopback.

mod joined_frames;
mod several_connections;

use std::ops::Range;

use bytes::Bytes;
use futures::future::BoxFuture;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use tokio::{sync::mpsc, time::timeout};
use uuid::Uuid;
use walrus_host::net::TcpListener;
use walrus_replication::{Append, Position, UptimeMs};
use walrus_tls::WriteHalf;
use walrus_types::{BrokerEpoch, ClusterId, Epoch, Offset, PartitionIndex, TopicId};

use super::{
    queue::{QUEUED_BYTES_MAX, QUEUED_MAX},
    *,
};
use crate::peer::{
    append::AppendAnswer,
    frame::{self, INCOMING_BYTES_MAX, Outgoing},
    hello::{self, Hello, Welcome},
    joined,
    server::{self, PeerHandler, REPLY_BYTES_MAX, ReplySender},
};

const SOON: Duration = Duration::from_secs(20);
/// Long enough to see that something does not happen.
const A_WHILE: Duration = Duration::from_millis(150);
const LEADER: i32 = 1;
const MEMBER: i32 = 2;

fn identity(node: i32) -> PeerIdentity {
    PeerIdentity {
        cluster: Some(ClusterId(Uuid::from_u128(1))),
        node: NodeId(node),
        storage: storage(node),
        broker_epoch: BrokerEpoch(1),
        level: walrus_metadata::FeatureLevel::NEWEST,
    }
}

fn storage(node: i32) -> StorageId {
    StorageId(Uuid::from_u128(node.unsigned_abs().into()))
}

fn member() -> ReplicaId {
    ReplicaId { node: NodeId(MEMBER), storage: storage(MEMBER) }
}

fn peer(port: u16) -> StreamPeer {
    let node = NodeId(MEMBER);
    let storage = storage(MEMBER);
    StreamPeer { node, storage, host: "127.0.0.1".into(), port }
}

fn message(number: i64, batch: impl Into<Bytes>) -> AppendMessage {
    AppendMessage {
        partition: TopicPartition {
            topic: TopicId(Uuid::from_u128(9)),
            partition: PartitionIndex(3),
        },
        base: Offset(0),
        append: Append {
            from: Writer { node: NodeId(LEADER), broker_epoch: BrokerEpoch(1) },
            storage: storage(MEMBER),
            epoch: Epoch(1),
            prev_end: Offset(number),
            high_watermark: Offset(0),
            stream: 1,
            sent_at: UptimeMs(0),
        },
        batch: Some(batch.into()).filter(|batch| !batch.is_empty()),
        is_quiet: false,
    }
}

fn answer(AppendMessage { partition, append, .. }: &AppendMessage) -> AnswerMessage {
    let Append { epoch, prev_end, stream, sent_at, .. } = *append;
    let end = prev_end;
    let durable = prev_end;
    let position = Position { epoch, end, durable, stream, sent_at };
    AnswerMessage { partition: *partition, answer: AppendAnswer::Position(position) }
}

fn number_of(answer: &AnswerMessage) -> i64 {
    match answer.answer {
        AppendAnswer::Position(position) => position.end.0,
        AppendAnswer::Refused { refusal, .. } => panic!("{refusal}"),
    }
}

/// A follower that answers each push `answers` times and reports it to the test.
struct Keeper {
    name: PeerIdentity,
    answers: usize,
    came: mpsc::UnboundedSender<Came>,
}

#[derive(Debug, PartialEq)]
enum Came {
    Push(AppendMessage),
    Ended(PeerIdentity, Lane),
}

impl PeerHandler for Keeper {
    fn welcome(&self, _: &Hello) -> Welcome {
        Ok(self.name)
    }

    fn answer(&self, _: PeerIdentity, _: Subject, body: Bytes) -> BoxFuture<'static, Bytes> {
        Box::pin(std::future::ready(body))
    }

    fn pushed(&self, from: PeerIdentity, subject: Subject, body: Bytes, back: &ReplySender) {
        let each = |message| {
            for _ in 0..self.answers {
                back.answer(answer(&message));
            }
            // The test may have ended.
            drop(self.came.send(Came::Push(message)));
        };
        joined::decode(&from, subject, body, each).unwrap();
    }

    fn ended(&self, from: PeerIdentity, lane: Lane) {
        drop(self.came.send(Came::Ended(from, lane)));
    }
}

/// A broker that listens until it is killed.
struct Node {
    port: u16,
    tasks: Tasks,
    came: mpsc::UnboundedReceiver<Came>,
}

impl Node {
    async fn start(port: u16, answers: usize) -> Self {
        let listener = TcpListener::bind(("127.0.0.1", port)).await.unwrap();
        let port = listener.local_addr().unwrap().port();
        let (sender, came) = mpsc::unbounded_channel();
        let keeper = Keeper { name: identity(MEMBER), answers, came: sender };
        let tasks = Tasks::default();
        tasks.spawn("peers", server::accept(listener, None, Arc::new(keeper), tasks.clone()));
        Self { port, tasks, came }
    }

    async fn pushed(&mut self) -> AppendMessage {
        loop {
            if let Came::Push(message) = soon(self.came.recv()).await.unwrap() {
                return message;
            }
        }
    }

    /// Closes its connections and its port. Returns the messages that it had received.
    async fn kill(mut self) -> Vec<AppendMessage> {
        self.tasks.stop(Duration::ZERO).await;
        let mut all = Vec::new();
        while let Some(came) = soon(self.came.recv()).await {
            match came {
                Came::Push(message) => all.push(message),
                Came::Ended(..) => {}
            }
        }
        all
    }
}

/// The events that a leader receives.
#[derive(Debug, PartialEq)]
enum Heard {
    Connected(PeerIdentity, usize),
    Disconnected(PeerIdentity, usize),
    Answered(Vec<AnswerMessage>),
}

struct Ear(mpsc::UnboundedSender<Heard>);

impl FollowerEvents for Ear {
    fn connected(&self, to: PeerIdentity, connection: usize) {
        drop(self.0.send(Heard::Connected(to, connection)));
    }

    fn disconnected(&self, to: PeerIdentity, connection: usize) {
        drop(self.0.send(Heard::Disconnected(to, connection)));
    }

    fn answered(&self, from: PeerIdentity, answers: Vec<AnswerMessage>) {
        assert_eq!(from, identity(MEMBER));
        drop(self.0.send(Heard::Answered(answers)));
    }
}

struct Leader {
    peers: Arc<Peers>,
    streams: Arc<ReplicationStreams>,
    heard: mpsc::UnboundedReceiver<Heard>,
}

impl Leader {
    fn start(followers: Vec<StreamPeer>) -> Self {
        Self::with_connections(followers, 1)
    }

    fn with_connections(followers: Vec<StreamPeer>, connections: usize) -> Self {
        let peers = Peers::new(identity(LEADER));
        let streams = ReplicationStreams::new(Arc::clone(&peers), connections);
        let (sender, heard) = mpsc::unbounded_channel();
        streams.start(Arc::new(Ear(sender)));
        streams.set_peers(followers);
        Self { peers, streams, heard }
    }

    async fn hears(&mut self) -> Heard {
        soon(self.heard.recv()).await.unwrap()
    }

    /// The next event that is not an answer.
    async fn change(&mut self) -> Heard {
        loop {
            let heard = self.hears().await;
            if !matches!(heard, Heard::Answered(_)) {
                return heard;
            }
        }
    }

    async fn is_connected(&mut self) {
        assert_eq!(self.change().await, Heard::Connected(identity(MEMBER), 0));
    }

    async fn is_disconnected(&mut self) {
        assert_eq!(self.change().await, Heard::Disconnected(identity(MEMBER), 0));
        assert!(!self.streams.push(member(), message(0, "")), "it is not connected");
    }

    async fn hears_nothing(&mut self) {
        let heard = timeout(A_WHILE, self.heard.recv()).await;
        assert!(heard.is_err(), "{heard:?}");
    }

    fn push_all(&self, numbers: Range<i64>) {
        for number in numbers {
            assert!(self.streams.push(member(), message(number, number.to_string())), "{number}");
        }
    }
}

async fn soon<T>(what: impl Future<Output = T>) -> T {
    timeout(SOON, what).await.expect("timed out")
}

/// Accepts one connection, completes the handshake, and then neither reads nor writes.
async fn mute(listener: &TcpListener) -> (PeerReader, WriteHalf) {
    mute_as(identity(MEMBER), listener).await
}

async fn mute_as(name: PeerIdentity, listener: &TcpListener) -> (PeerReader, WriteHalf) {
    let (stream, _) = listener.accept().await.unwrap();
    let (read_half, half) = stream.into_split();
    let mut reader = PeerReader::new(read_half, &crate::pool::Pool::new(INCOMING_BYTES_MAX));
    let greeting = reader.next().await.unwrap().unwrap();
    assert_eq!(Hello::decode(&greeting.body).unwrap().lane, Lane::Append);
    let welcome = hello::encode_welcome(&Ok(name));
    let mut frames = vec![Outgoing::new(Kind::Welcome, 0, None, welcome)];
    let mut half = half.into();
    frame::write_frames(&mut half, &mut frames, |_bytes| {}).await.unwrap();
    (reader, half)
}

#[tokio::test]
async fn what_is_pushed_arrives_in_its_order_and_is_answered() {
    let mut node = Node::start(0, 1).await;
    let mut leader = Leader::start(vec![peer(node.port)]);
    leader.is_connected().await;
    leader.push_all(0..5_000);
    for number in 0..5_000 {
        assert_eq!(node.pushed().await, message(number, number.to_string()));
    }
    let mut answered = 0;
    while answered < 5_000 {
        let Heard::Answered(answers) = leader.hears().await else { panic!("it was lost") };
        for answer in &answers {
            assert_eq!(number_of(answer), answered);
            answered += 1;
        }
    }
    leader.streams.stop().await;
    leader.is_disconnected().await;
    let ended = soon(node.came.recv()).await.unwrap();
    assert_eq!(ended, Came::Ended(identity(LEADER), Lane::Append));
}

#[tokio::test]
async fn a_killed_node_is_disconnected_and_connected_again_when_it_is_back() {
    let node = Node::start(0, 0).await;
    let port = node.port;
    let mut leader = Leader::start(vec![peer(port)]);
    leader.is_connected().await;
    leader.push_all(0..10);
    node.kill().await;
    leader.is_disconnected().await;
    leader.hears_nothing().await;
    let mut node = Node::start(port, 0).await;
    leader.is_connected().await;
    leader.push_all(10..11);
    assert_eq!(node.pushed().await, message(10, "10"), "nothing of before comes");
}

#[tokio::test]
async fn whatever_happens_a_connection_carries_a_beginning_of_what_it_took() {
    let seed = walrus_testing::seeds::one();
    let random = &mut StdRng::seed_from_u64(seed);
    let mut node = Node::start(0, 1).await;
    let port = node.port;
    let mut leader = Leader::start(vec![peer(port)]);
    let mut number = 0;
    let mut connections = 0;
    while connections < 12 {
        leader.is_connected().await;
        let mut taken = Vec::new();
        let mut lost = false;
        for _ in 0..random.random_range(1..60) {
            let batch = vec![7; random.random_range(0..100_000)];
            let message = message(number, batch);
            if leader.streams.push(member(), message.clone()) {
                taken.push(message);
            } else {
                lost = true;
            }
            number += 1;
            if random.random_range(0..4) == 0 {
                tokio::time::sleep(Duration::from_millis(random.random_range(0..3))).await;
            }
        }
        assert!(!lost, "seed {seed}: the queue has room and the node is there");
        let came = node.kill().await;
        assert!(came.len() <= taken.len() && came == taken[..came.len()], "seed {seed}");
        leader.is_disconnected().await;
        node = Node::start(port, 1).await;
        leader.streams.reconnect(NodeId(MEMBER));
        connections += 1;
    }
}

#[tokio::test]
async fn a_push_is_refused_and_never_waits_when_enough_bytes_wait() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut leader = Leader::start(vec![peer(listener.local_addr().unwrap().port())]);
    let there = mute(&listener).await;
    leader.is_connected().await;
    let batch = Bytes::from(vec![1; 1 << 20]);
    let message = message(0, batch.clone());
    let fill = || (0..1_000).take_while(|_| leader.streams.push(member(), message.clone())).count();
    assert_eq!(fill(), (QUEUED_BYTES_MAX >> 20) - 1, "heads take something too");
    // The socket buffer takes some more, up to its limit.
    let mut more = 0;
    loop {
        tokio::time::sleep(Duration::from_millis(50)).await;
        match fill() {
            0 => break,
            taken => more += taken,
        }
    }
    assert!((1..QUEUED_BYTES_MAX >> 20).contains(&more), "{more} MiB are nowhere");
    assert!(!batch.is_unique(), "the queue shares it");
    drop((there, message));
    leader.is_disconnected().await;
    assert!(batch.is_unique(), "the queue has given it back");
}

#[tokio::test]
async fn a_push_is_refused_when_enough_messages_wait() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut leader = Leader::start(vec![peer(listener.local_addr().unwrap().port())]);
    let _there = mute(&listener).await;
    leader.is_connected().await;
    let taken = (0..).take_while(|number| leader.streams.push(member(), message(*number, "")));
    assert_eq!(taken.count(), QUEUED_MAX);
}

#[tokio::test]
async fn a_large_batch_passes_whole_and_one_that_cannot_be_read_does_not_leave() {
    let mut node = Node::start(0, 1).await;
    let mut leader = Leader::start(vec![peer(node.port)]);
    leader.is_connected().await;
    let seed = walrus_testing::seeds::one();
    let mut batch = vec![0_u8; 8 << 20];
    StdRng::seed_from_u64(seed).fill(&mut batch[..]);
    let large = message(1, batch);
    assert!(leader.streams.push(member(), large.clone()));
    assert!(node.pushed().await == large, "seed {seed}");
    let largest = message(2, vec![5; walrus_types::limits::BATCH_BYTES_MAX]);
    assert!(leader.streams.push(member(), largest.clone()));
    assert!(!leader.streams.push(member(), message(3, "x")), "nothing fits beside it");
    assert!(node.pushed().await == largest);
    let too_large = message(4, vec![5; frame::APPEND_FRAME_BYTES_MAX]);
    assert!(!leader.streams.push(member(), too_large.clone()));
    leader.push_all(5..6);
    assert_eq!(node.pushed().await, message(5, "5"), "the connection is still there");
}

#[tokio::test]
async fn answers_that_are_given_together_leave_together() {
    let mut node = Node::start(0, 1_000).await;
    let mut leader = Leader::start(vec![peer(node.port)]);
    leader.is_connected().await;
    leader.push_all(7..8);
    node.pushed().await;
    assert_eq!(leader.hears().await, Heard::Answered(vec![answer(&message(7, "")); 1_000]));
}

#[tokio::test]
async fn who_takes_no_answers_loses_the_connection() {
    let answers = REPLY_BYTES_MAX / 50;
    let mut node = Node::start(0, answers).await;
    let peers = Peers::new(identity(LEADER));
    let mut opened =
        peers.open(identity(LEADER), "127.0.0.1", node.port, Lane::Append).await.unwrap();
    let mut frames = vec![message(1, "").frame()];
    frame::write_frames(&mut opened.half, &mut frames, |_bytes| {}).await.unwrap();
    node.pushed().await;
    let ended = soon(node.came.recv()).await.unwrap();
    assert_eq!(ended, Came::Ended(identity(LEADER), Lane::Append));
}

#[tokio::test]
async fn nobody_but_the_expected_disk_is_fed() {
    let node = Node::start(0, 0).await;
    let other = StreamPeer { storage: storage(5), ..peer(node.port) };
    let mut leader = Leader::start(vec![other]);
    leader.hears_nothing().await;
    leader.streams.set_peers(vec![peer(node.port)]);
    leader.is_connected().await;
    assert!(leader.streams.push(member(), message(1, "")));
    for to in
        [ReplicaId { storage: storage(5), ..member() }, ReplicaId { node: NodeId(5), ..member() }]
    {
        assert!(!leader.streams.push(to, message(1, "")), "{to:?}");
    }
}

#[tokio::test]
async fn a_node_is_fed_for_as_long_as_it_is_a_peer_and_where_it_is() {
    let node = Node::start(0, 0).await;
    let mut leader = Leader::start(vec![]);
    leader.hears_nothing().await;
    let me = StreamPeer { node: NodeId(LEADER), ..peer(node.port) };
    for _ in 0..3 {
        leader.streams.set_peers(vec![me.clone(), peer(node.port)]);
    }
    leader.is_connected().await;
    leader.hears_nothing().await;
    let mut moved = Node::start(0, 0).await;
    leader.streams.set_peers(vec![peer(moved.port)]);
    leader.is_disconnected().await;
    leader.is_connected().await;
    leader.push_all(1..2);
    moved.pushed().await;
    leader.streams.set_peers(vec![]);
    leader.is_disconnected().await;
    leader.streams.set_peers(vec![peer(moved.port)]);
    leader.is_connected().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_peer_that_comes_and_goes_at_once_is_told_in_turn_and_not_forgotten() {
    let node = Node::start(0, 0).await;
    let mut leader = Leader::start(vec![]);
    let seed = walrus_testing::seeds::one();
    let random = &mut StdRng::seed_from_u64(seed);
    for _ in 0..1_000 {
        let peers = if random.random() { vec![peer(node.port)] } else { vec![] };
        leader.streams.set_peers(peers);
        for _ in 0..random.random_range(0..20) {
            tokio::task::yield_now().await;
        }
    }
    leader.streams.set_peers(vec![peer(node.port)]);
    soon(async {
        while !leader.streams.push(member(), message(1, "")) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    })
    .await;
    leader.streams.stop().await;
    let mut connected = false;
    while let Ok(heard) = leader.heard.try_recv() {
        let connects = heard == Heard::Connected(identity(MEMBER), 0);
        assert!(connects || heard == Heard::Disconnected(identity(MEMBER), 0));
        assert_ne!(connects, connected, "seed {seed}");
        connected = connects;
    }
    assert!(!connected, "seed {seed}: the end is told too");
}

#[tokio::test]
async fn each_broker_epoch_has_its_own_connection() {
    let mut node = Node::start(0, 0).await;
    let mut leader = Leader::start(vec![peer(node.port)]);
    leader.is_connected().await;
    let mut next = message(1, "");
    next.append.from.broker_epoch = BrokerEpoch(2);
    assert!(!leader.streams.push(member(), next.clone()), "it did not connect as that");
    leader.peers.set_broker_epoch(BrokerEpoch(2));
    leader.is_disconnected().await;
    leader.is_connected().await;
    assert!(!leader.streams.push(member(), message(1, "")), "that connection is over");
    assert!(leader.streams.push(member(), next.clone()));
    assert_eq!(node.pushed().await, next);
}

#[tokio::test]
async fn a_node_that_is_heard_of_is_tried_at_once() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let leader = Leader::start(vec![peer(listener.local_addr().unwrap().port())]);
    let attempts = async {
        for _ in 0..100 {
            while tokio::time::timeout(Duration::from_millis(5), listener.accept()).await.is_err() {
                leader.streams.reconnect(NodeId(MEMBER));
            }
        }
    };
    // With their pauses, not even half of them would be made.
    tokio::time::timeout(PAUSE_MAX * 30, attempts).await.unwrap();
}

#[tokio::test]
async fn an_answer_that_makes_no_sense_ends_the_connection() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut leader = Leader::start(vec![peer(listener.local_addr().unwrap().port())]);
    for frame in [
        Outgoing::push(Subject::Position, b"nonsense", Bytes::new()),
        Outgoing::push(Subject::Append, &[], Bytes::new()),
        Outgoing::new(Kind::Request, 1, Some(Subject::Position), Bytes::new()),
    ] {
        let (_reader, mut half) = mute(&listener).await;
        leader.is_connected().await;
        frame::write_frames(&mut half, &mut vec![frame], |_bytes| {}).await.unwrap();
        leader.is_disconnected().await;
    }
}
