//! The lag of a group in one partition, and what its commits have shown so far.

use walrus_admin_api::{
    group::{PartitionLag, ReadState, Risk},
    transaction::Hold,
};
use walrus_kafka_client::survey::{Commit, PartitionName};
use walrus_types::{NodeId, Offset, PartitionIndex, TimestampMs, UptimeMs};

use super::{
    samples::{Samples, WINDOW_MS},
    topics::keeps,
};
use crate::facts::{Facts, Log, Moment, Transaction};

/// A commit is seen up to one round late, so a rate over a shorter time says little.
const READS_SPAN_MS_MIN: u64 = 20_000;
/// The producer of a transaction that could not be looked up.
const NO_PRODUCER: i64 = -1;

/// What the facts of one round say. `ends` are the high watermarks of the partition.
pub(super) fn measure(
    facts: &Facts,
    name: &PartitionName,
    commit: Option<&Commit>,
    ends: Option<&Samples>,
    now: Moment,
) -> PartitionLag {
    let mut lag = PartitionLag {
        leader: facts.leader(name).map(NodeId),
        committed: commit.map(|commit| Offset(commit.offset)),
        ..PartitionLag::new(name.topic.clone(), PartitionIndex(name.index))
    };
    let log = match facts.logs.get(name) {
        Some(Ok(log)) => *log,
        Some(Err(unseen)) => {
            lag.unknown.push(format!("lag: {}", unseen.why));
            return lag;
        }
        None => {
            let why = "the topic does not exist, or needs the permission Describe";
            lag.unknown.push(format!("lag: {why}"));
            return lag;
        }
    };
    let from = log.next(lag.committed);
    let record = facts.records.get(&(name.clone(), from));
    let next = record.map_or(from, |record| record.offset.min(log.end));
    let unfinished = commit.and_then(|commit| commit.share_lag);
    let records = unfinished.unwrap_or(u64::MAX).min(log.end.since(next));
    lag.log_start = Some(log.start);
    lag.end = Some(log.end);
    lag.lag_records = Some(records);
    lag.appends_per_s = ends.and_then(|ends| ends.per_second(WINDOW_MS));
    lag.lag_ms = Some(match record.and_then(|record| record.timestamp) {
        _ if records == 0 => 0,
        Some(timestamp) => now.wall.since(timestamp),
        None => {
            lag.lag_ms_is_minimum = true;
            ends.and_then(|ends| ends.first_beyond(next)).map_or(0, |at| now.uptime.since(at))
        }
    });
    set_state(&mut lag, log);
    lag
}

fn set_state(lag: &mut PartitionLag, log: Log) {
    lag.state = match lag.committed {
        None => ReadState::NoCommit,
        Some(committed) if committed > log.end => ReadState::PastEnd,
        Some(committed) if committed < log.start => {
            lag.lost_records = Some(log.start.since(committed));
            lag.risk = Some(risk(lag, committed, 0, None));
            ReadState::Lost
        }
        Some(_) if lag.lag_records == Some(0) => ReadState::Read,
        Some(_) => ReadState::Behind,
    };
}

fn risk(lag: &PartitionLag, from: Offset, in_ms: u64, setting: Option<&str>) -> Risk {
    let setting = setting.map(str::to_owned);
    Risk { topic: lag.topic.clone(), partition: lag.partition, in_ms, from, setting }
}

/// The earliest time at which `retention.ms` deletes the next record of a group that does not gain.
///
/// A short retention is no risk for a group that commits rarely. So unless the group has stopped,
/// the record must have used up half of it.
pub(super) fn retention_risk(facts: &Facts, lag: &PartitionLag, has_stopped: bool) -> Option<Risk> {
    let retention_ms = keeps(facts, &lag.topic)?.ms?;
    let age_ms = lag.lag_ms.filter(|age_ms| has_stopped || *age_ms >= retention_ms / 2)?;
    let does_not_gain = lag.stuck_ms.is_some() || lag.growing_ms.is_some();
    if lag.state != ReadState::Behind || !does_not_gain {
        return None;
    }
    Some(risk(lag, lag.next()?, retention_ms.saturating_sub(age_ms), Some("retention.ms")))
}

pub(super) fn hold(name: &PartitionName, open: &Transaction, now: Moment) -> Hold {
    let seen_ms = now.uptime.since(open.seen_since);
    let started = open.id.as_ref().and_then(|id| id.started);
    Hold {
        topic: name.topic.clone(),
        partition: PartitionIndex(name.index),
        producer_id: open.producer_id.unwrap_or(NO_PRODUCER),
        first_offset: open.first_offset,
        for_ms: started.map_or(seen_ms, |started| now.wall.since(started).max(seen_ms)),
        id: open.id.as_ref().map(|id| id.name.clone()),
        client: None,
    }
}

/// The commits that were seen in one partition. Kafka reports no time of a commit.
#[derive(Debug)]
pub(super) struct Commits {
    offset: Option<Offset>,
    /// The last round in which the offset was asked for.
    asked: Moment,
    /// The earliest time at which the last commit can have happened.
    committed_at: Option<TimestampMs>,
    offsets: Samples,
    /// The same for the last two commits that had caught up with the producers, the older first.
    caught_up: [Option<UptimeMs>; 2],
}

impl Commits {
    pub(super) fn new(offset: Option<Offset>, now: Moment) -> Self {
        Self {
            offset,
            asked: now,
            committed_at: None,
            offsets: Samples::default(),
            caught_up: [None; 2],
        }
    }

    /// Compares the offset with that of the round before, and writes the result into `lag`.
    pub(super) fn observe(&mut self, lag: &mut PartitionLag, ends: Option<&Samples>, now: Moment) {
        let before = std::mem::replace(&mut self.asked, now);
        if let Some(offset) = lag.committed
            && self.offset.replace(offset) != Some(offset)
        {
            self.committed_at = Some(before.wall);
            self.offsets.add(now.uptime, offset);
            // The commit came after the round before. It has caught up if the record after it was
            // first seen no earlier than in that round.
            let next_seen = ends.and_then(|ends| ends.first_beyond(offset));
            if lag.end.is_some() && next_seen.is_none_or(|at| at >= before.uptime) {
                self.caught_up = [self.caught_up[1], Some(before.uptime)];
            }
        }
        lag.committed_at_ms = self.committed_at;
        if self.offsets.span_ms() >= READS_SPAN_MS_MIN {
            lag.reads_per_s = self.offsets.per_second(WINDOW_MS);
        }
    }

    /// The time since which the consumer has caught up twice.
    pub(super) const fn keeps_up_since(&self) -> Option<UptimeMs> {
        self.caught_up[0]
    }
}
