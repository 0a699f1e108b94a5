//! The cluster of a run: its nodes, leaders and health.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use tokio::sync::Mutex as AsyncMutex;
use walrus_admin_api::{cluster::ClusterStatus, finding::FindingCode, health::Severity};
use walrus_admin_client::Client;
use walrus_kafka_client::Client as Kafka;
use walrus_login::Secret;
use walrus_playbook::{spec::Who, timeline::choose};
use walrus_types::NodeId;

use crate::{
    error::{Error, Kind},
    local::NodeEnvironment,
    net::Net,
    node_process::NodeProcess,
};

/// A node of the cluster.
#[derive(Debug)]
pub struct Member {
    pub id: NodeId,
    pub rack: Option<String>,
    /// Its process. An action locks it until the action is undone.
    pub process: AsyncMutex<NodeProcess>,
}

#[derive(Debug)]
pub struct Cluster {
    pub kafka: Kafka,
    /// Client ports.
    pub bootstrap: Vec<String>,
    /// Client of the admin API; none for Kafka clusters.
    pub admin: Option<Client>,
    /// The proxies between local nodes, if the playbook has network faults.
    pub net: Option<Arc<Net>>,
    /// Where further local nodes are started.
    pub place: Option<AsyncMutex<NodeEnvironment>>,
    /// The password of the Kafka clients, if the local nodes are secured.
    pub password: Option<Secret>,
    members: Mutex<BTreeMap<NodeId, Arc<Member>>>,
    /// Health findings from before the run, which are ignored.
    ignored: Mutex<BTreeSet<(String, String)>>,
    /// See [`Cluster::expect_undecided_records`].
    has_cut_transactions: AtomicBool,
}

impl Cluster {
    pub fn new(
        kafka: Kafka,
        bootstrap: Vec<String>,
        admin: Option<Client>,
        place: Option<NodeEnvironment>,
        members: Vec<Member>,
    ) -> Self {
        let members = members.into_iter().map(|member| (member.id, Arc::new(member)));
        let secured = place.as_ref().and_then(|place| place.secured.as_ref());
        Self {
            kafka,
            bootstrap,
            admin,
            net: place.as_ref().and_then(|place| place.net.clone()),
            password: secured.map(|secured| secured.password.clone()),
            place: place.map(AsyncMutex::new),
            members: Mutex::new(members.collect()),
            ignored: Mutex::default(),
            has_cut_transactions: AtomicBool::new(false),
        }
    }

    /// All nodes, in order.
    pub fn members(&self) -> Vec<Arc<Member>> {
        self.lock().values().cloned().collect()
    }

    /// The nodes with these IDs.
    ///
    /// # Errors
    /// A node does not exist.
    pub fn find(&self, ids: &[NodeId]) -> Result<Vec<Arc<Member>>, Error> {
        let members = self.lock();
        let ids: BTreeSet<NodeId> = ids.iter().copied().collect();
        let find = |id| members.get(&id).cloned().ok_or_else(|| no_such(id, members.keys()));
        ids.into_iter().map(find).collect()
    }

    pub fn add(&self, member: Member) {
        self.lock().insert(member.id, Arc::new(member));
    }

