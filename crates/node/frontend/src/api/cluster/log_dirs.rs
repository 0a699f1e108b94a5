//! DescribeLogDirs, versions 1 to 5: the disks of this node and the size of each partition on
//! them.
//!
//! Tools expect a partition in one directory of each node that Metadata names. So a partition with
//! segments on several disks is shown on the one with most of it, and a node that has only some old
//! segments does not show it.
//!
//! Sealed segments count with their size in the metadata if this node is one of their replicas,
//! open ones with the bytes that are written on this node.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
};

use tracing::warn;
use walrus_admin_api::disk::{DiskState, NodeDisk};
use walrus_broker::{Broker, disk, disks::cordoned};
use walrus_host::spawn_blocking;
use walrus_metadata::{Chain, Metadata, Topic};
use walrus_types::{PartitionIndex, ReplicaId, SegmentId, TopicPartition};
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        DescribeLogDirsRequest, DescribeLogDirsResponse, TopicName,
        describe_log_dirs_response::{
            DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
        },
    },
    protocol::StrBytes,
};

use crate::{Frontend, api::Head, net::replies::Reply};

/// The requested partitions by topic; `None`: all.
type RequestedPartitions = Option<BTreeMap<TopicName, BTreeSet<i32>>>;

/// Returns the sizes, from the metadata and the store.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    head: Head,
    request: DescribeLogDirsRequest,
) -> Reply {
    let wanted = wanted(request);
    let looking = Arc::clone(frontend);
    // The size of an open segment may have to be read from disk.
    let looked = spawn_blocking(move || {
        let disks = looking.broker.disks.states();
        let mut results: Vec<_> =
            disks.iter().map(|disk| describe(&looking, &wanted, disk)).collect();
        show_once(&mut results);
        results
    });
    let results = looked.await.unwrap_or_else(|why| {
        warn!(%why, "DescribeLogDirs failed: the sizes of segments could not be read");
        frontend.broker.disks.states().iter().map(offline).collect()
    });
    head.ready(&DescribeLogDirsResponse::default().with_results(results))
}

fn offline(disk: &NodeDisk) -> DescribeLogDirsResult {
    DescribeLogDirsResult::default()
        .with_error_code(ResponseError::KafkaStorageError.code())
        .with_log_dir(StrBytes::from_string(disk.path.clone()))
        // A cordoned directory is one that its operator keeps free of new partitions (KIP-1066).
        .with_is_cordoned(matches!(disk.state, DiskState::Draining | DiskState::Drained))
}

fn describe(
    frontend: &Frontend,
    wanted: &RequestedPartitions,
    disk: &NodeDisk,
) -> DescribeLogDirsResult {
    let Broker { store, identity, .. } = &*frontend.broker;
    let member = store.members().into_iter().find(|member| member.path == Path::new(&disk.path));
    let Some(member) = member else { return offline(disk) };
    if disk.state == DiskState::Failed {
        return offline(disk);
    }
    // A single disk does not list its segments.
    let has = |id, replicas: &[ReplicaId]| {
        replicas.iter().any(|replica| replica.storage == identity.storage)
            && (disk.segments.is_none() || member.store.has(id))
    };
    let space = disk::space_of(&member);
    let bytes = |bytes: Option<u64>| bytes.map_or(-1, |bytes| i64::try_from(bytes).unwrap_or(-1));
    let metadata = frontend.broker.metadata();
    let is_listed = |id| frontend.lists(&metadata, id, identity.node);
    let mut result = offline(disk);
    result.is_cordoned |= cordoned(&metadata, identity.node).contains(&member.path);
    result
        .with_error_code(0)
        .with_topics(topics(&metadata, wanted, is_listed, has, |id| open_bytes(frontend, id)))
        .with_total_bytes(bytes(space.map(|space| space.total_bytes + space.reserved_bytes)))
        .with_usable_bytes(bytes(space.map(|space| space.free_bytes)))
}

