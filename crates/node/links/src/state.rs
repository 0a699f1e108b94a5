//! What this node remembers of its work for links. None of it is needed after a restart.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::AtomicBool},
};

use parking_lot::Mutex;
use tokio::time::Instant;
use tracing::{info, warn};
use walrus_admin_api::{finding::Finding, link::SiteComparison};
use walrus_broker::{Broker, retries::Retries};
use walrus_frontend::Frontend;
use walrus_kafka_client::{Client, Located};
use walrus_link::{roles::RoleTrouble, settings::Settings};
use walrus_metadata::Metadata;
use walrus_types::{Offset, TimestampMs, TopicPartition};

use crate::{
    known_groups::KnownGroups,
    schemas::Conflicts,
    source::{Halt, Source},
    survey::Mismatched,
};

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
    /// By the name of the link.
    pub(crate) sources: Mutex<BTreeMap<String, Arc<Source>>>,
    /// By the name of the link.
    pub rounds: Mutex<BTreeMap<String, Round>>,
    pub partitions: Mutex<BTreeMap<TopicPartition, Arc<PartitionState>>>,
    /// A group holds the lock for its hash from reading its offsets at the source until they are
    /// stored, so that older offsets never replace newer ones.
    pub(crate) group_locks: [tokio::sync::Mutex<()>; 32],
    /// Whether mirrors must leave the rest of the disk to clients.
    pub(crate) is_disk_short: AtomicBool,
    /// When the last whole copy of the schemas began. The lock is held during a copy.
    pub(crate) schemas_copied: tokio::sync::Mutex<Option<Instant>>,
    /// What that copy has left out. Only one link has a registry.
    pub(crate) schema_conflicts: Mutex<Conflicts>,
    /// This lock is held during a copy of ACLs, quotas and users.
    pub(crate) access_copied: tokio::sync::Mutex<()>,
    /// By the name of the link. Only the controller has any.
    pub reviews: Mutex<BTreeMap<String, Review>>,
    /// By the name of the link: the comparison for the last plan of a promotion.
    pub promotion_comparisons: Mutex<BTreeMap<String, RecentComparison>>,
    /// Of the partitions that cannot be copied.
    pub(crate) retries: Retries,
}

/// The results of the last round over the topics and groups of a link.
#[derive(Debug, Clone, Default)]
pub struct Round {
    /// The groups that this node coordinates. Requests to join update them between the rounds.
    pub groups: Arc<KnownGroups>,
    /// A sentence for each config that is not copied. Only the controller has any.
    pub left_out: Vec<String>,
    /// The topics whose records may not reach both clusters. Only the controller has any.
    pub mismatched: Vec<Mismatched>,
    /// The subjects that are not copied. Only the controller has any.
    pub conflicts: Conflicts,
    /// A sentence for each ACL, quota or user that does not follow. Only the controller has any.
    pub access_left_out: Vec<String>,
    /// What is wrong with the roles, if that has lasted. Only the controller has one.
    pub role_trouble: Option<RoleTrouble>,
    pub problem: Problem,
}

/// What the controller has last found when it looked at both clusters of a link as a whole.
#[derive(Debug, Clone, Default)]
pub struct Review {
    /// It stays while the source does not respond, because a failover needs it then.
    pub comparison: Option<SiteComparison>,
    /// About schemas that the link does not copy.
    pub of_schemas: Vec<Finding>,
    /// About a failover.
    pub of_standby: Option<Finding>,
}

/// A comparison of two sites for some topics.
#[derive(Debug, Clone)]
pub struct RecentComparison {
    pub at: Instant,
    pub topics: Vec<String>,
    pub comparison: SiteComparison,
}

/// What has kept a task from working since its last success, if anything.
#[derive(Debug, Clone, Default)]
pub struct Problem(Option<Failure>);

#[derive(Debug, Clone)]
struct Failure {
    /// The last error.
    why: Halt,
    /// The time of the first error.
    since: Instant,
}

/// What the task of a partition shares with requests.
#[derive(Debug, Default)]
pub struct PartitionState {
    pub progress: Mutex<Progress>,
    /// This lock is held while a forwarded batch is on its way to the source.
    pub forwarding: Arc<tokio::sync::Mutex<()>>,
}

