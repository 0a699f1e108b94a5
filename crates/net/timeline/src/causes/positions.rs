//! Causes in where readers begin: skipped and repeated records.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use walrus_admin_api::{
    finding::{
        FindingCode,
        Severity::{self, Note, Warning},
        count, time_of_day,
    },
    group::GroupStatus,
    in_shell,
};
use walrus_types::PartitionIndex;

use super::{Inquiry, concerning, of_reader, times};
use crate::{
    facts::{GroupChange, GroupTurn, IncidentKind},
    lines::{Move, moves, why_there},
    story::{Instance, Reader, ReturnCause, Start, StartCause, Story, total},
    words,
};

/// A reader that returns to one offset this often is stuck there.
const RETURNS_MIN: usize = 3;
/// Two instances that were both sent records of a partition for this long do not hand it over.
const BOTH_READ_MS: u64 = 10_000;
/// A consumer has committed what it got within this time.
const SETTLED_MS: u64 = 8_000;
/// A consumer that keeps up has processed a response within this time, and a few records are only
/// fetched ahead.
const PROCESSED_MS: u64 = 2_000;
const FETCHED_AHEAD_MAX: u64 = 3;
/// The partitions and restarts that have to show a commit without plus one.
const ONE_SHORT_MIN: usize = 3;
/// The same for consumers that close right after their last record.
const ONE_SHORT_BUSY_MIN: usize = 10;
const ONE_SHORT_ADVICE: &str =
    "if the application names the offsets that it commits, it has to add one to that of the record";

/// What to say about some moves.
struct MoveExplanation {
    severity: Severity,
    why: String,
    next: String,
}

pub(super) fn find(inquiry: &mut Inquiry<'_, '_>) {
    for status in inquiry.question.groups {
        commit_one_short(inquiry, status);
    }
    read_twice(inquiry);
    let mut by_cause = BTreeMap::<_, Vec<Move<'_, '_>>>::new();
    for one in moves(inquiry.story) {
        // A reset is a cause of its own, and the consumers are not to blame for what follows it.
        if inquiry.question.window.contains(one.at) && !follows_reset(inquiry.story, &one) {
            by_cause.entry((one.starts[0].reader, one.topic, one.cause)).or_default().push(one);
        }
    }
    for alike in by_cause.values() {
        skips(inquiry, alike);
        repeats(inquiry, alike);
    }
    returns(inquiry);
    unread_partitions(inquiry);
}

fn follows_reset(story: &Story<'_>, one: &Move<'_, '_>) -> bool {
    let before = one.starts.iter().filter_map(|start| start.before);
    let Some(read_at) = before.map(|(_, run)| run.began_at).max() else { return false };
    let is_reset = |turn: &Arc<GroupTurn>| {
        matches!(turn.change, GroupChange::OffsetsMoved { .. })
            && Some(turn.group.as_str()) == one.instance.group
            && (read_at..=one.at).contains(&turn.at)
    };
    one.cause == StartCause::Committed && story.facts.group_turns.iter().any(is_reset)
}

