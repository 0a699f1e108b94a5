//! Asserts the invariants of a group, and of what it contains.

use super::{Group, Phase};

impl Group {
    pub(crate) fn check_after_event(&self) {
        if cfg!(debug_assertions) {
            self.check();
        } else {
            self.check_cheaply();
        }
    }

    /// Asserts all invariants.
    pub(crate) fn check(&self) {
        self.check_cheaply();
        let Self { id, phase, members, .. } = self;
        for (instance, member) in &self.instances {
            assert!(members.contains_key(member), "{id}: the instance {instance} has no member");
        }
        for member in &self.unsynced {
            assert!(members.contains_key(member), "{id}: the removed member {member} has to sync");
        }
        let is_completing = matches!(phase, Phase::Completing { .. });
        let has_waiting_sync = members.values().any(|member| member.syncing.is_some());
        assert!(is_completing || !has_waiting_sync, "{id}: a SyncGroup waits in {phase:?}");
        self.offsets.check();
        if let Some(consumers) = &self.consumers {
            consumers.check();
        }
        if let Some(typed) = &self.typed {
            typed.check();
        }
    }

    /// Asserts what needs no pass over members or offsets.
    fn check_cheaply(&self) {
        let Self { id, phase, members, .. } = self;
        if let Some(leader) = &self.leader {
            assert!(members.contains_key(leader), "{id}: the leader {leader} is not a member");
        }
        match phase {
            Phase::Empty | Phase::Dead => {
                assert!(members.is_empty(), "{id}: {phase:?} has members");
            }
            Phase::Completing { .. } | Phase::Stable { .. } => {
                assert!(self.protocol.is_some(), "{id}: {phase:?} has no protocol");
                assert!(self.leader.is_some(), "{id}: {phase:?} has no leader");
            }
            Phase::Preparing { .. } => {}
        }
        if let Some(consumers) = &self.consumers {
            assert!(members.is_empty(), "{id}: the group is classic and of another type");
            consumers.check_cheaply();
        }
        if let Some(typed) = &self.typed {
            assert!(members.is_empty(), "{id}: the group is classic and of another type");
            assert!(self.consumers.is_none(), "{id}: the group has consumers and another type");
            typed.check_cheaply();
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use walrus_types::{TimestampMs, UptimeMs};

    use super::*;
    use crate::{
        Waiter,
        consumer::Consumers,
        offsets::Offsets,
        records::{GroupValue, MemberValue},
        tests::{Damage, assert_caught},
        typed::Typed,
    };

    /// A stable classic group with the member `a`.
    fn classic() -> Group {
        let member = MemberValue {
            member: "a".into(),
            instance: None,
            client_id: String::new(),
            client_host: String::new(),
            rebalance_timeout_ms: 1_000,
            session_timeout_ms: 1_000,
            subscription: Bytes::new(),
            assignment: Bytes::new(),
        };
        let value = GroupValue {
            protocol_type: "connect".into(),
            generation: 1,
            protocol: Some("any".into()),
            leader: Some("a".into()),
            since: TimestampMs(0),
            members: vec![member],
        };
        Group::restored("g", Some(value), Offsets::default(), UptimeMs(0))
    }

    fn share() -> Group {
        Group { typed: Some(Typed::Share(Box::default())), ..Group::new("g", TimestampMs(0)) }
    }

    fn add_consumers(group: &mut Group) {
        group.consumers = Some(Box::new(Consumers::after(0, TimestampMs(0))));
    }

    #[test]
    fn release_builds_catch_a_phase_that_does_not_fit_the_members() {
        assert_caught(
            classic,
            Group::check_cheaply,
            &[
                (|group| group.members.clear(), "is not a member"),
                (|group| group.phase = Phase::Empty, "has members"),
                (|group| group.protocol = None, "has no protocol"),
                (|group| group.leader = None, "has no leader"),
            ],
        );
    }

    #[test]
    fn release_builds_catch_a_group_of_two_types_and_a_broken_roster() {
        assert_caught(
            classic,
            Group::check_cheaply,
            &[
                (add_consumers, "is classic and of another type"),
                (|group| group.typed = share().typed, "is classic and of another type"),
            ],
        );
        assert_caught(
            share,
            Group::check_cheaply,
            &[
                (add_consumers, "has consumers and another type"),
                (|group| Typed::share_in(&mut group.typed).roster.epoch = -1, "the targets have"),
            ],
        );
    }

    #[test]
    fn the_whole_check_catches_what_is_left_of_a_member_or_a_rebalance() {
        let waiting_sync: Damage<Group> =
            |group| group.members.get_mut("a").unwrap().syncing = Some(Waiter(0));
        assert_caught(
            classic,
            Group::check,
            &[
                (|group| group.instances = [("i".into(), "b".into())].into(), "has no member"),
                (|group| group.unsynced = ["b".into()].into(), "has to sync"),
                (waiting_sync, "a SyncGroup waits"),
            ],
        );
    }
}
