//! The quarantine: what goes there is never lost on its way, and stays readable.

use std::{
    fs,
    path::Path,
    sync::{Arc, atomic::AtomicU64},
};

use walrus_storage::{
    disk::{Disk, SimDisk},
    store::{
        QuarantineContent, QuarantineError, QuarantineId, QuarantineNote, QuarantineReason, Store,
        StoreConfig, StoreDriver, Stores,
    },
    wal::WalConfig,
};
use walrus_types::{Offset, SegmentId};

use super::failing::{Counter, Failing};
use crate::store_support::{
    append, batch_of, config, fill, id, lazy_config, log_path, open, open_with, read_all,
};

const NOTE: QuarantineNote =
    QuarantineNote { reason: QuarantineReason::BeyondCut, is_committed: false };

/// The intact batches of an entry, and the number of its other bytes.
fn content(store: &Store, id: QuarantineId) -> (Vec<u8>, u64) {
    let mut all = (Vec::new(), 0);
    let mut from = None;
    loop {
        let page = store.read_quarantined(id, from).unwrap().unwrap();
        all.0.extend(page.batches);
        all.1 += page.damaged_bytes;
        from = page.next;
        if from.is_none() {
            return all;
        }
    }
}

fn flip(path: &Path, at: usize) {
    let mut bytes = fs::read(path).unwrap();
    bytes[at] ^= 1;
    fs::write(path, bytes).unwrap();
}

#[test]
fn a_segment_goes_there_with_its_unwritten_batches_and_its_name_is_free_again() {
    let dir = tempfile::tempdir().unwrap();
    let (store, _) = open_with(dir.path(), lazy_config());
    let segment = id(0, 30, 2);
    let batches = fill(&store.segment(segment), 5);
    let entries = store.quarantine_segments(&[(segment, NOTE), (id(0, 90, 3), NOTE)]).unwrap();
    assert_eq!(entries.len(), 1, "a segment without batches gets no entry");
    assert_eq!(entries[0].end, Some(Offset(45)));
    let newer = fill(&store.segment(segment), 1);
    drop(store);

    let store = open(dir.path());
    assert_eq!(store.quarantined().unwrap(), entries);
    assert_eq!(content(&store, entries[0].id), (batches.concat(), 0));
    assert_eq!(read_all(&store.segment(segment), Offset(30), 1 << 20), newer.concat());
    assert_eq!(store.topics_on_disk().unwrap(), [segment.partition.topic]);

    assert_eq!(store.discard_quarantined(&[entries[0].id]).unwrap(), entries);
    assert_eq!(fs::read_dir(dir.path().join("quarantine")).unwrap().count(), 0);
}

#[test]
fn an_entry_outlasts_damage_to_its_description_and_to_some_of_its_batches() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let segment = id(0, 0, 1);
    let batches = fill(&store.segment(segment), 6);
    let entry = store.quarantine_tail(segment, Offset(6), NOTE).unwrap().unwrap();
    store.quarantine_tail(segment, Offset(6), NOTE).unwrap();
    assert_eq!(store.quarantined().unwrap().len(), 1, "a repeated copy makes no second entry");
    drop(store);
    let quarantine = dir.path().join("quarantine");
    flip(&quarantine.join(format!("{}.about", entry.id)), 3);
    // The length field of its second batch.
    flip(&quarantine.join(entry.file_name()), batches[2].len() + 10);

    let store = open(dir.path());
    let found = store.quarantined().unwrap().remove(0);
    let undescribed = QuarantineNote { reason: QuarantineReason::Undescribed, is_committed: true };
    assert_eq!((found.note, found.bytes), (undescribed, entry.bytes));
    assert_eq!(found.content, QuarantineContent::Batches { segment, first: Offset(6) });
    let intact = [&batches[2][..], &batches[4], &batches[5]].concat();
    assert_eq!(content(&store, entry.id), (intact, batches[3].len() as u64));
}

