//! Checks of sealed segments, healing, and reading a directory without changing it.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use walrus_storage::{
    disk::{Backend, RealDisk, UntouchedDisk},
    segment::{Checked, DamagedPart, Segment},
    store::{DirectWrites, Store},
};
use walrus_types::{Offset, hash::hash_128};

use crate::store_support::*;

/// The size of a batch of [`fill`].
const BATCH: usize = 261;

fn check(segment: &Arc<Segment>) -> Checked {
    let mut check = segment.check().unwrap().unwrap();
    while check.step().is_some() {}
    check.finish()
}

#[test]
fn a_batch_that_does_not_fit_the_end_of_a_sealed_segment_is_damage() {
    let dir = tempfile::tempdir().unwrap();
    let id = id(0, 0, 1);
    let store = open(dir.path());
    let log = fill(&store.segment(id), 2).concat();
    store.segment(id).seal(Offset(6)).unwrap();
    store.close().unwrap();
    let cases = [("beyond it", 0, 9), ("too early", 0, 6), ("short of it", 1, 2)];
    for (what, number, records) in cases {
        let base = 3 * i64::try_from(number).unwrap();
        let mut misdirected = log.clone();
        misdirected[number * BATCH..][..BATCH]
            .copy_from_slice(&batch_of(id, base, records, 200, 0));
        fs::write(log_path(dir.path(), id), misdirected).unwrap();
        let store = open(dir.path());
        let segment = store.segment(id);
        let parts = check(&segment).damaged;
        let offsets: Vec<_> =
            parts.iter().map(|part| (part.from.offset.0, part.to.offset.0)).collect();
        assert_eq!(offsets, [(base, base + 3)], "{what}");
        assert!(segment.read(Offset(base), Offset(i64::MAX), 1000).is_err(), "{what}");
        store.close().unwrap();
    }
}

#[test]
fn foreign_batches_that_use_up_the_offsets_too_early_are_one_damaged_part() {
    let dir = tempfile::tempdir().unwrap();
    let id = id(0, 0, 1);
    let store = open(dir.path());
    fill(&store.segment(id), 1);
    store.segment(id).seal(Offset(3)).unwrap();
    store.close().unwrap();
    let foreign = [batch_of(id, 0, 3, 69, 0), batch_of(id, 3, 3, 70, 0)].concat();
    assert_eq!(foreign.len(), BATCH);
    fs::write(log_path(dir.path(), id), foreign).unwrap();
    let parts = check(&open(dir.path()).segment(id)).damaged;
    let offsets: Vec<_> = parts.iter().map(|part| (part.from.offset.0, part.to.offset.0)).collect();
    assert_eq!(offsets, [(0, 3)]);
}

#[test]
fn every_kind_of_damage_is_found_with_its_offsets_and_healed() {
    type Case = (&'static str, fn(&mut Vec<u8>), &'static [(i64, i64)]);
    let cases: [Case; 7] = [
        ("none", |_| {}, &[]),
        ("a record", |log| log[5 * BATCH + 100] ^= 1, &[(15, 18)]),
        ("a length", |log| log[5 * BATCH + 10] ^= 1, &[(15, 18)]),
        ("an offset, which has no CRC", |log| log[7] ^= 1, &[(0, 3)]),
        ("a page", |log| log[4096..8192].fill(0), &[(45, 96)]),
        (
            "two places",
            |log| {
                (log[BATCH + 99], log[49 * BATCH + 99]) = (!log[BATCH + 99], !log[49 * BATCH + 99]);
            },
            &[(3, 6), (147, 150)],
        ),
        ("the end is cut off", |log| log.truncate(40 * BATCH + 9), &[(120, 150)]),
    ];
    let dir = tempfile::tempdir().unwrap();
    let id = id(0, 0, 1);
    let store = open(dir.path());
    let log = fill(&store.segment(id), 50).concat();
    store.segment(id).seal(Offset(150)).unwrap();
    store.close().unwrap();
    for (what, damage, expected) in cases {
        let mut damaged = log.clone();
        damage(&mut damaged);
        fs::write(log_path(dir.path(), id), damaged).unwrap();
        let store = open(dir.path());
        let segment = store.segment(id);
        let parts = check(&segment).damaged;
        let offsets: Vec<_> =
            parts.iter().map(|part| (part.from.offset.0, part.to.offset.0)).collect();
        assert_eq!(offsets, expected, "{what}");
        for DamagedPart { from, to } in parts {
            let [start, end] = [from, to].map(|at| usize::try_from(at.position).unwrap());
            for wrong in [
                &log[start..end - 1],
                &log[start + 1..end],
                &[&log[start..end], &log[..BATCH]].concat(),
            ] {
                assert!(segment.heal(from, to, wrong).is_err(), "{what}");
            }
            assert_eq!(segment.heal(from, to, &log[start..end]).unwrap(), to, "{what}");
        }
        assert_eq!(check(&segment).digest, Some(segment.load().unwrap().digest.unwrap()), "{what}");
        assert!(read_all(&segment, Offset(0), 1000) == log, "{what}");
    }
}

