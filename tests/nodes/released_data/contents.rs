//! Compares a cluster with the description of released data. `tests/released/README.md` has its form.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, bail, ensure};
use aws_lc_rs::digest::{SHA256, digest};
use rdkafka::{
    Message as _,
    message::{Headers as _, OwnedMessage},
};
use serde_json::{Value, json};
use walrus_testing::wait::eventually;
use walrus_tests::{Cluster, raw::RawClient, reading};
use walrus_wire::kafka_protocol::{
    messages::{
        DescribeConfigsRequest, GroupId, ListOffsetsRequest, OffsetFetchRequest, TopicName,
        describe_configs_request::DescribeConfigsResource,
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
        offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
    },
    protocol::StrBytes,
};

const TOPIC_KIND: i8 = 2;
const FROM_TOPIC: i8 = 1;
/// The compacted topic. Its tombstones expire after a day, so the descriptions leave them out.
const COMPACTED: &str = "table";

/// Checks that the cluster has every record, committed offset and config of a description.
pub(super) fn compare(cluster: &Cluster, description: &Value) -> Result<()> {
    let mut topics: BTreeMap<&str, BTreeMap<i32, &Value>> = BTreeMap::new();
    for (name, expected) in description["partitions"].as_object().context("partitions")? {
        let (topic, partition) = name.split_once('/').context("a partition")?;
        topics.entry(topic).or_default().insert(partition.parse()?, expected);
    }
    ensure!(!topics.is_empty(), "the description has no partitions");
    for (topic, partitions) in topics {
        compare_topic(cluster, topic, &partitions)?;
    }
    for (group, expected) in description["groups"].as_object().context("groups")? {
        compare_offsets(cluster, group, expected)?;
    }
    configs(cluster, &description["configs"])
}

fn compare_topic(cluster: &Cluster, topic: &str, partitions: &BTreeMap<i32, &Value>) -> Result<()> {
    for (partition, expected) in partitions {
        // Leaders move while the cluster settles.
        let (low, high) = eventually(&format!("the ends of {topic}/{partition}"), || {
            let leader = cluster.leader(1, topic, *partition)?;
            let mut client = RawClient::connect(cluster.node(leader).client_address())?;
            Ok((end(&mut client, topic, *partition, -2)?, end(&mut client, topic, *partition, -1)?))
        })?;
        let is_as_before =
            expected["low"].is_null() || (expected["low"] == low && expected["high"] == high);
        ensure!(is_as_before, "{topic}/{partition} goes from {low} to {high}");
    }

    // The messages are converted afterwards, because the time for reading them is limited.
    let count = partitions.len().try_into()?;
    let messages =
        reading::committed_as(&cluster.client(), topic, count, |message| message.detach())?;
    let mut records: Vec<Record> = messages.iter().map(Record::of).collect();
    if topic == COMPACTED {
        records.retain(|record| !record.is_tombstone);
    }
    for (partition, expected) in partitions {
        let expected = expected["records"].as_array().context("records")?;
        let found: Vec<&Record> =
            records.iter().filter(|record| record.partition == *partition).collect();
        ensure!(
            found.len() == expected.len(),
            "{topic}/{partition} has {} records instead of {}",
            found.len(),
            expected.len()
        );
        for (found, expected) in found.into_iter().zip(expected) {
            ensure!(found.summary() == *expected, "{topic}: {found:?} was {expected}");
        }
    }
    Ok(())
}

#[derive(Debug)]
struct Record {
    partition: i32,
    offset: i64,
    timestamp: Option<i64>,
    is_tombstone: bool,
    /// Key, value and headers as Python's `repr` prints them, because the descriptions have the digest
    /// of that text.
    content: String,
}

impl Record {
    fn of(message: &OwnedMessage) -> Self {
        let mut headers = Vec::new();
        for header in message.headers().into_iter().flat_map(|headers| headers.iter()) {
            headers.push(format!("('{}', {})", header.key, python_bytes(header.value)));
        }
        let headers = if headers.is_empty() {
            "None".to_owned()
        } else {
            format!("[{}]", headers.join(", "))
        };
        let key = python_bytes(message.key());
        let value = python_bytes(message.payload());
        Self {
            partition: message.partition(),
            offset: message.offset(),
            timestamp: message.timestamp().to_millis(),
            is_tombstone: message.payload().is_none(),
            content: format!("({key}, {value}, {headers})"),
        }
    }

    /// Offset, timestamp and digest, as a description has them.
    fn summary(&self) -> Value {
        let digest = digest(&SHA256, self.content.as_bytes());
        let digest: String =
            digest.as_ref()[..8].iter().map(|byte| format!("{byte:02x}")).collect();
        json!([self.offset, self.timestamp, digest])
    }
}

