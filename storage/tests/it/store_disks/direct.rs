//! Direct writes with real threads and files.

use std::{
    fs,
    sync::{Arc, mpsc},
};

use twox_hash::XxHash3_128;
use walrus_storage::{
    disk::{Backend, Disk, RealDisk},
    store::{DirectWrites, Store, StoreConfig},
};
use walrus_types::Offset;

use super::failing::{Counter, Failing};
use crate::store_support::*;

#[test]
fn large_batches_are_written_once_and_all_are_acknowledged_in_order() {
    for past_cache_bytes_per_s in [0, u64::MAX] {
        let dir = tempfile::tempdir().unwrap();
        let (store, _) = open_with(dir.path(), StoreConfig { past_cache_bytes_per_s, ..config() });
        store.set_direct_writes(DirectWrites::From(50_000));
        let segments = [0, 1].map(|n| store.segment(id(n, 0, 1)));
        let (durable, order) = mpsc::channel();
        let mut logs = [Vec::new(), Vec::new()];
        for number in 0..60 {
            let segment = &segments[number % 2];
            let durable = durable.clone();
            let bytes = [100_001, 70, 90, 60_000, 4096][number % 5];
            let batch = batch_of(segment.id(), segment.end().unwrap().0, 1, bytes, 0);
            logs[number % 2].extend_from_slice(&batch);
            let done = move |result: Result<_, _>| durable.send(result.map(|_| number)).unwrap();
            segment.append(batch, Box::new(done)).unwrap();
        }
        assert!(order.iter().take(60).map(Result::unwrap).eq(0..60));
        let stats = store.stats();
        let all = u64::try_from(logs.concat().len()).unwrap();
        assert!(stats.direct.bytes > all * 9 / 10 && stats.wal.bytes < all / 4, "{all}: {stats:?}");
        for segment in &segments {
            segment.seal(Offset(30)).unwrap();
        }
        store.close().unwrap();

        let store = open(dir.path());
        for (segment, log) in segments.iter().zip(logs) {
            assert!(fs::read(log_path(dir.path(), segment.id())).unwrap() == log);
            let digest = store.segment(segment.id()).load().unwrap().digest;
            assert_eq!(digest, Some(XxHash3_128::oneshot(&log)));
        }
    }
}

#[test]
fn a_direct_batch_that_its_file_has_lost_is_reported_at_the_start() {
    let dir = tempfile::tempdir().unwrap();
    let (store, _) = open_with(dir.path(), lazy_config());
    store.set_direct_writes(DirectWrites::From(1));
    let id = id(0, 0, 1);
    for base in 0..3 {
        append(&store.segment(id), batch_of(id, base, 1, 20_000, 0));
    }
    drop(store);
    let mut log = fs::read(log_path(dir.path(), id)).unwrap();
    log[28_672..32_768].fill(0);
    fs::write(log_path(dir.path(), id), log).unwrap();

    let disk = Arc::new(RealDisk::new(Backend::Auto));
    let (store, opened) = Store::open(disk, dir.path(), config()).unwrap();
    let damage: Vec<_> = opened.damage.iter().map(|damage| (damage.from.0, damage.to.0)).collect();
    assert_eq!((damage, store.take_damaged()), (vec![(1, 2)], vec![id]));
    assert_eq!(store.segment(id).end().unwrap(), Offset(3));
}

#[test]
fn after_a_panic_of_the_direct_writer_its_batch_is_durable_and_close_returns_an_error() {
    let dir = tempfile::tempdir().unwrap();
    let id = id(0, 0, 1);
    let panics_in = Some("walrus-direct");
    let counter = Arc::new(Counter { operations: 0.into(), fails_at: 0, errno: 0, panics_in });
    let disk: Arc<dyn Disk> = Arc::new(RealDisk::new(Backend::Blocking));
    let (store, _) = Store::open(Arc::new(Failing(disk, counter)), dir.path(), config()).unwrap();
    store.set_direct_writes(DirectWrites::From(0));
    let batch = batch_of(id, 0, 1, 100_000, 0);
    append(&store.segment(id), batch.clone());
    store.close().unwrap_err();
    assert!(read_all(&open(dir.path()).segment(id), Offset(0), 1000) == batch);
}

#[test]
fn small_batches_are_written_directly_only_when_a_backlog_of_them_waits() {
    for (batches, bytes, is_direct) in [(5, 16_000, false), (60, 16_000, true), (1, 80_000, true)] {
        let disk = Arc::new(walrus_storage::disk::SimDisk::new(1));
        let (store, mut driver, _) = Store::open_inline(disk, "/data".as_ref(), config()).unwrap();
        store.set_direct_writes(DirectWrites::WhenCheaper);
        let segment = store.segment(id(0, 0, 1));
        for base in 0..batches {
            segment.append(batch_of(segment.id(), base, 1, bytes, 0), Box::new(drop)).unwrap();
        }
        while driver.step_wal() {}
        assert_eq!(store.stats().direct.bytes > 0, is_direct, "{batches} of {bytes} bytes");
    }
}
