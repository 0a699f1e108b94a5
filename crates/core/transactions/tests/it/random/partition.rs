//! A partition with its leader and a `read_committed` consumer.

use std::collections::{BTreeMap, BTreeSet};

use walrus_replication::{
    Accepted, Acks, AppendRefusal, Limits, OpenSegment, PartitionLeader, Permit, ProducerTable,
    ReplicaId, RollLimits, Transactions,
};
use walrus_transactions::TransactionError;
use walrus_types::{
    Epoch, NodeId, Offset, ProducerId, Sequence, StorageId, TimestampMs, UptimeMs,
    batch::{BatchHeader, TRANSACTIONAL, plain_header},
    marker::{self, Ending},
};

use super::message::{Batch, Message, Order, Parked, Value};

#[derive(Debug)]
pub(crate) struct Partition {
    leader: PartitionLeader,
    /// One entry for each offset. Markers have no value.
    pub(crate) log: Vec<(BatchHeader, Option<Value>)>,
    /// The offsets and the transactions of the sealed segments.
    sealed: Vec<(Offset, Offset, Transactions)>,
    base: Offset,
    /// Responses that wait for the high watermark.
    held: Vec<(Offset, Message)>,
    stable: Offset,
    position: Offset,
    /// What the consumer has got, with the offsets.
    pub(crate) read: Vec<(Offset, Value)>,
}

fn lead(epoch: i32, table: ProducerTable) -> PartitionLeader {
    let me = ReplicaId { node: NodeId(1), storage: StorageId::default() };
    let segment =
        OpenSegment { epoch: Epoch(epoch), base: table.end(), replicas: vec![me], write_quorum: 1 };
    let roll =
        RollLimits { bytes: 1 << 40, entries: 1 << 40, age_ms: 1 << 40, interval_ms: 1, burst: 1 };
    PartitionLeader::open(
        me,
        &segment,
        Offset::ZERO,
        table,
        Limits { min_insync: 1, roll },
        UptimeMs(0),
    )
}

fn index(offset: Offset) -> usize {
    usize::try_from(offset.0).unwrap()
}

impl Partition {
    pub(crate) fn new() -> Self {
        Self {
            leader: lead(0, ProducerTable::default()),
            log: Vec::new(),
            sealed: Vec::new(),
            base: Offset::ZERO,
            held: Vec::new(),
            stable: Offset::ZERO,
            position: Offset::ZERO,
            read: Vec::new(),
        }
    }

    pub(crate) fn epoch(&self) -> i32 {
        self.leader.epoch().0
    }

    /// Seals the segment with `kept` of its uncommitted batches. The next leader gets the table.
    pub(crate) fn move_on(&mut self, kept: i64) {
        let cursors = self.leader.cursors();
        let end = cursors.high_watermark().plus(kept).min(cursors.log_end());
        let mut table = self.leader.producers().clone();
        table.undo_from(end);
        table.all_committed();
        let table = ProducerTable::decode(&table.encode()).unwrap();
        self.log.truncate(index(end));
        let mut replayed = ProducerTable::default();
        self.log.iter().for_each(|(header, _)| replayed.appended(header));
        let known = table.transactions();
        let replayed = replayed.transactions();
        assert_eq!(
            (known.open(), known.last_markers()),
            (replayed.open(), replayed.last_markers())
        );
        self.sealed.push((self.base, end, known.clone()));
        self.leader = lead(self.epoch() + 1, table);
        self.base = end;
        self.held = Vec::new();
    }

    /// Commits everything, and returns the responses that waited.
    pub(crate) fn commit(&mut self) -> Vec<Message> {
        let _advance = self.leader.flushed(self.leader.epoch(), self.leader.cursors().log_end());
        self.held.drain(..).map(|(_, message)| message).collect()
    }

    fn append(
        &mut self,
        header: BatchHeader,
        value: Option<Value>,
        response: Message,
    ) -> Result<(), AppendRefusal> {
        match self.leader.append(&header, Acks::All, UptimeMs(0))? {
            Accepted::Fresh { base, end } => {
                self.log.push((BatchHeader { base_offset: base, ..header }, value));
                self.held.push((end, response));
            }
            Accepted::Duplicate { end, .. } => self.held.push((end, response)),
            other => panic!("{other:?}"),
        }
        Ok(())
    }

