//! Gives each batch of a request bytes that its leader can write offsets into.
//!
//! Batches stay where they have arrived, and the hot tail and the followers' queues share the large ones
//! there. The whole buffer then stays in memory as long as one of them does. So a batch is copied here if
//! it has too small a part of the buffer, unless the store will copy it anyway.

use std::ops::Range;

use bytes::{Buf as _, Bytes, BytesMut};
use walrus_types::limits::{SHARED_BATCH_BYTES_MIN, keeps_too_much};

/// The frame of a request.
pub(super) struct Buffer {
    /// The part of the frame from `at` on.
    rest: BytesMut,
    at: usize,
    /// The memory that the frame takes.
    capacity: usize,
    /// Most of that is not used by batches.
    is_sparse: bool,
}

/// The position of `batch` in `frame`.
///
/// # Panics
/// When it is not a slice of the frame.
pub(super) fn place_in(frame: &[u8], batch: &[u8]) -> Range<usize> {
    let start = batch.as_ptr().addr().wrapping_sub(frame.as_ptr().addr());
    let is_inside = start <= frame.len() && batch.len() <= frame.len() - start;
    assert!(is_inside, "the decoder returns the batches as slices of the frame");
    start..start + batch.len()
}

impl Buffer {
    /// `batch_bytes` is the size of all batches that will be taken.
    pub(super) fn of(frame: Bytes, batch_bytes: usize) -> Self {
        // This copies the frame if it shares its buffer with the next request.
        let rest = BytesMut::from(frame);
        let capacity = rest.capacity();
        Self { rest, at: 0, capacity, is_sparse: capacity > 2 * batch_bytes }
    }

    /// The batch at `place`, which must lie behind those that were taken before.
    pub(super) fn take(&mut self, place: Range<usize>) -> BytesMut {
        self.rest.advance(place.start - self.at);
        self.at = place.end;
        let batch = self.rest.split_to(place.len());
        let is_wasteful = self.is_sparse && batch.len() >= SHARED_BATCH_BYTES_MIN;
        if is_wasteful || keeps_too_much(batch.len(), self.capacity) {
            return BytesMut::from(&batch[..]);
        }
        batch
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GAP: usize = 10;

    fn frame(bytes: usize) -> Bytes {
        (0..=250).cycle().take(bytes).collect::<Vec<u8>>().into()
    }

    /// Takes batches of these lengths, and returns for each whether it has stayed in the frame.
    fn kept(frame: Bytes, lengths: &[usize]) -> Vec<bool> {
        let content = frame.to_vec();
        let start = frame.as_ptr().addr();
        let mut buffer = Buffer::of(frame, lengths.iter().sum());
        let mut kept = Vec::new();
        let mut at = GAP;
        for length in lengths {
            let batch = buffer.take(at..at + length);
            assert_eq!(batch, content[at..at + length]);
            kept.push(batch.as_ptr().addr() == start + at);
            at += length + GAP;
        }
        kept
    }

    #[test]
    fn the_batches_of_a_producer_with_default_settings_stay_where_they_have_arrived() {
        assert_eq!(kept(frame(96_000), &[15_500; 6]), [true; 6]);
    }

    #[test]
    fn a_batch_that_would_keep_much_more_than_itself_in_memory_is_copied() {
        assert_eq!(kept(frame(200_000), &[90_000, 20_000, 80_000]), [true, false, true]);
        assert_eq!(kept(frame(200_000), &[90_000]), [false], "the others were rejected");
    }

    #[test]
    fn small_batches_are_not_copied_twice() {
        assert_eq!(kept(frame(200_000), &[5_000, 5_000]), [true, true]);
    }

    #[test]
    fn a_frame_that_has_another_user_is_not_written_to() {
        let shared = frame(96_000);
        assert_eq!(kept(shared.clone(), &[90_000]), [false]);
        drop(shared);
    }

    #[test]
    fn the_place_of_a_slice_is_its_position_in_the_frame() {
        let frame = frame(100);
        assert_eq!(place_in(&frame, &frame.slice(30..100)), 30..100);
    }
}
