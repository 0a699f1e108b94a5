//! Where each reader has begun in each partition, why there, and what that has repeated or skipped.

use std::{collections::BTreeMap, ops::Range};

use walrus_types::{Offset, PartitionIndex, TimestampMs};

use super::{
    grouping::{BEGINS_WITHIN_MS, CLOCKS_MS},
    instance::Instance,
};
use crate::facts::{ConnectionFacts, Facts, Lookup, Reading, Resume, Run};

/// The earlier runs of a reader among which the one before a start is looked for.
const EARLIER_MAX: usize = 16;

/// What has one position in a partition: a group, or an instance without a group.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reader<'a> {
    Group(&'a str),
    /// The index of the instance.
    Alone(usize),
}

/// Why a run begins at its offset.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum StartCause {
    /// That is the committed offset of the group.
    Committed,
    /// The group has no commit, so `auto.offset.reset` has decided.
    NoCommit(Option<Lookup>),
    /// The offset before was not in the log, so `auto.offset.reset` has decided.
    OutOfRange(Option<Lookup>),
    /// The application has chosen it when it got the partition, whatever the group has committed.
    SeekAtAssignment(Option<Lookup>),
    /// The application has chosen it.
    Seek(Option<Lookup>),
    /// It reads on with another connection, or the facts before it are missing.
    Continues,
}

/// The beginning of a run.
#[derive(Debug, Clone)]
pub struct Start<'a> {
    pub reader: Reader<'a>,
    /// The index of its instance.
    pub instance: usize,
    pub topic: &'a str,
    pub partition: PartitionIndex,
    pub run: &'a Run,
    pub cause: StartCause,
    /// The instance and the run with which the reader was in this partition before.
    pub before: Option<(usize, &'a Run)>,
    /// The offset that the reader would have needed next, if that is known.
    pub expected: Option<Offset>,
    /// Why the reader has returned to the beginning of this run, if it has.
    pub return_cause: ReturnCause,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReturnCause {
    Seek,
    /// It has got the partition again, and that is the committed offset.
    Committed,
    /// It has got the partition again, and the group has no commit.
    NoCommit,
}

/// One run with its surroundings.
#[derive(Clone, Copy)]
struct RunContext<'a> {
    instance: usize,
    connection: &'a ConnectionFacts,
    topic: &'a str,
    partition: PartitionIndex,
    reading: &'a Reading,
    index: usize,
}

impl<'a> RunContext<'a> {
    fn run(self) -> &'a Run {
        &self.reading.runs[self.index]
    }
}

impl Start<'_> {
    pub const fn at(&self) -> TimestampMs {
        self.run.began_at
    }

    /// The offsets that were passed over.
    pub fn skipped(&self) -> Range<Offset> {
        self.expected.unwrap_or(self.run.from).min(self.run.from)..self.run.from
    }

    pub fn skipped_count(&self) -> u64 {
        self.run.from.since(self.skipped().start)
    }

    /// Those of the skipped records that retention had deleted already.
    pub fn deleted_count(&self) -> u64 {
        self.run.log_start.map_or(0, |start| start.min(self.run.from).since(self.skipped().start))
    }

    /// The records that it had been sent before, and that it begins to read again.
    pub fn repeated_count(&self) -> u64 {
        match (self.before, self.expected) {
            (Some((_, run)), Some(expected)) if run.log_start.is_some() => {
                expected.since(self.run.from)
            }
            _ => 0,
        }
    }
}

pub(super) fn of<'a>(facts: &Facts, instances: &[Instance<'a>]) -> Vec<Start<'a>> {
    let mut by_reader = BTreeMap::<_, Vec<RunContext<'a>>>::new();
    for (instance, one) in instances.iter().enumerate() {
        let reader = one.group.map_or(Reader::Alone(instance), Reader::Group);
        for &connection in &one.connections {
            for (id, used) in &connection.topics {
                for (&partition, reading) in &used.read {
                    let topic = used.name.as_str();
                    let place = |index| RunContext {
                        instance,
                        connection,
                        topic,
                        partition,
                        reading,
                        index,
                    };
                    let places = by_reader.entry((reader, id, partition)).or_default();
                    places.extend((0..reading.runs.len()).map(place));
                }
            }
        }
    }
    let mut starts = Vec::new();
    for ((reader, ..), mut places) in by_reader {
        places.sort_by_key(|place| place.run().began_at);
        for (at, place) in places.iter().enumerate() {
            if place.run().log_start.is_some() || place.run().to > place.run().from {
                starts.push(start(facts, instances, reader, *place, &places[..at]));
            }
        }
    }
    drop_doubtful_skips(instances, &mut starts);
    starts.sort_by_key(Start::at);
    starts
}

