//! Why a consumer group lags.

use std::cmp::Reverse;

use walrus_admin_api::{
    finding::{
        Finding, FindingCode, Object, ObjectKind, RecordAt,
        Severity::{Note, Warning},
        count, lasting,
    },
    group::{GroupMember, GroupStatus, PartitionLag, ReadState, Rebalances},
    in_shell,
    why::Why,
};
use walrus_types::TimestampMs;

use crate::health::troubles::{self, SOON_MS};

/// A group whose next record was younger at its last commit keeps up.
const DELAY_MS_MIN: u64 = 5_000;
/// A lag that has grown for a shorter time is a burst.
const GROWING_MS_MIN: u64 = 6_000;
/// Partitions in the evidence.
const SHOWN_MAX: usize = 5;

/// `now` is the time of the measurement.
pub fn group(status: &GroupStatus, now: TimestampMs) -> Why {
    let group = &status.group;
    let object = ObjectKind::Group.named(&group.group);
    let mut worst: Vec<&PartitionLag> =
        status.items.iter().filter(|one| one.lag_records != Some(0)).collect();
    worst.sort_by_key(|one| Reverse((one.held_by.is_some(), is_stuck(one), one.lag_ms)));
    let first = worst.first().copied();
    let mut cause = of_type(&object, status)
        .or_else(|| obstacle(&object, status, first, now))
        .unwrap_or_else(|| pace(&object, status, now));
    let loss = match &group.risk {
        _ if group.lost_records > 0 => {
            Some(format!("has deleted {} unread", count(group.lost_records, "record")))
        }
        Some(risk) if risk.in_ms < SOON_MS => {
            Some(format!("deletes unread records in {}", lasting(risk.in_ms)))
        }
        _ => None,
    };
    if let Some(loss) = loss {
        cause = Finding {
            severity: Warning,
            message: format!("{}; retention {loss}", cause.message),
            ..cause
        };
    }
    let mut evidence = vec![format!(
        "{}, {}, {}, coordinator {}; lag {}",
        group.state,
        count(group.members, "member"),
        count(group.partitions, "partition"),
        group.coordinator,
        behind(status)
    )];
    evidence.extend(status.rebalances.as_ref().map(|it| {
        format!(
            "{} in five minutes, the last {} ago",
            count(it.count, "rebalance"),
            lasting(it.last_ms)
        )
    }));
    evidence.extend(worst.iter().take(SHOWN_MAX).map(|one| line(status, one)));
    let queues =
        worst.iter().copied().chain(status.items.iter().filter(|it| it.lag_records == Some(0)));
    evidence.extend(
        queues.take(SHOWN_MAX).flat_map(|it| status.queue_lines(it).into_iter().take(SHOWN_MAX)),
    );
    let record = first.and_then(|one| {
        Some(RecordAt { topic: one.topic.clone(), partition: one.partition, offset: one.next()? })
    });
    Why::new(Finding { record, ..cause }, evidence)
}

/// The troubles that only Streams groups and share groups have.
fn of_type(object: &Object, status: &GroupStatus) -> Option<Finding> {
    let has_members = status.group.members > 0;
    if let Some(why) = &status.not_ready {
        let (severity, is) =
            if has_members { (Warning, "is") } else { (Note, "has no members, and was") };
        return Some(
            object
                .says(severity, FindingCode::GroupNotReady, format!("{is} not ready: {why}"))
                .next("create or correct these topics"),
        );
    }
    let queues = || status.items.iter().filter_map(|lag| Some((lag, lag.queue.as_ref()?)));
    if let Some(why) = queues().find_map(|(_, it)| it.letters_stalled.as_ref()) {
        return Some(
            object
                .says(
                    Warning,
                    FindingCode::QueueLettersStalled,
                    format!("cannot write dead letters: {why}"),
                )
                .next("remove the cause; the records wait until then"),
        );
    }
    let (lag, _) = queues().find(|(lag, it)| {
        has_members && it.unfinished.is_full && is_stuck(lag) && !has_delivered_all(lag)
    })?;
    let what = format!(
        "gets no new records of {}/{}: the unfinished ones have reached share.partition.max.record.locks",
        lag.topic, lag.partition
    );
    Some(
        object.says(Warning, FindingCode::QueueFull, what).next(format!(
            "see who holds them: walrusctl group get {}",
            in_shell(&status.group.group)
        )),
    )
}

