//! Slows down the guessing of passwords on the admin port and the registry port.
//!
//! No login is rejected for this. So somebody who guesses from the same address can delay a user,
//! but cannot lock that user out.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    time::{Duration, Instant},
};

/// The failures in a row after which a user at one address gets one attempt in [`ATTEMPT_EVERY`].
const FREE_FAILURES: u32 = 5;
const ATTEMPT_EVERY: Duration = Duration::from_secs(1);
/// Failures are forgotten after this time without an attempt.
const REMEMBERED: Duration = Duration::from_secs(60);
/// Beyond this number, further users at an address count as one.
const ENTRIES_MAX: usize = 4_096;
const NAME_CHARS_MAX: usize = 64;

#[derive(Debug, Default)]
pub(super) struct Attempts(BTreeMap<(IpAddr, String), Failures>);

#[derive(Debug)]
struct Failures {
    count: u32,
    /// When the last attempt was checked, or will be.
    last_turn: Instant,
}

impl Attempts {
    fn key(&self, address: IpAddr, user: &str) -> (IpAddr, String) {
        let own = (address, user.chars().take(NAME_CHARS_MAX).collect());
        let has_room = self.0.len() < ENTRIES_MAX || self.0.contains_key(&own);
        if has_room { own } else { (address, String::new()) }
    }

    /// How long this attempt has to wait before its password is checked.
    pub(super) fn take_turn(&mut self, address: IpAddr, user: &str, now: Instant) -> Duration {
        self.0.retain(|_, failures| now.duration_since(failures.last_turn) < REMEMBERED);
        let key = self.key(address, user);
        let Some(failures) = self.0.get_mut(&key) else { return Duration::ZERO };
        let pause = if failures.count < FREE_FAILURES { Duration::ZERO } else { ATTEMPT_EVERY };
        failures.last_turn = now.max(failures.last_turn + pause);
        failures.last_turn.duration_since(now)
    }

    pub(super) fn failed(&mut self, address: IpAddr, user: &str, now: Instant) {
        let key = self.key(address, user);
        if self.0.len() < 2 * ENTRIES_MAX || self.0.contains_key(&key) {
            let failures = self.0.entry(key).or_insert(Failures { count: 0, last_turn: now });
            failures.count = failures.count.saturating_add(1);
        }
    }

    pub(super) fn succeeded(&mut self, address: IpAddr, user: &str) {
        let key = self.key(address, user);
        self.0.remove(&key);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn after_five_failures_a_user_at_one_address_gets_one_attempt_a_second() {
        let [here, there] = [1, 2].map(|last| IpAddr::from([192, 0, 2, last]));
        let now = Instant::now();
        let mut attempts = Attempts::default();
        let mut waits = Vec::new();
        for _ in 0..7 {
            waits.push(attempts.take_turn(here, "ann", now).as_secs());
            attempts.failed(here, "ann", now);
        }
        assert_eq!(waits, [0, 0, 0, 0, 0, 1, 2]);
        assert_eq!(attempts.take_turn(there, "ann", now), Duration::ZERO);
        assert_eq!(attempts.take_turn(here, "bob", now), Duration::ZERO);
        attempts.succeeded(here, "ann");
        assert_eq!(attempts.take_turn(here, "ann", now), Duration::ZERO);
    }
}
