//! A queue of jobs that survives a crash: several threads add jobs, one does them in order.
//!
//! `cargo run -p walrus-storage --example work_queue -- FOLDER`
//!
//! The worker looks at a job, does it, and only then moves the cursor. A job that a crash
//! interrupts is done again after the restart; none is skipped.

#![expect(clippy::print_stdout, reason = "an example shows what it does")]

use std::thread;

use walrus_storage::{ReadConsistency, Walrus, WalrusError};

const TOPIC: &str = "jobs";

fn main() -> Result<(), WalrusError> {
    let folder = std::env::args().nth(1).unwrap_or_else(|| "queue-data".to_owned());
    let log = Walrus::builder()
        .data_dir(folder)
        // After a crash up to 100 jobs are done again.
        .consistency(ReadConsistency::AtLeastOnce { persist_every: 100 })
        .segment_bytes(1 << 20)
        .open()?;
    println!("{} jobs are left from the last run", log.get_topic_entry_count(TOPIC)?);

    thread::scope(|scope| {
        let log = &log;
        let start = |producer| scope.spawn(move || produce(log, producer));
        let producers: Vec<_> = (0..4).map(start).collect();
        producers.into_iter().try_for_each(|producer| producer.join().expect("it does not panic"))
    })?;

    let mut done = 0;
    while let Some(job) = log.read_next(TOPIC, false)? {
        do_job(&job.data);
        log.read_next(TOPIC, true)?;
        done += 1;
    }
    let files = log.prune_read(TOPIC)?;
    println!("{done} jobs done, {files} files deleted");
    log.close()
}

fn produce(log: &Walrus, producer: u32) -> Result<(), WalrusError> {
    for job in 0..100 {
        // Returns when the job is on disk. The four threads share flushes.
        log.append_for_topic(TOPIC, format!("job {job} of producer {producer}").as_bytes())?;
    }
    Ok(())
}

fn do_job(job: &[u8]) {
    assert!(job.starts_with(b"job "));
}
