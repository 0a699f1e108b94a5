//! The clients as a scenario names them, and their habits. This is only data.

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) struct Workload {
    /// It is unique in a scenario, and also names the group or the transactional ids.
    pub(crate) name: String,
    /// For a group that copies records, this is the topic that it reads.
    pub(crate) topic: String,
    #[serde(flatten)]
    pub(crate) kind: Kind,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", tag = "kind")]
pub(crate) enum Kind {
    Producer(Producing),
    Transactions(Transacting),
    Consumer(Consuming),
    Group(Grouping),
    Queue(Queueing),
    /// PUT and GET of the text protocol. It creates a topic with the name of the workload, and as
    /// many replicas as `topic` has.
    Text(NoHabits),
    /// The reading requests of dashboards and tools.
    Inspector(NoHabits),
    /// A share group that gives up records. It creates its own topic and a dead letter topic, with
    /// as many replicas as `topic` has.
    DeadLetters(NoHabits),
    /// Kafka's admin requests, on topics, groups, quotas and users of its own.
    Administrator(NoHabits),
}

/// A variant without content would accept any field.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NoHabits {}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct Producing {
    pub(crate) idempotent: bool,
    /// It has no effect with idempotence, which needs `acks=all`.
    #[serde(default)]
    pub(crate) acks: Acks,
    pub(crate) in_flight: usize,
    pub(crate) compression: Compression,
    /// The average pause for each batch.
    pub(crate) pause_ms: u64,
    /// `delivery.timeout.ms`. Without it the producer never gives up a batch.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) gives_up_ms: Option<u64>,
    /// It sends this much in large batches. The limit keeps a long run within its memory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) large_mib: Option<usize>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct Transacting {
    pub(crate) protocol: TransactionProtocol,
    /// `transaction.timeout.ms`.
    pub(crate) timeout_ms: i32,
    pub(crate) in_flight: usize,
    pub(crate) compression: Compression,
    /// The average pause for each batch.
    pub(crate) pause_ms: u64,
    /// The shares of transactions that last for seconds, are aborted, or lose their producer.
    pub(crate) long_percent: u64,
    pub(crate) abort_percent: u64,
    pub(crate) death_percent: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct Consuming {
    pub(crate) fetching: Fetching,
    /// The longest pause between two polls. With a long one the consumer lags.
    pub(crate) pause_ms: u64,
    /// After this time it starts again, as soon as it has caught up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) reread_ms: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct Grouping {
    pub(crate) protocol: GroupProtocol,
    pub(crate) members: u32,
    pub(crate) fetching: Fetching,
    pub(crate) commit_ms: u64,
    /// Whether its commits have leader epochs.
    pub(crate) commits_epochs: bool,
    /// The average time after which a new member replaces one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) churn_ms: Option<u64>,
    /// With this, the members commit only in transactions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) copy: Option<Copying>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct Copying {
    /// The topic that gets the records.
    pub(crate) to: String,
    pub(crate) protocol: TransactionProtocol,
    pub(crate) abort_percent: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct Queueing {
    pub(crate) workers: u32,
    /// `share.record.lock.duration.ms`.
    pub(crate) lock_ms: u64,
    pub(crate) release_percent: u64,
    pub(crate) reject_percent: u64,
    /// The share of first deliveries that get no acknowledgement.
    pub(crate) hold_percent: u64,
}

/// The habits of a consumer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub(crate) struct Fetching {
    pub(crate) isolation: Isolation,
    /// The version of Fetch, from 11 on.
    pub(crate) version: i16,
    /// `max.partition.fetch.bytes`.
    pub(crate) partition_bytes: i32,
    /// Whether it sends leader epochs, and validates its position with each new leader.
    pub(crate) epochs: bool,
    /// Whether it uses fetch sessions.
    pub(crate) sessions: bool,
    /// `client.rack`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) rack: Option<String>,
}

/// The discriminants are the values of `acks` in Produce.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Acks {
    #[default]
    All = -1,
    None = 0,
    Leader = 1,
}

/// The discriminants are those of the protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Isolation {
    Uncommitted = 0,
    Committed = 1,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum GroupProtocol {
    Classic,
    Consumer,
}

/// `transaction.version`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum TransactionProtocol {
    /// The producer adds its partitions to a transaction, and keeps its epoch.
    V1,
    /// The leaders add the partitions, and each transaction has an epoch of its own (KIP-890).
    V2,
}

/// The discriminants are those of a batch's attributes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Compression {
    #[default]
    None = 0,
    Gzip = 1,
    Snappy = 2,
    Lz4 = 3,
    Zstd = 4,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_habit_is_rejected() {
        let yaml = "{ name: writer, topic: orders, kind: producer, idempotent: true, in-flight: 1, \
                    compression: none, pause-ms: 50, gives-up-ms: 5 }";
        serde_yaml::from_str::<Workload>(yaml).unwrap();
        let error = serde_yaml::from_str::<Workload>(&yaml.replace("gives", "give")).unwrap_err();
        assert!(error.to_string().contains("unknown field `give-up-ms`"), "{error}");
    }

    #[test]
    fn a_workload_without_habits_rejects_any_habit() {
        for kind in ["text", "inspector", "dead-letters", "administrator"] {
            let yaml = format!("name: client\ntopic: orders\nkind: {kind}\n");
            serde_yaml::from_str::<Workload>(&yaml).unwrap();
            let error =
                serde_yaml::from_str::<Workload>(&format!("{yaml}pause-ms: 5")).unwrap_err();
            assert!(error.to_string().contains("unknown field `pause-ms`"), "{error}");
        }
    }
}
