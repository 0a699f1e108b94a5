//! The migration of a directory of version 0.4.0, which has batches in kept files.

mod data;

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::Arc,
};

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use walrus_storage::{
    disk::{Disk, OpenMode, SimDisk, SimFaults, UntouchedDisk},
    store::{Store, StoreDriver, StoreOpened, read_log},
};
use walrus_testing::{planted_bugs, seeds};
use walrus_types::{Offset, SegmentId};

use self::data::{DELETED, DIR, FILE_BYTES, OPEN, PRUNED, QUIET, SEALED, ends_with, incomplete};
use super::failing::{Counter, Failing};
use crate::store_support::{batch_of, read_all};

const NONE: [SegmentId; 0] = [];

fn start(disk: &SimDisk) -> (Store, StoreDriver, StoreOpened) {
    data::start(Arc::new(disk.clone())).unwrap()
}

/// Starts on a disk whose operation number `fails_at` fails. Returns the number of operations.
fn start_failing(disk: &SimDisk, fails_at: u64) -> u64 {
    let counter = Counter { operations: 0.into(), fails_at, errno: libc::EIO, panics_in: None };
    let counter = Arc::new(counter);
    let disk: Arc<dyn Disk> = Arc::new(disk.clone());
    drop(data::start(Arc::new(Failing(disk, Arc::clone(&counter)))));
    counter.operations.load(std::sync::atomic::Ordering::Relaxed)
}

/// Checks that a start reports no damage, and leaves every log complete by itself.
#[track_caller]
fn check_whole(disk: &SimDisk, what: &str) -> Store {
    let (store, _driver, opened) = start(disk);
    assert_eq!((opened.damage, opened.wal.damage), (vec![], vec![]), "{what}");
    assert_eq!(incomplete(disk), NONE, "{what}");
    assert!(!disk.files().iter().any(|(path, _)| ends_with(path, ".extents")), "{what}");
    store
}

/// [`OPEN`] got other batches after a truncation. If the record of that is lost, an outdated extent
/// takes their place, which the start must report. A node never appends after such a truncation.
#[track_caller]
fn check_whole_unless_open_is_reported(disk: &SimDisk, what: &str) {
    let (_store, _driver, opened) = start(disk);
    let reported: BTreeSet<_> = opened.damage.iter().map(|damage| damage.segment).collect();
    assert!(reported.iter().all(|id| *id == OPEN), "{what}: {reported:?}");
    assert_eq!(incomplete(disk), Vec::from_iter(reported), "{what}");
}

fn left_segments(store: &Store) -> Vec<SegmentId> {
    let all: BTreeSet<_> = store.left_files().into_iter().flat_map(|file| file.segments).collect();
    all.into_iter().collect()
}

/// The kept files that belong to the write-ahead log, oldest first.
fn in_log() -> Vec<PathBuf> {
    let mut files = data::files(".wal");
    files.retain(|path| path.starts_with("/data/kept"));
    files
}

#[test]
fn after_the_migration_each_log_is_complete_by_itself() {
    let disk = data::disk(1);
    assert_eq!(incomplete(&disk), [SEALED, OPEN, PRUNED, QUIET]);
    let store = check_whole(&disk, "the first start");
    for id in [SEALED, OPEN, QUIET] {
        assert!(read_all(&store.segment(id), Offset(0), 1 << 20) == data::expected(id), "{id}");
    }
    assert_eq!(left_segments(&store), [DELETED]);
    store.delete_left_file(&store.left_files()[0]).unwrap();
    assert_eq!(store.left_files(), []);
    drop(store);

    check_whole(&disk, "the second start");
    assert!(!disk.contains(Path::new("/data/kept")));
    assert_eq!(disk.list(Path::new("/data/wal")).unwrap().len(), 4, "a marker is left");
}

#[test]
fn a_file_that_is_left_has_no_batch_that_a_log_has_taken() {
    let disk = data::disk(1);
    let left = check_whole(&disk, "the first start").left_files().remove(0);
    assert!(data::files_with_topic_of(&disk, DELETED).contains(&left.path));
    assert!(!data::files_with_topic_of(&disk, SEALED).contains(&left.path));
    assert_eq!(check_whole(&disk, "the second start").left_files(), [left]);
}