#[test]
fn a_segment_that_has_rested_keeps_its_running_digest() {
    let dir = tempfile::tempdir().unwrap();
    let id = id(0, 0, 1);
    let disk = Arc::new(RealDisk::new(Backend::Blocking));
    let (store, mut driver, _) = Store::open_inline(disk, dir.path(), config()).unwrap();
    let segment = store.segment(id);
    let batches = [0, 3].map(|base| batch_of(id, base, 3, 200, 0));
    for batch in &batches {
        segment.append(batch.clone(), Box::new(|_durable| {})).unwrap();
        while driver.step_wal() {}
        driver.flush().unwrap();
        driver.sweep().unwrap();
        driver.sweep().unwrap();
        assert_eq!(segment.memory_bytes(), size_of::<Segment>(), "it rests");
    }
    segment.seal(Offset(6)).unwrap();
    drop(segment);
    driver.close(store).unwrap();
    let digest = open(dir.path()).segment(id).load().unwrap().digest;
    assert_eq!(digest, Some(hash_128(&batches.concat())));
}

#[test]
fn a_segment_that_was_open_during_a_restart_is_listed_for_a_digest_and_keeps_it() {
    let dir = tempfile::tempdir().unwrap();
    let id = id(0, 0, 1);
    let store = open(dir.path());
    let log = fill(&store.segment(id), 50).concat();
    store.close().unwrap();

    let store = open(dir.path());
    let segment = store.segment(id);
    segment.seal(Offset(150)).unwrap();
    let began = Instant::now();
    while store.take_without_digest() != [(id, log.len() as u64)] {
        assert!(began.elapsed() < Duration::from_secs(10), "it is not listed");
        std::thread::sleep(Duration::from_millis(2));
    }
    segment.rewrite_index(check(&segment).digest.unwrap()).unwrap();
    drop(segment);
    store.close().unwrap();
    assert_eq!(open(dir.path()).segment(id).load().unwrap().digest, Some(hash_128(&log)));
}

#[test]
fn an_index_that_is_damaged_or_missing_is_written_again() {
    let dir = tempfile::tempdir().unwrap();
    let id = id(0, 0, 1);
    let store = open(dir.path());
    let log = fill(&store.segment(id), 50).concat();
    store.segment(id).seal(Offset(150)).unwrap();
    store.close().unwrap();
    let path = log_path(dir.path(), id).with_extension("index");
    let intact = fs::read(&path).unwrap();
    let damages: [fn(&Path); 2] =
        [|path| fs::write(path, "damaged").unwrap(), |path| fs::remove_file(path).unwrap()];
    for damage in damages {
        let store = open(dir.path());
        let segment = store.segment(id);
        segment.load().unwrap();
        damage(&path);
        segment.rewrite_index(hash_128(&log)).unwrap();
        drop(segment);
        store.close().unwrap();
        assert_eq!(fs::read(&path).unwrap(), intact);
    }
}

fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let of = |path: PathBuf| {
        if path.is_dir() { files(&path) } else { [(path.clone(), fs::read(path).unwrap())].into() }
    };
    paths.flat_map(of).collect()
}

#[test]
fn a_store_on_an_untouched_disk_recovers_everything_and_changes_no_file() {
    let dir = tempfile::tempdir().unwrap();
    let (store, _) = open_with(dir.path(), lazy_config());
    store.set_direct_writes(DirectWrites::From(10_000));
    let [logged, direct, pruned] = [0, 1, 2].map(|partition| id(partition, 0, 1));
    let small = fill(&store.segment(logged), 30).concat();
    let large = batch_of(direct, 0, 1, 50_000, 0);
    append(&store.segment(direct), large.clone());
    fill(&store.segment(pruned), 3);
    store.remove_partition(pruned.partition).unwrap();
    drop(store);
    let before = files(dir.path());

    let disk = UntouchedDisk::new(Arc::new(RealDisk::new(Backend::Blocking)));
    let (store, driver, _) = Store::open_inline(Arc::new(disk), dir.path(), config()).unwrap();
    let partitions = store.partitions_on_disk(logged.partition.topic).unwrap();
    assert_eq!(partitions, [logged.partition, direct.partition]);
    for (id, log) in [(logged, &small[..]), (direct, &large)] {
        assert_eq!(store.segments_on_disk(id.partition).unwrap(), [id]);
        assert!(read_all(&store.segment(id), Offset(0), 1000) == log);
        assert_eq!(check(&store.segment(id)).damaged, []);
    }
    driver.close(store).unwrap();
    assert!(files(dir.path()) == before);
}
