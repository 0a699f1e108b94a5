//! Which thread writes a log. Only one caller in a process writes at a time, so this test has a
//! program of its own.

#![expect(clippy::unwrap_used, reason = "a test may panic")]

use std::{
    sync::{Arc, mpsc},
    thread,
    time::{Duration, Instant},
};

use walrus_storage::{
    disk::{DiskFault, DiskFaults, FaultyDisk, SimDisk},
    wal::{Caller, Entry, EntryHead, Wal, WalConfig},
};

static FAULTS: DiskFaults = DiskFaults::none();

/// Whether the caller wrote its entry itself, and whether that is durable.
fn append(wal: &Wal, caller: &Caller, bytes: usize, then: fn()) -> (bool, bool) {
    // The log's thread comes to rest.
    thread::sleep(Duration::from_micros(300));
    let (sender, receiver) = mpsc::channel();
    let me = thread::current().id();
    let entry = Entry { kind: 16, head: EntryHead::new(&[]), body: vec![1; bytes].into() };
    let done = move |result| sender.send((thread::current().id() == me, result)).unwrap();
    caller.run(|| wal.append(entry, Box::new(done)).map(|()| then())).unwrap();
    let (is_own, result) = receiver.recv().unwrap();
    (is_own, result.map(|lsn| wal.release(lsn)).is_ok())
}

fn with(fault: DiskFault) {
    FAULTS.set(fault, Instant::now() + Duration::from_secs(600));
}

#[test]
fn only_the_single_writer_of_a_quick_log_flushes_itself_and_its_hang_is_reported() {
    let disk = Arc::new(FaultyDisk::new(Arc::new(SimDisk::new(1)), &FAULTS));
    let config = WalConfig { file_bytes: 1 << 20, ..WalConfig::small() };
    let (wal, _) = Wal::open(disk, "/wal".as_ref(), config, &mut |_| Ok(())).unwrap();
    let (report, hangs) = mpsc::channel();
    let writer = Caller::new(move || report.send(()).unwrap());
    let other = Caller::new(|| {});
    // On a busy machine the log's thread is often first.
    let until_own =
        || assert!((0..20_000).any(|_| append(&wal, &writer, 10, || {}) == (true, true)));

    let cases: [(_, _, _, fn()); 3] = [
        ("a second writer", &other, 10, || {}),
        ("a large entry", &writer, 520 << 10, || {}),
        ("a leader with followers", &writer, 10, Caller::must_not_block),
    ];
    for (what, caller, bytes, then) in cases.repeat(10) {
        until_own();
        assert_eq!(append(&wal, caller, bytes, then), (false, true), "{what}");
    }

    let writes_five_requests = (0..100).any(|_| {
        until_own();
        append(&wal, &writer, 480 << 10, || {}) == (true, true)
    });
    assert!(writes_five_requests);

    let is_reported = (0..100).any(|_| {
        until_own();
        hangs.try_iter().for_each(drop);
        with(DiskFault { flush_delay: Duration::from_millis(100), ..DiskFault::default() });
        let (is_own, _) = append(&wal, &writer, 10, || {});
        assert_eq!(append(&wal, &writer, 10, || {}), (false, true), "after a slow flush");
        with(DiskFault::default());
        is_own && hangs.try_recv().is_ok()
    });
    assert!(is_reported);
}