#[test]
fn a_kill_or_a_power_cut_at_any_step_loses_nothing() {
    let steps = start_failing(&data::disk(1), 0);
    assert!(steps > 200, "{steps}");
    for step in seeds::some_of(1..=steps + 1) {
        let disk = data::disk(step);
        start_failing(&disk, step);
        for _ in 0..2 {
            check_whole(&disk.power_cut(), &format!("a power cut at step {step}"));
        }
        let store = check_whole(&disk, &format!("a kill at step {step}"));
        assert!(left_segments(&store).contains(&DELETED), "step {step}");
        check_whole(&disk.power_cut(), &format!("a power cut after a kill at step {step}"));
    }
}

#[test]
fn nothing_is_lost_when_crashes_failed_flushes_and_missing_files_come_together() {
    seeds::each(100, run);
}

planted_bugs!(
    run,
    [
        ("migration-ring-unflushed", 100),
        ("migration-copy-unflushed", 100),
        ("migration-deletes-unclaimed", 100),
        ("migration-overwrites", 100),
    ]
);

fn run(seed: u64) {
    let mut random = StdRng::seed_from_u64(seed);
    let mut disk = data::disk(seed);
    for extents in data::files(".extents") {
        if random.random_ratio(1, 3) {
            data::remove(&disk, &extents);
        }
    }
    let absent = random.random_ratio(1, 3).then(|| data::log(SEALED));
    if let Some(log) = &absent {
        data::remove(&disk, log);
    }
    for _ in 0..random.random_range(1..5) {
        let sync_fails_at = random.random_ratio(1, 3).then(|| random.random_range(1..40));
        disk.set_faults(SimFaults { sync_fails_at, ..SimFaults::default() });
        start_failing(&disk, random.random_range(1..600));
        disk.set_faults(SimFaults::default());
        if random.random() {
            disk = disk.power_cut();
        }
    }
    if let Some(log) = &absent {
        data::put_back(&disk, log);
    }
    check_whole(&disk, "the last start");
    check_whole(&disk.power_cut(), "a power cut after it");
}

#[test]
fn room_for_one_file_is_enough_and_less_loses_nothing() {
    let mut refusals = 0;
    for free in (0..=2 * FILE_BYTES).step_by(4096) {
        let disk = data::disk(free);
        disk.set_faults(SimFaults {
            bytes_max: Some(disk.bytes_used() + free),
            ..SimFaults::default()
        });
        if let Err(error) = data::start(Arc::new(disk.clone())) {
            assert!(free < FILE_BYTES, "{free} bytes are free: {error}");
            refusals += 1;
            assert!(error.to_string().contains("full") || error.to_string().contains("Make room"));
        }
        check_whole(&disk.power_cut(), &format!("{free} bytes were free"));
    }
    assert!(refusals > 0);
}

#[test]
fn a_full_disk_ends_the_migration_with_advice_before_its_last_bytes_are_taken() {
    let disk = data::disk(1);
    // This replays the write-ahead log, so that only the migration needs room afterwards.
    start(&disk);
    let kept = data::files(".kept").remove(0);
    for path in [&kept, &data::log(SEALED)] {
        data::put_back(&disk, path);
    }
    disk.set_faults(SimFaults {
        bytes_max: Some(disk.bytes_used() + 5000),
        ..SimFaults::default()
    });
    let error = data::start(Arc::new(disk.clone())).map(drop).unwrap_err().to_string();
    assert!(error.contains("No record is lost. Make room on this disk"), "{error}");
    assert!(disk.contains(&kept) && disk.free_bytes(Path::new(DIR)).unwrap() == 5000);
}

#[test]
fn heads_make_up_for_damaged_short_and_missing_extents() {
    for extents in data::files(".extents") {
        let bytes = data::original(&extents).len() as u64;
        let is_of_open = extents.parent() == data::log(OPEN).parent();
        let check = |disk: &SimDisk, what: &str| {
            if is_of_open {
                check_whole_unless_open_is_reported(disk, what);
            } else {
                check_whole(disk, what);
            }
        };
        for at in (0..bytes).step_by(32) {
            let disk = data::disk(at);
            disk.flip(&extents, at + at / 32 % 32, 4).unwrap();
            check(&disk, &format!("a bit of record {at} of {extents:?}"));
            let disk = data::disk(at);
            disk.open(&extents, OpenMode::ReadWrite).unwrap().set_len_bytes(at).unwrap();
            check(&disk, &format!("{at} bytes of {extents:?}"));
        }
    }
    let disk = data::disk(1);
    for extents in data::files(".extents") {
        data::remove(&disk, &extents);
    }
    check_whole(&disk, "no extents at all");
}

