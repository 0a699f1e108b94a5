//! A task that flushes its own batches blocks its worker, but not the runtime.

#![expect(clippy::unwrap_used, reason = "a test may panic")]
#![expect(clippy::disallowed_methods, reason = "`tokio::test` builds a runtime")]

use std::{
    pin::pin,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use tokio::{sync::oneshot, time::sleep};
use walrus_broker::own_flush::with_own_flush;
use walrus_storage::{
    disk::{DiskFault, DiskFaults, FaultyDisk, SimDisk},
    wal::{Entry, EntryHead, Wal, WalConfig},
};

static FAULTS: DiskFaults = DiskFaults::none();
const HANG: Duration = Duration::from_secs(3);

/// Returns whether the task has flushed the entry itself.
async fn append(wal: &Wal, flush_delay: Duration) -> bool {
    // The worker that watches the timers continues with the task, and the other one sleeps.
    sleep(Duration::from_millis(1)).await;
    FAULTS.set(DiskFault { flush_delay, ..DiskFault::default() }, Instant::now() + HANG);
    let (sender, receiver) = oneshot::channel();
    let me = thread::current().id();
    let entry = Entry { kind: 16, head: EntryHead::new(&[]), body: "x".into() };
    let done = move |result| sender.send((result, thread::current().id() == me)).unwrap();
    wal.append(entry, Box::new(done)).unwrap();
    let (result, is_own) = receiver.await.unwrap();
    wal.release(result.unwrap());
    is_own
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn timers_go_on_while_a_flush_hangs() {
    let disk = Arc::new(FaultyDisk::new(Arc::new(SimDisk::new(1)), &FAULTS));
    let config = WalConfig { file_bytes: 64 << 10, ..WalConfig::small() };
    let (wal, _) = Wal::open(disk, "/wal".as_ref(), config, &mut |_| Ok(())).unwrap();
    let writer = tokio::spawn(async move {
        // On a busy machine the log's thread is often first.
        let until_own_hang =
            async { while !(append(&wal, Duration::ZERO).await && append(&wal, HANG).await) {} };
        with_own_flush(pin!(until_own_hang)).await;
    });
    let began = Instant::now();
    while !writer.is_finished() {
        let before = Instant::now();
        sleep(Duration::from_millis(50)).await;
        assert!(before.elapsed() < HANG * 9 / 10, "the timer has waited for the flush");
        assert!(began.elapsed() < HANG * 60, "the task never flushes");
    }
    writer.await.unwrap();
}