#[test]
fn a_full_disk_takes_a_whole_segment_but_no_copy() {
    let dir = tempfile::tempdir().unwrap();
    let segment = id(0, 0, 1);
    let disk = SimDisk::new(1);
    let (store, mut driver) = inline(Arc::new(disk.clone()), dir.path());
    let batches = write(&store, &mut driver, segment);
    let bytes_max = Some(disk.bytes_used());
    disk.set_faults(walrus_storage::disk::SimFaults { bytes_max, ..Default::default() });

    let copied = store.quarantine_tail(segment, Offset(1), NOTE);
    assert!(matches!(copied, Err(QuarantineError::NoRoom | QuarantineError::Io(_))), "{copied:?}");
    assert_eq!(store.quarantined().unwrap(), []);
    let entries = store.quarantine_segments(&[(segment, NOTE)]).unwrap();
    assert_eq!(content(&store, entries[0].id).0, batches.concat());
}

fn inline(disk: Arc<dyn Disk>, dir: &Path) -> (Store, StoreDriver) {
    let wal = WalConfig { file_bytes: 128 << 10, files: 2, ..WalConfig::small() };
    let config = StoreConfig { wal, checkpoint_bytes: 16 << 10, ..config() };
    let (store, driver, _) = Store::open_inline(disk, dir, config).unwrap();
    (store, driver)
}

/// Three batches with one offset each, in the segment's file.
fn write(store: &Store, driver: &mut StoreDriver, segment: SegmentId) -> Vec<bytes::Bytes> {
    let batches: Vec<_> = (0..3).map(|offset| batch_of(segment, offset, 1, 5_000, 0)).collect();
    for batch in &batches {
        store.segment(segment).append(batch.clone(), Box::new(|_| {})).unwrap();
    }
    while driver.step_wal() {}
    driver.begin_checkpoint().and_then(|()| driver.finish_checkpoint()).unwrap();
    batches
}

/// The n-th operation of the disk fails, and then its power.
#[test]
fn after_a_failure_and_a_power_cut_the_batches_are_in_the_log_or_in_the_quarantine() {
    let dir = Path::new("/data");
    let segment = id(0, 0, 1);
    for (seed, is_whole) in (0..8).flat_map(|seed| [(seed, true), (seed, false)]) {
        for step in 1.. {
            let disk = SimDisk::new(seed * 1_000 + step);
            // Out of reach until the batches are written.
            let fails_at = u64::MAX / 2;
            let operations = AtomicU64::new(0);
            let counter =
                Arc::new(Counter { operations, fails_at, errno: libc::EIO, panics_in: None });
            let inner: Arc<dyn Disk> = Arc::new(disk.clone());
            let (store, mut driver) = inline(Arc::new(Failing(inner, Arc::clone(&counter))), dir);
            let tail = write(&store, &mut driver, segment)[1..].concat();
            counter.operations.store(fails_at - step, std::sync::atomic::Ordering::Relaxed);
            if is_whole {
                drop(store.quarantine_segments(&[(segment, NOTE)]));
            } else if store.quarantine_tail(segment, Offset(1), NOTE).is_ok() {
                drop(store.segment(segment).truncate(Offset(1), Box::new(|_| {})));
            }
            let operations = counter.operations.swap(0, std::sync::atomic::Ordering::Relaxed);
            while driver.step_wal() {}

            let (store, _driver) = inline(Arc::new(disk.power_cut()), dir);
            let is_in_log = read_all(&store.segment(segment), Offset(0), 1 << 20).ends_with(&tail);
            let entries = store.quarantined().unwrap();
            let is_saved = entries.iter().any(|entry| content(&store, entry.id).0.ends_with(&tail));
            assert!(is_in_log || is_saved, "seed {seed}, step {step}, whole: {is_whole}");
            if operations < fails_at {
                assert!(is_saved && !is_in_log, "nothing has failed at step {step}");
                break;
            }
        }
    }
}

