//! The controller in a cluster that answers by script.

use walrus_controller::liveness::{Answer, Heartbeat};
use walrus_metadata::{
    Assign, Assignment, NodeChange, SetNodeState,
    quorum::{DEAD_MS, MembershipChange},
};
use walrus_raft::RaftPeer;
use walrus_replication::isr::LagReport;
use walrus_types::ClusterId;

use super::*;
use crate::{
    clock::Clock,
    controller::{
        fake::{self, Fake, Fate},
        messages::BeatRequest,
        times::Times,
    },
    peer::PeerIdentity,
};

fn controller(cluster: &Arc<Fake>) -> ControllerTerm<Fake> {
    let state = ControllerState::new(NodeId(1), Clock::start(), Times::default());
    controller_of(cluster, state)
}

fn controller_of(cluster: &Arc<Fake>, state: Arc<ControllerState>) -> ControllerTerm<Fake> {
    state.begin(3, None, cluster.uptime());
    let mut controller = ControllerTerm::new(Arc::clone(cluster), state);
    controller.review(&cluster.metadata());
    controller
}

/// Waits for the end of all tasks.
async fn settle(controller: &mut ControllerTerm<Fake>) {
    while let Some(event) = controller.under_way.join_next().await {
        controller.ended(whole(event));
        let metadata = controller.metadata();
        controller.review(&metadata);
    }
}

fn beat_of(node: i32, broker_epoch: u64) -> BeatRequest {
    let beat =
        Heartbeat { broker_epoch: BrokerEpoch(broker_epoch), applied: 1, ..Heartbeat::default() };
    BeatRequest { node: NodeId(node), beat, lag: LagReport::default(), load: None }
}

fn beat(controller: &ControllerTerm<Fake>, node: i32, broker_epoch: u64) -> Answer {
    controller.state.heard(beat_of(node, broker_epoch), controller.cluster.uptime()).answer
}

fn identity(node: i32, broker_epoch: u64) -> PeerIdentity {
    PeerIdentity {
        cluster: Some(ClusterId::default()),
        node: NodeId(node),
        storage: fake::member(node).storage,
        broker_epoch: BrokerEpoch(broker_epoch),
        level: walrus_metadata::FeatureLevel::NEWEST,
    }
}

fn voters(nodes: &[i32]) -> Vec<walrus_raft::QuorumMember> {
    let member = |node: &i32| walrus_raft::QuorumMember {
        id: RaftId::from(fake::member(*node).storage),
        peer: RaftPeer { node: NodeId(*node), host: "h".into(), port: 1 },
        votes: true,
        is_changing: false,
        lag_entries: Some(0),
        heard_ms: None,
    };
    nodes.iter().map(member).collect()
}

fn fences(cluster: &Fake) -> Vec<i32> {
    let fenced = |command: &Command| match command {
        Command::Fence(fence) => Some(fence.node.0),
        _ => None,
    };
    cluster.log.lock().commands.iter().filter_map(fenced).collect()
}

fn state_of(cluster: &Fake, node: i32) -> NodeState {
    cluster.metadata().node(NodeId(node)).unwrap().state
}

#[tokio::test]
async fn a_killed_process_is_fenced_and_sealed_without_waiting_for_silence() {
    let cluster = Fake::of({
        let mut metadata = fake::cluster(3, 0);
        fake::add_topic(&mut metadata, fake::partition(0).topic, &[2, 1, 3], 8);
        metadata
    });
    let mut controller = controller(&cluster);
    assert_eq!(beat(&controller, 2, 1), Answer::Extended);
    cluster.down(2);
    controller.state.peer_ended(identity(2, 1));
    controller.probe();
    settle(&mut controller).await;
    assert_eq!((fences(&cluster), state_of(&cluster, 2)), (vec![2], NodeState::Fenced));
    assert_eq!(cluster.metadata().left_open().count(), 0);
    assert_eq!(controller.state.ended(), []);
    assert_eq!(beat(&controller, 2, 1), Answer::Fenced);
}

#[tokio::test]
async fn a_process_that_still_listens_is_left_alone() {
    let cluster = Fake::of(fake::cluster(3, 1));
    let mut controller = controller(&cluster);
    controller.state.peer_ended(identity(2, 1));
    controller.probe();
    settle(&mut controller).await;
    assert_eq!(cluster.log.lock().probes.len(), PROBES_MS.len());
    assert_eq!((fences(&cluster), controller.state.ended()), (vec![], vec![]));
}

