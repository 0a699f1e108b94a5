//! What the clients of a workload share.

use std::fmt::Display;
use std::io::Write as _;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use rdkafka::consumer::{BaseConsumer, Consumer as _};
use rdkafka::error::RDKafkaErrorCode;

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
        let mut logged = String::new();
        while !self.ending.has_begun() {
            let why = match count_partitions(&client, topic) {
                Ok(partitions) => return Ok(Some(i32::try_from(partitions)?)),
                Err(why) => why,
            };
            // The request is repeated for the whole run, so a cause is logged only when it changes.
            if why != logged {
                let bootstrap = &self.cluster.bootstrap;
                self.log(&format_args!("waiting for the topic {topic} at {bootstrap}: {why}"));
                logged = why;
            }
            self.ending.wait(ASK_AGAIN);
        }
        Ok(None)
    }
}

/// The number of partitions of a topic, or the reason why it is not known.
fn count_partitions(client: &BaseConsumer, topic: &str) -> Result<usize, String> {
    let metadata = client.fetch_metadata(Some(topic), METADATA_TIMEOUT);
    let metadata = metadata.map_err(|why| why.to_string())?;
    let Some(found) = metadata.topics().first() else {
        return Err("the response does not name the topic".to_owned());
    };
    match (found.partitions().len(), found.error()) {
        (0, Some(error)) => Err(RDKafkaErrorCode::from(error).to_string()),
        (0, None) => Err("the topic has no partitions".to_owned()),
        (partitions, _) => Ok(partitions),
    }
}
