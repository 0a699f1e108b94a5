//! The log is as long as a share of the state, whatever the size of its ring.

use std::{collections::BTreeSet, ops::RangeInclusive, path::PathBuf, sync::Arc, time::Duration};

use walrus_metadata::Command;
use walrus_storage::disk::{Disk as _, OpenMode, SimDisk};

use crate::{
    hub::Quorum,
    world::{IDENTITY, Life, create, grow, ids_handed_out, register, sim_dir, small, start},
};

fn index_of(life: &Life, metric: &str) -> u64 {
    life.node.metrics()[metric]["index"].as_u64().unwrap_or(0)
}

fn files(disk: &SimDisk) -> Vec<PathBuf> {
    let dir = sim_dir().join("wal");
    let names = disk.list(&dir).unwrap().into_iter().map(|entry| entry.name);
    let is_whole = |name: &String| name.starts_with("entries-") && !name.contains('.');
    names.filter(is_whole).map(|name| dir.join(name)).collect()
}

/// A node with `values` in its state after `commands`, and the number of snapshots that it had.
fn after(disk: &SimDisk, values: Option<u32>, commands: i64) -> (Life, usize) {
    let life = start(Arc::new(disk.clone()), &sim_dir(), IDENTITY, small()).unwrap();
    if let Some(values) = values {
        grow(&life, values);
    }
    let mut snapshots = BTreeSet::new();
    for _ in 0..commands {
        life.propose(&Command::ProducerIds).unwrap();
        snapshots.insert(index_of(&life, "snapshot"));
    }
    (life, snapshots.len())
}

#[test]
fn a_large_state_is_rarely_written_and_some_log_stays_behind_it() {
    let disk = SimDisk::new(1);
    let (life, snapshots) = after(&disk, Some(30), 1_000);
    assert!(snapshots <= 12, "{snapshots} snapshots");
    let [purged, snapshot] = ["purged", "snapshot"].map(|metric| index_of(&life, metric));
    assert!(purged > 100 && purged + 100 < snapshot, "{purged} to {snapshot}");
    life.kill();
    assert!(files(&disk)[0] > sim_dir().join(format!("wal/entries-{:020}", 100)));
    assert_eq!(ids_handed_out(&after(&disk, None, 0).0.state()), 1_000);
}

#[test]
fn before_the_upgrade_is_finished_the_log_has_no_files() {
    let disk = SimDisk::new(1);
    let (life, _) = after(&disk, None, 100);
    assert!(index_of(&life, "purged") > 0);
    assert_eq!(files(&disk), [] as [PathBuf; 0]);
}

#[test]
fn a_log_with_a_missing_or_damaged_file_is_refused() {
    for expected in ["is missing", "is damaged"] {
        let disk = SimDisk::new(1);
        after(&disk, Some(30), 100).0.stop();
        for path in files(&disk) {
            match expected {
                "is missing" => disk.remove_file(&path).unwrap(),
                _ => disk.open(&path, OpenMode::ReadWrite).unwrap().write_at(b"flip", 30).unwrap(),
            }
        }
        let error = start(Arc::new(disk), &sim_dir(), IDENTITY, small()).err().unwrap();
        assert!(error.to_string().contains(expected), "{error}");
    }
}

/// Creates topics of 8 KB each. The ring has room for 21 of them.
fn create_large(life: &Life, numbers: RangeInclusive<u32>) {
    for number in numbers {
        let Command::CreateTopics(mut topics) = create(number) else { unreachable!() };
        topics[0].configs.push(("long".into(), "x".repeat(8_000)));
        life.propose(&Command::CreateTopics(topics)).unwrap();
    }
}

/// The only member has a snapshot of 8 MB, so it keeps 1 MB of entries.
fn with_large_state() -> Quorum {
    let group = Quorum::of(1, small());
    let first = group.life(1);
    first.propose(&register(1)).unwrap();
    grow(first, 0);
    create_large(first, 1..=1_000);
    first.runtime.block_on(first.node.snapshot()).unwrap();
    group
}

#[test]
fn a_member_catches_up_with_more_entries_than_its_ring_holds() {
    let mut group = with_large_state();
    let first = group.life(1);
    create_large(first, 1_001..=1_100);
    assert!(first.state().applied() > index_of(first, "snapshot") + 80);
    group.start(2);
    group.admit(2);
    group.eventually("the state", |group| {
        group.life(2).state().applied() == group.life(1).state().applied()
    });
}

#[test]
fn a_new_leader_commits_with_a_member_that_lacks_more_than_its_ring_holds() {
    let mut group = with_large_state();
    for number in [2, 3] {
        group.start(number);
        group.admit(number);
        group.promote(number);
    }
    group.eventually("the state", |group| {
        group.life(3).state().applied() == group.life(1).state().applied()
    });
    group.kill(3);
    create_large(group.life(1), 1_001..=1_060);
    let applied = group.life(1).state().applied();
    group.kill(1);
    group.start(3);
    group.eventually("a commit", |group| group.life(3).state().applied() > applied);
}

#[test]
fn a_member_that_was_killed_before_its_first_entry_starts_again() {
    let mut group = Quorum::of(1, small());
    let first = group.life(1);
    first.propose(&register(1)).unwrap();
    create_large(first, 1..=30);
    // The leader's first request brings only its vote, and the next one is this much later.
    group.stretch(Duration::from_millis(200));
    group.start(2);
    group.admit(2);
    group.eventually("the leader's vote", |group| group.life(2).node.quorum().leader().is_some());
    group.kill(2);
    group.stretch(Duration::ZERO);
    group.start(2);
    group.eventually("the state", |group| {
        group.life(2).state().applied() == group.life(1).state().applied()
    });
}