#[tokio::test]
async fn a_process_that_ends_just_after_its_last_probe_is_probed_again() {
    let cluster = Fake::of(fake::cluster(3, 1));
    let mut controller = controller(&cluster);
    controller.state.peer_ended(identity(2, 1));
    controller.probe();
    let still_listens = controller.under_way.join_next().await.unwrap();
    cluster.down(2);
    controller.state.peer_ended(identity(2, 1));
    controller.probe();
    controller.ended(whole(still_listens));
    settle(&mut controller).await;
    assert_eq!((fences(&cluster), controller.state.ended()), (vec![2], vec![]));
}

#[tokio::test]
async fn what_is_fenced_or_not_there_yet_is_not_looked_for() {
    let cluster = Fake::of(fake::cluster(3, 1));
    cluster.apply(&fake::fence(2, 1));
    let mut controller = controller(&cluster);
    cluster.down(2);
    cluster.down(3);
    controller.state.peer_ended(identity(2, 1));
    controller.state.peer_ended(identity(3, 2));
    controller.probe();
    settle(&mut controller).await;
    assert_eq!(cluster.log.lock().probes, [] as [i32; 0]);
    let unregistered = Ended { broker_epoch: BrokerEpoch(2), connections: 1 };
    assert_eq!(controller.state.ended(), [(NodeId(3), unregistered)]);
    // It registers and then fails.
    cluster.apply(&fake::register(3, 2));
    controller.review(&cluster.metadata());
    settle(&mut controller).await;
    assert_eq!(fences(&cluster), [3]);
}

#[tokio::test]
async fn a_restarted_process_that_ends_is_noticed_too() {
    let cluster = Fake::of(fake::cluster(3, 1));
    cluster.apply(&fake::register(2, 2));
    let mut controller = controller(&cluster);
    cluster.down(2);
    // The connection is from the earlier broker epoch.
    controller.state.peer_ended(identity(2, 1));
    controller.probe();
    settle(&mut controller).await;
    assert_eq!((fences(&cluster), state_of(&cluster, 2)), (vec![2], NodeState::Fenced));
}

#[tokio::test]
async fn a_new_controller_looks_at_once_for_those_whose_connections_ended_before() {
    let cluster = Fake::of(fake::cluster(3, 4));
    let state = ControllerState::new(NodeId(2), Clock::start(), Times::default());
    state.peer_ended(identity(1, 1));
    cluster.down(1);
    let mut controller = controller_of(&cluster, state);
    settle(&mut controller).await;
    assert_eq!((fences(&cluster), cluster.metadata().left_open().count()), (vec![1], 0));
}

#[tokio::test]
async fn a_new_controller_seals_what_lives_that_are_over_have_left() {
    let mut metadata = fake::cluster(3, 4);
    fake::apply(&mut metadata, &fake::fence(1, 1));
    let cluster = Fake::of(metadata);
    cluster.down(1);
    let mut controller = controller(&cluster);
    settle(&mut controller).await;
    assert_eq!(cluster.metadata().left_open().count(), 0);
    assert!(controller.sealing.is_empty());
}

#[tokio::test]
async fn segments_of_an_earlier_broker_epoch_of_a_restarted_node_are_sealed() {
    let cluster = Fake::of(fake::cluster(3, 4));
    let mut controller = controller(&cluster);
    cluster.apply(&fake::register(1, 2));
    controller.review(&cluster.metadata());
    settle(&mut controller).await;
    assert_eq!(cluster.metadata().left_open().count(), 0);
    assert_eq!(fences(&cluster), [] as [i32; 0]);
}

#[tokio::test]
async fn single_copies_are_left_to_their_node() {
    let cluster = Fake::of(fake::cluster(1, 4));
    let mut controller = controller(&cluster);
    cluster.apply(&fake::register(1, 2));
    controller.review(&cluster.metadata());
    settle(&mut controller).await;
    assert_eq!(cluster.metadata().left_open().count(), 4);
    assert_eq!(cluster.log.lock().commands, []);
}