/// A group has not skipped what a similar client may have read for it.
fn drop_doubtful_skips(instances: &[Instance<'_>], starts: &mut [Start<'_>]) {
    let mut doubtful = BTreeMap::<_, Vec<(usize, Run)>>::new();
    for start in starts.iter() {
        let instance = &instances[start.instance];
        let is_unattached =
            instance.group.is_none() && matches!(start.cause, StartCause::Seek(None));
        if is_unattached || !instance.is_certain {
            doubtful
                .entry((start.topic, start.partition))
                .or_default()
                .push((start.instance, *start.run));
        }
    }
    for start in starts.iter_mut().filter(|start| start.skipped_count() > 0) {
        let client = instances[start.instance].client;
        let may_have_read = |(other, run): &(usize, Run)| {
            let is_before = run.began_at < start.at() && run.from < start.run.from;
            is_before && run.to >= start.run.from && instances[*other].client.is_like(client)
        };
        let follows_a_question = start.run.lookup.is_some();
        let others = doubtful.get(&(start.topic, start.partition));
        if !follows_a_question && others.is_some_and(|others| others.iter().any(may_have_read)) {
            start.expected = None;
        }
    }
}

fn start<'a>(
    facts: &Facts,
    instances: &[Instance<'a>],
    reader: Reader<'a>,
    place: RunContext<'a>,
    earlier: &[RunContext<'a>],
) -> Start<'a> {
    let RunContext { instance, topic, partition, .. } = place;
    let run = place.run();
    // A consumer that gets a partition back at its old position continues its earlier run.
    let recent = &earlier[earlier.len().saturating_sub(EARLIER_MAX)..];
    let before = recent.iter().max_by_key(|before| before.run().last_at.min(run.began_at));
    let own_before = before.filter(|before| before.instance == instance);
    let after = own_before.map_or(TimestampMs(0), |before| before.run().began_at);
    let assignment = Assignment::before(&instances[instance], place, after);
    let cause = match assignment {
        _ if own_before.is_some_and(|before| before.run().log_start.is_none()) => {
            StartCause::OutOfRange(run.lookup)
        }
        Assignment::Committed(offset) if offset == run.from => StartCause::Committed,
        Assignment::NoCommit if run.lookup.is_some() => StartCause::NoCommit(run.lookup),
        Assignment::Committed(_) | Assignment::NoCommit => StartCause::SeekAtAssignment(run.lookup),
        Assignment::Unknown => StartCause::Continues,
        Assignment::Joined if run.lookup.is_some() || own_before.is_none() => {
            StartCause::SeekAtAssignment(run.lookup)
        }
        _ if run.lookup.is_some() || before.is_none() => StartCause::Seek(run.lookup),
        _ if own_before.is_some_and(|before| before.connection.id == place.connection.id) => {
            StartCause::Seek(None)
        }
        _ => StartCause::Continues,
    };
    let has_forgotten = place.reading.has_forgotten && place.index == 1;
    let is_whole = |since| facts.is_whole(&place.connection.client, since);
    let expected = match (cause, before, assignment) {
        (StartCause::Continues, ..) => None,
        (StartCause::OutOfRange(_), Some(before), _) => Some(before.run().from),
        (StartCause::SeekAtAssignment(None), ..) if !instances[instance].is_certain => None,
        (StartCause::SeekAtAssignment(_), _, Assignment::Committed(offset))
            if offset < run.from =>
        {
            Some(offset)
        }
        (_, Some(before), _) if !leads_to(instances, before, place) => None,
        // What was sent is certain. That nothing else was sent needs a memory without gaps.
        (_, Some(before), _) => {
            let position = before.run().to;
            (position >= run.from || is_whole(before.run().last_at)).then_some(position)
        }
        (StartCause::NoCommit(_), None, _) => run.log_start,
        (StartCause::SeekAtAssignment(Some(_)) | StartCause::Seek(Some(_)), None, _) => {
            run.log_start
        }
        (_, None, _) => None,
    };
    let cause = if has_forgotten { StartCause::Continues } else { cause };
    Start {
        reader,
        instance,
        topic,
        partition,
        run,
        cause,
        before: before.map(|before| (before.instance, before.run())),
        expected: if has_forgotten { None } else { expected },
        return_cause: return_cause(&instances[instance], place),
    }
}

