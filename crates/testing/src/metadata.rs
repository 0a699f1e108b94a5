//! Metadata of a small cluster, made by the commands that make it in a real one.

use uuid::Uuid;
use walrus_metadata::{
    Address, Addresses, Command, ConfigResource, Coverage, FeatureLevel, Leader, Metadata,
    NewTopic, Placement, Reason, Register, Reply, Roll, SealedAt, SetConfigs, features::CONFIG,
};
use walrus_replication::{ReplicaId, write_quorum};
use walrus_types::{
    BrokerEpoch, ClusterId, NodeId, Offset, PartitionIndex, SegmentId, StorageId, TimestampMs,
    TopicId, TopicPartition,
};

/// The cluster.
pub const CLUSTER: ClusterId = ClusterId(Uuid::from_u128(0xC1));
/// When everything happens.
pub const NOW: TimestampMs = TimestampMs(1_700_000_000_000);
const TOPIC: TopicId = TopicId(Uuid::from_u128(0x70));

/// Applies a command as the next entry of the log.
pub fn apply(metadata: &mut Metadata, command: &Command) -> Reply {
    metadata.apply(metadata.applied() + 1, command)
}

/// A node with its disk.
pub fn member(node: i32) -> ReplicaId {
    let storage = StorageId(Uuid::from_u128(node.unsigned_abs().into()));
    ReplicaId { node: NodeId(node), storage }
}

/// A node begins that life.
pub fn register(node: i32, broker_epoch: u64) -> Command {
    let port = u16::try_from(node).unwrap();
    let door = || Address { host: format!("host-{node}"), port };
    Command::Register(Register {
        node: NodeId(node),
        storage: member(node).storage,
        broker_epoch: BrokerEpoch(broker_epoch),
        cluster: CLUSTER,
        rack: None,
        addresses: Addresses { client: door(), peer: door(), admin: door() },
        at: NOW,
    })
}

/// A life of a node ends.
pub fn fence(node: i32, broker_epoch: u64) -> Command {
    let node = NodeId(node);
    let broker_epoch = BrokerEpoch(broker_epoch);
    Command::Fence(walrus_metadata::Fence { node, broker_epoch, at: NOW })
}

/// A partition of the topic that [`cluster`] has.
pub fn partition(index: i32) -> TopicPartition {
    TopicPartition { topic: TOPIC, partition: PartitionIndex(index) }
}

/// Registered nodes 1 to `nodes`, and a topic with that number of partitions on the first
/// three of them. Node 1 leads all.
pub fn cluster(nodes: i32, partitions: usize) -> Metadata {
    let mut metadata = Metadata::default();
    for node in 1..=nodes {
        let reply = apply(&mut metadata, &register(node, 1));
        assert!(matches!(reply, Reply::Registered(Ok(_))), "{reply:?}");
    }
    if partitions > 0 {
        add_topic(&mut metadata, TOPIC, &(1..=nodes.min(3)).collect::<Vec<_>>(), partitions);
    }
    metadata
}

/// Registered nodes, each in the rack that its letter names; `-` is no rack.
pub fn in_racks(racks: &str) -> Metadata {
    let mut metadata = Metadata::default();
    for (node, rack) in (1..).zip(racks.chars()) {
        let Command::Register(plain) = register(node, 1) else { unreachable!("it registers") };
        let rack = (rack != '-').then(|| rack.to_string());
        apply(&mut metadata, &Command::Register(Register { rack, ..plain }));
    }
    metadata
}

/// Finishes the upgrade to the newest feature level.
pub fn upgrade(metadata: &mut Metadata) {
    let level = (CONFIG.to_owned(), Some(FeatureLevel::NEWEST.to_string()));
    let changes = SetConfigs { resource: ConfigResource::Cluster, changes: vec![level] };
    apply(metadata, &Command::SetConfigs(vec![changes]));
}

/// One more topic; the first of `members` leads all its partitions, in its present life.
pub fn add_topic(metadata: &mut Metadata, id: TopicId, members: &[i32], partitions: usize) {
    let first = NodeId(members[0]);
    let broker_epoch = metadata.node(first).unwrap().broker_epoch;
    let placement = Placement {
        leader: Leader { node: first, broker_epoch },
        replicas: members.iter().map(|node| member(*node)).collect(),
        write_quorum: u8::try_from(write_quorum(members.len(), 1)).unwrap(),
    };
    let topic = NewTopic {
        id,
        name: format!("t-{}", id.0.simple()),
        replicas_target: u8::try_from(members.len()).unwrap(),
        partitions: vec![placement; partitions],
        configs: vec![],
        at: NOW,
    };
    let reply = apply(metadata, &Command::CreateTopics(vec![topic]));
    assert!(matches!(&reply, Reply::TopicsCreated(each) if each[0].is_ok()), "{reply:?}");
}

/// The open segment of a partition.
pub fn segment(metadata: &Metadata, index: i32) -> SegmentId {
    let key = metadata.partition(partition(index)).unwrap().open().key;
    key.of(partition(index))
}

/// Seals the open segment of each partition with ten records, all on `holders`; what follows is on
/// `next`.
pub fn seal(metadata: &mut Metadata, holders: &[i32], next: &[i32]) {
    let rolls = metadata.partitions().map(|(partition, chain)| {
        let open = chain.open();
        Roll {
            partition,
            expected: open.key.epoch,
            sealed: SealedAt {
                end: Offset(open.key.base.0 + 10),
                bytes: 100,
                max_timestamp: TimestampMs(1),
            },
            coverage: if holders.len() >= usize::from(open.write_quorum) {
                Coverage::Quorum
            } else {
                Coverage::Narrow(holders.iter().map(|node| member(*node)).collect())
            },
            next: Placement {
                leader: open.leader,
                replicas: next.iter().map(|node| member(*node)).collect(),
                write_quorum: u8::try_from(next.len() / 2 + 1).unwrap(),
            },
            reason: Reason::Bytes,
            at: NOW,
        }
    });
    let rolls: Vec<Roll> = rolls.collect();
    let reply = apply(metadata, &Command::Roll(rolls));
    let Reply::Rolled(each) = reply else { panic!("{reply:?}") };
    assert!(each.iter().all(Result::is_ok), "{each:?}");
}
