//! Follows the batch headers of one partition, so that no record is counted twice or left out.

use std::ops::Range;

use anyhow::{Result, ensure};
use walrus_types::Offset;
use walrus_types::batch::{self, BatchError};

use crate::consume::Read;

/// How far a partition has been read.
#[derive(Debug)]
pub(super) struct Position {
    start: Offset,
    next: Offset,
    end: Offset,
}

impl Position {
    /// At the start of `stored`. It ends after `records` of them, or after all.
    pub(super) fn new(stored: Range<Offset>, records: Option<u32>) -> Result<Self> {
        let Range { start, mut end } = stored;
        ensure!(Offset::ZERO <= start && start <= end, "it has the offsets {start} to {end}");
        if let Some(records) = records {
            let there = end.since(start);
            ensure!(u64::from(records) <= there, "it has only {there} records (--records-each)");
            end = start.plus(i64::from(records));
        }
        Ok(Self { start, next: start, end })
    }

    pub(super) fn next_offset(&self) -> Offset {
        self.next
    }

    pub(super) fn is_at_end(&self) -> bool {
        self.next >= self.end
    }

    /// Adds the batches of one response to `read`.
    ///
    /// # Errors
    /// A header is invalid, or the offsets are not contiguous. So a compacted topic cannot be read.
    pub(super) fn advance(&mut self, batches: &[u8], read: &mut Read) -> Result<()> {
        for parsed in batch::batches(batches) {
            if self.is_at_end() {
                break;
            }
            let header = match parsed {
                Ok((header, _)) => header,
                // Kafka cuts the last batch at the limit of the request. The next one gets it whole.
                Err(BatchError::Truncated { .. }) => break,
                Err(why) => return Err(why.into()),
            };
            let base = header.base_offset;
            let end = header.end();
            // After DeleteRecords, the log starts in the middle of its first batch.
            let holds_start = self.next == self.start && (base..end).contains(&self.start);
            ensure!(
                base == self.next || holds_start,
                "offsets are not contiguous: a batch begins at {base} instead of {}",
                self.next
            );
            let count = header.record_count;
            ensure!(
                count > 0 && base.plus(i64::from(count)) == end,
                "offsets are not contiguous: the batch from {base} to {end} has {count} records"
            );
            if !header.is_control() {
                read.records += end.since(self.next);
            }
            read.bytes += header.batch_bytes as u64;
            self.next = end;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::batch::BatchHeader;

    use super::*;

    const BATCH_BYTES: u64 = 100;

    fn header(base: i64, records: i32) -> BatchHeader {
        BatchHeader { base_offset: Offset(base), ..batch::plain_header(records) }
    }

    fn encoded(headers: &[BatchHeader]) -> Vec<u8> {
        let records = [0; 100 - batch::HEADER_BYTES];
        headers.iter().flat_map(|header| batch::build(header, &records)).collect()
    }

    /// The records, the bytes and the next offset after one response.
    fn after(stored: Range<i64>, batches: &[u8]) -> Result<(u64, u64, i64)> {
        let mut position = Position::new(Offset(stored.start)..Offset(stored.end), None)?;
        let mut read = Read::default();
        position.advance(batches, &mut read)?;
        Ok((read.records, read.bytes, position.next_offset().0))
    }

    #[test]
    fn a_batch_that_is_cut_off_is_not_counted() -> Result<()> {
        let batches = encoded(&[header(0, 3), header(3, 2)]);
        assert_eq!(after(0..5, &batches)?, (5, 2 * BATCH_BYTES, 5));
        for length in 100..batches.len() {
            assert_eq!(after(0..5, &batches[..length])?, (3, BATCH_BYTES, 3), "{length}");
        }
        Ok(())
    }

    #[test]
    fn only_records_between_the_start_and_the_end_are_counted() -> Result<()> {
        let marker = BatchHeader { attributes: batch::CONTROL, ..header(3, 1) };
        let batches = encoded(&[header(0, 3), marker, header(4, 2), header(6, 2)]);
        assert_eq!(after(1..6, &batches)?, (4, 3 * BATCH_BYTES, 6));
        Ok(())
    }

    #[test]
    fn offsets_that_are_not_contiguous_are_an_error() {
        let compacted = BatchHeader { record_count: 1, ..header(3, 2) };
        for second in [header(4, 2), header(2, 2), header(0, 5), header(3, 0), compacted] {
            assert!(after(0..9, &encoded(&[header(0, 3), second])).is_err(), "{second:?}");
        }
        assert!(after(0..9, &encoded(&[header(1, 3)])).is_err());
        assert!(after(0..9, &[0; 100]).is_err());
    }

    #[test]
    fn a_partition_must_have_the_records_that_are_asked_for() -> Result<()> {
        assert!(Position::new(Offset(2)..Offset(5), Some(4)).is_err());
        let mut position = Position::new(Offset(2)..Offset(9), Some(3))?;
        let mut read = Read::default();
        position.advance(&encoded(&[header(2, 2), header(4, 2), header(6, 3)]), &mut read)?;
        assert!(position.is_at_end());
        assert_eq!(read.records, 4);
        Ok(())
    }
}
