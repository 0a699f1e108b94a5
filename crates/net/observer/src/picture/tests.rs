//! Rounds of a cluster with one topic and one group, as its broker would report them.

use std::sync::Arc;

use walrus_admin_api::{finding::Severity, observed::Fact};
use walrus_kafka_client::{
    Broker, Config, ListedGroup, Overview, Partition, Topic,
    survey::{Commit, FirstRecord, Member, Membership, PartitionName},
};
use walrus_types::{Offset, TimestampMs, UptimeMs, chance::Chance};

use super::{Memory, Picture};
use crate::facts::{Cause, Facts, Group, Log, Moment, Transaction, Unseen};

/// Each of the two partitions gets one record in this time.
const RECORD_MS: u64 = 10;
/// The records have arrived for this long when the observer starts.
const BEFORE_MS: u64 = 1_000_000;

fn partition(index: i32) -> PartitionName {
    PartitionName::new("orders", index)
}

/// The end of each partition at a time.
fn end_at(ms: u64) -> i64 {
    (ms / RECORD_MS).cast_signed()
}

/// The offset of a consumer that keeps up, and commits at this interval.
fn healthy(ms: u64, commit_ms: u64) -> i64 {
    end_at(ms - ms % commit_ms)
}

fn facts_at(ms: u64, committed: [i64; 2]) -> Facts {
    let round = UptimeMs(ms - BEFORE_MS);
    let replicated = |index| Partition {
        index,
        leader: Some(1),
        leader_epoch: 0,
        replicas: vec![1],
        in_sync: vec![1],
    };
    let partitions = vec![replicated(0), replicated(1)];
    let mut facts = Facts {
        round,
        brokers: vec![Broker { id: 1, host: "h".into(), port: 1, rack: None }],
        topics: vec![Topic {
            name: "orders".into(),
            is_internal: false,
            id: uuid::Uuid::nil(),
            partitions,
        }],
        ..Facts::default()
    };
    let listed = ListedGroup {
        name: "billing".into(),
        kind: "classic".into(),
        protocol_type: "consumer".into(),
        state: "Stable".into(),
        has_members: true,
    };
    facts.groups.insert("billing".into(), Group { listed, coordinator: 1 });
    set_member(&mut facts, Some("m"));
    let mut commits = Vec::new();
    for (index, offset) in (0..).zip(committed) {
        let end = Offset(end_at(ms));
        facts.logs.insert(partition(index), Ok(Log { start: Offset(0), stable: Some(end), end }));
        let timestamp = Some(TimestampMs(offset * RECORD_MS.cast_signed()));
        let record = FirstRecord { offset: Offset(offset), timestamp };
        facts.records.insert((partition(index), Offset(offset)), record);
        commits.push(Commit { partition: partition(index), offset, share_lag: None });
    }
    facts.commits.put("billing".into(), Ok(commits), round);
    facts
}

fn set_member(facts: &mut Facts, id: Option<&str>) {
    let member = id.map(|id| Member {
        id: id.to_owned(),
        client_id: "worker".into(),
        partitions: vec![partition(0), partition(1)],
        ..Member::default()
    });
    let membership = Membership {
        state: "Stable".into(),
        members: Vec::from_iter(member),
        ..Membership::default()
    };
    facts.members.put("billing".into(), Ok(membership), facts.round);
}

/// The picture of each round in so many seconds. `facts` gets the time since 1970.
fn watch(seconds: u64, every_ms: u64, facts: impl Fn(u64) -> Facts) -> Vec<Arc<Picture>> {
    let mut memory = Memory::new("user alice".into());
    let mut pictures = Vec::new();
    for round in 0..=seconds * 1_000 / every_ms {
        let uptime = UptimeMs(round * every_ms);
        let ms = BEFORE_MS + uptime.0;
        let now = Moment { uptime, wall: TimestampMs(ms.cast_signed()) };
        pictures.push(memory.picture(&facts(ms), now, every_ms));
    }
    pictures
}

