//! Data folders of the released version open whole: every record, offset, committed offset, config
//! and cursor is there, and they can be written to.

use std::{collections::BTreeMap, fs, path::Path};

use anyhow::{Context as _, Result, anyhow, ensure};
use serde_json::Value;
use walrus_tests::{
    Addresses, Cluster, Node, NodeSettings, folder, load::until, raw::RawClient, released,
    text::TextClient,
};
use walrus_types::limits::INFLATED_BYTES_MAX;
use walrus_wire::{
    kafka_protocol::{
        messages::{
            DescribeConfigsRequest, FetchRequest, GroupId, ListOffsetsRequest, OffsetFetchRequest,
            TopicName,
            describe_configs_request::DescribeConfigsResource,
            fetch_request::{FetchPartition, FetchTopic},
            list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
            offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
        },
        protocol::StrBytes,
    },
    records::Records,
};

/// The folders hold records of a certain day: nothing of them may expire.
const SETTINGS: &str = "storage:\n  wal-ring-bytes: 64MiB\n  hot-tail-bytes: 16MiB\n\
                        topics:\n  retention-ms: -1\ngroups:\n  retention-minutes: 2147483647\n";
/// Where `make.py` had node 1 listen for others.
const PEER_PORT: u16 = 21_000;
const TOPIC_KIND: i8 = 2;
const FROM_TOPIC: i8 = 1;

#[test]
#[ignore = "takes seconds: .ci/run runs it"]
fn folders_of_the_released_version_open_whole_and_can_be_written_to() -> Result<()> {
    for name in ["one", "killed", "three"] {
        let folder = folder()?;
        let held = released::data(name, folder.path())?;
        let cluster = open(folder.path(), &held).with_context(|| name.to_owned())?;
        let records = compare(&cluster, &held).with_context(|| name.to_owned())?;
        println!("{name}: {records} records");
    }
    Ok(())
}

fn open(folder: &Path, held: &Value) -> Result<Cluster> {
    let settings = folder.join("settings.yaml");
    fs::write(&settings, SETTINGS)?;
    let nodes = held["nodes"].as_u64().context("a number of nodes")?;
    let mut cluster: Option<Cluster> = None;
    let places = Addresses::free(usize::try_from(nodes)?)?;
    let mut started = Vec::new();
    for (id, mut addresses) in (1..).zip(places) {
        if nodes > 1 {
            addresses.peer.set_port(PEER_PORT + u16::try_from(id)?);
        }
        let settings = NodeSettings::default().flag("--config", settings.display());
        let mut node = Node::new(id, &folder.join(id.to_string()), addresses, settings);
        node.spawn()?;
        started.push(node);
    }
    for mut node in started {
        node.wait_ready()?;
        match &mut cluster {
            Some(cluster) => cluster.add(node),
            none @ None => *none = Some(Cluster::of(node)),
        }
    }
    let cluster = cluster.context("a node")?;
    cluster.wait_until_all_are_shown()?;
    Ok(cluster)
}

/// Holds what the cluster has against what was there; answers how many records that were.
fn compare(cluster: &Cluster, held: &Value) -> Result<usize> {
    let mut all = 0;
    for (place, expected) in held["partitions"].as_object().context("partitions")? {
        let (topic, partition) = place.split_once('/').context("a partition")?;
        let partition = partition.parse()?;
        let low = number(&expected["low"])?;
        let high = number(&expected["high"])?;
        let mut found = Err(anyhow!("nobody was asked"));
        // Leaders move while the cluster settles.
        until(&format!("an answer about {place}"), || {
            found = look(cluster, topic, partition);
            found.is_ok()
        })?;
        let (ends, found) = found?;
        ensure!(ends == (low, high), "{place} is {ends:?}, was {:?}", (low, high));
        let expected = expected["records"].as_array().context("records")?;
        ensure!(found.len() == expected.len(), "{place}: {} records", found.len());
        for (found, expected) in found.iter().zip(expected) {
            let expected = record(topic, expected)?;
            ensure!(*found == expected, "{place}: {found:?} was {expected:?}");
        }
        all += found.len();
    }
    ensure!(cluster.partition_shown_by(1, "gone", 0).is_err(), "a deleted topic is there");
    committed(cluster, &held["groups"])?;
    configs(cluster, &held["configs"])?;
    let mut text = TextClient::connect(cluster.node(1).client_address())?;
    ensure!(text.ask(b"GET jobs")? == b"OK two", "the cursor of GET is another one");
    ensure!(text.ask(b"PUT jobs four")? == b"OK", "it cannot be written to");
    Ok(all)
}

fn number(value: &Value) -> Result<i64> {
    value.as_i64().with_context(|| format!("{value} is no number"))
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}

