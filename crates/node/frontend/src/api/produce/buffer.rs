//! Gives each batch of a request bytes that its leader can write offsets into.
//!
//! Large batches stay where they have arrived, and the hot tail and the followers' queues share them
//! there. The whole buffer then stays in memory as long as one of them does, so small ones are copied.

use std::ops::Range;

use bytes::{Buf as _, Bytes, BytesMut};
use walrus_types::limits::SHARED_BATCH_BYTES_MIN;

/// A batch keeps at most this many times its own size in memory. It does so only if the other
/// batches of its request are rejected by their partitions, or leave the hot tail earlier.
const KEPT_TIMES_MAX: usize = 8;

/// The frame of a request.
pub(super) enum Buffer {
    /// Nobody else refers to the frame. `rest` is its part from `at` on.
    Own { rest: BytesMut, at: usize, kept_bytes_min: usize },
    /// All batches are copied.
    Shared(Bytes),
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
        if batch_bytes < SHARED_BATCH_BYTES_MIN {
            return Self::Shared(frame);
        }
        match frame.try_into_mut() {
            Ok(own) if own.capacity() <= 2 * batch_bytes => {
                let kept_bytes_min =
                    SHARED_BATCH_BYTES_MIN.max(own.capacity().div_ceil(KEPT_TIMES_MAX));
                Self::Own { rest: own, at: 0, kept_bytes_min }
            }
            Ok(mostly_unused) => Self::Shared(mostly_unused.freeze()),
            Err(shared) => Self::Shared(shared),
        }
    }

    /// The batch at `place`, which must lie behind those that were taken before.
    pub(super) fn take(&mut self, place: Range<usize>) -> BytesMut {
        match self {
            Self::Shared(frame) => BytesMut::from(&frame[place]),
            Self::Own { rest, at, kept_bytes_min } => {
                rest.advance(place.start - *at);
                *at = place.end;
                let batch = rest.split_to(place.len());
                if batch.len() >= *kept_bytes_min { batch } else { BytesMut::from(&batch[..]) }
            }
        }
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
        assert_eq!(kept(frame(12_000), &[5_000, 5_000]), [false, false]);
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
