//! Chooses the node for a request: any node, the leader of a partition, or the coordinator of a
//! group.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::time::{Instant, sleep};
use walrus_admin_api::Endpoint;
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::metadata_request::MetadataRequestTopic,
    messages::{FindCoordinatorRequest, MetadataRequest, MetadataResponse, TopicName},
    protocol::StrBytes,
};

use crate::{
    connection::{Connection, Role},
    error::Error,
    login::Login,
    security::Security,
    topics::Topic,
    versions::Ask,
};

/// The pause before the first retry. Each further pause is twice as long.
const PAUSE_MIN: Duration = Duration::from_millis(50);
/// The longest pause between two retries.
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Time limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// For a connection.
    pub connect: Duration,
    /// For one response.
    pub answer: Duration,
    /// For the whole operation: after this time a request is not retried.
    pub retry: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(3),
            answer: Duration::from_secs(15),
            retry: Duration::from_secs(30),
        }
    }
}

/// A client of a cluster. Clones share their connections.
#[derive(Debug, Clone)]
pub struct Client {
    bootstrap: Arc<[Endpoint]>,
    limits: Limits,
    security: Security,
    pub(crate) role: Role,
    nodes: Arc<Mutex<BTreeMap<i32, Endpoint>>>,
    connections: Arc<Mutex<BTreeMap<Endpoint, Slot>>>,
    /// The address that has served the last request for any node.
    preferred: Arc<Mutex<Option<Endpoint>>>,
}

/// The connection to an address. The lock is held while the connection is being made.
type Slot = Arc<tokio::sync::Mutex<Option<Arc<Connection>>>>;

impl Client {
    /// A client that finds the cluster through any of these addresses. It connects with the first
    /// request.
    ///
    /// # Panics
    /// If `bootstrap` is empty.
    #[must_use]
    pub fn new(bootstrap: Vec<Endpoint>, limits: Limits) -> Self {
        assert!(!bootstrap.is_empty(), "a client needs an address");
        let nodes = Arc::default();
        let connections = Arc::default();
        let security = Security::default();
        let preferred = Arc::default();
        Self {
            bootstrap: bootstrap.into(),
            limits,
            security,
            role: Role::Ordinary,
            nodes,
            connections,
            preferred,
        }
    }

    /// This client with TLS and a login. Its connections are its own.
    #[must_use]
    pub fn secured(self, security: Security) -> Self {
        Self { security, connections: Arc::default(), ..self }
    }

    /// This client for a tool that only looks at the cluster. Nodes do not count it among the
    /// readers, in rates or as a rejected client, so that a question does not change its own
    /// answer. ACLs and quotas apply as before. Its connections are its own.
    #[must_use]
    pub fn only_looking(self) -> Self {
        Self { role: Role::Looking, connections: Arc::default(), ..self }
    }

    /// What the properties of [`Client::of_source`] ask for and do not get, one sentence each.
    #[must_use]
    pub fn warnings(&self) -> &[String] {
        &self.security.warnings
    }

    /// Who the cluster takes this client for, in the words of a sentence: `user alice`.
    #[must_use]
    pub fn viewer(&self) -> String {
        match self.security.logins.first() {
            Some(Login::Scram(_, user, _) | Login::Plain(user, _)) => format!("user {user}"),
            Some(Login::Token { .. }) => "the user of the token".to_owned(),
            None if self.security.tls.is_some() => "this TLS client".to_owned(),
            None => "a client without a login".to_owned(),
        }
    }

    /// This client with other time limits. Its connections are its own.
    #[must_use]
    pub fn with_limits(&self, limits: Limits) -> Self {
        Self { limits, ..self.apart() }
    }

    #[must_use]
    pub const fn limits(&self) -> Limits {
        self.limits
    }

    /// A client with connections of its own, because a request that waits for records delays the
    /// later ones on its connection.
    #[must_use]
    pub fn apart(&self) -> Self {
        Self { connections: Arc::default(), ..self.clone() }
    }

    /// The same as [`Client::apart`], but this node is the first that it asks.
    #[must_use]
    pub fn apart_at(&self, first: Endpoint) -> Self {
        Self { preferred: Arc::new(Mutex::new(Some(first))), ..self.apart() }
    }

