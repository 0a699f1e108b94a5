//! Seals an open segment without the replicas that a normal seal needs.

use walrus_admin_api::{ApiError, Code, finding::count, plan::TopicOrPartition};
use walrus_controller::seal::UnsafePlan;
use walrus_metadata::{Metadata, Operation, Outcome, Work};
use walrus_types::{Epoch, Offset, PartitionIndex, ReplicaId, TimestampMs, TopicPartition};

use crate::operations::{
    kind::{Planner, Runner},
    node_change::Facts,
    plan::{Judged, Known, no_such_partition, partition_name, partition_of},
    progress::{Next, Progress, failed, moving, over},
};

/// What an operator asks for.
pub(super) struct Request {
    pub topic: String,
    pub partition: PartitionIndex,
}

impl Planner for Request {
    fn plan(&self, known: Known<'_>) -> Result<Judged, ApiError> {
        let topic = self.topic.as_str();
        let index = self.partition;
        let metadata = known.facts.metadata;
        let place = TopicOrPartition { topic: topic.to_owned(), partition: Some(index) };
        let partition = partition_of(metadata, topic, index)?;
        let chain = metadata.partition(partition).ok_or_else(|| no_such_partition(&place))?;
        let mut judged = Judged::default();
        let open = chain.open();
        if metadata.is_led(chain) {
            let what = format!("{place} has a live leader: {}", open.leader.node);
            let error = ApiError::new(Code::NotBlocked, what);
            let hint = "its open segment is not lost; see what is wrong: walrusctl cluster health";
            judged.refusals.push(error.hint(hint).last_resort(
                format!("if a sealed segment is lost: walrusctl segment give-up {place}"),
                "the records of sealed segments that no running node has",
            ));
            return Ok(judged);
        }
        let plan = known.blocked.iter().find(|plan| plan.blocked.segment == open.key.of(partition));
        let Some(UnsafePlan { blocked, end, seen }) = plan else {
            let error =
                ApiError::new(Code::NotBlocked, undecided(metadata, &place, &open.replicas));
            judged.refusals.push(error.hint("try again in a few seconds"));
            return Ok(judged);
        };
        judged.changes = true;
        judged.effects.push(format!(
            "the segment of {place} with leader epoch {} ends at offset {end}",
            blocked.segment.epoch
        ));
        judged.effects.push(format!(
            "it is sealed with {} of {} replicas that a normal seal needs",
            blocked.have, blocked.need
        ));
        judged.warnings.push(match seen {
        Some(seen) => format!("it loses {} from offset {end} on for good", count(seen.0 - end.0, "record")),
        None => format!(
            "acknowledged records from offset {end} on are lost for good; their number is unknown"
        ),
    });
        for (member, why) in &blocked.missing {
            judged
                .warnings
                .push(format!("{}: {why}; if it returns first, no records are lost", member.node));
        }
        judged.segments = 1;
        judged.impact.segments_roll = 1;
        let epoch = blocked.segment.epoch;
        let end = *end;
        judged.work = Some(Work::UnsafeSeal { partition, epoch, end });
        Ok(judged)
    }
}

/// Describes a partition without a leader whose seal the controller has not found blocked. That
/// proves nothing about its replicas: the controller needs their responses first.
fn undecided(metadata: &Metadata, place: &TopicOrPartition, replicas: &[ReplicaId]) -> String {
    let mut missing = Vec::new();
    for replica in replicas {
        let node = metadata.node(replica.node);
        if !node.is_some_and(|node| node.state.serves() && node.storage == replica.storage) {
            missing.push(replica.node.to_string());
        }
    }
    let mut what = format!("it is not known yet whether {place} can be sealed without a loss");
    if !missing.is_empty() {
        what += &format!(": its open segment lacks {}", missing.join(", "));
    }
    what
}

/// The operation, as the metadata records it.
pub(super) struct Running {
    pub partition: TopicPartition,
    pub epoch: Epoch,
    pub end: Offset,
}

impl Runner for Running {
    fn verb(&self) -> &'static str {
        "unsafe_seal"
    }

    fn subject(&self, metadata: &Metadata) -> String {
        partition_name(metadata, self.partition)
    }

    fn progress(&self, _operation: &Operation, facts: Facts<'_>, _now: TimestampMs) -> Progress {
        let Self { partition, epoch, end } = *self;
        let Some(chain) = facts.metadata.partition(partition) else {
            return failed(1, "the partition was deleted".to_owned());
        };
        if chain.open().key.epoch > epoch {
            let base = chain.chain().find(|segment| segment.key().epoch > epoch);
            let at = base.map_or(end, |next| next.key().base);
            return over(
                1,
                format!("the segment with leader epoch {epoch} is sealed at offset {at}"),
                Outcome::Done,
            );
        }
        let now = format!("sealing the segment with leader epoch {epoch} at offset {end}");
        moving(1, 1, now, vec![], Next::SealUnsafe { partition, epoch, end })
    }
}
