//! Queues as operators see and drive them.

use std::{collections::BTreeMap, sync::Arc};

use futures::future::join_all;
use walrus_admin_api::queue::{QueueStatus, RANGES_MAX, Redelivery, Unfinished, UnfinishedRange};
use walrus_groups::records::StoredQueue;
use walrus_metadata::journal::{Subject, Value};
use walrus_queues::{Now, Queue, Saved, State, Totals};
use walrus_types::TopicPartition;

use super::peers::{DescribeQueues, Look, RedeliverRecords, Seen, ask, leader, unpacked};
use crate::{Frontend, Refusal, api::groups::journal};

/// Queues in one request.
const LOOKS_MAX: usize = 100;

/// What the leaders add to the queues that a coordinator has.
pub async fn statuses(
    frontend: &Arc<Frontend>,
    group: &str,
    queues: &BTreeMap<TopicPartition, StoredQueue>,
) -> BTreeMap<TopicPartition, Result<QueueStatus, Refusal>> {
    let mut by_leader = BTreeMap::<_, Vec<_>>::new();
    let mut all = BTreeMap::new();
    for id in queues.keys() {
        match leader(frontend, *id) {
            Ok(node) => by_leader.entry(node).or_default().push(*id),
            Err(why) => drop(all.insert(*id, Err(why))),
        }
    }
    let mut asks = Vec::new();
    for (node, ids) in &by_leader {
        for ids in ids.chunks(LOOKS_MAX) {
            let looks = ids.iter().map(|id| Look {
                id: *id,
                claim: queues[id].stored.claim_number(),
                owes_letters: queues[id].stored.saved.owes_letters(),
            });
            let request = DescribeQueues { group: group.into(), queues: looks.collect() };
            asks.push(async move { (ids, ask(frontend, *node, request).await) });
        }
    }
    for (ids, answer) in join_all(asks).await {
        match answer {
            Ok(each) => all.extend(ids.iter().zip(each).map(|(id, seen)| {
                (
                    *id,
                    unpacked(seen).map(|it| status(frontend, group, &queues[id].stored.saved, it)),
                )
            })),
            Err(why) => all.extend(ids.iter().map(|id| (*id, Err(why.clone())))),
        }
    }
    all
}

fn status(frontend: &Frontend, group: &str, saved: &Saved, seen: Seen) -> QueueStatus {
    let unfinished = seen.unfinished.unwrap_or_else(|| {
        let clock = frontend.broker.clock;
        let rules = &frontend.broker.settings.group(group).queues;
        let now = Now {
            uptime: clock.uptime(),
            wall: clock.now(),
            rules,
            readable: seen.log.clone(),
            epoch: saved.epoch,
        };
        unfinished(&Queue::load(saved, &now), &now)
    });
    let Totals { accepted, released, expired, rejected, exhausted, letters, lost } = saved.totals;
    QueueStatus {
        unfinished,
        lag: saved.lag(seen.log),
        accepted,
        released,
        expired,
        rejected,
        exhausted,
        dead_letters: letters,
        lost,
        letters_stalled: seen.unwritten,
    }
}

pub(crate) fn unfinished(queue: &Queue, now: &Now<'_>) -> Unfinished {
    let mut all = Unfinished::default();
    for run in queue.runs() {
        let (count, since, until) = match run.state {
            State::Acquired { since, until, .. } => (&mut all.held, since, until),
            State::Available { due, .. } => (&mut all.waiting, now.uptime, due),
            State::Archiving(_) | State::Finished => (&mut all.archiving, now.uptime, now.uptime),
        };
        *count += run.records();
        if all.ranges.len() < RANGES_MAX {
            all.ranges.push(UnfinishedRange {
                first: run.offsets.start,
                last: run.offsets.end.plus(-1),
                deliveries: run.count,
                member: run.holder().map(ToString::to_string),
                held_ms: now.uptime.since(since),
                left_ms: until.since(now.uptime),
                is_archiving: matches!(run.state, State::Archiving(_)),
            });
        }
    }
    all.is_full = all.held + all.waiting + all.archiving >= now.rules.window.into();
    all
}

/// Returns when the change is committed.
pub async fn redeliver(
    frontend: &Arc<Frontend>,
    group: &str,
    what: &Redelivery,
) -> Result<(), Refusal> {
    let Redelivery { topic, partition, offsets, finished } = what;
    let id = TopicPartition {
        topic: frontend.broker.topic_by_name(topic).ok_or_else(Refusal::unknown_topic)?.id(),
        partition: *partition,
    };
    let request =
        RedeliverRecords { group: group.into(), id, offsets: offsets.clone(), revives: *finished };
    ask(frontend, leader(frontend, id)?, request).await?;
    let each = offsets.iter().map(|at| {
        (
            format!("record {at} of {topic}/{partition}"),
            if *finished { "sent again" } else { "released" }.to_owned(),
        )
    });
    journal::write(
        frontend,
        walrus_raft::author().name,
        Value::between(Subject::Group, group, &BTreeMap::new(), &each.collect()),
    )
    .await;
    Ok(())
}
