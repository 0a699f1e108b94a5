//! Flips a bit in the write-ahead log of a node that is down, and waits until the batch is repaired.
//!
//! The power cut takes the batch from the segment's file, so the log has the node's only copy.
//! With a flipped bit in the head of an entry, the node does not even know that the batch existed.

use std::{collections::BTreeMap, path::PathBuf, rc::Rc, slice, sync::Arc};

use walrus_machines::Drive;
use walrus_metadata::Metadata;
use walrus_types::{SegmentId, batch, chance::Chance};

use super::{
    damage::{is_replica, scrub_until, sealed},
    network,
    redundancy::{self, File, Files},
};
use crate::{
    node::Node,
    operator::{
        act::{Act, metadata, sleep_ms},
        drives, partitions,
        target::wrapping,
    },
    outcome::Failure,
    run::Run,
    scenario::{
        faults::{Direction, FileKind},
        operations::Target,
    },
    wal_groups::{Group, logs},
};

/// Only the newest groups of a log are searched for batches.
const GROUPS_MAX: usize = 32;
/// A batch begins with its offset, length, epoch, version and checksum.
const PREFIX_BYTES: usize = 21;
/// How long a follower is cut off from its leader, so that it is behind.
const BEHIND_MS: u64 = 400;
/// An idle log records after 50 ms that its last group is durable.
const IDLE_MS: u64 = 150;
/// How long the leader stays down after damage to heads, unless the scenario sets it.
const FAILOVER_MS: u64 = 8000;

/// A batch as another replica has it.
#[derive(Clone)]
struct Batch {
    segment: SegmentId,
    position: usize,
    bytes: Vec<u8>,
}

/// The place of a batch in a log.
struct Entry {
    drive: Arc<Drive>,
    path: PathBuf,
    position: usize,
    batch: Batch,
}

/// An open segment with three replicas, and its nodes other than the follower to be damaged.
struct Trio {
    segment: SegmentId,
    leader: Rc<Node>,
    behind: Rc<Node>,
}

pub(super) async fn flip(
    act: &Act<'_>,
    target: &Target,
    random: Chance,
    for_ms: u64,
    failover_ms: Option<u64>,
    heads: bool,
) -> Result<(), Failure> {
    if heads {
        flip_heads(act, target, random, for_ms, failover_ms).await
    } else {
        flip_bit(act, target, random, for_ms, failover_ms).await
    }
}

async fn flip_bit(
    act: &Act<'_>,
    target: &Target,
    mut random: Chance,
    for_ms: u64,
    failover_ms: Option<u64>,
) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let before = redundancy::complete(run).await?;
    let node = target.node(&run.cluster).await;
    let down = node.cut_power();
    sleep_ms(for_ms).await;
    let entries = entries(&node, &batches_elsewhere(run, &before, &node));
    let Some(batch) = flip_in(&entries, &mut random) else {
        act.skip("the log has no batch that another replica has too");
        return Ok(());
    };
    act.took_effect_on(&node);
    drop(down);
    if let Some(failover_ms) = failover_ms
        && let Ok(current) = metadata(run).await
        && let Some(chain) = current.partition(batch.segment.partition)
        && let Some(leader) = run.cluster.node(chain.open().leader.node)
    {
        let _down = leader.kill();
        sleep_ms(failover_ms).await;
    }
    // The scrubber checks only sealed segments.
    partitions::roll_all(run).await?;
    if batch.check_repaired(run, &node).await.is_err() {
        let wanted = format!("{} has repaired a batch of {}", node.id, batch.segment);
        scrub_until(run, &wanted, async || batch.check_repaired(run, &node).await).await?;
    }
    Ok(())
}

/// Makes the leader the only node that has some acknowledged records, and starts a failover.
async fn flip_heads(
    act: &Act<'_>,
    target: &Target,
    mut random: Chance,
    for_ms: u64,
    failover_ms: Option<u64>,
) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let before = redundancy::complete(run).await?;
    let node = target.node(&run.cluster).await;
    let trios = trios(run, &before, &node);
    let Some(trio) = wrapping(&trios, random.index(trios.len().max(1))) else {
        act.skip("the node is no follower of a segment with three replicas");
        return Ok(());
    };
    let cut = run.layers.lay(network::cut_between(&trio.leader, &trio.behind));
    sleep_ms(BEHIND_MS).await;
    // The seal must not hear from the follower while its log is still intact.
    let isolation = network::isolation(&run.cluster, slice::from_ref(&node), Direction::Both);
    let isolated = run.layers.lay(isolation);
    let leader_down = trio.leader.kill();
    sleep_ms(IDLE_MS).await;
    let down = node.cut_power();
    drop(isolated);
    sleep_ms(for_ms).await;
    if flip_newest_heads(&node, trio.segment, &mut random) == 0 {
        act.skip("the log has no entry of the segment");
        return Ok(());
    }
    act.took_effect_on(&node);
    drop(cut);
    drop(down);
    sleep_ms(failover_ms.unwrap_or(FAILOVER_MS)).await;
    drop(leader_down);
    // The node has no vote on its open segments, so no other loss may begin before they are sealed.
    partitions::roll_all(run).await
}

