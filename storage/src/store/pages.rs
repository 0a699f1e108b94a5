//! Writes a piece, its whole pages past the page cache where that is wanted.
//!
//! No page is written both ways: the page in which the file ends is filled through the cache.

use std::{io, ops::Range};

use super::segment::{
    Piece,
    sizes::{in_file, in_memory},
};
use crate::disk::{ALIGN_BYTES, AlignedBuffer, DiskFile};

/// The size of one write.
const WRITE_BYTES: usize = 2 << 20;
/// Bytes are hashed and copied in steps that stay in the processor's cache.
const STEP_BYTES: usize = 64 << 10;

/// The aligned buffer, created at its first use.
#[derive(Debug, Default)]
pub(super) struct PageWriter(Option<AlignedBuffer>);

impl PageWriter {
    /// Writes the unwritten part of `piece`. `past_cache` is the same file,
    /// opened to bypass the page cache.
    pub(super) fn write(
        &mut self,
        file: &dyn DiskFile,
        past_cache: Option<&dyn DiskFile>,
        piece: &mut Piece,
    ) -> io::Result<()> {
        let buffer = self.0.get_or_insert_with(|| AlignedBuffer::huge(WRITE_BYTES));
        let from = piece.unwritten.start;
        // The buffer mirrors the file from a page's start on.
        let mut buffer_at = from - from % in_file(ALIGN_BYTES);
        let mut start = in_memory(from - buffer_at);
        let mut filled = in_memory(from - buffer_at);
        let mut at = piece.at;
        for batch in std::mem::take(&mut piece.batches) {
            for step in batch.chunks(STEP_BYTES) {
                let (_, mut rest) = piece.pass(at, step);
                at += in_file(step.len());
                while !rest.is_empty() {
                    let (now, later) = rest.split_at(rest.len().min(WRITE_BYTES - filled));
                    buffer[filled..filled + now.len()].copy_from_slice(now);
                    filled += now.len();
                    rest = later;
                    if filled == WRITE_BYTES {
                        write_out(file, past_cache, buffer, start, buffer_at)?;
                        start = 0;
                        filled = 0;
                        buffer_at += in_file(WRITE_BYTES);
                    }
                }
            }
        }
        assert_eq!(buffer_at + in_file(filled), piece.unwritten.end, "all pages are written");
        write_out(file, past_cache, &buffer[..filled], start, buffer_at)
    }
}

/// Writes `pages[start..]`. `at` is the position of `pages[0]` in the file.
fn write_out(
    file: &dyn DiskFile,
    past_cache: Option<&dyn DiskFile>,
    pages: &[u8],
    start: usize,
    at: u64,
) -> io::Result<()> {
    let ends_page = pages.len() - pages.len() % ALIGN_BYTES;
    let whole = start.next_multiple_of(ALIGN_BYTES)..ends_page;
    let write = |file: &dyn DiskFile, part: Range<usize>| {
        if part.is_empty() {
            Ok(())
        } else {
            file.write_at(&pages[part.clone()], at + in_file(part.start))
        }
    };
    let past_cache = match past_cache {
        Some(past_cache) if !whole.is_empty() => past_cache,
        _ => return write(file, start..pages.len()),
    };
    write(file, start..whole.start)?;
    match write(past_cache, whole.clone()) {
        // Some file systems accept the flag and refuse the write.
        Err(refused) if refused.kind() == io::ErrorKind::InvalidInput => write(file, whole)?,
        written => written?,
    }
    write(file, ends_page..pages.len())
}