    pub fn remove(&self, id: NodeId) {
        self.lock().remove(&id);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, Arc<Member>>> {
        self.members.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The client of the admin API.
    ///
    /// # Errors
    /// This is not a Walrus cluster.
    pub fn admin(&self) -> Result<&Client, Error> {
        self.admin.as_ref().ok_or_else(|| {
            Error::new(Kind::Refused, "cannot use the admin API", "this is not a Walrus cluster")
        })
    }

    /// What the local nodes share.
    ///
    /// # Errors
    /// The runner did not start this cluster.
    pub fn local(&self) -> Result<&AsyncMutex<NodeEnvironment>, Error> {
        self.place.as_ref().ok_or_else(|| {
            Error::new(Kind::Refused, "the fault needs local nodes", "this cluster ran before")
        })
    }

    /// The nodes that a playbook's target means now.
    ///
    /// # Errors
    /// There is no such node, or no node responds.
    pub async fn resolve(&self, who: &Who, seed: u64) -> Result<Vec<NodeId>, Error> {
        let all: Vec<NodeId> = self.lock().keys().copied().collect();
        let found = match who {
            Who::All => all,
            Who::Nodes(nodes) => nodes.clone(),
            Who::Random(count) => choose(&all, usize::try_from(*count).unwrap_or(usize::MAX), seed),
            Who::Rack(rack) => {
                let members = self.members().into_iter();
                let there = members.filter(|member| member.rack.as_deref() == Some(rack));
                there.map(|member| member.id).collect()
            }
            Who::Leader(topic, partition) => {
                self.partition(topic, *partition).await?.leader.into_iter().map(NodeId).collect()
            }
            Who::Follower(topic, partition) => {
                let partition = self.partition(topic, *partition).await?;
                let followers =
                    partition.replicas.iter().filter(|id| Some(**id) != partition.leader);
                let followers: Vec<NodeId> = followers.copied().map(NodeId).collect();
                choose(&followers, 1, seed)
            }
            Who::Controller => vec![self.controller().await?],
            Who::Coordinator(group) => vec![NodeId(self.kafka.coordinator(group).await?)],
        };
        if found.is_empty() {
            return Err(Error::failed(format_args!("cannot find {who}"), "no node matches now"));
        }
        self.find(&found).map(|members| members.iter().map(|member| member.id).collect())
    }

    /// The leader of the metadata quorum.
    ///
    /// # Errors
    /// There is no leader now, or no node responds.
    pub async fn controller(&self) -> Result<NodeId, Error> {
        let leader = match &self.admin {
            Some(admin) => admin.get::<ClusterStatus>("/v1/cluster").await?.group.leader,
            None => self.kafka.controller().await?.map(NodeId),
        };
        leader.ok_or_else(|| {
            Error::failed("cannot find the controller", "the metadata quorum has no leader now")
        })
    }

    async fn partition(
        &self,
        topic: &str,
        partition: i32,
    ) -> Result<walrus_kafka_client::Partition, Error> {
        let found = self.kafka.topic(topic).await?;
        let found = found.partitions.into_iter().find(|listed| listed.index == partition);
        found.ok_or_else(|| {
            Error::failed(
                format_args!("cannot find {topic}/{partition}"),
                "the partition does not exist",
            )
        })
    }

    /// The first new health finding since the run began. `None`: the cluster is healthy.
    ///
    /// # Errors
    /// No node responds.
    pub async fn trouble(&self) -> Result<Option<String>, Error> {
        let found = self.findings().await?;
        let ignored = self.ignored.lock().unwrap_or_else(PoisonError::into_inner);
        let new = found.into_iter().find(|(key, _)| !ignored.contains(key));
        Ok(new.map(|(_, message)| message))
    }

    /// Whether this is a Walrus cluster, and its health is OK.
    pub async fn is_ok(&self) -> bool {
        self.admin.is_some() && self.findings().await.is_ok_and(|found| found.is_empty())
    }

    /// Ignores the current health findings from now on, and returns them.
    ///
    /// # Errors
    /// No node responds.
    pub async fn ignore_findings(&self) -> Result<Vec<String>, Error> {
        let found = self.findings().await?;
        let (keys, messages) = found.into_iter().unzip();
        *self.ignored.lock().unwrap_or_else(PoisonError::into_inner) = keys;
        Ok(messages)
    }

    /// Ignores from now on that this node has records in its quarantine.
    pub fn ignore_quarantine_of(&self, node: NodeId) {
        let key = (FindingCode::RecordsQuarantined.name().to_owned(), node.to_string());
        self.ignored.lock().unwrap_or_else(PoisonError::into_inner).insert(key);
    }

    /// From now on any node that compacts may save transactions that a cut has aborted. So a
    /// quarantine counts only if it has committed records.
    pub fn expect_undecided_records(&self) {
        self.has_cut_transactions.store(true, Ordering::Relaxed);
    }

    /// All health findings: code and subject, and the message.
    async fn findings(&self) -> Result<Vec<((String, String), String)>, Error> {
        if let Some(admin) = &self.admin {
            let health = admin.health().await?;
            let mut found = health.findings;
            found.retain(|finding| finding.severity > Severity::Note);
            if self.has_cut_transactions.load(Ordering::Relaxed) {
                let code = FindingCode::RecordsQuarantined.name();
                found
                    .retain(|finding| finding.code != code || finding.severity > Severity::Warning);
            }
            return Ok(found
                .into_iter()
                .map(|finding| {
                    ((finding.code.clone(), finding.subject.clone()), finding.one_line())
                })
                .collect());
        }
        let mut found = Vec::new();
        for topic in self.kafka.topics().await? {
            for partition in topic.partitions {
                let place = format!("{}/{}", topic.name, partition.index);
                let what = match partition.leader {
                    None => "has no leader",
                    Some(_) if partition.in_sync.len() < partition.replicas.len() => {
                        "has out-of-sync replicas"
                    }
                    Some(_) => continue,
                };
                found.push(((what.to_owned(), place.clone()), format!("{place} {what}")));
            }
        }
        Ok(found)
    }

    /// Waits until the cluster is healthy.
    ///
    /// # Errors
    /// The cluster is not healthy within this time; the error has the finding.
    pub async fn healthy(&self, within: Duration) -> Result<(), Error> {
        const POLL_EVERY: Duration = Duration::from_millis(250);
        let began = std::time::Instant::now();
        loop {
            let trouble = match self.trouble().await {
                Ok(None) => return Ok(()),
                Ok(Some(trouble)) => trouble,
                Err(why) => why.to_string(),
            };
            if began.elapsed() > within {
                let what = format!("the cluster is not healthy after {} s", within.as_secs());
                return Err(Error::failed(what, trouble));
            }
            tokio::time::sleep(POLL_EVERY).await;
        }
    }
}

fn no_such<'a>(id: NodeId, known: impl Iterator<Item = &'a NodeId>) -> Error {
    let known: Vec<String> = known.map(ToString::to_string).collect();
    let why = format!("the cluster has {}", known.join(", "));
    Error::new(Kind::Usage, format_args!("node {id} does not exist"), why)
}
