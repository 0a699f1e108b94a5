//! Why a consumer group lags.

use std::{cmp::Reverse, collections::BTreeSet};

use walrus_admin_api::{
    finding::{
        Finding, FindingCode, Object, ObjectKind, RecordAt,
        Severity::{Note, Warning},
        count, lasting,
    },
    group::{GroupStatus, GroupSummary, PartitionLag, ReadState, Rebalances},
    in_shell,
    observed::Fact,
    topic::listed,
    why::Why,
};
use walrus_types::TimestampMs;

use super::{membership::idle_members, queue};
use crate::health::troubles::{self, SOON_MS};

/// A group whose next record was younger at its last commit keeps up.
const DELAY_MS_MIN: u64 = 5_000;
/// From this delay on the rates decide too, because a group that is nearly fast enough gains on
/// some commits, so that its lag does not grow with each one.
const LONG_DELAY_MS_MIN: u64 = 60_000;
/// A lag that has grown for a shorter time is a burst.
const GROWING_MS_MIN: u64 = 6_000;
/// A consumer that fetches and has not committed for this long is worth a note.
const NO_COMMIT_MS_MAX: u64 = 600_000;
/// Members that work join a rebalance within a heartbeat and a poll.
const REBALANCE_MS_MAX: u64 = 20_000;
/// A partition that gets this share of a topic's records cannot be relieved by more consumers.
const HOT_SHARE_MIN: f64 = 0.8;
/// The most partitions in the evidence, and the most lines about each queue.
const SHOWN_MAX: usize = 5;

const STARTS_AGAIN: &str = "so each new consumer starts where auto.offset.reset says";

/// `now` is the time of the measurement.
pub fn group(status: &GroupStatus, now: TimestampMs) -> Why {
    let lagging = lagging(status);
    let worst = lagging.first().copied();
    let object = ObjectKind::Group.named(&status.group.group);
    let mut cause = Inquiry { object, status, worst, now }.cause();
    if let Some(loss) = loss(&status.group, status.watched_ms.is_some()) {
        cause.severity = Warning;
        cause.message += &format!("; retention {loss}");
    }
    if let Some(dropped) = queue::dropped(status)
        && cause.code != FindingCode::QueueDrops
    {
        cause.message += &format!("; it {dropped}");
    }
    cause.record = worst.and_then(next_record);
    cause.concerns = worst.map_or_else(Vec::new, |lag| involved(status, lag));
    Why::new(cause, evidence(status, &lagging))
}

/// The cause of a group, if it belongs among the troubles.
pub fn trouble_of_group(status: &GroupStatus) -> Option<Finding> {
    let cause = status.group.cause.as_ref()?;
    let any = |applies: fn(&PartitionLag) -> bool| status.items.iter().any(applies);
    let is_listed = match cause.known_code() {
        _ if cause.severity > Note => true,
        Some(FindingCode::GroupNoMembers) => {
            any(|lag| lag.stuck_ms.is_some() && lag.appends_per_s > Some(0.0))
        }
        Some(FindingCode::GroupNotCommitting) => any(|lag| lag.stuck_ms >= Some(NO_COMMIT_MS_MAX)),
        _ => false,
    };
    is_listed.then(|| cause.clone())
}

/// The topic of a partition, its leader, and the client that reads it.
fn involved(status: &GroupStatus, lag: &PartitionLag) -> Vec<Object> {
    let member = lag.member.as_deref().and_then(|id| status.member(id));
    let mut objects = vec![ObjectKind::Topic.named(&lag.topic)];
    objects.extend(lag.leader.map(Object::node));
    objects.extend(member.map(|member| ObjectKind::Client.named(&member.client_id)));
    objects
}

/// Whether the group commits, and falls behind.
pub fn is_too_slow(status: &GroupStatus, now: TimestampMs) -> bool {
    status.items.iter().any(|lag| !has_delivered_all(lag) && falls_behind(lag, now))
}

