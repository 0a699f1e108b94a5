use walrus_metadata::{ConfigResource, NodeChange, SetConfigs, SetNodeState};
use walrus_types::Offset;

use super::*;
use crate::{
    clock::Clock,
    controller::fake::{self, Fake, Fate, seal},
    controller::times::Times,
};

/// Three brokers, and partitions with one sealed segment each that only broker 1 has.
fn grown(partitions: usize) -> Metadata {
    let mut metadata = fake::cluster(3, partitions);
    seal(&mut metadata, &[1], &[1, 2, 3]);
    metadata
}

struct Desk {
    cluster: Arc<Fake>,
    state: Arc<ControllerState>,
    repair: Repair,
}

impl Desk {
    fn of(metadata: Metadata) -> Self {
        let cluster = Fake::of(metadata);
        let state = ControllerState::new(NodeId(1), Clock::start(), Times::default());
        Self { cluster, state, repair: Repair::default() }
    }

    /// One check with everything that follows from it. Returns the number of copies.
    async fn go(&mut self) -> usize {
        let Survey { backlog, sets, .. } = self.repair.survey(&*self.cluster, &self.state)();
        self.repair.found(backlog);
        if !sets.is_empty() {
            remove_replicas(Arc::clone(&self.cluster), sets).await;
        }
        let wanted = self.repair.next(&self.cluster.metadata(), self.cluster.uptime());
        let count = wanted.len();
        for wanted in wanted {
            let segment = wanted.segment;
            let is_made = make(Arc::clone(&self.cluster), Arc::clone(&self.state), wanted).await;
            self.repair.ended(segment, is_made, self.cluster.uptime());
        }
        count
    }

    fn holders(&self, index: i32) -> Vec<i32> {
        let metadata = self.cluster.metadata();
        let (_, sealed) =
            metadata.partition(fake::partition(index)).unwrap().sealed().first().unwrap();
        sealed.replicas.iter().map(|member| member.node.0).collect()
    }

    fn change(&self, node: i32, change: NodeChange) {
        let set = SetNodeState { node: NodeId(node), expected: None, change };
        let reply = self.cluster.apply(&Command::SetNodeState(set));
        assert!(matches!(reply, Reply::NodeStateSet(Ok(_))), "{reply:?}");
    }
}

#[tokio::test]
async fn what_one_node_has_alone_is_copied_to_the_others_and_then_nothing_is() {
    let mut desk = Desk::of(grown(3));
    assert!(desk.repair.is_due(&desk.cluster.metadata(), UptimeMs(0)));
    while desk.go().await > 0 {
        desk.cluster.pass(1_000);
    }
    for index in 0..3 {
        let mut holders = desk.holders(index);
        holders.sort_unstable();
        assert_eq!(holders, [1, 2, 3]);
    }
    assert_eq!(desk.cluster.log.lock().repairs.len(), 6, "each copy once");
    let metadata = desk.cluster.metadata();
    let chain = metadata.partition(fake::partition(0)).unwrap();
    assert_eq!(chain.sealed().first().unwrap().1.digest, Some(Digest::from(7)));
    assert!(!desk.repair.is_due(&metadata, desk.cluster.uptime()));
}

#[tokio::test]
async fn a_copy_that_is_under_way_is_asked_for_again_and_one_that_fails_is_made_later() {
    let mut desk = Desk::of(grown(1));
    desk.cluster.log.lock().repair_is_under_way = true;
    assert_eq!(desk.go().await, 1);
    assert_eq!((desk.holders(0).len(), desk.cluster.log.lock().repairs.len()), (2, 2));
    let missing = if desk.holders(0).contains(&2) { 3 } else { 2 };
    desk.cluster.down(missing);
    assert_eq!((desk.go().await, desk.holders(0).len()), (1, 2));
    desk.cluster.up(missing);
    assert_eq!(desk.go().await, 0, "it waits for a while");
    desk.cluster.pass(1_000);
    assert_eq!((desk.go().await, desk.holders(0).len()), (1, 3));
}

#[tokio::test]
async fn a_copy_goes_to_another_node_when_its_silent_target_is_fenced() {
    let mut desk = Desk::of(grown(1));
    let cluster = Arc::clone(&desk.cluster);
    cluster.log.lock().hangs.insert(2);
    let mut going = Box::pin(desk.go());
    assert!(timeout(ASK_AGAIN, &mut going).await.is_err(), "node 2 is silent");
    cluster.apply(&fake::fence(2, 1));
    assert_eq!(timeout(ANSWER_MAX, going).await, Ok(1));
    cluster.pass(1_000);
    assert_eq!((desk.go().await, desk.holders(0)), (1, vec![1, 3]));
}