fn return_cause(instance: &Instance<'_>, place: RunContext<'_>) -> ReturnCause {
    let run = place.run();
    let is_just_before = |resume: &&Resume| {
        resume.at > run.began_at && run.returned_at.0.abs_diff(resume.at.0) <= BEGINS_WITHIN_MS
    };
    match resumes(instance).filter(is_just_before).filter_map(|one| committed_in(one, place)).last()
    {
        Some(Some(offset)) if offset == run.from => ReturnCause::Committed,
        Some(None) => ReturnCause::NoCommit,
        Some(Some(_)) | None => ReturnCause::Seek,
    }
}

/// Whether the end of the run `before` is where the reader was when the next one began.
fn leads_to(instances: &[Instance<'_>], before: &RunContext<'_>, next: RunContext<'_>) -> bool {
    let is_same_connection = before.connection.id == next.connection.id;
    let are_certain = instances[before.instance].is_certain && instances[next.instance].is_certain;
    let has_ended = before.run().last_at <= next.run().began_at.plus(CLOCKS_MS);
    is_same_connection || (are_certain && has_ended)
}

/// What a consumer had learnt from its coordinator just before a run.
#[derive(Clone, Copy)]
enum Assignment {
    Committed(Offset),
    NoCommit,
    /// It has joined, and has not asked for the offset of this partition.
    Joined,
    /// It has asked for more offsets than the node has kept.
    Unknown,
    Nothing,
}

impl Assignment {
    /// `after` is the beginning of the instance's previous run, which has used the earlier resumes.
    fn before(instance: &Instance<'_>, place: RunContext<'_>, after: TimestampMs) -> Self {
        let began_at = place.run().began_at;
        let mut nearest: Option<(u64, Option<Offset>)> = None;
        let mut has_joined = false;
        let mut is_cut = false;
        for resume in resumes(instance) {
            let is_in_time = began_at.minus(BEGINS_WITHIN_MS).max(after) < resume.at
                && resume.at <= began_at.plus(CLOCKS_MS);
            if !is_in_time {
                continue;
            }
            let apart_ms = began_at.0.abs_diff(resume.at.0);
            is_cut |= resume.is_cut;
            has_joined |= resume.offsets.is_empty() && apart_ms <= 2 * CLOCKS_MS;
            if let Some(committed) = committed_in(resume, place)
                && nearest.is_none_or(|(nearest_ms, _)| apart_ms < nearest_ms)
            {
                nearest = Some((apart_ms, committed));
            }
        }
        // A consumer that keeps its position needs no new run, so a seek much later is not part of it.
        let is_late = |apart_ms: u64| after > TimestampMs(0) && apart_ms > 2 * CLOCKS_MS;
        match nearest {
            Some((_, Some(offset))) if offset == place.run().from => Self::Committed(offset),
            Some((apart_ms, _)) if is_late(apart_ms) => Self::Nothing,
            Some((_, Some(offset))) => Self::Committed(offset),
            Some((_, None)) => Self::NoCommit,
            None if is_cut => Self::Unknown,
            None if has_joined => Self::Joined,
            None => Self::Nothing,
        }
    }
}

fn resumes<'a>(instance: &Instance<'a>) -> impl Iterator<Item = &'a Resume> {
    instance.connections.iter().flat_map(|connection| &connection.resumes)
}

/// `None` if the resume lacks the partition, and `Some(None)` if it has no commit for it.
fn committed_in(resume: &Resume, place: RunContext<'_>) -> Option<Option<Offset>> {
    resume.offsets.get(place.topic)?.get(&place.partition).copied()
}