/// The partitions whose lag is not known to be 0, the worst first.
fn lagging(status: &GroupStatus) -> Vec<&PartitionLag> {
    let mut lagging: Vec<_> = status.items.iter().filter(|lag| !is_read(lag)).collect();
    lagging.sort_by_key(|lag| {
        Reverse((lag.held_by.is_some(), is_stuck(lag), lacks_commit(lag), lag.lag_ms))
    });
    lagging
}

/// Whether retention has deleted records that the group has not read, or will soon.
pub fn loses_records(group: &GroupSummary) -> bool {
    loss(group, false).is_some()
}

/// What retention has done, or will soon do, to records that the group has not read.
fn loss(group: &GroupSummary, is_observed: bool) -> Option<String> {
    if group.lost_records > 0 {
        return Some(format!("has deleted {} unread", count(group.lost_records, "record")));
    }
    let risk = group.risk.as_ref().filter(|risk| risk.in_ms < SOON_MS)?;
    // Kafka deletes whole segments, and does not report where they end.
    Some(match (is_observed, risk.in_ms) {
        (true, 0) => "may delete unread records at any time".to_owned(),
        (true, in_ms) => format!("may delete unread records in {}", lasting(in_ms)),
        (false, in_ms) => format!("deletes unread records in {}", lasting(in_ms)),
    })
}

fn next_record(lag: &PartitionLag) -> Option<RecordAt> {
    Some(RecordAt { topic: lag.topic.clone(), partition: lag.partition, offset: lag.next()? })
}

/// The search for the cause of one group's lag. Each rule returns its cause if that applies.
struct Inquiry<'a> {
    object: Object,
    status: &'a GroupStatus,
    /// The partition that lags most; missing if the group has read everything.
    worst: Option<&'a PartitionLag>,
    now: TimestampMs,
}

