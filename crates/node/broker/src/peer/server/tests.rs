//! Client and server over loopback.

use uuid::Uuid;
use walrus_host::net::TcpStream;
use walrus_raft::CallError;
use walrus_replication::Refusal;
use walrus_types::{BrokerEpoch, ClusterId, Epoch, NodeId, StorageId, TopicPartition};

use super::*;
use crate::peer::{AppendAnswer, Peers, Recipient, append::decode_answers};

const SOON: Duration = Duration::from_secs(10);

fn identity(node: i32) -> PeerIdentity {
    PeerIdentity {
        cluster: Some(ClusterId(Uuid::from_u128(1))),
        node: NodeId(node),
        storage: StorageId(Uuid::from_u128(node.unsigned_abs().into())),
        broker_epoch: BrokerEpoch(1),
        level: walrus_metadata::FeatureLevel::NEWEST,
    }
}

/// Answers with the request; `wait` gets no answer, `epoch` the broker epoch of the sender.
struct Echo;

impl PeerHandler for Echo {
    fn welcome(&self, hello: &Hello) -> Welcome {
        match (identity(1).cluster, hello.from.cluster) {
            (Some(ours), Some(given)) if ours != given => {
                Err(HelloRefusal::OtherCluster { ours, given })
            }
            _ => Ok(identity(1)),
        }
    }

    fn answer(&self, from: PeerIdentity, _: Subject, body: Bytes) -> BoxFuture<'static, Bytes> {
        Box::pin(async move {
            match &body[..] {
                b"wait" => std::future::pending().await,
                b"epoch" => from.broker_epoch.to_string().into(),
                _ => body,
            }
        })
    }

    fn pushed(&self, _: PeerIdentity, _: Subject, _: Bytes, back: &ReplySender) {
        back.end();
    }

    fn ended(&self, _: PeerIdentity, _: Lane) {}
}

async fn server() -> (u16, Tasks) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    let tasks = Tasks::default();
    tasks.spawn("peers", accept(listener, None, Arc::new(Echo), tasks.clone()));
    (port, tasks)
}

const fn any_at(port: u16) -> Recipient<'static> {
    Recipient { host: "127.0.0.1", port, storage: None }
}

async fn ask(peers: &Peers, port: u16, body: &'static str) -> Result<Bytes, CallError> {
    let asked = peers.ask(any_at(port), Lane::Control, Subject::Raft, body.into(), SOON).await;
    asked.map(|(_peer, answer)| answer)
}

#[tokio::test]
async fn an_answer_finds_who_asked_while_others_wait() {
    let (port, _tasks) = server().await;
    let peers = Peers::new(identity(2));
    let to = any_at(port);
    let hangs =
        peers.ask(to, Lane::Control, Subject::Raft, "wait".into(), Duration::from_millis(300));
    let (hung, first, second) =
        tokio::join!(hangs, ask(&peers, port, "one"), ask(&peers, port, "two"));
    assert_eq!((first, second), (Ok("one".into()), Ok("two".into())));
    assert!(matches!(hung, Err(CallError::NoAnswer(_))), "{hung:?}");
    assert_eq!(ask(&peers, port, "three").await, Ok("three".into()));
}

#[tokio::test]
async fn a_connection_may_take_longer_than_a_question_waits() {
    let (port, _tasks) = server().await;
    let far = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let to = any_at(far.local_addr().unwrap().port());
    let passes_on = async {
        loop {
            let (mut near, _) = far.accept().await.unwrap();
            tokio::spawn(async move {
                tokio::time::sleep(Duration::from_millis(300)).await;
                let mut node = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
                drop(tokio::io::copy_bidirectional(&mut near, &mut node).await);
            });
        }
    };
    let peers = Peers::new(identity(2));
    let asks = async {
        while peers
            .ask(to, Lane::Control, Subject::Raft, "x".into(), Duration::from_millis(100))
            .await
            .is_err()
        {}
    };
    tokio::select! {
        () = passes_on => {}
        asked = tokio::time::timeout(SOON, asks) => assert!(asked.is_ok(), "never connected"),
    }
}

#[tokio::test]
async fn nobody_but_the_expected_disk_is_asked() {
    let (port, _tasks) = server().await;
    let peers = Peers::new(identity(2));
    for (expected, sent) in [(1, true), (9, false)] {
        let expected = StorageId(Uuid::from_u128(expected));
        let to = Recipient { storage: Some(expected), ..any_at(port) };
        let asked = peers.ask(to, Lane::Control, Subject::Raft, "x".into(), SOON).await;
        assert_eq!(asked.is_ok(), sent, "{asked:?}");
        assert!(sent || matches!(asked, Err(CallError::NotSent(_))));
    }
}

