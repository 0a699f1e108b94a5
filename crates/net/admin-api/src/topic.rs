//! Topics with their sizes, rates, writers and readers.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
pub use walrus_types::text::listed;
use walrus_types::{NodeId, Offset, PartitionIndex, TimestampMs, size::Size};

use crate::{
    finding::{count, lasting},
    group::Missing,
    kind,
    observed::Unmeasured,
    schema::InvalidRecords,
    snapshot::Keeps,
    usage::Flow,
};

/// Topics in one page, at most.
pub const TOPICS_PAGE_MAX: usize = 10_000;

/// `GET /v1/topics`: a page of topics, ordered by name.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TopicList {
    pub items: Vec<TopicStatus>,
    /// The value of `after` for the next page; missing on the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// Nodes that did not report their partitions, clients and groups.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<Missing>,
}

kind!(TopicList, "TopicStatusList");

impl TopicList {
    pub fn get(&self, topic: &str) -> Option<&TopicStatus> {
        self.items.get(self.items.binary_search_by(|status| status.topic.as_str().cmp(topic)).ok()?)
    }
}

/// `GET /v1/topics/{topic}`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct TopicStatus {
    pub topic: String,
    pub partitions: u64,
    /// Partitions whose leaders have reported. The sums lack the others.
    pub known: u64,
    /// With the open segments; counted once and not per replica.
    pub bytes: u64,
    /// Offsets from the log start offsets to the high watermarks.
    pub records: u64,
    /// The greatest timestamp of the newest segments.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_write_ms: Option<TimestampMs>,
    /// The last 10 seconds.
    pub now: Flow,
    /// The last five minutes.
    pub minutes: Flow,
    pub keeps: Keeps,
    /// Whether it is compacted, also by default. Missing if the node is too old to report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compacted: Option<bool>,
    /// Client ids of the last five minutes.
    pub writers: BTreeSet<String>,
    pub readers: BTreeSet<String>,
    /// The bytes of the largest batch of each writer in that time.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub largest_batches: BTreeMap<String, u64>,
    /// The schema versions in samples of the last five minutes, each with its writers.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub schemas: BTreeMap<String, BTreeSet<String>>,
    /// By client id, in the last five minutes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub invalid: BTreeMap<String, InvalidRecords>,
    /// The lag of each group in this topic.
    pub groups: BTreeMap<String, TopicLag>,
    /// Those that are set for this topic.
    pub configs: BTreeMap<String, String>,
    /// The known partitions; missing in a list.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub items: Vec<PartitionStatus>,
    /// Only in an observed cluster, which also has no `writers`, `readers` and `last_write_ms`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unmeasured: Option<Unmeasured>,
}

kind!(TopicStatus, "TopicStatus");

/// How far a group is behind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct TopicLag {
    pub lag_records: u64,
    pub lag_ms: u64,
    /// Partitions that the figures lack.
    pub unknown: u64,
}

/// A partition, from its leader.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct PartitionStatus {
    pub partition: PartitionIndex,
    pub leader: NodeId,
    pub log_start: Offset,
    /// The high watermark.
    pub end: Offset,
    pub bytes: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_write_ms: Option<TimestampMs>,
    /// The last 10 seconds, without reads from followers.
    pub now: Flow,
}

impl TopicStatus {
    /// Adds a partition to the sums.
    pub fn count(&mut self, partition: &PartitionStatus) {
        self.known += 1;
        self.bytes = self.bytes.saturating_add(partition.bytes);
        self.records = self.records.saturating_add(partition.end.since(partition.log_start));
        self.last_write_ms = self.last_write_ms.max(partition.last_write_ms);
    }