#[tokio::test]
async fn who_is_not_heard_for_a_whole_ttl_is_fenced_and_not_before() {
    let cluster = Fake::of(fake::cluster(3, 1));
    let mut controller = controller(&cluster);
    for _ in 0..22 {
        cluster.pass(50);
        beat(&controller, 1, 1);
        beat(&controller, 2, 1);
        controller.tick();
        settle(&mut controller).await;
        assert_eq!(fences(&cluster), [] as [i32; 0]);
    }
    cluster.pass(50);
    controller.tick();
    settle(&mut controller).await;
    assert_eq!(fences(&cluster), [3]);
}

#[tokio::test]
async fn a_fence_that_was_not_applied_is_asked_for_again() {
    let cluster = Fake::of(fake::cluster(3, 1));
    cluster.log.lock().fates.extend([Fate::Dropped, Fate::NotLeader]);
    let mut controller = controller(&cluster);
    cluster.down(1);
    controller.state.peer_ended(identity(1, 1));
    controller.probe();
    settle(&mut controller).await;
    let mut waited = 0;
    while state_of(&cluster, 1) != NodeState::Fenced {
        cluster.pass(50);
        waited += 50;
        for node in [2, 3] {
            beat(&controller, node, 1);
        }
        controller.tick();
        settle(&mut controller).await;
    }
    assert_eq!((fences(&cluster), waited), (vec![1, 1, 1], 1000));
    assert_eq!(cluster.metadata().left_open().count(), 0);
}

#[tokio::test]
async fn a_controller_that_hears_no_majority_extends_nothing_until_it_does() {
    let cluster = Fake::of(fake::cluster(3, 1));
    cluster.pass(1000);
    let mut controller = controller(&cluster);
    for (age_ms, is_proven) in [(100, true), (201, false), (100, true)] {
        cluster.log.lock().quorum_age_ms = age_ms;
        controller.tick();
        let term = controller.state.heard(beat_of(2, 1), cluster.uptime()).term;
        let proof = controller.state.was_only_controller(term, cluster.uptime());
        assert_eq!(futures::FutureExt::now_or_never(proof), is_proven.then_some(true));
    }
}

#[tokio::test]
async fn the_heirs_of_a_controller_whose_process_is_gone_ask_for_an_election_in_turn() {
    for (of_group, turn) in [([1, 3, 4], 0), ([2, 3, 1], 1)] {
        let cluster = Fake::of(fake::cluster(4, 0));
        cluster.leads(3, 7);
        cluster.log.lock().members = voters(&of_group);
        let state = ControllerState::new(NodeId(1), Clock::start(), Times::default());
        // The connection of another broker, and one of a running process.
        state.peer_ended(identity(2, 1));
        succeed(&*cluster, &state).await;
        assert!(cluster.log.lock().elections.is_empty());
        cluster.down(3);
        let began = Instant::now();
        state.peer_ended(identity(3, 1));
        succeed(&*cluster, &state).await;
        let waited = cluster.log.lock().elections[0].duration_since(began.into_std());
        assert!(waited >= Times::default().first_election() + SUCCESSOR_EACH * turn, "{waited:?}");
        assert_eq!(state.ended().len(), 2, "whoever leads looks again");
    }
}

#[tokio::test]
async fn a_learner_that_is_heard_is_given_a_vote_one_at_a_time() {
    let cluster = Fake::of(fake::cluster(3, 0));
    let mut members = voters(&[1, 2, 3]);
    members[1..].iter_mut().for_each(|member| member.votes = false);
    cluster.log.lock().members = members;
    let mut controller = controller(&cluster);
    controller.tick();
    settle(&mut controller).await;
    assert_eq!(cluster.log.lock().membership_changes, [], "nobody was heard yet");
    beat(&controller, 2, 1);
    beat(&controller, 3, 1);
    cluster.pass(MEMBERSHIP_EACH_MS);
    controller.tick();
    controller.tick();
    settle(&mut controller).await;
    let promoted = MembershipChange::Promote(fake::member(2).storage);
    assert_eq!(cluster.log.lock().membership_changes, [promoted]);
}

