//! Sends requests to nodes: one connection and one time limit for each request.
//!
//! A [`Client`] has several endpoints and uses the first that responds, because any node can answer
//! for the cluster. All changes of `/v1` can be repeated, so the client sends a request again at
//! the next endpoint when a response is lost.

mod actor;
mod health;
mod history;
mod kafka;
mod observing;
mod registry;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use hyper::Method;
use serde::{Serialize, de::DeserializeOwned};
use tokio::{task::JoinSet, time::timeout};
use walrus_admin_api::{
    Endpoint, Head, Kind,
    cluster::{ClusterStatus, Readiness, SelfStatus},
};
use walrus_http::refused;
use walrus_observer::Observer;
use walrus_types::NodeId;

pub use self::{actor::actor, history::Recording};
use crate::{AdminPort, ClientError, credentials::Credentials};

/// The time limit for a health check, which nodes answer from memory.
const CHECK_MAX: Duration = Duration::from_secs(2);
/// The next endpoint is asked when one is silent for this time.
const NEXT_AFTER: Duration = Duration::from_millis(300);
/// Addresses that are learned from the cluster, at most.
const LEARNED_MAX: usize = 32;

/// Sends requests to a cluster, through any of several nodes.
#[derive(Debug, Clone)]
pub struct Client {
    endpoints: Arc<[Endpoint]>,
    answer_max: Duration,
    credentials: Credentials,
    /// The endpoints at which nodes responded. The addresses that nodes register may be valid only
    /// in the network of the nodes.
    met: Arc<Mutex<BTreeMap<NodeId, Endpoint>>>,
    /// It responds in place of the endpoints, if these are the client ports of a Kafka cluster.
    observer: Option<Observer>,
}

impl Client {
    /// A client for these endpoints, which are tried in order. `answer_max` limits the time of each
    /// request.
    ///
    /// # Panics
    /// If there is no endpoint.
    pub fn new(endpoints: Vec<Endpoint>, answer_max: Duration) -> Self {
        assert!(!endpoints.is_empty(), "a client needs an endpoint");
        let credentials = Credentials::default();
        Self {
            endpoints: endpoints.into(),
            answer_max,
            credentials,
            met: Arc::default(),
            observer: None,
        }
    }

    /// This client with a login.
    #[must_use]
    pub fn with_credentials(self, credentials: Credentials) -> Self {
        Self { credentials, ..self }
    }

    /// The login.
    pub const fn credentials(&self) -> &Credentials {
        &self.credentials
    }

    /// The endpoints, in the order in which they are tried.
    pub fn endpoints(&self) -> &[Endpoint] {
        &self.endpoints
    }

    /// One admin port, with the login of this client.
    pub const fn port<'a>(&'a self, at: &'a Endpoint) -> AdminPort<'a> {
        AdminPort { at, credentials: &self.credentials }
    }

    /// The time limit of a request.
    pub const fn answer_max(&self) -> Duration {
        self.answer_max
    }

    /// Sends a GET request to the first endpoint that responds.
    ///
    /// # Errors
    /// If no endpoint responds: a [`ClientError`] that names all of them.
    pub async fn get<T: Kind + DeserializeOwned>(&self, path: &str) -> Result<T, ClientError> {
        self.anywhere(Method::GET, path, None).await
    }

