//! Several members: they agree, continue without one of them, and stop without a majority.

use std::time::{Duration, Instant};

use walrus_controller::liveness::vote_lease_ms;
use walrus_metadata::{Command, ConfigResource, FeatureLevel, Reply, SetConfigs, features};
use walrus_raft::{MembershipError, ProposeError, RaftConfig, RaftPeer};
use walrus_types::limits::VOTERS_MAX;

use crate::{
    hub::{Quorum, SOON, id, peer},
    world::{create, register, small},
};

const VOTE_LEASE: Duration = Duration::from_millis(vote_lease_ms(300));

fn quick() -> RaftConfig {
    RaftConfig { propose_timeout: Duration::from_secs(5), ..small() }
}

/// Proposes topic `number` at a member.
fn make(group: &Quorum, at: u32, number: u32) -> Result<(), ProposeError> {
    match group.life(at).propose(&create(number))? {
        Reply::TopicsCreated(made) if made[0].is_ok() => Ok(()),
        other => panic!("{other:?}"),
    }
}

fn topics(group: &Quorum, at: u32) -> usize {
    group.life(at).state().topics_total()
}

#[test]
fn a_member_that_joins_gets_the_state_and_a_vote() {
    let mut group = Quorum::of(1, quick());
    group.life(1).propose(&register(1)).unwrap();
    // More than the log keeps: the new ones begin with a snapshot.
    for number in 1..=120 {
        make(&group, 1, number).unwrap();
    }
    for number in [2, 3] {
        group.start(number);
        group.admit(number);
        group.eventually("the state", |group| topics(group, number) == 120);
        group.promote(number);
    }
    let members = group.life(1).node.quorum().members();
    assert_eq!(members.iter().filter(|member| member.votes).count(), 3, "{members:?}");
    assert_eq!(group.life(3).state().nodes().len(), 1);
}

#[test]
fn any_member_takes_a_proposal_and_then_sees_its_effect() {
    let group = Quorum::of(3, quick());
    group.life(2).propose(&register(1)).unwrap();
    for (number, at) in (1..).zip([1, 2, 3, 3, 2, 1]) {
        make(&group, at, number).unwrap();
        assert_eq!(topics(&group, at), usize::try_from(number).unwrap());
    }
}

#[test]
fn members_agree_although_answers_take_longer_than_a_heartbeat() {
    let group = Quorum::of(3, quick());
    group.life(1).propose(&register(1)).unwrap();
    group.stretch(Duration::from_millis(150));
    let mut number = 0;
    group.eventually("a topic", |group| {
        number += 1;
        group.leader().is_some_and(|leader| make(group, leader, number).is_ok())
    });
}

#[test]
fn a_response_counts_until_the_next_heartbeat_is_due() {
    let group = Quorum::of(3, quick());
    group.life(1).propose(&register(1)).unwrap();
    // Heartbeats are 100 ms apart.
    group.stretch(Duration::from_millis(82));
    // After this time, only slow responses can keep the lease of the leader valid.
    std::thread::sleep(2 * VOTE_LEASE);
    group.eventually("a recent response of a majority", |group| {
        let age = group.leader().and_then(|at| group.life(at).node.quorum().quorum_ack_age());
        age.is_some_and(|age| age < VOTE_LEASE)
    });
    make(&group, 1, 1).unwrap();
}

#[test]
fn the_group_goes_on_without_a_leader_that_was_killed_and_takes_it_back() {
    let mut group = Quorum::of(3, quick());
    group.life(1).propose(&register(1)).unwrap();
    for round in 0..3_u32 {
        group.eventually("a leader", |group| group.leader().is_some());
        let leader = group.leader().unwrap();
        group.kill(leader);
        let at = *group.lives.keys().next().unwrap();
        make(&group, at, 2 * round + 1).unwrap();
        group.start(leader);
        make(&group, leader, 2 * round + 2).unwrap();
        for member in 1..=3 {
            let expected = usize::try_from(2 * round + 2).unwrap();
            group.eventually("all topics", |group| topics(group, member) == expected);
        }
    }
}

#[test]
fn a_new_leader_that_has_caught_up_has_all_that_anybody_was_told_of() {
    let mut group = Quorum::of(3, quick());
    group.life(1).propose(&register(1)).unwrap();
    for round in 1..=4_u32 {
        group.eventually("a leader", |group| group.leader().is_some());
        let leader = group.leader().unwrap();
        // The others have the entry, but may learn later or never that it is committed.
        make(&group, leader, round).unwrap();
        group.kill(leader);
        group.eventually("a leader", |group| group.leader().is_some());
        let life = group.life(group.leader().unwrap());
        let term = life.node.leadership().borrow().term;
        life.runtime.block_on(life.node.quorum().caught_up(term)).unwrap();
        assert_eq!(life.state().topics_total(), usize::try_from(round).unwrap());
        group.start(leader);
    }
}

