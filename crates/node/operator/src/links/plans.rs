//! What a promotion or a failover means for a topic, from the status of its link.

use std::{collections::BTreeMap, time::Duration};

use walrus_admin_api::{
    finding::count,
    link::{
        Compared, LinkGroup, LinkPartition, LinkPlan, LinkState, LinkStatus, LinkTopic,
        SiteComparison, SiteDifference, WorksAt,
    },
    topic::listed,
};
use walrus_link::{access::Copied, settings::Settings};
use walrus_types::time::{Utc, short_span};

/// Whether a partition can be promoted.
enum Readiness {
    Ready,
    /// The promotion has to wait, for this reason.
    Waiting(String),
    /// Waiting does not help, for this reason.
    Blocked(String),
}

/// Adds the effects of promoting one topic to the plan, and what the promotion waits for.
/// `promoted` are all topics of the request.
///
/// # Errors
/// Why the topic cannot be promoted at all.
pub(super) fn promote(
    link: &LinkStatus,
    topic: &LinkTopic,
    promoted: &[String],
    quiet_ms: u64,
    plan: &mut LinkPlan,
) -> Result<(), String> {
    let name = &topic.sum.topic;
    for partition in mirrors(topic) {
        let index = partition.partition;
        if partition.is_damaged {
            plan.effects
                .push(format!("{name}/{index} has damaged records here, which are not healed"));
        }
        match readiness(partition, quiet_ms) {
            Readiness::Ready => {}
            Readiness::Waiting(why) => plan.waits_for.push(format!("{name}/{index}: {why}")),
            Readiness::Blocked(why) => return Err(format!("{name}/{index}: {why}")),
        }
    }
    for group in &link.groups {
        if group.works_at == WorksAt::Source && group.topics.contains(name) {
            plan.effects.push(group_left_behind(group, name, promoted));
        }
    }
    Ok(())
}

/// A sentence about the last comparison of records. It is an error if the topics differed.
pub(super) fn verification(
    link: &str,
    topic: &LinkTopic,
    sites: &SiteComparison,
) -> Result<String, String> {
    let name = &topic.sum.topic;
    let is_of_records = |found: &&SiteDifference| {
        found.kind == Compared::Records && found.counts() && found.topic.as_ref() == Some(name)
    };
    let of_records: Vec<_> = sites.differences.iter().filter(is_of_records).collect();
    let is_partial = of_records.iter().any(|found| found.is_missing_history());
    // A comparison that is cut short or has failed may hide that the copy is partial.
    let is_whole = sites.total == sites.differences.len() as u64 && sites.at_ms.0 > 0;
    let has_same_range = is_whole && of_records.is_empty();
    match topic.verified_at_ms.zip(topic.is_equal) {
        Some((at, true)) if is_partial => Ok(format!(
            "{name} is a partial copy; the records that it has matched its source at {}",
            Utc::from(at)
        )),
        Some((at, true)) if !has_same_range => {
            Ok(format!("the records of {name} that both sites had matched at {}", Utc::from(at)))
        }
        Some((at, true)) => Ok(format!("{name} was equal to its source at {}", Utc::from(at))),
        Some((_, false)) => {
            Err(format!("walrusctl link verify has found that {name} differs from its source"))
        }
        None if is_partial => Ok(format!("{name} is a partial copy, and was not compared")),
        None => {
            Ok(format!("{name} was not compared with its source: walrusctl link verify {link}"))
        }
    }
}

fn readiness(partition: &LinkPartition, quiet_ms: u64) -> Readiness {
    let state = partition.state;
    // The states are ordered by their gravity. From `Paused` on, the link does not work as asked.
    if state >= LinkState::Paused {
        let why =
            partition.problem.clone().unwrap_or_else(|| format!("its state is {}", state.word()));
        let may_pass = matches!(state, LinkState::Unknown | LinkState::Failing);
        return if may_pass { Readiness::Waiting(why) } else { Readiness::Blocked(why) };
    }
    // The source of a demoted partition is still catching up.
    if let Some(why) = &partition.problem {
        return Readiness::Waiting(why.clone());
    }
    if partition.lag_ms > 0 {
        let offsets = count(partition.lag.unwrap_or(0), "offset");
        return Readiness::Waiting(format!("the link has yet to copy {offsets}"));
    }
    if !partition.open_transactions.is_empty() {
        return Readiness::Waiting("a transaction is open at the source".to_owned());
    }
    if partition.quiet_ms < quiet_ms {
        return Readiness::Waiting(format!(
            "producers at the source must be idle for {}, and have been idle for {}",
            span(quiet_ms),
            span(partition.quiet_ms)
        ));
    }
    Readiness::Ready
}