impl Inquiry<'_> {
    /// The first cause that applies, in the order of the table in `docs/why.md`.
    fn cause(&self) -> Finding {
        let rules = [
            Self::not_ready,
            Self::letters_stalled,
            Self::drops,
            Self::queue_full,
            Self::long_rebalance,
            Self::rebalancing,
            Self::no_members,
            Self::held,
            Self::throttled,
            Self::out_of_range,
            Self::stuck,
            Self::slow,
            Self::harmless,
        ];
        let cause = rules.iter().find_map(|rule| rule(self));
        cause.unwrap_or_else(|| self.object.says(Note, FindingCode::GroupUpToDate, "is up to date"))
    }

    fn not_ready(&self) -> Option<Finding> {
        let why = self.status.not_ready.as_ref()?;
        let (severity, what) = if self.has_members() {
            (Warning, format!("is not ready: {why}"))
        } else {
            (Note, format!("has no members, and was not ready: {why}"))
        };
        let next = "create or correct these topics";
        Some(self.object.says(severity, FindingCode::GroupNotReady, what).next(next))
    }

    fn letters_stalled(&self) -> Option<Finding> {
        let mut queues = self.status.items.iter().filter_map(|lag| lag.queue.as_ref());
        let why = queues.find_map(|queue| queue.letters_stalled.as_ref())?;
        let what = format!("cannot write dead letters: {why}");
        let next = "remove the cause; the records wait until then";
        Some(self.object.says(Warning, FindingCode::QueueLettersStalled, what).next(next))
    }

    fn drops(&self) -> Option<Finding> {
        if !self.status.items.iter().any(|lag| lag.drops_records) {
            return None;
        }
        let what = queue::dropped(self.status)?;
        let next = format!(
            "look for errors in the logs of its workers; to keep such records: walrusctl config set \
             errors.deadletterqueue.topic.name=TOPIC --group={}",
            in_shell(&self.status.group.group)
        );
        Some(self.object.says(Warning, FindingCode::QueueDrops, what).next(next))
    }

    fn queue_full(&self) -> Option<Finding> {
        if !self.has_members() {
            return None;
        }
        let is_blocked = |lag: &&PartitionLag| {
            let is_full = lag.queue.as_ref().is_some_and(|queue| queue.unfinished.is_full);
            is_full && is_stuck(lag) && !has_delivered_all(lag)
        };
        let blocked = self.status.items.iter().find(is_blocked)?;
        let what = format!(
            "gets no new records of {}: the unfinished ones have reached \
             share.partition.max.record.locks",
            name(blocked)
        );
        let next = format!("see who holds them: {}", self.details_command());
        Some(self.object.says(Warning, FindingCode::QueueFull, what).next(next))
    }

    fn long_rebalance(&self) -> Option<Finding> {
        let for_ms = self.status.rebalancing_ms.filter(|ms| *ms >= REBALANCE_MS_MAX)?;
        let members = count(self.status.group.members, "member");
        let what = format!(
            "has been in one rebalance for {}, which waits for some of its {members}: a consumer \
             that has ended without leaving the group, or one that does not poll",
            lasting(for_ms)
        );
        let next = "close consumers before they end, or give them a group.instance.id; the wait \
                    ends after their session.timeout.ms or max.poll.interval.ms";
        Some(self.object.says(Warning, FindingCode::GroupRebalancing, what).next(next))
    }

    fn rebalancing(&self) -> Option<Finding> {
        let rebalances = self.status.rebalances.as_ref()?;
        if self.status.is_share_group() || !keeps_rebalancing(rebalances) {
            return None;
        }
        let Rebalances { count, first_ms, joiner, .. } = rebalances;
        let mut what = format!("has rebalanced {count} times in {}", lasting(*first_ms));
        if let Some(client) = joiner {
            what += &format!(": client {client} keeps leaving and joining");
        }
        if self.status.items.iter().all(|lag| lag.committed.is_none()) {
            what += &format!("; it has committed no offset, {STARTS_AGAIN}");
        }
        let next = format!(
            "see why its members leave: walrusctl timeline {}",
            in_shell(&self.status.group.group)
        );
        Some(self.object.says(Warning, FindingCode::GroupRebalancing, what).next(next))
    }

    fn no_members(&self) -> Option<Finding> {
        // Consumers that assign partitions themselves commit without being members.
        let commits = |lag: &PartitionLag| {
            lag.stuck_ms.is_none() && lag.reads_per_s > Some(0.0) && lag.lag_records > Some(0)
        };
        // An observer knows the time of a commit only if it has seen that commit.
        let was_seen = |lag: &PartitionLag| {
            self.status.watched_ms.is_some()
                && lag.committed_at_ms.is_some()
                && lag.stuck_ms.is_none()
        };
        let is_alive = self.status.items.iter().any(|lag| commits(lag) || was_seen(lag));
        if self.has_members() || is_alive {
            return None;
        }
        let what = format!("has no members; its lag is {}", total_lag(self.status));
        Some(self.object.says(Note, FindingCode::GroupNoMembers, what).next("start its consumers"))
    }

    fn held(&self) -> Option<Finding> {
        let hold = self.worst?.held_by.as_ref()?;
        let what = format!("waits for {}", troubles::transaction(hold));
        Some(self.object.says(Warning, FindingCode::GroupHeld, what).next(troubles::ending(hold)))
    }

    fn throttled(&self) -> Option<Finding> {
        let worst = self.worst?;
        let mut members = self.status.member_list.iter();
        let (client, quota) =
            members.find_map(|member| Some((&member.client_id, member.throttled_by.as_ref()?)))?;
        if !lacks_commit(worst) && !is_too_slow(self.status, self.now) {
            return None;
        }
        let what = format!("falls behind: its client {client} is throttled by {quota}");
        let next = ObjectKind::Client.named(client).command();
        Some(self.object.says(Warning, FindingCode::GroupThrottled, what).next(next))
    }

    /// The next record that exists is not to blame, because the consumer has never asked for it.
    fn out_of_range(&self) -> Option<Finding> {
        let is_lost = |lag: &&PartitionLag| lag.state == ReadState::Lost && is_stuck(lag);
        let lag = self.worst.filter(|lag| is_lost(lag) && lag.queue.is_none())?;
        let what = format!(
            "is stuck at offset {} of {}, which is below the log start offset {}",
            lag.committed?,
            name(lag),
            lag.next()?
        );
        let next = format!(
            "set auto.offset.reset=earliest in its consumers, or stop them and run walrusctl group \
             reset {} --topic {} --to earliest",
            in_shell(&self.status.group.group),
            name(lag)
        );
        Some(self.object.says(Warning, FindingCode::GroupStuck, what).next(next))
    }

    fn stuck(&self) -> Option<Finding> {
        let worst = self.worst?;
        if !is_stuck(worst) || is_worked_on(worst) {
            return None;
        }
        let stuck_for = lasting(worst.stuck_ms?);
        let RecordAt { topic, partition, offset } = next_record(worst)?;
        let mut what =
            format!("is stuck at offset {offset} of {topic}/{partition}, for {stuck_for}");
        if worst.repeats_commit {
            what += ": its consumer commits this offset again and again";
        } else if worst.others_advance {
            what += ": its consumer commits its other partitions, so it fails or hangs at this \
                     record, or has paused the partition, or collects records before it commits";
        } else if worst.queue.is_none() {
            what += ": its consumer fails or hangs at this record, or has paused the partition";
        }
        let next = format!(
            "see the record: walrusctl consume {topic} -p {partition} --from {offset} -n 1"
        );
        let stuck = self.object.says(Warning, FindingCode::GroupStuck, what).next(next);
        if worst.queue.is_some() {
            return Some(stuck);
        }
        let step = format!(
            "only if the log of the consumer shows that it fails at this record, skip it: stop the \
             consumers and run walrusctl group reset {} --topic {topic}/{partition} --to {}",
            in_shell(&self.status.group.group),
            offset.0.saturating_add(1)
        );
        Some(stuck.last_resort(step, format!("the record at offset {offset} for this group")))
    }

    fn slow(&self) -> Option<Finding> {
        if !is_too_slow(self.status, self.now) {
            return None;
        }
        let GroupSummary { members, partitions, .. } = self.status.group;
        let mut what = format!("reads too slowly: its lag of {} grows", total_lag(self.status));
        let next = if self.status.is_share_group() {
            "make its members faster, or run more of them".to_owned()
        } else if let Some(hot) = self.worst.filter(|lag| is_hot(self.status, lag)).map(name) {
            what +=
                &format!(", because most records of the topic go to {hot} and its one consumer");
            format!(
                "more consumers do not help: spread the records with other keys; walrusctl topic \
                 keys {hot} shows the hottest"
            )
        } else if members < partitions {
            format!("make its consumers faster, or run more of them, up to {partitions}")
        } else {
            "make its consumers faster, or add partitions and consumers".to_owned()
        };
        Some(self.object.says(Warning, FindingCode::GroupSlow, what).next(next))
    }

    /// Why a group that has no trouble still cannot be called up to date.
    fn harmless(&self) -> Option<Finding> {
        let lags = &self.status.items;
        let note = |code, what: String| {
            Some(self.object.says(Note, code, what).next(self.details_command()))
        };
        if let Some(lag) = lags.iter().find(|lag| lag.state == ReadState::Unknown) {
            return note(FindingCode::GroupUnknown, format!("has an unknown lag in {}", name(lag)));
        }
        if (lags.len() as u64) < self.status.group.partitions {
            let what = "has more partitions than its coordinator measures".to_owned();
            return note(FindingCode::GroupUnknown, what);
        }
        if let Some(lag) = lags.iter().find(|lag| lag.state == ReadState::PastEnd) {
            let what = format!("has committed an offset beyond the end of {}", name(lag));
            return note(FindingCode::GroupPastEnd, what);
        }
        let has_never_committed =
            |lag: &&PartitionLag| lag.state == ReadState::NoCommit && lag.stuck_ms.is_some();
        if let Some(lag) = lags.iter().find(has_never_committed) {
            let mut what = format!("has committed no offset for {}", name(lag));
            if lag.fetches_advance == Some(true) {
                what += &format!(" although it reads it, {STARTS_AGAIN}");
            }
            return note(FindingCode::GroupNoCommit, what);
        }
        if let Some(lag) = lags.iter().find(|lag| lacks_commit(lag) && lag.member.is_some()) {
            let fetches = if lag.fetches_advance == Some(true) { "fetches" } else { "may fetch" };
            let what = format!(
                "has stayed at offset {} of {} for {}, while its consumer {fetches} later records: \
                 it commits rarely, or its application hangs at that record",
                lag.next()?,
                name(lag),
                lasting(lag.stuck_ms?)
            );
            return note(FindingCode::GroupNotCommitting, what);
        }
        let is_unread = |lag: &&PartitionLag| {
            let is_queue = lag.queue.is_some() || lag.is_shared;
            lacks_commit(lag) && !is_queue && self.status.group.gaps.is_empty()
        };
        if let Some(lag) = lags.iter().find(is_unread) {
            let what = format!("has an offset in {}, which none of its members reads", name(lag));
            return note(FindingCode::GroupBehind, what);
        }
        let may_be_late =
            |lag: &PartitionLag| lag.lag_ms_is_minimum && lag.committed_at_ms.is_none();
        if lags.iter().any(|lag| delay_ms(lag, self.now) >= DELAY_MS_MIN || may_be_late(lag)) {
            let what = format!("is behind by {}", total_lag(self.status));
            return note(FindingCode::GroupBehind, what);
        }
        None
    }

    const fn has_members(&self) -> bool {
        // A group whose members cannot be seen may have some.
        self.status.group.members > 0 || !self.status.group.gaps.is_empty()
    }

    fn details_command(&self) -> String {
        format!("walrusctl group get {}", in_shell(&self.status.group.group))
    }
}

