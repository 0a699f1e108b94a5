//! Checks that a batch has the records that its header describes. Produce uses this for the batches
//! of clients.
//!
//! Consumers rely on these numbers. A Java consumer fails at a batch with a wrong count or length
//! and cannot continue after it, so such a batch must not be stored.
//!
//! Compressed batches are decompressed piece by piece. So the memory does not depend on the
//! decompressed size, which is limited too.

use std::io::{BufRead as _, BufReader, Read};

use walrus_types::{
    TimestampMs,
    batch::{BatchHeader, Codec, HEADER_BYTES},
};

use super::{RecordsError, inflate};

/// What the caller can check about a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Checked {
    /// The index in the batch, from 0.
    pub at: i32,
    /// [`TimestampMs::NONE`] if the producer set none.
    pub timestamp: TimestampMs,
    /// An empty key counts as one.
    pub has_key: bool,
    /// Its size after decompression, without its length field.
    pub bytes: usize,
}

/// Checks every record of `batch`: its length, its offset and the lengths of its parts. Also checks
/// that there are as many records as the header says and nothing after them. Calls `see` for each
/// record in order.
///
/// Decompresses up to `inflated_max` bytes of a compressed batch.
///
/// # Errors
/// [`RecordsError`], for the first problem.
pub fn check_records(
    batch: &[u8],
    inflated_max: usize,
    see: impl FnMut(Checked),
) -> Result<(), RecordsError> {
    let header = BatchHeader::parse(batch)?;
    let body = &batch[HEADER_BYTES..header.batch_bytes];
    match header.codec()? {
        Codec::None => walk(&header, Plain { rest: body, bytes: body.len() }, see),
        codec => {
            let stream = inflate::stream(codec, body, inflated_max)?;
            let stream = BufReader::new(stream);
            walk(&header, Inflated { stream, codec, read: 0, inflated_max, failed: None }, see)
        }
    }
}

fn walk(
    header: &BatchHeader,
    mut source: impl Source,
    mut see: impl FnMut(Checked),
) -> Result<(), RecordsError> {
    for at in 0..header.record_count {
        match record(header, &mut source, at) {
            Ok(checked) => see(checked),
            Err(why) => {
                return Err(source.failure().unwrap_or(RecordsError::Record { at, why }));
            }
        }
    }
    let rest = source.drain();
    match source.failure() {
        Some(failure) => Err(failure),
        None if rest > 0 => Err(RecordsError::Trailing(rest)),
        None => Ok(()),
    }
}

fn record(
    header: &BatchHeader,
    source: &mut impl Source,
    at: i32,
) -> Result<Checked, &'static str> {
    const CUT: &str = "it ends before its fields do";
    let length = source.varint().ok_or("it is missing")?;
    let length = usize::try_from(length).map_err(|_negative| "its length is negative")?;
    let start = source.position();
    source.skip(1).ok_or(CUT)?; // Attributes: none are defined.
    let delta = source.varlong().ok_or(CUT)?;
    if source.varint().ok_or(CUT)? != at {
        return Err("its offset delta is not its place in the batch");
    }
    let has_key = source.part().ok_or("its key does not fit")?;
    source.part().ok_or("its value does not fit")?;
    let headers = source.varint().ok_or(CUT)?;
    if headers < 0 {
        return Err("its number of headers is negative");
    }
    for _ in 0..headers {
        if !source.part().ok_or("a header's key does not fit")? {
            return Err("a header has no key");
        }
        source.part().ok_or("a header's value does not fit")?;
    }
    if source.position() - start != length {
        return Err("its length is not that of its fields");
    }
    let timestamp = if header.is_log_append_time() {
        header.max_timestamp
    } else {
        TimestampMs(header.base_timestamp.0.saturating_add(delta))
    };
    Ok(Checked { at, timestamp, has_key, bytes: length })
}

/// Bytes that are read once, from front to back. `None` means that they have ended or that reading
/// failed.
trait Source {
    /// The number of bytes that were read.
    fn position(&self) -> usize;
    fn byte(&mut self) -> Option<u8>;
    fn skip(&mut self, bytes: usize) -> Option<()>;
    /// Reads to the end and returns the number of bytes.
    fn drain(&mut self) -> usize;
    /// Why reading failed, if it did.
    fn failure(&mut self) -> Option<RecordsError> {
        None
    }

