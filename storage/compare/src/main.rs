//! Durable 1 KiB appends per second, beside the crate `walrus-rust` 0.2.0 that flushes each one.
//!
//! `WALRUS_QUIET=1 cargo run --release` in this directory. With `-- unflushed` neither waits for a
//! flush; with `-- batches` each call appends 256 entries. Every writer is a thread here, for both:
//! that crate has no other way to wait. Each writer has a topic of its own, as in that crate's
//! benchmark.

#[path = "../../benches/wal_appends/load.rs"]
mod load;

use std::{path::Path, time::Duration};

use load::{Case, ENTRY_BYTES, Measured, bare_loop, print, run_rounds, wal_tasks, wal_threads};
use walrus_rust::{FsyncSchedule, ReadConsistency, Walrus};
use walrus_storage::disk::Backend;

/// How the two libraries are called.
#[derive(Clone, Copy)]
struct Calls {
    flushes: bool,
    /// Entries of one call. The results count calls.
    batch: usize,
}

const EACH: Calls = Calls { flushes: true, batch: 1 };
const UNFLUSHED: Calls = Calls { flushes: false, batch: 1 };
const BATCHES: Calls = Calls { flushes: true, batch: 256 };

fn embedded(calls: Calls, dir: &Path, writers: usize, time: Duration) -> Measured {
    use walrus_storage::{FsyncSchedule, Walrus};
    let schedule = if calls.flushes { FsyncSchedule::SyncEach } else { FsyncSchedule::NoFsync };
    let walrus = Walrus::builder().data_dir(dir).fsync_schedule(schedule).open().unwrap();
    let body = vec![7; ENTRY_BYTES];
    let topics: Vec<_> = (0..writers).map(|writer| format!("topic-{writer}")).collect();
    load::threads(writers, time, move |writer| {
        match calls.batch {
            1 => walrus.append_for_topic(&topics[writer], &body),
            batch => walrus.batch_append_for_topic(&topics[writer], &vec![&body[..]; batch]),
        }
        .unwrap();
    })
}

fn walrus_rust(calls: Calls, dir: &Path, writers: usize, time: Duration) -> Measured {
    // It keeps its files in `wal_files` of the current directory.
    std::env::set_current_dir(dir).unwrap();
    let consistency = ReadConsistency::AtLeastOnce { persist_every: 1000 };
    let schedule = if calls.flushes { FsyncSchedule::SyncEach } else { FsyncSchedule::NoFsync };
    let walrus = Walrus::with_consistency_and_schedule(consistency, schedule).unwrap();
    let body = vec![7; ENTRY_BYTES];
    let topics: Vec<_> = (0..writers).map(|writer| format!("topic-{writer}")).collect();
    load::threads(writers, time, move |writer| {
        match calls.batch {
            1 => walrus.append_for_topic(&topics[writer], &body),
            batch => walrus.batch_append_for_topic(&topics[writer], &vec![&body[..]; batch]),
        }
        .unwrap();
    })
}

fn main() {
    // walrus-rust keeps the first schedule of a process, so each one needs its own.
    let calls = match std::env::args().nth(1).as_deref() {
        None => return durable_appends(),
        Some("unflushed") => UNFLUSHED,
        Some("batches") => BATCHES,
        Some(other) => panic!("{other} is neither unflushed nor batches"),
    };
    let mut cases: Vec<Case> = Vec::new();
    for writers in [1, 10] {
        cases.push(Case::new("walrus-rust", writers, move |dir, writers, time| {
            walrus_rust(calls, dir, writers, time)
        }));
        cases.push(Case::new("embedded log", writers, move |dir, writers, time| {
            embedded(calls, dir, writers, time)
        }));
    }
    run_rounds(&mut cases);
    print(&cases, "walrus-rust");
}

fn durable_appends() {
    let mut cases: Vec<Case> = Vec::new();
    for writers in [1, 10, 256] {
        cases.push(Case::new("walrus-rust SyncEach", writers, |dir, writers, time| {
            walrus_rust(EACH, dir, writers, time)
        }));
        cases.push(Case::new("bare loop", writers, bare_loop));
        cases.push(Case::new("wal io_uring", writers, |dir, writers, time| {
            wal_threads(Backend::Auto, dir, writers, time)
        }));
        cases.push(Case::new("wal blocking", writers, |dir, writers, time| {
            wal_threads(Backend::Blocking, dir, writers, time)
        }));
        cases.push(Case::new("wal io_uring, tasks", writers, |dir, writers, time| {
            wal_tasks(Backend::Auto, dir, writers, time)
        }));
    }
    run_rounds(&mut cases);
    print(&cases, "walrus-rust SyncEach");
    print(&cases, "bare loop");
}
