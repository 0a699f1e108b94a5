//! Committed offsets.

use walrus_groups::{
    At, CommittedOffset, Effect, GroupLimits, IN_FLIGHT_MAX, Loader,
    records::{OffsetKey, Record},
};
use walrus_types::{TimestampMs, UptimeMs};

use super::play::{Play, rule, rule_with};

/// `a` is the only member, in generation 1, and subscribes to topic x.
const ONE: &[(&str, &str)] =
    &[("join a v3", ""), ("wait 3000", "a: 1 range leads 1"), ("sync a a=w", "a: does w")];

#[track_caller]
fn one(rest: &[(&str, &str)]) {
    rule(&[ONE, rest].concat());
}

const WEEK: &str = "wait 604800000";

#[test]
fn an_offset_is_visible_with_its_metadata_when_its_record_is_committed() {
    one(&[
        ("hold", ""),
        ("commit a x/0=5:words", ""),
        ("fetch", ""),
        ("go", "a: ok"),
        ("fetch", "x/0=5:words"),
        ("commit a x/0=6 x/1=7", "a: ok ok"),
        ("fetch", "x/0=6; x/1=7"),
    ]);
}

#[test]
fn a_node_that_is_short_of_memory_serves_its_groups_and_makes_no_new_one() {
    rule(&[
        ("memory short", ""),
        ("commit - t/0=5", "-: NoMemory"),
        ("memory enough", ""),
        ("commit - t/0=5", "-: ok"),
        ("memory short", ""),
        ("commit - t/0=6", "-: ok"),
    ]);
}

#[test]
fn the_name_of_a_group_and_the_texts_of_its_offsets_count_as_its_memory() {
    rule(&[
        ("commit - t/0=5:words", "-: ok"),
        ("bytes", "8"),
        ("commit - t/0=6:w", "-: ok"),
        ("bytes", "4"),
        ("delete", "-: ok"),
        ("bytes", "0"),
    ]);
}

#[test]
fn a_node_that_is_short_of_memory_takes_new_offsets_only_from_members() {
    rule(&[("commit - t/0=5", "-: ok"), ("memory short", ""), ("commit - t/1=5", "-: NoMemory")]);
    one(&[("memory short", ""), ("commit a x/1=5", "a: ok")]);
}

#[test]
fn a_refused_commit_keeps_the_old_offset() {
    for (outcome, response) in [("refuse", "a: NotAvailable"), ("too-large", "a: CommitTooLarge")] {
        one(&[
            ("commit a x/0=5", "a: ok"),
            ("hold", ""),
            ("commit a x/0=6", ""),
            (outcome, response),
            ("fetch", "x/0=5"),
        ]);
    }
}

#[test]
fn a_commit_that_times_out_still_counts_if_its_record_is_committed() {
    one(&[
        ("hold", ""),
        ("commit a x/0=5", ""),
        ("wait 4999", ""),
        ("commit a x/1=6", ""),
        ("wait 1", "a: TimedOut"),
        ("go", "a: ok"),
        ("fetch", "x/0=5; x/1=6"),
    ]);
}

#[test]
fn only_members_commit_for_a_group_that_has_members() {
    rule(&[
        ("commit - t/0=5", "-: ok"),
        ("fetch", "t/0=5"),
        ("list", "g \"\" Empty"),
        ("join a v3", ""),
        ("commit - t/0=6", "-: UnknownMember"),
        ("wait 3000", "a: 1 range leads 1"),
        ("commit - t/0=6", "-: UnknownMember"),
        ("sync a", "a: does"),
        ("commit - t/0=6", "-: UnknownMember"),
        ("fetch", "t/0=5"),
        ("leave a", "ok"),
        ("commit - t/0=6", "-: ok"),
    ]);
    rule(&[("commit - t/0=5 gen=3", "-: NotFound"), ("list", "")]);
}