/// `alike` are the moves of one reader in one topic with one cause.
fn skips(inquiry: &mut Inquiry<'_, '_>, alike: &[Move<'_, '_>]) {
    let skipping: Vec<&Move<'_, '_>> = alike.iter().filter(|one| one.skipped() > 0).collect();
    let (Some(first), Some(last)) = (skipping.first(), skipping.last()) else { return };
    let records = count(total(skipping.iter().map(|one| one.skipped())), "record");
    let topic = last.topic;
    let place = why_there(last.cause);
    let is_first = skipping.iter().all(|one| one.is_first());
    let start =
        last.starts.iter().max_by_key(|start| start.skipped_count()).unwrap_or(&last.starts[0]);
    let follow = format!(
        "walrusctl follow {topic}/{} --offset {}",
        start.partition,
        start.run.from.plus(-1)
    );
    let MoveExplanation { severity, why, next } = match last.cause {
        StartCause::NoCommit(_) if is_first => {
            MoveExplanation { severity: Note, why: place, next: for_new_group(last) }
        }
        StartCause::NoCommit(_) => without_commit(inquiry.story, start),
        StartCause::OutOfRange(_) => {
            let deleted = last.deleted();
            let mut why = format!(
                "retention had deleted {} that it had not read; {place}",
                count(deleted, "record")
            );
            if last.skipped() > deleted {
                why += &format!(
                    ", past {} in the log",
                    count(last.skipped() - deleted, "further record")
                );
            }
            let next = "keep records for longer than its consumers can be stopped or behind: raise retention.ms or retention.bytes; with auto.offset.reset=earliest it skips only what is deleted";
            MoveExplanation { severity: Warning, why, next: next.to_owned() }
        }
        StartCause::Committed => MoveExplanation {
            severity: Warning,
            why: "the committed offset was ahead of all that the group had been sent".to_owned(),
            next: format!(
                "look for a reset, or for a commit of a wrong offset; to see a skipped record: {follow}"
            ),
        },
        StartCause::SeekAtAssignment(_) | StartCause::Seek(_) | StartCause::Continues => {
            MoveExplanation {
                severity: if is_first && start.expected == start.run.log_start {
                    Note
                } else {
                    Warning
                },
                why: place,
                next: format!(
                    "look for a seek in the application; to see a skipped record: {follow}"
                ),
            }
        }
    };
    let what = format!("has skipped {records} of {topic} ({})", last.example());
    let finding = of_reader(last.instance, severity, FindingCode::RecordsSkipped, what)
        .because(why)
        .since(times(skipping.len(), first.at, last.at))
        .next(next);
    inquiry.add(concerning(finding, [topic]), last.at);
}

/// The next step for a group that has begun at the end. Only if it has got nothing yet is it certain
/// that a reset repeats nothing.
fn for_new_group(first: &Move<'_, '_>) -> String {
    let setting = "set auto.offset.reset=earliest, which applies only while a group has no commit";
    let has_got_nothing = first.instance.sent().values().all(|offsets| *offsets == 0);
    match first.instance.group {
        Some(group) if has_got_nothing => format!(
            "if it needs them, {setting}; to see what a reset would do: walrusctl group reset {} --to earliest --dry-run",
            in_shell(group)
        ),
        _ => format!("if new groups need the earlier records, {setting}"),
    }
}

/// Whether an instance has committed in the partition of `start` before that.
fn has_committed(instance: &Instance<'_>, start: &Start<'_>) -> bool {
    let of_topic = instance.memberships().filter_map(|one| one.commits.get(start.topic));
    let mut commits = of_topic.filter_map(|commits| commits.get(&start.partition));
    commits.any(|commit| commit.at < start.at())
}

/// Why a group that has read before has no committed offset.
fn without_commit(story: &Story<'_>, start: &Start<'_>) -> MoveExplanation {
    let (why, next) = match start.before {
        Some((index, _))
            if has_committed(&story.instances[index], start) && index != start.instance =>
        {
            (
                "its earlier offsets have expired or were deleted",
                "walrusctl event list --kind group shows a deletion; offsets.retention.minutes decides when they expire",
            )
        }
        _ => (
            "the consumer before had committed nothing in that partition",
            "let the consumers commit what they have processed, and close them before they end",
        ),
    };
    MoveExplanation {
        severity: Warning,
        why: format!("{}; {why}", why_there(start.cause)),
        next: next.to_owned(),
    }
}

