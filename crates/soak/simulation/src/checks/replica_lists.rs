//! The lists of replicas in Metadata are true, while a cluster grows and its nodes restart.
//!
//! The scene has a cluster of its own, so that it knows when that is at rest, and which node is dead.

use std::{collections::BTreeMap, rc::Rc, sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use walrus_kafka_client::Isolation;
use walrus_metadata::{Metadata, Segment};
use walrus_types::{NodeId, ReplicaId, SegmentId, chance::Chance};
use walrus_wire::kafka_protocol::messages::{BrokerId, MetadataRequest};

use super::{
    ask::{Asker, Reading},
    partition::{Partition, View},
    probe::{self, patiently},
};
use crate::{
    cluster::{Cluster, POLL_EVERY, RECOVERY_MAX},
    node::Node,
    operator::act::Act,
    outcome::{Failure, Rule},
    run::Run,
    scenario::{ClusterPlan, Topic},
};

const PARTITIONS: i32 = 4;
const NODES_MAX: usize = 6;
/// Longer than the controller's pauses between its looks at the balance and at the copies.
const AT_REST_AFTER: Duration = Duration::from_secs(12);
/// After this time a dead node is fenced, and its partitions have other leaders.
const FAILED_OVER_AFTER: Duration = Duration::from_secs(5);
/// After this time other nodes stand in for a dead one.
const REPLACED_AFTER: Duration = Duration::from_secs(18);

/// A partition as Kafka's tools see it, and where its segments were at that moment.
struct Shown {
    partition: Partition,
    view: View,
    replicas: Vec<NodeId>,
    in_sync: Vec<NodeId>,
}

struct Watch<'a> {
    run: &'a Run,
    cluster: Rc<Cluster>,
    topics: Vec<Topic>,
    asker: Asker,
}

/// Joins and restarts nodes in a drawn order.
pub(crate) async fn play(
    run: &Rc<Run>,
    act: &Act<'_>,
    seed: u64,
    steps: u32,
) -> Result<(), Failure> {
    let random = &mut Chance::seeded(seed);
    let mut plan = ClusterPlan { nodes: 3, bucket: false, ..run.cluster.plan.clone() };
    // A restart must end before the repairs begin.
    plan.settings.remove("repair.delay-ms");
    let topic = |replicas: i16| Topic {
        name: format!("listed-{replicas}"),
        partitions: PARTITIONS,
        replicas,
        config: [("retention.ms".to_owned(), "-1".to_owned())].into(),
    };
    let topics = (1..=3).map(topic).collect();
    let mut watch = Watch { run, cluster: run.add_cluster(plan), topics, asker: Asker::new() };
    Box::pin(watch.cluster.set_up(&watch.topics)).await?;
    let played = Box::pin(watch.take_steps(random, steps)).await;
    played.map_err(|why| Rule::ListsAreTrue.broken(why))?;
    act.took_effect(&[]);
    for node in watch.cluster.nodes() {
        node.retire();
    }
    Ok(())
}

