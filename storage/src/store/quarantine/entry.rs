//! An entry of the quarantine, its names, and its description. Nothing here accesses the disk.
//!
//! The description is text, so that an operator can read it without a running node:
//!
//! ```text
//! reason beyond_seal
//! committed true
//! at 1797831911000
//! end 200
//! crc 5f0c7a11
//! ```

use std::{fmt, str::FromStr};

use walrus_types::{Epoch, Offset, SegmentId, TimestampMs, TopicPartition, batch::crc32c};

use crate::store::segment::path;

/// A longer description is damaged.
pub(super) const DESCRIPTION_BYTES_MAX: usize = 1 << 10;
const ID_DIGITS: usize = 12;

/// Names an entry on its node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct QuarantineId(u64);

impl QuarantineId {
    /// The FNV-1a hash of `seed`, shortened to what a person can type.
    pub(super) fn of(seed: &str) -> Self {
        let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
        for byte in seed.bytes() {
            hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
        Self((hash ^ (hash >> (4 * ID_DIGITS))) & ((1 << (4 * ID_DIGITS)) - 1))
    }
}

impl fmt::Display for QuarantineId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:0ID_DIGITS$x}", self.0)
    }
}

impl FromStr for QuarantineId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match u64::from_str_radix(text, 16).map(Self) {
            Ok(id) if text.len() == ID_DIGITS && id.to_string() == text => Ok(id),
            Ok(_) | Err(_) => Err("an entry of the quarantine is named by 12 hexadecimal digits"),
        }
    }
}

/// Why something is in the quarantine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum QuarantineReason {
    /// The metadata has neither the topic nor a record of its deletion.
    UnknownTopic,
    /// The topic has fewer partitions in the metadata.
    UnknownPartition,
    /// The metadata does not have the segment, or has another one with its name.
    UnknownSegment,
    /// An operator has given these offsets up.
    GivenUp,
    /// The segment was sealed before records that this node knew as committed.
    BeyondSeal,
    /// An unsafe seal or a recovery has cut the log before these records.
    BeyondCut,
    /// The segment was sealed before these records, and nothing says that they were committed.
    Uncommitted,
    /// A cut has aborted their transaction, which may have been committed, and compaction removes them.
    Undecided,
    /// Another copy took its place, and may lack some of its records.
    SecondCopy,
    /// A damaged file that may have intact records.
    Damaged,
    /// A kept file of version 0.4 whose batches could not be accounted for.
    KeptFile,
    /// The description is missing or damaged.
    Undescribed,
}

impl QuarantineReason {
    /// All reasons.
    pub const ALL: &[Self] = &[
        Self::UnknownTopic,
        Self::UnknownPartition,
        Self::UnknownSegment,
        Self::GivenUp,
        Self::BeyondSeal,
        Self::BeyondCut,
        Self::Uncommitted,
        Self::Undecided,
        Self::SecondCopy,
        Self::Damaged,
        Self::KeptFile,
        Self::Undescribed,
    ];

    /// The name in descriptions and in JSON.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::UnknownTopic => "unknown_topic",
            Self::UnknownPartition => "unknown_partition",
            Self::UnknownSegment => "unknown_segment",
            Self::GivenUp => "given_up",
            Self::BeyondSeal => "beyond_seal",
            Self::BeyondCut => "beyond_cut",
            Self::Uncommitted => "uncommitted",
            Self::Undecided => "undecided",
            Self::SecondCopy => "second_copy",
            Self::Damaged => "damaged",
            Self::KeptFile => "kept_file",
            Self::Undescribed => "undescribed",
        }
    }
}

/// What the caller knows about the records that it puts into the quarantine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuarantineNote {
    pub reason: QuarantineReason,
    /// Some of them were committed, or must be taken for that.
    pub is_committed: bool,
}

/// What an entry contains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum QuarantineContent {
    /// The batches of a segment from offset `first` on, back to back.
    Batches { segment: SegmentId, first: Offset },
    /// Another file, with its earlier name.
    File(String),
}

/// An entry of the quarantine.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Quarantined {
    pub id: QuarantineId,
    pub content: QuarantineContent,
    pub note: QuarantineNote,
    /// When it was put there; `None` without a description.
    pub at: Option<TimestampMs>,
    /// The offset after its last batch, if that is known.
    pub end: Option<Offset>,
    pub bytes: u64,
}

impl Quarantined {
    /// The name of its file in the directory `quarantine` of its store.
    #[must_use]
    pub fn file_name(&self) -> String {
        format!("{}.{}", self.id, self.content.name())
    }

