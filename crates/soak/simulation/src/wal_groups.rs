//! Reads the groups of the write-ahead logs on a drive.

use std::{
    collections::BTreeMap,
    ops::Range,
    path::{Path, PathBuf},
};

use walrus_machines::Drive;
use walrus_storage::store::logged;
use walrus_types::{SegmentId, batch};

/// These describe a group as `storage/src/wal/format.rs` writes it.
const GROUP_MAGIC: &[u8] = b"WGr\x01";
const PAGE_BYTES: usize = 4096;
const HEADER_BYTES: usize = 72;
/// The fixed part of an entry's head ends with the kind, and the length of the rest.
const HEAD_FIXED_BYTES: usize = 28;

/// A durable write of a log.
pub(crate) struct Group {
    pub(crate) path: PathBuf,
    pub(crate) position: usize,
    pub(crate) bytes: Vec<u8>,
    entries: u64,
    ring_id: u64,
    pub(crate) lsn: u64,
    pub(crate) durable: u64,
    pub(crate) released: u64,
}

pub(crate) fn is_log(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "wal")
}

/// The groups on a drive, by the id of their ring.
pub(crate) fn logs(drive: &Drive) -> BTreeMap<u64, Vec<Group>> {
    let mut logs: BTreeMap<u64, Vec<Group>> = BTreeMap::new();
    for (path, _) in drive.files() {
        if !is_log(&path) {
            continue;
        }
        let Ok(content) = drive.content(&path) else { continue };
        for position in (PAGE_BYTES..content.len()).step_by(PAGE_BYTES) {
            if let Some(group) = Group::parse(&path, position, &content[position..]) {
                logs.entry(group.ring_id).or_default().push(group);
            }
        }
    }
    logs
}

impl Group {
    fn parse(path: &Path, position: usize, bytes: &[u8]) -> Option<Self> {
        let number = |range: Range<usize>| bytes.get(range).map(little_endian);
        if !bytes.starts_with(GROUP_MAGIC)
            || number(4..8)? != u64::from(batch::crc32c(bytes.get(8..72)?))
        {
            return None;
        }
        Some(Self {
            path: path.to_owned(),
            position,
            bytes: bytes.get(..usize::try_from(number(20..24)?).ok()?)?.to_vec(),
            entries: number(12..16)?,
            ring_id: number(32..40)?,
            lsn: number(40..48)?,
            durable: number(56..64)?,
            released: number(64..72)?,
        })
    }

    /// The places in this group of the heads of a segment's entries, oldest first.
    pub(crate) fn heads_of(&self, segment: SegmentId) -> Vec<Range<usize>> {
        let mut heads = Vec::new();
        let mut start = HEADER_BYTES;
        for _ in 0..self.entries {
            let rest = start + HEAD_FIXED_BYTES;
            let Some(&[kind, length]) = self.bytes.get(rest - 2..rest) else { break };
            let end = rest + usize::from(length);
            let Some(head) = self.bytes.get(rest..end) else { break };
            if logged(kind, head).segment == Some(segment) {
                heads.push(start..end);
            }
            start = end;
        }
        heads
    }
}

fn little_endian(field: &[u8]) -> u64 {
    field.iter().rev().fold(0, |sum, byte| (sum << 8) | u64::from(*byte))
}