#[test]
fn a_proposal_does_not_wait_for_a_silent_leader_that_was_replaced() {
    let group = Quorum::of(3, RaftConfig { propose_timeout: 2 * SOON, ..small() });
    group.life(1).propose(&register(1)).unwrap();
    let silent = group.leader().unwrap();
    let other = if silent == 1 { 2 } else { 1 };
    group.isolate(silent);
    let began = Instant::now();
    let outcome = make(&group, other, 1);
    assert!(began.elapsed() < SOON, "it has waited for its timeout");
    // On a busy machine, the election can end before the proposal begins.
    assert!(matches!(outcome, Ok(()) | Err(ProposeError::Unknown)), "{outcome:?}");
}

#[test]
fn a_minority_decides_nothing_and_learns_what_was_decided() {
    let group = Quorum::of(3, RaftConfig { propose_timeout: Duration::from_secs(2), ..small() });
    group.life(1).propose(&register(1)).unwrap();
    let alone = group.leader().unwrap();
    group.isolate(alone);
    let refused = make(&group, alone, 1).unwrap_err();
    let open = matches!(refused, ProposeError::Unknown | ProposeError::NotLeader { .. });
    assert!(open, "{refused:?}");
    let other = if alone == 1 { 2 } else { 1 };
    group.eventually("a decision of the majority", |group| {
        group.life(other).propose(&create(2)).is_ok()
    });
    assert_eq!(topics(&group, alone), 0, "the minority sees what was there before");
    group.heal();
    group.eventually("the decision, at the minority", |group| {
        group.life(alone).state().topic_named("t2").is_some()
    });
    // What the minority had begun is decided by all alike, or by none.
    group.eventually("agreement", |group| {
        let views = [1, 2, 3].map(|member| group.life(member).state());
        views.iter().all(|view| **view == *views[0])
    });
}

#[test]
fn a_member_that_was_cut_off_does_not_unseat_the_leader_when_it_is_back() {
    let group = Quorum::of(3, quick());
    group.life(1).propose(&register(1)).unwrap();
    let leader = group.leader().unwrap();
    let term = |group: &Quorum| group.life(leader).node.metrics()["current_term"].clone();
    let before = term(&group);
    let away = if leader == 1 { 2 } else { 1 };
    group.isolate(away);
    // It has lost patience more than once by then.
    std::thread::sleep(Duration::from_millis(1500));
    make(&group, leader, 1).unwrap();
    group.heal();
    group.eventually("the topic", |group| topics(group, away) == 1);
    assert_eq!(term(&group), before, "it asked first, and nobody would have voted for it");
}

#[test]
fn a_leader_continues_after_a_handover_that_no_voter_can_take() {
    let group = Quorum::of(3, quick());
    group.life(1).propose(&register(1)).unwrap();
    let leader = group.leader().unwrap();
    let others: Vec<u32> = (1..=3).filter(|member| *member != leader).collect();
    for other in &others {
        group.mute(*other);
    }
    let life = group.life(leader);
    life.runtime.block_on(life.node.quorum().transfer(id(others[0]))).unwrap();
    let mut number = 0;
    group.eventually("a topic", |group| {
        number += 1;
        make(group, leader, number).is_ok()
    });
}

#[test]
fn the_lead_is_handed_over_and_a_member_is_let_go() {
    let group = Quorum::of(3, quick());
    group.life(1).propose(&register(1)).unwrap();
    let leader = group.leader().unwrap();
    let to = if leader == 3 { 2 } else { 3 };
    let life = group.life(leader);
    life.runtime.block_on(life.node.quorum().transfer(id(to))).unwrap();
    group.eventually("the new leader", |group| group.leader() == Some(to));

    let life = group.life(to);
    let itself = life.runtime.block_on(life.node.quorum().remove(id(to)));
    assert!(matches!(itself, Err(MembershipError::Refused(_))), "{itself:?}");
    // A new leader changes no members before it has committed an entry.
    group.eventually("the member's end", |_| {
        life.runtime.block_on(life.node.quorum().remove(id(leader))).is_ok()
    });
    assert_eq!(life.node.quorum().members().len(), 2);
    make(&group, to, 1).unwrap();
    let follower = group.life(leader);
    let refused = follower.runtime.block_on(follower.node.quorum().promote(id(leader)));
    assert_eq!(refused, Err(MembershipError::NotLeader));
}