#[tokio::test]
async fn a_join_is_given_up_when_the_learner_has_not_responded_for_minutes() {
    let cluster = Fake::of(fake::cluster(1, 0));
    let mut members = voters(&[1, 2, 3]);
    members[1].votes = false;
    members[1].heard_ms = Some(100);
    members[2].votes = false;
    cluster.log.lock().members = members;
    let mut controller = controller(&cluster);
    // The script keeps an expelled member, as if it had joined again at once.
    for (wait_ms, expulsions) in [(0, 0), (DEAD_MS / 2, 0), (DEAD_MS / 2, 1), (DEAD_MS / 2, 1)] {
        cluster.pass(wait_ms);
        controller.look_at_members(cluster.uptime());
        settle(&mut controller).await;
        let expected = vec![MembershipChange::Expel(fake::member(3).storage); expulsions];
        assert_eq!(cluster.log.lock().membership_changes, expected);
    }
}

#[tokio::test]
async fn a_removed_broker_leaves_the_metadata_quorum_even_if_only_one_remains() {
    let cluster = Fake::of(fake::cluster(2, 0));
    cluster.log.lock().members = voters(&[1, 2]);
    cluster.apply(&fake::fence(2, 1));
    let remove = SetNodeState { node: NodeId(2), expected: None, change: NodeChange::Remove };
    cluster.apply(&Command::SetNodeState(remove));
    assert!(is_alone(&cluster.metadata()));
    let changed = async {
        while cluster.log.lock().membership_changes.is_empty() {
            sleep(TICK / 10).await;
        }
    };
    tokio::select! {
        () = controller(&cluster).run() => panic!("the term has ended"),
        waited = timeout(Duration::from_secs(10), changed) => waited.unwrap(),
    }
    let expelled = MembershipChange::Expel(fake::member(2).storage);
    assert_eq!(cluster.log.lock().membership_changes, [expelled]);
}

#[tokio::test]
async fn a_controller_that_is_the_only_broker_ends_completed_reassignments() {
    let cluster = Fake::of(fake::cluster(1, 1));
    let state = ControllerState::new(NodeId(1), Clock::start(), Times::default());
    let running = tokio::spawn(run(Arc::clone(&cluster), state));
    cluster.leads(1, 4);
    let partition = fake::partition(0);
    let is_assigned = |metadata: &Metadata| {
        metadata.partition(partition).is_some_and(|chain| chain.assignment().is_some())
    };
    let mut views = cluster.views();
    // The first one is older than the term, and the second one begins during it.
    for _ in 0..2 {
        let assignment = Some(Assignment { to: vec![NodeId(1)], from: vec![NodeId(1)] });
        cluster.apply(&Command::Assign(vec![Assign { partition, expected: None, assignment }]));
        assert!(is_assigned(&cluster.metadata()));
        let ended = views.wait_for(|metadata| !is_assigned(metadata));
        assert!(timeout(Duration::from_secs(10), ended).await.is_ok(), "it is still assigned");
    }
    running.abort();
}

#[tokio::test]
async fn a_reign_begins_with_the_lead_and_ends_with_it() {
    let cluster = Fake::of(fake::cluster(3, 0));
    let state = ControllerState::new(NodeId(1), Clock::start(), Times::default());
    let running = tokio::spawn(run(Arc::clone(&cluster), Arc::clone(&state)));
    for (leader, here) in [(2, false), (1, true), (3, false), (1, true)] {
        cluster.leads(leader, 4);
        while state.is_controller() != here {
            tokio::task::yield_now().await;
        }
    }
    running.abort();
    drop(running.await);
    assert!(!state.is_controller());
}

#[tokio::test]
async fn a_controller_ends_when_its_metadata_log_fails() {
    let cluster = Fake::of(fake::cluster(3, 1));
    let state = ControllerState::new(NodeId(1), Clock::start(), Times::default());
    let running = tokio::spawn(run(Arc::clone(&cluster), Arc::clone(&state)));
    cluster.leads(1, 4);
    while !state.is_controller() {
        tokio::task::yield_now().await;
    }
    cluster.quorum_stops();
    timeout(Duration::from_secs(10), running).await.unwrap().unwrap();
    assert!(!state.is_controller());
}

