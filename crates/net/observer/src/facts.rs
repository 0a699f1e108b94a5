//! What the brokers have said. Each fact can be missing by itself, and then has a reason.

use std::{
    borrow::Borrow,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use walrus_kafka_client::{
    Broker, Config, Error, ListedGroup, Overview, Partition, Quorum, ResponseError, Topic,
    survey::{Commit, FirstRecord, LogDirectory, Membership, PartitionName, TransactionalId},
};
use walrus_types::{Offset, TimestampMs, UptimeMs};

/// What is denied is asked again only after this time, because each denial is logged by the broker.
const DENIED_MS: u64 = 300_000;
/// The configs whose default matters too. Of the others, only those that are set are kept.
const ALWAYS_KEPT: [&str; 4] =
    ["cleanup.policy", "min.insync.replicas", "retention.bytes", "retention.ms"];

/// A time by both clocks. Durations use the first, because the second can jump.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Moment {
    pub(crate) uptime: UptimeMs,
    pub(crate) wall: TimestampMs,
}

pub(crate) type Seen<T> = Result<T, Unseen>;

/// Why a fact is missing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Unseen {
    pub(crate) why: Arc<str>,
    pub(crate) cause: Cause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    Denied,
    Unsupported,
    /// The connection was closed, which says nothing about the cluster.
    Closed,
    /// The next round may succeed.
    Failed,
}

impl Unseen {
    pub(crate) fn failed(why: &str) -> Self {
        Self { why: why.into(), cause: Cause::Failed }
    }

    /// `permission` is what the request needs, such as `Describe on the group`.
    pub(crate) fn of(error: &Error, permission: &str) -> Self {
        use ResponseError as E;
        match (error, error.code()) {
            (Error::Version { api, .. }, _) => Self {
                why: format!("the broker does not support {api}").into(),
                cause: Cause::Unsupported,
            },
            (_, Some(E::UnsupportedVersion)) => {
                Self { why: error.to_string().into(), cause: Cause::Unsupported }
            }
            (
                _,
                Some(
                    E::TopicAuthorizationFailed
                    | E::GroupAuthorizationFailed
                    | E::ClusterAuthorizationFailed
                    | E::TransactionalIdAuthorizationFailed,
                ),
            ) => Self {
                why: format!("needs the permission {permission}").into(),
                cause: Cause::Denied,
            },
            (Error::Lost { .. }, _) => Self { why: error.to_string().into(), cause: Cause::Closed },
            _ => Self::failed(&error.to_string()),
        }
    }
}

/// Facts that are kept from round to round, until it is time to ask again.
#[derive(Debug)]
pub(crate) struct FactCache<K, V>(BTreeMap<K, (UptimeMs, Seen<V>)>);

impl<K, V> Default for FactCache<K, V> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord, V> FactCache<K, V> {
    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&Seen<V>>
    where
        K: Borrow<Q>,
    {
        self.0.get(key).map(|(_, seen)| seen)
    }

    /// When the fact was asked for.
    pub(crate) fn asked_at<Q: Ord + ?Sized>(&self, key: &Q) -> Option<UptimeMs>
    where
        K: Borrow<Q>,
    {
        self.0.get(key).map(|(at, _)| *at)
    }

    /// Whether it is time to ask. A fact that was seen is good for `fresh_ms`.
    pub(crate) fn is_due<Q: Ord + ?Sized>(&self, key: &Q, fresh_ms: u64, now: UptimeMs) -> bool
    where
        K: Borrow<Q>,
    {
        match self.0.get(key) {
            None | Some((_, Err(Unseen { cause: Cause::Failed | Cause::Closed, .. }))) => true,
            Some((at, Ok(_))) => now.since(*at) >= fresh_ms,
            Some((at, Err(_))) => now.since(*at) >= DENIED_MS,
        }
    }

    pub(crate) fn put(&mut self, key: K, seen: Seen<V>, now: UptimeMs) {
        self.0.insert(key, (now, seen));
    }

    pub(crate) fn retain(&mut self, stays: impl Fn(&K) -> bool) {
        self.0.retain(|key, _| stays(key));
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &Seen<V>)> {
        self.0.iter().map(|(key, (_, seen))| (key, seen))
    }
}

/// The offsets of a partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Log {
    pub(crate) start: Offset,
    /// The last stable offset; missing if its request has failed.
    pub(crate) stable: Option<Offset>,
    /// The high watermark.
    pub(crate) end: Offset,
}

impl Log {
    /// Where a group with this commit continues.
    pub(crate) fn next(self, committed: Option<Offset>) -> Offset {
        committed.unwrap_or(self.start).max(self.start).min(self.end)
    }
}

/// The oldest open transaction of a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Transaction {
    pub(crate) first_offset: Offset,
    /// The first round in which it was open.
    pub(crate) seen_since: UptimeMs,
    pub(crate) producer_id: Option<i64>,
    pub(crate) id: Option<TransactionalId>,
    /// Whether its producer has been asked for.
    pub(crate) is_looked_up: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Group {
    pub(crate) listed: ListedGroup,
    pub(crate) coordinator: i32,
}

