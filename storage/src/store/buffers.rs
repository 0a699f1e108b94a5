//! Buffers for reads of segment files. A buffer is reused when its last slice is dropped.
//!
//! A new buffer of a megabyte costs 256 page faults, a reused one none.

use std::{mem, sync::Arc};

use bytes::Bytes;
use parking_lot::Mutex;

/// The two lengths of buffers. Both have room for an index interval before the wanted batches.
const LENGTHS: [usize; 2] = [(256 << 10) + (32 << 10), (1 << 20) + (64 << 10)];
/// Smaller reads allocate their buffer.
const POOLED_MIN: usize = 64 << 10;
/// The number of idle buffers of each length.
const RETAINED_MAX: usize = 8;

/// The idle buffers.
#[derive(Debug, Clone, Default)]
pub(crate) struct ReadBuffers {
    idle: Arc<[Mutex<Vec<Vec<u8>>>; 2]>,
}

/// A buffer in use. It becomes idle when it is dropped, or the last slice of its frozen bytes.
#[derive(Debug)]
pub(crate) struct ReadBuffer {
    bytes: Vec<u8>,
    pool: Option<(ReadBuffers, usize)>,
}

/// The index in [`LENGTHS`] of the buffers for this length; `None` if they are not pooled.
fn class_of(length: usize) -> Option<usize> {
    if length <= POOLED_MIN {
        return None;
    }
    LENGTHS.iter().position(|class| length <= *class)
}

impl ReadBuffers {
    /// Returns a buffer of at least `length` bytes with any content.
    pub(crate) fn take(&self, length: usize) -> ReadBuffer {
        let Some(class) = class_of(length) else {
            return ReadBuffer { bytes: vec![0; length], pool: None };
        };
        let idle = self.idle[class].lock().pop();
        let bytes = idle.unwrap_or_else(|| vec![0; LENGTHS[class]]);
        assert!(length <= bytes.len(), "a buffer of {} bytes for {length}", bytes.len());
        ReadBuffer { bytes, pool: Some((self.clone(), class)) }
    }
}

impl ReadBuffer {
    /// Returns the bytes as slices that can be shared.
    pub(crate) fn freeze(self) -> Bytes {
        Bytes::from_owner(self)
    }
}

impl AsRef<[u8]> for ReadBuffer {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl AsMut<[u8]> for ReadBuffer {
    fn as_mut(&mut self) -> &mut [u8] {
        &mut self.bytes
    }
}

impl Drop for ReadBuffer {
    fn drop(&mut self) {
        if let Some((pool, class)) = &self.pool {
            let mut idle = pool.idle[*class].lock();
            if idle.len() < RETAINED_MAX {
                idle.push(mem::take(&mut self.bytes));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_buffer_is_used_again_when_its_last_slice_is_gone() {
        let buffers = ReadBuffers::default();
        let mut buffer = buffers.take(100 << 10);
        buffer.as_mut()[0] = 42;
        let slice = buffer.freeze().slice(0..10);
        assert!(buffers.idle[0].lock().is_empty());
        drop(slice);
        assert_eq!(buffers.idle[0].lock().len(), 1);
        assert_eq!(buffers.take(200 << 10).as_ref()[0], 42);
    }
}
