//! The file format of recordings. All numbers are little-endian; checksums are CRC-32C.
//!
//! ```text
//!  file     | "WALRUSRC" 8 | version u16 | checksum of those ten u32 | record | record | ...
//!
//!  record   | length u32 | checksum u32 | kind u8 | mark u8 | at u64 | wall i64 | body ...
//!                                       '--- length bytes, covered by the checksum -------'
//!
//!  kind     1 full snapshot, 2 delta to the previous snapshot, 3 detail data and events,
//!           4 no node responded
//!  mark     severity of what happened: 0 nothing, 1 info, 2 warning, 3 error
//!  at       milliseconds since the start of the console that recorded
//!  wall     the cluster's time, milliseconds since 1970; the minimum of i64 if unknown
//!  body     JSON in one zstd frame
//! ```
//!
//! Records are only appended. A file that ends within a record was truncated, and is valid up to
//! that record.

use std::io::{self, Read, Write};

use crc_fast::crc32_iscsi;
use thiserror::Error;
use walrus_admin_api::event::Severity as Level;
use walrus_types::{TimestampMs, UptimeMs};

use super::BODY_MAX;
use crate::data::{Kind, Record};

const MAGIC: [u8; 8] = *b"WALRUSRC";
/// The version that is written, and the newest that can be read.
pub const VERSION: u16 = 1;
const FILE_HEAD: usize = 14;
/// Size of kind, mark and both times.
const RECORD_HEAD: usize = 18;
/// The value for an unknown time.
const NO_WALL: i64 = i64::MIN;

/// Why a recording cannot be read any further.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum Broken {
    /// The file does not start with [`MAGIC`].
    #[error("not a recording of walrus-tui")]
    NoRecording,
    /// A newer version wrote the file.
    #[error(
        "the recording has format version {found}, but this walrus-tui supports only {VERSION}: \
         use a newer one"
    )]
    Newer { found: u16 },
    /// The file ends within a record.
    #[error("the recording is truncated at byte {at}")]
    CutOff {
        /// Start of the incomplete record.
        at: u64,
    },
    /// A record is damaged.
    #[error("the recording is damaged at byte {at}: {what}")]
    Damaged {
        /// Start of the record.
        at: u64,
        /// The kind of damage.
        what: &'static str,
    },
    /// The file cannot be read.
    #[error("the recording cannot be read at byte {at}: {why}")]
    Failed {
        /// Start of the record.
        at: u64,
        /// The error of the operating system.
        why: String,
    },
}

#[must_use]
pub fn file_head() -> [u8; FILE_HEAD] {
    let mut head = [0; FILE_HEAD];
    head[..8].copy_from_slice(&MAGIC);
    head[8..10].copy_from_slice(&VERSION.to_le_bytes());
    let checksum = crc32_iscsi(&head[..10]);
    head[10..].copy_from_slice(&checksum.to_le_bytes());
    head
}

/// Writes a record.
///
/// # Errors
/// The write failed. The file may then end with a part of the record.
pub fn write(record: &Record, file: &mut impl Write) -> io::Result<()> {
    let mut bytes = Vec::with_capacity(8 + RECORD_HEAD + record.body.len());
    bytes.extend([0; 8]);
    bytes.push(kind_byte(record.kind));
    bytes.push(mark_byte(record.mark));
    bytes.extend(record.at.0.to_le_bytes());
    bytes.extend(record.wall.map_or(NO_WALL, |wall| wall.0).to_le_bytes());
    bytes.extend(&*record.body);
    let length = u32::try_from(bytes.len() - 8).map_err(io::Error::other)?;
    let checksum = crc32_iscsi(&bytes[8..]);
    bytes[..4].copy_from_slice(&length.to_le_bytes());
    bytes[4..8].copy_from_slice(&checksum.to_le_bytes());
    file.write_all(&bytes)
}

/// Reads the records of a file in order.
#[derive(Debug)]
pub struct Reader<R> {
    file: R,
    at: u64,
}