#[test]
fn a_member_can_commit_while_others_join_but_not_before_the_assignment() {
    one(&[
        ("join b v3", ""),
        ("commit a x/0=5", "a: ok"),
        ("join a", "a: 2 range leads 2; b: 2 range"),
        ("commit a x/0=6", "a: Rebalancing"),
        ("commit a x/0=6 gen=1", "a: IllegalGeneration"),
        ("sync a", "a: does"),
        ("commit a x/0=6", "a: ok"),
    ]);
}

#[test]
fn a_commit_keeps_its_members_session() {
    one(&[("wait 9000", ""), ("commit a x/0=5", "a: ok"), ("wait 9000", ""), ("beat a", "ok")]);
}

#[test]
fn only_offsets_with_too_long_metadata_are_refused() {
    let fits = "y".repeat(4096);
    let long = "y".repeat(4097);
    let wide = "\u{e9}".repeat(4096);
    rule(&[
        (
            &format!("commit - t/0=1:{fits} t/1=2:{long} t/2=3 t/3=4:{wide}"),
            "-: ok MetadataTooLarge ok ok",
        ),
        ("fetch", &format!("t/0=1:{fits}; t/2=3; t/3=4:{wide}")),
    ]);
    rule(&[(&format!("commit - t/0=1:{long}"), "-: MetadataTooLarge"), ("list", "")]);
}

#[test]
fn a_failed_commit_creates_no_group() {
    rule(&[("hold", ""), ("commit - t/0=1", ""), ("refuse", "-: NotAvailable"), ("list", "")]);
}

#[test]
fn commits_in_flight_are_limited() {
    let mut play = Play::new(GroupLimits::default());
    play.run("hold");
    for n in 0..IN_FLIGHT_MAX {
        assert_eq!(play.run("commit - t/0=1"), "", "{n}");
    }
    assert_eq!(play.run("commit - t/0=2"), "-: Busy");
    play.run("go");
    assert_eq!(play.run("commit - t/0=2"), "-: ok");
}

#[test]
fn a_commit_larger_than_a_batch_is_refused() {
    let words = "y".repeat(4096);
    let many = (0..2100).map(|n| format!("t/{n}=1:{words}")).collect::<Vec<_>>().join(" ");
    rule(&[(&format!("commit - {many}"), "-: CommitTooLarge"), ("fetch", "")]);
}

#[test]
fn offsets_of_unsubscribed_topics_can_be_deleted() {
    one(&[
        ("commit a x/0=5 t/0=6", "a: ok ok"),
        ("forget x/0 t/0 t/9", "-: Subscribed ok ok"),
        ("fetch", "x/0=5"),
        ("leave a", "ok"),
        ("forget x/0", "-: ok"),
        ("fetch", ""),
    ]);
    rule(&[("forget t/0", "-: NotFound")]);
    rule(&[
        ("join a v3 type=connect", ""),
        ("wait 3000", "a: 1 range leads 1"),
        ("forget t/0", "-: NonEmpty"),
    ]);
}

#[test]
fn a_deleted_offset_is_visible_until_its_tombstone_is_committed() {
    rule(&[
        ("commit - t/0=5 t/1=6", "-: ok ok"),
        ("hold", ""),
        ("forget t/0", ""),
        ("fetch", "t/0=5; t/1=6"),
        ("refuse", "-: NotAvailable"),
        ("fetch", "t/0=5; t/1=6"),
        ("forget t/0", "-: ok"),
        ("fetch", "t/1=6"),
    ]);
}

#[test]
fn an_offset_deletion_includes_an_earlier_pending_commit() {
    rule(&[
        ("hold", ""),
        ("commit - t/0=5", ""),
        ("forget t/0", ""),
        ("go", "-: ok; -: ok"),
        ("fetch", ""),
        ("list", ""),
    ]);
}

#[test]
fn offsets_of_a_simple_consumer_expire_a_week_after_the_commit() {
    rule(&[
        ("commit - t/0=5", "-: ok"),
        ("wait 604799999", ""),
        ("commit - t/1=5", "-: ok"),
        ("expire", ""),
        ("fetch", "t/0=5; t/1=5"),
        ("wait 1", ""),
        ("expire", ""),
        ("fetch", "t/1=5"),
        (WEEK, ""),
        ("expire", ""),
        ("list", ""),
    ]);
}

