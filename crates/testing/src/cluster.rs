//! A small cluster's metadata, for the tests of handlers.

use uuid::Uuid;
use walrus_metadata::{
    Address, Addresses, Command, ConfigResource, Coverage, FeatureLevel, Leader, Metadata,
    NewTopic, Placement, Reason, Register, ReplicaId, Reply, Roll, SealedAt, SetConfigs,
    features::CONFIG,
};
use walrus_types::{
    BrokerEpoch, ClusterId, NodeId, Offset, PartitionIndex, StorageId, TimestampMs, TopicId,
    TopicPartition,
};

/// Node 1 and some topics.
#[derive(Debug)]
pub struct TestCluster {
    pub metadata: Metadata,
}

impl TestCluster {
    /// Topics, each with its number of partitions.
    pub fn with_topics(topics: &[(&str, usize)]) -> Self {
        let mut world = Self { metadata: Metadata::default() };
        world.register(1);
        for (number, (name, partitions)) in (10..).zip(topics) {
            let new = NewTopic {
                id: TopicId(Uuid::from_u128(number)),
                name: (*name).to_owned(),
                replicas_target: 3,
                partitions: vec![placement(); *partitions],
                configs: Vec::new(),
                at: TimestampMs(0),
            };
            let reply = world.apply(&Command::CreateTopics(vec![new]));
            assert!(matches!(&reply, Reply::TopicsCreated(all) if all[0].is_ok()), "{reply:?}");
        }
        world
    }

    /// The same cluster with its upgrade to the newest feature level finished.
    pub fn upgraded(mut self) -> Self {
        let level = (CONFIG.to_owned(), Some(FeatureLevel::NEWEST.to_string()));
        let changes = SetConfigs { resource: ConfigResource::Cluster, changes: vec![level] };
        self.apply(&Command::SetConfigs(vec![changes]));
        self
    }

    /// Registers a node.
    pub fn register(&mut self, number: u8) {
        let door = |port| Address { host: "host".into(), port };
        let reply = self.apply(&Command::Register(Register {
            node: NodeId(number.into()),
            storage: StorageId(Uuid::from_u128(number.into())),
            broker_epoch: BrokerEpoch(1),
            cluster: ClusterId(Uuid::from_u128(2)),
            rack: None,
            addresses: Addresses { client: door(9091), peer: door(6001), admin: door(7071) },
            at: TimestampMs(0),
        }));
        assert!(matches!(&reply, Reply::Registered(Ok(_))), "{reply:?}");
    }

    pub fn apply(&mut self, command: &Command) -> Reply {
        self.metadata.apply(self.metadata.applied() + 1, command)
    }

    /// Partition 0 of a topic.
    pub fn partition(&self, topic: &str) -> TopicPartition {
        let topic = self.metadata.topic_named(topic).expect("the test created it").id;
        TopicPartition { topic, partition: PartitionIndex(0) }
    }

    /// Seals the open segment of partition 0 at `end`, with the greatest timestamp `max_timestamp`.
    pub fn roll(&mut self, topic: &str, end: i64, max_timestamp: i64) {
        let partition = self.partition(topic);
        let open = self.metadata.partition(partition).expect("it is there").open().key;
        let empty = open.base.0 == end;
        let reply = self.apply(&Command::Roll(vec![Roll {
            partition,
            expected: open.epoch,
            sealed: SealedAt {
                end: Offset(end),
                bytes: u64::from(!empty),
                max_timestamp: TimestampMs(if empty { -1 } else { max_timestamp }),
            },
            coverage: Coverage::Quorum,
            next: placement(),
            reason: Reason::Operator,
            at: TimestampMs(0),
        }]));
        assert!(matches!(&reply, Reply::Rolled(all) if all[0].is_ok()), "{reply:?}");
    }
}

/// One replica, on node 1.
pub fn placement() -> Placement {
    let node = NodeId(1);
    let replica = ReplicaId { node, storage: StorageId(Uuid::from_u128(1)) };
    let leader = Leader { node, broker_epoch: BrokerEpoch(1) };
    Placement { leader, replicas: vec![replica], write_quorum: 1 }
}
