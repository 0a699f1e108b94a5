//! The results of `walrusctl topic`: JSON documents and tables.

use std::collections::BTreeMap;

use serde::Serialize;
use walrus_admin_api::{Kind, finding::count, topic::TopicStatus, usage};
use walrus_kafka_client::{Config, Partition, Topic};
use walrus_types::{NodeId, PartitionIndex, size::Size, time::Utc};

use crate::out::{Flush, Table, list as joined, table};

/// Result of `topic list`.
#[derive(Debug, Serialize)]
pub(super) struct TopicList {
    pub(super) items: Vec<Listed>,
}

impl Kind for TopicList {
    const KIND: &'static str = "TopicList";
}

/// A topic in the list.
#[derive(Debug, Serialize)]
pub(super) struct Listed {
    topic: String,
    internal: bool,
    partitions: usize,
    replication_factor: usize,
    /// Number of partitions without a leader.
    leaderless: usize,
    /// Number of partitions with replicas that are not in sync.
    under_replicated: usize,
    /// Size, rates, writers and readers; missing without the admin API.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) status: Option<TopicStatus>,
}

impl Listed {
    pub(super) fn of(topic: &Topic, status: Option<TopicStatus>) -> Self {
        let count = |is: fn(&Partition) -> bool| {
            topic.partitions.iter().filter(|partition| is(partition)).count()
        };
        Self {
            topic: topic.name.clone(),
            internal: topic.is_internal,
            partitions: topic.partitions.len(),
            replication_factor: topic.replication_factor().unwrap_or(0),
            leaderless: count(|partition| partition.leader.is_none()),
            under_replicated: count(|partition| partition.in_sync.len() < partition.replicas.len()),
            status,
        }
    }
}

pub(super) fn list(list: &TopicList) -> Table {
    let head = [
        ("TOPIC", Flush::Left),
        ("PARTITIONS", Flush::Right),
        ("REPLICATION FACTOR", Flush::Right),
        ("LEADERLESS", Flush::Right),
        ("UNDER-REPLICATED", Flush::Right),
    ];
    let row = |listed: &Listed| -> Vec<String> {
        let numbers = [
            listed.partitions,
            listed.replication_factor,
            listed.leaderless,
            listed.under_replicated,
        ];
        let numbers = numbers.iter().map(ToString::to_string);
        [listed.topic.clone()]
            .into_iter()
            .chain(numbers)
            .chain(listed.status.iter().flat_map(figures))
            .collect()
    };
    let mut head = head.to_vec();
    if list.items.iter().any(|topic| topic.status.is_some()) {
        head.extend(FIGURES);
    }
    let mut table = Table::new(&head, list.items.iter().map(row).collect());
    table = table.without(&unfilled(list.items.iter().filter_map(|topic| topic.status.as_ref())));
    // The counts of troubles are the first columns to go if they are zero, and else the last.
    if list.items.iter().all(|topic| topic.leaderless == 0) {
        table = table.spare(&["LEADERLESS"]);
    }
    if list.items.iter().all(|topic| topic.under_replicated == 0) {
        table = table.spare(&["UNDER-REPLICATED"]);
    }
    let spare =
        ["REPLICATION FACTOR", "LAST WRITE", "WRITERS", "OUT/s", "RETENTION", "RECORDS", "READERS"];
    table.spare(&spare)
}

const FIGURES: [(&str, Flush); 9] = [
    ("SIZE", Flush::Right),
    ("RECORDS", Flush::Right),
    ("IN/s", Flush::Right),
    ("RECORDS/s", Flush::Right),
    ("OUT/s", Flush::Right),
    ("LAST WRITE", Flush::Left),
    ("RETENTION", Flush::Left),
    ("WRITERS", Flush::Left),
    ("READERS", Flush::Left),
];

/// The columns that are empty for these topics. Kafka reports neither clients nor rates in bytes,
/// and a rate in records needs two rounds of the observer.
fn unfilled<'a>(statuses: impl Iterator<Item = &'a TopicStatus>) -> Vec<&'static str> {
    let observed: Vec<_> = statuses.filter_map(|status| status.unmeasured.as_ref()).collect();
    let mut titles = Vec::new();
    if !observed.is_empty() {
        titles.extend(["IN/s", "OUT/s", "LAST WRITE", "WRITERS"]);
    }
    if observed.iter().all(|unmeasured| unmeasured.rate.is_some()) {
        titles.push("RECORDS/s");
    }
    titles
}

/// A figure, or `?` if there is a reason for which it means nothing.
fn unless(why_not: Option<&String>, figure: String) -> String {
    if why_not.is_some() { "?".to_owned() } else { figure }
}

fn figures(status: &TopicStatus) -> [String; FIGURES.len()] {
    let unmeasured = status.unmeasured.clone().unwrap_or_default();
    let rate = |bytes| status.at_least(usage::size(bytes));
    [
        unless(unmeasured.size.as_ref(), status.at_least(Size(status.bytes))),
        status.at_least(status.records),
        rate(status.now.bytes_in),
        unless(unmeasured.rate.as_ref(), status.at_least(format!("{:.0}", status.now.records_in))),
        rate(status.now.bytes_out),
        status.last_write_ms.map_or_else(|| "-".to_owned(), |at| Utc::from(at).to_string()),
        unless(unmeasured.configs.as_ref(), status.retention()),
        status.written_by(),
        status.read_by(),
    ]
}

/// Result of `topic get`.
#[derive(Debug, Serialize)]
pub(super) struct Described {
    topic: String,
    internal: bool,
    partitions: Vec<DescribedPartition>,
    configs: Vec<DescribedConfig>,
    /// Size, rates, writers and readers; missing without the admin API.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) status: Option<TopicStatus>,
}

