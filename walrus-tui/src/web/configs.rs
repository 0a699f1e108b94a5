//! Reads the configs of topics of a Kafka cluster in the background, so that no page waits for a
//! broker, and several visitors share one request.

use std::{
    collections::VecDeque,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use parking_lot::{Condvar, Mutex};
use walrus_kafka_client::Config;

use crate::source::{ClusterAccess, latest::ReadError};

/// The reads that run or are kept. Each has a thread while it runs.
const READS_MAX: usize = 16;
/// A result is used for this time after it has arrived.
const KEPT_FOR: Duration = Duration::from_secs(10);

type Configs = Result<Vec<Config>, ReadError>;

/// Oldest first.
#[derive(Default)]
pub(super) struct ConfigReads(Mutex<VecDeque<Arc<Read>>>);

struct Read {
    topic: String,
    result: Mutex<Option<(Configs, Instant)>>,
    ended: Condvar,
}

impl ConfigReads {
    /// The configs of a topic; `None` if they have not arrived by `deadline`.
    pub(super) fn get(
        &self,
        access: &Arc<dyn ClusterAccess>,
        topic: &str,
        deadline: Instant,
    ) -> Option<Configs> {
        let read = match self.find_or_start(access, topic) {
            Ok(read) => read?,
            Err(why) => return Some(Err(ReadError { why: why.to_string(), next: None })),
        };
        let mut result = read.result.lock();
        read.ended.wait_while_until(&mut result, |result| result.is_none(), deadline);
        result.as_ref().map(|(configs, _)| configs.clone())
    }

    /// Forgets the results, after a change.
    pub(super) fn forget(&self) {
        self.0.lock().retain(|read| read.result.lock().is_none());
    }

    /// `None` while [`READS_MAX`] others run.
    fn find_or_start(
        &self,
        access: &Arc<dyn ClusterAccess>,
        topic: &str,
    ) -> std::io::Result<Option<Arc<Read>>> {
        let mut reads = self.0.lock();
        reads.retain(|read| {
            read.result.lock().as_ref().is_none_or(|(_, at)| at.elapsed() < KEPT_FOR)
        });
        if let Some(read) = reads.iter().find(|read| read.topic == topic) {
            return Ok(Some(Arc::clone(read)));
        }
        if reads.len() == READS_MAX {
            let Some(ended) = reads.iter().position(|read| read.result.lock().is_some()) else {
                return Ok(None);
            };
            reads.remove(ended);
        }
        let topic = topic.to_owned();
        let read = Arc::new(Read { topic, result: Mutex::new(None), ended: Condvar::new() });
        let running = Arc::clone(&read);
        let access = Arc::clone(access);
        drop(thread::Builder::new().name("configs".to_owned()).spawn(move || {
            let configs = access.configs(&running.topic, Vec::new());
            *running.result.lock() = Some((configs, Instant::now()));
            running.ended.notify_all();
        })?);
        reads.push_back(Arc::clone(&read));
        Ok(Some(read))
    }
}
