//! The nodes of one cluster, and the ways to reach them.

use std::{
    cell::{Cell, RefCell},
    net::{IpAddr, Ipv4Addr},
    rc::Rc,
    sync::Arc,
    time::Duration,
};

use tokio::time::{Instant, sleep};
use walrus_admin_api::{
    Endpoint,
    bucket::{BucketTask, TaskRequest},
    finding::FindingCode,
    health::{ClusterHealth, Verdict},
};
use walrus_admin_client::ClientError;
use walrus_kafka_client::{Limits, NewTopic, ResponseError};
use walrus_machines::World;
use walrus_metadata::Metadata;
use walrus_types::NodeId;

use crate::{
    first_failure::FirstFailure,
    node::{ADMIN_PORT, CLIENT_PORT, Node, PEER_PORT},
    operator::quarantine,
    outcome::{Failure, Rule},
    scenario::{ClusterPlan, Topic},
};

/// A cluster without faults is healthy within this time.
pub(crate) const RECOVERY_MAX: Duration = Duration::from_secs(120);
pub(crate) const POLL_EVERY: Duration = Duration::from_millis(250);
const ANSWER_MAX: Duration = Duration::from_secs(15);

pub(crate) struct Cluster {
    /// Clusters are numbered from 1. Node `n` of cluster `c` has the address `10.0.c.n`.
    pub(crate) number: u8,
    pub(crate) plan: ClusterPlan,
    /// A scene has damaged its files, so a read may find no intact copy.
    pub(crate) is_damaged: Cell<bool>,
    /// The Fetch responses that have reported damage to a consumer.
    pub(crate) corrupt_fetches: Cell<u64>,
    world: &'static World,
    failure: FirstFailure,
    /// Also those that are retired.
    nodes: RefCell<Vec<Rc<Node>>>,
}

impl Cluster {
    pub(crate) fn new(
        world: &'static World,
        number: u8,
        plan: ClusterPlan,
        failure: FirstFailure,
    ) -> Rc<Self> {
        Rc::new(Self {
            number,
            plan,
            is_damaged: Cell::new(false),
            corrupt_fetches: Cell::new(0),
            world,
            failure,
            nodes: RefCell::default(),
        })
    }

    /// Starts the nodes of the plan, each with these further flags.
    pub(crate) fn found(&self, flags: &[&str]) {
        let ids = (1..=i32::from(self.plan.nodes)).map(NodeId);
        let peers: Vec<_> = ids.clone().map(|id| self.peer_of(id)).collect();
        let mut flags: Vec<String> = flags.iter().copied().map(str::to_owned).collect();
        if peers.len() > 1 {
            flags.extend(["--peers".to_owned(), peers.join(",")]);
        }
        for id in ids {
            self.add(id, self.plan.clone(), flags.clone());
        }
    }

    /// Founds the cluster, waits until it is healthy, and gives it its bucket and these topics.
    pub(crate) async fn set_up(&self, topics: &[Topic]) -> Result<(), Failure> {
        self.found(&[]);
        self.healthy().await?;
        if self.plan.bucket {
            let add = TaskRequest::Add { url: format!("s3://{}/walrus", self.bucket_name()) };
            let task = self.bucket_task(&self.nodes()[0], &add).await;
            let refused = |why| Rule::OperationsEnd.broken(format!("cannot add the bucket: {why}"));
            if let Some(error) = task.map_err(|why| refused(why.to_string()))?.error {
                return Err(refused(error.message));
            }
        }
        for topic in topics {
            self.create(topic).await.map_err(|why| {
                Rule::OperationsEnd.broken(format!("cannot create {}: {why}", topic.name))
            })?;
        }
        Ok(())
    }

    /// Starts a node with a new id on a new machine. It joins through `member`.
    pub(crate) fn join(&self, member: &Node) -> Rc<Node> {
        self.join_with(member, self.plan.clone())
    }

    /// The same in the rack of a node that is retired.
    pub(crate) fn replace(&self, retired: &Node) -> Rc<Node> {
        let racks = retired.rack.iter().cloned().collect();
        self.join_with(&self.nodes()[0], ClusterPlan { racks, ..self.plan.clone() })
    }

    fn join_with(&self, member: &Node, plan: ClusterPlan) -> Rc<Node> {
        let last = self.nodes.borrow().iter().map(|node| node.id.0).max().unwrap_or(0);
        self.add(NodeId(last + 1), plan, vec!["--join".to_owned(), self.peer_of(member.id)])
    }

    fn add(&self, id: NodeId, plan: ClusterPlan, flags: Vec<String>) -> Rc<Node> {
        let name = match self.number {
            1 => format!("node{}", id.0),
            number => format!("node{}@{number}", id.0),
        };
        let machine = self.world.add_machine(&name, self.address_of(id));
        let node = Node::new(id, machine, plan, flags, self.failure.clone());
        self.nodes.borrow_mut().push(Rc::clone(&node));
        node
    }

    fn address_of(&self, id: NodeId) -> IpAddr {
        let last = u8::try_from(id.0).expect("a simulated cluster has few nodes");
        Ipv4Addr::new(10, 0, self.number, last).into()
    }

    /// The value of `--join` for this node.
    pub(crate) fn peer_of(&self, id: NodeId) -> String {
        format!("{}:{PEER_PORT}", self.address_of(id))
    }