#[test]
fn extents_make_up_for_damaged_heads() {
    for kept in data::files(".kept") {
        // The first header, and the first head.
        for at in [4096 + 35, 4096 + 80] {
            let disk = data::disk(1);
            disk.flip(&kept, at, 1).unwrap();
            check_whole(&disk, &format!("byte {at} of {kept:?}"));
        }
    }
}

#[test]
fn a_file_with_batches_that_neither_heads_nor_extents_name_stays_whole() {
    for kept in data::files(".kept") {
        let disk = data::disk(1);
        for extents in data::files(".extents") {
            data::remove(&disk, &extents);
        }
        let group_with_batches = data::original(&kept).chunks(4096).position(|page| {
            page.starts_with(b"WGr") && page.windows(7).any(|bytes| bytes == b"topic 1")
        });
        disk.flip(&kept, 4096 * group_with_batches.unwrap() as u64 + 40, 1).unwrap();
        let content = disk.content(&kept).unwrap();
        for _ in 0..2 {
            let (store, _driver, opened) = start(&disk);
            assert!(!opened.damage.is_empty(), "{kept:?}");
            let left = store.left_files().into_iter().find(|file| file.is_damaged).unwrap();
            assert!(disk.content(&left.path).unwrap() == content);
        }
    }
}

#[test]
fn a_flipped_bit_in_a_kept_file_costs_one_batch_at_most_and_is_reported() {
    let mut reports = 0;
    for kept in data::files(".kept") {
        for at in (0..data::original(&kept).len() as u64).step_by(1999) {
            let disk = data::disk(at);
            disk.flip(&kept, at, 1).unwrap();
            let (store, _driver, opened) = start(&disk);
            let mut damaged = incomplete(&disk);
            damaged.retain(|id| *id != PRUNED);
            assert_eq!(store.take_damaged(), damaged, "byte {at} of {kept:?}");
            // A batch has two records.
            assert!(opened.damage.iter().all(|damage| damage.to.0 - damage.from.0 <= 2));
            reports += damaged.len();
        }
    }
    assert!(reports > 10, "{reports}");
}

#[test]
fn a_missing_or_short_kept_file_is_reported_by_each_start_until_it_is_back() {
    for (kept, is_short) in
        data::files(".kept").iter().flat_map(|kept| [(kept, false), (kept, true)])
    {
        let disk = data::disk(1);
        if is_short {
            disk.open(kept, OpenMode::ReadWrite).unwrap().set_len_bytes(20_000).unwrap();
        } else {
            data::remove(&disk, kept);
        }
        for _ in 0..2 {
            assert_eq!(start(&disk).0.take_damaged(), [SEALED, OPEN], "{kept:?}");
        }
        data::put_back(&disk, kept);
        check_whole(&disk, &format!("{kept:?} is back"));
    }
}

#[test]
fn the_loss_of_the_whole_directory_of_kept_files_is_reported() {
    let disk = data::disk(1);
    disk.remove_dir_all(Path::new("/data/kept")).unwrap();
    for (marker, _) in
        disk.files().iter().filter(|(path, _)| path.to_string_lossy().contains("kept-"))
    {
        data::remove(&disk, marker);
    }
    for _ in 0..2 {
        assert_eq!(start(&disk).0.take_damaged(), [SEALED, OPEN]);
    }
}

#[test]
fn the_batches_of_an_absent_directory_wait_for_it_while_the_store_runs() {
    let disk = data::disk(1);
    let partition = data::log(SEALED).parent().unwrap().to_path_buf();
    disk.remove_dir_all(&partition).unwrap();
    let (store, driver, _) = start(&disk);
    assert_eq!(left_segments(&store), [SEALED, DELETED]);
    driver.close(store).unwrap();

    for path in data::files("").iter().filter(|path| path.starts_with(&partition)) {
        data::put_back(&disk, path);
    }
    assert_eq!(left_segments(&check_whole(&disk, "it is back")), [DELETED]);
}

