//! Rolls partitions at a limited rate. Their leaders do the work: see `rolling.rs`.

use std::collections::BTreeMap;

use walrus_admin_api::{ApiError, Code, health::count, plan::Which, topic::listed};
use walrus_metadata::{
    Metadata, Operation, Outcome, Rollover, Target, Work, limits::OPERATION_TARGETS_MAX,
};
use walrus_types::{NodeId, TimestampMs, TopicPartition};

use crate::operations::{
    kind::{Planner, Runner},
    node_change::{self, Facts},
    plan::{Judged, Known, partition_name, these, whole},
    progress::{Next, Progress, counted, lateness, moving, over},
};

/// What an operator asks for.
pub(super) struct Request {
    pub which: Which,
    pub per_minute: u32,
}

impl Planner for Request {
    fn plan(&self, known: Known<'_>) -> Result<Judged, ApiError> {
        let metadata = known.facts.metadata;
        let found = selected(metadata, &self.which)?;
        // Partitions that are rolled before the plan runs have a new epoch, and are skipped.
        let mut judged = Judged { work_varies: true, ..Judged::default() };
        let mut leaders: BTreeMap<NodeId, usize> = BTreeMap::new();
        let mut targets = Vec::with_capacity(found.len());
        let mut left_open = 0;
        for partition in found {
            let Some(chain) = metadata.partition(partition) else { continue };
            let open = chain.open();
            *leaders.entry(open.leader.node).or_default() += 1;
            left_open += usize::from(!metadata.is_led(chain));
            targets.push(Target { partition, epoch: open.key.epoch });
        }
        let total = targets.len();
        let per_minute = self.per_minute.max(1);
        let led: Vec<String> =
            leaders.iter().map(|(node, number)| format!("{node} leads {number}")).collect();
        judged.changes = total > 0;
        if total == 0 {
            judged.effects.push("there are no partitions to roll".to_owned());
            return Ok(judged);
        }
        let takes_s = (whole(total) * 60).div_ceil(u64::from(per_minute));
        judged.effects.push(format!(
            "rolls {} ({}) in about {takes_s} s: seals each open segment and opens a new one",
            partitions(total),
            led.join(", ")
        ));
        if left_open > 0 {
            judged.warnings.push(format!(
                "{} have no live leader: the controller rolls them when it can seal their segments",
                partitions(left_open)
            ));
        }
        judged.impact.segments_roll = whole(total);
        judged.segments = whole(total);
        let total = u32::try_from(total).unwrap_or(u32::MAX);
        judged.work = Some(Work::Rollover(Rollover { targets, total, per_minute }));
        Ok(judged)
    }
}

/// The operation, as the metadata records it.
pub(super) struct Running<'a> {
    pub rollover: &'a Rollover,
}

impl Runner for Running<'_> {
    fn verb(&self) -> &'static str {
        "rollover"
    }

    fn subject(&self, metadata: &Metadata) -> String {
        match self.rollover.targets.as_slice() {
            [only] => partition_name(metadata, only.partition),
            _ => counted(u64::from(self.rollover.total), "partition"),
        }
    }

    fn progress(&self, operation: &Operation, facts: Facts<'_>, now: TimestampMs) -> Progress {
        let Rollover { targets, total, per_minute } = self.rollover;
        let is_open = |target: &&Target| {
            let chain = facts.metadata.partition(target.partition);
            chain.is_some_and(|chain| chain.open().key.epoch <= target.epoch)
        };
        let left = targets.iter().filter(is_open).count();
        let total = u64::from(*total);
        if left == 0 {
            let now = format!("{} rolled", counted(total, "partition"));
            return over(total, now, Outcome::Done);
        }
        let left = u64::try_from(left).unwrap_or(u64::MAX);
        let takes_ms = total * 60_000 / u64::from(*per_minute).max(1);
        let all_due_at = TimestampMs(operation.began_at.0.saturating_add_unsigned(takes_ms));
        let mut blockers = Vec::new();
        if let Some(late) = lateness(all_due_at, now) {
            let open = targets.iter().filter(is_open);
            let names = open.filter_map(|target| with_leader(facts.metadata, target.partition));
            let message = format!("{late}; not rolled yet: {}", listed(names, "none"));
            blockers.push(ApiError { message, ..late });
        }
        let now = format!("{} of {total} left to roll", counted(left, "partition"));
        moving(total, left, now, blockers, Next::Wait)
    }
}

/// The name of a partition with the node that has to roll it.
fn with_leader(metadata: &Metadata, partition: TopicPartition) -> Option<String> {
    let chain = metadata.partition(partition)?;
    let name = partition_name(metadata, partition);
    let leader = chain.open().leader.node;
    if metadata.is_led(chain) {
        return Some(format!("{name} (leader {leader})"));
    }
    Some(format!("{name} (no live leader, last {leader})"))
}

/// The partitions to roll, unless they are too many for one operation.
fn selected(metadata: &Metadata, which: &Which) -> Result<Vec<TopicPartition>, ApiError> {
    let found: Vec<TopicPartition> = match which {
        Which::All => metadata.partitions().map(|(id, _)| id).collect(),
        Which::LedBy(node) => {
            metadata.node(*node).ok_or_else(|| node_change::no_such_node(*node))?;
            let led = metadata.partitions().filter(|(_, chain)| chain.open().leader.node == *node);
            led.map(|(id, _)| id).collect()
        }
        Which::These(places) => these(metadata, places)?,
    };
    if found.len() > OPERATION_TARGETS_MAX {
        let what = format!(
            "{} exceed the limit of {OPERATION_TARGETS_MAX} in one rollover",
            partitions(found.len())
        );
        let error = ApiError::new(Code::BadRequest, what);
        return Err(error.hint("name topics or a --node to roll fewer at a time"));
    }
    Ok(found)
}

fn partitions(number: usize) -> String {
    count(number, "partition")
}
