//! When a voter of the metadata quorum starts an election, and when it rejects one.
//!
//! Only the shortest [vote lease](vote_lease_ms) is a promise on which the controller relies. All
//! that is added to it here delays elections, so no two voters have to agree on it.

use walrus_types::UptimeMs;

use super::{Delays, PATIENCE_MAX_MS};

/// The smallest value of `failover.election-timeout-ms`.
pub const ELECTION_TIMEOUT_MIN_MS: u64 = 300;

/// A voter grants no vote for at least this time after it heard from the leader, except when the
/// leader hands over. So no other leader can be elected for this time after a majority heard from
/// the current one.
#[must_use]
pub const fn vote_lease_ms(election_timeout_ms: u64) -> u64 {
    election_timeout_ms * 3 / 2
}

/// A random number below [`Chance::END`], so that voters start their elections at different times.
#[derive(Debug, Clone, Copy)]
pub struct Chance(pub u64);

impl Chance {
    pub const END: u64 = 1_000;

    /// A time between zero and half of `timeout_ms`.
    const fn spread_ms(self, timeout_ms: u64) -> u64 {
        timeout_ms * self.0 / Self::END / 2
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The voter may have heard from a leader just before its start.
    Restarted,
    Following,
    /// The process of the leader has ended, so its silence is no delay.
    Orphaned,
    /// This many elections in a row have failed before the present one.
    Electing {
        failures: u32,
    },
}

/// The timer of one voter.
#[derive(Debug, Clone)]
pub struct ElectionTimer {
    timeout_ms: u64,
    delays: Delays,
    phase: Phase,
    /// The last message of the leader, or the last step of the election.
    since: UptimeMs,
}

impl ElectionTimer {
    #[must_use]
    pub const fn start(timeout_ms: u64, has_voted: bool, now: UptimeMs) -> Self {
        let phase = if has_voted { Phase::Restarted } else { Phase::Electing { failures: 0 } };
        Self { timeout_ms, delays: Delays::none(), phase, since: now }
    }

    /// A message of the leader has arrived. The time since its last one is a delay, but the time
    /// between two leaders is none.
    pub fn leader_heard(&mut self, is_same_leader: bool, now: UptimeMs) {
        if is_same_leader && self.phase == Phase::Following {
            self.delayed(now.since(self.since), now);
        }
        self.phase = Phase::Following;
        self.since = self.since.max(now);
    }

    pub fn leader_gone(&mut self) {
        if self.phase == Phase::Following {
            self.phase = Phase::Orphaned;
        }
    }

    /// This voter has given its vote, to itself or to another one.
    pub fn voted(&mut self, now: UptimeMs) {
        let failures = match self.phase {
            Phase::Electing { failures } => failures.saturating_add(1),
            Phase::Restarted | Phase::Following | Phase::Orphaned => 0,
        };
        self.phase = Phase::Electing { failures };
        self.since = self.since.max(now);
    }

    /// This voter was the leader until now.
    pub fn deposed(&mut self, now: UptimeMs) {
        if let Phase::Electing { failures } = &mut self.phase {
            *failures = 0;
            self.since = self.since.max(now);
        }
    }

    /// A round trip, a flush or this process itself has taken `delay_ms`.
    pub fn delayed(&mut self, delay_ms: u64, now: UptimeMs) {
        self.delays.note(delay_ms, now);
    }

    /// For how long after its last contact a leader counts as alive.
    #[must_use]
    pub fn patience_ms(&self, now: UptimeMs) -> u64 {
        self.delays.patience_ms(vote_lease_ms(self.timeout_ms), now)
    }

    /// The time after `since` in which this voter supports no new election.
    fn quiet_ms(&self, now: UptimeMs) -> u64 {
        match self.phase {
            Phase::Restarted | Phase::Orphaned => vote_lease_ms(self.timeout_ms),
            Phase::Following => self.patience_ms(now),
            Phase::Electing { failures } => {
                let doubled = self.timeout_ms.saturating_mul(2_u64.saturating_pow(failures));
                // An election takes a round trip and up to three flushes.
                let measured = 4 * self.delays.longest_ms(now);
                doubled.max(measured).min(PATIENCE_MAX_MS)
            }
        }
    }

