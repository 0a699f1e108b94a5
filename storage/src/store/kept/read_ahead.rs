//! Reads ahead for readers of kept files. The kernel cannot, because it does not know which parts of
//! such a file belong to their segment.

use std::{collections::VecDeque, ops::Range};

use parking_lot::{Condvar, Mutex};

use super::extents::Extent;

/// A log is read ahead in windows of this size.
const WINDOW_BYTES: u64 = 1 << 20;
/// The windows that are requested beyond the end of a read.
const WINDOWS_AHEAD: u64 = 8;
/// The windows of a log that are remembered: enough for several readers at different positions.
const REMEMBERED_MAX: usize = 64;
/// The windows that wait for the thread. Further ones are read when their reader gets there.
const WAITING_MAX: usize = 256;
/// A shorter read looks something up, and does not go on.
const READ_BYTES_MIN: u64 = 64 << 10;

/// The windows of one log that were requested last.
#[derive(Debug, Default)]
pub(super) struct Windows(VecDeque<u64>);

impl Windows {
    /// The parts of the log that a reader of `read` will want, and that nobody has requested lately.
    pub(super) fn after(&mut self, read: &Range<u64>) -> Vec<Range<u64>> {
        let mut wanted = Vec::new();
        if read.end - read.start < READ_BYTES_MIN {
            return wanted;
        }
        let first = read.end / WINDOW_BYTES;
        for window in first..=first + WINDOWS_AHEAD {
            if self.0.contains(&window) {
                continue;
            }
            if self.0.len() == REMEMBERED_MAX {
                self.0.pop_front();
            }
            self.0.push_back(window);
            wanted.push(window * WINDOW_BYTES..(window + 1) * WINDOW_BYTES);
        }
        wanted
    }
}

/// The queue of a store's thread that starts the reads. Starting one takes about as long as a
/// reader needs to copy and check it, so the reader does not do it itself.
#[derive(Debug, Default)]
pub(super) struct ReadAhead {
    queue: Mutex<Queue>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct Queue {
    windows: VecDeque<Vec<Extent>>,
    is_stopped: bool,
}

impl ReadAhead {
    pub(super) fn request(&self, window: Vec<Extent>) {
        let mut queue = self.queue.lock();
        if !window.is_empty() && queue.windows.len() < WAITING_MAX {
            queue.windows.push_back(window);
            self.changed.notify_one();
        }
    }

    /// Waits for the next window; `None` when the thread must stop.
    pub(super) fn next(&self) -> Option<Vec<Extent>> {
        let mut queue = self.queue.lock();
        self.changed.wait_while(&mut queue, |queue| !queue.is_stopped && queue.windows.is_empty());
        if queue.is_stopped { None } else { queue.windows.pop_front() }
    }

    pub(super) fn stop(&self) {
        self.queue.lock().is_stopped = true;
        self.changed.notify_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: u64 = 1 << 20;

    #[test]
    fn each_of_two_readers_has_each_window_requested_once() {
        let mut windows = Windows::default();
        let mut requested = Vec::new();
        for step in 0..100 {
            for start in [step * MIB, (500 + step) * MIB] {
                requested.extend(windows.after(&(start..start + MIB)));
            }
        }
        let mut starts: Vec<u64> = requested.iter().map(|window| window.start / MIB).collect();
        starts.sort_unstable();
        assert_eq!(starts, (1..=108).chain(501..=608).collect::<Vec<_>>());
    }

    #[test]
    fn a_lookup_requests_nothing() {
        assert!(Windows::default().after(&(0..16 << 10)).is_empty());
    }
}
