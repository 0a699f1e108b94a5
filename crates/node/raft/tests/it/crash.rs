//! Power cuts at any moment: what was answered is there again, and nothing is there twice.

use std::{
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, Ordering},
    },
};

use walrus_metadata::{Command, Reply};
use walrus_storage::disk::{Disk as _, SimDisk, SimFaults};

use crate::world::{IDENTITY, grow, ids_handed_out, register, sim_dir, small, start};

/// Runs a node on `disk` with four proposals at a time. When one of its proposers was answered
/// often enough the power goes, before anything else happens; answers the disk as the next boot
/// sees it, and how many proposals had been answered by then.
fn life_and_cut(disk: &SimDisk, seed: u64, broker_epoch: u64) -> (SimDisk, i64) {
    let life = start(Arc::new(disk.clone()), &sim_dir(), IDENTITY, small()).unwrap();
    life.propose(&register(broker_epoch)).unwrap();
    disk.set_faults(SimFaults { waits_max: 8, ..SimFaults::default() });
    let answered = AtomicI64::new(0);
    let done = AtomicBool::new(false);
    let propose = || async {
        match life.node.propose(&Command::ProducerIds).await {
            Ok(Reply::ProducerIds(Ok(_))) => answered.fetch_add(1, Ordering::SeqCst) + 1,
            other => panic!("seed {seed}: {other:?}, {:?}", life.node.wal_stats()),
        }
    };
    let cut = life.runtime.block_on(async {
        let others = (0..3).map(|_| async {
            while !done.load(Ordering::SeqCst) {
                propose().await;
            }
        });
        let cutter = async {
            for _ in 0..5 + seed % 20 {
                propose().await;
            }
            let before = propose().await;
            let cut = disk.power_cut();
            done.store(true, Ordering::SeqCst);
            (cut, before)
        };
        futures::future::join(cutter, futures::future::join_all(others)).await.0
    });
    life.kill();
    cut
}

#[test]
fn what_was_answered_survives_a_power_cut() {
    for seed in walrus_testing::seeds::some_of(0..24) {
        let mut disk = SimDisk::new(seed);
        if seed % 2 == 1 {
            let life = start(Arc::new(disk.clone()), &sim_dir(), IDENTITY, small()).unwrap();
            grow(&life, 10);
            life.stop();
        }
        let mut least = 0;
        for broker_epoch in 1..=3 {
            let (after, answered) = life_and_cut(&disk, seed * 7 + broker_epoch, broker_epoch);
            let life = start(Arc::new(after.clone()), &sim_dir(), IDENTITY, small());
            let life = life.unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            let found = ids_handed_out(&life.state());
            least += answered;
            assert!(found >= least, "seed {seed}: {found} of {least} answered are there");
            // Four proposals were under way at most.
            assert!(found <= least + 4, "seed {seed}: {found} are there, {least} were answered");
            least = found;
            life.stop();
            disk = after;
        }
    }
}

#[test]
fn a_start_that_is_cut_short_leaves_a_folder_that_starts() {
    // Power goes after each write of a first start, until one start gets through.
    for seed in 0..30 {
        let disk = SimDisk::new(seed);
        let running = disk.clone();
        let starting = std::thread::spawn(move || {
            start(Arc::new(running), &sim_dir(), IDENTITY, small()).map(|life| life.kill())
        });
        let at = seed % 30;
        while disk.writes() + disk.syncs() < at && !starting.is_finished() {
            std::thread::yield_now();
        }
        let after = disk.power_cut();
        starting.join().unwrap().unwrap();
        let life = start(Arc::new(after), &sim_dir(), IDENTITY, small());
        let life = life.unwrap_or_else(|error| panic!("seed {seed}: {error}"));
        life.propose(&register(1)).unwrap();
        life.stop();
    }
}

fn newest_snapshot(disk: &SimDisk) -> Option<PathBuf> {
    let is_snapshot = |path: &PathBuf| {
        path.to_string_lossy().contains("/snapshot-") && path.extension() != Some("new".as_ref())
    };
    disk.files().into_iter().map(|(path, _)| path).filter(is_snapshot).max()
}

#[test]
fn a_snapshot_that_a_start_has_used_survives_a_power_cut() {
    for seed in 0..8 {
        let disk = SimDisk::new(seed);
        let life = start(Arc::new(disk.clone()), &sim_dir(), IDENTITY, small()).unwrap();
        for _ in 0..2_000 {
            if newest_snapshot(&disk).is_some() {
                break;
            }
            life.propose(&Command::ProducerIds).unwrap();
        }
        life.stop();

        // This is what a process leaves that ends right after it has renamed the file.
        let snapshot = newest_snapshot(&disk).expect("the small ring needs a snapshot");
        let beside = snapshot.with_extension("new");
        disk.rename(&snapshot, &beside).unwrap();
        disk.sync_dir(&sim_dir()).unwrap();
        disk.rename(&beside, &snapshot).unwrap();

        let life = start(Arc::new(disk.clone()), &sim_dir(), IDENTITY, small()).unwrap();
        assert!(disk.power_cut().contains(&snapshot), "seed {seed}");
        life.kill();
    }
}
