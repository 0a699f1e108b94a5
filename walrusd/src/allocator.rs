//! The allocator of the program, and the return of its free memory to the kernel.
//!
//! By itself the allocator keeps much of what a burst has freed, and a memory limit counts that too.
//! After a failover of 10,000 partitions it was a third of the memory of the process.

use std::{thread, time::Duration};

use walrus_host::process;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const LOOK_EVERY: Duration = Duration::from_millis(100);

#[expect(unsafe_code, reason = "only this call makes the allocator call madvise")]
// SAFETY: this is the signature in `mimalloc.h`. Any thread may call the function at any time.
unsafe extern "C" {
    safe fn mi_collect(force: bool);
}

/// Starts a thread that returns free memory while the process has more than half of its budget. Below
/// that the memory is kept, because using it again is faster than getting new pages.
pub(crate) fn keep_within(budget_bytes: u64) -> std::io::Result<()> {
    let watch = move || {
        loop {
            thread::sleep(LOOK_EVERY);
            if process::anonymous_bytes().is_some_and(|bytes| bytes > budget_bytes / 2) {
                mi_collect(true);
            }
        }
    };
    thread::Builder::new().name("walrus-memory".to_owned()).spawn(watch).map(drop)
}