    /// The name of its bucket in the [`World`].
    pub(crate) fn bucket_name(&self) -> String {
        format!("bucket-{}", self.number)
    }

    /// The nodes that are not retired, whether they run or not.
    pub(crate) fn nodes(&self) -> Vec<Rc<Node>> {
        self.nodes.borrow().iter().filter(|node| !node.is_retired()).cloned().collect()
    }

    pub(crate) fn node(&self, id: NodeId) -> Option<Rc<Node>> {
        self.nodes().into_iter().find(|node| node.id == id)
    }

    /// The addresses with which a Kafka client begins.
    pub(crate) fn bootstrap(&self) -> Vec<Endpoint> {
        self.endpoints(CLIENT_PORT)
    }

    fn endpoints(&self, port: u16) -> Vec<Endpoint> {
        self.nodes().iter().map(|node| node.endpoint(port)).collect()
    }

    /// The client of `walrusctl` for the admin API.
    pub(crate) fn admin(&self) -> walrus_admin_client::Client {
        walrus_admin_client::Client::new(self.endpoints(ADMIN_PORT), ANSWER_MAX)
    }

    /// The client of `walrusctl` for Kafka's protocol.
    pub(crate) fn kafka(&self) -> walrus_kafka_client::Client {
        walrus_kafka_client::Client::new(self.bootstrap(), Limits::default())
    }

    pub(crate) async fn create(&self, topic: &Topic) -> Result<(), walrus_kafka_client::Error> {
        let new = NewTopic {
            name: topic.name.clone(),
            partitions: Some(topic.partitions),
            replication_factor: Some(topic.replicas),
            configs: topic.config.clone(),
        };
        self.kafka().create_topic(&new, false).await
    }

    /// One attempt to create a topic, which an earlier attempt may have done.
    pub(crate) async fn try_create(&self, topic: &Topic) -> Result<(), String> {
        repeated(self.create(topic).await, ResponseError::TopicAlreadyExists)
    }

    /// One attempt to delete a topic, which an earlier attempt may have done.
    pub(crate) async fn try_delete(&self, name: &str) -> Result<(), String> {
        let deleted = Box::pin(self.kafka().delete_topic(name)).await;
        repeated(deleted, ResponseError::UnknownTopicOrPartition)?;
        // A node with old metadata does not know the topic either.
        let metadata = self.metadata().await.ok_or("no node serves")?;
        match metadata.topic_named(name) {
            Some(_) => Err("it still exists".to_owned()),
            None => Ok(()),
        }
    }

    /// Runs a task of the bucket on a node, and waits for its end.
    pub(crate) async fn bucket_task(
        &self,
        node: &Node,
        request: &TaskRequest,
    ) -> Result<BucketTask, ClientError> {
        let admin = self.admin();
        let at = node.endpoint(ADMIN_PORT);
        let mut task: BucketTask = admin.send_at(&at, "/v1/bucket/tasks", request).await?;
        while !task.ended {
            sleep(POLL_EVERY).await;
            task = admin.get_at(&at, &format!("/v1/bucket/tasks/{}", task.id)).await?;
        }
        Ok(task)
    }

    /// The newest metadata that a running node has. `None` if no node serves.
    pub(crate) async fn metadata(&self) -> Option<Arc<Metadata>> {
        let nodes = self.nodes();
        let looks = nodes
            .iter()
            .map(|node| node.inspect(|operator| async move { operator.broker.metadata() }));
        let versions = futures::future::join_all(looks).await;
        versions.into_iter().flatten().max_by_key(|metadata| metadata.applied())
    }

    /// Waits until `walrusctl cluster health` says OK, for [`RECOVERY_MAX`] at most.
    pub(crate) async fn healthy(&self) -> Result<(), Failure> {
        let until = Instant::now() + RECOVERY_MAX;
        loop {
            let why = match self.admin().health().await {
                Ok(health) if health.verdict == Verdict::Ok => return Ok(()),
                Ok(health) => {
                    self.discard_undecided(&health).await;
                    health.summary
                }
                Err(why) => why.to_string(),
            };
            if Instant::now() >= until {
                let what = format!("cluster {} is not healthy after {RECOVERY_MAX:?}", self.number);
                return Err(Rule::Recovery.broken(format!("{what}: {why}")));
            }
            sleep(2 * POLL_EVERY).await;
        }
    }

    /// After a restore or a loss, any later compaction may save the transactions that it has aborted.
    async fn discard_undecided(&self, health: &ClusterHealth) {
        let code = FindingCode::RecordsQuarantined.name();
        if health.findings.iter().any(|finding| finding.code == code) {
            let discarded = quarantine::discard(self, |entry| entry.reason == "undecided");
            if let Err(why) = Box::pin(discarded).await {
                tracing::info!(%why, "undecided records cannot be discarded now");
            }
        }
    }
}

/// Accepts the error with which a request is answered after an attempt whose response was lost.
pub(crate) fn repeated(
    result: Result<(), walrus_kafka_client::Error>,
    when_done: ResponseError,
) -> Result<(), String> {
    match result {
        Err(why) if why.code() != Some(when_done) => Err(why.to_string()),
        _ => Ok(()),
    }
}