    /// Sends a request to the first node that responds.
    pub(crate) async fn ask_any<R: Ask>(&self, request: &R) -> Result<R::Response, Error> {
        let mut first = None;
        for address in self.addresses_to_try() {
            match self.ask_at(&address, request, self.limits.answer).await {
                Err(why) if why.is_unreachable() => first = first.or(Some(why)),
                answered => {
                    // A node that rejects the login, for example, must not stay the first choice.
                    *lock(&self.preferred) = if answered.is_ok() { Some(address) } else { None };
                    return answered;
                }
            }
        }
        Err(first.expect("bootstrap is not empty, so at least one address has failed"))
    }

    /// The bootstrap addresses, and then those of the metadata. The preferred one comes first,
    /// because each request would otherwise wait for the time limit of each machine that is gone.
    fn addresses_to_try(&self) -> Vec<Endpoint> {
        let mut addresses = self.bootstrap.to_vec();
        addresses.extend(lock(&self.nodes).values().cloned());
        let preferred = lock(&self.preferred).clone();
        if let Some(preferred) = preferred
            && let Some(index) = addresses.iter().position(|address| *address == preferred)
        {
            addresses[..=index].rotate_right(1);
        }
        addresses
    }

    /// Sends a request to a node of the metadata.
    pub(crate) async fn ask_node<R: Ask>(
        &self,
        node: i32,
        request: &R,
        within: Duration,
    ) -> Result<R::Response, Error> {
        self.node(node).await?.ask(request, within).await
    }

    /// The connection to a node.
    pub(crate) async fn node(&self, node: i32) -> Result<Arc<Connection>, Error> {
        let address = lock(&self.nodes).get(&node).cloned();
        let Some(address) = address else {
            let why = "is not in the metadata, or has no usable address there".to_owned();
            return Err(Error::Node { node, why });
        };
        self.connection(&address).await.map_err(|why| match why {
            // The address that the cluster advertises may differ from the one that the user knows.
            Error::Connect { address, why } if !self.bootstrap.contains(&address) => {
                let why = format!("cannot be reached at {address}, which it advertises: {why}");
                Error::Node { node, why }
            }
            other => other,
        })
    }

    async fn ask_at<R: Ask>(
        &self,
        address: &Endpoint,
        request: &R,
        within: Duration,
    ) -> Result<R::Response, Error> {
        self.connection(address).await?.ask(request, within).await
    }

    /// The connection to an address. Connects if there is none.
    async fn connection(&self, address: &Endpoint) -> Result<Arc<Connection>, Error> {
        let slot = Arc::clone(lock(&self.connections).entry(address.clone()).or_default());
        let mut slot = slot.lock().await;
        if let Some(open) = slot.as_ref().filter(|connection| connection.is_open()) {
            return Ok(Arc::clone(open));
        }
        let Limits { connect, answer, .. } = self.limits;
        let opened = Connection::open(address, &self.security, self.role, connect, answer).await?;
        Ok(Arc::clone(slot.insert(opened)))
    }

    /// Sends a request to the coordinator of a group.
    pub(crate) async fn ask_coordinator<R: Ask>(
        &self,
        group: &str,
        request: &R,
    ) -> Result<R::Response, Error> {
        let coordinator = self.coordinator(group).await?;
        self.ask_node(coordinator, request, self.limits.answer).await
    }

    /// The coordinator of a group.
    ///
    /// # Errors
    /// [`Error`]; `COORDINATOR_NOT_AVAILABLE` while there is none.
    pub async fn coordinator(&self, group: &str) -> Result<i32, Error> {
        let key = StrBytes::from_string(group.to_owned());
        let found = self.ask_any(&FindCoordinatorRequest::default().with_key(key)).await?;
        Error::check(found.error_code, found.error_message.as_deref(), || {
            format!("group {group}")
        })?;
        self.learn(found.node_id.0, &found.host, found.port);
        Ok(found.node_id.0)
    }

