//! The way back to a plain Kafka, which assigns offsets itself and takes no gaps.
//!
//! Committed records are produced again, outside of any transaction. Each other offset gets an abort
//! marker, which no consumer sees.

use walrus_metadata::link::Stop;
use walrus_types::{
    Offset, ProducerEpoch, ProducerId, Sequence,
    batch::{self, BatchHeader, HEADER_BYTES},
};

use crate::records::{self, whole_batches};

/// Writes all that goes back. No cluster gives out this id.
pub const PRODUCER_ID: ProducerId = ProducerId((1 << 53) - 1);
/// The attributes that name the codec.
const CODEC: i16 = 7;
/// Deltas and length of a record grow by at most this within a batch.
const DELTA_BYTES_MAX: usize = 16;

/// Records with successive offsets.
#[derive(Debug)]
pub struct Run {
    pub header: BatchHeader,
    records: Vec<u8>,
}

impl Run {
    /// With base offset 0, as Kafka requires.
    pub fn into_batch(self, producer_epoch: ProducerEpoch, base_sequence: Sequence) -> Vec<u8> {
        records::build(
            &BatchHeader {
                base_offset: Offset::ZERO,
                producer_epoch,
                base_sequence,
                ..self.header
            },
            self.records,
        )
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
    let mut alone = Vec::new();
    for batch in whole_batches(batches, from) {
        let batch @ (of, _) = batch?;
        if of.is_control() || is_aborted(&of) {
            continue;
        }
        records::visit(batch, from, |record| {
            alone.clear();
            record.encode(&mut alone, 0, 0);
            let fits = |run: &Run| {
                run.header.end() == record.offset
                    && HEADER_BYTES + run.records.len() + alone.len() + DELTA_BYTES_MAX <= bytes_max
            };
            if !runs.last().is_some_and(fits) {
                let header = BatchHeader {
                    attributes: of.attributes & CODEC,
                    base_timestamp: record.timestamp,
                    producer_id: PRODUCER_ID,
                    ..batch::filler(record.offset..record.offset.plus(1))
                };
                runs.push(Run { header, records: Vec::new() });
            }
            let run = runs.last_mut().expect("one was just begun");
            records::push(&mut run.header, &mut run.records, record);
        })?;
    }
    Ok(runs)
}
