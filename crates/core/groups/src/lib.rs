//! Consumer groups: members, generations and committed offsets.
//!
//! A [`Coordinator`] decides for all groups of one partition of `__consumer_offsets`. This crate is
//! pure: events go in, [`Effect`]s come out, and there are no files, sockets, clocks, tasks or
//! random numbers. The caller passes in the time and the random part of member ids, appends the
//! records of the effects to the partition, and reports the outcome of each append.
//!
//! A change that must outlive the node is a record first: it takes effect, and the client gets its
//! response, when the record is committed. Waiting requests and session deadlines are in memory
//! only. A coordinator that is loaded on another node starts with new sessions.
//!
//! The state asserts its invariants after every event. Release builds run each `check_cheaply`,
//! which makes no pass over members. Debug builds and simulations run each whole `check`. Loaded
//! records can say anything, so an invariant is only what loading and the events establish themselves.
//!
//! Where to read next:
//!
//! - [`records`] describes the bytes, and `coordinator.rs` is the interface.
//! - `group.rs` is one group. Its classic rebalance is in `group/`, and the consumer protocol in
//!   `consumer/`.
//! - Share groups are in `share/` and Streams groups in `streams/`. Both keep their members in a
//!   `roster.rs`, and `typed.rs` treats them alike.
//! - `offsets.rs` has the committed offsets, and `in_flight.rs` the appends whose outcome is not
//!   known yet.

#![warn(clippy::wildcard_enum_match_arm, clippy::float_arithmetic)]

mod assignor;
mod consumer;
mod coordinator;
mod described;
mod effects;
mod errors;
mod group;
mod in_flight;
mod limits;
mod load;
mod member;
mod memory;
mod offsets;
mod protocol;
pub mod records;
mod requests;
mod roster;
mod share;
mod shelf;
mod streams;
mod topics;
mod typed;
mod views;

pub use assignor::Assignor;
pub use consumer::{DescribedConsumer, DescribedConsumers};
pub use coordinator::{Coordinator, GroupPosition};
pub use described::{Described, DescribedMember, GroupType, Listed, State};
pub use effects::{
    Answer, AppendId, Effect, Expired, JoinRefusal, Joined, JoinedMember, Outcome, Reconciled,
    Synced, Tasked, Waiter,
};
pub use errors::{GroupError, OffsetError};
pub use limits::{
    COMMIT_BYTES_MAX, GROUP_BYTES_MAX, GROUP_NAME_BYTES_MAX, GROUPS_MAX, IN_FLIGHT_MAX,
    MEMBER_BYTES_MAX, NEW_MEMBER_MS, OFFSETS_MAX, PENDING_MEMBERS_MAX, PROTOCOLS_MAX,
};
pub use load::Loader;
pub use memory::Memory;
pub use offsets::{CommittedOffset, IsGone, NO_LEADER_EPOCH};
pub use protocol::Protocol;
pub use requests::{At, Commit, Heartbeat, Identity, Join, Leaver, Matching, NewOffset, Sync};
pub use share::{DescribedSharers, QueueChange};
pub use shelf::{Position, Shelved};
pub use topics::{TopicShape, Topics, UndeletedTopic};
pub use walrus_types::settings::{GroupLimits, Timing};

/// The prefix of the groups that store the cursors of the text protocol's queues, one per topic.
/// Their offsets never expire, because a queue that nobody has read for a week must not start again
/// at the beginning. They are deleted with the topic.
pub const CURSOR_PREFIX: &str = "walrus.get.";

/// The partition of `__consumer_offsets` that stores the group: the hash of the name as Java
/// computes it over UTF-16, without its sign, modulo the number of `partitions`.
#[must_use]
pub fn partition_of(group: &str, partitions: i32) -> i32 {
    (java_hash(group) & i32::MAX) % partitions.max(1)
}

/// Java's `String.hashCode`.
fn java_hash(text: &str) -> i32 {
    text.encode_utf16()
        .fold(0_i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)))
}

#[cfg(test)]
mod tests {
    use std::panic::{AssertUnwindSafe, catch_unwind};

    use super::*;

    /// Breaks an invariant of some state.
    pub(crate) type Damage<T> = fn(&mut T);

    /// Asserts that `check` passes the `sound` state, and fails after each damage with its text.
    #[track_caller]
    pub(crate) fn assert_caught<T>(sound: fn() -> T, check: fn(&T), cases: &[(Damage<T>, &str)]) {
        for (damage, expected) in cases {
            let mut state = sound();
            check(&state);
            damage(&mut state);
            let failure = catch_unwind(AssertUnwindSafe(|| check(&state))).expect_err(expected);
            let formatted = failure.downcast_ref::<String>().map(String::as_str);
            let message = formatted.or(failure.downcast_ref::<&str>().copied()).unwrap();
            assert!(message.contains(expected), "{message}");
        }
    }

    #[test]
    fn a_group_is_hashed_as_java_does() {
        // "abc".hashCode() is 96354, "".hashCode() is 0; this one is negative in Java:
        // "polygenelubricants".hashCode() is i32::MIN, whose sign bit alone is dropped.
        for (group, expected) in [("abc", 96354 % 50), ("", 0), ("polygenelubricants", 0)] {
            assert_eq!(partition_of(group, 50), expected, "{group:?}");
        }
    }
}
