//! Creates topics, writes to them, reads them and deletes them again.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use anyhow::Result;
use walrus_checker::entry::Promise;
use walrus_playbook::spec::Churn;

use super::read_back;
use super::shared::{ASK_AGAIN, SETTLE_MAX, Work};
use super::writer::{Planned, Writer};
use crate::client::{Acks, Producing};
use crate::pace::nanos;
use crate::payload::Payloads;
use crate::topic::{self, Topics};

const RECORDS_OF_PARTITION: u32 = 20;
const VALUE_BYTES: u32 = 200;
/// Timeout of one attempt to create or delete a topic.
const CHANGE_MAX: Duration = Duration::from_secs(8);
/// The reader gives up after this time without a record.
const READ_MAX: Duration = Duration::from_secs(60);

/// Unique numbers for topic names, starting at the current time.
#[derive(Debug)]
pub(super) struct Numbers(AtomicU64);

impl Numbers {
    pub(super) fn new() -> Self {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        Self(AtomicU64::new(nanos(since_epoch) / 1_000_000))
    }
}

/// Uses one topic after the other.
pub(super) fn run(work: &Arc<Work>, churn: &Churn, numbers: &Numbers) -> Result<()> {
    while !work.ending.has_begun() {
        let name = format!("{}-{}", churn.prefix, numbers.0.fetch_add(1, Ordering::Relaxed));
        let topic = Topics::one(name, usize::try_from(churn.partitions)?);
        let until = Instant::now() + churn.lifetime;
        if topic::create_within(CHANGE_MAX, &work.cluster, &topic, -1, &[]).is_ok() {
            write(work, &topic.topic, churn.partitions)?;
            // Errors are ignored: the history contains only what was read.
            drop(read_back::read(work, &topic.topic, READ_MAX, None));
            work.ending.wait(until.saturating_duration_since(Instant::now()));
        } else {
            work.ending.wait(ASK_AGAIN);
        }
        // A topic may exist even if its creation timed out.
        while topic::delete_within(CHANGE_MAX, &work.cluster, &topic).is_err()
            && !work.ending.has_begun()
        {
            work.ending.wait(ASK_AGAIN);
        }
    }
    Ok(())
}

fn write(work: &Arc<Work>, topic: &str, partitions: u32) -> Result<()> {
    let config = work.cluster.producer(&Producing {
        acks: Acks::All,
        idempotence: true,
        ..Producing::default()
    })?;
    let partitions = i32::try_from(partitions)?;
    let mut writer = Writer::start(work, &config, (topic, partitions), Promise::Once)?;
    let mut filling = Payloads::new(usize::try_from(VALUE_BYTES)?, 1);
    for _ in 0..RECORDS_OF_PARTITION {
        for partition in 0..partitions {
            let record = Planned::plain(partition, work.clock.now_us(), VALUE_BYTES);
            writer.send_or_wait(&record, &mut filling)?;
        }
    }
    writer.finish(SETTLE_MAX);
    Ok(())
}
