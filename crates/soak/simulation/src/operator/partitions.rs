//! Moves the leaders and replicas of partitions, and rolls their segments.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::time::Instant;
use walrus_admin_api::{
    edit::{Edit, EditRequest, Edited},
    operation::OperationState,
    plan::{Wanted, Which},
};
use walrus_metadata::{Chain, Metadata};
use walrus_types::{Epoch, NodeId, PartitionIndex};

use super::{
    act::{Act, eventually, metadata_where, sleep_ms, some_metadata},
    admin,
    target::{follower, from_position},
};
use crate::{
    outcome::{Failure, Rule},
    run::Run,
};

/// Rates of a rollover, in segments per minute.
const AT_ONCE: u32 = 60_000;
const SLOWLY: u32 = 30;

pub(super) async fn move_leader(
    act: &Act<'_>,
    topic: &str,
    partition: i32,
    position: usize,
) -> Result<(), Failure> {
    let run = act.run;
    let before = some_metadata(run).await?;
    let Some(open) = chain_of(&before, topic, partition).map(|chain| chain.open()) else {
        act.skip("the partition does not exist");
        return Ok(());
    };
    let Some(node) = follower(open, position).and_then(|id| run.cluster.node(id)) else {
        act.skip("the partition has no follower");
        return Ok(());
    };
    let to = node.id;
    let wanted =
        Wanted::MoveLeader { topic: topic.to_owned(), partition: PartitionIndex(partition), to };
    let Some(done) = admin::try_out(run, &wanted).await? else {
        act.skip("the move was refused, or has failed");
        return Ok(());
    };
    act.took_effect_on(&node);
    let chain = chain_of(&done.metadata, topic, partition);
    if done.planned_at >= before.applied()
        && chain.is_some_and(|chain| has_never_led(chain, to, open.key.epoch))
    {
        let what = format!("`{}` is done, but {to} has not led the partition", wanted.title());
        return Err(Rule::OperationsEnd.broken(what));
    }
    Ok(())
}

/// Whether the chain still has the segment of each epoch from `since` on, and `node` has led none.
fn has_never_led(chain: &Chain, node: NodeId, since: Epoch) -> bool {
    let originals = chain.chain().filter(|segment| segment.key().revision == 0);
    let leaders: BTreeMap<_, _> =
        originals.map(|segment| (segment.key().epoch.0, segment.leader())).collect();
    let mut epochs = since.0..=chain.open().key.epoch.0;
    epochs.all(|epoch| leaders.get(&epoch).is_some_and(|leader| *leader != node))
}

pub(super) async fn elect_leaders(act: &Act<'_>, topic: &str) -> Result<(), Failure> {
    let run = act.run;
    let planned = run.scenario.topics.iter().find(|planned| planned.name == topic);
    let partitions: Vec<_> = (0..planned.map_or(1, |planned| planned.partitions)).collect();
    match Box::pin(run.cluster.kafka().elect_leaders(topic, &partitions)).await {
        Ok(()) => act.took_effect(&[]),
        Err(why) => act.skip(&why.to_string()),
    }
    Ok(())
}

pub(super) async fn reassign(
    act: &Act<'_>,
    topic: &str,
    partition: i32,
    position: usize,
) -> Result<(), Failure> {
    let run = act.run;
    let _redundancy = run.redundancy.lock().await;
    let before = some_metadata(run).await?;
    let factor = before.topic_named(topic).map_or(0, |known| usize::from(known.replicas_target));
    let nodes = from_position(&run.cluster, position, factor);
    if nodes.len() < factor || chain_of(&before, topic, partition).is_none() {
        act.skip("the partition does not exist, or there are too few nodes");
        return Ok(());
    }
    let ids: Vec<_> = nodes.iter().map(|node| node.id.0).collect();
    let replicas = BTreeMap::from([(partition, ids)]);
    let attempt = async || {
        run.cluster.kafka().reassign(topic, &replicas).await.map_err(|why| why.to_string())
    };
    let subject = format!("the reassignment of {topic}/{partition}");
    eventually(run, Rule::OperationsEnd, &format!("{subject} is accepted"), attempt).await?;
    act.took_effect(&nodes);
    let has_ended = |metadata: &Metadata| {
        let chain = chain_of(metadata, topic, partition);
        metadata.applied() > before.applied()
            && chain.is_none_or(|chain| chain.assignment().is_none())
    };
    metadata_where(run, &format!("{subject} has ended"), has_ended).await?;
    if position % 2 == 1 {
        let partitions = vec![PartitionIndex(partition)];
        let request =
            EditRequest { edits: vec![Edit::Unpin { topic: topic.to_owned(), partitions }] };
        let attempt = async || {
            admin::send::<Edited>(run, "/v1/edits", &request).await.map_err(|why| why.to_string())
        };
        eventually(run, Rule::OperationsEnd, &format!("{subject} is released"), attempt).await?;
    }
    Ok(())
}

/// Rolls all partitions, and repeats that until `for_ms` have passed.
pub(crate) async fn rollover(act: &Act<'_>, for_ms: u64) -> Result<(), Failure> {
    let until = Instant::now() + Duration::from_millis(for_ms);
    roll_all(act.run).await?;
    act.took_effect(&[]);
    while Instant::now() < until {
        roll_all(act.run).await?;
    }
    Ok(())
}

/// `walrusctl rollover --all --wait`.
pub(crate) async fn roll_all(run: &Run) -> Result<(), Failure> {
    let before = some_metadata(run).await?;
    let wanted = Wanted::Rollover { which: Which::All, per_minute: AT_ONCE };
    let Some(done) = admin::carry_out(run, &wanted).await? else { return Ok(()) };
    // The controller skips partitions that were rolled after the metadata of its plan.
    if done.planned_at < before.applied() {
        return Ok(());
    }
    for (id, chain) in before.partitions() {
        let after = done.metadata.partition(id);
        if after.is_some_and(|after| after.open().key.epoch <= chain.open().key.epoch) {
            let what = format!("a rollover is done, but partition {id} has the same open segment");
            return Err(Rule::OperationsEnd.broken(what));
        }
    }
    Ok(())
}

pub(super) async fn cancel_rollover(act: &Act<'_>, after_ms: u64) -> Result<(), Failure> {
    let run = act.run;
    let wanted = Wanted::Rollover { which: Which::All, per_minute: SLOWLY };
    if let Some(started) = admin::start(run, &wanted).await? {
        sleep_ms(after_ms).await;
        if started.cancel(run).await?.state == OperationState::Cancelled {
            act.took_effect(&[]);
            return Ok(());
        }
    }
    act.skip("the rollover has ended first");
    Ok(())
}

fn chain_of<'a>(metadata: &'a Metadata, topic: &str, partition: i32) -> Option<&'a Arc<Chain>> {
    metadata.topic_named(topic)?.partition(PartitionIndex(partition))
}
