//! Batches of new records. They are filled record by record, and compressed and numbered when they
//! are sent.

use std::io::{self, Write as _};

use bytes::Bytes;
use walrus_types::{
    ProducerEpoch, ProducerId, Sequence, TimestampMs,
    batch::{self, BatchHeader, Codec},
};
use walrus_wire::records::{NewRecord, encode_record};

/// A batch that can still take records.
#[derive(Debug, Default)]
pub(super) struct Filling {
    body: Vec<u8>,
    count: i32,
    first: TimestampMs,
    newest: TimestampMs,
}

/// A batch that is complete.
#[derive(Debug)]
pub(super) struct Full {
    header: BatchHeader,
    body: Vec<u8>,
}

impl Filling {
    /// The size of the batch.
    pub(super) const fn bytes(&self) -> usize {
        self.body.len()
    }

    pub(super) fn push(&mut self, record: &NewRecord<'_>) {
        if self.count == 0 {
            self.first = record.timestamp;
            self.newest = record.timestamp;
        }
        let since = record.timestamp.0.saturating_sub(self.first.0);
        encode_record(&mut self.body, self.count, since, record);
        self.count += 1;
        self.newest = self.newest.max(record.timestamp);
    }

    /// Completes the batch. `None` if it is empty.
    pub(super) fn close(&mut self, codec: Codec) -> io::Result<Option<Full>> {
        if self.count == 0 {
            return Ok(None);
        }
        let Self { body, count, first, newest } = std::mem::take(self);
        // The next one will be about as large.
        self.body.reserve(body.len());
        let header = BatchHeader {
            attributes: attributes(codec),
            base_timestamp: first,
            max_timestamp: newest,
            ..batch::plain_header(count)
        };
        Ok(Some(Full { header, body: compress(codec, body)? }))
    }
}

impl Full {
    pub(super) const fn count(&self) -> i32 {
        self.header.record_count
    }

    /// How many bytes it takes.
    pub(super) const fn bytes(&self) -> usize {
        self.body.len() + batch::HEADER_BYTES
    }

    /// The bytes of the batch, with the producer id, epoch and sequence.
    pub(super) fn numbered(&self, (id, epoch): (i64, i16), sequence: i32) -> Bytes {
        let header = BatchHeader {
            producer_id: ProducerId(id),
            producer_epoch: ProducerEpoch(epoch),
            base_sequence: Sequence(sequence),
            ..self.header
        };
        batch::build(&header, &self.body).into()
    }
}

const fn attributes(codec: Codec) -> i16 {
    match codec {
        Codec::None => 0,
        Codec::Gzip => 1,
        Codec::Snappy => 2,
        Codec::Lz4 => 3,
        Codec::Zstd => 4,
    }
}

fn compress(codec: Codec, plain: Vec<u8>) -> io::Result<Vec<u8>> {
    match codec {
        Codec::None => Ok(plain),
        Codec::Gzip => {
            let room = Vec::with_capacity(plain.len() / 2);
            let mut encoder = flate2::write::GzEncoder::new(room, flate2::Compression::default());
            encoder.write_all(&plain)?;
            encoder.finish()
        }
        Codec::Snappy => snap::raw::Encoder::new().compress_vec(&plain).map_err(io::Error::other),
        Codec::Lz4 => {
            let mut encoder = lz4_flex::frame::FrameEncoder::new(Vec::new());
            encoder.write_all(&plain)?;
            encoder.finish().map_err(io::Error::other)
        }
        Codec::Zstd => Err(io::Error::other("this client does not compress with zstd")),
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::batch::check;
    use walrus_wire::records::Records;

    use super::*;

    #[test]
    fn a_batch_round_trips_with_every_codec() {
        for codec in [Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4] {
            let mut filling = Filling::default();
            assert!(filling.close(codec).unwrap().is_none(), "an empty batch is not sent");
            for at in [5_i64, 9, 7] {
                let headers = [("h", Some(&b"1"[..]))];
                let record = NewRecord {
                    timestamp: TimestampMs(at),
                    key: Some(b"k"),
                    value: Some(b"value value value"),
                    headers: &headers,
                };
                filling.push(&record);
            }
            let full = filling.close(codec).unwrap().unwrap();
            assert_eq!((full.count(), filling.bytes()), (3, 0));
            let sent = full.numbered((77, 2), 40);
            let header = check(&sent).unwrap();
            assert_eq!((header.codec(), header.max_timestamp), (Ok(codec), TimestampMs(9)));
            assert_eq!((header.producer_id, header.base_sequence), (ProducerId(77), Sequence(40)));
            let records = Records::decode(&sent, 1000).unwrap();
            let times: Vec<i64> =
                records.iter().map(|record| record.unwrap().timestamp.0).collect();
            assert_eq!(times, [5, 9, 7], "{codec:?}");
        }
    }
}