    /// The entry with this file name, as it is without its description and its size.
    pub(super) fn parse(name: &str) -> Option<Self> {
        let (id, content) = name.split_once('.')?;
        // Nothing says any more that its records were not committed.
        let note = QuarantineNote { reason: QuarantineReason::Undescribed, is_committed: true };
        let content = QuarantineContent::parse(content)?;
        let entry = Self { id: id.parse().ok()?, content, note, at: None, end: None, bytes: 0 };
        (entry.file_name() == name).then_some(entry)
    }

    pub(super) fn description(&self) -> String {
        let QuarantineNote { reason, is_committed } = self.note;
        let mut text = format!("reason {}\ncommitted {is_committed}\n", reason.name());
        if let Some(at) = self.at {
            text += &format!("at {}\n", at.0);
        }
        if let Some(end) = self.end {
            text += &format!("end {}\n", end.0);
        }
        let last_line = self.crc_line(&text);
        text + &last_line
    }

    /// The entry with what its description says; `None` if that is damaged.
    pub(super) fn described(&self, description: &[u8]) -> Option<Self> {
        let description = str::from_utf8(description).ok()?;
        let (text, last_line) = description.split_at(description.rfind("crc ")?);
        if last_line != self.crc_line(text) {
            return None;
        }
        let value =
            |key: &str| text.lines().find_map(|line| line.strip_prefix(key)?.strip_prefix(' '));
        let number = |key: &str| value(key)?.parse().ok();
        let name = value("reason")?;
        let reason = *QuarantineReason::ALL.iter().find(|reason| reason.name() == name)?;
        Some(Self {
            note: QuarantineNote { reason, is_committed: value("committed")?.parse().ok()? },
            at: number("at").map(TimestampMs),
            end: number("end").map(Offset),
            ..self.clone()
        })
    }

    /// The checksum covers the id too, so that no entry takes the description of another one.
    fn crc_line(&self, text: &str) -> String {
        format!("crc {:08x}\n", crc32c(format!("{}\n{text}", self.id).as_bytes()))
    }
}

impl QuarantineContent {
    pub(super) fn name(&self) -> String {
        match self {
            Self::Batches { segment, first } => {
                let SegmentId { partition, base, epoch, revision } = segment;
                let topic = partition.topic.0.hyphenated();
                let index = partition.partition.0;
                format!("{topic}.{index}.{}.{}.{revision}.{}.batches", base.0, epoch.0, first.0)
            }
            Self::File(name) => format!("{name}.file"),
        }
    }

    fn parse(name: &str) -> Option<Self> {
        if let Some(earlier) = name.strip_suffix(".file") {
            return Some(Self::File(earlier.to_owned()));
        }
        let parts: Vec<&str> = name.split('.').collect();
        let [topic, index, base, epoch, revision, first, "batches"] = parts[..] else {
            return None;
        };
        let topic = path::parse_topic(topic)?;
        let segment = SegmentId {
            partition: TopicPartition { topic, partition: path::parse_partition(index)? },
            base: Offset(base.parse().ok()?),
            epoch: Epoch(epoch.parse().ok()?),
            revision: revision.parse().ok()?,
        };
        Some(Self::Batches { segment, first: Offset(first.parse().ok()?) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(content: QuarantineContent) -> Quarantined {
        Quarantined {
            id: QuarantineId::of("seed"),
            content,
            note: QuarantineNote { reason: QuarantineReason::BeyondCut, is_committed: false },
            at: Some(TimestampMs(1_797_831_911_000)),
            end: Some(Offset(200)),
            bytes: 0,
        }
    }

    #[test]
    fn an_entry_is_read_back_from_its_name_and_its_description() {
        let segment = SegmentId::original(TopicPartition::default(), Offset(42), Epoch(5));
        let batches = QuarantineContent::Batches { segment, first: Offset(50) };
        for content in [batches, QuarantineContent::File("0007.kept".into())] {
            let entry = entry(content);
            let named = Quarantined::parse(&entry.file_name()).unwrap();
            assert_eq!((&named.content, named.note.is_committed), (&entry.content, true));
            assert_eq!(named.described(entry.description().as_bytes()), Some(entry));
        }
    }

    #[test]
    fn a_damaged_description_says_nothing() {
        let entry = entry(QuarantineContent::File("a".into()));
        let intact = entry.description().into_bytes();
        for at in 0..intact.len() {
            let mut flipped = intact.clone();
            flipped[at] ^= 1;
            assert_eq!(entry.described(&flipped), None, "byte {at}");
            assert_eq!(entry.described(&intact[..at]), None, "cut at {at}");
        }
        let other = Quarantined { id: QuarantineId::of("other"), ..entry };
        assert_eq!(other.described(&intact), None);
    }
}