fn is_hot(status: &GroupStatus, lag: &PartitionLag) -> bool {
    let of_topic = status.items.iter().filter(|other| other.topic == lag.topic);
    let rates: Vec<f64> = of_topic.filter_map(|other| other.appends_per_s).collect();
    let total: f64 = rates.iter().sum();
    rates.len() > 1 && lag.appends_per_s > Some(HOT_SHARE_MIN * total)
}

fn falls_behind(lag: &PartitionLag, now: TimestampMs) -> bool {
    let delay_ms = delay_ms(lag, now);
    let grows = lag.growing_ms >= Some(GROWING_MS_MIN);
    let rates = lag.reads_per_s.zip(lag.appends_per_s);
    let reads_slower = rates.is_some_and(|(reads, appends)| reads < 0.98 * appends);
    // A consumer that commits the offset of its last record, and not the next one, stays one behind.
    if lag.lag_records == Some(1) {
        return false;
    }
    (delay_ms >= DELAY_MS_MIN && grows) || (delay_ms >= LONG_DELAY_MS_MIN && reads_slower)
}

/// The age that the next record had at the last commit.
fn delay_ms(lag: &PartitionLag, now: TimestampMs) -> u64 {
    let since_commit = lag.committed_at_ms.map_or(0, |at| now.0.abs_diff(at.0));
    lag.lag_ms.unwrap_or(0).saturating_sub(since_commit)
}