#[test]
fn a_disk_is_removed_only_after_its_quarantine_has_moved() {
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [first, second] = [0, 1].map(|at| open(dirs[at].path()));
    let file = dirs[1].path().join("stray");
    fs::write(&file, b"bytes").unwrap();
    let entry = second.quarantine_file(&file, NOTE).unwrap();
    let stores = Stores::new("first".into(), first.clone());
    stores.add("second".into(), second).unwrap();
    assert!(stores.remove(Path::new("second")).is_none());

    stores.move_quarantined(&entry, &stores.members()[1]).unwrap();
    assert!(stores.remove(Path::new("second")).is_some());
    assert_eq!(first.quarantined().unwrap(), [Arc::clone(&entry)]);
    assert_eq!(
        fs::read(dirs[0].path().join("quarantine").join(entry.file_name())).unwrap(),
        b"bytes"
    );
}

#[test]
fn of_two_copies_one_is_deleted_only_if_the_other_has_all_its_records() {
    let segment = id(0, 0, 1);
    for (damaged, quarantined) in
        [([None, Some(1)], 0), ([Some(1), Some(1)], 0), ([Some(1), Some(2)], 1)]
    {
        let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let [first, second] = [0, 1].map(|at| {
            let store = open(dirs[at].path());
            let batches = fill(&store.segment(segment), 4);
            store.close().unwrap();
            if let Some(batch) = damaged[at] {
                flip(&log_path(dirs[at].path(), segment), batch * batches[0].len() + 100);
            }
            open(dirs[at].path())
        });
        let stores = Stores::new("first".into(), first);
        stores.add("second".into(), second).unwrap();
        assert_eq!(stores.quarantined().unwrap().len(), quarantined, "{damaged:?}");
    }
}

#[test]
fn a_copy_with_other_records_at_the_same_offsets_is_not_deleted() {
    // More segments than a start reads without a reason.
    let segments: Vec<_> = (0..12).map(|partition| id(partition, 0, 1)).collect();
    let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [first, second] = [0, 1].map(|at| open(dirs[at].path()));
    for id in &segments {
        // The copy that was made later has something shorter in the place of the first batch.
        append(&first.segment(*id), batch_of(*id, 0, 3, 80, 0));
        fill(&first.segment(*id), 3);
        fill(&second.segment(*id), 4);
    }
    let stores = Stores::new("first".into(), first);
    stores.add("second".into(), second).unwrap();
    assert_eq!(stores.quarantined().unwrap().len(), segments.len());
}

#[test]
fn a_copy_of_a_damaged_tail_gives_back_every_intact_batch() {
    let dir = tempfile::tempdir().unwrap();
    let segment = id(0, 0, 1);
    let store = open(dir.path());
    let batches = fill(&store.segment(segment), 4);
    store.segment(segment).seal(Offset(12)).unwrap();
    store.close().unwrap();
    flip(&log_path(dir.path(), segment), batches[0].len() + 100);

    let store = open(dir.path());
    let entry = store.quarantine_tail(segment, Offset(0), NOTE).unwrap().unwrap();
    let intact = [&batches[0][..], &batches[2], &batches[3]].concat();
    assert_eq!(content(&store, entry.id), (intact, 0));
}

#[test]
fn a_damaged_offset_in_an_entry_hides_no_later_batch() {
    let dir = tempfile::tempdir().unwrap();
    let segment = id(0, 0, 1);
    let store = open(dir.path());
    let batches = [0, 9, 30].map(|base| batch_of(segment, base, 3, 200, 0));
    let entry = store.quarantine_batches(segment, &batches.concat(), NOTE).unwrap().unwrap();
    assert_eq!((content(&store, entry.id), entry.end), ((batches.concat(), 0), Some(Offset(33))));
    // The second batch seems to begin at offset 265.
    flip(&dir.path().join("quarantine").join(entry.file_name()), batches[0].len() + 6);
    let intact = [&batches[0][..], &batches[2]].concat();
    assert_eq!(content(&store, entry.id), (intact, batches[1].len() as u64));
}