/// The ends of a partition and all its records, from its leader.
fn look(cluster: &Cluster, topic: &str, partition: i32) -> Result<((i64, i64), Vec<Record>)> {
    let leader = cluster.leader(1, topic, partition)?;
    let mut client = RawClient::connect(cluster.node(leader).client_address())?;
    let low = end(&mut client, topic, partition, -2)?;
    let high = end(&mut client, topic, partition, -1)?;
    Ok(((low, high), read(&mut client, topic, partition, low, high)?))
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

type Headers = Vec<(Vec<u8>, Option<Vec<u8>>)>;

/// Offset, timestamp, key, value, headers.
type Record = (i64, i64, Option<Vec<u8>>, Option<Vec<u8>>, Headers);

/// All records from `low` to `high`.
fn read(
    client: &mut RawClient,
    topic: &str,
    partition: i32,
    low: i64,
    high: i64,
) -> Result<Vec<Record>> {
    let mut found: Vec<Record> = Vec::new();
    while let next = found.last().map_or(low, |last| last.0 + 1)
        && next < high
    {
        let place = FetchPartition::default()
            .with_partition(partition)
            .with_fetch_offset(next)
            .with_partition_max_bytes(1 << 20);
        let topic =
            FetchTopic::default().with_topic(TopicName(text(topic))).with_partitions(vec![place]);
        let request = FetchRequest::default()
            .with_max_bytes(1 << 20)
            .with_max_wait_ms(100)
            .with_min_bytes(1)
            .with_session_epoch(-1)
            .with_topics(vec![topic]);
        let mut answer = client.ask(11, &request)?;
        let place = answer.responses.pop().and_then(|mut topic| topic.partitions.pop());
        let place = place.context("a partition")?;
        ensure!(place.error_code == 0, "code {}", place.error_code);
        let mut bytes = &place.records.unwrap_or_default()[..];
        ensure!(!bytes.is_empty(), "nothing at {next}");
        while !bytes.is_empty() {
            let batch = Records::decode(bytes, INFLATED_BYTES_MAX)?;
            for record in &batch {
                let record = record?;
                let headers = record.headers().map(|header| {
                    let (key, value) = header.context("a damaged header")?;
                    Ok((key.to_vec(), value.map(<[u8]>::to_vec)))
                });
                let headers = headers.collect::<Result<Headers>>()?;
                let key = record.key.map(<[u8]>::to_vec);
                let value = record.value.map(<[u8]>::to_vec);
                if record.offset.0 >= next {
                    found.push((record.offset.0, record.timestamp.0, key, value, headers));
                }
            }
            bytes = &bytes[batch.header().batch_bytes..];
        }
    }
    Ok(found)
}

/// A record by its offset, timestamp and number, as `make.py` made it.
fn record(topic: &str, expected: &Value) -> Result<Record> {
    let offset = number(&expected[0])?;
    let timestamp = number(&expected[1])?;
    let number = number(&expected[2])?;
    if topic == "jobs" {
        let job = ["one", "two", "three"][usize::try_from(number)?];
        return Ok((offset, timestamp, None, Some(job.into()), vec![]));
    }
    let key = (number % 7 != 0).then(|| format!("k{}", number % 20).into_bytes());
    let value = (number % 11 != 0).then(|| format!("{topic} {number} ").repeat(30).into_bytes());
    let headers: Headers = vec![
        (b"n".to_vec(), Some(number.to_string().into_bytes())),
        (b"empty".to_vec(), Some(vec![])),
        (b"none".to_vec(), None),
    ];
    Ok((offset, timestamp, key, value, if number % 3 == 0 { headers } else { vec![] }))
}

/// Committed offsets, with their metadata.
fn committed(cluster: &Cluster, groups: &Value) -> Result<()> {
    for (name, expected) in groups.as_object().context("groups")? {
        let mut client = RawClient::connect(cluster.node(1).client_address())?;
        let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
        for place in expected.as_object().context("places")?.keys() {
            let (topic, partition) = place.split_once('/').context("a partition")?;
            topics.entry(topic).or_default().push(partition.parse()?);
        }
        let topics = topics.into_iter().map(|(topic, partitions)| {
            OffsetFetchRequestTopics::default()
                .with_name(TopicName(text(topic)))
                .with_partition_indexes(partitions)
        });
        let group = OffsetFetchRequestGroup::default()
            .with_group_id(GroupId(text(name)))
            .with_topics(Some(topics.collect()));
        let request = OffsetFetchRequest::default().with_groups(vec![group]);
        let mut found = BTreeMap::new();
        until("the groups of the released version", || {
            let coordinators = cluster.ids().into_iter().filter_map(|id| {
                client = RawClient::connect(cluster.node(id).client_address()).ok()?;
                client.ask(8, &request).ok()?.groups.pop().filter(|group| group.error_code == 0)
            });
            let group = coordinators.into_iter().next();
            for topic in group.into_iter().flat_map(|group| group.topics) {
                for at in topic.partitions {
                    let place = format!("{}/{}", &*topic.name, at.partition_index);
                    // The client that committed it sent the end of its C string, too.
                    let note = at.metadata.map(|note| note.trim_end_matches('\0').to_owned());
                    found.insert(place, serde_json::json!([at.committed_offset, note]));
                }
            }
            !found.is_empty()
        })?;
        let found = serde_json::to_value(&found)?;
        ensure!(found == *expected, "{name}: {found} was {expected}");
    }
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