#[tokio::test]
async fn nobody_is_answered_before_all_that_was_committed_is_applied() {
    let cluster = Fake::of(fake::cluster(3, 1));
    let state = ControllerState::new(NodeId(1), Clock::start(), Times::default());
    let running = tokio::spawn(run(Arc::clone(&cluster), Arc::clone(&state)));
    let beat = || {
        let beat = Heartbeat { broker_epoch: BrokerEpoch(1), applied: 1, ..Heartbeat::default() };
        state.heard(
            BeatRequest { node: NodeId(2), beat, lag: LagReport::default(), load: None },
            cluster.uptime(),
        )
    };
    cluster.caught_up_to(3);
    // It becomes leader, loses that and becomes leader again, before it has applied anything.
    for (leader, term) in [(1, 4), (3, 5), (1, 6)] {
        cluster.leads(leader, term);
        for _ in 0..100 {
            tokio::task::yield_now().await;
        }
        assert!(!state.is_controller() && beat().controller.is_none(), "in term {term}");
    }
    // A fence that it has not applied yet.
    cluster.apply(&fake::fence(2, 1));
    cluster.caught_up_to(6);
    while !state.is_controller() {
        tokio::task::yield_now().await;
    }
    assert_eq!((beat().answer, beat().term), (Answer::Fenced, 6));
    running.abort();
}

#[tokio::test]
async fn a_controller_knows_whom_it_follows() {
    let cluster = Fake::of(fake::cluster(3, 1));
    let state = ControllerState::new(NodeId(1), Clock::start(), Times::default());
    let mut leadership = cluster.leadership();
    let mut before = None;
    for (leader, term) in [(2, 4), (3, 5), (1, 6)] {
        cluster.leads(leader, term);
        let elected = elected(&*cluster, &state, &mut leadership, &mut before);
        tokio::select! {
            biased;
            leads = elected => assert_eq!((leader, leads), (1, Some(6))),
            () = tokio::task::yield_now() => assert_ne!(leader, 1),
        }
    }
    assert_eq!(before, Some(RaftId::from(fake::member(3).storage)));
}

#[tokio::test]
async fn a_node_that_has_too_many_leases_is_asked_to_give_some_away() {
    let cluster = Fake::of(fake::cluster(3, 9));
    let mut controller = controller(&cluster);
    for _ in 0..25 {
        cluster.pass(50);
        for node in 1..=3 {
            beat(&controller, node, 1);
        }
        controller.tick();
        settle(&mut controller).await;
    }
    let log = cluster.log.lock();
    let orders: Vec<_> = log.orders.iter().map(|(node, orders)| (*node, orders.0.len())).collect();
    assert_eq!(orders, [(1, 6)]);
}

#[tokio::test]
async fn a_seal_that_lacks_replicas_stops_neither_repair_nor_balance_of_other_partitions() {
    let mut metadata = fake::cluster(4, 9);
    fake::seal(&mut metadata, &[1], &[1, 2, 3]);
    fake::add_topic(&mut metadata, walrus_types::TopicId::default(), &[4], 1);
    fake::apply(&mut metadata, &fake::fence(4, 1));
    let cluster = Fake::of(metadata);
    cluster.down(4);
    let mut controller = controller(&cluster);
    let has_both = || {
        let log = cluster.log.lock();
        !log.repairs.is_empty() && !log.orders.is_empty()
    };
    while !has_both() {
        assert!(cluster.uptime().0 < 60_000, "{:?}", cluster.log.lock());
        cluster.pass(50);
        for node in 1..=3 {
            beat(&controller, node, 1);
        }
        controller.tick();
        if let Ok(Some(event)) = timeout(TICK / 10, controller.under_way.join_next()).await {
            controller.ended(whole(event));
        }
    }
    assert_eq!(controller.sealing.len(), 1);
}

#[tokio::test]
async fn single_copies_are_sealed_again_if_their_node_fails_again_while_another_seal_is_blocked() {
    let mut metadata = fake::cluster(4, 0);
    fake::add_topic(&mut metadata, fake::partition(0).topic, &[4, 3], 1);
    fake::add_topic(&mut metadata, walrus_types::TopicId::default(), &[4], 1);
    fake::apply(&mut metadata, &fake::fence(4, 1));
    let cluster = Fake::of(metadata);
    cluster.down(3);
    cluster.down(4);
    let mut controller = controller(&cluster);
    assert_eq!(controller.sealing.len(), 2);

    cluster.apply(&fake::register(4, 2));
    controller.review(&cluster.metadata());
    let event = timeout(Duration::from_secs(10), controller.under_way.join_next()).await;
    controller.ended(whole(event.unwrap().unwrap()));
    assert_eq!(controller.sealing.len(), 1);

    cluster.apply(&fake::fence(4, 2));
    controller.review(&cluster.metadata());
    assert_eq!(controller.sealing.len(), 2);
}