impl Watch<'_> {
    async fn take_steps(&mut self, random: &mut Chance, steps: u32) -> Result<(), String> {
        for step in 0..steps {
            self.write(None).await?;
            let nodes = self.cluster.nodes();
            let node = &nodes[random.index(nodes.len())];
            // Only a cluster with a spare node has stand-ins for three replicas.
            if step == 0 || nodes.len() < NODES_MAX && random.one_in(2) {
                let joined = self.cluster.join(node);
                let is_member = async || self.has_registered(&joined).await;
                patiently(RECOVERY_MAX, is_member).await?;
                self.come_to_rest().await?;
            } else {
                Box::pin(self.restart(node, random.one_in(2))).await?;
            }
        }
        Ok(())
    }

    async fn has_registered(&self, node: &Node) -> Result<(), String> {
        let metadata = self.cluster.metadata().await.ok_or("no node serves")?;
        match metadata.node(node.id) {
            Some(known) if known.state.serves() && node.is_running() => Ok(()),
            Some(_) | None => Err(format!("{} does not serve", node.name())),
        }
    }

    async fn restart(&mut self, node: &Node, is_killed: bool) -> Result<(), String> {
        let before = self.look().await?;
        let down = if is_killed { node.kill() } else { node.stop().await };
        sleep(FAILED_OVER_AFTER).await;
        for shown in before.iter().filter(|shown| shown.has_spare(node.id)) {
            self.read_all(&shown.partition).await?;
        }
        self.write(Some(node.id)).await?;
        sleep(REPLACED_AFTER).await;
        self.write(Some(node.id)).await?;
        for shown in self.look().await? {
            shown.blames_only(node.id)?;
            self.run.count("lists: judged with a dead node", 1);
        }
        drop(down);
        patiently(RECOVERY_MAX, async || self.has_registered(node).await).await?;
        let after = self.come_to_rest().await?;
        let places = sealed_places(&after);
        for (segment, was) in sealed_places(&before) {
            if places.get(&segment).is_some_and(|now| *now != was) {
                return Err(format!("the restart of {} has moved {segment}", node.name()));
            }
        }
        Ok(())
    }

    /// Writes a record to each partition that does not depend on the dead node.
    async fn write(&mut self, dead: Option<NodeId>) -> Result<(), String> {
        for shown in self.look().await? {
            if shown.replicas.iter().any(|node| Some(*node) != dead) {
                let write = async || probe::write(&self.cluster, &shown.partition).await;
                patiently(RECOVERY_MAX, write).await?;
            }
        }
        Ok(())
    }

    /// Fetches from each sealed segment.
    async fn read_all(&mut self, partition: &Partition) -> Result<(), String> {
        let Self { cluster, asker, run, .. } = self;
        let attempt = async || {
            let view = partition.view(cluster).await.ok_or("no node serves")?;
            let leader = view.leader(cluster)?;
            for (key, _) in view.chain.sealed() {
                let reading = Reading::of_leader(key.base, Isolation::Uncommitted);
                if asker.fetch(&leader, partition, reading).await?.batches.is_empty() {
                    return Err(format!("it has no records at offset {}", key.base));
                }
                run.count("lists: segments read without a replica in sync", 1);
            }
            Ok(())
        };
        let read = patiently(REPLACED_AFTER, attempt).await;
        read.map_err(|why| format!("{partition} had two replicas in sync, and one is down: {why}"))
    }

    /// Waits until nothing moves, and checks the lists then.
    async fn come_to_rest(&mut self) -> Result<Vec<Shown>, String> {
        let began = Instant::now();
        let mut changed_at = began;
        let mut last = self.look().await?;
        while changed_at.elapsed() < AT_REST_AFTER {
            if began.elapsed() >= RECOVERY_MAX {
                return Err(format!("partitions still move after {RECOVERY_MAX:?}"));
            }
            sleep(POLL_EVERY).await;
            let now = self.look().await?;
            if now.iter().zip(&last).any(|(now, last)| now.view.chain != last.view.chain) {
                changed_at = Instant::now();
            }
            last = now;
        }
        for shown in &last {
            shown.is_complete()?;
            self.run.count("lists: judged at rest", 1);
        }
        Ok(last)
    }

    /// The lists of all partitions. Each look checks the rule that holds at any time.
    async fn look(&mut self) -> Result<Vec<Shown>, String> {
        let all = patiently(RECOVERY_MAX, async || self.ask().await).await?;
        for shown in &all {
            shown.survives_each_stop()?;
        }
        Ok(all)
    }

    async fn ask(&mut self) -> Result<Vec<Shown>, String> {
        let node = self.cluster.nodes().into_iter().find(|node| node.is_running());
        let node = node.ok_or("no node runs")?;
        let before = metadata_of(&node).await?;
        let request = MetadataRequest::default().with_topics(None);
        let response = self.asker.ask(&node, &request, 12).await?;
        let metadata = metadata_of(&node).await?;
        if metadata.applied() != before.applied() {
            return Err("the metadata keeps changing".to_owned());
        }
        let ids = |brokers: &[BrokerId]| brokers.iter().map(|broker| NodeId(broker.0)).collect();
        let mut all = Vec::new();
        for partition in self.topics.iter().flat_map(Partition::of_topic) {
            let missing = || format!("Metadata lacks {partition}");
            let mut topics = response.topics.iter();
            let name = Some(partition.topic.name.as_str());
            let topic =
                topics.find(|topic| topic.name.as_ref().map(|known| known.as_str()) == name);
            let mut partitions = topic.ok_or_else(missing)?.partitions.iter();
            let listed = partitions.find(|listed| listed.partition_index == partition.index);
            let listed = listed.ok_or_else(missing)?;
            let view = partition.view_in(Arc::clone(&metadata)).ok_or_else(missing)?;
            let replicas = ids(&listed.replica_nodes);
            all.push(Shown { partition, view, replicas, in_sync: ids(&listed.isr_nodes) });
        }
        Ok(all)
    }
}

