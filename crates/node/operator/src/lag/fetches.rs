//! Whether the consumer of a partition without commits still fetches new records.
//!
//! A Fetch does not name its group, so a member is matched by its client id and its address. If
//! several consumers have the same ones, one that advances is enough: blame needs evidence.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use walrus_admin_api::group::{GroupMember, GroupStatus, PartitionLag};
use walrus_broker::ask;
use walrus_metadata::Metadata;
use walrus_types::{Offset, TopicPartition};

use crate::Operator;
use walrus_diagnosis::progress::STUCK_MS_MIN;

/// The most partitions in a request, and the most positions in a response.
const PARTITIONS_MAX: usize = 1_000;
const FETCHES_MAX: usize = 10_000;

/// Asks a node where its connections read in these partitions.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct GetFetches(pub(crate) Vec<TopicPartition>);

/// The position of one connection in one partition.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Fetch {
    partition: TopicPartition,
    client_id: String,
    address: String,
    next: Offset,
    /// Milliseconds since it got records, and since it fetched the same ones again.
    idle_ms: u64,
    repeated_ms: Option<u64>,
}

pub(crate) fn here(operator: &Operator, partitions: &[TopicPartition]) -> Vec<Fetch> {
    let now = operator.broker.clock.uptime();
    let mut fetches = Vec::new();
    for connection in operator.frontend.clients.page(None, usize::MAX).0 {
        let positions = connection.fetch_positions.lock();
        if positions.is_empty() || connection.is_own() {
            continue;
        }
        for &partition in partitions.iter().take(PARTITIONS_MAX) {
            let Some(position) = positions.of(partition) else { continue };
            if fetches.len() >= FETCHES_MAX {
                return fetches;
            }
            let caller = connection.caller();
            fetches.push(Fetch {
                partition,
                client_id: caller.client.unwrap_or_default(),
                address: caller.address,
                next: position.next,
                idle_ms: now.since(position.got_records_at),
                repeated_ms: position.repeated_at.map(|at| now.since(at)),
            });
        }
    }
    fetches
}

/// The positions of all nodes in the partitions whose members have not committed for long.
#[derive(Debug, Default)]
pub(super) struct Fetches {
    /// A partition is missing here if a node has not said where its connections read.
    known: BTreeSet<TopicPartition>,
    all: Vec<Fetch>,
}

impl Fetches {
    pub(super) async fn gather(operator: &Operator, statuses: &[GroupStatus]) -> Self {
        let metadata = operator.broker.metadata();
        let lags = statuses.iter().flat_map(|status| &status.items);
        let waiting = lags.filter(|lag| lag.stuck_ms.is_some() && lag.member.is_some());
        let known: BTreeSet<_> = waiting.filter_map(|lag| id_of(&metadata, lag)).collect();
        let wanted: Vec<_> = known.into_iter().take(PARTITIONS_MAX).collect();
        if wanted.is_empty() {
            return Self::default();
        }
        let others = ask::others(&operator.broker, GetFetches(wanted.clone()), ask::QUICK).await;
        if !others.missing.is_empty() {
            return Self::default();
        }
        let mut all = here(operator, &wanted);
        all.extend(others.received.into_iter().flatten());
        Self { known: wanted.into_iter().collect(), all }
    }

    /// The positions of `member` in the partition of `lag`, or `None` if they are not known.
    pub(super) fn of(
        &self,
        metadata: &Metadata,
        lag: &PartitionLag,
        member: &GroupMember,
    ) -> Option<Vec<&Fetch>> {
        let id = id_of(metadata, lag).filter(|id| self.known.contains(id))?;
        let address = member.client_host.trim_start_matches('/');
        let is_of_member = |fetch: &&Fetch| {
            fetch.partition == id && fetch.client_id == member.client_id && fetch.address == address
        };
        Some(self.all.iter().filter(is_of_member).collect())
    }
}

impl Fetch {
    pub(super) const fn next(&self) -> Offset {
        self.next
    }

    /// Whether it has all records up to `end`, or has got new ones in the last seconds.
    pub(super) fn advances(&self, end: Offset) -> bool {
        let repeats = self.repeated_ms.is_some_and(|ms| ms < 2 * STUCK_MS_MIN);
        !repeats && (self.next >= end || self.idle_ms < STUCK_MS_MIN)
    }
}

fn id_of(metadata: &Metadata, lag: &PartitionLag) -> Option<TopicPartition> {
    Some(TopicPartition { topic: metadata.topic_named(&lag.topic)?.id, partition: lag.partition })
}