#[derive(Debug, Default)]
pub(crate) struct Facts {
    pub(crate) cluster: String,
    pub(crate) controller: Option<i32>,
    pub(crate) brokers: Vec<Broker>,
    /// Ordered by name.
    pub(crate) topics: Vec<Topic>,
    /// The topics for which Metadata has only an error.
    pub(crate) failed_topics: Vec<String>,
    /// When this round began.
    pub(crate) round: UptimeMs,
    /// The brokers that have not responded in this round, and why.
    pub(crate) silent: BTreeMap<i32, String>,
    pub(crate) configs: FactCache<String, Vec<Config>>,
    pub(crate) directories: FactCache<i32, Vec<LogDirectory>>,
    /// Topics that have a directory, and are not in the metadata that this user gets.
    pub(crate) hidden_topics: BTreeSet<String>,
    pub(crate) quorum: FactCache<(), Quorum>,
    /// Whether each broker has listed its groups.
    pub(crate) lists: FactCache<i32, ()>,
    pub(crate) groups: BTreeMap<String, Group>,
    pub(crate) members: FactCache<String, Membership>,
    pub(crate) commits: FactCache<String, Vec<Commit>>,
    pub(crate) logs: BTreeMap<PartitionName, Seen<Log>>,
    /// What groups read next, by the offset at which they stand.
    pub(crate) records: BTreeMap<(PartitionName, Offset), FirstRecord>,
    /// Whether the last Fetch of each topic has worked.
    pub(crate) reads: FactCache<String, ()>,
    pub(crate) transactions: BTreeMap<PartitionName, Transaction>,
    /// Whether the last DescribeProducers of each topic has worked.
    pub(crate) producers: FactCache<String, ()>,
}

impl Facts {
    /// Takes the metadata of a new round, and forgets what is gone or was created again.
    pub(crate) fn take_metadata(&mut self, overview: Overview, topics: Vec<Topic>) {
        // Each topic has a partition, so the entry of one without any is an error.
        let (failed, described): (Vec<Topic>, Vec<Topic>) =
            topics.into_iter().partition(|topic| topic.partitions.is_empty());
        self.failed_topics = failed.into_iter().map(|topic| topic.name).collect();
        let before = std::mem::replace(&mut self.topics, described);
        let is_same = |name: &str| {
            let ids = find(&before, name).zip(find(&self.topics, name));
            ids.is_some_and(|(was, is)| was.id == is.id)
        };
        self.configs.retain(|name| is_same(name));
        self.reads.retain(|name| is_same(name));
        self.producers.retain(|name| is_same(name));
        self.records.retain(|(partition, _), _| is_same(&partition.topic));
        self.transactions.retain(|partition, _| is_same(&partition.topic));
        self.hidden_topics.retain(|name| find(&self.topics, name).is_none());
        let is_listed = |node: &i32| overview.brokers.iter().any(|broker| broker.id == *node);
        self.directories.retain(is_listed);
        self.lists.retain(is_listed);
        self.cluster = overview.cluster_id;
        self.controller = overview.controller;
        self.brokers = overview.brokers;
    }

    pub(crate) fn topic(&self, name: &str) -> Option<&Topic> {
        find(&self.topics, name)
    }

    pub(crate) fn partition(&self, name: &PartitionName) -> Option<&Partition> {
        let partitions = &self.topic(&name.topic)?.partitions;
        partitions.get(partitions.binary_search_by_key(&name.index, |one| one.index).ok()?)
    }

    pub(crate) fn leader(&self, name: &PartitionName) -> Option<i32> {
        self.partition(name)?.leader
    }

    pub(crate) fn log(&self, name: &PartitionName) -> Option<Log> {
        self.logs.get(name)?.as_ref().ok().copied()
    }

    /// The value of one of [`ALWAYS_KEPT`].
    pub(crate) fn config(&self, topic: &str, name: &str) -> Option<&str> {
        let configs = self.configs.get(topic)?.as_ref().ok()?;
        configs.iter().find(|config| config.name == name)?.value.as_deref()
    }

    pub(crate) fn take_configs(&mut self, topic: String, mut seen: Seen<Vec<Config>>) {
        if let Ok(configs) = &mut seen {
            configs.retain(|config| config.is_set || ALWAYS_KEPT.contains(&config.name.as_str()));
            configs.shrink_to_fit();
        }
        self.configs.put(topic, seen, self.round);
    }
}

fn find<'a>(topics: &'a [Topic], name: &str) -> Option<&'a Topic> {
    topics.get(topics.binary_search_by(|topic| topic.name.as_str().cmp(name)).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_denial_is_asked_again_only_after_minutes_and_a_failure_at_once() {
        let denied = Unseen { why: "no".into(), cause: Cause::Denied };
        let mut kept = FactCache::default();
        kept.put("seen", Ok(()), UptimeMs(0));
        kept.put("denied", Err(denied), UptimeMs(0));
        kept.put("failed", Err(Unseen::failed("lost")), UptimeMs(0));
        let due = |ms| {
            ["new", "failed", "seen", "denied"].map(|key| kept.is_due(key, 60_000, UptimeMs(ms)))
        };
        assert_eq!(due(2_000), [true, true, false, false]);
        assert_eq!(due(60_000), [true, true, true, false]);
        assert_eq!(due(DENIED_MS), [true; 4]);
    }
}