#[test]
fn offsets_of_a_group_expire_a_week_after_its_last_member_left() {
    one(&[
        ("commit a x/0=5", "a: ok"),
        ("wait 9000", ""),
        ("leave a", "ok"),
        ("wait 604799999", ""),
        ("expire", ""),
        ("fetch", "x/0=5"),
        ("move", ""),
        ("wait 1", ""),
        ("expire", ""),
        ("list", ""),
    ]);
}

#[test]
fn offsets_of_subscribed_topics_never_expire() {
    let alive: Vec<(&str, &str)> =
        std::iter::repeat_n([("wait 1700000", ""), ("beat a", "ok")], 400).flatten().collect();
    let before: &[(&str, &str)] = &[
        ("join a v3 session=1800000", ""),
        ("wait 3000", "a: 1 range leads 1"),
        ("sync a a=w", "a: does w"),
        ("commit a x/0=5 t/0=6", "a: ok ok"),
    ];
    rule(&[before, &alive, &[("expire", ""), ("fetch", "x/0=5")]].concat());
}

#[test]
fn a_client_can_set_the_retention_of_its_offsets() {
    rule(&[
        ("commit - t/0=5 keep=1000", "-: ok"),
        ("wait 999", ""),
        ("expire", ""),
        ("fetch", "t/0=5"),
        ("move", ""),
        ("wait 1", ""),
        ("expire", ""),
        ("fetch", ""),
    ]);
}

#[test]
fn the_offset_of_a_queue_never_expires() {
    let mut loader = Loader::default();
    let offset = CommittedOffset {
        offset: 5,
        leader_epoch: -1,
        metadata: String::new(),
        committed_at: TimestampMs(0),
        expires_at: None,
        committed_in: None,
    };
    for group in ["walrus.get.jobs", "others"] {
        let key = OffsetKey { group: group.into(), topic: "jobs".into(), partition: 0 };
        loader.replay(Record::Offset { key, value: Some(offset.clone()) });
    }
    let at = At { now: UptimeMs(1), wall: TimestampMs(700_000_000) };
    let mut out = Vec::new();
    let mut coordinator = loader.finish(GroupLimits::default(), at, &mut out);
    coordinator.expire(at, &mut out);
    let forgotten: Vec<&str> = out
        .iter()
        .filter_map(|effect| match effect {
            Effect::Append { records, .. } => Some(records),
            Effect::Answer { .. } => None,
        })
        .flatten()
        .filter_map(|record| match record {
            Record::Offset { key, .. } => Some(key.group.as_str()),
            Record::Group { group, .. } => Some(group),
            _ => None,
        })
        .collect();
    assert_eq!(forgotten, ["others", "others"]);
}

#[test]
fn no_offset_expires_while_a_change_is_in_flight() {
    rule(&[
        ("commit - t/0=5", "-: ok"),
        (WEEK, ""),
        ("hold", ""),
        ("commit - t/0=6", ""),
        ("expire", ""),
        ("go", "-: ok"),
        ("fetch", "t/0=6"),
    ]);
}

#[test]
fn offsets_of_deleted_topics_are_deleted() {
    one(&[
        ("commit a x/0=5 t/0=6", "a: ok ok"),
        ("hold", ""),
        ("commit a t/1=7", ""),
        ("gone t", ""),
        ("go", "a: ok"),
        ("fetch", "x/0=5"),
    ]);
}

#[test]
fn offsets_of_a_deleted_topic_with_the_same_name_are_deleted() {
    // All are committed with leader epoch 7.
    one(&[
        ("commit a x/0=5 t/0=6", "a: ok ok"),
        ("gone t<7", ""),
        ("fetch", "t/0=6; x/0=5"),
        ("gone t<8", ""),
        ("fetch", "x/0=5"),
    ]);
}

#[test]
fn custom_limits_are_applied() {
    let limits = GroupLimits { offset_metadata_max: 2, ..GroupLimits::default() };
    rule_with(limits, &[("commit - t/0=1:ab t/1=1:abc", "-: ok MetadataTooLarge")]);
}