#[tokio::test]
async fn a_target_that_is_not_ready_is_asked_again_at_once() {
    let mut desk = Desk::of(grown(1));
    desk.cluster.log.lock().repair_is_early = true;
    assert_eq!((desk.go().await, desk.holders(0).len()), (1, 2));
    assert_eq!(desk.cluster.log.lock().repairs.len(), 2);
}

#[tokio::test]
async fn who_proposes_for_nothing_finds_the_copy_again() {
    let mut desk = Desk::of(grown(1));
    desk.cluster.log.lock().fates.push_back(Fate::NotLeader);
    assert_eq!((desk.go().await, desk.holders(0)), (1, vec![1]));
    desk.cluster.pass(1_000);
    assert_eq!((desk.go().await, desk.holders(0).len()), (1, 2));
}

#[tokio::test]
async fn a_node_that_drains_is_let_go_when_others_have_what_it_had() {
    let mut metadata = fake::cluster(4, 1);
    seal(&mut metadata, &[1, 2, 3], &[1, 2, 3]);
    let mut desk = Desk::of(metadata);
    assert_eq!(desk.go().await, 0);
    desk.change(2, NodeChange::Drain);
    assert_eq!(desk.go().await, 1);
    assert_eq!(desk.holders(0), [1, 3, 4]);
    // Without another broker to replace it, it keeps its replica.
    desk.change(4, NodeChange::Drain);
    assert_eq!((desk.go().await, desk.holders(0)), (0, vec![1, 3, 4]));
}

/// Three brokers have a segment with replication factor 3, and broker 2 drains and is removable.
fn removing() -> Desk {
    let mut metadata = fake::cluster(3, 1);
    seal(&mut metadata, &[1, 2, 3], &[1, 2, 3]);
    fake::upgrade(&mut metadata);
    let desk = Desk::of(metadata);
    desk.change(2, NodeChange::Drain);
    desk.state.begin(1, None, desk.cluster.uptime());
    desk.state.note_removable(NodeId(2), desk.cluster.uptime());
    desk
}

#[tokio::test]
async fn a_node_loses_its_replicas_only_while_its_removal_keeps_saying_so() {
    let mut desk = removing();
    desk.cluster.pass(60_000);
    assert_eq!((desk.go().await, desk.holders(0)), (0, vec![1, 2, 3]));
    desk.state.note_removable(NodeId(2), desk.cluster.uptime());
    assert_eq!((desk.go().await, desk.holders(0)), (1, vec![1, 3]));
}

#[tokio::test]
async fn a_check_drops_nothing_if_another_node_was_fenced_meanwhile() {
    let mut desk = removing();
    let survey = desk.repair.survey(&*desk.cluster, &desk.state)();
    desk.repair.found(survey.backlog);
    let check = desk.repair.next(&desk.cluster.metadata(), desk.cluster.uptime()).pop().unwrap();
    assert_eq!((check.task, check.to.node), (Task::Check, NodeId(1)));
    desk.cluster.apply(&fake::fence(3, 1));
    desk.state.review(&desk.cluster.metadata(), desk.cluster.uptime());
    assert!(make(Arc::clone(&desk.cluster), Arc::clone(&desk.state), check).await);
    assert_eq!(desk.holders(0), [1, 2, 3]);
}

#[tokio::test]
async fn a_segment_that_is_gone_meanwhile_is_let_be() {
    let mut desk = Desk::of(grown(1));
    let metadata = desk.cluster.metadata();
    let survey = desk.repair.survey(&*desk.cluster, &desk.state)();
    desk.repair.found(survey.backlog);
    let prune = walrus_metadata::Prune {
        partition: fake::partition(0),
        expected: metadata.partition(fake::partition(0)).unwrap().open().key.epoch,
        log_start: Offset(10),
    };
    desk.cluster.apply(&Command::Prune(vec![prune]));
    assert_eq!(desk.repair.next(&desk.cluster.metadata(), UptimeMs(0)), []);
}

#[tokio::test]
async fn a_copy_goes_at_the_lowest_throttle_of_its_nodes_or_else_at_the_setting() {
    let [follower, leader] = RATE_CONFIGS;
    let all = ConfigResource::Cluster;
    let source = ConfigResource::Node(NodeId(1));
    for (configs, expected) in [
        (vec![], 64 << 20),
        (vec![(all, follower, 900_000_000)], 900_000_000),
        (vec![(all, follower, 900_000), (source, leader, 700_000)], 700_000),
        (vec![(source, leader, 0)], BYTES_PER_SECOND_MIN),
    ] {
        let mut desk = Desk::of(grown(1));
        for (resource, key, rate) in configs {
            let changes = vec![(key.to_owned(), Some(format!("{rate}")))];
            desk.cluster.apply(&Command::SetConfigs(vec![SetConfigs { resource, changes }]));
        }
        assert_eq!(desk.go().await, 1);
        assert_eq!(desk.cluster.log.lock().repairs[0].1.bytes_per_second, expected);
    }
}
