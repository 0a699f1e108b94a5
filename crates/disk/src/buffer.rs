//! Memory for direct writes: it starts on a page.
//!
//! Without unsafe code: an allocation that is one page too long, and the part of it that starts on
//! a page.

use std::{
    fmt,
    ops::{Deref, DerefMut},
};

use memmap2::MmapMut;

use super::ALIGN_BYTES;

/// The size of a transparent huge page on x86-64, and on Arm with pages of 4 KiB.
const HUGE_BYTES: usize = 2 << 20;

enum Memory {
    Heap(Vec<u8>),
    Mapped(MmapMut),
}

/// Bytes whose first one lies on a multiple of [`ALIGN_BYTES`].
///
/// Pages that were never written take no memory, so a large buffer that carries only small groups
/// stays small. The bytes keep their address when the value moves.
pub struct AlignedBuffer {
    /// Longer than the usable part, so that this can be aligned.
    memory: Memory,
    /// Where the usable part starts.
    start: usize,
    /// The length of the usable part.
    bytes: usize,
}

impl AlignedBuffer {
    /// A zeroed buffer of at least `bytes`, rounded up to whole pages.
    #[must_use]
    pub fn zeroed(bytes: usize) -> Self {
        let bytes = bytes.next_multiple_of(ALIGN_BYTES);
        let memory = vec![0u8; bytes + ALIGN_BYTES];
        let start = memory.as_ptr().align_offset(ALIGN_BYTES);
        assert!(start < ALIGN_BYTES, "a byte pointer can always be moved up to a page's start");
        Self { memory: Memory::Heap(memory), start, bytes }
    }

    /// As [`AlignedBuffer::zeroed`], in huge pages where the kernel has them: all of it takes memory
    /// from its first use. A megabyte is then one piece for the disk instead of 256, which made
    /// filling and writing it take 0.6 of the time on a virtual machine.
    #[must_use]
    pub fn huge(bytes: usize) -> Self {
        let bytes = bytes.next_multiple_of(ALIGN_BYTES);
        let whole = bytes.next_multiple_of(HUGE_BYTES);
        let Ok(memory) = MmapMut::map_anon(whole + HUGE_BYTES) else { return Self::zeroed(bytes) };
        let start = memory.as_ptr().align_offset(HUGE_BYTES);
        #[cfg(target_os = "linux")]
        if let Err(refused) = memory.advise_range(memmap2::Advice::HugePage, start, whole) {
            tracing::trace!(%refused, "the kernel has no transparent huge pages");
        }
        Self { memory: Memory::Mapped(memory), start, bytes }
    }
}

impl Deref for AlignedBuffer {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        let memory: &[u8] = match &self.memory {
            Memory::Heap(memory) => memory,
            Memory::Mapped(memory) => memory,
        };
        &memory[self.start..self.start + self.bytes]
    }
}

impl AsRef<[u8]> for AlignedBuffer {
    #[inline]
    fn as_ref(&self) -> &[u8] {
        self
    }
}

impl DerefMut for AlignedBuffer {
    #[inline]
    fn deref_mut(&mut self) -> &mut [u8] {
        let memory: &mut [u8] = match &mut self.memory {
            Memory::Heap(memory) => memory,
            Memory::Mapped(memory) => memory,
        };
        &mut memory[self.start..self.start + self.bytes]
    }
}

impl fmt::Debug for AlignedBuffer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("AlignedBuffer").field("bytes", &self.bytes).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_buffer_starts_on_a_page_and_is_whole_pages_long() {
        let sizes = [0, 1, 4095, 4096, 4097, 1 << 20, 3 << 20].into_iter();
        let both = |bytes| {
            [AlignedBuffer::zeroed(bytes), AlignedBuffer::huge(bytes)].map(|buffer| (bytes, buffer))
        };
        for (bytes, buffer) in sizes.flat_map(both) {
            assert_eq!(buffer.as_ptr().align_offset(ALIGN_BYTES), 0, "of {bytes} bytes");
            assert_eq!(buffer.len(), bytes.next_multiple_of(ALIGN_BYTES));
            assert!(buffer.iter().all(|byte| *byte == 0));
        }
    }

    #[test]
    fn a_buffer_keeps_its_place_when_it_is_moved() {
        let mut buffer = AlignedBuffer::zeroed(8192);
        buffer[8191] = 7;
        let at = buffer.as_ptr();
        let moved = Box::new(buffer);
        assert_eq!((moved.as_ptr(), moved[8191]), (at, 7));
    }
}
