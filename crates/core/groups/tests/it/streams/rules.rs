//! The rules of share groups and Streams groups.

use std::collections::BTreeSet;

use walrus_groups::{
    Answer, GroupError, GroupLimits, GroupType, Heartbeat, Outcome, QueueChange,
    records::{Record, StoredQueue},
};
use walrus_queues::{Saved, Stored};
use walrus_types::{Offset, PartitionIndex, TopicPartition};
use walrus_wire::streams::{Endpoint, HeartbeatRequest};

use super::shard::{Shard, join};

fn share(
    shard: &mut Shard,
    member: usize,
    epoch: i32,
    topic: &str,
) -> Result<BTreeSet<TopicPartition>, GroupError> {
    let request = Heartbeat {
        group: "g".into(),
        member: member.to_string(),
        epoch,
        topics: Some([topic.into()].into()),
        ..Heartbeat::default()
    };
    match shard
        .ask(|coordinator, waiter, at, out| coordinator.share_heartbeat(&request, waiter, at, out))
    {
        Some(Answer::Heartbeat(result)) => {
            result.map(|response| response.assignment.unwrap_or_default())
        }
        other => panic!("{other:?}"),
    }
}

fn change(shard: &mut Shard, change: &QueueChange) -> Result<Option<Saved>, GroupError> {
    match shard.ask(|coordinator, waiter, at, out| {
        coordinator.change_queues("g", change.clone(), waiter, at, out);
    }) {
        Some(Answer::Queues(result)) => result,
        other => panic!("{other:?}"),
    }
}

fn claim() -> QueueChange {
    QueueChange::Claim {
        id: TopicPartition::default(),
        topic: "t".into(),
        number: 7,
        epoch: Saved::default().epoch,
        first: Some(Saved::default()),
    }
}

#[test]
fn each_member_of_a_share_group_gets_partitions_at_once_and_each_partition_equally_many_members() {
    for (topic, partitions) in [("t1", 1), ("t4", 4), ("t9", 9)] {
        let mut shard = Shard::new();
        for members in 1..=20_usize {
            assert!(!share(&mut shard, members, 0, topic).unwrap().is_empty());
            let all = |shard: &mut Shard| {
                Vec::from_iter((1..=members).map(|member| share(shard, member, 0, topic).unwrap()))
            };
            let shares = all(&mut shard);
            let takers = members.div_ceil(partitions);
            assert_eq!(shares.iter().flatten().count(), takers * partitions);
            for id in shares.iter().flatten() {
                assert_eq!(shares.iter().filter(|share| share.contains(id)).count(), takers);
            }
            let even = takers * partitions / members;
            for share in &shares {
                assert!(!share.is_empty() && share.len().abs_diff(even) <= 1, "{shares:?}");
            }
            shard.fail_over(members % 2 == 0);
            let kept = all(&mut shard)
                .iter()
                .zip(&shares)
                .all(|(new, old)| !new.is_disjoint(old) || old.len() > 1);
            assert!(kept || takers > 1, "{members} members");
        }
    }
}

#[test]
fn only_the_first_claim_of_a_queue_needs_its_start() {
    let shard = &mut Shard::new();
    let id = TopicPartition::default();
    let epoch = Saved::default().epoch;
    let bare = QueueChange::Claim { id, topic: "t".into(), number: 8, epoch, first: None };
    share(shard, 1, 0, "t1").unwrap();
    let got = [&bare, &claim(), &bare].map(|claim| change(shard, claim).unwrap().is_some());
    assert_eq!(got, [false, true, true]);
}

/// Lets member 1 join and fetch from partition 0 only.
fn begin_to_read(shard: &mut Shard, topic: &str) {
    let id = share(shard, 1, 0, topic).unwrap().pop_first().unwrap();
    let saved = Saved::default();
    let epoch = saved.epoch;
    let claim =
        QueueChange::Claim { id, topic: topic.into(), number: 7, epoch, first: Some(saved) };
    change(shard, &claim).unwrap();
}

/// The partitions that have a queue, each with its start.
fn starts(shard: &Shard) -> Vec<(i32, i64)> {
    let mut starts = Vec::new();
    for (id, queue) in shard.coordinator.queues("g").unwrap() {
        let PartitionIndex(partition) = id.partition;
        starts.push((partition, queue.stored.saved.start().0));
    }
    starts
}

