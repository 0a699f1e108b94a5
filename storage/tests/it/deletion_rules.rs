//! The status of deletions names the users of a pruned segment, and lists failed deletions.
//! Deleted batches leave the write-ahead log too.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use walrus_storage::{
    segment::{HOLDERS_MAX, HeldFor, Purpose, Segment},
    store::{DeletionStats, PrunedHeld, Removal, Store, StoreConfig},
    wal::WalConfig,
};
use walrus_testing::wait::until;
use walrus_types::{
    Offset,
    batch::{self, BatchHeader},
};

use crate::store_support::{
    append, batch_of, config, fill, id, log_path, open, open_with, partition, read_all,
};

/// Seals the segment, waits until all of it is in its file, and returns its length.
fn sealed(store: &Store, segment: &Arc<Segment>) -> u64 {
    fill(segment, 10);
    segment.seal(Offset(30)).unwrap();
    while store.stats().unwritten_bytes > 0 {
        std::thread::yield_now();
    }
    segment.bytes().unwrap()
}

/// Waits until the writer no longer holds a pruned segment, and returns the status.
fn settled(store: &Store, is_right: impl Fn(&DeletionStats) -> bool) -> DeletionStats {
    loop {
        let stats = store.stats().deletions;
        let writes = |held: &PrunedHeld| {
            held.on_disk || held.holders.iter().any(|holder| holder.purpose == Purpose::Write)
        };
        if !stats.held.iter().any(writes) && is_right(&stats) {
            return stats;
        }
        std::thread::yield_now();
    }
}

#[test]
fn a_pruned_segment_names_its_holders_until_they_drop_it() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let segment = store.segment(id(0, 0, 1));
    let bytes = sealed(&store, &segment);
    let whose: HeldFor = Arc::new("client c7 at 10.0.0.9:4000");
    let reader = segment.held_for(Purpose::Read, Some(whose));
    let copy = store.segment_for(id(0, 0, 1), Purpose::Copy, None);
    let again = reader.clone();
    drop(segment);
    assert!(store.stats().deletions.held.is_empty(), "only pruned segments are listed");

    store.prune(id(0, 0, 1)).unwrap();
    let stats =
        settled(&store, |deletions| deletions.held.len() == 1 && deletions.held[0].unnamed == 0);
    let held = &stats.held[0];
    assert_eq!((held.id, held.bytes), (id(0, 0, 1), Some(bytes)));
    let names = |held: &PrunedHeld| -> Vec<(Purpose, Option<String>)> {
        let holders = held.holders.iter();
        holders
            .map(|holder| (holder.purpose, holder.whose.as_ref().map(ToString::to_string)))
            .collect()
    };
    let client = (Purpose::Read, Some("client c7 at 10.0.0.9:4000".to_owned()));
    assert_eq!(names(held), [client.clone(), (Purpose::Copy, None)]);
    assert_eq!((stats.freed_segments, stats.freed_bytes), (1, bytes));

    drop((copy, again));
    let stats = settled(&store, |deletions| deletions.held.len() == 1);
    assert_eq!(names(&stats.held[0]), [client], "a clone of a handle is the same holder");
    drop(reader);
    assert!(settled(&store, |_| true).held.is_empty());
}

#[test]
fn a_log_that_the_writer_has_open_is_on_the_disk_until_it_is_flushed() {
    let dir = tempfile::tempdir().unwrap();
    let late = StoreConfig { checkpoint_age_ms: 600_000, ..config() };
    let store = open_with(dir.path(), late).0;
    let bytes = sealed(&store, &store.segment(id(0, 0, 1)));
    store.prune(id(0, 0, 1)).unwrap();
    let stats = loop {
        let deletions = store.stats().deletions;
        // The writer releases its handles when it sees the deletion.
        if matches!(&deletions.held[..], [held] if held.unnamed == 0) {
            break deletions;
        }
        std::thread::yield_now();
    };
    let held = &stats.held[0];
    assert!(held.on_disk && !log_path(dir.path(), id(0, 0, 1)).try_exists().unwrap(), "{held:?}");
    assert_eq!((held.bytes, held.holders.len()), (Some(bytes), 1), "{held:?}");
    assert_eq!(held.holders[0].purpose, Purpose::Write);
}