fn is_read(lag: &PartitionLag) -> bool {
    lag.lag_records == Some(0)
}

/// Whether a new commit is overdue. A consumer that began at the end of an idle partition has none.
const fn lacks_commit(lag: &PartitionLag) -> bool {
    lag.stuck_ms.is_some() && lag.committed.is_some()
}

/// A missing commit is not enough, because many applications commit rarely.
fn is_stuck(lag: &PartitionLag) -> bool {
    let has_evidence =
        lag.repeats_commit || lag.others_advance || lag.fetches_advance == Some(false);
    lacks_commit(lag) && (lag.queue.is_some() || has_evidence)
}

/// Whether the lag of a queue is only records that are held or delayed.
fn has_delivered_all(lag: &PartitionLag) -> bool {
    let Some(queue) = &lag.queue else { return false };
    let unfinished: u64 = queue.states().iter().map(|(_, records)| records).sum();
    queue.lag <= unfinished
}

/// Whether a record of a queue has a lock or a delay. These end by themselves, however long they
/// are.
fn is_worked_on(lag: &PartitionLag) -> bool {
    let Some(queue) = &lag.queue else { return false };
    queue.unfinished.ranges.iter().any(|range| range.left_ms > 0)
}

/// Whether there were at least six rebalances in quick succession, and the next one is not overdue.
fn keeps_rebalancing(&Rebalances { count, first_ms, last_ms, .. }: &Rebalances) -> bool {
    /// With a cooperative assignor, a new member, its end and one restart make five.
    const COUNT_MIN: u64 = 6;
    /// A job that joins every few minutes costs its group little.
    const MEAN_GAP_MS_MAX: u64 = 40_000;
    const OVERDUE_MS_MIN: u64 = 8_000;
    if count < COUNT_MIN {
        return false;
    }
    let mean_gap_ms = first_ms.saturating_sub(last_ms) / (count - 1);
    mean_gap_ms <= MEAN_GAP_MS_MAX && last_ms <= (2 * mean_gap_ms).max(OVERDUE_MS_MIN)
}