#[test]
fn a_partition_that_is_added_to_a_topic_which_the_group_reads_starts_at_its_first_record() {
    for (leaves, fails_over) in [(false, false), (true, false), (false, true), (true, true)] {
        let shard = &mut Shard::new();
        begin_to_read(shard, "t1");
        if leaves {
            share(shard, 1, -1, "t1").unwrap();
        }
        if fails_over {
            shard.fail_over(false);
        }
        // The first letter is the id of the topic, so this is the same one with three partitions.
        share(shard, 1, 0, "t3").unwrap();
        shard.fail_over(false);
        assert_eq!(starts(shard), [(0, 0), (1, 0), (2, 0)], "{leaves} {fails_over}");
    }
}

#[test]
fn a_partition_that_existed_when_the_group_began_gets_its_start_at_the_first_fetch() {
    for (leaves, fails_over) in [(false, false), (true, false), (false, true)] {
        let shard = &mut Shard::new();
        begin_to_read(shard, "t3");
        if leaves {
            share(shard, 1, -1, "t3").unwrap();
        }
        if fails_over {
            shard.fail_over(false);
        }
        share(shard, 2, 0, "t3").unwrap();
        share(shard, 3, 0, "u3").unwrap();
        assert_eq!(starts(shard), [(0, 0)], "{leaves} {fails_over}");
    }
}

#[test]
fn the_start_of_a_queue_is_shown_only_when_it_is_committed() {
    let shard = &mut Shard::new();
    let id = TopicPartition::default();
    let Saved { epoch, at, .. } = Saved::default();
    let write = |serial, start| {
        let saved = Saved::starting(Offset(start), epoch, at);
        QueueChange::Write { id, claim: 7, serial, saved }
    };
    share(shard, 1, 0, "t1").and_then(|_| change(shard, &claim())).unwrap();
    change(shard, &write(1, 5)).unwrap();
    assert_eq!(shard.coordinator.committed_start("g", id), Some(Offset(5)));

    shard.outcome = Outcome::Refused;
    shard.ask(|coordinator, waiter, at, out| {
        coordinator.change_queues("g", write(2, 8), waiter, at, out);
        assert_eq!(coordinator.committed_start("g", id), Some(Offset(5)));
    });
    assert_eq!(shard.coordinator.committed_start("g", id), Some(Offset(5)));

    shard.outcome = Outcome::Committed;
    change(shard, &write(2, 8)).unwrap();
    assert_eq!(shard.coordinator.committed_start("g", id), Some(Offset(8)));
}

#[test]
fn a_reset_needs_a_group_without_members_and_ends_the_claim() {
    let shard = &mut Shard::new();
    let id = TopicPartition::default();
    let write = QueueChange::Write { id, claim: 7, serial: 1, saved: Saved::default() };
    let reset = QueueChange::Reset(vec![(
        id,
        StoredQueue { topic: "t".into(), stored: Stored::unclaimed(Saved::default()) },
    )]);
    assert_eq!(change(shard, &claim()), Err(GroupError::NotFound));
    for ending in [reset, QueueChange::Delete([id.topic].into())] {
        share(shard, 1, 0, "t1").and_then(|_| change(shard, &claim())).unwrap();
        shard.fail_over(true);
        assert_eq!(
            [change(shard, &write), change(shard, &ending)],
            [Ok(None), Err(GroupError::NonEmpty)]
        );
        share(shard, 1, -1, "t1").and_then(|_| change(shard, &ending)).unwrap();
        shard.fail_over(false);
        assert_eq!(change(shard, &write), Err(GroupError::ClaimFenced));
    }
}

/// A coordinator whose groups compute new targets once a second at most.
fn shard_with_assignment_interval() -> Shard {
    let mut limits = GroupLimits { streams_delay_ms: 0, ..GroupLimits::default() };
    limits.share.assignment_ms = 1_000;
    limits.streams.assignment_ms = 1_000;
    limits.consumer_assignment_ms = 1_000;
    let mut shard = Shard::new();
    shard.coordinator.set_limits(limits);
    shard
}