/// Whether the lag of a queue is only records that are held or delayed.
fn has_delivered_all(lag: &PartitionLag) -> bool {
    lag.queue.as_ref().is_some_and(|it| it.lag <= it.states().iter().map(|(_, count)| count).sum())
}

/// What keeps the group from reading.
fn obstacle(
    object: &Object,
    status: &GroupStatus,
    worst: Option<&PartitionLag>,
    now: TimestampMs,
) -> Option<Finding> {
    if let Some(Rebalances { count, first_ms, joiner, .. }) =
        status.rebalances.as_ref().filter(|it| goes_on(it) && !status.is_share_group())
    {
        let who =
            joiner.as_ref().map(|client| format!(": client {client} keeps leaving and joining"));
        let what = format!(
            "has rebalanced {count} times in {}{}",
            lasting(*first_ms),
            who.unwrap_or_default()
        );
        let next = "look for restarts in the logs of its clients, and for work that exceeds max.poll.interval.ms";
        return Some(object.says(Warning, FindingCode::GroupRebalancing, what).next(next));
    }
    // Consumers that assign partitions themselves commit without being members.
    let commits = |one: &PartitionLag| {
        one.stuck_ms.is_none() && one.reads_per_s > Some(0.0) && one.lag_records > Some(0)
    };
    if status.group.members == 0 && !status.items.iter().any(commits) {
        let what = format!("has no members; its lag is {}", behind(status));
        return Some(
            object.says(Note, FindingCode::GroupNoMembers, what).next("start its consumers"),
        );
    }
    let worst = worst?;
    if let Some(hold) = &worst.held_by {
        let what = format!("waits for {}", troubles::transaction(hold));
        return Some(
            object.says(Warning, FindingCode::GroupHeld, what).next(troubles::ending(hold)),
        );
    }
    let throttled = status
        .member_list
        .iter()
        .find_map(|one| Some((&one.client_id, one.throttled_by.as_ref()?)));
    if let Some((client, quota)) = throttled.filter(|_| is_stuck(worst) || is_too_slow(status, now))
    {
        let what = format!("falls behind: its client {client} is throttled by {quota}");
        return Some(
            object
                .says(Warning, FindingCode::GroupThrottled, what)
                .next(ObjectKind::Client.named(client).command()),
        );
    }
    let (stuck_ms, offset) =
        worst.stuck_ms.zip(worst.next()).filter(|_| is_stuck(worst) && !is_worked_on(worst))?;
    let PartitionLag { topic, partition, .. } = worst;
    let what =
        format!("is stuck at offset {offset} of {topic}/{partition}, for {}", lasting(stuck_ms));
    let next =
        format!("see the record: walrusctl consume {topic} -p {partition} --from {offset} -n 1");
    Some(object.says(Warning, FindingCode::GroupStuck, what).next(next))
}

