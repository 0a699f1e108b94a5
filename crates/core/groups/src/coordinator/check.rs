//! Asserts the invariants of a coordinator.

use std::collections::BTreeSet;

use super::Coordinator;

impl Coordinator {
    /// Asserts all invariants of the coordinator and of its groups. This is for simulations: an event
    /// checks only its own group, and in release builds only what is cheap.
    ///
    /// # Panics
    /// When one is broken.
    pub fn check(&self) {
        let mut positions = 0;
        let mut timers = BTreeSet::new();
        for (id, group) in &self.groups {
            group.check();
            positions += group.positions();
            if let Some(timer) = group.timer {
                timers.insert((timer, id.clone()));
            }
        }
        assert!(positions == self.offsets, "{positions} positions are counted as {}", self.offsets);
        assert!(timers == self.timers, "the timers are {:?}, not {timers:?}", self.timers);
    }
}

#[cfg(test)]
mod tests {
    use walrus_types::{TimestampMs, UptimeMs};

    use super::*;
    use crate::{
        At, GroupLimits, Loader,
        group::{Group, Phase},
        records::{Record, TypedRecord},
        tests::assert_caught,
    };

    /// It has the share group `g`, whose member has a session.
    fn sound() -> Coordinator {
        let record = TypedRecord::Sharer("a".into(), Some(Box::default()));
        let mut loader = Loader::default();
        loader.replay(Record::Typed { group: "g".into(), record });
        let at = At { now: UptimeMs(0), wall: TimestampMs(0) };
        loader.finish(GroupLimits::default(), at, &mut Vec::new())
    }

    fn group(coordinator: &mut Coordinator) -> &mut Group {
        coordinator.groups.get_mut("g").unwrap()
    }

    #[test]
    fn the_check_catches_a_wrong_total_a_lost_timer_and_a_broken_group() {
        const STABLE: Phase = Phase::Stable { until: UptimeMs(0) };
        assert_caught(
            sound,
            Coordinator::check,
            &[
                (|coordinator| coordinator.offsets = 1, "0 positions are counted as 1"),
                (|coordinator| coordinator.timers.clear(), "the timers are"),
                (|coordinator| group(coordinator).phase = STABLE, "has no protocol"),
            ],
        );
    }
}