#[test]
fn a_new_member_of_a_share_group_waits_for_the_assignment_interval() {
    let shard = &mut shard_with_assignment_interval();
    assert_eq!(share(shard, 1, 0, "t1").unwrap().len(), 1);
    shard.at.now.0 = 999;
    assert_eq!(share(shard, 2, 0, "t1").unwrap().len(), 0);
    shard.at.now.0 = 1_000;
    assert_eq!(share(shard, 2, 0, "t1").unwrap().len(), 1);
}

#[test]
fn a_new_consumer_has_the_old_epoch_until_the_assignment_interval_is_over() {
    let shard = &mut shard_with_assignment_interval();
    let mut epoch_at = |now_ms: u64, member: &str| {
        let request = Heartbeat {
            group: "g".into(),
            member: member.into(),
            rebalance_timeout_ms: Some(60_000),
            topics: Some(["t2".into()].into()),
            has: Some(BTreeSet::new()),
            ..Heartbeat::default()
        };
        shard.at.now.0 = now_ms;
        let answer = shard.ask(|coordinator, waiter, at, out| {
            coordinator.consumer_heartbeat(&request, &|_: &str| BTreeSet::new(), waiter, at, out);
        });
        match answer {
            Some(Answer::Heartbeat(Ok(response))) => response.epoch,
            other => panic!("{other:?}"),
        }
    };
    let first_epoch = epoch_at(0, "p");
    assert_eq!(epoch_at(999, "q"), first_epoch);
    assert!(epoch_at(1_000, "q") > first_epoch);
}

#[test]
fn a_new_member_of_a_streams_group_has_the_old_epoch_until_the_assignment_interval_is_over() {
    let shard = &mut shard_with_assignment_interval();
    let first_epoch = shard.beat(&join("p", "a2")).unwrap().response.epoch;
    shard.at.now.0 = 999;
    assert_eq!(shard.beat(&join("q", "a2")).unwrap().response.epoch, first_epoch);
    shard.at.now.0 = 1_000;
    assert!(shard.beat(&join("q", "a2")).unwrap().response.epoch > first_epoch);
}

#[test]
fn a_share_group_never_expires_and_keeps_its_type_until_it_is_deleted() {
    let shard = &mut Shard::new();
    let other = Err(GroupError::OtherType(GroupType::Share));
    share(shard, 1, 0, "t1").unwrap();
    shard.at.now.0 = 1 << 40;
    shard.at.wall.0 = 1 << 40;
    assert_eq!(share(shard, 1, 2, "t1"), Err(GroupError::UnknownMember));
    shard.ask(|coordinator, _, at, out| coordinator.expire(at, out));
    assert_eq!([shard.commit("", -1, "t1", 0), shard.beat(&join("p", "a1")).map(drop)], [other; 2]);
    shard.ask(|coordinator, waiter, at, out| coordinator.delete("g", waiter, at, out));
    shard.fail_over(false);
    assert_eq!(shard.commit("", -1, "t1", 0), Ok(()));
    assert_eq!(share(shard, 1, 0, "t1"), Err(GroupError::OtherType(GroupType::Classic)));
}

#[test]
fn an_empty_group_takes_any_topology_and_keeps_its_offsets() {
    let shard = &mut Shard::new();
    shard.commit("", -1, "a1", 0).unwrap();
    shard.beat(&join("p", "a1")).unwrap();
    assert!(matches!(shard.beat(&join("q", "a1, b1")), Err(GroupError::Invalid(_))));
    shard
        .beat(&HeartbeatRequest { epoch: -1, topology: None, shuts_down: true, ..join("p", "a1") })
        .unwrap();
    shard.fail_over(false);
    let response = shard.beat(&join("q", "a1, b1")).unwrap().response;
    assert_eq!(
        (response.active.unwrap().len(), response.status, shard.coordinator.offsets("g").count()),
        (2, Some(vec![]), 1)
    );
}

