//! Reads a file or standard input in blocks of whole lines.

use std::{
    io::{self, Read},
    mem,
};

use memchr::{memchr, memrchr};
use tokio::sync::mpsc;
use walrus_types::limits::BATCH_BYTES_MAX;

/// Size of one read.
const BLOCK_BYTES: usize = 256 << 10;
/// Maximum number of blocks in the queue.
pub(crate) const BLOCKS_AHEAD: usize = 4;
/// The longest line. No topic accepts a larger record.
const LINE_BYTES_MAX: usize = BATCH_BYTES_MAX;

/// Whole lines with their ends; the last line of the input may lack its own.
pub(crate) type Block = Vec<u8>;

/// Sends blocks until the input ends, fails, or the receiver is dropped.
pub(crate) fn read(input: impl Read, blocks: &mpsc::Sender<io::Result<Block>>) {
    let mut reader =
        BlockReader { input: Some(input), buffer: vec![0; BLOCK_BYTES], unfinished: Vec::new() };
    while let Some(block) = reader.next_block().transpose() {
        let has_failed = block.is_err();
        if blocks.blocking_send(block).is_err() || has_failed {
            return;
        }
    }
}

/// Cuts an input into blocks.
struct BlockReader<R> {
    /// `None` after its end, because a terminal would wait for more after a Ctrl-D.
    input: Option<R>,
    buffer: Vec<u8>,
    /// The start of a line whose end is not read yet.
    unfinished: Vec<u8>,
}

impl<R: Read> BlockReader<R> {
    /// Returns as soon as it has one whole line, so that a record does not wait for the next one.
    fn next_block(&mut self) -> io::Result<Option<Block>> {
        while let Some(input) = &mut self.input {
            let read = match input.read(&mut self.buffer) {
                Ok(0) => break,
                Ok(length) => &self.buffer[..length],
                Err(why) if why.kind() == io::ErrorKind::Interrupted => continue,
                Err(why) => return Err(why),
            };
            if let Some(last_end) = memrchr(b'\n', read) {
                let (lines, rest) = read.split_at(last_end + 1);
                let mut block = mem::replace(&mut self.unfinished, rest.to_vec());
                block.extend_from_slice(lines);
                return Ok(Some(block));
            }
            self.unfinished.extend_from_slice(read);
            if self.unfinished.len() > LINE_BYTES_MAX {
                let why = format!("a line has more than {LINE_BYTES_MAX} bytes");
                return Err(io::Error::other(why));
            }
        }
        self.input = None;
        let last_line = mem::take(&mut self.unfinished);
        Ok(if last_line.is_empty() { None } else { Some(last_line) })
    }
}

/// The lines of a block without their ends, LF or CRLF.
pub(super) fn lines(block: &[u8]) -> impl Iterator<Item = &[u8]> {
    let mut rest = block;
    std::iter::from_fn(move || {
        if rest.is_empty() {
            return None;
        }
        let Some(at) = memchr(b'\n', rest) else { return Some(mem::take(&mut rest)) };
        let line = &rest[..at];
        rest = &rest[at + 1..];
        Some(line.strip_suffix(b"\r").unwrap_or(line))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_all(input: &[u8]) -> Vec<Vec<u8>> {
        let (sender, mut receiver) = mpsc::channel(64);
        read(input, &sender);
        drop(sender);
        let blocks = std::iter::from_fn(|| receiver.blocking_recv());
        let blocks: Vec<Block> = blocks.collect::<io::Result<_>>().unwrap();
        blocks.iter().flat_map(|block| lines(block).map(<[u8]>::to_vec)).collect()
    }

    #[test]
    fn a_record_is_a_line_without_its_end() {
        for (input, expected) in [
            (&b""[..], &[][..]),
            (b"a\nb\n", &[&b"a"[..], b"b"]),
            (b"a\r\n\r\nb\r", &[b"a", b"", b"b\r"]),
            (b"\xef\xbb\xbfa\n\n\xff\0 ", &[b"\xef\xbb\xbfa", b"", b"\xff\0 "]),
        ] {
            assert_eq!(read_all(input), expected, "{input:?}");
        }
    }

    #[test]
    fn lines_over_the_edges_of_blocks_stay_whole() {
        let long = vec![b'x'; 3 * BLOCK_BYTES];
        let lines = [&b"short"[..], &long, b"", b"end"];
        assert_eq!(read_all(&lines.join(&b"\r\n"[..])), lines);
    }

    #[test]
    fn a_line_without_end_is_refused_before_it_fills_the_memory() {
        let (sender, mut receiver) = mpsc::channel(1);
        read(io::repeat(b'x'), &sender);
        let why = receiver.blocking_recv().unwrap().unwrap_err();
        assert!(why.to_string().contains("more than 33554432 bytes"), "{why}");
    }
}
