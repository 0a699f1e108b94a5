//! The handles of segments in which a reader is under way.
//!
//! A consumer holds a sealed segment for one fetch only. Without another handle each fetch would load
//! the whole index again, and lose its read-ahead.

use std::{collections::HashMap, sync::Arc};

use parking_lot::Mutex;
use walrus_types::SegmentId;

use super::segment::{Segment, sizes::in_memory};

/// The handles. They hold the store, so it has to [`close`](Self::close) them.
#[derive(Debug)]
pub(crate) struct BeingRead(Mutex<Handles>);

#[derive(Debug, Default)]
struct Handles {
    /// Each with the memory that it took when it was added.
    segments: HashMap<SegmentId, (Arc<Segment>, usize)>,
    bytes: usize,
    /// Further segments are loaded for each read. 0 after the close.
    bytes_max: usize,
}

impl BeingRead {
    /// Their indexes may take half as much memory as the hot tail.
    pub(super) fn new(tail_bytes_max: u64) -> Self {
        Self(Mutex::new(Handles { bytes_max: in_memory(tail_bytes_max / 2), ..Handles::default() }))
    }

    pub(crate) fn keep(&self, segment: Arc<Segment>) {
        let (id, bytes) = (segment.id(), segment.memory_bytes());
        let mut handles = self.0.lock();
        if handles.bytes + bytes > handles.bytes_max {
            return;
        }
        let replaced = handles.segments.insert(id, (segment, bytes));
        handles.bytes = handles.bytes + bytes - replaced.map_or(0, |(_, bytes)| bytes);
    }

    /// Drops the handles that `which` selects.
    pub(super) fn release(&self, which: impl Fn(&Segment) -> bool) {
        let mut handles = self.0.lock();
        let gone: Vec<_> = handles.segments.extract_if(|_, (segment, _)| which(segment)).collect();
        handles.bytes -= gone.iter().map(|(_, (_, bytes))| bytes).sum::<usize>();
    }

    /// Drops all handles, and takes no others.
    pub(super) fn close(&self) {
        self.0.lock().bytes_max = 0;
        self.release(|_| true);
    }
}
