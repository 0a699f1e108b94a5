//! Gives up the records in the sealed segments of a partition that no running node has intact.

use std::{collections::BTreeSet, sync::Arc};

use walrus_admin_api::{ApiError, Code, finding::count};
use walrus_metadata::{Feature, GiveUp, Metadata, Operation, Outcome, Steer, Work};
use walrus_types::{PartitionIndex, TimestampMs, TopicPartition, planted};

use crate::{
    Operator,
    bucket::unrecorded,
    cuts::{
        PLAN_READ_MAX, damaged,
        lost::{self, Lost},
    },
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
    let mut found = lost::find(operator, metadata, id, |_any| true, PLAN_READ_MAX).await?;
    // The transactions at damaged records may have begun in a missing segment, so that comes first.
    if found.give_up.segments.is_empty() {
        if metadata.features().allows(Feature::DamagedRanges) {
            found = damaged::find(operator, metadata, id, PLAN_READ_MAX).await?;
        } else if !operator.broker.replicas.damage_in(id).is_empty() {
            return Err(not_finalised(Feature::DamagedRanges));
        }
    }
    unrecorded::refuse_if_in_bucket(&operator.broker, metadata, &found.give_up).await?;
    Ok(found)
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
        let what = format!(
            "no sealed records of {name} are known to be missing or damaged on all running nodes \
             and absent from the bucket"
        );
        let error = ApiError::new(Code::NotBlocked, what)
            .hint("see what is wrong: walrusctl cluster health")
            .last_resort(
                format!("if the bucket has lost one: walrusctl bucket skip {name}"),
                "that segment and all earlier records",
            )
            .last_resort(
                format!("if the open segment is lost: walrusctl segment unsafe-seal {name}"),
                "the last records, which only lost replicas have",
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
        let ranges = count(more, "more range");
        judged.effects.push(format!("offsets in {ranges} are given up; -o json lists all"));
    }
    judged.effects.push("consumers skip these offsets, and all other records stay".to_owned());
    judged.warnings.push(format!("the records at {} are lost for good", count(offsets, "offset")));
    for node in absent {
        judged
            .warnings
            .push(format!("{node} is down; if it returns first, its records are not lost"));
    }
    let keys: BTreeSet<_> = give_up.segments.iter().map(|lost| lost.key).collect();
    judged.segments = whole(keys.len());
    judged.work = Some(Work::Steer(Steer::GiveUp(give_up.clone())));
    judged
}