#[tokio::test]
async fn a_node_of_another_cluster_learns_both_ids() {
    let (port, _tasks) = server().await;
    let other = ClusterId(Uuid::from_u128(77));
    let peers = Peers::new(PeerIdentity { cluster: Some(other), ..identity(2) });
    let Err(CallError::NotSent(why)) = ask(&peers, port, "x").await else {
        panic!("it was let in");
    };
    assert!(why.contains(&other.to_string()), "{why}");
    assert!(why.contains(&identity(1).cluster.unwrap().to_string()), "{why}");
}

#[tokio::test]
async fn a_lost_connection_is_no_answer_and_the_next_request_makes_another() {
    let (port, tasks) = server().await;
    let peers = Peers::new(identity(2));
    assert_eq!(ask(&peers, port, "x").await, Ok("x".into()));
    let (lost, _stopped) = tokio::join!(ask(&peers, port, "wait"), async {
        tasks.stop(Duration::from_millis(50)).await;
    });
    assert!(matches!(lost, Err(CallError::NoAnswer(_) | CallError::NotSent(_))), "{lost:?}");
    let refused = ask(&peers, port, "x").await;
    assert!(matches!(refused, Err(CallError::NotSent(_))), "nobody listens any more: {refused:?}");
    let listener = TcpListener::bind(("127.0.0.1", port)).await.unwrap();
    let again = Tasks::default();
    again.spawn("peers", accept(listener, None, Arc::new(Echo), again.clone()));
    assert_eq!(ask(&peers, port, "x").await, Ok("x".into()));
}

#[tokio::test]
async fn nobody_sends_much_before_a_hello() {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    let (port, _tasks) = server().await;
    let mut stream = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
    // A valid length of a snapshot without its bytes: the connection is closed early.
    stream.write_all(&(1_u32 << 20).to_be_bytes()).await.unwrap();
    let mut answer = Vec::new();
    let read = tokio::time::timeout(HELLO_MAX / 2, stream.read_to_end(&mut answer)).await;
    assert!(read.expect("it is let go at once").is_err() || answer.is_empty());
}

#[tokio::test]
async fn what_is_no_peer_is_let_go_without_an_answer() {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    let (port, _tasks) = server().await;
    for bytes in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0, 0, 0, 10, 3, 0, 0, 0, 0, 0, 0, 0, 1, 1]] {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
        stream.write_all(bytes).await.unwrap();
        let mut answer = Vec::new();
        let read = tokio::time::timeout(SOON, stream.read_to_end(&mut answer)).await.unwrap();
        assert!(read.is_err() || answer.is_empty(), "{answer:?}");
    }
}

#[tokio::test]
async fn a_push_that_makes_no_sense_ends_the_connection() {
    let (port, _tasks) = server().await;
    let peers = Peers::new(identity(2));
    let mut opened = peers.open(identity(2), "127.0.0.1", port, Lane::Append).await.unwrap();
    let mut frames = vec![Outgoing::push(Subject::Append, b"nonsense", Bytes::new())];
    frame::write_frames(&mut opened.half, &mut frames, |_bytes| {}).await.unwrap();
    let next = tokio::time::timeout(SOON, opened.reader.next()).await.unwrap();
    assert!(matches!(next, Ok(None) | Err(_)), "{next:?}");
}

#[tokio::test]
async fn another_broker_epoch_uses_another_connection() {
    let (port, _tasks) = server().await;
    let peers = Peers::new(identity(2));
    assert_eq!(ask(&peers, port, "epoch").await, Ok("1".into()));
    let to = any_at(port);
    let hangs =
        peers.ask(to, Lane::Control, Subject::Raft, "wait".into(), Duration::from_millis(300));
    let (hung, asked) = tokio::join!(hangs, async {
        tokio::task::yield_now().await;
        peers.set_broker_epoch(BrokerEpoch(2));
        ask(&peers, port, "epoch").await
    });
    assert_eq!(asked, Ok("2".into()));
    let Err(CallError::NoAnswer(why)) = hung else { panic!("{hung:?}") };
    assert!(why.contains("within"), "what is under way stays so: {why}");
}