/// Where the batches of a partition are forwarded.
#[derive(Debug, Clone)]
pub struct Route {
    pub(crate) client: Client,
    pub(crate) to: Located,
}

/// The moment at which a partition fell behind.
#[derive(Debug, Clone, Copy)]
pub struct Backlog {
    pub since: Instant,
    /// The number of offsets that were left to copy then.
    pub lag: u64,
}

/// What the leader of a linked partition knows about its source.
#[derive(Debug, Default)]
pub struct Progress {
    /// There is a route only while the source is known to have the same records.
    pub route: Option<Route>,
    /// The log start offset of the source. It is requested only after a Fetch was out of range.
    pub source_start: Option<Offset>,
    /// The high watermark of the source.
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
    /// `None` while nothing is left to copy.
    pub behind: Option<Backlog>,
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
            schema_conflicts: Mutex::default(),
            access_copied: tokio::sync::Mutex::default(),
            reviews: Mutex::default(),
            promotion_comparisons: Mutex::default(),
            retries: Retries::default(),
        })
    }

    /// The source of a link, with the settings that the link has in `metadata`.
    pub fn source(&self, metadata: &Metadata, name: &str) -> Option<Arc<Source>> {
        let settings = Settings::of(&metadata.link(name)?.settings);
        let mut sources = self.sources.lock();
        if sources.get(name).is_none_or(|known| known.settings != settings) {
            sources.insert(name.to_owned(), Arc::new(Source::new(name, settings)));
        }
        sources.get(name).cloned()
    }

    /// What this node knows about the groups of a link.
    pub fn groups_of(&self, link: &str) -> Arc<KnownGroups> {
        Arc::clone(&self.rounds.lock().entry(link.to_owned()).or_default().groups)
    }

    /// The sources of all links.
    pub(crate) fn all_sources(&self, metadata: &Metadata) -> Vec<Arc<Source>> {
        metadata.links().by_name.keys().filter_map(|name| self.source(metadata, name)).collect()
    }
}

impl Problem {
    /// Records the outcome of an attempt. Logs only when a problem begins or ends.
    pub(crate) fn set(&mut self, link: &str, of: &dyn std::fmt::Display, error: Option<Halt>) {
        let since = self.0.take().map(|failure| failure.since);
        match (&error, since) {
            (Some(why), None) => {
                warn!(target: LOG_TARGET, link, %of, %why, "a link cannot continue now; will retry");
            }
            (None, Some(_)) => info!(target: LOG_TARGET, link, %of, "a link continues"),
            _ => {}
        }
        self.0 = error.map(|why| Failure { why, since: since.unwrap_or_else(Instant::now) });
    }

    /// The last error.
    pub fn why(&self) -> Option<&Halt> {
        self.0.as_ref().map(|failure| &failure.why)
    }

    /// For how long the task has failed; 0 if it works.
    pub fn for_ms(&self) -> u64 {
        self.0.as_ref().map_or(0, |failure| elapsed_ms(failure.since))
    }
}

/// The milliseconds that have passed since a moment.
pub fn elapsed_ms(since: Instant) -> u64 {
    since.elapsed().as_millis().try_into().unwrap_or(u64::MAX)
}

impl Progress {
    /// The source ends at `end`, and `lag` offsets are left to copy.
    pub(crate) fn saw(&mut self, end: Offset, lag: u64, now: TimestampMs) {
        // The first end counts as a write, because nothing is known about the time before it.
        let grown = self.source_end.replace(end).map_or(u64::MAX, |before| end.since(before));
        if grown > self.forwarded {
            self.written_at = Some(Instant::now());
        }
        self.forwarded = self.forwarded.saturating_sub(grown);
        if lag == 0 {
            self.complete_at = Some(now);
            self.behind = None;
        } else {
            self.behind.get_or_insert_with(|| Backlog { since: Instant::now(), lag });
        }
    }

    /// A copy that waits for new records is complete until the wait ends.
    pub(crate) fn waited_until(&mut self, now: TimestampMs) {
        if self.route.is_some() && self.behind.is_none() {
            self.complete_at = Some(now);
        }
    }
}