    /// Sends a GET request to one endpoint.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn get_at<T: Kind + DeserializeOwned>(
        &self,
        at: &Endpoint,
        path: &str,
    ) -> Result<T, ClientError> {
        self.ask_at(at, Method::GET, path, None).await
    }

    /// The state of the node at one endpoint. This request needs neither a login nor TLS.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn readiness(&self, at: &Endpoint) -> Result<Readiness, ClientError> {
        self.probe(at, "/readyz").await
    }

    /// The same for another probe, such as `/stopz`.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn probe(&self, at: &Endpoint, path: &str) -> Result<Readiness, ClientError> {
        self.needs_admin_port()?;
        let nobody = Credentials::default();
        let answer = AdminPort { at, credentials: &nobody }.exchange(
            Method::GET,
            path,
            None,
            self.answer_max,
        );
        let (status, bytes) = answer.await?;
        if (400..500).contains(&status) {
            return Err(refused(at, status, &bytes));
        }
        serde_json::from_slice(&bytes).map_err(|error| {
            let why = error.to_string();
            ClientError::NotUnderstood { endpoint: at.clone(), why }
        })
    }

    /// The metrics of the node at one endpoint, in Prometheus' text format.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn metrics(&self, at: &Endpoint) -> Result<String, ClientError> {
        self.needs_admin_port()?;
        let node = self.port(at);
        match node.exchange(Method::GET, "/metrics", None, self.answer_max).await? {
            (200, page) => Ok(String::from_utf8_lossy(&page).into_owned()),
            (status, _) => {
                let why = format!("status {status}");
                Err(ClientError::NotUnderstood { endpoint: at.clone(), why })
            }
        }
    }

    /// Sends a POST request to the first endpoint that responds.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn send<T: Kind + DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T, ClientError> {
        self.anywhere(Method::POST, path, Some(encode(body))).await
    }

    /// Sends a POST request to one endpoint.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn send_at<T: Kind + DeserializeOwned>(
        &self,
        at: &Endpoint,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T, ClientError> {
        self.ask_at(at, Method::POST, path, Some(encode(body))).await
    }

    /// Sends a PUT request to one endpoint.
    ///
    /// # Errors
    /// [`ClientError`].
    pub async fn put_at<T: Kind + DeserializeOwned>(
        &self,
        at: &Endpoint,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T, ClientError> {
        self.ask_at(at, Method::PUT, path, Some(encode(body))).await
    }

    async fn ask_at<T: Kind + DeserializeOwned>(
        &self,
        at: &Endpoint,
        method: Method,
        path: &str,
        body: Option<Bytes>,
    ) -> Result<T, ClientError> {
        match &self.observer {
            Some(observer) => observing::ask(observer, at, &method, path).await,
            None => ask(self.port(at), method, path, body, self.answer_max).await,
        }
    }

    async fn anywhere<T: Kind + DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<Bytes>,
    ) -> Result<T, ClientError> {
        if let Some(observer) = &self.observer {
            return observing::ask(observer, &self.endpoints[0], &method, path).await;
        }
        let mut failures = Vec::new();
        let first = self.first_alive().await;
        for at in self.endpoints[first..].iter().chain(&self.endpoints[..first]) {
            match ask(self.port(at), method.clone(), path, body.clone(), self.answer_max).await {
                Err(why) if why.is_passing() => failures.push(why),
                known => return known,
            }
        }
        Err(ClientError::of_all(failures))
    }

    /// An endpoint that responds, else the first.
    pub async fn endpoint_alive(&self) -> &Endpoint {
        &self.endpoints[self.first_alive().await]
    }

    /// The number of the first endpoint that answers a probe. The request itself is not sent twice: a
    /// node that hangs would carry it out when it wakes up.
    async fn first_alive(&self) -> usize {
        if self.endpoints.len() == 1 {
            return 0;
        }
        let mut probes = JoinSet::new();
        for (number, at) in self.endpoints.iter().cloned().enumerate() {
            let client = Self { answer_max: CHECK_MAX.min(self.answer_max), ..self.clone() };
            probes.spawn(async move { client.readiness(&at).await.map(|_| number) });
            if let Ok(Some(Ok(Ok(number)))) = timeout(NEXT_AFTER, probes.join_next()).await {
                return number;
            }
        }
        while let Some(probe) = probes.join_next().await {
            if let Ok(Ok(number)) = probe {
                return number;
            }
        }
        0
    }

    /// The address of a node: the endpoint at which it responded, else the address that it
    /// registered, if that is usable.
    pub fn address(&self, node: NodeId, registered: &str) -> Option<Endpoint> {
        let met = self.met.lock().unwrap_or_else(PoisonError::into_inner).get(&node).cloned();
        met.or_else(|| registered.parse().ok().filter(Endpoint::is_reachable))
    }

    /// Finds out which node is at each endpoint, for [`Client::address`].
    pub async fn meet(&self) {
        if self.observer.is_some() {
            return;
        }
        let asking = self.endpoints.iter().cloned().map(|at| {
            let credentials = self.credentials.clone();
            async move {
                let asked = ask_self(&credentials, &at).await;
                asked.ok().and_then(|status| status.identity).map(|who| (who.node, at))
            }
        });
        for met in join_all(asking).await.into_iter().flatten() {
            self.met.lock().unwrap_or_else(PoisonError::into_inner).insert(met.0, met.1);
        }
    }

    /// This client with the registered addresses of all nodes that respond there as further
    /// endpoints. For callers that follow an operation to its end, which may outlive the first
    /// node.
    pub async fn with_registered(&self) -> Self {
        let Ok(status) = self.get::<ClusterStatus>("/v1/cluster").await else {
            return self.clone();
        };
        let others = status.members().filter_map(|node| {
            let at: Endpoint = node.addresses.admin.parse().ok()?;
            (at.is_reachable() && !self.endpoints.contains(&at)).then_some((node.node, at))
        });
        // A registered address may belong to another machine in this network.
        let asking = others.take(LEARNED_MAX).map(|(node, at)| {
            let cluster = status.cluster.clone();
            let credentials = self.credentials.clone();
            async move {
                let status = ask_self(&credentials, &at).await;
                let who = status.ok()?.identity?;
                (who.node == node && who.cluster == cluster).then_some(at)
            }
        });
        let learned = join_all(asking).await;
        let endpoints = self.endpoints.iter().cloned().chain(learned.into_iter().flatten());
        Self { endpoints: endpoints.collect(), ..self.clone() }
    }
}

