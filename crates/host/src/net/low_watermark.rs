//! `SO_RCVLOWAT`: the kernel wakes a reader only when a good part of a large message has arrived.
//!
//! With TLS librdkafka sends a part of its records with two system calls each. Waking the reader for
//! each of them costs both sides more than the encryption does.

#![expect(unsafe_code, reason = "one socket option, which no safe crate offers")]

use std::{io, os::fd::RawFd};

use super::stream::{OwnedReadHalf, TcpStream};

/// The most that the kernel collects. A piece of this size stays in the processor's cache.
const BYTES_MAX: usize = 128 << 10;
/// A smaller piece is not worth two system calls.
const BYTES_MIN: usize = 32 << 10;
/// While a read waits, TLS holds one incomplete record at most (RFC 5246, section 6.2.3).
const TLS_RECORD_BYTES_MAX: usize = (1 << 14) + 2048 + 5;

/// The low watermark of one socket. Its owner keeps the socket open.
#[derive(Debug)]
pub struct LowWatermark {
    /// `None` for a simulated socket, which wakes its reader for every byte.
    socket: Option<RawFd>,
    /// The most bytes that have left the socket and not reached the reader.
    held_max: usize,
    bytes: usize,
}

impl LowWatermark {
    /// For a reader that gets the bytes as they arrive.
    pub fn of_plain(half: &OwnedReadHalf) -> Self {
        Self { socket: half.descriptor(), held_max: 0, bytes: 1 }
    }

    /// For a reader that gets them through TLS.
    pub fn of_encrypted(tcp: &TcpStream) -> Self {
        Self { socket: tcp.descriptor(), held_max: TLS_RECORD_BYTES_MAX, bytes: 1 }
    }

    /// Whether a reader that expects this many bytes is woken later than by the first.
    pub fn collects(&self, expected: usize) -> bool {
        self.bytes_for(expected) > 1
    }

    /// Call it when a read has to wait, and at least `expected` more bytes will come. If enough have
    /// arrived for a lower mark, the kernel wakes the reader at once.
    ///
    /// # Errors
    /// The mark could not be lowered, so the reader might never be woken.
    pub fn wait_for(&mut self, expected: usize) -> io::Result<()> {
        let bytes = self.bytes_for(expected);
        if bytes == self.bytes {
            return Ok(());
        }
        let Some(socket) = self.socket else { return Ok(()) };
        match set(socket, bytes) {
            Ok(()) => self.bytes = bytes,
            Err(error) if bytes < self.bytes => return Err(error),
            Err(refused) => tracing::trace!(%refused, "the socket has no low watermark"),
        }
        Ok(())
    }

    fn bytes_for(&self, expected: usize) -> usize {
        let coming = expected.saturating_sub(self.held_max).min(BYTES_MAX);
        if coming >= BYTES_MIN { coming } else { 1 }
    }
}

fn set(socket: RawFd, bytes: usize) -> io::Result<()> {
    let value = libc::c_int::try_from(bytes).expect("BYTES_MAX fits");
    let length = libc::socklen_t::try_from(size_of_val(&value)).expect("it is 4");
    let value = (&raw const value).cast();
    // SAFETY: the kernel reads `length` bytes at `value`, which is a variable of this function.
    match unsafe { libc::setsockopt(socket, libc::SOL_SOCKET, libc::SO_RCVLOWAT, value, length) } {
        0 => Ok(()),
        _ => Err(io::Error::last_os_error()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_mark_never_exceeds_what_is_still_to_arrive_at_the_socket() {
        for (held_max, expected, bytes) in [
            (0, 0, 1),
            (0, BYTES_MIN - 1, 1),
            (0, BYTES_MIN, BYTES_MIN),
            (0, 1 << 30, BYTES_MAX),
            (TLS_RECORD_BYTES_MAX, BYTES_MIN, 1),
            (TLS_RECORD_BYTES_MAX, BYTES_MAX, BYTES_MAX - TLS_RECORD_BYTES_MAX),
            (TLS_RECORD_BYTES_MAX, 1 << 30, BYTES_MAX),
        ] {
            let mark = LowWatermark { socket: Some(-1), held_max, bytes: 1 };
            assert_eq!(mark.bytes_for(expected), bytes, "{expected} expected, {held_max} held");
        }
    }

    #[test]
    fn only_a_mark_that_cannot_be_lowered_is_an_error() {
        let closed = |bytes| LowWatermark { socket: Some(-1), held_max: 0, bytes };
        assert!(closed(1).wait_for(BYTES_MAX).is_ok());
        assert!(closed(BYTES_MAX).wait_for(0).is_err());
    }
}