/// Bytes as Python's `repr` prints them.
fn python_bytes(bytes: Option<&[u8]>) -> String {
    let Some(bytes) = bytes else { return "None".to_owned() };
    // The kept files have 72 MB of digits, which take long to escape one by one.
    if bytes.iter().all(u8::is_ascii_digit) {
        return format!("b'{}'", String::from_utf8_lossy(bytes));
    }
    let quote = if bytes.contains(&b'\'') && !bytes.contains(&b'"') { b'"' } else { b'\'' };
    let mut escaped = String::new();
    for byte in bytes {
        // Rust escapes both kinds of quotes, Python only the kind that it puts around the bytes.
        if b"'\"".contains(byte) && *byte != quote {
            escaped.push(char::from(*byte));
        } else {
            escaped.extend(byte.escape_ascii().map(char::from));
        }
    }
    let quote = char::from(quote);
    format!("b{quote}{escaped}{quote}")
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// The first offset (-2) or the one behind the last (-1).
fn end(client: &mut RawClient, topic: &str, partition: i32, which: i64) -> Result<i64> {
    let place =
        ListOffsetsPartition::default().with_partition_index(partition).with_timestamp(which);
    let topic =
        ListOffsetsTopic::default().with_name(TopicName(text(topic))).with_partitions(vec![place]);
    let request = ListOffsetsRequest::default().with_topics(vec![topic]);
    let mut answer = client.ask(5, &request)?;
    let place = answer.topics.pop().and_then(|mut topic| topic.partitions.pop());
    let place = place.context("a partition")?;
    ensure!(place.error_code == 0, "code {}", place.error_code);
    Ok(place.offset)
}

/// Compares the committed offsets of a group, with their metadata.
fn compare_offsets(cluster: &Cluster, group: &str, expected: &Value) -> Result<()> {
    let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
    for name in expected.as_object().context("partitions")?.keys() {
        let (topic, partition) = name.split_once('/').context("a partition")?;
        topics.entry(topic).or_default().push(partition.parse()?);
    }
    let topics = topics.into_iter().map(|(topic, partitions)| {
        OffsetFetchRequestTopics::default()
            .with_name(TopicName(text(topic)))
            .with_partition_indexes(partitions)
    });
    let asked = OffsetFetchRequestGroup::default()
        .with_group_id(GroupId(text(group)))
        .with_topics(Some(topics.collect()));
    let request = OffsetFetchRequest::default().with_groups(vec![asked]);
    let answer = eventually(&format!("the coordinator of {group}"), || {
        let mut codes = Vec::new();
        for id in cluster.ids() {
            let mut client = RawClient::connect(cluster.node(id).client_address())?;
            let answer = client.ask(8, &request)?.groups.pop().context("a group")?;
            if answer.error_code == 0 && !answer.topics.is_empty() {
                return Ok(answer);
            }
            codes.push(answer.error_code);
        }
        bail!("the nodes answer with the codes {codes:?}")
    })?;

    let mut found = serde_json::Map::new();
    for topic in answer.topics {
        for partition in topic.partitions {
            // The client that committed it sent the end of its C string, too.
            let note = partition.metadata.as_deref().map(|note| note.trim_end_matches('\0'));
            let note = note.filter(|note| !note.is_empty());
            let name = format!("{}/{}", *topic.name, partition.partition_index);
            found.insert(name, json!([partition.committed_offset, note]));
        }
    }
    let found = Value::Object(found);
    ensure!(found == *expected, "{group}: {found} was {expected}");
    Ok(())
}

/// What was set for topics. One config came from the settings of the released nodes.
fn configs(cluster: &Cluster, topics: &Value) -> Result<()> {
    let mut client = RawClient::connect(cluster.node(1).client_address())?;
    for (name, expected) in topics.as_object().context("topics")? {
        let topic = DescribeConfigsResource::default()
            .with_resource_type(TOPIC_KIND)
            .with_resource_name(text(name))
            .with_configuration_keys(None);
        let request = DescribeConfigsRequest::default().with_resources(vec![topic]);
        let answer = client.ask(4, &request)?.results.pop().context("a topic")?;
        let set = answer.configs.iter().filter(|entry| entry.config_source == FROM_TOPIC);
        let set = set.map(|entry| (entry.name.to_string(), entry.value.as_deref().into()));
        let set: serde_json::Map<String, Value> = set.collect();
        let mut expected = expected.as_object().context("configs")?.clone();
        expected.remove("segment.bytes");
        ensure!(set == expected, "{name}: {set:?} was {expected:?}");
    }
    Ok(())
}