/// The code and the text of the group's cause at the end.
fn cause(seconds: u64, facts: impl Fn(u64) -> Facts) -> (String, String) {
    let last = watch(seconds, 2_000, facts).pop().unwrap();
    let cause = last.groups[0].group.cause.clone().unwrap();
    (cause.code.clone(), cause.one_line())
}

#[test]
fn a_partition_that_stands_still_while_its_consumer_commits_another_is_stuck() {
    let (code, text) = cause(15, |ms| facts_at(ms, [77, healthy(ms, 5_000)]));
    assert_eq!(code, "group_stuck", "{text}");
    assert!(text.starts_with("billing is stuck at offset 77 of orders/0"), "{text}");
}

#[test]
fn a_group_that_stands_still_everywhere_may_hang_or_commit_rarely() {
    let (code, text) = cause(15, |ms| facts_at(ms, [77, 78]));
    assert_eq!(code, "group_not_committing");
    assert!(text.contains("it commits rarely, or its application hangs"), "{text}");
}

#[test]
fn a_consumer_that_reads_at_half_the_rate_is_slow() {
    let half = |ms: u64| healthy(ms, 2_000) / 2;
    assert_eq!(cause(15, |ms| facts_at(ms, [half(ms); 2])).0, "group_slow");
}

#[test]
fn no_healthy_consumer_is_blamed_whatever_its_commits_and_the_rounds_are_apart() {
    for seed in 0..40 {
        let mut chance = Chance::seeded(seed);
        let commit_ms = [1_000, 5_000, 7_000, 60_000, 300_000][usize::try_from(seed % 5).unwrap()];
        let every_ms = chance.between(2_000, 8_000);
        let may_read = seed % 2 == 0;
        let facts = |ms| {
            let mut facts = facts_at(ms, [healthy(ms, commit_ms); 2]);
            if !may_read {
                facts.records.clear();
            }
            facts
        };
        for picture in watch(1_800, every_ms, facts) {
            let cause = picture.groups[0].group.cause.as_ref().unwrap();
            assert_eq!(cause.severity, Severity::Note, "seed {seed}: {}", cause.message);
            assert_eq!(picture.health().unwrap().troubles, [], "seed {seed}");
        }
    }
}

#[test]
fn a_group_that_commits_without_members_is_alive() {
    let (code, _) = cause(15, |ms| {
        let mut facts = facts_at(ms, [healthy(ms, 5_000); 2]);
        set_member(&mut facts, None);
        facts
    });
    assert_eq!(code, "group_up_to_date");
}

#[test]
fn members_that_keep_changing_are_rebalances() {
    let (code, text) = cause(30, |ms| {
        let mut facts = facts_at(ms, [healthy(ms, 5_000); 2]);
        set_member(&mut facts, Some(&ms.to_string()));
        facts
    });
    assert_eq!(code, "group_rebalancing");
    assert!(text.contains("client worker keeps leaving and joining"), "{text}");
}

#[test]
fn an_open_transaction_is_named_and_the_consumer_is_not_blamed() {
    let (code, text) = cause(15, |ms| {
        let mut facts = facts_at(ms, [77, healthy(ms, 5_000)]);
        let open = Transaction {
            first_offset: Offset(77),
            seen_since: UptimeMs(0),
            producer_id: Some(9),
            id: None,
            is_looked_up: true,
        };
        facts.transactions.insert(partition(0), open);
        facts
    });
    assert_eq!(code, "group_held");
    assert!(text.contains("a transaction of producer 9"), "{text}");
}

#[test]
fn a_marker_at_the_end_is_no_lag() {
    let last = end_at(BEFORE_MS) - 1;
    let (code, _) = cause(60, |ms| {
        let mut facts = facts_at(BEFORE_MS, [last, last + 1]);
        let after_marker = FirstRecord { offset: Offset(last + 1), timestamp: None };
        facts.records.insert((partition(0), Offset(last)), after_marker);
        facts.round = UptimeMs(ms - BEFORE_MS);
        let commits = facts.commits.get("billing").unwrap().clone();
        facts.commits.put("billing".into(), commits, facts.round);
        facts
    });
    assert_eq!(code, "group_up_to_date");
}

