//! Which entries of the ledger of rejections are trouble, and their sentences.

use std::{cmp::Reverse, collections::BTreeMap};

use walrus_admin_api::{
    finding::{Finding, FindingCode, Object, count, lasting, time_of_day, warning},
    rejection::{Caller, Class, Rejection, Resource, Streak},
};
use walrus_types::TimestampMs;

/// A fault is trouble after this number of rejections within at least this time. A typing error of
/// an operator, or a topic that is created a moment after its first use, stays below that.
const COUNT_MIN: u64 = 3;
const FAULT_MS_MIN: u64 = 10_000;
/// No failover and no rebalance takes this long.
const TRANSIENT_MS_MIN: u64 = 30_000;
/// The shortest time without a rejection after which a problem counts as over.
const QUIET_MS_MIN: u64 = 15_000;
/// The most clients that a finding lists as concerned.
const CONCERNED_MAX: usize = 10;

/// The rejections with one reason, resource and user. Their clients may differ, because a producer
/// or consumer that crashes often restarts with another client id and another address.
#[derive(Debug)]
pub struct Problem<'a> {
    /// Never empty. The latest comes first.
    entries: Vec<&'a Rejection>,
}

/// Groups the rejections that are not routine. The problem that has lasted longest comes first.
pub fn problems(all: &[Rejection]) -> Vec<Problem<'_>> {
    let mut grouped = BTreeMap::<_, Vec<&Rejection>>::new();
    for rejection in all.iter().filter(|rejection| rejection.class != Class::Routine) {
        let user = rejection.caller.as_ref().map(|caller| &caller.user);
        // A failover hits readers and writers with the same error, and each needs its own verb.
        let request = (rejection.class == Class::Transient).then_some(&rejection.request);
        grouped
            .entry((&rejection.reason, &rejection.resource, user, request))
            .or_default()
            .push(rejection);
    }
    let mut problems = Vec::new();
    for mut entries in grouped.into_values() {
        entries.sort_by_key(|entry| entry.streak.last_ms);
        // Entries that ended long before the latest one belong to an earlier problem.
        let related_ms = entries[0].streak.last_ms + entries[0].class.pause_ms_max();
        entries.retain(|entry| entry.streak.last_ms <= related_ms);
        problems.push(Problem { entries });
    }
    problems.sort_by_cached_key(|problem| Reverse(span_ms(problem.streak())));
    problems
}

impl<'a> Problem<'a> {
    pub fn latest(&self) -> &'a Rejection {
        self.entries[0]
    }

    /// The streaks of all its clients together.
    pub fn streak(&self) -> Streak {
        let streaks = || self.entries.iter().map(|entry| entry.streak);
        Streak {
            count: streaks().map(|streak| streak.count).sum(),
            first_ms: streaks().map(|streak| streak.first_ms).max().unwrap_or(0),
            last_ms: self.latest().streak.last_ms,
        }
    }

    pub fn began_at(&self) -> TimestampMs {
        TimestampMs(self.latest().last_at_ms.0.saturating_sub_unsigned(span_ms(self.streak())))
    }

    /// Whether it is trouble.
    pub fn persists(&self) -> bool {
        match self.latest().class {
            Class::Routine => false,
            // Only one client that fails all the time counts, and not several that fail briefly.
            Class::Transient => self.entries.iter().any(|entry| {
                entry.caller.is_some()
                    && span_ms(entry.streak) >= TRANSIENT_MS_MIN
                    && entry.streak.last_ms <= Class::Transient.pause_ms_max()
            }),
            Class::Fault => self.repeats() && span_ms(self.streak()) >= FAULT_MS_MIN,
        }
    }

    /// Whether a fault has happened several times, and its next time is not overdue.
    pub fn repeats(&self) -> bool {
        let streak = self.streak();
        if self.latest().class != Class::Fault || streak.count < COUNT_MIN {
            return false;
        }
        let mean_pause_ms = span_ms(streak) / (streak.count - 1);
        streak.last_ms <= (3 * mean_pause_ms).clamp(QUIET_MS_MIN, Class::Fault.pause_ms_max())
    }

    /// `uploader at 10.0.0.7 cannot write to topic images`, because `the batch has …`.
    pub fn finding(&self) -> Finding {
        let Rejection { caller, action, resource, reason, why, next, .. } = self.latest();
        let streak = self.streak();
        let when = if streak.count == 1 {
            format!("once, {} ago", lasting(streak.last_ms))
        } else if streak.last_ms > QUIET_MS_MIN {
            format!("{} times, last {} ago", streak.count, lasting(streak.last_ms))
        } else {
            format!("{} times since {}", streak.count, time_of_day(self.began_at()))
        };
        // Every leader change causes transient errors, and the next attempt usually succeeds.
        let cannot = if self.latest().class == Class::Transient && !self.persists() {
            "got a temporary error when trying to"
        } else if streak.last_ms > QUIET_MS_MIN {
            "could not"
        } else {
            "cannot"
        };
        let message = format!("{} {cannot} {action} ({reason}, {when})", self.who());

        let user = caller.as_ref().and_then(|caller| caller.user.clone());
        let parts = [user, resource.as_ref().map(Resource::to_string), Some(reason.clone())];
        let subject = parts.into_iter().flatten().collect::<Vec<_>>().join(": ");

        let mut objects: Vec<Object> = Vec::new();
        for object in self.callers().iter().take(CONCERNED_MAX).map(|caller| caller.object()) {
            if !objects.contains(&object) {
                objects.push(object);
            }
        }
        objects.extend(resource.as_ref().and_then(Resource::object));
        let mut objects = objects.into_iter();
        Finding {
            why: Some(why.clone()),
            next: next.clone(),
            object: objects.next(),
            concerns: objects.collect(),
            ..warning(FindingCode::ClientRejected, subject, message)
        }
    }

    /// Each caller once, the one with the most rejections first.
    fn callers(&self) -> Vec<&'a Caller> {
        let mut counts = BTreeMap::<&Caller, u64>::new();
        for entry in &self.entries {
            if let Some(caller) = &entry.caller {
                *counts.entry(caller).or_default() += entry.streak.count;
            }
        }
        let mut callers: Vec<_> = counts.into_iter().collect();
        callers.sort_by_key(|(_, count)| Reverse(*count));
        callers.into_iter().map(|(caller, _)| caller).collect()
    }

    fn who(&self) -> String {
        match self.callers()[..] {
            [] => "more clients than the ledger can list".to_owned(),
            [only] => only.to_string(),
            [first, second] => format!("{first} and {second}"),
            [first, ref others @ ..] => {
                format!("{first} and {}", count(others.len(), "other client"))
            }
        }
    }
}