    /// Adds what one node has reported.
    pub fn add(&mut self, part: Self) {
        self.known = self.known.saturating_add(part.known);
        self.bytes = self.bytes.saturating_add(part.bytes);
        self.records = self.records.saturating_add(part.records);
        self.last_write_ms = self.last_write_ms.max(part.last_write_ms);
        self.now += part.now;
        self.minutes += part.minutes;
        self.writers.extend(part.writers);
        self.readers.extend(part.readers);
        for (writer, bytes) in part.largest_batches {
            let largest = self.largest_batches.entry(writer).or_default();
            *largest = bytes.max(*largest);
        }
        for (version, writers) in part.schemas {
            self.schemas.entry(version).or_default().extend(writers);
        }
        for (client, more) in part.invalid {
            let sum = self.invalid.entry(client).or_default();
            *sum = InvalidRecords { records: sum.records.saturating_add(more.records), ..more };
        }
        self.groups.extend(part.groups);
        self.items.extend(part.items);
        self.items.sort_by_key(|status| status.partition);
    }

    pub fn partition(&self, index: PartitionIndex) -> Option<&PartitionStatus> {
        self.items.get(self.items.binary_search_by_key(&index, |status| status.partition).ok()?)
    }

    /// The size of a partition, where 1 is the mean.
    pub fn skew(&self, partition: &PartitionStatus) -> Option<f64> {
        (self.bytes > 0).then(|| partition.bytes as f64 * self.known as f64 / self.bytes as f64)
    }

    /// A sum, marked if it lacks partitions.
    pub fn at_least(&self, sum: impl std::fmt::Display) -> String {
        match self.known {
            0 => "?".to_owned(),
            known if known < self.partitions => format!(">{sum}"),
            _ => sum.to_string(),
        }
    }

    /// `7 d, 1.0 GiB`, `compact` or `for ever`.
    pub fn retention(&self) -> String {
        let Keeps { ms, bytes, segments } = self.keeps;
        let mut limits = Vec::new();
        let policy = self.configs.get("cleanup.policy");
        if self.compacted.unwrap_or_else(|| policy.is_some_and(|policy| policy.contains("compact")))
        {
            limits.push("compact".to_owned());
        }
        limits.extend(ms.map(lasting));
        limits.extend(bytes.map(|bytes| Size(bytes).to_string()));
        limits.extend(segments.map(|segments| count(segments, "segment")));
        listed(limits.into_iter(), "for ever")
    }

    pub fn written_by(&self) -> String {
        listed(self.writers.iter().cloned(), "-")
    }

    /// A label and a line for each schema in use, and for each client with invalid records.
    pub fn schema_lines(&self) -> impl Iterator<Item = (&'static str, String)> {
        let invalid = self.invalid.iter().map(|(client, InvalidRecords { records, why })| {
            ("invalid", format!("{} of {client}: {why}", count(records, "record")))
        });
        let in_use = self.schemas.iter().map(|(version, writers)| {
            ("schema", format!("{version} by {}", listed(writers.iter().cloned(), "-")))
        });
        invalid.chain(in_use)
    }

    /// The groups with their lag, the worst first; without any, the clients that read.
    pub fn read_by(&self) -> String {
        let mut groups: Vec<_> = self.groups.iter().collect();
        groups.sort_by_key(|(_, lag)| std::cmp::Reverse(lag.lag_records));
        let groups = groups.into_iter().map(|(name, lag)| {
            let more_than = if lag.unknown > 0 { ">" } else { "" };
            format!("{name} (lag {more_than}{})", lag.lag_records)
        });
        listed(groups, &listed(self.readers.iter().cloned(), "-"))
    }
}

/// Parses a topic name, by Kafka's rules.
///
/// # Errors
/// Names the rule.
pub fn name(given: &str) -> Result<String, String> {
    let fits = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    if given.is_empty() || given.len() > 249 || given == "." || given == ".." {
        return Err("a topic name has 1 to 249 characters and is not . or ..".to_owned());
    }
    match given.chars().find(|c| !fits(*c)) {
        None => Ok(given.to_owned()),
        Some(c) => Err(format!(
            "{c:?} is not allowed in a topic name: use letters, digits, dot, dash and _"
        )),
    }
}
