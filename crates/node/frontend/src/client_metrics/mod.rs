//! The metrics that clients push (KIP-714), which show what only the client can see.
//!
//! `subscriptions.rs` decides which metrics a client is asked for, `otlp.rs` reads a push, and this
//! file keeps the last one of each client. `api/telemetry.rs` has the requests.

pub(crate) mod otlp;
pub mod subscriptions;

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use uuid::Uuid;
use walrus_admin_api::usage::PushedMetrics;
use walrus_config::Config;
use walrus_metadata::Metadata;
use walrus_quotas::memory::CLIENT_METRIC_BYTES;
use walrus_types::{NodeId, UptimeMs};

use self::subscriptions::{Configs, Subscriptions};

/// Client instances whose metrics a large node keeps. Further ones are ignored until others expire.
const INSTANCES_MAX: u64 = 500;
/// The most memory that the metrics of one instance take.
const INSTANCE_BYTES: u64 = otlp::METRICS_MAX as u64 * CLIENT_METRIC_BYTES;
/// A push expires after this number of intervals without a newer one.
const INTERVALS_KEPT: u64 = 3;
const KEPT_MS_MIN: u64 = 30_000;

#[derive(Debug)]
pub struct ClientMetrics {
    instances_max: usize,
    /// The subscriptions with the configs from which they were parsed.
    parsed: Mutex<(Configs, Arc<Subscriptions>)>,
    pushes: Mutex<BTreeMap<Uuid, Push>>,
}

/// The last push of one client instance.
#[derive(Debug)]
pub(crate) struct Push {
    pub(crate) client_id: String,
    /// The number of the connection on which it came.
    pub(crate) connection: u64,
    pub(crate) at: UptimeMs,
    pub(crate) interval_ms: u64,
    pub(crate) values: BTreeMap<String, f64>,
}

impl Push {
    fn has_expired(&self, now: UptimeMs) -> bool {
        now.since(self.at) > (INTERVALS_KEPT * self.interval_ms).max(KEPT_MS_MIN)
    }
}

impl ClientMetrics {
    pub(crate) fn new(config: &Config) -> Self {
        let instances = config.cache_bytes(INSTANCES_MAX * INSTANCE_BYTES) / INSTANCE_BYTES;
        let instances_max = usize::try_from(instances).unwrap_or(usize::MAX);
        Self { instances_max, parsed: Mutex::default(), pushes: Mutex::default() }
    }

    /// The number of values of all instances.
    pub(crate) fn value_count(&self) -> usize {
        self.pushes.lock().values().map(|push| push.values.len()).sum()
    }

    pub(crate) fn subscriptions(&self, metadata: &Metadata) -> Arc<Subscriptions> {
        let configs = subscriptions::all(metadata);
        let mut parsed = self.parsed.lock();
        if parsed.0 != configs {
            let subscriptions = Arc::new(Subscriptions::parse(&configs));
            *parsed = (configs, subscriptions);
        }
        Arc::clone(&parsed.1)
    }

    /// Whether a client pushes far more often than it was asked to.
    pub(crate) fn is_early(&self, instance: Uuid, interval_ms: u64, now: UptimeMs) -> bool {
        self.pushes.lock().get(&instance).is_some_and(|last| now.since(last.at) < interval_ms / 4)
    }

    pub(crate) fn keep(&self, instance: Uuid, push: Push) {
        let mut pushes = self.pushes.lock();
        // A connection has one instance, so it cannot take the places of others.
        pushes.retain(|id, kept| {
            !kept.has_expired(push.at) && (kept.connection != push.connection || *id == instance)
        });
        if pushes.len() < self.instances_max || pushes.contains_key(&instance) {
            pushes.insert(instance, push);
        }
    }

    /// A client has ended.
    pub(crate) fn forget(&self, instance: Uuid) {
        self.pushes.lock().remove(&instance);
    }

    /// The current metrics of each instance with this client id.
    pub fn of(&self, client_id: &str, node: NodeId, now: UptimeMs) -> Vec<PushedMetrics> {
        let pushes = self.pushes.lock();
        let current =
            pushes.iter().filter(|(_, push)| push.client_id == client_id && !push.has_expired(now));
        let documents = current.map(|(instance, push)| PushedMetrics {
            node,
            instance: instance.to_string(),
            age_ms: now.since(push.at),
            values: push.values.clone(),
        });
        documents.collect()
    }
}
