//! The plan of a recovery, for people and as JSON.

use std::{collections::BTreeMap, fmt};

use serde::Serialize;
use walrus_admin_api::{
    bucket::RestorePlan,
    cut::{self, PlannedCut},
    finding::count,
    printable,
};
use walrus_metadata::{
    FeatureLevel, Metadata, NodeState,
    recovery::{RecoveredRange, Recovery},
};
use walrus_types::{NodeId, Offset, time::Utc};

use super::survivor::Survivor;

#[derive(Debug, Serialize)]
#[serde(tag = "kind")]
pub(super) struct RecoveryPlan {
    /// The first one becomes the only voter.
    survivors: Vec<NodeId>,
    pub(super) removed: Vec<NodeId>,
    metadata_version: u64,
    /// By name, each with its partitions in order.
    topics: BTreeMap<String, Vec<RecoveredRange>>,
    /// By topic: the offsets that a restore would keep and the recovery does not. `None` if no
    /// bucket was read.
    only_by_restore: Option<BTreeMap<String, u64>>,
    /// Those that affect transactions, groups or queues.
    cuts: Vec<PlannedCut>,
    warnings: Vec<String>,
}

impl RecoveryPlan {
    pub(super) fn of(
        old: &Metadata,
        all: &[Survivor],
        recovery: &Recovery,
        cuts: Vec<PlannedCut>,
    ) -> Self {
        let survivors: Vec<NodeId> = all.iter().map(|survivor| survivor.replica.node).collect();
        let members = old.nodes().iter().filter(|(_, node)| node.state != NodeState::Removed);
        let removed = members.map(|(id, _)| *id).filter(|id| !survivors.contains(id)).collect();
        let mut topics: BTreeMap<String, Vec<RecoveredRange>> = BTreeMap::new();
        for (id, kept) in &recovery.partitions {
            let topic = old.topic(id.topic).expect("a partition has a topic");
            topics.entry(topic.name.to_string()).or_default().push(*kept);
        }
        let metadata_version = all[0].last_entry.1;
        let warnings = warnings(old, all, recovery);
        Self { survivors, removed, metadata_version, topics, only_by_restore: None, cuts, warnings }
    }

    /// Adds what the bucket at `url` has beyond this plan.
    pub(super) fn compare(&mut self, url: &str, restorable: anyhow::Result<RestorePlan>) {
        let restored = match restorable {
            Ok(plan) => plan.topics,
            Err(why) => {
                return self.warnings.push(format!("{url} was not read, and may have more or fewer records than this plan says: {why}"));
            }
        };
        let mut more = BTreeMap::new();
        let mut fewer = 0;
        for topic in restored {
            let kept = self.topics.get(&topic.name).map_or(&[][..], Vec::as_slice);
            let length = |start: Offset, end: Offset| end.max(start).since(start);
            let pairs = kept.iter().zip(&topic.partitions);
            let in_both: u64 = pairs
                .map(|(ours, theirs)| {
                    length(ours.start.max(theirs.start), ours.end.min(theirs.end))
                })
                .sum();
            let in_bucket: u64 = topic
                .partitions
                .iter()
                .map(|partition| length(partition.start, partition.end))
                .sum();
            let in_recovery: u64 =
                kept.iter().map(|partition| length(partition.start, partition.end)).sum();
            fewer += in_recovery - in_both;
            if in_bucket > in_both {
                more.insert(topic.name, in_bucket - in_both);
            }
        }
        for (topic, offsets) in &more {
            self.warnings.push(format!(
                "the bucket has {} of {topic} that this recovery loses",
                count(offsets, "offset")
            ));
        }
        if !more.is_empty() {
            self.warnings.push(format!(
                "walrusctl cluster restore {url} on empty nodes keeps those, and loses at least \
                 {fewer} others"
            ));
        }
        self.only_by_restore = Some(more);
    }
}

fn warnings(old: &Metadata, all: &[Survivor], recovery: &Recovery) -> Vec<String> {
    let mut warnings = vec![
        "the newest acknowledged records of any partition may be lost too; their number is unknown"
            .to_owned(),
        "a transaction is aborted in each partition that lacks its commit marker, and may be partly visible".to_owned(),
    ];
    if let Some(at) = old.newest_opening() {
        warnings
            .push(format!("changes of topics, users and ACLs after {} may be lost", Utc::from(at)));
    }
    let beyond_gap: u64 = recovery.partitions.values().map(|kept| kept.beyond_gap).sum();
    if beyond_gap > 0 {
        warnings.push(format!(
            "{beyond_gap} of the lost offsets have survived, but lie beyond a gap, and the next \
             start deletes them: save them first with walrusd storage dump"
        ));
    }
    let newest = FeatureLevel::NEWEST;
    if old.features().level() < newest {
        warnings.push(format!(
            "the upgrade to feature level {newest} is finished: all nodes need this walrusd"
        ));
    }
    if !all[0].problems.is_empty() {
        warnings.push(
            "check users, ACLs and configs afterwards; the next start moves records that this \
             metadata does not know to the quarantine"
                .to_owned(),
        );
    }
    for survivor in all {
        let node = survivor.replica.node;
        warnings.extend(survivor.problems.iter().map(|problem| format!("{node}: {problem}")));
        warnings.extend(survivor.damaged.iter().map(|why| format!("not used on {node}: {why}")));
    }
    warnings
}

impl fmt::Display for RecoveryPlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let names =
            |all: &[NodeId]| all.iter().map(NodeId::to_string).collect::<Vec<_>>().join(", ");
        writeln!(f, "survivors         {}", names(&self.survivors))?;
        let removed = if self.removed.is_empty() { "none".into() } else { names(&self.removed) };
        writeln!(f, "removed for good  {removed}")?;
        writeln!(f, "metadata version  {}\n", self.metadata_version)?;
        let width = self.topics.keys().map(String::len).fold(5, usize::max);
        writeln!(f, "{:width$}  PARTITIONS  OFFSETS KEPT  ONLY IN BUCKET  LOST AT LEAST", "TOPIC")?;
        for (name, all) in &self.topics {
            let sum = |of: fn(&RecoveredRange) -> u64| all.iter().map(of).sum::<u64>();
            let count = all.len();
            let kept = sum(|partition| partition.end.since(partition.start));
            let bucket = sum(|partition| partition.from_bucket);
            let lost = sum(|partition| partition.lost);
            writeln!(f, "{name:width$}  {count:>10}  {kept:>12}  {bucket:>14}  {lost:>13}")?;
        }
        for sentence in cut::sentences(&self.cuts) {
            write!(f, "\n{}", printable(&sentence))?;
        }
        self.warnings.iter().try_for_each(|warning| write!(f, "\nwarning: {}", printable(warning)))
    }
}