fn repeats(inquiry: &mut Inquiry<'_, '_>, alike: &[Move<'_, '_>]) {
    let repeating: Vec<&Move<'_, '_>> = alike.iter().filter(|one| one.repeated() > 0).collect();
    let (Some(first), Some(last)) = (repeating.first(), repeating.last()) else { return };
    let start =
        last.starts.iter().max_by_key(|start| start.repeated_count()).unwrap_or(&last.starts[0]);
    let place = why_there(last.cause);
    let verdict = match last.cause {
        StartCause::Committed => after_commit(inquiry.story, alike, start),
        StartCause::NoCommit(_) => {
            // Right after its start, a consumer has had nothing to commit yet.
            let has_had_time = start.before.is_some_and(|(index, run)| {
                let has_ended = inquiry.story.instances[index].open_until() <= start.at();
                has_ended || start.at().since(run.began_at) >= SETTLED_MS
            });
            let commits_elsewhere = start.before.is_some_and(|(index, _)| {
                let before = &inquiry.story.instances[index];
                before.has_progressed() && !has_committed(before, start)
            });
            (has_had_time && !commits_elsewhere).then(|| without_commit(inquiry.story, start))
        }
        // That is also how a library continues after a pause.
        StartCause::Seek(None) | StartCause::Continues => None,
        StartCause::OutOfRange(_) | StartCause::SeekAtAssignment(_) | StartCause::Seek(Some(_)) => {
            Some(MoveExplanation {
                severity: Warning,
                why: place,
                next: "look for a seek in the application, such as one in its rebalance listener"
                    .to_owned(),
            })
        }
    };
    let Some(MoveExplanation { severity, why, next }) = verdict else { return };
    let records = count(total(repeating.iter().map(|one| one.repeated())), "record");
    let what = format!(
        "has gone back over {records} of {} that it had been sent ({})",
        last.topic,
        last.example()
    );
    let finding = of_reader(last.instance, severity, FindingCode::RecordsRepeated, what)
        .because(why)
        .since(times(repeating.len(), first.at, last.at))
        .next(next);
    inquiry.add(concerning(finding, [last.topic]), last.at);
}

/// Why the committed offset was behind what had been sent. `None` if a library may only have
/// fetched ahead, which is usual.
fn after_commit(
    story: &Story<'_>,
    alike: &[Move<'_, '_>],
    start: &Start<'_>,
) -> Option<MoveExplanation> {
    let (index, run) = start.before?;
    let before = &story.instances[index];
    let name = &before.name;
    let starts = || alike.iter().flat_map(|one| &one.starts).filter(|one| one.repeated_count() > 0);
    let same_place =
        starts().filter(|one| one.partition == start.partition && one.run.from == start.run.from);
    let has_left = before.memberships().next_back().is_some_and(|one| one.left_at.is_some());
    let is_rejected = before.incidents().any(|incident| {
        matches!(&incident.kind, IncidentKind::Rejected { request, .. } if request == "OffsetCommit")
    });
    let warning = |why: String, next: &str| {
        Some(MoveExplanation { severity: Warning, why, next: next.to_owned() })
    };
    // A record that arrives while a consumer closes is fetched and never processed.
    let has_rested = |one: &&Start<'_>| {
        one.before.is_some_and(|(index, run)| {
            story.instances[index].open_until().min(one.at()).since(run.last_at) >= PROCESSED_MS
        })
    };
    // That can also happen at a rebalance, but not in every partition and every time.
    let has_read = |one: &&Start<'_>| one.before.is_some_and(|(_, run)| run.to > run.from);
    let after_reading = || alike.iter().flat_map(|one| one.starts.iter().copied()).filter(has_read);
    let one_short = || after_reading().filter(|one| one.repeated_count() == 1);
    let has_enough = one_short().filter(has_rested).count() >= ONE_SHORT_MIN
        || one_short().count() >= ONE_SHORT_BUSY_MIN;
    let is_always_short = has_enough
        && after_reading().all(|one| one.repeated_count() > 0)
        && one_short().count() * 2 > after_reading().count();
    if is_always_short && before.has_progressed() && has_left {
        let why = format!(
            "{name} had committed the offset of its last record, and not that of the next one"
        );
        return warning(why, ONE_SHORT_ADVICE);
    }
    if same_place.count() >= RETURNS_MIN {
        let Start { topic, partition, run, .. } = start;
        let why = format!(
            "each consumer begins at offset {} of {topic}/{partition}, and ends without committing a later one",
            run.from
        );
        let next = format!(
            "look at the log of the consumer, and at the record: walrusctl consume {topic} -p {partition} --from {} -n 1",
            run.from
        );
        return warning(why, &next);
    }
    if is_rejected {
        return warning(
            format!("a commit of {name} was rejected"),
            "commit before a rebalance takes the partitions away",
        );
    }
    let ended_at = before.disconnected_at()?;
    if before.is_member() && !has_left {
        let why = format!("{name} had ended without leaving the group, and without a last commit");
        return warning(
            why,
            "close consumers before their process ends; after a crash, repeated records are normal",
        );
    }
    let may_be_processed =
        start.repeated_count() > FETCHED_AHEAD_MAX && ended_at.since(run.last_at) >= PROCESSED_MS;
    may_be_processed.then(|| MoveExplanation {
        severity: Note,
        why: format!("{name} had not committed them when it ended; its library may only have fetched them ahead"),
        next: "if it had processed them, let it commit before it closes".to_owned(),
    })
}