#[tokio::test]
async fn a_port_where_nobody_listens_is_told_from_one_that_cannot_be_reached() {
    let (port, tasks) = server().await;
    let peers = Peers::new(identity(2));
    assert!(!peers.is_refused("127.0.0.1", port).await);
    tasks.stop(Duration::ZERO).await;
    while TcpStream::connect(("127.0.0.1", port)).await.is_ok() {}
    assert!(peers.is_refused("127.0.0.1", port).await);
    assert!(!peers.is_refused("no.such.host.invalid", port).await);
}

#[tokio::test]
async fn answers_wait_for_each_other_up_to_a_bound() {
    let epoch = Epoch(1);
    let refusal = Refusal::Busy;
    let answer = AnswerMessage {
        partition: TopicPartition::default(),
        answer: AppendAnswer::Refused { epoch, stream: 1, refusal },
    };
    let back = ReplySender::default();
    let give = || {
        for _ in 0..100 {
            back.answer(answer);
        }
    };
    let mut bytes = 0;
    for _ in 0..3 {
        give();
        tokio::time::timeout(SOON, back.filled()).await.unwrap();
        let taken = back.take().unwrap();
        assert_eq!(decode_answers(&taken), Ok(vec![answer; 100]));
        assert_eq!(back.take(), Some(Bytes::new()));
        bytes = taken.len();
    }
    for _ in 0..REPLY_BYTES_MAX / bytes {
        give();
    }
    assert!(back.take().is_some_and(|taken| taken.len() <= REPLY_BYTES_MAX));
    for _ in 0..=REPLY_BYTES_MAX / bytes {
        give();
    }
    tokio::time::timeout(SOON, back.filled()).await.unwrap();
    assert_eq!(back.take(), None, "the connection ends");
    give();
    assert_eq!(back.take(), None);
}

const NAME: &str = "first.test";
const HERE: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

async fn ask_by_name(peers: &Peers, port: u16, node: i32, lane: Lane) -> Result<(), CallError> {
    let expected = Some(identity(node).storage);
    let to = Recipient { host: NAME, port, storage: expected };
    peers.ask(to, lane, Subject::Raft, "x".into(), SOON).await.map(drop)
}

#[tokio::test]
async fn the_address_that_last_worked_is_dialled_when_the_name_fails_hangs_or_leads_elsewhere() {
    let (port, _tasks) = server().await;
    let silent = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let failure = Err(Arc::new(io::Error::other("no DNS server")));
    for found in [Some(failure), None, Some(Ok(vec![silent.local_addr().unwrap()]))] {
        let peers = Peers::new(identity(2));
        let name = peers.routes.pretend(NAME, port, Some(Ok(vec![SocketAddr::new(HERE, port)])));
        ask_by_name(&peers, port, 1, Lane::Control).await.unwrap();
        name.send_replace(found);
        ask_by_name(&peers, port, 1, Lane::Copy).await.unwrap();
        assert!(peers.greet(NAME, port).await.is_err(), "a greeting has no fallback");
    }
}

#[tokio::test]
async fn a_broker_is_dialled_where_it_connects_from_also_by_an_attempt_in_progress() {
    let (port, _tasks) = server().await;
    let peers = Peers::new(identity(2));
    let _hangs = peers.routes.pretend(NAME, port, None);
    let connects = async {
        tokio::time::sleep(Duration::from_millis(200)).await;
        peers.routes.accepted(&identity(1), Lane::Copy, HERE);
    };
    let (asked, ()) = tokio::join!(ask_by_name(&peers, port, 1, Lane::Control), connects);
    assert_eq!(asked, Ok(()));
}

#[tokio::test]
async fn a_fallback_that_leads_to_another_broker_is_not_used() {
    let (port, _tasks) = server().await;
    let peers = Peers::new(identity(2));
    let failure = Err(Arc::new(io::Error::other("no DNS server")));
    let _fails = peers.routes.pretend(NAME, port, Some(failure));
    peers.routes.accepted(&identity(3), Lane::Copy, HERE);
    let why = ask_by_name(&peers, port, 3, Lane::Control).await.unwrap_err().to_string();
    assert!(why.contains("no DNS server"), "{why}");
}

#[tokio::test]
async fn a_process_is_not_gone_because_its_name_leads_to_a_closed_port() {
    let (port, _tasks) = server().await;
    let closed = TcpListener::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap();
    let peers = Peers::new(identity(2));
    let name = peers.routes.pretend(NAME, port, Some(Ok(vec![SocketAddr::new(HERE, port)])));
    ask_by_name(&peers, port, 1, Lane::Control).await.unwrap();
    name.send_replace(Some(Ok(vec![closed])));
    assert!(!peers.is_refused(NAME, port).await);
}
