//! A mirror of one partition: the real metadata and leader, and a log in memory.

use std::collections::BTreeMap;

use walrus_metadata::{
    Chain, Command, LinkChange, LinkRefusal, Metadata, NewMirror, NewTopic, PartitionStep, Reply,
    TopicStep, link::Stage,
};
use walrus_replication::{
    Limits, OpenSegment, PartitionLeader, ProducerTable, RollLimits, WrittenBy,
};
use walrus_testing::cluster::{TestCluster, placement};
use walrus_types::{
    Epoch, Offset, TimestampMs, TopicId, UptimeMs,
    batch::{self, BatchHeader},
};
use walrus_wire::records::Records;

use crate::source::Record;

pub(crate) const SOURCE_EPOCH: Epoch = Epoch(4);
pub(crate) const NOW: UptimeMs = UptimeMs(0);

pub(crate) struct Mirror {
    pub cluster: TestCluster,
    pub log: Vec<u8>,
}

impl Mirror {
    /// In a cluster that has given out producer ids before.
    pub(crate) fn new() -> Self {
        let mut mirror =
            Self { cluster: TestCluster::with_topics(&[]).upgraded(), log: Vec::new() };
        mirror.cluster.apply(&Command::ProducerIds);
        let topic = NewTopic {
            id: TopicId::default(),
            name: "t".into(),
            replicas_target: 1,
            partitions: vec![placement()],
            configs: Vec::new(),
            at: TimestampMs(0),
        };
        let new = NewMirror {
            topic,
            has: 0,
            starts: vec![(Offset::ZERO, SOURCE_EPOCH)],
            source_drops_markers: true,
        };
        for change in
            [LinkChange::Set { settings: BTreeMap::new(), random: 7 }, LinkChange::Mirror(new)]
        {
            assert_eq!(mirror.change(change), Ok(()));
        }
        mirror
    }

    /// Each change goes through the bytes of a command and of a snapshot.
    pub(crate) fn change(&mut self, change: LinkChange) -> Result<(), LinkRefusal> {
        let command = Command::decode(&Command::Link("l".into(), Box::new(change)).encode())
            .expect("a command");
        let Reply::LinkChanged(result) = self.cluster.apply(&command) else {
            panic!("another reply")
        };
        assert_eq!(
            Metadata::decode(&self.cluster.metadata.encode()).as_ref(),
            Ok(&self.cluster.metadata)
        );
        result
    }

    pub(crate) fn step(&mut self, step: PartitionStep) -> Result<(), LinkRefusal> {
        self.change(LinkChange::Partition(
            self.cluster.partition("t"),
            self.chain().open().key.epoch,
            step,
        ))
    }

    /// Sets the stage of the topic, and announces the switch at the end of the log.
    pub(crate) fn begin_switch(&mut self, step: TopicStep, stage: Stage) {
        assert_eq!(self.change(LinkChange::Topics(vec!["t".into()], step)), Ok(()));
        assert_eq!(self.step(PartitionStep::Switch(stage, self.end())), Ok(()));
    }

    pub(crate) fn roll(&mut self) {
        self.cluster.roll("t", self.end().0, 1);
    }

    pub(crate) fn rewind(&mut self, diverged: Offset) {
        assert_eq!(
            self.step(PartitionStep::Rewind { diverged, from: diverged, at: TimestampMs(1) }),
            Ok(())
        );
        let base = self.chain().open().key.base;
        let kept = self.batches().map(|(header, _)| header).filter(|header| header.end() <= base);
        let kept_bytes = kept.map(|header| header.batch_bytes).sum();
        self.log.truncate(kept_bytes);
        assert!(self.end() == base && base <= diverged);
    }

    pub(crate) fn chain(&self) -> &Chain {
        self.cluster.metadata.partition(self.cluster.partition("t")).expect("it was created")
    }

    pub(crate) fn batches(&self) -> impl Iterator<Item = (BatchHeader, &[u8])> {
        batch::batches(&self.log).map(|batch| batch.expect("whole batches"))
    }

    pub(crate) fn end(&self) -> Offset {
        self.batches().last().map_or(Offset::ZERO, |(header, _)| header.end())
    }

    pub(crate) fn table(&self) -> ProducerTable {
        let mut table = ProducerTable::default();
        self.batches().for_each(|(header, _)| table.appended(&header));
        table.all_committed();
        ProducerTable::decode(&table.encode()).expect("a state that can be read again")
    }

    /// A leader that has just taken over: it knows only the log and the metadata.
    pub(crate) fn leader(&self) -> PartitionLeader {
        let segment = OpenSegment {
            epoch: self.chain().open().key.epoch,
            base: self.end(),
            replicas: placement().replicas,
            write_quorum: 1,
        };
        let roll =
            RollLimits { bytes: 1 << 30, entries: 1 << 30, age_ms: 1, interval_ms: 0, burst: 1 };
        let mut leader = PartitionLeader::open(
            segment.replicas[0],
            &segment,
            Offset::ZERO,
            self.table(),
            Limits { min_insync: 1, roll },
            NOW,
        );
        let shared_ids = self.cluster.metadata.links().shared_ids;
        leader.set_written_by(
            self.chain()
                .link_cut()
                .map_or(WrittenBy::Link, |cut| WrittenBy::ClientsAfter { cut, shared_ids }),
        );
        if !self.chain().is_mirror() {
            leader.set_divided_before(self.chain().divided_before());
        }
        leader
    }

    pub(crate) fn is_aborted(&self) -> impl Fn(&BatchHeader) -> bool {
        let all = self
            .table()
            .transactions()
            .aborted_between(Offset::ZERO, self.end())
            .expect("all are known");
        move |batch| {
            all.iter().any(|aborted| {
                aborted.producer == batch.producer_id
                    && (aborted.first..aborted.marker).contains(&batch.base_offset)
            })
        }
    }

    /// What a consumer with `read_committed` gets.
    pub(crate) fn committed(&self) -> BTreeMap<Offset, Record> {
        let stable = self.table().last_stable();
        let is_aborted = self.is_aborted();
        self.batches()
            .filter(|(header, _)| {
                header.end() <= stable && !header.is_control() && !is_aborted(header)
            })
            .flat_map(|(_, bytes)| records(bytes))
            .collect()
    }
}

pub(crate) fn records(batch: &[u8]) -> Vec<(Offset, Record)> {
    let records = Records::decode(batch, 1 << 20).expect("a batch");
    let mut decoded = Vec::new();
    for record in &records {
        let record = record.expect("a record");
        let key = record.key.expect("a key")[0];
        let value = record.value.expect("a value").try_into().expect("eight bytes");
        decoded.push((record.offset, (key, u64::from_be_bytes(value))));
    }
    decoded
}
