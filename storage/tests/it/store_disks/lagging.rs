//! Readers that are far behind: their segment stays loaded, and their reads fill the page cache.

use std::{
    path::Path,
    sync::{Arc, atomic::Ordering},
};

use walrus_storage::{
    disk::{Disk, SimDisk, SimFaults},
    segment::{CHUNK_BYTES_MAX, ReadError},
    store::{Store, StoreConfig},
};
use walrus_types::{Offset, SegmentId};

use super::{
    failing::{Counter, Failing},
    page_cache::{CachedDisk, PageCache},
};
use crate::store_support::*;

const DIR: &str = "/store";
const BATCHES: i64 = 20;
/// A read returns one batch of this size.
const BODY_BYTES: usize = 700_001;
const END: Offset = Offset(i64::MAX);

fn batch(segment: SegmentId, offset: i64) -> bytes::Bytes {
    batch_of(segment, offset, 1, BODY_BYTES, 0)
}

/// A disk with one closed store and one sealed segment, and the bytes of that segment.
fn written(cold_reads: f64) -> (SimDisk, SegmentId, Vec<u8>) {
    let disk = SimDisk::new(1);
    let id = id(0, 0, 1);
    let store = open_on(Arc::new(disk.clone()));
    let batches: Vec<_> = (0..BATCHES).map(|offset| batch(id, offset)).collect();
    for batch in &batches {
        append(&store.segment(id), batch.clone());
    }
    store.segment(id).seal(Offset(BATCHES)).unwrap();
    store.close().unwrap();
    disk.set_faults(SimFaults { cold_reads, ..SimFaults::default() });
    (disk, id, batches.concat())
}

fn open_on(disk: Arc<dyn Disk>) -> Store {
    let config = StoreConfig { tail_bytes_max: 16 << 20, ..config() };
    Store::open(disk, Path::new(DIR), config).unwrap().0
}

/// A store whose segment is loaded, with nothing of its log in the page cache.
fn open_cold(disk: SimDisk, id: SegmentId) -> (Store, Arc<PageCache>) {
    let cache = Arc::new(PageCache::default());
    let path = log_path(Path::new(DIR), id);
    let disk = CachedDisk { disk: Arc::new(disk), path, cache: Arc::clone(&cache) };
    let store = open_on(Arc::new(disk));
    fetch(&store, id, 0).unwrap();
    cache.clear();
    (store, cache)
}

/// Reads one batch as a Fetch does: with a handle of its own, and first without waiting.
fn fetch(store: &Store, id: SegmentId, offset: i64) -> Result<Vec<u8>, ReadError> {
    let segment = store.segment(id);
    let from = Offset(offset);
    let chunk = segment.try_read(from, END, CHUNK_BYTES_MAX)?;
    Ok(flat(&chunk.map_or_else(|| segment.read(from, END, CHUNK_BYTES_MAX), Ok)?))
}

#[test]
fn a_second_reader_finds_every_batch_in_the_page_cache() {
    let (disk, id, log) = written(0.0);
    let (store, cache) = open_cold(disk, id);
    for offset in 0..BATCHES {
        assert!(fetch(&store, id, offset).unwrap() == batch(id, offset), "{offset}");
    }
    assert!(cache.has(0..log.len() as u64));
    for offset in 0..BATCHES {
        let read = store.segment(id).try_read(Offset(offset), END, CHUNK_BYTES_MAX).unwrap();
        assert!(read.is_some(), "the second reader of {offset} would wait for the disk");
    }
}

#[test]
fn the_index_of_a_sealed_segment_is_loaded_once_and_its_handle_does_not_delay_a_deletion() {
    let (disk, id, _) = written(0.0);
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
    let (disk, id, _) = written(1.0);
    let store = open_on(Arc::new(disk));
    for offset in 0..3 {
        fetch(&store, id, offset).unwrap();
    }
    let handle = Arc::downgrade(&store.segment(id));
    drop(store);
    assert_eq!(handle.strong_count(), 0);
}

#[test]
fn damage_in_a_cold_segment_is_reported_at_its_batch() {
    let (disk, id, log) = written(1.0);
    let batch_bytes = log.len() / 20;
    disk.flip(&log_path(Path::new(DIR), id), (13 * batch_bytes + 100) as u64, 1).unwrap();
    let store = open_on(Arc::new(disk));
    for offset in 0..13 {
        assert!(fetch(&store, id, offset).unwrap() == batch(id, offset), "{offset}");
    }
    let damaged = fetch(&store, id, 13).map(|bytes| bytes.len());
    assert!(
        matches!(damaged, Err(ReadError::Damaged { from: Offset(13), to: Offset(14), .. })),
        "{damaged:?}"
    );
}

#[test]
fn whichever_operation_fails_a_reader_gets_every_batch_or_an_error() {
    let (disk, id, log) = written(1.0);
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
            return assert!(fails_at > 20, "each of the batches takes a read");
        }
    }
}
