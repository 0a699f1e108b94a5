//! The names of a segment's files.
//!
//! `<dir>/<topic uuid>/<partition>/<base, 20 digits>.<epoch>[.r<revision>].{log,index,state}`
//!
//! Nothing here accesses the disk.

use std::path::{Path, PathBuf};

use uuid::Uuid;
use walrus_types::{Epoch, Offset, PartitionIndex, SegmentId, TopicId, TopicPartition};

/// The directory of the logs that are retained after their pruning. Its name is not a topic's.
pub(crate) const PRUNED: &str = "pruned";

/// The files of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileKind {
    /// The batches, back to back.
    Log,
    /// The sparse index, with a footer when the segment is sealed.
    Index,
    /// The state that the segment's user stores beside the log.
    State,
}

impl FileKind {
    /// All files, the log first: a segment without a log does not exist.
    pub(crate) const ALL: [Self; 3] = [Self::Log, Self::Index, Self::State];

    const fn extension(self) -> &'static str {
        match self {
            Self::Log => "log",
            Self::Index => "index",
            Self::State => "state",
        }
    }
}

/// The directory of a topic.
pub(crate) fn topic_dir(dir: &Path, topic: TopicId) -> PathBuf {
    dir.join(topic.0.hyphenated().to_string())
}

/// The directory of a partition.
pub(crate) fn partition_dir(dir: &Path, partition: TopicPartition) -> PathBuf {
    topic_dir(dir, partition.topic).join(partition.partition.0.to_string())
}

/// One of a segment's files.
pub(crate) fn file(dir: &Path, id: SegmentId, kind: FileKind) -> PathBuf {
    partition_dir(dir, id.partition).join(name(id, kind))
}

/// The same without its directory.
pub(crate) fn name(id: SegmentId, kind: FileKind) -> String {
    let revision = if id.revision > 0 { format!(".r{}", id.revision) } else { String::new() };
    format!("{:020}.{}{revision}.{}", id.base.0, id.epoch.0, kind.extension())
}

/// Parses the name of a topic's directory.
pub(crate) fn parse_topic(name: &str) -> Option<TopicId> {
    let id = Uuid::try_parse(name).ok()?;
    (id.hyphenated().to_string() == name).then_some(TopicId(id))
}

/// Parses the name of a partition's directory.
pub(crate) fn parse_partition(name: &str) -> Option<PartitionIndex> {
    let index = name.parse::<i32>().ok().filter(|index| *index >= 0)?;
    (index.to_string() == name).then_some(PartitionIndex(index))
}

/// Parses the name of a log file of `partition`.
pub(crate) fn parse_log(partition: TopicPartition, name: &str) -> Option<SegmentId> {
    let (base, rest) = name.split_once('.')?;
    let epoch = rest.strip_suffix(".log")?;
    let (epoch, revision) = epoch.split_once(".r").unwrap_or((epoch, "0"));
    let plain = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if base.len() != 20 || !plain(base) || !plain(epoch) || !plain(revision) {
        return None;
    }
    let base = Offset(base.parse().ok()?);
    let epoch = Epoch(epoch.parse().ok()?);
    Some(SegmentId { partition, base, epoch, revision: revision.parse().ok()? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_segments_files_are_named_for_it_and_read_back() {
        let topic = TopicId(Uuid::from_u128(7));
        let partition = TopicPartition { topic, partition: PartitionIndex(3) };
        let id = SegmentId::original(partition, Offset(42), Epoch(5));
        let log = file(Path::new("d"), id, FileKind::Log);
        assert_eq!(
            log.to_str(),
            Some("d/00000000-0000-0000-0000-000000000007/3/00000000000000000042.5.log")
        );
        assert_eq!(parse_log(partition, "00000000000000000042.5.log"), Some(id));
        let revised = SegmentId { revision: 3, ..id };
        assert!(
            file(Path::new("d"), revised, FileKind::Log).ends_with("00000000000000000042.5.r3.log")
        );
        assert_eq!(parse_log(partition, "00000000000000000042.5.r3.log"), Some(revised));
        assert_eq!(parse_topic("00000000-0000-0000-0000-000000000007"), Some(topic));
        assert_eq!(parse_partition("3"), Some(PartitionIndex(3)));
    }

    #[test]
    fn what_is_not_a_name_of_ours_is_left_alone() {
        for name in ["", "42.5.log", "00000000000000000042.5.index", "00000000000000000042..log"] {
            assert_eq!(parse_log(TopicPartition::default(), name), None, "{name:?}");
        }
        for name in ["wal", "00000000000000000000000000000007", "{x}"] {
            assert_eq!(parse_topic(name), None, "{name:?}");
        }
        for name in ["-1", "+1", "01", "x", ""] {
            assert_eq!(parse_partition(name), None, "{name:?}");
        }
    }
}
