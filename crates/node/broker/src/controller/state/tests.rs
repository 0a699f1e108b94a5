use walrus_controller::liveness::Heartbeat;
use walrus_metadata::FeatureLevel;
use walrus_types::{Epoch, StorageId};

use super::*;
use walrus_testing::metadata as fake;

fn state() -> Arc<ControllerState> {
    ControllerState::new(NodeId(1), Clock::start(), Times::default())
}

/// The state of an active controller.
pub(super) fn active_controller(metadata: &Metadata) -> Arc<ControllerState> {
    let state = state();
    state.begin(4, None, UptimeMs(0));
    state.quorum_until(UptimeMs(1000));
    state.review(metadata, UptimeMs(0));
    state
}

pub(super) fn beat(node: i32, broker_epoch: u64) -> BeatRequest {
    let beat =
        Heartbeat { broker_epoch: BrokerEpoch(broker_epoch), applied: 9, ..Heartbeat::default() };
    BeatRequest { node: NodeId(node), beat, lag: LagReport::default(), load: None }
}

fn identity(node: i32) -> PeerIdentity {
    PeerIdentity {
        cluster: Some(fake::CLUSTER),
        node: NodeId(node),
        storage: StorageId::default(),
        broker_epoch: BrokerEpoch(1),
        level: walrus_metadata::FeatureLevel::NEWEST,
    }
}

#[test]
fn a_heartbeat_extends_the_lease_unless_the_broker_epoch_is_fenced() {
    let mut metadata = fake::cluster(3, 1);
    let state = active_controller(&metadata);
    let reply = state.heard(beat(2, 1), UptimeMs(10));
    assert_eq!((reply.answer, reply.term), (Answer::Extended, 4));
    assert_eq!(reply.controller, Some(NodeId(1)));
    assert_eq!(state.heard(beat(2, 2), UptimeMs(10)).answer, Answer::Withheld);
    fake::apply(&mut metadata, &fake::fence(2, 1));
    state.review(&metadata, UptimeMs(20));
    let reply = state.heard(beat(2, 1), UptimeMs(30));
    assert_eq!((reply.answer, &reply.silent[..]), (Answer::Fenced, &[(NodeId(2), 0)][..]));
    // The next broker epoch is not fenced.
    fake::apply(&mut metadata, &fake::register(2, 2));
    state.review(&metadata, UptimeMs(40));
    assert_eq!(state.heard(beat(2, 1), UptimeMs(50)).answer, Answer::Fenced);
    assert_eq!(state.heard(beat(2, 2), UptimeMs(50)).answer, Answer::Extended);
}

#[test]
fn who_is_no_controller_extends_nothing_and_says_so() {
    let state = state();
    let reply = state.heard(beat(2, 1), UptimeMs(0));
    assert_eq!((reply.answer, reply.controller), (Answer::Withheld, None));
    let state = active_controller(&fake::cluster(3, 1));
    assert!(state.is_controller());
    state.end();
    assert_eq!(state.heard(beat(2, 1), UptimeMs(1)).controller, None);
}

#[tokio::test]
async fn a_controller_that_may_have_a_successor_extends_a_lease_only_after_a_later_proof() {
    let level = identity(2).level;
    let request = beat(2, 1).encode(level);
    let proves: fn(&ControllerState) = |state| state.quorum_until(UptimeMs(u64::MAX));
    for (then, answer) in [(proves, Answer::Extended), (ControllerState::end, Answer::Withheld)] {
        let state = active_controller(&fake::cluster(3, 1));
        state.quorum_until(UptimeMs(0));
        while state.clock.uptime() == UptimeMs(0) {
            std::hint::spin_loop();
        }
        let mut reply = std::pin::pin!(state.heartbeat(identity(2), &request));
        assert!(futures::FutureExt::now_or_never(&mut reply).is_none(), "it waits");
        then(&state);
        let reply = BeatReply::decode(&reply.await, level).unwrap();
        assert_eq!(
            (reply.answer, reply.controller.is_some()),
            (answer, answer == Answer::Extended)
        );
    }
}

#[test]
fn a_controller_without_contact_fences_no_broker_for_its_silence_in_that_time() {
    let state = active_controller(&fake::cluster(3, 1));
    for ms in (50..9_000).step_by(50) {
        assert_eq!(state.tick(UptimeMs(ms)), [], "without a majority no broker is fenced");
    }
    state.quorum_until(UptimeMs(20_000));
    for ms in (9_050..10_200).step_by(50) {
        assert_eq!(state.tick(UptimeMs(ms)), [], "after a break each has its full timeout again");
    }
    assert_eq!(state.tick(UptimeMs(10_200)).len(), 3, "silent for a lease and a margin");
}