/// One instance keeps returning to the same offset.
fn returns(inquiry: &mut Inquiry<'_, '_>) {
    let story = inquiry.story;
    let mut worst = BTreeMap::<_, &Start<'_>>::new();
    for start in &story.starts {
        let run = start.run;
        // Right after its start, a consumer has had nothing to commit yet.
        let has_lost_all = start.return_cause == ReturnCause::NoCommit
            && !story.instances[start.instance].has_progressed()
            && run.returned_at.since(run.began_at) >= SETTLED_MS;
        let is_trouble = has_lost_all || run.returns as usize >= RETURNS_MIN;
        if is_trouble && inquiry.question.window.overlaps(run.began_at, run.returned_at) {
            worst.insert((start.reader, start.topic), start);
        }
    }
    for Start { instance, topic, partition, run, return_cause, .. } in worst.into_values() {
        let what = format!(
            "has returned to offset {} of {topic}/{partition} {}",
            run.from,
            count(run.returns, "time")
        );
        let look = format!(
            "look at the log of the consumer, and at the record: walrusctl consume {topic} -p {partition} --from {} -n 1",
            run.from
        );
        let (why, next) = match return_cause {
            ReturnCause::Seek => {
                ("the application seeks back, as an error handler does that retries a record", look)
            }
            ReturnCause::Committed => (
                "it gets the partition again after each rebalance, and has committed nothing later",
                look,
            ),
            ReturnCause::NoCommit => (
                "it has committed nothing, so after each rebalance it begins again where auto.offset.reset says",
                "let the consumers commit what they have processed".to_owned(),
            ),
        };
        let finding =
            of_reader(&story.instances[*instance], Warning, FindingCode::RecordsRepeated, what)
                .because(why)
                .since(format!("the last time was at {}", time_of_day(run.returned_at)))
                .next(next);
        inquiry.add(concerning(finding, [*topic]), run.returned_at);
    }
}

/// Every partition in which a consumer has committed progress stays exactly one record behind.
fn commit_one_short(inquiry: &mut Inquiry<'_, '_>, status: &GroupStatus) {
    let story = inquiry.story;
    let group = status.group.group.as_str();
    let mut short = BTreeMap::<&str, (&Instance<'_>, Vec<PartitionIndex>)>::new();
    let mut last_at = None;
    for lag in status.items.iter().filter(|lag| lag.committed.is_some() && lag.end > lag.log_start)
    {
        let is_here = |start: &&Start<'_>| {
            start.reader == Reader::Group(group)
                && start.topic == lag.topic
                && start.partition == lag.partition
        };
        if lag.lag_records != Some(1) {
            return;
        }
        let Some(start) = story.starts.iter().rfind(is_here) else { return };
        let instance = &story.instances[start.instance];
        let commits = instance
            .memberships()
            .filter_map(|one| one.commits.get(&lag.topic)?.get(&lag.partition));
        let is_after_sending = commits.into_iter().any(|commit| commit.at >= start.run.last_at);
        let is_settled = story.now.since(start.run.last_at) >= SETTLED_MS;
        if Some(start.run.to) != lag.end
            || !is_settled
            || !(is_after_sending || start.repeated_count() == 1)
        {
            return;
        }
        last_at = last_at.max(Some(instance.open_until()));
        short.entry(&lag.topic).or_insert((instance, Vec::new())).1.push(lag.partition);
    }
    let Some(last_at) = last_at else { return };
    for (topic, (instance, partitions)) in short {
        let is_single = partitions.len() == 1;
        let what = format!("stays one record behind in {}", words::partitions(topic, partitions));
        let mut why = format!(
            "{} has been sent all records, and has then committed the offset of the last one instead of the next",
            instance.name
        );
        if is_single {
            why += ", unless it hangs at that record";
        }
        let finding = of_reader(instance, Warning, FindingCode::CommitOneShort, what)
            .because(why)
            .next(ONE_SHORT_ADVICE);
        inquiry.add(concerning(finding, [topic]), last_at);
    }
}

