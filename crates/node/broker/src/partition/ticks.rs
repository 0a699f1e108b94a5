//! One task has the timers of all led partitions.

use std::{collections::BTreeMap, ops::RangeInclusive, sync::Weak, time::Duration};

use tokio::{sync::mpsc, task::JoinHandle};
use walrus_replication::UptimeMs;
use walrus_types::{limits, wakes};

use super::Partition;
use crate::{clock::Clock, retries};

/// The longest sleep of the task; it wakes up for new timers.
const IDLE: Duration = Duration::from_secs(3600);
/// A task that wakes up late catches up with the retries of at most this time.
const BURST_MS: u64 = 100;
/// A request brings a timer for each of its partitions. After the first, the task lets the others arrive
/// for this time, so that it wakes once and their high watermarks leave in one message.
const GATHER: RangeInclusive<Duration> = Duration::from_millis(1)..=Duration::from_millis(3);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TickKind {
    Punctual,
    /// A follower that fails makes all partitions retry, so these ticks have a limited rate.
    Retry,
}

/// When to call [`Partition::tick`].
#[derive(Debug)]
pub(super) struct Tick {
    pub(super) at: UptimeMs,
    pub(super) kind: TickKind,
    pub(super) partition: Weak<Partition>,
}

/// The timer task, before it is started.
#[derive(Debug)]
pub struct ScheduledTicks(mpsc::Receiver<Tick>);

pub(super) fn channel() -> (mpsc::Sender<Tick>, ScheduledTicks) {
    // Of each kind, a partition has at most one pending timer, and one earlier one.
    let (sender, receiver) = mpsc::channel(4 * limits::PARTITIONS_MAX);
    (sender, ScheduledTicks(receiver))
}

impl ScheduledTicks {
    /// Starts the task, which runs until all partitions are dropped.
    pub fn spawn(self, clock: Clock) -> JoinHandle<()> {
        tokio::spawn(self.run(clock))
    }

    async fn run(mut self, clock: Clock) {
        let mut timers = Timers::default();
        loop {
            let now = clock.uptime();
            wakes::together(|| {
                while let Some(tick) = timers.take_due(now) {
                    if let Some(partition) = tick.partition.upgrade() {
                        partition.tick(tick.kind, now);
                    }
                }
            });
            tokio::select! {
                ordered = self.0.recv() => match ordered {
                    Some(tick) => timers.add(tick),
                    None => return,
                },
                () = tokio::time::sleep(timers.next_in(now)) => continue,
            }
            let until_due = timers.next_in(clock.uptime());
            tokio::time::sleep(until_due.clamp(*GATHER.start(), *GATHER.end())).await;
            for _ in 0..self.0.len() {
                let Ok(tick) = self.0.try_recv() else { break };
                timers.add(tick);
            }
        }
    }
}

/// Ticks by their time, and then in the order of their arrival.
type Queue = BTreeMap<(UptimeMs, u64), Tick>;

#[derive(Debug, Default)]
struct Timers {
    punctual: Queue,
    retries: Queue,
    added: u64,
    /// No retry is due before this time.
    retry_from_ms: u64,
}

impl Timers {
    fn add(&mut self, tick: Tick) {
        self.added += 1;
        let queue = match tick.kind {
            TickKind::Punctual => &mut self.punctual,
            TickKind::Retry => &mut self.retries,
        };
        queue.insert((tick.at, self.added), tick);
    }

    fn next_punctual(&self) -> Option<UptimeMs> {
        self.punctual.values().next().map(|tick| tick.at)
    }

    fn next_retry(&self) -> Option<UptimeMs> {
        self.retries.values().next().map(|tick| tick.at.max(UptimeMs(self.retry_from_ms)))
    }

    fn next(&self) -> Option<UptimeMs> {
        self.next_punctual().into_iter().chain(self.next_retry()).min()
    }

    fn next_in(&self, now: UptimeMs) -> Duration {
        self.next().map_or(IDLE, |at| Duration::from_millis(at.since(now)))
    }

    fn take_due(&mut self, now: UptimeMs) -> Option<Tick> {
        if self.next_punctual().is_some_and(|at| at <= now) {
            return self.punctual.pop_first().map(|(_, tick)| tick);
        }
        if self.next_retry()? > now {
            return None;
        }
        let turn_ms = self.retry_from_ms.max(now.0.saturating_sub(BURST_MS));
        self.retry_from_ms = turn_ms + retries::SPACING_MS;
        self.retries.pop_first().map(|(_, tick)| tick)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count_due(timers: &mut Timers, now_ms: u64) -> usize {
        std::iter::from_fn(|| timers.take_due(UptimeMs(now_ms))).count()
    }

    #[test]
    fn retries_have_a_limited_rate_and_delay_no_other_tick() {
        let mut timers = Timers::default();
        for kind in [TickKind::Retry, TickKind::Punctual] {
            for _ in 0..10_000 {
                timers.add(Tick { at: UptimeMs(5_000), kind, partition: Weak::new() });
            }
        }
        assert_eq!(count_due(&mut timers, 4_999), 0);
        assert_eq!(count_due(&mut timers, 5_000), 10_000 + 101);
        assert_eq!(timers.next(), Some(UptimeMs(5_001)));
        assert_eq!(count_due(&mut timers, 5_050), 50);
    }
}