#[test]
fn holders_beyond_the_limit_are_only_counted() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    sealed(&store, &store.segment(id(0, 0, 1)));
    let held = |_| store.segment_for(id(0, 0, 1), Purpose::Lookup, None);
    let all: Vec<_> = (0..HOLDERS_MAX + 3).map(held).collect();
    store.prune(id(0, 0, 1)).unwrap();
    let stats =
        settled(&store, |deletions| deletions.held.len() == 1 && deletions.held[0].unnamed == 3);
    assert_eq!(stats.held[0].holders.len(), HOLDERS_MAX);
    drop(all);
    assert!(settled(&store, |_| true).held.is_empty());
}

#[test]
fn a_deleted_segment_is_counted_once_however_it_is_deleted() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    let one = sealed(&store, &store.segment(id(0, 0, 1)));
    let two = sealed(&store, &store.segment(id(1, 0, 1)));
    store.remove_partition(partition(0)).unwrap();
    store.prune(id(0, 0, 1)).unwrap();
    store.remove_topic(partition(1).topic).unwrap();
    store.remove_topic(partition(1).topic).unwrap();
    let deletions = store.stats().deletions;
    assert_eq!((deletions.freed_segments, deletions.freed_bytes), (2, one + two));
}

#[test]
fn a_failed_deletion_is_listed_until_it_succeeds() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    // A directory in the place of a file cannot be unlinked.
    let in_the_way = log_path(dir.path(), id(0, 0, 1));
    fs::create_dir_all(&in_the_way).unwrap();
    for _try in 0..2 {
        store.prune(id(0, 0, 1)).unwrap_err();
        let leftovers = store.stats().deletions.leftovers;
        let what: Vec<Removal> = leftovers.iter().map(|leftover| leftover.what).collect();
        assert_eq!(what, [Removal::Segment(id(0, 0, 1))]);
        assert!(!leftovers[0].why.is_empty());
    }
    fs::remove_dir(&in_the_way).unwrap();
    store.prune(id(0, 0, 1)).unwrap();
    assert!(store.stats().deletions.leftovers.is_empty());
    assert_eq!(store.stats().deletions.freed_segments, 0, "there was nothing to free");
}

/// The files of the write-ahead log that have `value`.
fn files_with(dir: &Path, value: &[u8]) -> Vec<PathBuf> {
    let files = fs::read_dir(dir.join("wal")).unwrap().map(|entry| entry.unwrap().path());
    let has = |bytes: Vec<u8>| bytes.windows(value.len()).any(|window| window == value);
    files.filter(|path| fs::read(path).is_ok_and(has)).collect()
}

#[test]
fn deleted_batches_leave_the_write_ahead_log_and_the_others_survive_a_crash() {
    const SECRET: &[u8] = b"born-1970-01-01";
    let wal = WalConfig { file_bytes: 64 << 10, ..config().wal };
    let config = StoreConfig { wal, checkpoint_bytes: 64 << 10, ..config() };
    // One group; several files; more than the ring. Then the process may end before it erases.
    for (batches, restarts) in [(1, false), (20, false), (90, false), (20, true)] {
        let dir = tempfile::tempdir().unwrap();
        let (mut store, _) = open_with(dir.path(), config);
        let gone = id(0, 0, 1);
        let stays = id(1, 0, 1);
        let mut kept = fill(&store.segment(stays), 2);
        for base in 0..batches {
            let header = BatchHeader::parse(&batch_of(gone, base, 1, 0, 0)).unwrap();
            let value = SECRET.repeat(1 + usize::try_from(base % 7).unwrap() * 100);
            append(&store.segment(gone), batch::build(&header, &value).into());
        }
        assert!(!files_with(dir.path(), SECRET).is_empty());
        store.prune(gone).unwrap();
        if restarts {
            store.close().unwrap();
            store = open_with(dir.path(), config).0;
            store.erase_wal();
        }
        let is_erased = || files_with(dir.path(), SECRET).is_empty();
        if until("the erasure", is_erased).is_err() {
            panic!("{batches} batches: {:?}", files_with(dir.path(), SECRET));
        }
        kept.extend(fill(&store.segment(stays), 2));
        drop(store);
        let (store, opened) = open_with(dir.path(), config);
        assert!(opened.wal.damage.is_empty() && opened.damage.is_empty(), "{opened:?}");
        assert_eq!(read_all(&store.segment(stays), Offset(0), 1 << 20), kept.concat());
    }
}