impl Kind for Described {
    const KIND: &'static str = "Topic";
}

#[derive(Debug, Serialize)]
struct DescribedPartition {
    partition: i32,
    leader: Option<i32>,
    replicas: Vec<i32>,
    in_sync: Vec<i32>,
    /// Log start offset; `None` without a leader.
    begin: Option<i64>,
    /// Log end offset; `None` without a leader.
    end: Option<i64>,
}

#[derive(Debug, Serialize)]
struct DescribedConfig {
    name: String,
    value: Option<String>,
    default: bool,
}

impl Described {
    pub(super) fn of(
        topic: &Topic,
        configs: &[Config],
        begins: &BTreeMap<i32, i64>,
        ends: &BTreeMap<i32, i64>,
    ) -> Self {
        let partition = |partition: &Partition| DescribedPartition {
            partition: partition.index,
            leader: partition.leader,
            replicas: partition.replicas.clone(),
            in_sync: partition.in_sync.clone(),
            begin: begins.get(&partition.index).copied(),
            end: ends.get(&partition.index).copied(),
        };
        let config = |config: &Config| DescribedConfig {
            name: config.name.clone(),
            value: config.value.clone(),
            default: !config.is_set,
        };
        Self {
            topic: topic.name.clone(),
            internal: topic.is_internal,
            partitions: topic.partitions.iter().map(partition).collect(),
            configs: configs.iter().map(config).collect(),
            status: None,
        }
    }

    /// Formats the number of partitions and records.
    pub(super) fn size_text(&self) -> String {
        let records = |partition: &DescribedPartition| Some(partition.end? - partition.begin?);
        let records: i64 = self.partitions.iter().filter_map(records).sum();
        let unknown = self.partitions.iter().filter(|partition| partition.end.is_none()).count();
        let unknown = match unknown {
            0 => String::new(),
            some => format!(", not counting {} without a leader", count(some, "partition")),
        };
        format!("partitions {}, records {records}{unknown}", self.partitions.len())
    }
}

pub(super) fn described(topic: &Described, all_configs: bool) -> String {
    let head = [
        ("PARTITION", Flush::Right),
        ("LEADER", Flush::Left),
        ("REPLICAS", Flush::Left),
        ("IN SYNC", Flush::Left),
        ("BEGIN", Flush::Right),
        ("END", Flush::Right),
        ("RECORDS", Flush::Right),
    ];
    let number = |number: Option<i64>| number.map_or_else(String::new, |number| number.to_string());
    let nodes = |ids: &[i32]| joined(ids.iter().copied().map(NodeId));
    let row = |partition: &DescribedPartition| {
        let mut row = vec![
            partition.partition.to_string(),
            nodes(partition.leader.as_slice()),
            nodes(&partition.replicas),
            nodes(&partition.in_sync),
            number(partition.begin),
            number(partition.end),
            number(partition.end.zip(partition.begin).map(|(end, begin)| end - begin)),
        ];
        if let Some(status) = &topic.status
            && let Some(led) = status.partition(PartitionIndex(partition.partition))
        {
            let skew = status.skew(led).map_or_else(|| "-".to_owned(), |skew| format!("{skew:.1}"));
            let [size, taken, sent] =
                [Size(led.bytes), usage::size(led.now.bytes_in), usage::size(led.now.bytes_out)]
                    .map(|figure| figure.to_string());
            let why_not = status.unmeasured.as_ref().and_then(|missing| missing.size.as_ref());
            row.extend([unless(why_not, size), unless(why_not, skew), taken, sent]);
        }
        row
    };
    let mut head = head.to_vec();
    if topic.status.is_some() {
        head.extend(["SIZE", "SKEW", "IN/s", "OUT/s"].map(|title| (title, Flush::Right)));
    }
    let unfilled = unfilled(topic.status.iter());
    let partitions = Table::new(&head, topic.partitions.iter().map(row).collect());
    let mut text = partitions.without(&unfilled).to_string();
    if let Some(status) = &topic.status {
        text += "\n";
        text += &Table::new(&FIGURES, vec![figures(status).into()]).without(&unfilled).to_string();
        for (label, line) in status.schema_lines() {
            text += &format!("{label:8} {}\n", walrus_admin_api::printable(&line));
        }
    }
    let configs = topic.configs.iter().filter(|config| all_configs || !config.default);
    let rows: Vec<Vec<String>> = configs
        .map(|config| {
            let default = if config.default { "yes" } else { "no" };
            let value = config.value.clone().unwrap_or_default();
            vec![config.name.clone(), value, default.to_owned()]
        })
        .collect();
    if !rows.is_empty() {
        let head = [("CONFIG", Flush::Left), ("VALUE", Flush::Left), ("DEFAULT", Flush::Left)];
        text += "\n";
        text += &table(&head, &rows);
    }
    text
}

/// Result of a command that changes a topic.
#[derive(Debug, Serialize)]
pub(super) struct Change {
    topic: String,
    /// What was done, like `created`.
    pub(super) change: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) detail: Option<String>,
    /// The effects of the whole command on records and clients, if the admin port has named them.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) plan: Option<walrus_admin_api::edit::EditPlan>,
    dry_run: bool,
}

impl Kind for Change {
    const KIND: &'static str = "TopicChange";
}

impl Change {
    pub(super) fn new(topic: &str, change: &str, dry_run: bool) -> Self {
        Self {
            topic: topic.to_owned(),
            change: change.to_owned(),
            detail: None,
            plan: None,
            dry_run,
        }
    }
}

pub(super) fn change(change: &Change) -> String {
    let Change { topic, change, detail, .. } = change;
    let detail = detail.as_ref().map_or_else(String::new, |detail| format!(": {detail}"));
    format!("topic {topic} {change}{detail}\n")
}
