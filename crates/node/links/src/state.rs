//! What this node remembers of its work for links. None of it is needed after a restart.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicBool},
};

use parking_lot::Mutex;
use tokio::time::Instant;
use tracing::{info, warn};
use walrus_admin_api::link::LinkGroup;
use walrus_broker::Broker;
use walrus_frontend::Frontend;
use walrus_kafka_client::{Client, Located};
use walrus_link::settings::Settings;
use walrus_metadata::Metadata;
use walrus_types::{Offset, TimestampMs, TopicPartition};

use crate::source::{Halt, Source};

/// The name under which released versions log these lines, and `log.filter` selects them.
const LOG_TARGET: &str = "walrus_operator::links::state";

/// The links of this node. Its maps have an entry for each link, or for each linked partition that
/// the node leads.
#[derive(Debug)]
pub struct Links {
    /// The same as that of the frontend.
    pub(crate) broker: Arc<Broker>,
    /// Coordinates groups, and places the partitions of new mirrors.
    pub(crate) frontend: Arc<Frontend>,
    pub(crate) sources: Mutex<BTreeMap<String, Arc<Source>>>,
    pub rounds: Mutex<BTreeMap<String, Round>>,
    pub partitions: Mutex<BTreeMap<TopicPartition, Arc<Shared>>>,
    /// By the hash of a group: held from reading its offsets at the source until they are stored.
    pub(crate) group_locks: [tokio::sync::Mutex<()>; 32],
    pub(crate) is_disk_short: AtomicBool,
    /// When the last whole copy of the schemas began. Held during a copy.
    pub(crate) schemas_copied: tokio::sync::Mutex<Option<Instant>>,
}

/// The results of the last look at the topics and groups of a link.
#[derive(Debug, Clone, Default)]
pub struct Round {
    pub groups: Vec<LinkGroup>,
    pub left_out: Vec<String>,
    pub problem: Problem,
}

/// The last error, and the time of the first one since the last success.
#[derive(Debug, Clone, Default)]
pub struct Problem(pub Option<(Halt, Instant)>);

/// What the task of a partition shares with requests.
#[derive(Debug, Default)]
pub struct Shared {
    pub progress: Mutex<Progress>,
    /// Held while a forwarded batch is on its way to the source.
    pub forwarding: Arc<tokio::sync::Mutex<()>>,
}

#[derive(Debug, Default)]
pub struct Progress {
    /// Set while the source is known to have the same records.
    pub route: Option<(Client, Located)>,
    /// Only after a Fetch was out of range.
    pub source_start: Option<Offset>,
    pub source_end: Option<Offset>,
    /// Since when the source has ended before the mirror.
    pub shorter_since: Option<Instant>,
    /// Whether its task only watches the source. The metadata may ask for more already.
    pub only_watches: bool,
    /// Whether the source has other records than this cluster after the cut.
    pub has_foreign: bool,
    pub problem: Problem,
    /// The copy had all of the source at this time.
    pub complete_at: Option<TimestampMs>,
    /// When it fell behind, and by how many offsets.
    pub behind: Option<(Instant, u64)>,
    /// The timestamp of the last copied batch.
    pub newest: Option<TimestampMs>,
    /// When the source last grew by more than the forwarded records.
    pub written_at: Option<Instant>,
    /// Forwarded records that the end of the source does not show yet.
    pub forwarded: u64,
}

impl Links {
    pub fn new(frontend: Arc<Frontend>) -> Arc<Self> {
        Arc::new(Self {
            broker: Arc::clone(&frontend.broker),
            frontend,
            sources: Mutex::default(),
            rounds: Mutex::default(),
            partitions: Mutex::default(),
            group_locks: Default::default(),
            is_disk_short: AtomicBool::default(),
            schemas_copied: tokio::sync::Mutex::default(),
        })
    }

    pub fn source(&self, metadata: &Metadata, name: &str) -> Option<Arc<Source>> {
        let settings = Settings::of(&metadata.link(name)?.settings);
        let mut all = self.sources.lock();
        if all.get(name).is_none_or(|known| known.settings != settings) {
            all.insert(name.to_owned(), Arc::new(Source::new(name, settings)));
        }
        all.get(name).cloned()
    }
}

impl Problem {
    /// Logs when a problem begins or ends.
    pub(crate) fn set(&mut self, link: &str, of: &dyn std::fmt::Display, now: Option<Halt>) {
        let since = self.0.take().map(|(_, since)| since);
        match (&now, since) {
            (Some(why), None) => {
                warn!(target: LOG_TARGET, link, %of, %why, "a link cannot go on now; will retry");
            }
            (None, Some(_)) => info!(target: LOG_TARGET, link, %of, "a link goes on"),
            _ => {}
        }
        self.0 = now.map(|why| (why, since.unwrap_or_else(Instant::now)));
    }

    pub fn for_ms(&self) -> u64 {
        self.0.as_ref().map_or(0, |(_, since)| elapsed_ms(*since))
    }
}

pub fn elapsed_ms(since: Instant) -> u64 {
    since.elapsed().as_millis().try_into().unwrap_or(u64::MAX)
}

impl Progress {
    /// The source ends at `end`, and `lag` offsets are left to copy.
    pub(crate) fn saw(&mut self, end: Offset, lag: u64, now: TimestampMs) {
        let grown = self.source_end.replace(end).map_or(u64::MAX, |before| end.since(before));
        if grown > self.forwarded {
            self.written_at = Some(Instant::now());
        }
        self.forwarded = self.forwarded.saturating_sub(grown);
        if lag == 0 {
            (self.complete_at, self.behind) = (Some(now), None);
        } else {
            self.behind.get_or_insert_with(|| (Instant::now(), lag));
        }
    }

    /// A copy that waits for new records is complete until the wait ends.
    pub(crate) fn waited_until(&mut self, now: TimestampMs) {
        if self.route.is_some() && self.behind.is_none() {
            self.complete_at = Some(now);
        }
    }
}
