//! Measures what clients use on one node.
//!
//! Each meter is the time at which its use so far is paid for at the quota's rate. A client waits
//! until then. Time without use is saved up to a limit, so that a short burst does not wait. A
//! debt has a limit too, so that a large burst does not stop a client for minutes.

use std::{collections::BTreeMap, time::Duration};

use walrus_types::UptimeMs;

use crate::table::{Applied, Entity, Kind, Rate};

/// Meters of one node. At the limit, clients without one share a single meter of each kind.
pub const METERS_MAX: usize = 100_000;
/// The greatest debt. What a client has used beyond it is forgotten, as in Kafka after its windows.
const DEBT_MS_MAX: f64 = 15_000.0;
/// Beyond this debt the next request would be forgotten in part.
const OVERDRAWN_MS: f64 = DEBT_MS_MAX - 1_000.0;
/// The longest pause for `request_percentage`: one of Kafka's windows. One slow request must not
/// make a consumer miss its heartbeats.
const REQUESTS_WAIT_MS_MAX: f64 = 1_000.0;

#[derive(Debug, Clone, Copy)]
struct Meter {
    rate: Rate,
    paid_at_ms: f64,
}

#[derive(Debug, Default)]
pub struct Meters {
    meters: BTreeMap<(Kind, Entity), Meter>,
    swept_at: UptimeMs,
}

/// How much unused time is saved. Topics are created in bursts, which Kafka allows too.
const fn saved_ms(kind: Kind) -> f64 {
    if matches!(kind, Kind::Mutations) { 11_000.0 } else { 1_000.0 }
}

impl Meters {
    /// Counts `amount` in the unit of the quota times seconds, and returns how long the client has
    /// to wait. With 0 it only asks.
    pub fn charge(&mut self, applied: Applied, amount: f64, now: UptimeMs) -> Duration {
        let Applied { kind, rate, shared_by } = applied;
        let now_ms = now.0 as f64;
        if now.since(self.swept_at) >= 1_000 {
            self.swept_at = now;
            self.meters.retain(|(kind, _), meter| meter.paid_at_ms > now_ms - saved_ms(*kind));
        }
        let mut key = (kind, shared_by);
        if self.meters.len() >= METERS_MAX && !self.meters.contains_key(&key) {
            key.1 = Entity::default();
        }
        let earliest = now_ms - saved_ms(kind);
        let meter = self.meters.entry(key).or_insert(Meter { rate, paid_at_ms: earliest });
        // A new rate also applies to what is not paid for yet.
        if meter.rate != rate && meter.paid_at_ms > now_ms {
            meter.paid_at_ms = now_ms + (meter.paid_at_ms - now_ms) * meter.rate.get() / rate.get();
        }
        let paid_at_ms = meter.paid_at_ms.max(earliest) + amount * 1_000.0 / rate.get();
        *meter = Meter { rate, paid_at_ms: paid_at_ms.min(now_ms + DEBT_MS_MAX) };
        let wait_ms_max = if kind == Kind::Requests { REQUESTS_WAIT_MS_MAX } else { DEBT_MS_MAX };
        let wait_ms = (meter.paid_at_ms - now_ms).clamp(0.0, wait_ms_max);
        Duration::try_from_secs_f64(wait_ms / 1_000.0).unwrap_or_default()
    }

    /// Whether the client owes more than the pause of one connection pays off. Its further
    /// connections then have to wait too, or they would get past the quota together.
    #[must_use]
    pub fn is_overdrawn(&self, applied: &Applied, now: UptimeMs) -> bool {
        let Some(meter) = self.meters.get(&(applied.kind, applied.shared_by.clone())) else {
            return false;
        };
        let debt_ms = meter.paid_at_ms - now.0 as f64;
        let is_timed = applied.kind == Kind::Requests;
        let debt_ms_max = if is_timed { REQUESTS_WAIT_MS_MAX } else { OVERDRAWN_MS };
        meter.rate == applied.rate && debt_ms > debt_ms_max
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table::Name;

    fn of(user: &str, rate: f64) -> Applied {
        let shared_by = Entity { user: Some(Name::Named(user.into())), ..Entity::default() };
        Applied { kind: Kind::Produce, rate: rate.into(), shared_by }
    }

    #[test]
    fn a_client_waits_for_what_exceeds_its_rate_and_a_second_of_savings() {
        let mut meters = Meters::default();
        for (at_ms, user, rate, bytes, expected_ms) in [
            (5_000, "a", 100.0, 100.0, 0),
            (5_000, "a", 100.0, 50.0, 500),
            (5_000, "b", 100.0, 50.0, 0),
            (5_250, "a", 100.0, 0.0, 250),
            (60_000, "a", 100.0, 1_100.0, 10_000),
            // A higher quota shortens the wait.
            (60_000, "a", 1_000.0, 0.0, 1_000),
        ] {
            let wait = meters.charge(of(user, rate), bytes, UptimeMs(at_ms));
            assert_eq!(wait.as_millis(), expected_ms, "{user} at {at_ms}");
        }
    }

    #[test]
    fn a_debt_that_one_pause_does_not_pay_off_stops_all_connections() {
        let quota = Applied { kind: Kind::Requests, ..of("a", 10.0) };
        let mut meters = Meters::default();
        meters.charge(quota.clone(), 40.0, UptimeMs(5_000));
        assert!(meters.is_overdrawn(&quota, UptimeMs(6_999)));
        assert!(!meters.is_overdrawn(&quota, UptimeMs(7_000)));
        assert!(!meters.is_overdrawn(&of("b", 10.0), UptimeMs(5_000)));
    }

    #[test]
    fn a_debt_lasts_fifteen_seconds_at_most_and_a_pause_for_requests_one() {
        for (kind, first_ms) in [
            (Kind::Produce, 15_000),
            (Kind::Fetch, 15_000),
            (Kind::Mutations, 15_000),
            (Kind::Requests, 1_000),
        ] {
            let mut meters = Meters::default();
            for (at_ms, rate, amount, expected_ms) in [
                (20_000, 100.0, 1e6, first_ms),
                (20_000, 100.0, 1e6, first_ms),
                // A lower quota does not lengthen it.
                (20_000, 1.0, 0.0, first_ms),
                (34_500, 1.0, 0.0, 500),
                (35_000, 1.0, 0.0, 0),
            ] {
                let wait =
                    meters.charge(Applied { kind, ..of("a", rate) }, amount, UptimeMs(at_ms));
                assert_eq!(wait.as_millis(), expected_ms, "{kind:?} at {at_ms}");
            }
        }
    }

    #[test]
    fn new_names_beyond_the_limit_share_a_meter_until_others_are_idle() {
        let mut meters = Meters::default();
        for user in 0..METERS_MAX + 10 {
            meters.charge(of(&user.to_string(), 1.0), 1.0, UptimeMs(5_000));
        }
        assert_eq!(meters.meters.len(), METERS_MAX + 1);
        meters.charge(of("later", 1.0), 1.0, UptimeMs(60_000));
        assert_eq!(meters.meters.len(), 1);
    }
}
