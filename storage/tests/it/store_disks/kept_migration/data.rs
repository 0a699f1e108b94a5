//! The directory of a store that version 0.4.0 has written, and was killed in.
//!
//! `kept-0.4.0.tar.gz` has it as `data`, with a ring of four files of 64 KiB. `expected` has the
//! acknowledged batches of each segment. The payload of each batch names its topic.
//!
//! | topic | segment |
//! |---|---|
//! | 1 | partition 0 is sealed, and has an extent in a file that was copied out and deleted |
//! | 1 | partition 1 is open. It was truncated, and got other batches at the same positions. Its last batches are only in kept files that belong to the write-ahead log |
//! | 2 | pruned, and retained |
//! | 3 | has no extents. Its last batches are only in the write-ahead log |
//! | 4 | deleted, but a kept file still has its batches |

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::{Arc, LazyLock},
};

use uuid::Uuid;
use walrus_storage::{
    disk::{Disk, OpenMode, SimDisk},
    store::{Store, StoreConfig, StoreDriver, StoreOpenError, StoreOpened},
};
use walrus_types::{Epoch, Offset, PartitionIndex, SegmentId, TopicId, TopicPartition};

use crate::store_support::{config, log_path};

pub(super) const DIR: &str = "/data";
pub(super) const FILE_BYTES: u64 = 64 << 10;
pub(super) const SEALED: SegmentId = segment(1, 0);
pub(super) const OPEN: SegmentId = segment(1, 1);
pub(super) const PRUNED: SegmentId = segment(2, 0);
pub(super) const QUIET: SegmentId = segment(3, 0);
pub(super) const DELETED: SegmentId = segment(4, 0);

static FILES: LazyLock<BTreeMap<PathBuf, Vec<u8>>> = LazyLock::new(unpack);

const fn segment(topic: u128, partition: i32) -> SegmentId {
    let topic = TopicId(Uuid::from_u128(topic));
    let partition = TopicPartition { topic, partition: PartitionIndex(partition) };
    SegmentId { partition, base: Offset(0), epoch: Epoch(1), revision: 0 }
}

fn unpack() -> BTreeMap<PathBuf, Vec<u8>> {
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/kept-0.4.0.tar.gz");
    let root = tempfile::tempdir().unwrap();
    let status = Command::new("tar").args(["-xzf", archive, "-C"]).arg(root.path()).status();
    assert!(status.unwrap().success());
    let mut files = BTreeMap::new();
    let mut paths = vec![root.path().to_path_buf()];
    while let Some(path) = paths.pop() {
        if path.is_dir() {
            paths.extend(fs::read_dir(path).unwrap().map(|entry| entry.unwrap().path()));
        } else {
            let name = Path::new("/").join(path.strip_prefix(root.path()).unwrap());
            files.insert(name, fs::read(path).unwrap());
        }
    }
    files
}

/// A disk with the directory, all of it durable.
pub(super) fn disk(seed: u64) -> SimDisk {
    let disk = SimDisk::new(seed);
    for path in files("") {
        put_back(&disk, &path);
    }
    disk
}

/// The directory's files whose names end so, in the order of their paths.
pub(super) fn files(name_end: &str) -> Vec<PathBuf> {
    let is_wanted = |path: &&PathBuf| path.starts_with(DIR) && ends_with(path, name_end);
    FILES.keys().filter(is_wanted).cloned().collect()
}

pub(super) fn ends_with(path: &Path, name_end: &str) -> bool {
    path.to_string_lossy().ends_with(name_end)
}

pub(super) fn original(path: &Path) -> &'static [u8] {
    &FILES[path]
}

/// Writes a file as 0.4.0 has left it. The holes of a log take no space.
pub(super) fn put_back(disk: &SimDisk, path: &Path) {
    const PIECE_BYTES: usize = 512;
    let dir = path.parent().unwrap();
    disk.create_dir_all(dir).unwrap();
    let file = disk.open(path, OpenMode::Create).unwrap();
    file.set_len_bytes(0).unwrap();
    file.set_len_bytes(original(path).len() as u64).unwrap();
    let has_holes = ends_with(path, ".log") || ends_with(path, ".pruned");
    for (number, piece) in original(path).chunks(PIECE_BYTES).enumerate() {
        if !has_holes || piece.iter().any(|byte| *byte != 0) {
            file.write_at(piece, (number * PIECE_BYTES) as u64).unwrap();
        }
    }
    file.sync().unwrap();
    disk.sync_dir(dir).unwrap();
}

pub(super) fn remove(disk: &SimDisk, path: &Path) {
    disk.remove_file(path).unwrap();
    disk.sync_dir(path.parent().unwrap()).unwrap();
}

/// The acknowledged batches of a segment.
pub(super) fn expected(id: SegmentId) -> &'static [u8] {
    let TopicPartition { topic, partition } = id.partition;
    original(Path::new(&format!("/expected/{}-{}", topic.0.as_u128(), partition.0)))
}

/// The file of a segment's batches.
pub(super) fn log(id: SegmentId) -> PathBuf {
    if id == PRUNED { files(".pruned").remove(0) } else { log_path(Path::new(DIR), id) }
}

pub(super) fn start(
    disk: Arc<dyn Disk>,
) -> Result<(Store, StoreDriver, StoreOpened), StoreOpenError> {
    let mut config = StoreConfig { checkpoint_bytes: 16 << 10, ..config() };
    config.wal.file_bytes = FILE_BYTES;
    Store::open_inline(disk, Path::new(DIR), config)
}

/// The segments whose files are not exactly their acknowledged batches.
pub(super) fn incomplete(disk: &SimDisk) -> Vec<SegmentId> {
    let is_incomplete =
        |id: &SegmentId| !disk.content(&log(*id)).is_ok_and(|log| log == expected(*id));
    [SEALED, OPEN, PRUNED, QUIET].into_iter().filter(is_incomplete).collect()
}

/// The files that have a batch of this segment's topic.
pub(super) fn files_with_topic_of(disk: &SimDisk, id: SegmentId) -> Vec<PathBuf> {
    let mark = format!("topic {} batch", id.partition.topic.0.as_u128());
    let has_mark = |path: &PathBuf| {
        disk.content(path).unwrap().windows(mark.len()).any(|bytes| bytes == mark.as_bytes())
    };
    disk.files().into_iter().map(|(path, _)| path).filter(has_mark).collect()
}