/// How a group does that can read.
fn pace(object: &Object, status: &GroupStatus, now: TimestampMs) -> Finding {
    let group = &status.group;
    let items = &status.items;
    let details = format!("walrusctl group get {}", in_shell(&group.group));
    if is_too_slow(status, now) {
        let next = if status.is_share_group() {
            "make its members faster, or run more of them".to_owned()
        } else if group.members < group.partitions {
            format!("make its consumers faster, or run more of them, up to {}", group.partitions)
        } else {
            "make its consumers faster, or add partitions and consumers".to_owned()
        };
        let what = format!("reads too slowly: its lag of {} grows", behind(status));
        return object.says(Warning, FindingCode::GroupSlow, what).next(next);
    }
    let is = |state| {
        items.iter().find(|one| {
            one.state == state && (state != ReadState::NoCommit || one.stuck_ms.is_some())
        })
    };
    let place = |one: &PartitionLag| format!("{}/{}", one.topic, one.partition);
    let (code, what) = if let Some(one) = is(ReadState::Unknown) {
        (FindingCode::GroupUnknown, format!("has an unknown lag in {}", place(one)))
    } else if (items.len() as u64) < group.partitions {
        (FindingCode::GroupUnknown, "has more partitions than its coordinator measures".to_owned())
    } else if let Some(one) = is(ReadState::PastEnd) {
        (
            FindingCode::GroupPastEnd,
            format!("has committed an offset beyond the end of {}", place(one)),
        )
    } else if let Some(one) = is(ReadState::NoCommit) {
        (FindingCode::GroupNoCommit, format!("has committed no offset for {}", place(one)))
    } else if items.iter().any(|one| delay_ms(one, now) >= DELAY_MS_MIN) {
        (FindingCode::GroupBehind, format!("is behind by {}", behind(status)))
    } else {
        return object.says(Note, FindingCode::GroupUpToDate, "is up to date");
    };
    object.says(Note, code, what).next(details)
}

/// Whether the group commits, and falls behind.
pub fn is_too_slow(status: &GroupStatus, now: TimestampMs) -> bool {
    status.items.iter().filter(|one| !has_delivered_all(one)).any(|one| {
        let delay_ms = delay_ms(one, now);
        // A group that is nearly fast enough gains on some commits.
        let loses = one
            .reads_per_s
            .zip(one.appends_per_s)
            .is_some_and(|(reads, appends)| reads < 0.98 * appends);
        (delay_ms >= DELAY_MS_MIN && one.growing_ms >= Some(GROWING_MS_MIN))
            || (delay_ms >= 60_000 && loses)
    })
}

/// The age that the next record had at the last commit.
fn delay_ms(lag: &PartitionLag, now: TimestampMs) -> u64 {
    let since_commit = lag.committed_at_ms.map_or(0, |at| now.0.abs_diff(at.0));
    lag.lag_ms.unwrap_or(0).saturating_sub(since_commit)
}

/// A consumer that began at the end of an idle partition has no commit, and is not stuck.
fn is_stuck(lag: &PartitionLag) -> bool {
    lag.stuck_ms.is_some() && lag.committed.is_some()
}

/// A lock or a delay ends by itself, however long it is.
fn is_worked_on(lag: &PartitionLag) -> bool {
    lag.queue.iter().flat_map(|it| &it.unfinished.ranges).any(|it| it.left_ms > 0)
}

/// At least three, and the next one is not overdue.
fn goes_on(it: &Rebalances) -> bool {
    it.count >= 3
        && it.last_ms <= (2 * it.first_ms.saturating_sub(it.last_ms) / (it.count - 1)).max(8_000)
}

fn behind(status: &GroupStatus) -> String {
    let least =
        if status.items.iter().any(|one| one.lag_records.is_none()) { "at least " } else { "" };
    format!(
        "{least}{} ({})",
        count(status.group.lag_records, "record"),
        lasting(status.group.lag_ms)
    )
}

fn line(status: &GroupStatus, lag: &PartitionLag) -> String {
    let member = status.member_list.iter().find(|one| Some(&one.member) == lag.member.as_ref());
    let parts = [
        lag.next()
            .zip(lag.end)
            .map(|(next, end)| format!("at {next} of {end}"))
            .or(lag.unknown.first().cloned()),
        lag.reads_per_s
            .zip(lag.appends_per_s)
            .map(|(reads, appends)| format!("reads {reads:.1}/s of {appends:.1}/s")),
        lag.stuck_ms.map(|ms| format!("no commit for {}", lasting(ms))),
        member.map(GroupMember::client),
    ];
    format!(
        "{}/{}: {}",
        lag.topic,
        lag.partition,
        parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
    )
}
