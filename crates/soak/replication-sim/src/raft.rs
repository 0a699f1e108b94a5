//! Raft as one list of commands on which all nodes agree. Proposals are applied late, twice or
//! never, responses are lost, and each node has applied a part of the list. The commands are
//! applied by the real `Metadata::apply`.

use std::collections::BTreeMap;

use uuid::Uuid;
use walrus_controller::seal::UnsealedSegment;
use walrus_metadata::{
    Address, Addresses, Assignment, Command, Leader, Metadata, NewTopic, Placement, Register, Reply,
};
use walrus_replication::{OpenSegment, ReplicaId, Writer, write_quorum};
use walrus_types::{
    BrokerEpoch, ClusterId, Epoch, NodeId, Offset, PartitionIndex, SegmentId, StorageId,
    TimestampMs, TopicId, TopicPartition,
};

/// A segment: the index of its partition in the cluster's list, and its leader epoch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Seg {
    pub(crate) part: usize,
    pub(crate) epoch: Epoch,
}

impl Seg {
    pub(crate) fn next(self) -> Self {
        Self { epoch: self.epoch.next(), ..self }
    }

    /// All segments of a partition.
    pub(crate) fn all(part: usize) -> std::ops::RangeInclusive<Self> {
        Self { part, epoch: Epoch(0) }..=Self { part, epoch: Epoch(i32::MAX) }
    }
}

/// A topic that exists from the start.
#[derive(Debug, Clone)]
pub(crate) struct FirstTopic {
    pub(crate) name: String,
    pub(crate) partitions: usize,
    pub(crate) target: usize,
    pub(crate) min_insync: usize,
}

/// A segment as the Roll that opened it described it, and its end.
#[derive(Debug, Clone)]
pub(crate) struct Record {
    pub(crate) part: usize,
    partition: TopicPartition,
    /// The number of commands after which a node knows the segment.
    opened_by: usize,
    pub(crate) open: OpenSegment,
    pub(crate) writer: Writer,
    pub(crate) end: Option<Offset>,
    /// The replicas that must have it: all, or those that a narrow seal names.
    pub(crate) holders: Vec<ReplicaId>,
}

impl Record {
    /// The number of replicas that have to respond for a forced seal.
    pub(crate) fn fences_needed(&self) -> usize {
        self.open.replicas.len() - self.open.write_quorum + 1
    }

    pub(crate) fn id(&self) -> SegmentId {
        SegmentId::original(self.partition, self.open.base, self.open.epoch)
    }

    pub(crate) fn seg(&self) -> Seg {
        Seg { part: self.part, epoch: self.open.epoch }
    }
}

/// A partition and its segments by leader epoch, without gaps.
#[derive(Debug)]
pub(crate) struct Chain {
    pub(crate) id: TopicPartition,
    pub(crate) topic: usize,
    pub(crate) target: usize,
    pub(crate) min_insync: usize,
    pub(crate) records: Vec<Record>,
}

impl Chain {
    pub(crate) fn open(&self) -> &Record {
        self.records.last().unwrap()
    }
}

#[derive(Debug)]
pub(crate) struct Raft {
    /// The metadata after each command, beginning with the empty one.
    states: Vec<Metadata>,
    /// The segment that each command sealed.
    sealed: Vec<Option<Seg>>,
    pub(crate) chains: Vec<Chain>,
}

impl Raft {
    /// Creates a cluster of these nodes. The first leaders of the partitions are spread over them.
    pub(crate) fn new(nodes: &[(ReplicaId, Option<String>)], topics: &[FirstTopic]) -> Self {
        let mut raft =
            Self { states: vec![Metadata::default()], sealed: Vec::new(), chains: Vec::new() };
        for (node, rack) in nodes {
            let reply = raft.apply(&register(*node, rack.clone(), BrokerEpoch(1)));
            assert!(matches!(reply, Reply::Registered(Ok(_))), "{reply:?}");
        }
        let nodes: Vec<ReplicaId> = nodes.iter().map(|(node, _)| *node).collect();
        for (topic, first) in topics.iter().enumerate() {
            raft.create(&nodes, topic, first);
        }
        raft
    }

    fn create(&mut self, nodes: &[ReplicaId], topic: usize, first: &FirstTopic) {
        let FirstTopic { name, partitions, target, min_insync } = first;
        let id = TopicId(Uuid::from_u128(1 + u128::try_from(topic).unwrap()));
        let before = self.chains.len();
        let place = |partition: usize| {
            let all = nodes.iter().copied().cycle().skip((before + partition) % nodes.len());
            let members: Vec<ReplicaId> = all.take((*target).min(nodes.len())).collect();
            let w = write_quorum(members.len(), *min_insync);
            Placement {
                leader: Leader { node: members[0].node, broker_epoch: BrokerEpoch(1) },
                replicas: members,
                write_quorum: u8::try_from(w).unwrap(),
            }
        };
        let new = NewTopic {
            id,
            name: name.as_str().into(),
            replicas_target: u8::try_from(*target).unwrap(),
            partitions: (0..*partitions).map(place).collect(),
            configs: Vec::new(),
            at: TimestampMs(0),
        };
        let reply = self.apply(&Command::CreateTopics(vec![new]));
        assert!(matches!(&reply, Reply::TopicsCreated(each) if each[0].is_ok()), "{reply:?}");
        for partition in 0..*partitions {
            let partition = PartitionIndex(i32::try_from(partition).unwrap());
            self.chains.push(Chain {
                id: TopicPartition { topic: id, partition },
                topic,
                target: *target,
                min_insync: *min_insync,
                records: Vec::new(),
            });
            self.note_open(self.chains.len() - 1);
        }
    }