/// Runs the futures in parallel and returns their results in order.
async fn join_all<T: Send + 'static>(
    futures: impl Iterator<Item = impl Future<Output = T> + Send + 'static>,
) -> Vec<T> {
    let tasks: Vec<_> = futures.map(tokio::spawn).collect();
    let mut done = Vec::with_capacity(tasks.len());
    for task in tasks {
        match task.await {
            Ok(value) => done.push(value),
            Err(why) => std::panic::resume_unwind(why.into_panic()),
        }
    }
    done
}

fn encode(body: &impl Serialize) -> Bytes {
    serde_json::to_vec(body).expect("a request has only plain data").into()
}

/// Requests the identity of a node.
async fn ask_self(credentials: &Credentials, at: &Endpoint) -> Result<SelfStatus, ClientError> {
    ask(AdminPort { at, credentials }, Method::GET, "/v1/self", None, CHECK_MAX).await
}

/// Sends one request to one node.
async fn ask<T: Kind + DeserializeOwned>(
    port: AdminPort<'_>,
    method: Method,
    path: &str,
    body: Option<Bytes>,
    answer_max: Duration,
) -> Result<T, ClientError> {
    let (status, bytes) = port.exchange(method, path, body, answer_max).await?;
    read(port.at, status, &bytes)
}

fn read<T: Kind + DeserializeOwned>(
    at: &Endpoint,
    status: u16,
    bytes: &[u8],
) -> Result<T, ClientError> {
    let other = |why: String| ClientError::NotUnderstood { endpoint: at.clone(), why };
    if !(200..300).contains(&status) {
        return Err(refused(at, status, bytes));
    }
    let head: Head = serde_json::from_slice(bytes).map_err(|error| other(error.to_string()))?;
    if head.kind != T::KIND {
        return Err(other(format!("a {} of {}, not a {}", head.kind, head.api_version, T::KIND)));
    }
    serde_json::from_slice(bytes).map_err(|error| other(error.to_string()))
}

#[cfg(test)]
mod tests;
