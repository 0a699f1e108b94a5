//! Keeps the handles of segments that consumers are reading.
//!
//! A consumer holds a sealed segment for one fetch only. Without another handle each fetch would load
//! the whole index again.

use std::collections::HashMap;

use parking_lot::Mutex;
use walrus_types::SegmentId;

/// The handles, of type `S`. They hold the store, so it has to [`close`](Self::close) them.
#[derive(Debug)]
pub(crate) struct BeingRead<S>(Mutex<Handles<S>>);

#[derive(Debug)]
struct Handles<S> {
    /// Each with the memory that it took when it was added.
    segments: HashMap<SegmentId, (S, u64)>,
    bytes: u64,
    /// Further segments are loaded for each read. 0 after the close.
    bytes_max: u64,
}

impl<S> BeingRead<S> {
    /// The indexes of the kept segments may take half of `tail_bytes_max`.
    pub(super) fn new(tail_bytes_max: u64) -> Self {
        Self(Mutex::new(Handles {
            segments: HashMap::new(),
            bytes: 0,
            bytes_max: tail_bytes_max / 2,
        }))
    }

    /// Keeps a handle that takes `bytes` of memory, if there is room for it.
    pub(crate) fn keep(&self, id: SegmentId, segment: S, bytes: u64) {
        let mut handles = self.0.lock();
        if handles.bytes + bytes <= handles.bytes_max {
            let replaced = handles.segments.insert(id, (segment, bytes));
            handles.bytes = handles.bytes + bytes - replaced.map_or(0, |(_, bytes)| bytes);
        }
    }

    /// Drops the handles that `which` selects.
    pub(super) fn release(&self, which: impl Fn(&S) -> bool) {
        let mut handles = self.0.lock();
        let gone = handles.segments.extract_if(|_, (segment, _)| which(segment));
        let bytes: u64 = gone.map(|(_, (_, bytes))| bytes).sum();
        handles.bytes -= bytes;
    }

    /// Drops all handles, and takes no others.
    pub(super) fn close(&self) {
        self.0.lock().bytes_max = 0;
        self.release(|_| true);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use walrus_types::{Epoch, Offset, TopicPartition};

    use super::*;

    #[test]
    fn handles_are_kept_within_the_memory_and_none_after_the_close() {
        let kept = BeingRead::new(200);
        let handles = [0, 1, 2].map(Arc::new);
        let keep = |number: usize| {
            let base = Offset(*handles[number]);
            let id = SegmentId::original(TopicPartition::default(), base, Epoch(0));
            kept.keep(id, Arc::clone(&handles[number]), 40);
        };
        let held = || handles.each_ref().map(|handle| Arc::strong_count(handle) > 1);
        for number in [0, 0, 1, 2] {
            keep(number);
        }
        assert_eq!(held(), [true, true, false]);
        kept.release(|handle| **handle == 0);
        keep(2);
        assert_eq!(held(), [false, true, true]);
        kept.close();
        keep(0);
        assert_eq!(held(), [false; 3]);
    }
}