    fn varint(&mut self) -> Option<i32> {
        let raw = u32::try_from(self.raw(5)?).ok()?;
        Some((raw >> 1).cast_signed() ^ -(raw & 1).cast_signed())
    }

    fn varlong(&mut self) -> Option<i64> {
        let raw = self.raw(10)?;
        Some((raw >> 1).cast_signed() ^ -(raw & 1).cast_signed())
    }

    fn raw(&mut self, bytes_max: u32) -> Option<u64> {
        let mut raw = 0_u64;
        for at in 0..bytes_max {
            let byte = self.byte()?;
            if at == 9 && byte > 1 {
                return None;
            }
            raw |= u64::from(byte & 0x7f) << (7 * at);
            if byte < 0x80 {
                return Some(raw);
            }
        }
        None
    }

    /// Skips a length and as many bytes. Returns `false` for the length -1, which is null.
    fn part(&mut self) -> Option<bool> {
        let length = self.varint()?;
        if length == -1 {
            return Some(false);
        }
        self.skip(usize::try_from(length).ok()?)?;
        Some(true)
    }
}

struct Plain<'a> {
    rest: &'a [u8],
    bytes: usize,
}

// The walk is compiled in the crate of its caller, and calls these for each field of a record.
impl Source for Plain<'_> {
    #[inline]
    fn position(&self) -> usize {
        self.bytes - self.rest.len()
    }

    #[inline]
    fn byte(&mut self) -> Option<u8> {
        let (&byte, rest) = self.rest.split_first()?;
        self.rest = rest;
        Some(byte)
    }

    #[inline]
    fn skip(&mut self, bytes: usize) -> Option<()> {
        self.rest = self.rest.get(bytes..)?;
        Some(())
    }

    #[inline]
    fn drain(&mut self) -> usize {
        std::mem::take(&mut self.rest).len()
    }
}

struct Inflated<R> {
    stream: BufReader<R>,
    codec: Codec,
    read: usize,
    inflated_max: usize,
    failed: Option<RecordsError>,
}

impl<R: Read> Inflated<R> {
    /// Counts the bytes that were read, up to the limit.
    fn took(&mut self, bytes: usize) -> Option<()> {
        self.read = self.read.saturating_add(bytes);
        if self.read > self.inflated_max {
            let limit = self.inflated_max;
            self.failed = Some(RecordsError::TooLarge { codec: self.codec, limit });
            return None;
        }
        Some(())
    }

    fn fail(&mut self, error: &std::io::Error) {
        let why = error.to_string();
        self.failed = Some(RecordsError::Inflate { codec: self.codec, why });
    }

    /// Skips at most `bytes` bytes and returns how many there were.
    fn pass(&mut self, bytes: usize) -> usize {
        let mut passed = 0;
        while passed < bytes {
            let there = match self.stream.fill_buf() {
                Ok(buffer) => buffer.len().min(bytes - passed),
                Err(error) => {
                    self.fail(&error);
                    break;
                }
            };
            self.stream.consume(there);
            if there == 0 || self.took(there).is_none() {
                break;
            }
            passed += there;
        }
        passed
    }
}

impl<R: Read> Source for Inflated<R> {
    fn position(&self) -> usize {
        self.read
    }

    fn byte(&mut self) -> Option<u8> {
        let first = match self.stream.fill_buf() {
            Ok(buffer) => buffer.first().copied()?,
            Err(error) => {
                self.fail(&error);
                return None;
            }
        };
        self.stream.consume(1);
        self.took(1).map(|()| first)
    }

    fn skip(&mut self, bytes: usize) -> Option<()> {
        (self.pass(bytes) == bytes).then_some(())
    }

    fn drain(&mut self) -> usize {
        self.pass(usize::MAX)
    }

    fn failure(&mut self) -> Option<RecordsError> {
        self.failed.take()
    }
}
