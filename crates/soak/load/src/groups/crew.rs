//! Runs the members of many groups, and counts their heartbeats.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{MissedTickBehavior, interval_at, sleep};

use super::link::Finder;
use super::member::{Beat, Member};
use super::{Reasons, count};
use crate::pace::nanos;

/// Most members that join at once. A coordinator may delay each of them for seconds, to wait for
/// more members of the group.
const JOINING_MAX: usize = 900;
/// The run fails if groups are incomplete after this time.
const SETTLED_MAX: Duration = Duration::from_secs(180);
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// The counts of one member.
#[derive(Debug, Clone, Default)]
pub(super) struct MemberCounts {
    pub(super) generation: i32,
    /// Number of members of the generation, if this one is the group leader.
    pub(super) led: Option<usize>,
    /// How often it joined.
    pub(super) joined: u64,
    /// Successful heartbeats.
    pub(super) kept: u64,
    /// When each of them was sent and answered, in µs. Filled only with
    /// [`CrewSettings::records_times`].
    pub(super) kept_us: Vec<(u64, u64)>,
    pub(super) missed: Reasons,
}

/// The settings of the members.
#[derive(Debug, Clone)]
pub(super) struct CrewSettings {
    pub(super) bootstrap: String,
    pub(super) groups: Vec<String>,
    pub(super) members: usize,
    pub(super) every: Duration,
    pub(super) session_timeout_ms: i32,
    /// Whether to record the times of all heartbeats.
    pub(super) records_times: bool,
}

/// All members. Dropping this ends them without leaving their groups.
pub(super) struct Crew {
    counts: Arc<Vec<Mutex<MemberCounts>>>,
    members: usize,
    tasks: JoinSet<Result<()>>,
}

fn lock(counts: &Mutex<MemberCounts>) -> MutexGuard<'_, MemberCounts> {
    counts.lock().expect("nothing panics with the counts in hand")
}

impl Crew {
    pub(super) fn start(settings: &CrewSettings, start: Instant) -> Self {
        let all = settings.groups.len() * settings.members;
        let counts: Vec<_> = (0..all).map(|_| Mutex::default()).collect();
        let counts = Arc::new(counts);
        let joining = Arc::new(Semaphore::new(JOINING_MAX));
        let mut tasks = JoinSet::new();
        for number in 0..all {
            let group = &settings.groups[number / settings.members];
            let finder = Finder::new(&settings.bootstrap, number);
            let mut member = Member::new(finder, group, settings.session_timeout_ms);
            let counts = Arc::clone(&counts);
            let joining = Arc::clone(&joining);
            let settings = settings.clone();
            // Spread the heartbeats of all members evenly over the interval.
            let phase = settings.every * u32::try_from(number).unwrap_or(0)
                / u32::try_from(all).unwrap_or(u32::MAX);
            tasks.spawn(async move {
                let turn = joining.acquire().await;
                join(&mut member, &counts[number]).await?;
                drop(turn);
                send_heartbeats(&mut member, &counts[number], &settings, start, phase).await
            });
        }
        Self { counts, members: settings.members, tasks }
    }

    /// Waits until every group is in one generation that has all its members.
    pub(super) async fn settle(&mut self) -> Result<()> {
        let until = Instant::now() + SETTLED_MAX;
        loop {
            self.check()?;
            let counts = self.counts();
            let settled = counts.chunks(self.members).filter(|group| is_settled(group)).count();
            if settled * self.members == counts.len() {
                return Ok(());
            }
            if Instant::now() > until {
                bail!(
                    "only {settled} of {} groups were complete after {SETTLED_MAX:?}",
                    counts.len() / self.members
                );
            }
            sleep(LOOK_EVERY).await;
        }
    }

    /// Fails if a member has ended. Its counts would stand still, as if it had had no error.
    pub(super) fn check(&mut self) -> Result<()> {
        let Some(ended) = self.tasks.try_join_next() else { return Ok(()) };
        ended??;
        bail!("a member ended unexpectedly")
    }

    /// The current counts of all members.
    pub(super) fn counts(&self) -> Vec<MemberCounts> {
        self.counts.iter().map(|counts| lock(counts).clone()).collect()
    }
}

fn is_settled(group: &[MemberCounts]) -> bool {
    let generation = group[0].generation;
    generation > 0
        && group.iter().all(|counts| counts.generation == generation)
        && group.iter().any(|counts| counts.led == Some(group.len()))
}

async fn join(member: &mut Member, counts: &Mutex<MemberCounts>) -> Result<()> {
    member.join().await?;
    let mut counts = lock(counts);
    counts.joined += 1;
    counts.generation = member.generation;
    counts.led = member.led;
    Ok(())
}

async fn send_heartbeats(
    member: &mut Member,
    counts: &Mutex<MemberCounts>,
    settings: &CrewSettings,
    start: Instant,
    phase: Duration,
) -> Result<()> {
    let since = nanos(start.elapsed()) % nanos(settings.every);
    let wait = (nanos(phase) + nanos(settings.every) - since) % nanos(settings.every);
    let first = tokio::time::Instant::now() + Duration::from_nanos(wait);
    let mut ticks = interval_at(first, settings.every);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        let sent_us = nanos(start.elapsed()) / 1000;
        let beat = member.beat().await;
        let now_us = nanos(start.elapsed()) / 1000;
        match beat {
            Beat::Kept => {
                let mut counts = lock(counts);
                counts.kept += 1;
                if settings.records_times {
                    counts.kept_us.push((sent_us, now_us));
                }
            }
            Beat::Missed(why) => count(&mut lock(counts).missed, why),
            Beat::Rejoin(why) => {
                count(&mut lock(counts).missed, why);
                join(member, counts).await?;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_that_has_failed_fails_the_run() -> Result<()> {
        tokio::runtime::Builder::new_current_thread().build()?.block_on(async {
            let mut crew = Crew { counts: Arc::default(), members: 1, tasks: JoinSet::new() };
            crew.tasks.spawn(std::future::pending());
            assert!(crew.check().is_ok());
            let member = crew.tasks.spawn(async { bail!("cannot join") });
            while !member.is_finished() {
                tokio::task::yield_now().await;
            }
            assert_eq!(crew.check().map_err(|why| why.to_string()), Err("cannot join".to_owned()));
        });
        Ok(())
    }

    #[test]
    fn a_rebalance_ends_when_all_members_share_a_generation() {
        let counts = |generation, led| MemberCounts { generation, led, ..MemberCounts::default() };
        let cases = [
            ([counts(2, Some(3)), counts(2, None), counts(2, None)], true),
            ([counts(2, Some(2)), counts(2, None), counts(2, None)], false),
            ([counts(2, Some(3)), counts(1, None), counts(2, None)], false),
            ([counts(0, None), counts(0, None), counts(0, None)], false),
        ];
        for (group, settled) in cases {
            assert_eq!(is_settled(&group), settled, "{group:?}");
        }
    }
}