#[test]
fn changes_of_members_that_meet_are_made_one_after_the_other() {
    let group = Quorum::of(5, quick());
    group.life(1).propose(&register(1)).unwrap();
    let leader = group.leader().unwrap();
    let mut others = (1..=5).filter(|member| *member != leader);
    let first = others.next().unwrap();
    let second = others.next().unwrap();
    let life = group.life(leader);
    let members = life.node.quorum();
    // Each removal is two entries, and these fall between each other's.
    let made = life.runtime.block_on(async {
        tokio::join!(
            members.remove(id(first)),
            members.remove(id(first)),
            members.remove(id(second)),
        )
    });
    assert_eq!(made, (Ok(()), Ok(()), Ok(())));
    assert_eq!(members.members().len(), 3);
}

/// Replacing a voter takes two entries. Between them the old voters are needed, too.
#[test]
fn a_member_counts_as_a_voter_once_the_group_can_lose_another_for_it() {
    for leader_dies in [false, true] {
        let mut group = Quorum::of(3, quick());
        group.life(1).propose(&register(1)).unwrap();
        group.start(4);
        group.admit(4);
        group.eventually("a leader", |group| group.leader().is_some());
        let leader = group.leader().unwrap();
        let replaced = leader % 3 + 1;
        let staying = replaced % 3 + 1;
        group.isolate(replaced);
        group.isolate(staying);
        let life = group.life(leader);
        let members = life.node.quorum();
        let swap = members.swap(id(replaced), id(4));
        let stuck = life
            .runtime
            .block_on(async { tokio::time::timeout(Duration::from_millis(300), swap).await });
        assert!(stuck.is_err(), "{stuck:?}");
        let new = members.members().into_iter().find(|member| member.id == id(4)).unwrap();
        assert!(new.is_changing && !new.votes, "{new:?}");
        if leader_dies {
            group.kill(leader);
            group.start(leader);
        }
        group.heal();
        group.eventually("the swap", |group| {
            let Some(life) = group.leader().map(|leader| group.life(leader)) else { return false };
            life.runtime.block_on(life.node.quorum().swap(id(replaced), id(4))).is_ok()
        });
        group.kill(staying);
        make(&group, 4, 1).unwrap();
    }
}

#[test]
fn five_members_vote_and_a_sixth_listens() {
    let mut group = Quorum::of(u32::try_from(VOTERS_MAX).unwrap(), quick());
    group.life(1).propose(&register(1)).unwrap();
    group.start(6);
    group.admit(6);
    let leader = group.leader().unwrap();
    let life = group.life(leader);
    let refused = life.runtime.block_on(life.node.quorum().promote(id(6)));
    assert!(matches!(refused, Err(MembershipError::Refused(_))), "{refused:?}");
    make(&group, 6, 1).unwrap();
    assert_eq!(topics(&group, 6), 1, "it proposes and sees like any other");
}

#[test]
fn a_learner_that_joins_again_from_another_address_gets_that_address() {
    let mut group = Quorum::of(2, quick());
    group.life(1).propose(&register(1)).unwrap();
    group.start(3);
    group.admit(3);
    let moved = RaftPeer { port: 7000, ..peer(3) };
    let life = group.life(2);
    life.runtime.block_on(life.node.quorum().add_learner(id(3), moved.clone())).unwrap();
    group.eventually("the new address, at the learner", |group| {
        group.life(3).node.quorum().members().iter().any(|member| member.peer == moved)
    });
}

#[test]
fn a_learner_that_got_the_vote_of_a_dead_voter_counts_in_its_place() {
    let mut group = Quorum::of(3, quick());
    group.life(1).propose(&register(1)).unwrap();
    group.start(4);
    group.admit(4);
    group.kill(3);
    group.eventually("the swap", |group| {
        let Some(life) = group.leader().map(|leader| group.life(leader)) else { return false };
        life.runtime.block_on(life.node.quorum().swap(id(3), id(4))).is_ok()
    });
    group.kill(2);
    make(&group, 4, 1).unwrap();
    group.start(3);
    group.eventually("the topic, at the earlier voter", |group| topics(group, 3) == 1);
    // Raft publishes its members after it has applied the entries.
    group.eventually("the new voters, at the earlier voter", |group| {
        let members = group.life(3).node.quorum().members();
        members.iter().map(|member| member.votes).eq([true, true, false, true])
    });
}

