//! What a promotion or a failover means for a topic, from the status of its link. Pure.

use std::{collections::BTreeMap, time::Duration};

use walrus_admin_api::{
    finding::count,
    link::{LinkPartition, LinkPlan, LinkState, LinkStatus, LinkTopic},
    topic::listed,
};
use walrus_types::time::{Utc, short_span};

fn span(ms: u64) -> String {
    short_span(Duration::from_secs(ms / 1_000))
}

/// `with` are all topics of the request. Returns why the topic cannot be promoted at all.
pub(super) fn promote(
    link: &LinkStatus,
    topic: &LinkTopic,
    with: &[String],
    quiet_ms: u64,
    plan: &mut LinkPlan,
) -> Result<(), String> {
    let name = &topic.sum.topic;
    plan.effects.push(match topic.verified_at_ms.zip(topic.is_equal) {
        Some((at, true)) => format!("{name} was equal to its source at {}", Utc::from(at)),
        Some((_, false)) => {
            return Err(format!(
                "walrusctl link verify has found that {name} differs from its source"
            ));
        }
        None => {
            format!("{name} was not compared with its source: walrusctl link verify {}", link.link)
        }
    });
    for one in topic.partitions.iter().filter(|it| it.is_mirror) {
        let says = |what: String| format!("{name}/{}: {what}", one.partition);
        plan.waits_for.extend(obstacle(one, quiet_ms).map_err(says)?.map(says));
    }
    for group in link.groups.iter().filter(|it| it.works_at == "source" && it.topics.contains(name))
    {
        let others = listed(group.topics.iter().filter(|it| !with.contains(it)).cloned(), "");
        let also = if others.is_empty() { others } else { format!("; it also reads {others}") };
        plan.effects.push(format!("group {} reads {name} at the source, and gets no new records until it moves here{also}", group.group));
    }
    Ok(())
}

fn obstacle(one: &LinkPartition, quiet_ms: u64) -> Result<Option<String>, String> {
    let problem =
        || one.problem.clone().unwrap_or_else(|| format!("its state is {}", one.state.word()));
    Ok(Some(match one.state {
        LinkState::Unknown | LinkState::Failing => problem(),
        state if state >= LinkState::Paused => return Err(problem()),
        _ if one.lag_ms > 0 => {
            format!("{} are not copied yet", count(one.lag.unwrap_or(0), "offset"))
        }
        _ if !one.open_transactions.is_empty() => "a transaction is open at the source".to_owned(),
        _ if one.quiet_ms < quiet_ms => format!(
            "producers at the source have to rest for {}, and have for {}",
            span(quiet_ms),
            span(one.quiet_ms)
        ),
        _ => return Ok(None),
    }))
}

pub(super) fn failover<'a>(topics: impl Iterator<Item = &'a LinkTopic>, plan: &mut LinkPlan) {
    let mut open = BTreeMap::<i64, Vec<String>>::new();
    for (topic, one) in topics.flat_map(|topic| {
        topic.partitions.iter().filter(|it| it.is_mirror).map(move |it| (topic, it))
    }) {
        let name = format!("{}/{}", topic.sum.topic, one.partition);
        plan.effects.push(match one.end.zip(one.source_end) {
            Some((end, theirs)) => format!("{name} ends at offset {end}: it lacks {} that the source is known to have, and what was written in the last {}", count(theirs.since(end), "offset"), span(one.lag_ms.max(1_000))),
            None => format!("{name} has had no contact with the source since it got its leader: what it lacks is not known"),
        });
        one.open_transactions.iter().for_each(|id| open.entry(*id).or_default().push(name.clone()));
    }
    plan.effects.extend(open.into_iter().map(|(id, names)| {
        format!("the transaction of producer {id} is aborted in {}; in other partitions it may be committed", listed(names.into_iter(), ""))
    }));
    plan.effects.push(
        "groups go on at their last copied offsets, and read again what they have read since"
            .into(),
    );
    plan.effects.push("the source takes writes for as long as producers reach it".into());
}
