//! Readers that are far behind: their segment stays loaded, and a cold one is read ahead.

use std::{
    path::Path,
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use walrus_storage::{
    disk::{Disk, OpenMode, SimDisk, SimFaults},
    segment::{CHUNK_BYTES_MAX, ReadError},
    store::{Store, StoreConfig},
};
use walrus_types::{Offset, SegmentId};

use super::failing::{Counter, Failing};
use crate::store_support::*;

const DIR: &str = "/store";
const BATCHES: i64 = 20;
/// Batches of this size lie across the pieces of the read-ahead. A read returns one.
const BODY_BYTES: usize = 700_001;
const END: Offset = Offset(i64::MAX);

fn batch(segment: SegmentId, offset: i64, time: i64) -> bytes::Bytes {
    batch_of(segment, offset, 1, BODY_BYTES, time)
}

/// A disk with one closed store and one segment, and the bytes of that segment.
fn written(is_sealed: bool, cold_reads: f64) -> (SimDisk, SegmentId, Vec<u8>) {
    let disk = SimDisk::new(1);
    let id = id(0, 0, 1);
    let store = open_on(Arc::new(disk.clone()));
    let batches: Vec<_> = (0..BATCHES).map(|offset| batch(id, offset, 0)).collect();
    for batch in &batches {
        append(&store.segment(id), batch.clone());
    }
    if is_sealed {
        store.segment(id).seal(Offset(BATCHES)).unwrap();
    }
    store.close().unwrap();
    disk.set_faults(SimFaults { cold_reads, ..SimFaults::default() });
    (disk, id, batches.concat())
}

fn open_on(disk: Arc<dyn Disk>) -> Store {
    let config = StoreConfig { tail_bytes_max: 16 << 20, ..config() };
    Store::open(disk, Path::new(DIR), config).unwrap().0
}

fn until_written(store: &Store) {
    let deadline = Instant::now() + Duration::from_secs(60);
    while store.stats().unwritten_bytes > 0 {
        assert!(Instant::now() < deadline, "the background writer does not write");
        std::thread::sleep(Duration::from_millis(2));
    }
}

/// Reads one batch as a Fetch does: with a handle of its own, and first without waiting.
fn fetch(store: &Store, id: SegmentId, offset: i64) -> Result<Vec<u8>, ReadError> {
    let segment = store.segment(id);
    let from = Offset(offset);
    let chunk = segment.try_read(from, END, CHUNK_BYTES_MAX)?;
    Ok(flat(&chunk.map_or_else(|| segment.read(from, END, CHUNK_BYTES_MAX), Ok)?))
}

#[test]
fn only_a_reader_that_goes_on_in_a_cold_file_is_read_ahead_for() {
    let all: Vec<_> = (0..BATCHES).collect();
    for (what, cold_reads, offsets, is_read_ahead) in [
        ("cold", 1.0, &all[..], true),
        ("in the page cache", 0.0, &all, false),
        ("single reads", 1.0, &[0, 0, 6, 2], false),
        ("near the end", 1.0, &all[15..], false),
        ("two readers", 1.0, &[0, 1, 2, 0, 3, 1, 12, 4, 5], true),
    ] {
        let (disk, id, _) = written(true, cold_reads);
        let store = open_on(Arc::new(disk));
        for offset in offsets {
            assert!(
                fetch(&store, id, *offset).unwrap() == batch(id, *offset, 0),
                "{what}: {offset}"
            );
        }
        assert_eq!(store.stats().read_ahead_bytes > 0, is_read_ahead, "{what}");
    }
}

#[test]
fn a_reader_that_reaches_the_hot_tail_leaves_the_read_ahead_to_the_next_one() {
    let (disk, id, log) = written(false, 1.0);
    let store = open_on(Arc::new(disk));
    let segment = store.segment(id);
    for offset in BATCHES..BATCHES + 3 {
        append(&segment, batch(id, offset, 0));
    }
    until_written(&store);
    for _ in 0..2 {
        read_all(&segment, Offset(0), CHUNK_BYTES_MAX);
    }
    assert!(store.stats().read_ahead_bytes > 3 * log.len() as u64 / 2);
}

#[test]
fn the_index_of_a_sealed_segment_is_loaded_once_and_its_handle_does_not_delay_a_deletion() {
    let (disk, id, _) = written(true, 0.0);
    let store = open_on(Arc::new(disk));
    fetch(&store, id, 0).unwrap();
    let next = store.segment(id).try_read(Offset(1), END, CHUNK_BYTES_MAX).unwrap();
    assert!(next.is_some(), "the next fetch would have to load the index again");
    let handle = Arc::downgrade(&store.segment(id));
    store.prune(id).unwrap();
    assert_eq!(handle.strong_count(), 0);
}

#[test]
fn a_store_that_is_dropped_keeps_no_segment_of_its_readers() {
    let (disk, id, _) = written(true, 1.0);
    let store = open_on(Arc::new(disk));
    for offset in 0..3 {
        fetch(&store, id, offset).unwrap();
    }
    let handle = Arc::downgrade(&store.segment(id));
    drop(store);
    assert_eq!(handle.strong_count(), 0);
}

#[test]
fn batches_that_were_read_ahead_and_then_truncated_are_not_returned() {
    let (disk, id, _) = written(false, 1.0);
    let store = open_on(Arc::new(disk));
    let segment = store.segment(id);
    for offset in 0..2 {
        fetch(&store, id, offset).unwrap();
    }
    segment.truncate(Offset(2), Box::new(|_durable| {})).unwrap();
    // More than the hot tail holds, so that the first ones are read from the file.
    for offset in 2..BATCHES {
        append(&segment, batch(id, offset, 7));
    }
    until_written(&store);
    assert!(fetch(&store, id, 2).unwrap() == batch(id, 2, 7));
}

#[test]
fn damage_is_reported_at_its_batch_and_a_healed_batch_is_returned() {
    let (disk, id, log) = written(true, 1.0);
    let path = log_path(Path::new(DIR), id);
    let batch_bytes = log.len() / 20;
    for offset in [2, 5] {
        disk.flip(&path, (offset * batch_bytes + 100) as u64, 1).unwrap();
    }
    let store = open_on(Arc::new(disk.clone()));
    for offset in 0..5 {
        if offset == 2 {
            // It was read ahead with the batch before it.
            let file = disk.open(&path, OpenMode::ReadWrite).unwrap();
            file.write_at(&log[..3 * batch_bytes], 0).unwrap();
        }
        assert!(fetch(&store, id, offset).unwrap() == batch(id, offset, 0), "{offset}");
    }
    let damaged = fetch(&store, id, 5).map(|bytes| bytes.len());
    assert!(
        matches!(damaged, Err(ReadError::Damaged { from: Offset(5), to: Offset(6), .. })),
        "{damaged:?}"
    );
}

#[test]
fn whichever_operation_fails_a_reader_gets_every_batch_or_an_error() {
    let (disk, id, log) = written(true, 1.0);
    for fails_at in 1.. {
        let operations = (1_u64 << 32).into();
        let counter = Arc::new(Counter { operations, fails_at, errno: libc::EIO, panics_in: None });
        let disk: Arc<dyn Disk> = Arc::new(disk.clone());
        let store = open_on(Arc::new(Failing(disk, Arc::clone(&counter))));
        counter.operations.store(0, Ordering::Relaxed);
        let read = |offset| match fetch(&store, id, offset) {
            Err(ReadError::Io { .. }) => fetch(&store, id, offset).unwrap(),
            read => read.unwrap(),
        };
        assert!((0..BATCHES).map(read).collect::<Vec<_>>().concat() == log, "operation {fails_at}");
        if counter.operations.swap(1 << 32, Ordering::Relaxed) < fails_at {
            return assert!(fails_at > 10, "the read-ahead alone reads seven times");
        }
    }
}