    /// The controller, if the node that responds knows it.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn controller(&self) -> Result<Option<i32>, Error> {
        let controller = self.metadata(Some(&[]), false).await?.controller_id.0;
        Ok(Some(controller).filter(|controller| *controller >= 0))
    }

    /// The nodes that serve, with their addresses.
    ///
    /// # Errors
    /// [`Error`].
    pub async fn nodes(&self) -> Result<BTreeMap<i32, Endpoint>, Error> {
        let serving = self.metadata(Some(&[]), false).await?.brokers;
        let known = lock(&self.nodes);
        let addresses = serving.iter().map(|node| node.node_id.0);
        Ok(addresses.filter_map(|node| Some((node, known.get(&node)?.clone()))).collect())
    }

    /// Requests the metadata of these topics, or of all, and stores the addresses of the nodes.
    pub(crate) async fn metadata(
        &self,
        topics: Option<&[&str]>,
        create: bool,
    ) -> Result<MetadataResponse, Error> {
        let topics = topics.map(|topics| {
            let name = |name: &&str| Some(TopicName(StrBytes::from_string((*name).to_owned())));
            let topics = topics.iter();
            topics.map(|topic| MetadataRequestTopic::default().with_name(name(topic))).collect()
        });
        let request =
            MetadataRequest::default().with_topics(topics).with_allow_auto_topic_creation(create);
        let response = self.ask_any(&request).await?;
        for node in &response.brokers {
            self.learn(node.node_id.0, &node.host, node.port);
        }
        Ok(response)
    }

    /// Stores the address of a node. An address that cannot be used removes the stored one.
    fn learn(&self, node: i32, host: &str, port: i32) {
        let host = if host.contains(':') { format!("[{host}]") } else { host.to_owned() };
        let address = format!("{host}:{port}").parse::<Endpoint>();
        let mut nodes = lock(&self.nodes);
        if let Ok(address) = address
            && node >= 0
            && address.is_reachable()
        {
            nodes.insert(node, address);
        } else {
            nodes.remove(&node);
        }
    }

    /// The leader of one partition. See [`Client::leaders`].
    pub(crate) async fn leader(&self, topic: &str, index: i32) -> Result<i32, Error> {
        Ok(self.leaders(topic, &[index]).await?[&index])
    }

    /// The leaders of partitions. Waits for leaders that are being elected.
    ///
    /// # Errors
    /// The topic or a partition does not exist, or a partition has had no leader for too long.
    pub(crate) async fn leaders(
        &self,
        topic: &str,
        partitions: &[i32],
    ) -> Result<BTreeMap<i32, i32>, Error> {
        let mut retry = self.retry();
        loop {
            let found = self.topic(topic).await.and_then(|topic| leaders_of(&topic, partitions));
            match found {
                Err(why) => retry.pause(why).await?,
                found => return found,
            }
        }
    }

    /// For a request that is repeated after errors that pass.
    pub(crate) fn retry(&self) -> Retry {
        Retry { began: Instant::now(), max: self.limits.retry, pause: PAUSE_MIN }
    }
}

fn leaders_of(topic: &Topic, partitions: &[i32]) -> Result<BTreeMap<i32, i32>, Error> {
    let leader = |index: &i32| {
        let about = || format!("{}/{index}", topic.name);
        let refused = |code| Error::Refused { about: about(), code, message: None };
        let found = topic.partitions.iter().find(|partition| partition.index == *index);
        let found = found.ok_or_else(|| refused(ResponseError::UnknownTopicOrPartition))?;
        let leader = found.leader.ok_or_else(|| refused(ResponseError::LeaderNotAvailable))?;
        Ok((*index, leader))
    };
    partitions.iter().map(leader).collect()
}

/// Pauses between repetitions, and their end.
#[derive(Debug)]
pub(crate) struct Retry {
    began: Instant,
    max: Duration,
    pause: Duration,
}

impl Retry {
    /// Waits before the next repetition.
    ///
    /// # Errors
    /// `why` itself when it does not pass, or [`Error::Persists`] when the time is up.
    pub(crate) async fn pause(&mut self, why: Error) -> Result<(), Error> {
        if !why.is_passing() {
            return Err(why);
        }
        let after = self.began.elapsed();
        if after + self.pause > self.max {
            let after = Duration::from_secs(after.as_secs().max(1));
            return Err(Error::Persists { after, why: Box::new(why) });
        }
        sleep(self.pause).await;
        self.pause = (self.pause * 2).min(PAUSE_MAX);
        Ok(())
    }

    /// Call this after progress: the pauses and the time limit start again.
    pub(crate) fn reset(&mut self) {
        self.began = Instant::now();
        self.pause = PAUSE_MIN;
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
