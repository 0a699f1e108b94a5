//! What producers have written, and how it is read.

use std::collections::BTreeMap;

use walrus_types::{
    Offset, ProducerId, TimestampMs,
    batch::{self, BatchHeader, Codec, HEADER_BYTES},
    chance::Chance,
    marker::{self, Ending, Marker, Producer},
};
use walrus_wire::records::{NewRecord, Records, build_batch_in, deflate};

const CODECS: [Codec; 5] = [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Entry {
    pub(crate) key: Vec<u8>,
    pub(crate) value: Option<Vec<u8>>,
    timestamp: TimestampMs,
    headers: usize,
}

/// The twin: every record that was written and not aborted.
#[derive(Debug, Default)]
pub(crate) struct Log {
    pub(crate) end: Offset,
    pub(crate) records: BTreeMap<Offset, Entry>,
    /// The offsets of the records of each open transaction.
    open: BTreeMap<i64, Vec<Offset>>,
    /// Producer, first offset and marker.
    pub(crate) aborted: Vec<(ProducerId, Offset, Offset)>,
    pub(crate) markers: Markers,
}

/// The producer of each marker and the outcome of its transaction, by the marker's offset.
pub(crate) type Markers = BTreeMap<Offset, (ProducerId, Ending)>;

pub(crate) fn markers(bytes: &[u8]) -> Markers {
    let mut markers = Markers::new();
    for parsed in batch::batches(bytes) {
        let header = batch::check_crc(parsed.unwrap().1).unwrap();
        if let Some(marker) = header.marker {
            markers.insert(header.base_offset, (header.producer_id, marker.ending));
        }
    }
    markers
}

/// The records of batches that follow each other from `base` on, and their end.
pub(crate) fn entries(bytes: &[u8], base: Offset) -> (Vec<(Offset, Entry, bool)>, Offset) {
    let mut all = Vec::new();
    let mut end = base;
    for parsed in batch::batches(bytes) {
        let (header, batch) = parsed.unwrap();
        assert_eq!(header.base_offset, std::mem::replace(&mut end, header.end()), "a gap");
        if header.is_control() || header.record_count == 0 {
            continue;
        }
        for record in &Records::decode(batch, 1 << 20).unwrap() {
            let record = record.unwrap();
            let key = record.key.unwrap().to_vec();
            let value = record.value.map(<[u8]>::to_vec);
            let entry = Entry {
                key,
                value,
                timestamp: record.timestamp,
                headers: record.headers().count(),
            };
            all.push((record.offset, entry, header.is_transactional()));
        }
        assert_eq!(all.last().unwrap().0.plus(1), end, "a batch goes on after its last record");
    }
    (all, end)
}

impl Log {
    pub(crate) fn last_stable(&self) -> Offset {
        self.open.values().map(|offsets| offsets[0]).min().unwrap_or(self.end)
    }

    /// Writes a batch with some of `keys` keys.
    pub(crate) fn write(&mut self, chance: &mut Chance, keys: u64, now: TimestampMs) -> Vec<u8> {
        let producer = chance.one_in(3).then(|| i64::try_from(chance.below(2)).unwrap());
        let count = if chance.one_in(20) { 150 } else { chance.between(1, 6) };
        let pair = |_| {
            let value = chance.draw().to_string().repeat(1 + chance.index(3));
            (chance.below(keys).to_string(), (!chance.one_in(4)).then_some(value), chance.below(50))
        };
        let pairs: Vec<_> = (0..count).map(pair).collect();
        let records = pairs.iter().map(|(key, value, age)| NewRecord {
            timestamp: TimestampMs(now.0 - i64::try_from(*age).unwrap()),
            key: Some(key.as_bytes()),
            value: value.as_ref().map(String::as_bytes),
            headers: if *age < 9 { &[("h", None)] } else { &[] },
        });
        let plain =
            build_batch_in(&records.collect::<Vec<_>>(), producer.map(|id| Producer::new(id, 0)));
        let header = BatchHeader::parse(&plain).unwrap();
        let codec = chance.index(CODECS.len());
        let attributes = header.attributes | i16::try_from(codec).unwrap();
        let header = BatchHeader { base_offset: self.end, attributes, ..header };
        let bytes = batch::build(&header, &deflate(CODECS[codec], plain[HEADER_BYTES..].to_vec()));
        let (written, end) = entries(&bytes, self.end);
        if let Some(id) = producer {
            self.open.entry(id).or_default().extend(written.iter().map(|(offset, ..)| *offset));
        }
        self.records.extend(written.into_iter().map(|(offset, entry, _)| (offset, entry)));
        self.end = end;
        bytes
    }

    /// Ends the open transaction of a producer, if it has one, and returns the marker.
    pub(crate) fn end(&mut self, producer: i64, ending: Ending) -> Vec<u8> {
        let Some(offsets) = self.open.remove(&producer) else { return Vec::new() };
        self.markers.insert(self.end, (ProducerId(producer), ending));
        if ending == Ending::Abort {
            self.aborted.push((ProducerId(producer), offsets[0], self.end));
            self.records.retain(|offset, _| !offsets.contains(offset));
        }
        let bytes = marker::build(
            Producer::new(producer, 0),
            Marker { ending, coordinator_epoch: 0 },
            TimestampMs(1),
        );
        let header = BatchHeader { base_offset: self.end, ..BatchHeader::parse(&bytes).unwrap() };
        self.end = header.end();
        batch::build(&header, &bytes[HEADER_BYTES..])
    }
}