#[test]
fn the_batches_after_the_end_of_a_shortened_log_are_not_deleted() {
    let disk = data::disk(1);
    disk.open(&data::log(SEALED), OpenMode::ReadWrite).unwrap().set_len_bytes(30_000).unwrap();
    for _ in 0..2 {
        assert_eq!(left_segments(&start(&disk).0), [SEALED, DELETED]);
    }
}

#[test]
fn a_kept_file_that_comes_back_changes_no_batch_that_was_appended_since() {
    let disk = data::disk(1);
    let (store, driver, _) = start(&disk);
    let segment = store.segment(OPEN);
    segment.truncate(Offset(0), Box::new(|_| {})).unwrap();
    let batch = batch_of(OPEN, 0, 1, 40_000, 0);
    driver.close(store).unwrap();
    let (store, driver, _) = start(&disk);
    store.segment(OPEN).append(batch.clone(), Box::new(|_| {})).unwrap();
    driver.close(store).unwrap();
    for path in [data::files(".kept"), data::files(".extents")].concat() {
        data::put_back(&disk, &path);
    }
    start(&disk);
    assert!(disk.content(&data::log(OPEN)).unwrap() == batch);
}

#[test]
fn a_start_needs_each_kept_file_of_the_log_or_an_empty_one_in_its_place() {
    let newest = &in_log()[1];
    let disk = data::disk(1);
    let error = || data::start(Arc::new(disk.clone())).map(drop).unwrap_err().to_string();
    data::remove(&disk, newest);
    assert!(error().contains(&format!("{}: it is missing", newest.display())), "{}", error());
    disk.open(newest, OpenMode::Create).unwrap().set_len_bytes(4096).unwrap();
    assert!(error().contains("it has only 4096 of 65536 bytes"), "{}", error());
    let put_back = disk.power_cut();
    data::put_back(&put_back, newest);
    check_whole(&put_back, "it is back");

    disk.open(newest, OpenMode::ReadWrite).unwrap().set_len_bytes(0).unwrap();
    let (store, _driver, opened) = start(&disk);
    assert!(opened.wal.damage.iter().any(|damage| damage.file == *newest), "{opened:?}");
    assert!(store.has_lost_entries().unwrap());
    assert_eq!(start(&disk).2.wal.damage, []);
}

#[test]
fn batches_that_only_a_lost_ring_could_replay_are_not_deleted() {
    let disk = data::disk(1);
    let wal = Path::new("/data/wal");
    disk.remove_dir_all(wal).unwrap();
    assert!(Store::note_missing_wal(&disk, Path::new(DIR), wal).unwrap());
    assert!(left_segments(&start(&disk).0).contains(&OPEN));
}

#[test]
fn tools_read_a_directory_that_is_not_migrated_and_change_nothing() {
    let disk = data::disk(1);
    let untouched = UntouchedDisk::new(Arc::new(disk.clone()));
    let (store, _driver, opened) = data::start(Arc::new(untouched.clone())).unwrap();
    assert_eq!((opened.damage, opened.wal.damage), (vec![], vec![]));
    for id in [SEALED, OPEN, QUIET] {
        assert!(read_all(&store.segment(id), Offset(0), 1 << 20) == data::expected(id), "{id}");
    }
    assert!(untouched.open(&data::files(".kept")[0], OpenMode::Read).is_ok(), "it is copied");
    for id in [SEALED, PRUNED] {
        let log = read_log(Arc::new(disk.clone()), Path::new(DIR), &data::log(id)).unwrap();
        let mut bytes = vec![0; data::expected(id).len()];
        log.read_at(&mut bytes, 0).unwrap();
        assert!(bytes == data::expected(id), "{id}");
    }
    let paths: Vec<_> = disk.files().into_iter().map(|(path, _)| path).collect();
    assert_eq!(paths, data::files(""));
    assert!(paths.iter().all(|path| disk.content(path).unwrap() == data::original(path)));
}