fn trios(run: &Run, metadata: &Metadata, node: &Node) -> Vec<Trio> {
    let topics = run.scenario.topics.iter().filter_map(|topic| metadata.topic_named(&topic.name));
    let topics: Vec<_> = topics.map(|topic| topic.id).collect();
    let mut trios = Vec::new();
    for (partition, chain) in metadata.partitions() {
        let open = chain.open();
        let mut others: Vec<_> = open.replicas.iter().map(|replica| replica.node).collect();
        others.retain(|id| *id != node.id && *id != open.leader.node);
        if topics.contains(&partition.topic)
            && open.replicas.len() == 3
            && let [behind] = others[..]
            && let Some(behind) = run.cluster.node(behind)
            && let Some(leader) = run.cluster.node(open.leader.node)
        {
            trios.push(Trio { segment: open.key.of(partition), leader, behind });
        }
    }
    trios
}

/// Damages the newest entries of a segment, and returns their number. It takes several, because the
/// very last ones may not be acknowledged.
fn flip_newest_heads(node: &Node, segment: SegmentId, random: &mut Chance) -> usize {
    let wanted = 4 + random.index(5);
    let mut flipped = 0;
    for drive in drives::all_of(node) {
        for group in logs(&drive).into_values().flat_map(|groups| replayed(groups, 1)) {
            for head in group.heads_of(segment).into_iter().rev().take(wanted - flipped) {
                let at = (group.position + head.start + random.index(head.len())) as u64;
                let mask = 1_u8 << random.below(8);
                if drive.flip(&group.path, at, mask).is_ok() {
                    tracing::info!(path = %group.path.display(), at, mask, %segment, "a bit is flipped in a head");
                    flipped += 1;
                }
            }
        }
    }
    flipped
}

fn flip_in<'a>(entries: &'a [Entry], random: &mut Chance) -> Option<&'a Batch> {
    let entry = wrapping(entries, random.index(entries.len().max(1)))?;
    let at = entry.position + random.index(entry.batch.bytes.len());
    let mask = 1_u8 << random.below(8);
    entry.drive.flip(&entry.path, u64::try_from(at).ok()?, mask).ok()?;
    let segment = entry.batch.segment;
    tracing::info!(path = %entry.path.display(), at, mask, %segment, "a bit is flipped");
    Some(&entry.batch)
}

/// The batches that other nodes have of the open segments of the scenario's topics, by their prefix.
fn batches_elsewhere(run: &Run, metadata: &Metadata, node: &Node) -> BTreeMap<Vec<u8>, Batch> {
    let topics = run.scenario.topics.iter().filter_map(|topic| metadata.topic_named(&topic.name));
    let topics: Vec<_> = topics.map(|topic| topic.id).collect();
    let mut found = BTreeMap::new();
    for other in run.cluster.nodes().iter().filter(|other| other.id != node.id) {
        let files = Files::of(other);
        for (partition, chain) in metadata.partitions() {
            if !topics.contains(&partition.topic) {
                continue;
            }
            let segment = chain.open().key.of(partition);
            let content = files.get(segment, FileKind::Log).and_then(File::content);
            let content = content.unwrap_or_default();
            let mut position = 0;
            for (header, bytes) in batch::batches(&content).map_while(Result::ok) {
                // Markers of different partitions can have the same bytes.
                if !header.is_control() {
                    let batch = Batch { segment, position, bytes: bytes.to_vec() };
                    found.insert(bytes[..PREFIX_BYTES].to_vec(), batch);
                }
                position += bytes.len();
            }
        }
    }
    found
}

fn entries(node: &Node, batches: &BTreeMap<Vec<u8>, Batch>) -> Vec<Entry> {
    let mut entries = Vec::new();
    for drive in drives::all_of(node) {
        for group in logs(&drive).into_values().flat_map(|groups| replayed(groups, 2)) {
            for (at, prefix) in group.bytes.windows(PREFIX_BYTES).enumerate() {
                if let Some(batch) = batches.get(prefix)
                    && group.bytes[at..].starts_with(&batch.bytes)
                {
                    entries.push(Entry {
                        drive: Arc::clone(&drive),
                        path: group.path.clone(),
                        position: group.position + at,
                        batch: batch.clone(),
                    });
                }
            }
        }
    }
    entries
}

/// The newest groups that the next start replays, and in which it distinguishes damage from torn writes.
fn replayed(mut groups: Vec<Group>, passes: usize) -> Vec<Group> {
    let released = groups.iter().map(|group| group.released).max().unwrap_or(0);
    // The first pass leaves the groups that cannot be torn, and the second those that they confirm.
    for _ in 0..passes {
        let durable = groups.iter().map(|group| group.durable).max().unwrap_or(0);
        groups.retain(|group| group.lsn <= durable);
    }
    groups.retain(|group| group.lsn >= released);
    groups.sort_by_key(|group| std::cmp::Reverse(group.lsn));
    groups.truncate(GROUPS_MAX);
    groups
}

impl Batch {
    /// A batch needs no repair if its segment has left the node, or was sealed before it.
    async fn check_repaired(&self, run: &Run, node: &Node) -> Result<(), String> {
        let metadata = metadata(run).await?;
        let chain = metadata.partition(self.segment.partition);
        if chain.is_some_and(|chain| chain.open().key == self.segment.into()) {
            return Err("the segment is still open".to_owned());
        }
        let Some(sealed) = sealed(&metadata, self.segment) else { return Ok(()) };
        if !is_replica(sealed, node) || sealed.bytes <= self.position as u64 {
            return Ok(());
        }
        let content = Files::of(node).get(self.segment, FileKind::Log).and_then(File::content);
        let content = content.ok_or("the file is missing")?;
        if content.get(self.position..).is_some_and(|rest| rest.starts_with(&self.bytes)) {
            return Ok(());
        }
        Err(format!("the batch at position {} is still damaged", self.position))
    }
}
