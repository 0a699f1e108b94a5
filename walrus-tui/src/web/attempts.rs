//! Limits failed logins. No I/O.

use std::{
    collections::VecDeque,
    net::IpAddr,
    time::{Duration, Instant},
};

/// Within this time, the failed logins of a user from one address, those from one address, and
/// all together are limited.
const ATTEMPTS_SPAN: Duration = Duration::from_secs(60);
const ATTEMPTS_PER_USER_MAX: usize = 5;
const ATTEMPTS_PER_ADDRESS_MAX: usize = 20;
const ATTEMPTS_MAX: usize = 1_000;

/// The logins that have failed recently or are being checked, oldest first.
#[derive(Debug, Default)]
pub(super) struct Attempts(VecDeque<(Instant, IpAddr, String)>);

impl Attempts {
    /// Counts an attempt before it is checked, so that many at once do not pass the limit together.
    pub(super) fn admit(&mut self, now: Instant, from: IpAddr, user: &str) -> bool {
        self.0.retain(|(at, ..)| now.duration_since(*at) < ATTEMPTS_SPAN);
        let of_address = || self.0.iter().filter(|(_, address, _)| *address == from);
        let is_admitted = self.0.len() < ATTEMPTS_MAX
            && of_address().count() < ATTEMPTS_PER_ADDRESS_MAX
            && of_address().filter(|(.., name)| name == user).count() < ATTEMPTS_PER_USER_MAX;
        if is_admitted {
            self.0.push_back((now, from, user.to_owned()));
        }
        is_admitted
    }

    /// An attempt that the cluster has not checked says nothing about the password.
    pub(super) fn take_back(&mut self, from: IpAddr, user: &str) {
        if let Some(at) =
            self.0.iter().rposition(|(_, address, name)| (*address, name.as_str()) == (from, user))
        {
            self.0.remove(at);
        }
    }

    pub(super) fn succeeded(&mut self, from: IpAddr, user: &str) {
        self.0.retain(|(_, address, name)| (*address, name.as_str()) != (from, user));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_logins_are_limited_for_a_minute_and_do_not_lock_out_other_addresses() {
        let began = Instant::now();
        let [guesser, owner] = [[10, 0, 0, 1], [10, 0, 0, 2]].map(IpAddr::from);
        let mut attempts = Attempts::default();
        let mut admitted = |from, user: &dyn Fn(usize) -> String, after| {
            (0..50).filter(|number| attempts.admit(began + after, from, &user(*number))).count()
        };
        let alice = |_| "alice".to_owned();
        assert_eq!(admitted(guesser, &alice, Duration::ZERO), 5);
        assert_eq!(admitted(guesser, &|number| number.to_string(), Duration::ZERO), 15);
        assert_eq!(admitted(owner, &alice, Duration::ZERO), 5);
        assert_eq!(admitted(guesser, &alice, ATTEMPTS_SPAN), 5);
    }
}