impl<R: Read> Reader<R> {
    /// Reads the header.
    ///
    /// # Errors
    /// The file is not a recording, or has a newer version.
    pub fn new(mut file: R) -> Result<Self, Broken> {
        let mut head = [0; FILE_HEAD];
        let read = fill(&mut file, &mut head)
            .map_err(|why| Broken::Failed { at: 0, why: why.to_string() })?;
        if read < FILE_HEAD || head[..8] != MAGIC {
            return Err(Broken::NoRecording);
        }
        let number = |at: usize| u16::from_le_bytes([head[at], head[at + 1]]);
        let checksum = u32::from_le_bytes([head[10], head[11], head[12], head[13]]);
        if checksum != crc32_iscsi(&head[..10]) {
            return Err(Broken::Damaged { at: 0, what: "wrong checksum of the header" });
        }
        match number(8) {
            0 => Err(Broken::NoRecording),
            1..=VERSION => Ok(Self { file, at: u64::try_from(FILE_HEAD).unwrap_or(0) }),
            found => Err(Broken::Newer { found }),
        }
    }

    /// The next record; `None` after the last.
    ///
    /// # Errors
    /// The rest of the file cannot be read.
    pub fn next_record(&mut self) -> Result<Option<Record>, Broken> {
        let at = self.at;
        let failed = |why: io::Error| Broken::Failed { at, why: why.to_string() };
        let damaged = |what| Broken::Damaged { at, what };
        let mut head = [0; 8];
        match fill(&mut self.file, &mut head).map_err(failed)? {
            0 => return Ok(None),
            8 => {}
            _ => return Err(Broken::CutOff { at }),
        }
        let number =
            |at: usize| u32::from_le_bytes([head[at], head[at + 1], head[at + 2], head[at + 3]]);
        let length = usize::try_from(number(0)).unwrap_or(usize::MAX);
        if !(RECORD_HEAD..=RECORD_HEAD + BODY_MAX).contains(&length) {
            return Err(damaged("invalid length of a record"));
        }
        // The buffer grows with the bytes that are read, not with the claimed length.
        let mut bytes = Vec::new();
        let most = u64::from(number(0));
        (&mut self.file).take(most).read_to_end(&mut bytes).map_err(failed)?;
        if bytes.len() < length {
            return Err(Broken::CutOff { at });
        }
        if crc32_iscsi(&bytes) != number(4) {
            return Err(damaged("wrong checksum of a record"));
        }
        self.at += 8 + most;
        record(&bytes).map(Some).ok_or_else(|| damaged("unknown kind of record"))
    }
}

fn record(bytes: &[u8]) -> Option<Record> {
    let (&[kind, mark], rest) = bytes.split_first_chunk()?;
    let (at, rest) = rest.split_first_chunk()?;
    let (wall, body) = rest.split_first_chunk()?;
    let wall = i64::from_le_bytes(*wall);
    Some(Record {
        kind: kind_of(kind)?,
        mark: mark_of(mark)?,
        at: UptimeMs(u64::from_le_bytes(*at)),
        wall: (wall != NO_WALL).then_some(TimestampMs(wall)),
        body: body.into(),
    })
}

/// Reads until `bytes` is full or the file ends.
fn fill(file: &mut impl Read, bytes: &mut [u8]) -> io::Result<usize> {
    let mut filled = 0;
    while filled < bytes.len() {
        match file.read(&mut bytes[filled..]) {
            Ok(0) => break,
            Ok(read) => filled += read,
            Err(why) if why.kind() == io::ErrorKind::Interrupted => {}
            Err(why) => return Err(why),
        }
    }
    Ok(filled)
}

const fn kind_byte(kind: Kind) -> u8 {
    match kind {
        Kind::Whole => 1,
        Kind::Delta => 2,
        Kind::Detail => 3,
        Kind::Lost => 4,
    }
}

const fn kind_of(byte: u8) -> Option<Kind> {
    Some(match byte {
        1 => Kind::Whole,
        2 => Kind::Delta,
        3 => Kind::Detail,
        4 => Kind::Lost,
        _ => return None,
    })
}

const fn mark_byte(mark: Option<Level>) -> u8 {
    match mark {
        None => 0,
        Some(Level::Info) => 1,
        Some(Level::Warn) => 2,
        Some(Level::Error) => 3,
    }
}

const fn mark_of(byte: u8) -> Option<Option<Level>> {
    Some(match byte {
        0 => None,
        1 => Some(Level::Info),
        2 => Some(Level::Warn),
        3 => Some(Level::Error),
        _ => return None,
    })
}