    /// The number of applied commands.
    pub(crate) fn len(&self) -> usize {
        self.sealed.len()
    }

    /// The metadata after `applied` commands.
    pub(crate) fn at(&self, applied: usize) -> &Metadata {
        &self.states[applied]
    }

    pub(crate) fn newest(&self) -> &Metadata {
        self.at(self.len())
    }

    /// The segment that the command with this index sealed.
    pub(crate) fn sealed_by(&self, at: usize) -> Option<Seg> {
        self.sealed[at]
    }

    pub(crate) fn apply(&mut self, command: &Command) -> Reply {
        let mut next = self.newest().clone();
        let index = u64::try_from(self.len()).unwrap() + 1;
        let reply = next.apply(index, command);
        let rolled = match &reply {
            Reply::Rolled(each) => each.iter().any(Result::is_ok),
            _ => false,
        };
        self.states.push(next);
        self.sealed.push(None);
        if rolled {
            let Command::Roll(rolls) = command else { unreachable!("a Roll was answered") };
            let part = self.part_of(rolls[0].partition).unwrap();
            let last = self.chains[part].records.last_mut().unwrap();
            last.end = Some(rolls[0].sealed.end);
            if let Some(holders) = rolls[0].coverage.holders() {
                last.holders = holders.to_vec();
            }
            *self.sealed.last_mut().unwrap() = Some(last.seg());
            self.note_open(part);
        }
        reply
    }

    fn note_open(&mut self, part: usize) {
        let partition = self.chains[part].id;
        let open = self.newest().partition(partition).unwrap().open();
        let members = open.replicas.to_vec();
        let record = Record {
            part,
            partition,
            opened_by: self.len(),
            writer: Writer { node: open.leader.node, broker_epoch: open.leader.broker_epoch },
            end: None,
            holders: members.clone(),
            open: OpenSegment {
                epoch: open.key.epoch,
                base: open.key.base,
                replicas: members,
                write_quorum: usize::from(open.write_quorum),
            },
        };
        self.chains[part].records.push(record);
    }

    pub(crate) fn part_of(&self, partition: TopicPartition) -> Option<usize> {
        self.chains.iter().position(|chain| chain.id == partition)
    }

    /// # Panics
    /// When the segment is in no partition of this cluster.
    pub(crate) fn seg(&self, id: &SegmentId) -> Seg {
        Seg { part: self.part_of(id.partition).unwrap(), epoch: id.epoch }
    }

    pub(crate) fn record(&self, seg: Seg) -> Option<&Record> {
        let records = &self.chains[seg.part].records;
        let first = records[0].open.epoch;
        records.get(usize::try_from(seg.epoch.0 - first.0).ok()?)
    }

    /// The assignment of a partition.
    pub(crate) fn assignment(&self, part: usize) -> Option<&Assignment> {
        let partition = self.newest().partition(self.chains[part].id)?;
        partition.assignment().map(|assignment| &**assignment)
    }

    pub(crate) fn open(&self, part: usize) -> &Record {
        self.chains[part].open()
    }

    /// The number of a partition's segments that a node knows after `applied` commands.
    pub(crate) fn known(&self, part: usize, applied: usize) -> usize {
        let records = &self.chains[part].records;
        records.partition_point(|record| record.opened_by <= applied).max(1)
    }

    /// The open segment of each partition, as a node knows it after `applied` commands.
    pub(crate) fn opened(&self, applied: usize) -> impl Iterator<Item = &Record> {
        let chains = self.chains.iter().enumerate();
        chains.map(move |(part, chain)| &chain.records[self.known(part, applied) - 1])
    }

    /// The segments of a leader that a node knows to be sealed.
    pub(crate) fn sealed_of(
        &self,
        applied: usize,
        writer: Writer,
    ) -> impl Iterator<Item = &Record> {
        let sealed =
            self.chains.iter().enumerate().flat_map(move |(part, chain)| {
                chain.records[..self.known(part, applied) - 1].iter()
            });
        sealed.filter(move |record| record.writer == writer)
    }

    /// The open segments of each leader that may not lead any more.
    pub(crate) fn orphans(&self, applied: usize) -> BTreeMap<Writer, Vec<UnsealedSegment>> {
        let mut orphans: BTreeMap<Writer, Vec<UnsealedSegment>> = BTreeMap::new();
        for record in self.opened(applied) {
            if !self.may_lead(applied, record.writer) {
                orphans.entry(record.writer).or_default().push(UnsealedSegment {
                    id: record.id(),
                    replicas: record.open.replicas.clone(),
                    write_quorum: record.open.write_quorum,
                    hotness: 0,
                });
            }
        }
        orphans
    }

    pub(crate) fn may_lead(&self, applied: usize, writer: Writer) -> bool {
        let Writer { node, broker_epoch } = writer;
        self.at(applied).may_lead(Leader { node, broker_epoch })
    }
}

pub(crate) fn register(
    member: ReplicaId,
    rack: Option<String>,
    broker_epoch: BrokerEpoch,
) -> Command {
    let door = |port| Address { host: member.node.to_string(), port };
    Command::Register(Register {
        node: member.node,
        storage: member.storage,
        broker_epoch,
        cluster: ClusterId(Uuid::from_u128(7)),
        rack,
        addresses: Addresses { client: door(9091), peer: door(6001), admin: door(7071) },
        at: TimestampMs(0),
    })
}

pub(crate) fn storage(number: u64) -> StorageId {
    StorageId(Uuid::from_u128(u128::from(number)))
}

pub(crate) fn node_id(number: usize) -> NodeId {
    NodeId(i32::try_from(number).unwrap())
}
