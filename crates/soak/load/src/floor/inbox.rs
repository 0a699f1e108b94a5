//! Reads frames from a socket into memory from which they can be written with `O_DIRECT`.
//!
//! A frame is a length of four bytes and that many bytes: a request, or the message of a peer.

use std::{io::Read as _, iter, net::TcpStream};

use anyhow::{Result, ensure};

pub(super) const PAGE_BYTES: usize = 4096;
const LENGTH_BYTES: usize = 4;

/// The whole frames that have arrived together.
pub(super) struct Run<'a> {
    pub(super) bytes: &'a [u8],
    /// The same bytes, and whatever follows them in their last page.
    pub(super) pages: &'a [u8],
}

impl Run<'_> {
    pub(super) fn frames(&self) -> impl Iterator<Item = &[u8]> {
        whole_frames(self.bytes)
    }
}

/// The buffer of one connection.
pub(super) struct Inbox {
    memory: Vec<u8>,
    filled: usize,
    /// The length of the last run, which is still at the start of the buffer.
    taken: usize,
}

impl Inbox {
    /// `run_bytes_max` is a number of whole pages.
    pub(super) fn new(run_bytes_max: usize) -> Self {
        Self { memory: vec![0; run_bytes_max + PAGE_BYTES], filled: 0, taken: 0 }
    }

    /// Waits for at least one whole frame. `None` if the connection was closed.
    pub(super) fn receive(&mut self, mut stream: &TcpStream) -> Result<Option<Run<'_>>> {
        let buffer = aligned(&mut self.memory);
        buffer.copy_within(self.taken..self.filled, 0);
        self.filled -= self.taken;
        self.taken = 0;
        while self.taken == 0 {
            ensure!(self.filled < buffer.len(), "a request has more than {} bytes", buffer.len());
            let read = stream.read(&mut buffer[self.filled..])?;
            if read == 0 {
                return Ok(None);
            }
            self.filled += read;
            for frame in whole_frames(&buffer[..self.filled]) {
                self.taken += LENGTH_BYTES + frame.len();
            }
        }
        let pages = &buffer[..self.taken.next_multiple_of(PAGE_BYTES)];
        Ok(Some(Run { bytes: &pages[..self.taken], pages }))
    }
}

/// The part of `memory` that begins at a page and is one page shorter.
pub(super) fn aligned(memory: &mut [u8]) -> &mut [u8] {
    let start = memory.as_ptr().align_offset(PAGE_BYTES);
    let length = memory.len() - PAGE_BYTES;
    &mut memory[start..start + length]
}

/// The frames without their lengths, up to the first that is not complete.
pub(super) fn whole_frames(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    iter::from_fn(move || {
        let (length, after) = bytes.split_first_chunk::<LENGTH_BYTES>()?;
        let (frame, rest) = after.split_at_checked(u32::from_be_bytes(*length) as usize)?;
        bytes = rest;
        Some(frame)
    })
}