/// Leaves each partition in the directory that has most of it, with its size on the whole node.
fn show_once(results: &mut [DescribeLogDirsResult]) {
    let mut sizes: BTreeMap<(TopicName, i32), Vec<(i64, usize)>> = BTreeMap::new();
    for (directory, result) in results.iter().enumerate() {
        for topic in &result.topics {
            for partition in &topic.partitions {
                let parts = sizes.entry((topic.name.clone(), partition.partition_index));
                parts.or_default().push((partition.partition_size, directory));
            }
        }
    }
    for (directory, result) in results.iter_mut().enumerate() {
        for DescribeLogDirsTopic { name, partitions, .. } in &mut result.topics {
            partitions.retain_mut(|partition| {
                let parts = &sizes[&(name.clone(), partition.partition_index)];
                partition.partition_size = parts.iter().map(|(bytes, _)| bytes).sum();
                parts.iter().max().is_some_and(|(_, largest)| *largest == directory)
            });
        }
        result.topics.retain(|topic| !topic.partitions.is_empty());
    }
}

fn wanted(request: DescribeLogDirsRequest) -> RequestedPartitions {
    let mut wanted: BTreeMap<TopicName, BTreeSet<i32>> = BTreeMap::new();
    for topic in request.topics? {
        wanted.entry(topic.topic).or_default().extend(topic.partitions);
    }
    Some(wanted)
}

/// The size of an open segment on this node.
fn open_bytes(frontend: &Frontend, id: SegmentId) -> u64 {
    let led = frontend.broker.partitions().loaded(id.partition);
    let led = led.map(|led| led.with_leader(|leader| (leader.epoch(), leader.facts().bytes)));
    match led {
        Some((epoch, bytes)) if epoch == id.epoch => bytes,
        // Segments without any record, or that cannot be read, count as empty.
        Some(_) | None => frontend.broker.store.segment(id).bytes().unwrap_or(0),
    }
}

fn topics(
    metadata: &Metadata,
    wanted: &RequestedPartitions,
    is_listed: impl Fn(TopicPartition) -> bool,
    has: impl Fn(SegmentId, &[ReplicaId]) -> bool,
    open_bytes: impl Fn(SegmentId) -> u64,
) -> Vec<DescribeLogDirsTopic> {
    let all = || metadata.topics().map(|topic| (topic, None)).collect();
    let picked: Vec<(&Arc<Topic>, Option<&BTreeSet<i32>>)> = match wanted {
        None => all(),
        Some(wanted) => wanted
            .iter()
            .filter_map(|(name, indexes)| Some((metadata.topic_named(name)?, Some(indexes))))
            .collect(),
    };
    let mut described = Vec::new();
    for (topic, indexes) in picked {
        let asked = topic.partitions().iter();
        let asked = asked.filter(|(index, _)| indexes.is_none_or(|all| all.contains(&index.0)));
        let partitions: Vec<DescribeLogDirsPartition> = asked
            .filter_map(|(index, chain)| {
                let id = TopicPartition { topic: topic.id, partition: *index };
                let bytes = bytes_of(chain, id, &has, &open_bytes)?;
                is_listed(id).then(|| partition(*index, bytes))
            })
            .collect();
        if !partitions.is_empty() {
            let name = TopicName(StrBytes::from_string(topic.name.to_string()));
            let topic = DescribeLogDirsTopic::default().with_name(name);
            described.push(topic.with_partitions(partitions));
        }
    }
    described
}

/// The size of a partition on one disk; `None` if it has no segment there.
fn bytes_of(
    chain: &Chain,
    id: TopicPartition,
    has: impl Fn(SegmentId, &[ReplicaId]) -> bool,
    open_bytes: impl Fn(SegmentId) -> u64,
) -> Option<u64> {
    let mut held = None;
    for (key, sealed) in chain.sealed() {
        if has(key.of(id), &sealed.replicas) {
            held = Some(held.unwrap_or(0) + sealed.bytes);
        }
    }
    let open = chain.open();
    if has(open.key.of(id), &open.replicas) {
        held = Some(held.unwrap_or(0) + open_bytes(open.key.of(id)));
    }
    held
}