    pub(crate) fn produce(&mut self, batch: Batch) -> Vec<Message> {
        if self.leader.producers().transactions().is_open(batch.producer) {
            return self.append_batch(batch);
        }
        let asked_at = self.leader.cursors().log_end();
        vec![Message::Confirm(Parked { batch, leader_epoch: self.epoch(), asked_at })]
    }

    pub(crate) fn confirmed(
        &mut self,
        parked: Parked,
        serial: Result<i64, TransactionError>,
    ) -> Vec<Message> {
        let Parked { batch, leader_epoch, asked_at } = parked;
        let is_here = leader_epoch == self.epoch();
        match serial {
            Ok(serial)
                if is_here
                    && self.leader.permit(Permit {
                        producer: batch.producer,
                        serial,
                        asked_at,
                    }) =>
            {
                self.append_batch(batch)
            }
            other => {
                vec![Message::Response(batch.from, other.and(Err(TransactionError::Concurrent)))]
            }
        }
    }

    fn append_batch(&mut self, batch: Batch) -> Vec<Message> {
        let header = BatchHeader {
            attributes: TRANSACTIONAL,
            producer_id: batch.producer.id,
            producer_epoch: batch.producer.epoch,
            base_sequence: Sequence(batch.sequence),
            ..plain_header(1)
        };
        let appended =
            self.append(header, Some(batch.value), Message::Response(batch.from, Ok(None)));
        let refused = Message::Response(batch.from, Err(TransactionError::NotInTransaction));
        appended.err().map(|_| refused).into_iter().collect()
    }

    pub(crate) fn mark(&mut self, order: Order) -> Vec<Message> {
        if order.leader_epoch < self.epoch() {
            return Vec::new();
        }
        let header =
            BatchHeader::parse(&marker::build(order.producer, order.marker, TimestampMs(1)))
                .unwrap();
        let is_late = self.leader.is_late_marker(order.producer.id, order.serial);
        // A marker that is refused has a newer one before it.
        let is_done = is_late || self.append(header, None, Message::Marked(order)).is_err();
        if is_done { vec![Message::Marked(order)] } else { Vec::new() }
    }

    /// Fetches up to `most` offsets of one segment, and drops aborted records as Kafka's clients do.
    /// Returns whether the consumer is at the log end.
    pub(crate) fn fetch(&mut self, most: i64) -> bool {
        let stable = self.leader.producers().last_stable();
        let from = self.position;
        assert!(
            stable >= std::mem::replace(&mut self.stable, stable),
            "the last stable offset fell"
        );
        let open = (self.base, stable, self.leader.producers().transactions());
        let sealed = self.sealed.iter().map(|(base, end, of)| (*base, *end, of));
        let segments: Vec<_> = sealed.filter(|(_, end, _)| *end > from).chain([open]).collect();
        let to = from.plus(most).min(stable).min(segments[0].1);
        let lists = segments
            .iter()
            .flat_map(|(base, _, of)| of.aborted_between(from.max(*base), to).unwrap());
        let mut listed: BTreeMap<Offset, ProducerId> =
            lists.map(|aborted| (aborted.first, aborted.producer)).collect();
        let mut aborted = BTreeSet::new();
        for (header, value) in &self.log[index(from)..index(to)] {
            for (_, producer) in listed.extract_if(..=header.base_offset, |_, _| true) {
                aborted.insert(producer);
            }
            if header.marker.is_some_and(|marker| marker.ending == Ending::Abort) {
                aborted.remove(&header.producer_id);
            }
            if let Some(value) = value
                && !aborted.contains(&header.producer_id)
            {
                self.read.push((header.base_offset, *value));
            }
        }
        self.position = to;
        index(to) == self.log.len()
    }

    /// A new consumer begins at the start. Returns what the last one has got.
    pub(crate) fn read_again(&mut self) -> Vec<(Offset, Value)> {
        self.position = Offset::ZERO;
        std::mem::take(&mut self.read)
    }

    /// The coordinator epochs of each producer's markers never fall.
    pub(crate) fn check_markers(&self) {
        let mut newest = BTreeMap::new();
        for (header, _) in &self.log {
            if let Some(marker) = header.marker {
                let before = newest.insert(header.producer_id, marker.coordinator_epoch);
                assert!(
                    before <= Some(marker.coordinator_epoch),
                    "an old coordinator wrote {header:?}"
                );
            }
        }
    }
}
