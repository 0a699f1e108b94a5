//! A partition of another cluster, with transactions, both kinds of compaction, and lost tails.

use std::collections::BTreeMap;

use walrus_types::{
    Offset, ProducerEpoch, ProducerId, Sequence, TimestampMs,
    batch::{self, BatchHeader, TRANSACTIONAL},
    chance::Chance,
    marker::{self, Ending, Marker},
};
use walrus_wire::records::{NewRecord, deflate, encode_record};

/// Key and value. No two records have the same value.
pub(crate) type Record = (u8, u64);

#[derive(Debug, Clone)]
pub(crate) struct Batch {
    pub header: BatchHeader,
    pub records: Vec<(Offset, Record)>,
    /// `None` while its transaction is open.
    pub ending: Option<Ending>,
}

#[derive(Debug, Default)]
pub(crate) struct Source {
    pub log: Vec<Batch>,
    /// All that was committed, also if compaction has removed it.
    pub committed: BTreeMap<Offset, Record>,
}

impl Batch {
    pub(crate) fn bytes(&self) -> Vec<u8> {
        let header = BatchHeader {
            record_count: i32::try_from(self.records.len()).expect("few"),
            ..self.header
        };
        if let Some(marker) = header.marker {
            let mut bytes = marker::build(header.producer(), marker, header.max_timestamp);
            batch::set_place(&mut bytes, header.base_offset, header.epoch);
            return bytes;
        }
        let mut bytes = Vec::new();
        for (offset, (key, value)) in &self.records {
            let record = NewRecord {
                key: Some(&[*key]),
                value: Some(&value.to_be_bytes()),
                ..NewRecord::default()
            };
            encode_record(
                &mut bytes,
                i32::try_from(offset.since(header.base_offset)).expect("few"),
                0,
                &record,
            );
        }
        batch::build(&header, &deflate(header.codec().expect("a known one"), bytes))
    }
}

impl Source {
    pub(crate) fn end(&self) -> Offset {
        self.log.last().map_or(Offset::ZERO, |batch| batch.header.end())
    }

    /// Producer 0 has no transactions.
    pub(crate) fn write(&mut self, producer: i64, chance: &mut Chance) {
        let count = [1, 2, 3][chance.index(3)];
        let codec = [0, 1, 2, 3, 4][chance.index(5)];
        let header = BatchHeader {
            base_offset: self.end(),
            attributes: codec | if producer > 0 { TRANSACTIONAL } else { 0 },
            producer_id: ProducerId(producer),
            producer_epoch: ProducerEpoch(0),
            base_sequence: Sequence(0),
            ..batch::plain_header(count)
        };
        let records: Vec<_> = (0..count)
            .map(|at| {
                (
                    header.base_offset.plus(at.into()),
                    (chance.below(6).to_le_bytes()[0], chance.draw()),
                )
            })
            .collect();
        if producer == 0 {
            self.committed.extend(records.iter().copied());
        }
        self.log.push(Batch { header, records, ending: (producer == 0).then_some(Ending::Commit) });
    }

    pub(crate) fn end_transaction(&mut self, producer: i64, ending: Ending, chance: &mut Chance) {
        for batch in &mut self.log {
            if batch.header.producer_id.0 != producer || batch.ending.is_some() {
                continue;
            }
            batch.ending = Some(ending);
            if ending == Ending::Commit {
                self.committed.extend(batch.records.iter().copied());
            }
        }
        let at = TimestampMs(chance.below(1 << 40).cast_signed());
        let bytes = marker::build(
            marker::Producer::new(producer, 0),
            Marker { ending, coordinator_epoch: 0 },
            at,
        );
        let header = BatchHeader {
            base_offset: self.end(),
            ..BatchHeader::parse(&bytes).expect("a marker")
        };
        self.log.push(Batch { header, records: Vec::new(), ending: Some(ending) });
    }

    /// Cleans what is before the first open transaction: as Walrus does after
    /// `delete.retention.ms` if it `joins`, else as Kafka.
    pub(crate) fn compact(&mut self, joins: bool) {
        let count = self.log.iter().take_while(|batch| batch.ending.is_some()).count();
        let mut old: Vec<Batch> = self.log.drain(..count).collect();
        let Some(end) = old.last().map(|batch| batch.header.end()) else { return };
        let newest: BTreeMap<u8, Offset> =
            self.committed.range(..end).map(|(at, (key, _))| (*key, *at)).collect();
        let mut has_records = BTreeMap::new();
        for batch in &mut old {
            batch.records.retain(|(at, (key, _))| newest.get(key) == Some(at));
            *has_records.entry(batch.header.producer_id).or_default() |= !batch.records.is_empty();
            if batch.header.is_control()
                && has_records.remove(&batch.header.producer_id) == Some(false)
            {
                batch.header.marker = None;
            }
        }
        if joins {
            let header =
                BatchHeader { base_timestamp: TimestampMs(0), ..batch::filler(Offset::ZERO..end) };
            old = vec![Batch {
                header,
                records: old.into_iter().flat_map(|batch| batch.records).collect(),
                ending: Some(Ending::Commit),
            }];
        }
        old.retain(|batch| {
            !batch.records.is_empty() || batch.header.marker.is_some() || batch.header.end() == end
        });
        self.log.splice(..0, old);
    }

    /// Cleans a log without open transactions as the first run of Walrus does.
    pub(crate) fn compact_and_keep_markers(&mut self) {
        let newest: BTreeMap<u8, Offset> =
            self.committed.iter().map(|(at, (key, _))| (*key, *at)).collect();
        for batch in self.log.iter_mut().filter(|batch| !batch.header.is_control()) {
            batch.records.retain(|(at, (key, _))| newest.get(key) == Some(at));
            let BatchHeader { base_offset, last_offset_delta, .. } = batch.header;
            batch.header = BatchHeader { base_offset, last_offset_delta, ..batch::plain_header(1) };
        }
        self.log.retain(|batch| batch.header.is_control() || !batch.records.is_empty());
    }

    /// Loses the batches after the last marker, as in an unclean election. Returns the new end.
    pub(crate) fn lose_tail(&mut self) -> Offset {
        while self.log.pop_if(|batch| !batch.header.is_control()).is_some() {}
        self.committed.split_off(&self.end());
        self.end()
    }

    /// Some batches, and the start of one more.
    pub(crate) fn fetch(&self, from: Offset, count: usize) -> Vec<u8> {
        let mut later = self.log.iter().filter(|batch| batch.header.end() > from).map(Batch::bytes);
        let whole: Vec<u8> = later.by_ref().take(count).flatten().collect();
        whole.into_iter().chain(later.flatten().take(30)).collect()
    }
}
