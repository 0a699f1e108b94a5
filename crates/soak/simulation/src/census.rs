//! Finds the intact batches on the drives of a cluster and in its bucket.
//!
//! This reads the simulated drives directly, so it takes no time and no node notices it. It knows
//! nothing of the place that a batch should have, so it also finds those behind damage.

use std::{
    ops::Range,
    path::{Path, PathBuf},
};

use walrus_types::{
    Epoch, NodeId,
    batch::{self, BatchHeader},
    limits::INFLATED_BYTES_MAX,
};
use walrus_wire::records::Records;

use crate::{cluster::Cluster, node::Node, operator::drives, run::Run, wal_groups};

/// The position of the byte [`batch::MAGIC`] in a batch.
const MAGIC_AT: usize = 16;
const MAGIC: u8 = batch::MAGIC.cast_unsigned();
const SECTOR_BYTES: usize = 512;
const QUARANTINE: &str = "quarantine";

/// One record or marker. All its copies have the same mark, those of a record also after a compaction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Mark {
    pub(crate) offset: i64,
    pub(crate) value_crc: u32,
    pub(crate) is_marker: bool,
    /// The records of coordinators have none.
    pub(crate) has_producer: bool,
    timestamp: i64,
    /// The markers of one transaction are alike, and may have the same offset in two partitions.
    epoch_of_marker: Option<Epoch>,
}

/// Where a batch lies.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BatchLocation {
    /// `None` is the bucket.
    pub(crate) node: Option<NodeId>,
    pub(crate) path: PathBuf,
    position: usize,
    /// That of the whole batch, because its own leaves out the offset and the epoch. In a write-ahead
    /// log it is that of the whole group, whose heads say where the batch belongs.
    checksum: u32,
}

#[derive(Debug, Clone)]
pub(crate) struct Found {
    pub(crate) place: BatchLocation,
    pub(crate) marks: Vec<Mark>,
}

impl BatchLocation {
    pub(crate) fn has_same_batch(&self, other: &Self) -> bool {
        self.checksum == other.checksum
    }

    pub(crate) fn is_in_log(&self) -> bool {
        wal_groups::is_log(&self.path)
    }

    pub(crate) fn is_in_quarantine(&self) -> bool {
        is_in_quarantine(&self.path)
    }
}

pub(crate) fn is_in_quarantine(path: &Path) -> bool {
    path.iter().any(|part| part == QUARANTINE)
}

/// The copies that Walrus could use: not those in the groups of a log that are released.
pub(crate) fn usable(run: &Run, cluster: &Cluster) -> Vec<Found> {
    let mut found = Vec::new();
    for node in cluster.nodes() {
        found.extend(in_files(&node, |path| !wal_groups::is_log(path)));
        for drive in drives::all_of(&node) {
            for groups in wal_groups::logs(&drive).into_values() {
                let released = groups.iter().map(|group| group.released).max().unwrap_or(0);
                for group in groups.iter().filter(|group| group.lsn >= released) {
                    let checksum = batch::crc32c(&group.bytes);
                    for mut copy in in_bytes(Some(node.id), &group.path, &group.bytes) {
                        copy.place.position += group.position;
                        copy.place.checksum = checksum;
                        found.push(copy);
                    }
                }
            }
        }
    }
    let bucket = run.world.bucket(&cluster.bucket_name());
    for (name, _bytes) in bucket.objects() {
        let content = bucket.content(&name).unwrap_or_default();
        found.extend(in_bytes(None, Path::new(&name), &content));
    }
    found
}

/// All batches in the wanted files of a node.
pub(crate) fn in_files(node: &Node, is_wanted: impl Fn(&Path) -> bool) -> Vec<Found> {
    let mut found = Vec::new();
    for drive in drives::all_of(node) {
        for (path, _bytes) in drive.files() {
            if is_wanted(&path) {
                let content = drive.content(&path).unwrap_or_default();
                found.extend(in_bytes(Some(node.id), &path, &content));
            }
        }
    }
    found
}

/// The positions of the wanted batches in a segment's file, up to its first damage.
pub(crate) fn positions(
    content: &[u8],
    is_wanted: impl Fn(&BatchHeader) -> bool,
) -> Vec<Range<usize>> {
    let mut positions = Vec::new();
    let mut at = 0;
    while let Ok(header) = batch::check_crc(&content[at..]) {
        if is_wanted(&header) {
            positions.push(at..at + header.batch_bytes);
        }
        at += header.batch_bytes;
    }
    positions
}

fn in_bytes(node: Option<NodeId>, path: &Path, bytes: &[u8]) -> Vec<Found> {
    let mut found = Vec::new();
    let mut at = MAGIC_AT;
    while at < bytes.len() {
        // Most of a write-ahead log is zeros.
        if at.is_multiple_of(SECTOR_BYTES) && bytes[at..].starts_with(&[0; SECTOR_BYTES]) {
            at += SECTOR_BYTES;
            continue;
        }
        let position = at - MAGIC_AT;
        if bytes[at] == MAGIC
            && let Ok(header) = batch::check_crc(&bytes[position..])
        {
            let whole = &bytes[position..position + header.batch_bytes];
            let checksum = batch::crc32c(whole);
            let place = BatchLocation { node, path: path.to_owned(), position, checksum };
            found.push(Found { place, marks: marks_of(&header, whole) });
            at += header.batch_bytes;
        } else {
            at += 1;
        }
    }
    found
}

fn marks_of(header: &BatchHeader, bytes: &[u8]) -> Vec<Mark> {
    let mut marks = Vec::new();
    let Ok(records) = Records::decode(bytes, INFLATED_BYTES_MAX) else { return marks };
    for record in (&records).into_iter().map_while(Result::ok) {
        marks.push(Mark {
            offset: record.offset.0,
            value_crc: batch::crc32c(record.value.unwrap_or_default()),
            is_marker: header.is_control(),
            has_producer: header.producer_id.0 >= 0,
            timestamp: record.timestamp.0,
            epoch_of_marker: header.is_control().then_some(header.epoch),
        });
    }
    marks
}

#[cfg(test)]
mod tests {
    use walrus_wire::records::{NewRecord, build_batch};

    use super::*;

    #[test]
    fn batches_are_found_behind_damage_and_behind_zeros() {
        let batch = build_batch(&[NewRecord { value: Some(b"value"), ..NewRecord::default() }]);
        let mut bytes = batch.repeat(3);
        bytes[batch.len() + 10] ^= 1;
        bytes.resize(4090, 0);
        bytes.extend_from_slice(&batch);
        let found = in_bytes(None, Path::new("file"), &bytes);
        let positions: Vec<_> = found.iter().map(|found| found.place.position).collect();
        assert_eq!(positions, [0, 2 * batch.len(), 4090]);
    }
}