    /// Whether this voter has to reject a candidate, because the leader may be alive.
    #[must_use]
    pub fn rejects_votes(&self, now: UptimeMs) -> bool {
        !matches!(self.phase, Phase::Electing { .. }) && self.rejects_pre_votes(now)
    }

    /// Whether it advises against an election: also while the last one may still succeed.
    #[must_use]
    pub fn rejects_pre_votes(&self, now: UptimeMs) -> bool {
        now.since(self.since) < self.quiet_ms(now)
    }

    /// When this voter asks the others for an election, unless a leader's message arrives first.
    #[must_use]
    pub fn due(&self, chance: Chance, now: UptimeMs) -> UptimeMs {
        let quiet_ms = self.quiet_ms(now);
        let more_ms = match self.phase {
            Phase::Restarted => chance.spread_ms(self.timeout_ms),
            Phase::Following | Phase::Orphaned => self.pause_ms(chance),
            Phase::Electing { .. } => chance.spread_ms(quiet_ms),
        };
        UptimeMs(self.since.0 + quiet_ms + more_ms)
    }

    /// The pause before a voter that has not agreed to an election is asked again.
    #[must_use]
    pub const fn pause_ms(&self, chance: Chance) -> u64 {
        self.timeout_ms + chance.spread_ms(self.timeout_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: Chance = Chance(0);
    const LAST: Chance = Chance(Chance::END);

    /// A voter that has heard from its leader at these times.
    fn following(times: &[u64]) -> ElectionTimer {
        let mut timer = ElectionTimer::start(300, true, UptimeMs(0));
        for at in times {
            timer.leader_heard(true, UptimeMs(*at));
        }
        timer
    }

    #[track_caller]
    fn rejects_votes_until(timer: &ElectionTimer, end: u64) {
        assert!(timer.rejects_votes(UptimeMs(end - 1)), "{timer:?}");
        assert!(!timer.rejects_votes(UptimeMs(end)), "{timer:?}");
    }

    #[test]
    fn a_voter_keeps_its_promise_to_the_leader_also_over_a_restart() {
        rejects_votes_until(&following(&[]), 450);
        let timer = following(&[900, 1_000]);
        rejects_votes_until(&timer, 1_450);
        assert_eq!(timer.due(FIRST, UptimeMs(1_000)), UptimeMs(1_750));
        assert_eq!(timer.due(LAST, UptimeMs(1_000)), UptimeMs(1_900));
        assert!(!ElectionTimer::start(300, false, UptimeMs(0)).rejects_votes(UptimeMs(0)));
    }

    #[test]
    fn a_slow_leader_gets_more_time_unless_its_process_has_ended() {
        let mut timer = following(&[1_000, 2_000, 3_000]);
        rejects_votes_until(&timer, 5_000);
        timer.leader_gone();
        rejects_votes_until(&timer, 3_450);
    }

    #[test]
    fn the_time_without_a_leader_is_no_delay() {
        let mut timer = following(&[1_000]);
        timer.leader_heard(false, UptimeMs(3_000));
        rejects_votes_until(&timer, 3_450);
    }

    #[test]
    fn each_failed_election_doubles_the_next_until_a_leader_is_heard() {
        let mut timer = following(&[]);
        let now = UptimeMs(1_000);
        for expected in [300, 600, 1_200, 2_400, 4_800, 9_600, PATIENCE_MAX_MS, PATIENCE_MAX_MS] {
            timer.voted(now);
            assert_eq!(timer.due(FIRST, now).since(now), expected);
        }
        timer.leader_heard(false, now);
        timer.voted(now);
        assert_eq!(timer.due(FIRST, now).since(now), 300);
    }

    #[test]
    fn an_election_gets_the_time_that_flushes_and_round_trips_need() {
        let mut timer = following(&[]);
        timer.delayed(250, UptimeMs(1_000));
        timer.voted(UptimeMs(1_000));
        assert!(timer.rejects_pre_votes(UptimeMs(1_999)) && !timer.rejects_votes(UptimeMs(1_001)));
        assert_eq!(timer.due(FIRST, UptimeMs(1_000)), UptimeMs(2_000));
    }
}