/// `offset_lag` is 0, as in Kafka. There it is the lag behind the replica's own high watermark, which
/// is never beyond its log end. Only the copy of a move between directories has a lag.
fn partition(index: PartitionIndex, bytes: u64) -> DescribeLogDirsPartition {
    DescribeLogDirsPartition::default()
        .with_partition_index(index.0)
        .with_partition_size(i64::try_from(bytes).unwrap_or(i64::MAX))
        .with_offset_lag(0)
        .with_is_future_key(false)
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use walrus_testing::cluster::TestCluster;
    use walrus_types::StorageId;
    use walrus_wire::{
        kafka_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic, response,
    };

    use super::*;

    type Sizes = Vec<(String, Vec<(i32, i64)>)>;

    fn shown(asked: Option<&[(&'static str, &[i32])]>, own: u128) -> Sizes {
        let mut world = TestCluster::with_topics(&[("a", 2), ("b", 1)]);
        world.roll("a", 5, 0);
        let request = DescribeLogDirsRequest::default().with_topics(asked.map(|asked| {
            let topics = asked.iter().map(|(name, indexes)| {
                DescribableLogDirTopic::default()
                    .with_topic(TopicName(StrBytes::from_static_str(name)))
                    .with_partitions(indexes.to_vec())
            });
            topics.collect()
        }));
        let own = StorageId(Uuid::from_u128(own));
        let topics = topics(
            &world.metadata,
            &wanted(request),
            |_| true,
            |_, all| all.iter().any(|replica| replica.storage == own),
            |_| 100,
        );
        let result = DescribeLogDirsResult::default().with_topics(topics.clone());
        let response = DescribeLogDirsResponse::default().with_results(vec![result]);
        for version in 1..=5 {
            response::encode(1, version, &response).unwrap();
        }
        let sizes = |topic: &DescribeLogDirsTopic| {
            let all = topic.partitions.iter();
            all.map(|partition| (partition.partition_index, partition.partition_size)).collect()
        };
        topics.iter().map(|topic| (topic.name.to_string(), sizes(topic))).collect()
    }

    #[test]
    fn a_partition_on_several_disks_is_shown_once_with_its_whole_size() {
        let directory = |sizes: &[(i32, u64)]| {
            let partitions = sizes.iter().map(|(at, bytes)| partition(PartitionIndex(*at), *bytes));
            let topic = DescribeLogDirsTopic::default().with_partitions(partitions.collect());
            DescribeLogDirsResult::default().with_topics(vec![topic])
        };
        let mut results = [directory(&[(0, 5), (1, 9)]), directory(&[(0, 7), (1, 1)])];
        show_once(&mut results);
        assert_eq!(results, [directory(&[(1, 10)]), directory(&[(0, 12)])]);
    }

    #[test]
    fn only_a_disk_that_its_operator_drains_is_cordoned() {
        for (state, is_cordoned) in [
            (DiskState::Online, false),
            (DiskState::Full, false),
            (DiskState::Failed, false),
            (DiskState::Draining, true),
            (DiskState::Drained, true),
        ] {
            let disk = NodeDisk { state, ..NodeDisk::default() };
            assert_eq!(offline(&disk).is_cordoned, is_cordoned, "{state:?}");
        }
    }

    #[test]
    fn the_size_of_a_partition_counts_the_segments_on_this_disk() {
        // Partition 0 of a has a sealed segment of one byte.
        let a = ("a".to_owned(), vec![(0, 101), (1, 100)]);
        let b = ("b".to_owned(), vec![(0, 100)]);
        assert_eq!(shown(None, 1), [a.clone(), b]);
        assert_eq!(shown(None, 2), [], "another disk has no segment");
        assert_eq!(shown(Some(&[]), 1), []);
        let twice: &[(&str, &[i32])] = &[("a", &[1, 1]), ("a", &[0]), ("none", &[0])];
        assert_eq!(shown(Some(twice), 1), [a]);
        assert_eq!(shown(Some(&[("b", &[-1, 7])]), 1), []);
    }
}