fn evidence(status: &GroupStatus, lagging: &[&PartitionLag]) -> Vec<String> {
    let group = &status.group;
    let members = match group.gap(Fact::Members) {
        Some(_) => "unknown members".to_owned(),
        None => count(group.members, "member"),
    };
    let mut evidence = vec![format!(
        "{}, {members}, {}, coordinator {}; lag {}",
        group.state,
        count(group.partitions, "partition"),
        group.coordinator,
        total_lag(status)
    )];
    let clients: BTreeSet<&String> = status.member_list.iter().map(|one| &one.client_id).collect();
    if clients.len() > 1 {
        let clients = listed(clients.into_iter().cloned(), "");
        evidence
            .push(format!("its members share the records, so each gets only a part: {clients}"));
    }
    let idle: Vec<String> = idle_members(status).map(str::to_owned).collect();
    if !idle.is_empty() {
        let idle = listed(idle.into_iter(), "");
        evidence
            .push(format!("no partition is left for {idle}: each has only one reader in a group"));
    }
    if let Some(rebalances) = &status.rebalances {
        let watched = status.watched_ms.filter(|ms| *ms < 300_000);
        let span = watched.map_or_else(|| "five minutes".to_owned(), lasting);
        evidence.push(format!(
            "{} in {span}, the last {} ago",
            count(rebalances.count, "rebalance"),
            lasting(rebalances.last_ms)
        ));
    }
    for lag in lagging.iter().take(SHOWN_MAX) {
        evidence.push(partition_line(status, lag));
    }
    // A queue without a lag still has totals, such as its dead letters.
    let read = status.items.iter().filter(|lag| is_read(lag));
    for lag in lagging.iter().copied().chain(read).take(SHOWN_MAX) {
        evidence.extend(status.queue_lines(lag).into_iter().take(SHOWN_MAX));
    }
    evidence
}

fn partition_line(status: &GroupStatus, lag: &PartitionLag) -> String {
    let mut parts = Vec::new();
    if let Some((next, end)) = lag.next().zip(lag.end) {
        parts.push(format!("at {next} of {end}"));
    } else if let Some(why) = lag.unknown.first() {
        parts.push(why.clone());
    }
    if let Some((reads, appends)) = lag.reads_per_s.zip(lag.appends_per_s) {
        parts.push(format!("reads {reads:.1}/s of {appends:.1}/s"));
    }
    if let Some(stuck_ms) = lag.stuck_ms {
        parts.push(format!("no commit for {}", lasting(stuck_ms)));
    }
    if let Some(member) = lag.member.as_deref().and_then(|id| status.member(id)) {
        parts.push(member.client());
    }
    format!("{}: {}", name(lag), parts.join(", "))
}

/// `3 records (20 s)`.
fn total_lag(status: &GroupStatus) -> String {
    let lacks_partitions = status.items.iter().any(|lag| lag.lag_records.is_none());
    let at_least = if lacks_partitions { "at least " } else { "" };
    let records = count(status.group.lag_records, "record");
    match (status.group.lag_ms_is_minimum, status.group.lag_ms) {
        (true, 0..1_000) => format!("{at_least}{records}"),
        (true, lag_ms) => format!("{at_least}{records} (at least {})", lasting(lag_ms)),
        (false, lag_ms) => format!("{at_least}{records} ({})", lasting(lag_ms)),
    }
}

fn name(lag: &PartitionLag) -> String {
    format!("{}/{}", lag.topic, lag.partition)
}