#[test]
fn a_topology_says_what_keeps_it_from_running() {
    for (topology, expected) in [
        ("a3, gone", "1 source topics are missing: gone"),
        ("a3 b4 =", "2 topics that are joined"),
        ("a3 +log4", "2 the internal topic log4 has 4 partitions, and needs 3"),
        ("<s +log, <r >s, a3 b5 >r", "missing: log, r, s [5, 5, 5]"),
        ("a7 >r, b2 <r = +log", "missing: log, r [2, 2]"),
        ("a3 <s >r, b4 <r >s", "missing: r, s [3, 4]"),
        ("<r >s, <s >r", "no source topic leads"),
        ("a3, a3", "the same id"),
        ("+log", "lacks a source"),
    ] {
        let said = match Shard::new().beat(&join("p", topology)) {
            Err(why) => why.to_string(),
            Ok(tasked) => {
                assert_eq!(tasked.response.active, Some(vec![]));
                let status = &tasked.response.status.unwrap()[0];
                let sizes: Vec<i32> = tasked.missing.iter().map(|topic| topic.partitions).collect();
                format!("{} {} {sizes:?}", status.code, status.detail)
            }
        };
        assert!(said.contains(expected), "{topology}: {said}");
    }
}

/// Three subtopologies in a row, with these ids. The first reads 5 partitions. The second merges
/// them with 2 more, and writes `last_topic`.
fn merging(ids: [&str; 3], last_topic: &str) -> HeartbeatRequest {
    let mut request = join("p", &format!("a5 >r5, b2 <r5 >{last_topic}, <{last_topic}"));
    let subtopologies = &mut request.topology.as_mut().unwrap().subtopologies;
    for (subtopology, id) in subtopologies.iter_mut().zip(ids) {
        subtopology.id = id.into();
    }
    request
}

#[test]
fn a_repartition_topic_is_created_with_the_size_that_kafka_gives_it() {
    // In a Java map, "11" comes before "9", and "10" after it.
    for (ids, expected) in
        [(["0", "1", "2"], 5), (["1", "0", "2"], 2), (["9", "10", "2"], 5), (["9", "11", "2"], 2)]
    {
        let missing = Shard::new().beat(&merging(ids, "s")).unwrap().missing;
        assert_eq!(missing[0].partitions, expected, "{ids:?}");
    }
}

#[test]
fn a_repartition_topic_from_kafka_or_from_an_earlier_walrus_keeps_its_size() {
    for (existing, runs) in [("s2", true), ("s5", true), ("s3", false)] {
        let response = Shard::new().beat(&merging(["1", "0", "2"], existing)).unwrap().response;
        assert_eq!(response.status.unwrap().is_empty(), runs, "{existing}");
    }
}

#[test]
fn a_member_commits_with_an_old_epoch_for_a_task_that_it_has_kept_and_never_for_one_that_has_moved()
{
    let shard = &mut Shard::new();
    let endpoint = Some(Endpoint { host: "q".into(), port: 1 });
    let first = join("p", "a2");
    let second = HeartbeatRequest { endpoint, ..join("q", "a2") };
    let [old, waiting, new, _] =
        [&first, &second, &first, &second].map(|request| shard.beat(request).unwrap().response);
    assert!(old.epoch < new.epoch && old.endpoints_epoch != new.endpoints_epoch);
    // Queries know the task before its new member has it.
    assert_eq!(waiting.endpoints.unwrap()[0].active[0].partitions, [1]);
    let done = [(old.epoch, 0), (old.epoch, 1), (new.epoch, 1), (new.epoch + 1, 0)]
        .map(|(epoch, at)| shard.commit("p", epoch, "a2", at).is_ok());
    assert_eq!(done, [true, false, false, false]);
}

#[test]
fn the_stored_bytes_do_not_change() {
    let mut queues = Shard::new();
    let mut streams = Shard::new();
    share(&mut queues, 1, 0, "t1").and_then(|_| change(&mut queues, &claim())).unwrap();
    streams
        .beat(&HeartbeatRequest {
            endpoint: Some(Endpoint::default()),
            ..join("p", "a1 >r1, b1 <r1 = +log1")
        })
        .unwrap();
    let bytes = queues
        .log
        .iter()
        .chain(&streams.log)
        .map(Record::encode)
        .flat_map(|(key, value)| [key, value.unwrap()].concat());
    assert_eq!(
        walrus_types::hash::hash_64(&bytes.collect::<Vec<_>>()),
        13_855_900_864_540_252_962,
        "a new format needs a new version"
    );
}
