//! A leader with three connections to its follower.

use super::*;

const CONNECTIONS: usize = 3;
/// Enough for every connection to have several.
const PARTITIONS: Range<i32> = 0..12;

fn message_of(index: i32, number: i64) -> AppendMessage {
    let mut message = message(number, number.to_string());
    message.partition.partition = PartitionIndex(index);
    message
}

async fn all_are_connected(leader: &mut Leader) {
    let mut changes = Vec::new();
    for _ in 0..CONNECTIONS {
        changes.push(leader.change().await);
    }
    for connection in 0..CONNECTIONS {
        assert!(changes.contains(&Heard::Connected(identity(MEMBER), connection)), "{changes:?}");
    }
}

/// A leader, and the follower's ends of its connections in the order in which they were accepted.
async fn connect_to(listener: &TcpListener) -> (Leader, Vec<(PeerReader, WriteHalf)>) {
    let follower = peer(listener.local_addr().unwrap().port());
    let mut leader = Leader::with_connections(vec![follower], CONNECTIONS);
    let mut ends = Vec::new();
    for _ in 0..CONNECTIONS {
        ends.push(soon(mute(listener)).await);
    }
    all_are_connected(&mut leader).await;
    (leader, ends)
}

async fn receive(reader: &mut PeerReader) -> AppendMessage {
    let frame = soon(reader.next()).await.unwrap().unwrap();
    let mut first = None;
    let keep_first = |message| first = first.take().or(Some(message));
    joined::decode(&identity(LEADER), Subject::Appends, frame.body, keep_first).unwrap();
    first.unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_messages_of_each_partition_arrive_in_order() {
    const EACH: i64 = 500;
    let mut node = Node::start(0, 1).await;
    let mut leader = Leader::with_connections(vec![peer(node.port)], CONNECTIONS);
    all_are_connected(&mut leader).await;
    for number in 0..EACH {
        for index in PARTITIONS {
            assert!(leader.streams.push(member(), message_of(index, number)));
        }
    }
    let mut arrived: BTreeMap<i32, Vec<i64>> = BTreeMap::new();
    for _ in 0..EACH {
        for _ in PARTITIONS {
            let AppendMessage { partition, append, .. } = node.pushed().await;
            arrived.entry(partition.partition.0).or_default().push(append.prev_end.0);
        }
    }
    for index in PARTITIONS {
        assert_eq!(arrived[&index], Vec::from_iter(0..EACH), "partition {index}");
    }
}

#[tokio::test]
async fn a_lost_connection_stops_only_its_partitions_and_they_resume_on_the_next() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (mut leader, mut ends) = connect_to(&listener).await;
    drop(ends.pop());
    let Heard::Disconnected(_, lost) = leader.change().await else { panic!("nothing was lost") };
    let mut stopped = Vec::new();
    for index in PARTITIONS {
        let message = message_of(index, 0);
        let is_stopped = leader.streams.connection_of(message.partition) == lost;
        assert_eq!(
            leader.streams.push(member(), message.clone()),
            !is_stopped,
            "partition {index}"
        );
        if is_stopped {
            stopped.push(message);
        }
    }
    assert!(!stopped.is_empty());
    for (reader, _half) in &mut ends {
        assert!(!stopped.contains(&receive(reader).await));
    }

    let (mut reader, _half) = soon(mute(&listener)).await;
    assert_eq!(leader.change().await, Heard::Connected(identity(MEMBER), lost));
    for message in stopped {
        assert!(leader.streams.push(member(), message.clone()));
        assert_eq!(receive(&mut reader).await, message);
    }
    leader.hears_nothing().await;
}

#[tokio::test]
async fn a_broker_that_has_closed_some_connections_is_named_once_before_their_tasks_run() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (leader, mut ends) = connect_to(&listener).await;
    assert_eq!(leader.streams.closed(), []);
    ends.truncate(1);
    // This blocks the runtime's only thread, so the tasks cannot notice the end.
    std::thread::sleep(A_WHILE);
    assert_eq!(leader.streams.closed(), [NodeId(MEMBER)]);
}

#[tokio::test]
async fn all_connections_end_when_their_broker_leaves_and_open_when_it_joins_again() {
    let node = Node::start(0, 0).await;
    let mut leader = Leader::with_connections(vec![peer(node.port)], CONNECTIONS);
    all_are_connected(&mut leader).await;
    leader.streams.set_peers(vec![]);
    for _ in 0..CONNECTIONS {
        assert!(matches!(leader.change().await, Heard::Disconnected(..)));
    }
    leader.hears_nothing().await;
    assert!(leader.streams.streams.read().is_empty());
    leader.streams.set_peers(vec![peer(node.port)]);
    all_are_connected(&mut leader).await;
}