async fn metadata_of(node: &Node) -> Result<Arc<Metadata>, String> {
    let metadata = node.inspect(|operator| async move { operator.broker.metadata() }).await;
    metadata.ok_or_else(|| format!("{} does not serve", node.name()))
}

/// The nodes of each sealed segment.
fn sealed_places(all: &[Shown]) -> BTreeMap<SegmentId, Vec<ReplicaId>> {
    let mut places = BTreeMap::new();
    for Shown { view, .. } in all {
        for (key, sealed) in view.chain.sealed() {
            let mut replicas = sealed.replicas.to_vec();
            replicas.sort();
            places.insert(key.of(view.id), replicas);
        }
    }
    places
}

impl Shown {
    /// Whether a script for restarts would stop this node.
    fn has_spare(&self, node: NodeId) -> bool {
        self.in_sync.len() >= 2 && self.in_sync.contains(&node)
    }

    fn survives_each_stop(&self) -> Result<(), String> {
        let serves = |node| self.view.metadata.node(node).is_some_and(|known| known.state.serves());
        for stopped in self.in_sync.iter().copied().filter(|node| self.has_spare(*node)) {
            let remains = |segment: Segment<'_>| {
                segment.replicas().iter().any(|copy| copy.node != stopped && serves(copy.node))
            };
            if !self.view.chain.chain().all(remains) {
                return Err(self.wrong(&format!("{stopped} has the last copy of a segment")));
            }
        }
        Ok(())
    }

    fn is_complete(&self) -> Result<(), String> {
        let factor = usize::from(self.partition.topic.replicas.unsigned_abs());
        if self.replicas.len() == factor && self.in_sync.len() == factor {
            return Ok(());
        }
        Err(self.wrong("the cluster is healthy and at rest"))
    }

    fn blames_only(&self, dead: NodeId) -> Result<(), String> {
        let is_right = |node: &NodeId| self.in_sync.contains(node) == (*node != dead);
        let mut copies = self.view.chain.chain().flat_map(Segment::replicas);
        let is_hidden = copies.any(|copy| copy.node == dead) && !self.replicas.contains(&dead);
        if self.replicas.iter().all(is_right) && !is_hidden {
            return Ok(());
        }
        Err(self.wrong(&format!("only {dead} is dead")))
    }

    fn wrong(&self, but: &str) -> String {
        let Self { partition, replicas, in_sync, view } = self;
        let nodes = |segment: Segment<'_>| -> Vec<i32> {
            segment.replicas().iter().map(|copy| copy.node.0).collect()
        };
        let segments: Vec<_> = view.chain.chain().map(nodes).collect();
        format!(
            "{partition} shows the replicas {replicas:?} and {in_sync:?} in sync, but {but}; its \
             segments are on {segments:?}"
        )
    }
}
