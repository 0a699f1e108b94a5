//! Finds the transactions, groups and queues that a restore, a fork or an undelete affects.
//!
//! What cannot be read is named in the plan, and never fails it: the rules of a cut do not depend
//! on these lists.

use std::sync::Arc;

use futures::FutureExt as _;
use walrus_admin_api::cut::PlannedCut;
use walrus_backup::restore::PartitionRestore;
use walrus_broker::{
    GROUPS_TOPIC,
    bucket::{self, BucketFailure},
};
use walrus_bucket::Part;
use walrus_frontend::groups::Replayed;
use walrus_groups::GroupPosition;
use walrus_replication::{DividedTransaction, ProducerTable};
use walrus_types::batch;

use super::{
    adopt::Adopter,
    reader::each,
    survey::{Planned, Survey},
};
use crate::{
    Operator,
    cuts::{self, Sketch, readers::Readers},
};

/// The bytes of `__consumer_offsets` that are read for a plan. More would delay a restore by minutes.
const GROUP_LOG_BYTES_MAX: u64 = 1 << 30;

/// What is made of the topics of a survey.
pub(super) enum Copy {
    /// The same topics, with the groups that the bucket has.
    Restore,
    /// One topic with a new name, and without readers.
    Fork { name: String },
    /// A deleted topic, whose readers and transactions the coordinators still know.
    Undelete { name: String, readers: Readers, operator: Arc<Operator> },
}

/// The cuts that affect somebody.
pub(super) async fn cuts(survey: &Survey, tails: &Adopter<'_>, copy: &Copy) -> Vec<PlannedCut> {
    let planned = survey.planned();
    let mut sketches = Vec::new();
    for (topic, plans) in &planned {
        let name = match copy {
            Copy::Restore => &*topic.name,
            Copy::Fork { name } | Copy::Undelete { name, .. } => name,
        };
        for plan in plans {
            let sketch = async move {
                let open = open_at_end(survey, tails, plan).await.map_err(|why| why.to_string());
                Ok(Sketch { id: plan.id, topic: name.to_owned(), from: plan.end, to: None, open })
            };
            sketches.push(sketch.boxed());
        }
    }
    let sketches = each(&survey.reader.task, "looking for open transactions", sketches).await;
    let sketches = sketches.expect("a sketch takes the failure of its partition");
    let readers = match copy {
        Copy::Restore => readers_in_bucket(survey, tails, &planned).await,
        Copy::Fork { .. } => Readers::default(),
        Copy::Undelete { readers, operator, .. } => {
            let mut all = cuts::describe_for(operator, &sketches, readers).await;
            all.retain(PlannedCut::affects_somebody);
            return all;
        }
    };
    sketches.iter().filter_map(|sketch| sketch.planned_alone(&readers)).collect()
}

async fn open_at_end(
    survey: &Survey,
    tails: &Adopter<'_>,
    plan: &PartitionRestore,
) -> Result<Vec<DividedTransaction>, BucketFailure> {
    let tail_base = plan.tail.first().map_or(plan.end, |(_, first)| first.segment.base);
    let mut table = match plan.last {
        Some(last) => survey.reader.producers(last).await?,
        None => ProducerTable::starting_at(tail_base),
    };
    let add = |batches: &[u8]| {
        for (header, _) in batch::batches(batches).flatten() {
            table.appended(&header);
        }
        table.all_committed();
        Ok(())
    };
    tails.read_all(plan, add).await?;
    Ok(table.transactions().open_before(plan.end))
}

async fn readers_in_bucket(
    survey: &Survey,
    tails: &Adopter<'_>,
    planned: &[Planned<'_>],
) -> Readers {
    let mut readers = Readers::default();
    let Some((_, plans)) = planned.iter().find(|(topic, _)| *topic.name == *GROUPS_TOPIC) else {
        return readers;
    };
    let task = &survey.reader.task;
    task.step("reading the positions of groups", plans.len());
    let mut bytes = 0;
    for plan in plans {
        bytes += plan.bytes();
        let found = if bytes > GROUP_LOG_BYTES_MAX {
            Err(BucketFailure::local(format!("{GROUPS_TOPIC} is too large to be read for a plan")))
        } else {
            positions(survey, tails, plan).await
        };
        match found {
            Ok(positions) => readers.add(positions),
            Err(why) => readers.add_unchecked(&why),
        }
        task.advance();
    }
    readers
}

/// Replays one partition of `__consumer_offsets`.
async fn positions(
    survey: &Survey,
    tails: &Adopter<'_>,
    plan: &PartitionRestore,
) -> Result<Vec<GroupPosition>, BucketFailure> {
    let store = &survey.reader.bucket;
    let mut groups = Replayed::new(&survey.snapshot, plan.id);
    for object in plan.objects(&survey.snapshot, survey.chain(plan.id)) {
        let footer = bucket::footer(store, object).await?;
        let mut position = 0;
        while let chunk = footer.index.chunk_at(position)
            && !chunk.is_empty()
        {
            position = chunk.end;
            let batches = store.get(&object.name.to_string(), Part::Range(chunk)).await?;
            groups.add(&batches).map_err(BucketFailure::local)?;
        }
    }
    tails.read_all(plan, |batches| groups.add(batches).map_err(BucketFailure::local)).await?;
    Ok(groups.positions())
}