fn read_twice(inquiry: &mut Inquiry<'_, '_>) {
    let story = inquiry.story;
    let mut reported = BTreeSet::new();
    for start in &story.starts {
        let (Reader::Group(group), Some((other, run))) = (start.reader, start.before) else {
            continue;
        };
        let one = &story.instances[start.instance];
        let other = &story.instances[other];
        let until = run.last_at.min(start.run.last_at);
        let commits = |instance: &Instance<'_>| {
            instance.is_certain && instance.memberships().next().is_some()
        };
        let are_members = one.is_member() && other.is_member();
        if !commits(one) || !commits(other) {
            continue;
        }
        if one.name == other.name || are_members || until.since(start.at()) < BOTH_READ_MS {
            continue;
        }
        if !inquiry.question.window.overlaps(start.at(), until)
            || !reported.insert((group, start.topic))
        {
            continue;
        }
        let what = format!(
            "gets the records of {}/{} twice: {} and {} both read it",
            start.topic, start.partition, other.name, one.name
        );
        let mut finding = of_reader(one, Warning, FindingCode::ReadTwice, what)
            .because("a consumer that uses assign() is not a member, so the group does not divide the partitions with it")
            .since(times(1, start.at(), until))
            .next("use subscribe() in all consumers of the group, or assign each partition only once");
        finding.concerns.push(other.object());
        inquiry.add(concerning(finding, [start.topic]), until);
    }
}

/// A reader that assigns partitions itself has never fetched some that get records.
fn unread_partitions(inquiry: &mut Inquiry<'_, '_>) {
    let story = inquiry.story;
    let mut read = BTreeMap::<_, (&Instance<'_>, BTreeSet<PartitionIndex>)>::new();
    for start in &story.starts {
        let instance = &story.instances[start.instance];
        let entry = read.entry((start.reader, start.topic)).or_insert((instance, BTreeSet::new()));
        entry.0 = instance;
        entry.1.insert(start.partition);
    }
    let mut written = BTreeMap::<&str, BTreeSet<PartitionIndex>>::new();
    for (_, used) in inquiry.instances().flat_map(Instance::uses) {
        written.entry(&used.name).or_default().extend(used.written.keys());
    }
    for ((_, topic), (instance, partitions)) in read {
        let has_lasted =
            instance.open_until().min(story.now).since(instance.connected_at()) >= BOTH_READ_MS;
        let is_known = story.facts.is_whole(instance.client, instance.connected_at())
            && !instance.connections.iter().any(|connection| connection.is_incomplete);
        if instance.is_member()
            || !has_lasted
            || !is_known
            || !instance.is_in(inquiry.question.window)
        {
            continue;
        }
        let unread: Vec<PartitionIndex> = written
            .get(topic)
            .into_iter()
            .flat_map(|all| all.difference(&partitions))
            .copied()
            .collect();
        if unread.is_empty() {
            continue;
        }
        let what = format!(
            "reads only {}, and never {}",
            words::partitions(topic, partitions),
            words::partitions(topic, unread)
        );
        let finding = of_reader(instance, Note, FindingCode::PartitionUnread, what)
            .because("it assigns partitions itself, and the others get records too")
            .next(format!("assign all partitions, or use subscribe(); to see its requests: walrusctl trace {}", in_shell(&instance.name)));
        inquiry.add(concerning(finding, [topic]), instance.open_until());
    }
}
