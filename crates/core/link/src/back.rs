//! Builds the batches that go back to a plain Kafka, which assigns offsets itself and leaves no gaps.
//!
//! Committed records are produced again, outside of any transaction. Each other offset gets an abort
//! marker, which no consumer sees.

use walrus_metadata::link::Stop;
use walrus_types::{
    Offset, ProducerEpoch, ProducerId, Sequence,
    batch::{self, BatchHeader, HEADER_BYTES},
};
use walrus_wire::records::Record;

use crate::records::{self, whole_batches};

/// The producer of everything that goes back. No cluster gives out this id.
pub const PRODUCER_ID: ProducerId = ProducerId((1 << 53) - 1);
/// The bits of the attributes that name the codec.
const CODEC: i16 = 7;
/// A record grows by at most this when it gets its deltas and its length within a batch.
const DELTA_BYTES_MAX: usize = 16;

/// Records with successive offsets, which go to the source as one batch.
///
/// Invariant: each offset of the header has a record.
#[derive(Debug)]
pub struct Run {
    /// The header has the offsets that the source must assign.
    pub header: BatchHeader,
    records: Vec<u8>,
}

impl Run {
    /// An empty run for `first`, a record of the batch `origin`, whose codec it takes.
    fn starting_at(first: &Record<'_>, origin: &BatchHeader) -> Self {
        let header = BatchHeader {
            attributes: origin.attributes & CODEC,
            base_timestamp: first.timestamp,
            producer_id: PRODUCER_ID,
            ..batch::filler(first.offset..first.offset.plus(1))
        };
        Self { header, records: Vec::new() }
    }

    /// Whether the record at `offset` is the next one, and keeps the batch within `bytes_max`.
    fn can_take(&self, offset: Offset, record_bytes: usize, bytes_max: usize) -> bool {
        let bytes = HEADER_BYTES + self.records.len() + record_bytes + DELTA_BYTES_MAX;
        self.header.end() == offset && bytes <= bytes_max
    }

    /// The batch to produce. Its base offset is 0, as Kafka requires.
    pub fn into_batch(self, producer_epoch: ProducerEpoch, base_sequence: Sequence) -> Vec<u8> {
        self.check();
        let header =
            BatchHeader { base_offset: Offset::ZERO, producer_epoch, base_sequence, ..self.header };
        records::build(&header, self.records)
    }

    /// A gap would give every later record another offset at the source, which cannot be undone.
    fn check(&self) {
        let BatchHeader { base_offset, record_count, last_offset_delta, .. } = self.header;
        assert_eq!(record_count - 1, last_offset_delta, "the run at {base_offset} has a gap");
    }
}

/// The committed records of `batches` from an offset on. Only a run of one record is larger than
/// `bytes_max`.
///
/// # Errors
/// A batch cannot be decoded.
pub fn runs(
    batches: &[u8],
    from: Offset,
    is_aborted: impl Fn(&BatchHeader) -> bool,
    bytes_max: usize,
) -> Result<Vec<Run>, Stop> {
    let mut runs = Vec::<Run>::new();
    let mut encoded = Vec::new();
    for batch in whole_batches(batches, from) {
        let (header, bytes) = batch?;
        if header.is_control() || is_aborted(&header) {
            continue;
        }
        records::visit((header, bytes), from, |record| {
            encoded.clear();
            record.encode(&mut encoded, 0, 0);
            let fits = |run: &Run| run.can_take(record.offset, encoded.len(), bytes_max);
            if !runs.last().is_some_and(fits) {
                runs.push(Run::starting_at(record, &header));
            }
            let run = runs.last_mut().expect("a run was begun for the first record");
            records::push(&mut run.header, &mut run.records, record);
        })?;
    }
    Ok(runs)
}
