//! What the clients of a workload share.

use std::fmt::Display;
use std::io::Write as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use rdkafka::consumer::{BaseConsumer, Consumer as _};

use super::clock::RunClock;
use super::ending::Ending;
use super::journal::Journal;
use super::schema_ids::SchemaIds;
use super::tally::Tally;
use crate::client::Cluster;

/// At the end, how long the workload waits for records and commits in flight.
pub(super) const SETTLE_MAX: Duration = Duration::from_secs(20);
/// Timeout of a Metadata request, which is repeated until the workload ends.
pub(super) const METADATA_TIMEOUT: Duration = Duration::from_secs(3);
pub(super) const ASK_AGAIN: Duration = Duration::from_millis(200);

/// The state that all clients of a workload share.
#[derive(Debug)]
pub(super) struct Work {
    pub(super) name: String,
    pub(super) cluster: Cluster,
    pub(super) clock: RunClock,
    pub(super) ending: Ending,
    pub(super) tally: Tally,
    pub(super) journal: Arc<Journal>,
    /// The program of another client library.
    pub(super) library: Option<PathBuf>,
    pub(super) schema_ids: SchemaIds,
}

impl Work {
    /// Writes an error after which a client goes on to standard error.
    pub(super) fn log(&self, error: &dyn Display) {
        let ms = self.clock.now_us() / 1000;
        // Ignored if standard error is closed.
        drop(writeln!(std::io::stderr(), "{}.{:03} s: {error}", ms / 1000, ms % 1000));
    }

    /// The number of partitions of a topic. Waits until the topic exists; `None` if the workload
    /// ends before.
    pub(super) fn partitions(&self, topic: &str) -> Result<Option<i32>> {
        let client: BaseConsumer = self.cluster.admin()?.create()?;
        while !self.ending.has_begun() {
            // This is an error or 0 while no broker responds or the topic does not exist.
            let metadata = client.fetch_metadata(Some(topic), METADATA_TIMEOUT);
            let found = metadata.as_ref().ok().and_then(|found| found.topics().first());
            let partitions = found.map_or(0, |topic| topic.partitions().len());
            if partitions > 0 {
                return Ok(Some(i32::try_from(partitions)?));
            }
            self.ending.wait(ASK_AGAIN);
        }
        Ok(None)
    }
}
