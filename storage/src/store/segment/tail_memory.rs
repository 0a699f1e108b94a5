//! The memory of the small batches in a segment's hot tail.
//!
//! A small batch arrives in a buffer with the batches of other partitions, and would keep all of it in
//! memory. So it is copied, behind the previous batch of its segment. The batches of a segment leave the
//! tail in their order, so one allocation can serve several of them.

use bytes::{Bytes, BytesMut};
use walrus_types::limits::SHARED_BATCH_BYTES_MIN;

use super::sizes::in_memory;

/// The budget of the hot tail does not count unused room. So a new block has only this fraction of
/// the segment's tail, within the limits below.
const TAIL_PER_BLOCK: u64 = 4;
const BLOCK_BYTES_MIN: usize = 1 << 10;
const BLOCK_BYTES_MAX: usize = 16 << 10;

#[derive(Debug, Default)]
pub(crate) struct TailMemory {
    /// The unused rest of the newest block.
    room: BytesMut,
}

impl TailMemory {
    /// Returns the bytes of `batch` for the tail. `tail_bytes` is asked only for a new block, because the
    /// start of the tail is rarely in the processor's cache.
    pub(crate) fn keep(&mut self, batch: Bytes, tail_bytes: impl FnOnce() -> u64) -> Bytes {
        if batch.len() >= SHARED_BATCH_BYTES_MIN {
            return batch;
        }
        if self.room.capacity() < batch.len() {
            let wanted = in_memory(tail_bytes() / TAIL_PER_BLOCK);
            let batches = wanted.clamp(BLOCK_BYTES_MIN, BLOCK_BYTES_MAX) / batch.len();
            self.room = BytesMut::with_capacity(batches.max(1) * batch.len());
        }
        self.room.extend_from_slice(&batch);
        self.room.split().freeze()
    }

    /// Ends the newest block, so that it is freed with its last batch. The tail has become shorter, and
    /// a large block would be mostly unused.
    pub(crate) fn end_block(&mut self) {
        self.room = BytesMut::new();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::segment::sizes::in_file;

    #[test]
    fn only_a_large_batch_keeps_the_buffer_in_which_it_has_arrived() {
        for (bytes, is_shared) in [(100, false), (SHARED_BATCH_BYTES_MIN, true)] {
            let arrived = Bytes::from(vec![7; bytes]);
            let kept = TailMemory::default().keep(arrived.clone(), || 0);
            assert_eq!(kept, arrived);
            assert_eq!(arrived.is_unique(), !is_shared, "{bytes} bytes");
        }
    }

    #[test]
    fn small_batches_share_blocks_whose_unused_room_is_a_fraction_of_the_tail() {
        const BATCH_BYTES: usize = 170;
        const BATCHES: usize = 1_000;
        let mut memory = TailMemory::default();
        let mut blocks = 0;
        for before in 0..BATCHES {
            let tail_bytes = before * BATCH_BYTES;
            blocks += usize::from(memory.room.capacity() == 0);
            memory.keep(vec![7; BATCH_BYTES].into(), || in_file(tail_bytes));
            assert!(memory.room.capacity() <= BLOCK_BYTES_MIN.max(tail_bytes / 4));
        }
        assert!(blocks < BATCHES / 30, "{blocks} blocks");
    }
}