#[test]
fn a_stopping_broker_is_reported_as_silent_and_keeps_its_lease() {
    let state = active_controller(&fake::cluster(3, 1));
    state.quorum_until(UptimeMs(1_000));
    let mut leaving = beat(2, 1);
    leaving.beat.is_leaving = true;
    assert_eq!(state.heard(leaving, UptimeMs(10)).answer, Answer::Extended);
    let silent = state.heard(beat(3, 1), UptimeMs(10)).silent;
    assert!(silent.contains(&(NodeId(2), 0)), "the reply has {silent:?}");
    state.heard(beat(2, 1), UptimeMs(20));
    let silent = state.heard(beat(3, 1), UptimeMs(20)).silent;
    assert!(silent.iter().all(|(node, _)| *node != NodeId(2)), "the reply has {silent:?}");
}

#[tokio::test]
async fn a_full_disk_and_the_controllers_clock_go_to_every_node_that_can_read_them() {
    let state = active_controller(&fake::cluster(3, 1));
    state.quorum_until(UptimeMs(u64::MAX));
    for (is_full, told) in [(true, vec![NodeId(2)]), (false, vec![])] {
        let mut full = beat(2, 1);
        full.beat.disk_full = is_full;
        for from in [FeatureLevel::FIRST, FeatureLevel::NEWEST] {
            let full = full.encode(FeatureLevel::NEWEST);
            state.heartbeat(identity(2), &full).await;
            let to = PeerIdentity { level: from, ..identity(3) };
            let reply = state.heartbeat(to, &beat(3, 1).encode(from)).await;
            let reply = BeatReply::decode(&reply, from).unwrap();
            let reads = from == FeatureLevel::NEWEST;
            let expected = if reads { told.clone() } else { vec![] };
            assert_eq!((reply.full_disks, reply.clock.is_some()), (expected, reads));
        }
    }
}

#[test]
fn every_node_reports_lagging_replicas_until_their_leader_is_fenced() {
    let mut metadata = fake::cluster(3, 1);
    let controller = active_controller(&metadata);
    controller.quorum_until(UptimeMs(u64::MAX));
    let leader = state();
    let other = state();
    let partition = fake::partition(0);
    let behind = || vec![OutOfSync { partition, epoch: Epoch(1), replicas: vec![NodeId(3)] }];
    let goes_round = |broker_epoch: u64, now: u64| {
        for (node, of, behind) in [(2, &leader, behind()), (3, &other, Vec::new())] {
            let lag = of.tell_lag(UptimeMs(now), || behind);
            let request =
                BeatRequest { lag, ..beat(node, if node == 2 { broker_epoch } else { 1 }) };
            of.answered(&controller.heard(request, UptimeMs(now)));
        }
    };
    let keeps_up = |of: &ControllerState| of.lag().is_in_sync(partition, Epoch(1), NodeId(3));
    goes_round(1, 2_000);
    assert!(!keeps_up(&other));
    goes_round(1, 2_100);
    assert!(!keeps_up(&leader), "the leader shows what all show");
    fake::apply(&mut metadata, &fake::fence(2, 1));
    controller.review(&metadata, UptimeMs(4_000));
    goes_round(1, 4_000);
    assert!(keeps_up(&other), "a fenced broker epoch is of no interest");
    // The leader reports again, because the list of the controller lacks it.
    for now in [5_500, 7_000] {
        goes_round(1, now);
        assert!(keeps_up(&other), "a fenced broker epoch has nothing to say");
    }
}

#[tokio::test]
async fn nobody_beats_for_another_and_what_is_no_beat_extends_nothing() {
    let state = active_controller(&fake::cluster(3, 1));
    state.quorum_until(UptimeMs(u64::MAX));
    let level = identity(1).level;
    let answer = async |from, bytes: &[u8]| {
        let answer = state.heartbeat(identity(from), bytes).await;
        BeatReply::decode(&answer, level).unwrap().answer
    };
    assert_eq!(answer(2, &beat(2, 1).encode(level)).await, Answer::Extended);
    assert_eq!(answer(3, &beat(2, 1).encode(level)).await, Answer::Withheld);
    assert_eq!(answer(2, b"beat").await, Answer::Withheld);
}

#[test]
fn the_newest_broker_epoch_whose_connection_ended_is_known_until_it_is_settled() {
    let state = state();
    let with_epoch =
        |broker_epoch| PeerIdentity { broker_epoch: BrokerEpoch(broker_epoch), ..identity(2) };
    for broker_epoch in [1, 3, 2] {
        state.peer_ended(with_epoch(broker_epoch));
    }
    let checked = Ended { broker_epoch: BrokerEpoch(3), connections: 3 };
    assert_eq!(state.ended(), [(NodeId(2), checked)]);
    // This connection ends during the check.
    state.peer_ended(with_epoch(3));
    state.settled(NodeId(2), checked);
    let later = Ended { connections: 4, ..checked };
    assert_eq!(state.ended(), [(NodeId(2), later)]);
    state.settled(NodeId(2), later);
    assert_eq!(state.ended(), []);
}

#[test]
fn what_the_controller_says_of_others_is_kept() {
    let state = state();
    let reply = BeatReply { silent: vec![(NodeId(3), 1200)], ..state.no_controller() };
    state.answered(&reply);
    assert_eq!(state.node_reports().silent, BTreeMap::from([(NodeId(3), 1200)]));
    state.answered(&state.no_controller());
    assert!(state.node_reports().silent.is_empty());
}
