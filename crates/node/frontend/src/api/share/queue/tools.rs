//! What the admin API does with queues: it shows their status, and has records delivered again.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use futures::future::join_all;
use walrus_admin_api::queue::{QueueStatus, RANGES_MAX, Redelivery, Unfinished, UnfinishedRange};
use walrus_groups::records::StoredQueue;
use walrus_metadata::{
    Feature,
    journal::{Subject, Value},
};
use walrus_queues::{Now, Queue, Saved, State, Totals};
use walrus_types::{NodeId, Offset, TopicPartition};

use super::peers::{
    DescribeQueues, QueueQuery, QueueReport, RedeliverRecords, ResendLetters, ask, leader_of,
};
use crate::{Frontend, Refusal, api::groups::journal};

/// The most queues in one request to a leader.
const QUERIES_MAX: usize = 100;

/// The status of each queue of a group. `queues` is what the coordinator has stored; the leaders
/// are asked for the rest.
pub async fn statuses(
    frontend: &Arc<Frontend>,
    group: &str,
    queues: &BTreeMap<TopicPartition, StoredQueue>,
) -> BTreeMap<TopicPartition, Result<QueueStatus, Refusal>> {
    let mut statuses = BTreeMap::new();
    let mut by_leader = BTreeMap::<NodeId, Vec<TopicPartition>>::new();
    for &id in queues.keys() {
        match leader_of(frontend, id) {
            Ok(leader) => by_leader.entry(leader).or_default().push(id),
            Err(why) => {
                statuses.insert(id, Err(why));
            }
        }
    }

    let mut requests = Vec::new();
    for (&leader, led) in &by_leader {
        for ids in led.chunks(QUERIES_MAX) {
            let queries = ids.iter().map(|id| query(*id, &queues[id])).collect();
            let request = DescribeQueues { group: group.into(), queues: queries };
            requests.push(async move { (ids, ask(frontend, leader, request).await) });
        }
    }

    for (ids, response) in join_all(requests).await {
        let reports = match response {
            Ok(reports) => reports,
            Err(why) => {
                statuses.extend(ids.iter().map(|id| (*id, Err(why.clone()))));
                continue;
            }
        };
        for (id, report) in ids.iter().zip(reports) {
            let saved = &queues[id].stored.saved;
            let status = report.map(|report| status(frontend, group, saved, report));
            statuses.insert(*id, status.map_err(Refusal::from));
        }
    }
    statuses
}

fn query(id: TopicPartition, queue: &StoredQueue) -> QueueQuery {
    QueueQuery {
        id,
        claim: queue.stored.claim_number(),
        owes_letters: queue.stored.saved.owes_letters(),
    }
}

/// Joins what the coordinator has stored with the report of the leader.
fn status(frontend: &Frontend, group: &str, saved: &Saved, report: QueueReport) -> QueueStatus {
    let unfinished = match report.unfinished {
        Some(unfinished) => unfinished,
        None => unfinished_when_loaded(frontend, group, saved, report.log.clone()),
    };
    let Totals { accepted, released, expired, rejected, exhausted, letters, lost } = saved.totals;
    QueueStatus {
        unfinished,
        lag: saved.lag(report.log),
        accepted,
        released,
        expired,
        rejected,
        exhausted,
        dead_letters: letters,
        lost,
        dropped: saved.dropped(),
        letters_stalled: report.letters_failure,
        resent: remembers_letters(frontend).then(|| saved.resent.clone()),
    }
}

/// Whether queues may store which dead letters they have resent.
fn remembers_letters(frontend: &Frontend) -> bool {
    frontend.broker.metadata().features().allows(Feature::ResentLetters)
}

/// The unfinished records that a leader would have if it loaded the stored queue.
fn unfinished_when_loaded(
    frontend: &Frontend,
    group: &str,
    saved: &Saved,
    log: Range<Offset>,
) -> Unfinished {
    let clock = frontend.broker.clock;
    let rules = &frontend.broker.settings.group(group).queues;
    let now =
        Now { uptime: clock.uptime(), wall: clock.now(), rules, readable: log, epoch: saved.epoch };
    unfinished(&Queue::load(saved, &now), &now)
}

/// Counts the unfinished records of a queue by their state, and lists the first ranges.
pub(super) fn unfinished(queue: &Queue, now: &Now<'_>) -> Unfinished {
    let mut unfinished = Unfinished::default();
    for run in queue.runs() {
        let mut held_ms = 0;
        let mut left_ms = 0;
        match run.state {
            State::Acquired { since, until, .. } => {
                unfinished.held += run.records();
                held_ms = now.uptime.since(since);
                left_ms = until.since(now.uptime);
            }
            State::Available { due, .. } => {
                unfinished.waiting += run.records();
                left_ms = due.since(now.uptime);
            }
            State::Archiving(_) | State::Finished => unfinished.archiving += run.records(),
        }
        if unfinished.ranges.len() < RANGES_MAX {
            unfinished.ranges.push(UnfinishedRange {
                first: run.offsets.start,
                last: run.offsets.end.plus(-1),
                deliveries: run.count,
                member: run.holder().map(ToString::to_string),
                held_ms,
                left_ms,
                is_archiving: matches!(run.state, State::Archiving(_)),
            });
        }
    }
    let records = unfinished.held + unfinished.waiting + unfinished.archiving;
    unfinished.is_full = records >= u64::from(now.rules.window);
    unfinished
}

/// Has records of a queue delivered again, and notes that in the journal. Returns the response
/// when the change is committed.
pub async fn redeliver(
    frontend: &Arc<Frontend>,
    group: &str,
    redelivery: &Redelivery,
) -> Result<Redelivery, Refusal> {
    let Redelivery { topic, partition, offsets, finished, .. } = redelivery;
    let view = frontend.broker.topic_by_name(topic).ok_or_else(Refusal::unknown_topic)?;
    let id = TopicPartition { topic: view.id(), partition: *partition };
    let leader = leader_of(frontend, id)?;
    // A response without `resend` shows that the letters are not remembered.
    let resend = if remembers_letters(frontend) { redelivery.resend.clone() } else { None };
    let skipped = if let Some(resend) = resend.clone() {
        ask(frontend, leader, ResendLetters { group: group.into(), id, resend }).await?
    } else {
        let offsets = offsets.clone();
        let request = RedeliverRecords { group: group.into(), id, offsets, revives: *finished };
        ask(frontend, leader, request).await?;
        Vec::new()
    };
    let response = Redelivery { resend, skipped, ..redelivery.clone() };

    let action = if *finished { "sent again" } else { "released" };
    let after: BTreeMap<String, String> = response
        .sent()
        .map(|offset| (format!("record {offset} of {topic}/{partition}"), action.to_owned()))
        .collect();
    let author = walrus_raft::author().name;
    let entries = Value::between(Subject::Group, group, &BTreeMap::new(), &after);
    journal::write(frontend, author, entries).await;
    Ok(response)
}
