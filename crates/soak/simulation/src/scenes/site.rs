//! The cluster and the topic of a scene, and the operator's commands there.

use std::{collections::BTreeMap, rc::Rc, sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use walrus_admin_api::{
    bucket::{BucketTask, TaskRequest},
    cut::PlannedCut,
    operation::{Operation, OperationList, OperationState},
    plan::{Plan, TopicOrPartition, Wanted, Which},
};
use walrus_metadata::{Chain, Metadata, Sealed};
use walrus_operator::State;
use walrus_types::{NodeId, PartitionIndex};

use crate::{
    cluster::{Cluster, POLL_EVERY},
    node::Node,
    operator::{
        act::{Act, eventually},
        admin::{check_ended, run_request},
        quarantine,
    },
    outcome::{Failure, Rule},
    run::Run,
    scenario::{
        ClusterPlan, Topic,
        scenes::{Keeping, Script},
    },
};

const ACTOR: &str = "scene@simulation";
/// The rate of a rollover, in segments per minute.
const AT_ONCE: u32 = 60_000;
/// The time for background work that makes a scene richer, but that no rule demands.
const HOPE_MAX: Duration = Duration::from_secs(10);
const QUARANTINE_LAG: Duration = Duration::from_secs(3);

#[derive(Clone)]
pub(super) struct Site {
    pub(super) run: Rc<Run>,
    pub(super) cluster: Rc<Cluster>,
    pub(super) topic: Topic,
}

/// The cluster of a scene that needs its own. Restores send commands that a small ring rejects.
pub(super) fn own_plan(run: &Run, script: &Script) -> ClusterPlan {
    let mut plan = ClusterPlan {
        nodes: 3,
        racks: Vec::new(),
        metadata_ring_kib: None,
        bucket: matches!(script.keeping, Keeping::Tiered | Keeping::Folded),
        ..run.cluster.plan.clone()
    };
    let mut settings = vec![("bucket.tail-ms", "500"), ("bucket.snapshot-ms", "1000")];
    if script.ballast_mib > 0 {
        settings.push(("repair.mib-per-second", "1"));
    }
    for (key, value) in settings {
        plan.settings.insert(key.to_owned(), value.to_owned());
    }
    plan
}

/// The same with a bucket, and with one node if that is enough.
pub(super) fn plan_with_bucket(run: &Run, script: &Script) -> ClusterPlan {
    let nodes = if script.replicas == 1 { 1 } else { 3 };
    ClusterPlan { nodes, bucket: true, ..own_plan(run, script) }
}

fn topic_of(run: &Run, script: &Script, replicas: u8) -> Topic {
    let mut config = BTreeMap::from([("retention.ms", "-1")]);
    match script.keeping {
        Keeping::Plain => {}
        Keeping::Compacted => config.extend([
            ("cleanup.policy", "compact"),
            ("min.cleanable.dirty.ratio", "0.01"),
            ("delete.retention.ms", "0"),
        ]),
        Keeping::Tiered | Keeping::Folded => {
            config.extend([("remote.storage.enable", "true"), ("local.retention.ms", "1")]);
        }
    }
    let leader = if script.seed.is_multiple_of(3) { "rotate" } else { "keep" };
    config.insert("walrus.rollover.leader", leader);
    let mut config: BTreeMap<String, String> =
        config.into_iter().map(|(key, value)| (key.into(), value.into())).collect();
    if let Some(bytes) = script.segment_bytes {
        config.insert("segment.bytes".to_owned(), bytes.to_string());
    }
    Topic {
        name: format!("scene-{}", run.history.new_id()),
        partitions: script.partitions.max(1).into(),
        replicas: replicas.into(),
        config,
    }
}

pub(super) async fn is_ready(node: &Node) -> bool {
    node.inspect(|operator| async move { operator.state() == State::Ready }).await == Some(true)
}

impl Site {
    /// A topic on the cluster of the scenario. `None` if the topic needs a bucket and there is none.
    pub(super) async fn shared(
        run: &Rc<Run>,
        act: &Act<'_>,
        script: &Script,
    ) -> Result<Option<Self>, Failure> {
        Self::shared_with(run, act, script, BTreeMap::new()).await
    }

    /// The same with further configs of the topic.
    pub(super) async fn shared_with(
        run: &Rc<Run>,
        act: &Act<'_>,
        script: &Script,
        config: BTreeMap<String, String>,
    ) -> Result<Option<Self>, Failure> {
        let plan = &run.cluster.plan;
        if !plan.bucket && matches!(script.keeping, Keeping::Tiered | Keeping::Folded) {
            act.skip("the cluster has no bucket");
            return Ok(None);
        }
        // Faults that destroy a replica rely on a second one.
        let mut topic = topic_of(run, script, script.replicas.max(2).min(plan.nodes));
        topic.config.extend(config);
        let site = Self { run: Rc::clone(run), cluster: Rc::clone(&run.cluster), topic };
        site.until("it is created", async || site.cluster.try_create(&site.topic).await).await?;
        Ok(Some(site))
    }

    /// A topic on a new cluster.
    pub(super) async fn own(
        run: &Rc<Run>,
        plan: ClusterPlan,
        script: &Script,
    ) -> Result<Self, Failure> {
        let topic = topic_of(run, script, script.replicas.max(1).min(plan.nodes));
        let cluster = run.add_cluster(plan);
        tracing::info!(cluster = cluster.number, topic = %topic.name, "a scene founds a cluster");
        Box::pin(cluster.set_up(std::slice::from_ref(&topic))).await?;
        Ok(Self { run: Rc::clone(run), cluster, topic })
    }

    pub(super) fn has_own_cluster(&self) -> bool {
        !Rc::ptr_eq(&self.cluster, &self.run.cluster)
    }

    /// Ends a cluster of the scene's own, which has to become healthy first.
    pub(super) async fn close(&self) -> Result<(), Failure> {
        self.settle().await?;
        self.retire();
        Ok(())
    }

    /// Waits until a cluster of the scene's own is healthy. This may delete the topic.
    pub(super) async fn settle(&self) -> Result<(), Failure> {
        self.all_ready().await?;
        // Health warns of an unsafe seal for as long as its segment exists.
        if self.chains().await?.iter().any(|chain| chain.losses().iter().next().is_some()) {
            self.delete().await?;
        }
        Box::pin(self.cluster.healthy()).await
    }

    /// The same as [`Site::close`] after a command has given up records that a node still had.
    pub(super) async fn close_after_loss(&self) -> Result<(), Failure> {
        self.all_ready().await?;
        self.discard_quarantine().await?;
        self.close().await
    }

    pub(super) async fn discard_quarantine(&self) -> Result<(), Failure> {
        let attempt = async || {
            self.run.count(
                "discarded quarantine entries",
                quarantine::discard(&self.cluster, |_any| true).await?,
            );
            // A node that has returned may still be filling its quarantine.
            sleep(QUARANTINE_LAG).await;
            let left = quarantine::entries(&self.cluster).await?;
            if left.is_empty() { Ok(()) } else { Err(format!("it has {left:?}")) }
        };
        self.until("the quarantine is empty", attempt).await
    }

    pub(super) fn retire(&self) {
        for node in self.cluster.nodes() {
            node.retire();
        }
    }

    /// Repeats an attempt until it succeeds. `wanted` may call the topic "it".
    pub(super) async fn until<T>(
        &self,
        wanted: &str,
        attempt: impl AsyncFnMut() -> Result<T, String>,
    ) -> Result<T, Failure> {
        let wanted = format!("{wanted} ({} of cluster {})", self.topic.name, self.cluster.number);
        eventually(&self.run, Rule::OperationsEnd, &wanted, attempt).await
    }

    pub(super) async fn ready(&self, node: &Node) -> Result<(), Failure> {
        let attempt = async || {
            if is_ready(node).await { Ok(()) } else { Err("it is not ready".to_owned()) }
        };
        eventually(&self.run, Rule::Recovery, &format!("{} serves", node.name()), attempt).await
    }

    pub(super) async fn all_ready(&self) -> Result<(), Failure> {
        for node in self.cluster.nodes() {
            self.ready(&node).await?;
        }
        Ok(())
    }

    /// Waits until the cluster has got over the kills of the witness.
    pub(super) async fn calm(&self) -> Result<(), Failure> {
        self.all_ready().await?;
        Box::pin(self.cluster.healthy()).await
    }

    pub(super) async fn metadata(&self) -> Result<Arc<Metadata>, String> {
        self.cluster.metadata().await.ok_or_else(|| "no node serves".to_owned())
    }

    /// The chains of the topic, in the order of its partitions.
    pub(super) async fn chains_now(&self) -> Result<Vec<Arc<Chain>>, String> {
        let metadata = self.metadata().await?;
        let topic = metadata.topic_named(&self.topic.name).ok_or("no node knows the topic")?;
        Ok(topic.partitions().iter().map(|(_, chain)| Arc::clone(chain)).collect())
    }

    pub(super) async fn chains(&self) -> Result<Vec<Arc<Chain>>, Failure> {
        self.until("it exists", async || self.chains_now().await).await
    }

    /// The leader of the first partition.
    pub(super) async fn leader(&self) -> Result<Rc<Node>, Failure> {
        let attempt = async || {
            let id = self.chains_now().await?[0].open().leader.node;
            self.cluster.node(id).ok_or_else(|| format!("{id} is gone"))
        };
        self.until("it has a leader", attempt).await
    }

    /// Tries to make a node the leader of the first partition. It may not be a replica there.
    pub(super) async fn lead(&self, to: NodeId) {
        let topic = self.topic.name.clone();
        let wanted = Wanted::MoveLeader { topic, partition: PartitionIndex(0), to };
        if let Err(why) = Box::pin(self.carry_out(&wanted)).await {
            tracing::debug!(%why, "the leader stays where it is");
        }
    }

    /// Waits a while for a sealed entry of the first partition, and counts whether it has come.
    pub(super) async fn hope_for(&self, what: &str, is_it: impl Fn(u32, &Sealed) -> bool) {
        let until = Instant::now() + HOPE_MAX;
        while Instant::now() < until {
            if let Ok(chains) = self.chains_now().await
                && chains[0].sealed().iter().any(|(key, sealed)| is_it(key.revision, sealed))
            {
                return self.run.count(&format!("scenes with {what}"), 1);
            }
            sleep(POLL_EVERY).await;
        }
        self.run.count(&format!("scenes without {what}"), 1);
    }

    pub(super) async fn delete(&self) -> Result<(), Failure> {
        let attempt = async || self.cluster.try_delete(&self.topic.name).await;
        self.until("it is deleted", attempt).await
    }

    /// Rolls one partition or all of them.
    pub(super) async fn roll(&self, partition: Option<i32>) -> Result<(), Failure> {
        let topic = self.topic.name.clone();
        let place = TopicOrPartition { topic, partition: partition.map(PartitionIndex) };
        let wanted = Wanted::Rollover { which: Which::These(vec![place]), per_minute: AT_ONCE };
        self.until("it is rolled", async || self.carry_out(&wanted).await).await?;
        Ok(())
    }

    /// Runs a task of the bucket on any node.
    pub(super) async fn task(&self, request: &TaskRequest) -> Result<BucketTask, String> {
        let nodes = self.cluster.nodes();
        let node = &nodes[self.run.world.new_random().index(nodes.len())];
        let task = Box::pin(self.cluster.bucket_task(node, request)).await;
        let task = task.map_err(|why| why.to_string())?;
        if let Some(error) = &task.error {
            return Err(error.message.clone());
        }
        Ok(task)
    }

    /// Plans, confirms and runs a change, and returns the cuts of its plan when it is done.
    pub(super) async fn carry_out(&self, wanted: &Wanted) -> Result<Vec<PlannedCut>, String> {
        let admin = self.cluster.admin();
        let plan = Box::pin(admin.send::<Plan>("/v1/plans", wanted)).await;
        let plan = plan.map_err(|why| why.to_string())?;
        if let Some(refusal) = plan.refusals.first() {
            return Err(refusal.message.clone());
        }
        if !plan.changes {
            return Ok(Vec::new());
        }
        let request = run_request(&plan, ACTOR);
        let path = format!("/v1/plans/{}/run", plan.id);
        let started = Box::pin(admin.send::<Operation>(&path, &request)).await;
        let id = started.map_err(|why| why.to_string())?.id;
        let has_ended = async || {
            let list = self.cluster.admin().get::<OperationList>("/v1/operations").await;
            let list = list.map_err(|why| why.to_string())?;
            check_ended(&list, id)?;
            Ok(list.items.into_iter().find(|operation| operation.id == id))
        };
        let ended = self.until(&format!("`{}` has ended", wanted.title()), has_ended).await;
        match ended.map_err(|failure| failure.what)? {
            Some(ended) if ended.state != OperationState::Done => Err(ended.now),
            _ => Ok(plan.cuts),
        }
    }
}