/// A sentence about a group that still reads a promoted topic at the source.
fn group_left_behind(group: &LinkGroup, topic: &str, promoted: &[String]) -> String {
    let mut sentence = format!(
        "group {} reads {topic} at the source, and gets no new records until it moves here",
        group.group
    );
    let others = listed(group.topics.iter().filter(|name| !promoted.contains(name)).cloned(), "");
    if !others.is_empty() {
        sentence.push_str("; it also reads ");
        sentence.push_str(&others);
    }
    sentence
}

/// Adds the effects of a failover of the topics of `link` to the plan.
pub(super) fn failover(link: &LinkStatus, plan: &mut LinkPlan) {
    let mut partitions_by_producer = BTreeMap::<i64, Vec<String>>::new();
    for topic in &link.topics {
        for partition in mirrors(topic) {
            let name = format!("{}/{}", topic.sum.topic, partition.partition);
            plan.effects.push(loss(&name, partition));
            for producer in &partition.open_transactions {
                partitions_by_producer.entry(*producer).or_default().push(name.clone());
            }
        }
    }
    for (producer, partitions) in partitions_by_producer {
        let partitions = listed(partitions.into_iter(), "");
        plan.effects.push(format!(
            "the transaction of producer {producer} is aborted in {partitions}; in other \
             partitions it may be committed"
        ));
    }
    plan.effects.push(
        "groups continue at their last copied offsets, and read again what they have read since"
            .into(),
    );
    plan.effects.push("the source accepts writes for as long as producers reach it".into());
    // The sentences about these groups follow, and quote their problems.
    if link.groups.iter().any(|group| group.problem.is_some()) {
        let sentence = "errors in reaching the source are expected: a failover does not need it";
        plan.effects.push(sentence.into());
    }
}

/// A sentence about the records that a partition lacks after a failover.
fn loss(name: &str, partition: &LinkPartition) -> String {
    let Some((end, source_end)) = partition.end.zip(partition.source_end) else {
        return format!(
            "{name} has had no contact with the source since it got its leader: what it lacks is \
             not known"
        );
    };
    let offsets = count(source_end.since(end), "offset");
    let time = span(partition.lag_ms.max(1_000));
    format!(
        "{name} ends at offset {end}: it lacks {offsets} that the source is known to have, and \
         what was written in the last {time}"
    )
}

/// What moves with the role of a link, as the subject of a sentence.
pub(super) fn shared(settings: &Settings) -> &'static str {
    match (settings.registry.is_some(), settings.access != Copied::default()) {
        (true, true) => "schemas and access",
        (true, false) => "schemas",
        (false, _) => "ACLs, quotas and users",
    }
}

/// The partitions that the link still writes.
fn mirrors(topic: &LinkTopic) -> impl Iterator<Item = &LinkPartition> {
    topic.partitions.iter().filter(|partition| partition.is_mirror)
}

/// A time in whole seconds, for people.
fn span(ms: u64) -> String {
    short_span(Duration::from_secs(ms / 1_000))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_plan_of_a_failover_says_that_errors_of_the_source_are_expected() {
        for problem in [None, Some("Connection refused".to_owned())] {
            let is_explained = problem.is_some();
            let groups = vec![LinkGroup { problem, ..LinkGroup::default() }];
            let mut plan = LinkPlan::default();
            failover(&LinkStatus { groups, ..LinkStatus::default() }, &mut plan);
            assert_eq!(plan.effects.concat().contains("are expected"), is_explained);
        }
    }
}
