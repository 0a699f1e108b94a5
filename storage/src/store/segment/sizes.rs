//! Converts lengths between memory (`usize`) and files (`u64`).
//!
//! The assumption that a part of a file fits in memory stands only here.

/// Converts a length in memory.
pub(crate) fn in_file(bytes: usize) -> u64 {
    u64::try_from(bytes).expect("a usize has at most 64 bits")
}

/// Converts a length in a file whose bytes are read into memory.
pub(crate) fn in_memory(bytes: u64) -> usize {
    usize::try_from(bytes).expect("the engine needs a 64-bit machine for files of this size")
}
