//! The second cluster mirrors the scenario's topics and groups, while their clients go on.

use walrus_admin_api::link::{LinkPartition, LinkState};

use super::{compare, link::Link, site::covers, troubles::Sites};
use crate::{
    operator::act::sleep_ms,
    outcome::{Failure, Rule},
    scenario::{Topic, workloads::Isolation},
};

pub(super) async fn play(sites: &Sites, pauses_ms: &[u64]) -> Result<(), Failure> {
    let topics = &sites.main.run.scenario.topics;
    if topics.is_empty() {
        return Ok(());
    }
    let link = Link::create([&sites.second, &sites.main], topics).await?;
    for pause_ms in pauses_ms {
        sleep_ms(*pause_ms).await;
        for topic in topics {
            Box::pin(check(&link, topic)).await?;
        }
    }
    link.remove(topics).await
}

async fn check(link: &Link, topic: &Topic) -> Result<(), Failure> {
    let run = &link.here.run;
    let mut excused: Option<fn(&LinkPartition) -> bool> = None;
    if topic.config.get("delete.retention.ms").is_some_and(|ms| is_within_a_run(ms)) {
        excused = Some(has_lost_marker);
    }
    let has_caught_up = link.catch_up(topic, excused).await?;
    // What a mirror has copied before it stopped must be right too.
    compare::topic(link, topic).await?;
    if !has_caught_up {
        run.count("links: mirrors that may have lost a marker", 1);
        return Ok(());
    }
    for workload in &run.scenario.workloads {
        // The name of a workload begins with its kind, and is the name of its group.
        let is_group = workload.name.starts_with("group") || workload.name.starts_with("copier");
        if is_group && workload.topic == topic.name {
            check_group(link, topic, &workload.name).await?;
        }
    }
    run.happened("links: mirror compared");
    Ok(())
}

/// Whether an outage can last for this many milliseconds.
fn is_within_a_run(ms: &str) -> bool {
    ms.parse::<u64>().is_ok_and(|ms| ms < 3_600_000)
}

/// The manual allows this after an outage that was longer than `delete.retention.ms`.
fn has_lost_marker(partition: &LinkPartition) -> bool {
    partition.state == LinkState::Diverged
        && partition.problem.as_ref().is_some_and(|problem| problem.contains("removed the marker"))
}

/// The offsets of the scenario's groups only grow, so a later look at the source bounds a copy.
async fn check_group(link: &Link, topic: &Topic, group: &str) -> Result<(), Failure> {
    let earlier = link.source.commits(group, topic).await?;
    let attempt = async || link.here.has_commits(group, topic, &earlier).await;
    link.until(&format!("it has copied the offsets of {group}"), attempt).await?;
    let copied = link.here.commits(group, topic).await?;
    let ends = link.here.ends(topic, Isolation::Uncommitted).await?;
    let committed = link.source.commits(group, topic).await?;
    if !covers(&committed, &copied) || !covers(&ends, &copied) {
        return Err(Rule::History.broken(format!(
            "link {} has copied the offsets {copied:?} of {group}, but the group has committed \
             {committed:?}, and the mirror of {} ends at {ends:?}",
            link.name, topic.name
        )));
    }
    link.here.run.count("links: commits compared", copied.len() as u64);
    Ok(())
}