/// The time from the first rejection of a streak to its last.
const fn span_ms(streak: Streak) -> u64 {
    streak.first_ms.saturating_sub(streak.last_ms)
}

#[cfg(test)]
pub(crate) mod tests {
    use walrus_admin_api::{finding::ObjectKind, rejection::ResourceKind};
    use walrus_types::NodeId;

    use super::*;

    /// `count` rejections of a producer, from `first_s` to `last_s` seconds ago.
    pub(crate) fn rejection(
        client: &str,
        class: Class,
        [count, first_s, last_s]: [u64; 3],
    ) -> Rejection {
        Rejection {
            node: NodeId(1),
            caller: Some(Caller {
                client: Some(client.to_owned()),
                user: None,
                readable_name: None,
                address: "10.0.0.7".to_owned(),
            }),
            request: "Produce".to_owned(),
            action: "write to topic images".to_owned(),
            resource: Some(ResourceKind::Topic.named("images")),
            reason: "MessageTooLarge".to_owned(),
            class,
            why: "the batch has 2000 bytes".to_owned(),
            next: Some("send smaller records".to_owned()),
            decided_by: Vec::new(),
            count,
            first_at_ms: TimestampMs(0),
            last_at_ms: TimestampMs(60_000),
            streak: Streak { count, first_ms: first_s * 1_000, last_ms: last_s * 1_000 },
        }
    }

    fn is_trouble(class: Class, streak: [u64; 3]) -> bool {
        problems(&[rejection("uploader", class, streak)]).iter().any(Problem::persists)
    }

    #[test]
    fn a_fault_is_trouble_when_it_repeats_for_ten_seconds_and_until_the_next_is_overdue() {
        assert!(is_trouble(Class::Fault, [3, 11, 1]));
        assert!(!is_trouble(Class::Fault, [2, 11, 1]), "an operator has tried twice");
        assert!(!is_trouble(Class::Fault, [500, 9, 1]), "it has just begun");
        assert!(!is_trouble(Class::Fault, [500, 60, 16]), "it is over");
        assert!(is_trouble(Class::Fault, [3, 170, 50]), "a job fails once a minute");
    }

    #[test]
    fn the_errors_of_a_failover_or_a_rebalance_are_no_trouble() {
        assert!(!is_trouble(Class::Transient, [500, 20, 0]));
        assert!(is_trouble(Class::Transient, [500, 31, 0]), "this is no failover any more");
        assert!(!is_trouble(Class::Routine, [500, 600, 0]));
    }

    #[test]
    fn a_transient_error_is_called_temporary_until_it_persists() {
        for (streak, expected) in [
            ([2, 1, 0], "got a temporary error when trying to write to topic images"),
            ([500, 31, 0], "cannot write to topic images"),
        ] {
            let all = [rejection("uploader", Class::Transient, streak)];
            let message = problems(&all)[0].finding().message;
            assert!(message.contains(expected), "{message}");
        }
    }

    #[test]
    fn a_program_that_returns_under_new_names_is_one_trouble_with_facts_and_remedy() {
        let runs = [("run-1", [1, 20, 20]), ("run-2", [2, 11, 10]), ("run-3", [1, 0, 0])];
        let all = runs.map(|(client, streak)| rejection(client, Class::Fault, streak));
        let [problem] = &problems(&all)[..] else { panic!("{all:?}") };
        assert!(problem.persists());
        let finding = problem.finding();
        assert_eq!(
            finding.message,
            "run-2 at 10.0.0.7 and 2 other clients cannot write to topic images (MessageTooLarge, 4 \
             times since 00:00:40 UTC)"
        );
        assert_eq!(finding.why.as_deref(), Some("the batch has 2000 bytes"));
        assert_eq!(finding.next.as_deref(), Some("send smaller records"));
        assert!(finding.is_about(&ObjectKind::Topic.named("images")));
        assert!(finding.is_about(&ObjectKind::Client.named("run-3")));
    }
}
