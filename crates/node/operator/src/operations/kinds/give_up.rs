//! Gives up the sealed segments of a partition that no running node has.

use std::{collections::BTreeSet, sync::Arc};

use walrus_admin_api::{ApiError, Code, finding::count};
use walrus_metadata::{Feature, GiveUp, Metadata, Operation, Outcome, Steer, Work};
use walrus_types::{PartitionIndex, SegmentId, TimestampMs, TopicPartition, planted};

use crate::{
    Operator,
    bucket::unrecorded,
    cuts::lost::{self, Lost},
    operations::{
        Look,
        kind::{Inquiry, Planner, Runner},
        node_change::Facts,
        plan::{Judged, Known, not_finalised, partition_name, partition_of, whole},
        progress::{Progress, over},
    },
};

/// Gaps that a plan names in a sentence of their own.
const NAMED_MAX: usize = 20;

/// What an operator asks for.
pub(super) struct Request {
    pub topic: String,
    pub partition: PartitionIndex,
    /// What the running nodes lack. The inquiry sets it.
    pub lost: Option<Result<GiveUp, ApiError>>,
}

impl Planner for Request {
    fn inquire<'a>(&'a mut self, operator: &'a Arc<Operator>, look: &'a Look) -> Inquiry<'a> {
        Box::pin(async move {
            let id = partition_of(&look.metadata, &self.topic, self.partition)?;
            let (lost, gaps) = match find_lost(operator, &look.metadata, id).await {
                Ok(found) => (Ok(found.give_up), found.sketches),
                Err(why) => (Err(why), Vec::new()),
            };
            self.lost = Some(lost);
            Ok(gaps)
        })
    }

    fn plan(&self, known: Known<'_>) -> Result<Judged, ApiError> {
        let lost = self.lost.as_ref().expect("the inquiry has asked the nodes");
        Ok(plan_for(known.facts.metadata, lost))
    }
}

/// The operation, as the metadata records it.
pub(super) struct Running {
    pub partition: TopicPartition,
}

impl Runner for Running {
    fn verb(&self) -> &'static str {
        "give_up_segments"
    }

    fn subject(&self, metadata: &Metadata) -> String {
        partition_name(metadata, self.partition)
    }

    fn progress(&self, operation: &Operation, _facts: Facts<'_>, _now: TimestampMs) -> Progress {
        // The command that begins the operation does all of its work.
        over(operation.segments, "the records are given up".to_owned(), Outcome::Done)
    }
}

async fn find_lost(
    operator: &Arc<Operator>,
    metadata: &Metadata,
    id: TopicPartition,
) -> Result<Lost, ApiError> {
    if !metadata.features().allows(Feature::Cuts) || planted::is("lost-segment-blocks") {
        return Err(not_finalised(Feature::Cuts));
    }
    let found = lost::find(operator, metadata, id, |_any| true).await?;
    for segment in &found.give_up.segments {
        refuse_if_in_bucket(operator, metadata, segment.key.of(id)).await?;
    }
    Ok(found)
}

/// The store itself is asked, because the metadata forgets the upload of an object that was missing.
async fn refuse_if_in_bucket(
    operator: &Operator,
    metadata: &Metadata,
    id: SegmentId,
) -> Result<(), ApiError> {
    let name = partition_name(metadata, id.partition);
    let offsets = format!("the offsets of {name} from {} on", id.base);
    match unrecorded::find(&operator.broker, metadata, id).await {
        Ok(None) => Ok(()),
        Ok(Some(object)) => {
            let what = format!("the bucket has {offsets}, in the object {}", object.name);
            Err(ApiError::new(Code::Refused, what).hint(
                "use it again: walrusctl bucket verify; if that finds it damaged, move it out of \
                 the bucket and try again",
            ))
        }
        Err(why) => {
            let what = format!("the bucket may have {offsets}, and cannot be read: {why}");
            Err(ApiError::new(Code::Unavailable, what).hint("walrusctl bucket status"))
        }
    }
}

/// `found` is what the running nodes lack.
fn plan_for(metadata: &Metadata, found: &Result<GiveUp, ApiError>) -> Judged {
    let rejected = |why: ApiError| Judged { refusals: vec![why], ..Judged::default() };
    let give_up = match found {
        Ok(give_up) => give_up,
        Err(why) => return rejected(why.clone()),
    };
    let name = partition_name(metadata, give_up.partition);
    if give_up.segments.is_empty() {
        let what = format!("every sealed segment of {name} is on a running node or was uploaded");
        let error = ApiError::new(Code::NotBlocked, what)
            .hint("see what is wrong: walrusctl cluster health")
            .last_resort(
                format!("if the bucket has lost one: walrusctl bucket skip {name}"),
                "that segment and all earlier records",
            )
            .last_resort(
                format!("if the open segment is lost: walrusctl segment unsafe-seal {name}"),
                "the last records, which only lost replicas have",
            )
            .last_resort(
                format!(
                    "if one is damaged and cannot be healed: walrusctl topic delete-records {name} \
                     --before the end of that segment"
                ),
                "that segment and all earlier records",
            )
            .last_resort(
                "or stop its node and repeat this command (docs/disks.md)",
                "all sealed segments of the partition that only that node has",
            );
        return rejected(error);
    }
    let mut judged = Judged { changes: true, ..Judged::default() };
    let mut offsets = 0;
    let mut absent = BTreeSet::new();
    for (number, lost) in give_up.segments.iter().enumerate() {
        offsets += lost.gap.to.since(lost.gap.from);
        if number < NAMED_MAX {
            let last = lost.gap.to.plus(-1);
            judged
                .effects
                .push(format!("offsets {} to {last} of {name} are given up", lost.gap.from));
        }
        let chain = metadata.partition(give_up.partition);
        absent.extend(
            chain.iter().flat_map(|chain| chain.members(lost.key)).map(|member| member.node),
        );
    }
    absent.retain(|node| give_up.asked.iter().all(|asked| asked.node != *node));
    if let Some(more) = give_up.segments.len().checked_sub(NAMED_MAX).filter(|more| *more > 0) {
        let segments = count(more, "more segment");
        judged.effects.push(format!("offsets of {segments} are given up; -o json lists all"));
    }
    judged.effects.push("consumers skip these offsets, and all other records stay".to_owned());
    judged.warnings.push(format!("the records at {} are lost for good", count(offsets, "offset")));
    for node in absent {
        judged
            .warnings
            .push(format!("{node} is down; if it returns first, its records are not lost"));
    }
    judged.segments = whole(give_up.segments.len());
    judged.work = Some(Work::Steer(Steer::GiveUp(give_up.clone())));
    judged
}