#[test]
fn every_member_tells_how_far_all_of_them_are_as_the_leader_knows() {
    let mut group = Quorum::of(3, quick());
    group.life(1).propose(&register(1)).unwrap();
    group.start(4);
    group.admit(4);
    make(&group, 1, 1).unwrap();
    group.eventually("the state", |group| (1..=4).all(|at| topics(group, at) == 1));
    let told = |group: &Quorum, at: u32| {
        let life = group.life(at);
        life.runtime.block_on(life.node.quorum().status())
    };
    group.eventually("all that the leader has", |group| {
        (1..=4).all(|at| {
            told(group, at).is_some_and(|standing| {
                let end = standing.committed_end;
                standing.members.iter().all(|member| member.end == Some(end))
            })
        })
    });
    for at in 1..=4 {
        let standing = told(&group, at).expect("there is a leader");
        assert_eq!(standing.leader, id(1), "asked {at}");
        let votes: Vec<bool> = standing.members.iter().map(|member| member.votes).collect();
        assert_eq!(votes, [true, true, true, false]);
        assert!(standing.members.iter().all(|member| member.heard_ms.is_some()), "{standing:?}");
    }
    group.kill(2);
    group.kill(3);
    group.isolate(4);
    assert_eq!(told(&group, 4), None, "nobody can be asked");
}

/// The leases of partition leaders rely on this: no other node becomes the leader for a while after
/// a majority heard from the current one. A restarted voter does not remember when that was.
#[test]
fn a_voter_that_was_restarted_helps_nobody_to_lead_sooner() {
    // The member that was cut off becomes a candidate, or it lacks an entry and votes for another.
    for lacks_an_entry in [false, true, false, true] {
        let mut group = Quorum::of(3, quick());
        group.life(1).propose(&register(1)).unwrap();
        make(&group, 1, 1).unwrap();
        group.eventually("the topic", |group| (1..=3).all(|at| topics(group, at) == 1));
        let leader = group.leader().unwrap();
        let mut others = (1..=3).filter(|member| *member != leader);
        let away = others.next().unwrap();
        let voter = others.next().unwrap();
        group.isolate(away);
        // It has lost patience: only the voter's word is missing.
        std::thread::sleep(2 * VOTE_LEASE);
        if lacks_an_entry {
            make(&group, leader, 2).unwrap();
        }
        let heard = Instant::now();
        group.kill(leader);
        group.kill(voter);
        group.heal();
        group.start(voter);
        group.eventually("a leader", |group| group.leader().is_some());
        let after = heard.elapsed();
        assert!(after >= VOTE_LEASE, "{after:?} after the last leader, {lacks_an_entry}");
    }
}

#[test]
fn a_voter_that_is_alone_waits_for_nobody_when_it_starts() {
    let mut group = Quorum::of(1, quick());
    group.life(1).propose(&register(1)).unwrap();
    // A busy machine makes some starts longer than a lease. A wait would make all of them longer.
    let mut starts = (0..50).map(|_| {
        group.kill(1);
        let begun = Instant::now();
        group.start(1);
        assert!(group.leader().is_some());
        begun.elapsed()
    });
    assert!(starts.any(|took| took < VOTE_LEASE));
}

#[test]
fn no_request_grows_with_the_log_or_the_snapshot_that_a_new_member_needs() {
    for (has_snapshot, bytes_max) in [(false, 300 << 10), (true, 1_100 << 10)] {
        let mut group = Quorum::of(1, RaftConfig::default());
        let set = |changes| {
            let set = SetConfigs { resource: ConfigResource::Cluster, changes };
            group.life(1).propose(&Command::SetConfigs(vec![set])).unwrap();
        };
        set(vec![(features::CONFIG.to_owned(), Some(FeatureLevel::NEWEST.to_string()))]);
        for number in 0..190 {
            set(vec![(number.to_string(), Some("x".repeat(8_000)))]);
        }
        if has_snapshot {
            let life = group.life(1);
            life.runtime.block_on(life.node.snapshot()).unwrap();
            group.eventually("the purge", |_| !life.node.metrics()["purged"].is_null());
            assert!(life.node.snapshot_bytes() > 190 * 8_000);
        }
        group.start(2);
        group.admit(2);
        group.eventually("the state", |group| group.life(2).state() == group.life(1).state());
        assert_eq!(group.life(2).node.snapshot_bytes() > 0, has_snapshot);
        let longest = group.longest_request();
        assert!(longest <= bytes_max, "{longest} bytes, with a snapshot: {has_snapshot}");
    }
}