#[test]
fn without_permission_to_read_the_age_is_only_what_was_seen() {
    let facts = |ms| Facts { records: [].into(), ..facts_at(ms, [77, 78]) };
    let pictures = watch(20, 2_000, facts);
    let behind = |at: usize| pictures[at].groups[0].group.behind(|ms| format!("{ms} ms"));
    assert_eq!((behind(0), behind(10)), ("?".to_owned(), ">20000 ms".to_owned()));
    assert_eq!(pictures[0].groups[0].group.cause.as_ref().unwrap().code, "group_behind");
}

#[test]
fn a_group_whose_offsets_are_denied_names_the_permission_and_is_not_up_to_date() {
    let (code, text) = cause(4, |ms| {
        let mut facts = facts_at(ms, [0, 0]);
        let denied = Unseen { why: "needs the permission Describe".into(), cause: Cause::Denied };
        facts.commits.put("billing".into(), Err(denied), facts.round);
        facts
    });
    assert_eq!(code, "group_unknown");
    assert!(text.ends_with("needs the permission Describe"), "{text}");
}

#[test]
fn the_timeline_has_the_changes_between_rounds() {
    let last = watch(4, 2_000, |ms| {
        let is_late = ms > BEFORE_MS + 2_000;
        let mut facts = facts_at(ms, [if is_late { 5 } else { 9 }, healthy(ms, 1_000)]);
        set_member(&mut facts, is_late.then_some("m"));
        facts
    });
    let texts: Vec<&str> = last[2].timeline.iter().skip(1).map(|line| line.text.as_str()).collect();
    let expected = [
        "client worker at  joined group billing",
        "group billing has gone back: orders/0 from 9 to 5",
    ];
    assert_eq!(texts, expected);
}

#[test]
fn a_consumer_that_keeps_restarting_takes_two_lines_of_the_timeline() {
    let pictures = watch(60, 2_000, |ms| {
        let mut facts = facts_at(ms, [healthy(ms, 1_000); 2]);
        set_member(&mut facts, Some(&ms.to_string()));
        facts
    });
    let of_members = pictures[30].timeline.iter().filter(|line| line.text.starts_with("client"));
    assert_eq!(of_members.map(|line| line.count).collect::<Vec<_>>(), [30, 30]);
}

#[test]
fn retention_is_a_risk_at_once_for_a_stopped_group_and_not_for_one_that_commits_rarely() {
    for (member, is_risk) in [(None, true), (Some("m"), false)] {
        let (_, text) = cause(15, |ms| {
            let mut facts = facts_at(ms, [end_at(BEFORE_MS - 60_000); 2]);
            let config = |name: &str, value: &str| Config {
                name: name.into(),
                value: Some(value.into()),
                is_set: true,
            };
            let configs =
                vec![config("cleanup.policy", "delete"), config("retention.ms", "600000")];
            facts.take_configs("orders".into(), Ok(configs));
            set_member(&mut facts, member);
            facts
        });
        assert_eq!(
            text.contains("retention may delete unread records in 8 min"),
            is_risk,
            "{text}"
        );
    }
}

#[test]
fn a_topic_with_an_error_is_a_gap_and_not_an_empty_topic() {
    let pictures = watch(0, 2_000, |ms| {
        let mut facts = facts_at(ms, [0, 0]);
        let failed = Topic { partitions: Vec::new(), ..facts.topics[0].clone() };
        let overview =
            Overview { cluster_id: "c".into(), controller: None, brokers: facts.brokers.clone() };
        facts.take_metadata(overview, vec![failed]);
        facts
    });
    assert_eq!(pictures[0].topics, []);
    assert_eq!(pictures[0].observed.gap(Fact::Topics), Some("Metadata has an error for orders"));
}
