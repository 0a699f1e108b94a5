//! Follows a cluster through the event stream of one node.
//!
//! When the node fails, the next address is tried at once: first those of the command line, then
//! those that the nodes advertise. A node of an older version without a stream is polled once per
//! second. If no node responds, the pause between attempts grows, with random jitter; the reload
//! key skips the pause. A slow console loses no state, because nodes merge changes for it.

mod access;
mod charts;
mod client_ports;
mod definition;
mod details;
mod newest;
mod observed;
mod own_details;
mod records;
mod search;
mod story;

use std::{
    io,
    sync::{Arc, mpsc::SyncSender},
    time::{Duration, Instant},
};

use serde::de::DeserializeOwned;
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use walrus_admin_api::{
    Code, Endpoint, Kind,
    cluster::{ProcessState, SelfStatus},
    event::{Event, EventList, Repeats},
    node::Addresses,
    snapshot::Snapshot,
};
use walrus_admin_client::{
    Client, ClientError, Credentials, CredentialsError,
    context::Chosen,
    stream::{Following, News},
};
use walrus_types::{TimestampMs, UptimeMs, chance::Chance};

pub use self::own_details::OwnDetails;
use self::{access::LiveAccess, client_ports::ClientPorts, details::Loader};
use super::{ClusterAccess, DataRequest, Detail, Source, Update, history};
use crate::model::{find, trends};

/// Interval for polling, and for heartbeats of the stream.
const EVERY: Duration = Duration::from_secs(1);
/// Timeout for a response.
const ANSWER_MAX: Duration = Duration::from_secs(3);
/// The same for a broker of a Kafka cluster, whose responses can be large.
const KAFKA_ANSWER_MAX: Duration = Duration::from_secs(10);
/// First and longest pause after all nodes failed.
const AGAIN_MS: (u64, u64) = (250, 4_000);
/// Maximum number of advertised addresses to try.
const LEARNED_MAX: usize = 32;
/// Parameters of the stream.
const WANTED: &str = "kinds=snapshot,event,vitals&every_ms=1000";
/// Requests for events from before the start of the console: the journal, and the newest routine.
const PAST: [&str; 2] = ["/v1/events?limit=500&routine=0", "/v1/events?limit=500"];
/// The history is loaded for the charts at most once in this time.
const EARLIER_PAUSE: Duration = Duration::from_secs(60);
/// How long the other nodes get to say that they have the quorum.
const READY_MAX: Duration = Duration::from_millis(500);

/// The receiver of the data was dropped.
#[derive(Debug)]
struct Unheard;

/// Why a node is no longer followed.
#[derive(Debug)]
enum Ended {
    /// It sent no data.
    Nothing(String),
    /// It sent data, and then failed.
    Failed,
}

/// State of the connection to the cluster.
struct Asked {
    client: Client,
    /// Addresses to try. The first is in use.
    order: Vec<Endpoint>,
    /// The last snapshot, which deltas build on.
    known: Option<Arc<Snapshot>>,
    /// Filters events that were received before.
    repeats: Repeats,
    /// Whether events from before the start of the console were received.
    has_past: bool,
    earlier_loaded_at: Option<Instant>,
    wanted: watch::Receiver<DataRequest>,
    tell: SyncSender<Update>,
    /// They use the current node.
    loaders: Vec<Loader>,
    /// The number of reloads that the loaders have seen.
    refreshes: u64,
}

impl Asked {
    fn new(
        Cluster { endpoints: given, credentials, .. }: Cluster,
        wanted: watch::Receiver<DataRequest>,
        tell: SyncSender<Update>,
    ) -> Self {
        Self {
            client: Client::new(given.clone(), ANSWER_MAX).with_credentials(credentials),
            order: given,
            known: None,
            repeats: Repeats::default(),
            has_past: false,
            earlier_loaded_at: None,
            wanted,
            tell,
            loaders: Vec::new(),
            refreshes: 0,
        }
    }

    fn tell(&self, told: Update) -> Result<(), Unheard> {
        self.tell.send(told).map_err(|_gone| Unheard)
    }

    /// Follows the first address until it fails.
    async fn stay(&mut self) -> Result<Ended, Unheard> {
        let Some(at) = self.order.first().cloned() else {
            return Ok(Ended::Nothing("there are no addresses to connect to".to_owned()));
        };
        let after = self.known.as_ref().map(|known| known.metadata_version);
        match Following::begin(self.client.port(&at), WANTED, after, (ANSWER_MAX, ANSWER_MAX)).await
        {
            Ok(following) => self.follow(&at, following).await,
            // The node does not support streams, or has reached its limit.
            Err(why)
                if why
                    .refusal()
                    .is_some_and(|why| matches!(why.code, Code::NotFound | Code::Unavailable)) =>
            {
                self.poll(&at).await
            }
            Err(why) => Ok(Ended::Nothing(why.to_string())),
        }
    }

    async fn follow(&mut self, at: &Endpoint, mut following: Following) -> Result<Ended, Unheard> {
        let mut has_data = false;
        loop {
            let news = tokio::select! {
                news = following.next() => news,
                changed = self.wanted.changed() => {
                    changed.map_err(|_gone| Unheard)?;
                    self.load_details(at);
                    continue;
                }
            };
            let snapshot = match news {
                Ok(News::Snapshot(told)) => match self.put_together(*told) {
                    Some(snapshot) => snapshot,
                    // The delta does not match the last snapshot: requests a full one, once.
                    None if self.known.take().is_some() => return Ok(Ended::Failed),
                    None => {
                        return Ok(Ended::Nothing(format!("{at} sent a delta without a snapshot")));
                    }
                },
                Ok(News::NodeStats(told)) => match &self.known {
                    Some(known) => Snapshot::clone(known).with(told),
                    None => continue,
                },
                Ok(News::Groups(_) | News::Clients(_)) => continue,
                Ok(News::Events(list)) => {
                    self.tell_events(list)?;
                    continue;
                }
                Err(_) if has_data => return Ok(Ended::Failed),
                Err(why) => return Ok(Ended::Nothing(why.to_string())),
            };
            if !has_data && self.is_strange(at, &snapshot) {
                return Ok(Ended::Nothing(format!("{at} belongs to another cluster")));
            }
            if snapshot.group.silent_ms.is_some() && self.finds_better(&snapshot).await {
                return Ok(Ended::Failed);
            }
            if !has_data {
                has_data = true;
                self.tell(Update::Events(Some(Vec::new())))?;
            }
            self.take(at, snapshot)?;
            if !self.has_past {
                self.has_past = true;
                self.tell_past(at).await?;
            }
        }
    }

    /// Loads the history that fills the charts. Without it, as from a node of an older version, they
    /// have only what the console has seen.
    fn load_earlier(&mut self, at: &Endpoint) {
        let Some(now) = self.known.as_ref().map(|known| known.at_ms) else { return };
        if self.earlier_loaded_at.is_some_and(|loaded| loaded.elapsed() < EARLIER_PAUSE) {
            return;
        }
        self.earlier_loaded_at = Some(Instant::now());
        let span = TimestampMs(now.0.saturating_sub(trends::SPAN_MS))..=now;
        let loaded = history::earlier(self.client.clone(), at.clone(), span);
        let tell = self.tell.clone();
        drop(tokio::spawn(async move { loaded.await.map(|earlier| tell.send(earlier).is_ok()) }));
    }

    async fn tell_past(&mut self, at: &Endpoint) -> Result<(), Unheard> {
        let mut lists = Vec::new();
        for path in PAST {
            lists.extend(self.client.get_at::<EventList>(at, path).await);
        }
        let Some(mut all) = lists.pop() else { return Ok(()) };
        all.items.splice(..0, lists.into_iter().flat_map(|list| list.items));
        all.items.sort_by_key(|event| event.at_ms);
        self.tell_events(all)
    }

    /// A node without the quorum cannot speak for the others. Makes one that has it the next to try.
    async fn finds_better(&mut self, snapshot: &Snapshot) -> bool {
        self.learn(snapshot);
        let mut asked = tokio::task::JoinSet::new();
        for (place, at) in self.order.iter().cloned().enumerate().skip(1) {
            let client = self.client.clone();
            asked.spawn(async move {
                (place, timeout(READY_MAX, client.get_at::<SelfStatus>(&at, "/v1/self")).await)
            });
        }
        while let Some(Ok((place, answer))) = asked.join_next().await {
            if let Ok(Ok(SelfStatus { state, identity: Some(who), .. })) = answer
                && state == ProcessState::Ready
                && who.cluster == snapshot.cluster
            {
                self.order.swap(1, place);
                return true;
            }
        }
        false
    }

    /// Polls a node without a stream.
    async fn poll(&mut self, at: &Endpoint) -> Result<Ended, Unheard> {
        let mut has_data = false;
        self.tell(Update::Events(None))?;
        loop {
            let began = Instant::now();
            let snapshot = match self.ask(at).await {
                Ok(snapshot) => snapshot,
                Err(_) if has_data => return Ok(Ended::Failed),
                Err(why) => return Ok(Ended::Nothing(why.to_string())),
            };
            if self.is_strange(at, &snapshot) {
                return Ok(Ended::Nothing(format!("{at} belongs to another cluster")));
            }
            has_data = true;
            self.take(at, snapshot)?;
            // A new request ends the pause. If the sender was dropped, the console has ended.
            let pause = EVERY.saturating_sub(began.elapsed());
            if let Ok(Err(_)) = timeout(pause, self.wanted.changed()).await {
                return Err(Unheard);
            }
        }
    }

    /// Requests the changes since the last snapshot, or a full snapshot.
    async fn ask(&self, at: &Endpoint) -> Result<Snapshot, ClientError> {
        const ALL: &str = "/v1/snapshot";
        if let Some(known) = &self.known {
            let path = format!("{ALL}?since={}", known.metadata_version);
            let changed: Snapshot = self.client.get_at(at, &path).await?;
            if let Some(all) = changed.onto(known) {
                return Ok(all);
            }
        }
        self.client.get_at(at, ALL).await
    }

    fn put_together(&self, told: Snapshot) -> Option<Snapshot> {
        match &self.known {
            Some(known) => told.onto(known),
            None => told.since.is_none().then_some(told),
        }
    }

    /// Forwards a snapshot, and keeps the detail data coming.
    fn take(&mut self, at: &Endpoint, snapshot: Snapshot) -> Result<(), Unheard> {
        let snapshot = Arc::new(snapshot);
        let before = self.known.replace(Arc::clone(&snapshot));
        let is_known = |before: &Snapshot| addresses(before).eq(addresses(&snapshot));
        if !before.as_deref().is_some_and(is_known) {
            self.learn(&snapshot);
        }
        // The segments of a partition that has changed are requested at once.
        self.loaders.retain(|loader| {
            let (Detail::Chain(name), Some(before)) = (&loader.detail, &before) else {
                return true;
            };
            let entry = |of| find(of, name).map(|(_, partition)| partition);
            entry(before) == entry(&snapshot)
        });
        if before.is_none() {
            self.load_earlier(at);
        }
        self.load_details(at);
        self.tell(Update::Snapshot(snapshot))
    }

    /// Starts and stops loaders, so that there is one for each detail that is wanted.
    fn load_details(&mut self, at: &Endpoint) {
        let DataRequest { details, refreshes } = self.wanted.borrow_and_update().clone();
        if std::mem::replace(&mut self.refreshes, refreshes) != refreshes {
            self.loaders.clear();
        }
        self.loaders.retain(|loader| details.contains(&loader.detail));
        for detail in details {
            if self.loaders.iter().all(|loader| loader.detail != detail) {
                if detail.has_charts() {
                    self.load_earlier(at);
                }
                let tell = self.tell.clone();
                self.loaders.push(Loader::start(self.client.clone(), at.clone(), detail, tell));
            }
        }
    }

    fn tell_events(&mut self, list: EventList) -> Result<(), Unheard> {
        let new: Vec<Event> =
            list.items.into_iter().filter(|event| self.repeats.is_new(event)).collect();
        self.tell(Update::Events(Some(new)))
    }

    /// Whether an advertised address leads to another cluster. This can happen because such an
    /// address may belong to another machine in this network.
    fn is_strange(&self, at: &Endpoint, snapshot: &Snapshot) -> bool {
        let is_other = self.known.as_ref().is_some_and(|known| known.cluster != snapshot.cluster);
        is_other && !self.client.endpoints().contains(at)
    }

    /// Adds the admin ports that the nodes advertise.
    fn learn(&mut self, snapshot: &Snapshot) {
        for entry in &snapshot.nodes {
            let Ok(at) = entry.node.addresses.admin.parse::<Endpoint>() else { continue };
            let most = self.client.endpoints().len() + LEARNED_MAX;
            if at.is_reachable() && !self.order.contains(&at) && self.order.len() < most {
                self.order.push(at);
            }
        }
    }
}

/// Addresses of all nodes.
fn addresses(snapshot: &Snapshot) -> impl Iterator<Item = &Addresses> {
    snapshot.nodes.iter().map(|entry| &entry.node.addresses)
}

/// Why the login of a cluster cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LoginError {
    #[error(transparent)]
    Walrus(#[from] CredentialsError),
    /// What is wrong with the properties of a Kafka client.
    #[error("{0}")]
    Kafka(String),
}

/// A cluster, with the admin ports of some of its nodes.
#[derive(Debug, Clone)]
pub struct Cluster {
    pub endpoints: Vec<Endpoint>,
    pub credentials: Credentials,
    /// Set for a Kafka cluster, which has no admin ports. All copies share its observer.
    pub observing: Option<Client>,
}

impl Cluster {
    /// The cluster of a context, with its login.
    ///
    /// # Errors
    /// A file of the login cannot be used.
    pub fn of(chosen: &Chosen) -> Result<Self, LoginError> {
        let credentials =
            Credentials::for_cluster(&chosen.context.endpoints, &chosen.context.login)?;
        let mut observing = None;
        if let Some(kafka) = &chosen.context.kafka {
            let client = Client::observing(kafka, KAFKA_ANSWER_MAX).map_err(LoginError::Kafka)?;
            observing = Some(client.with_credentials(credentials.clone()));
        }
        Ok(Self { endpoints: chosen.context.endpoints.clone(), credentials, observing })
    }

    /// The properties of a Kafka client that are ignored.
    #[must_use]
    pub fn warnings(&self) -> Vec<String> {
        let observer = self.observing.as_ref().and_then(Client::observer);
        observer.map(|observer| observer.kafka().warnings().to_vec()).unwrap_or_default()
    }

    /// Sends one GET request to any node. This blocks.
    ///
    /// # Errors
    /// The request cannot be started.
    pub fn get<T: Kind + DeserializeOwned>(
        &self,
        path: &str,
    ) -> io::Result<Result<T, ClientError>> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        let client = Client::new(self.endpoints.clone(), ANSWER_MAX)
            .with_credentials(self.credentials.clone());
        Ok(runtime.block_on(client.get(path)))
    }
}

impl Source for Cluster {
    fn access(&self) -> Option<Arc<dyn ClusterAccess>> {
        Some(Arc::new(LiveAccess {
            endpoints: self.endpoints.clone(),
            credentials: self.credentials.clone(),
            observing: self.observing.clone(),
            client_ports: ClientPorts::default(),
        }))
    }

    fn run(
        self: Box<Self>,
        began: Instant,
        wanted: watch::Receiver<DataRequest>,
        tell: SyncSender<Update>,
    ) {
        match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime.block_on(run(*self, began, wanted, tell)),
            Err(why) => {
                let why = format!("cannot start: {why}");
                drop(tell.send(Update::Lost { why, next_at: UptimeMs(u64::MAX) }));
            }
        }
    }
}

/// Follows the cluster until the receiver is dropped. `began` is the start of the console's clock.
async fn run(
    cluster: Cluster,
    began: Instant,
    wanted: watch::Receiver<DataRequest>,
    tell: SyncSender<Update>,
) {
    if let Some(client) = cluster.observing {
        return drop(observed::follow(client, began, wanted, tell).await);
    }
    let mut asked = Asked::new(cluster, wanted, tell);
    // Ends only when the receiver is dropped.
    drop(follow(&mut asked, began).await);
}

async fn follow(asked: &mut Asked, began: Instant) -> Result<(), Unheard> {
    let mut chance = Chance::seeded(u64::from(std::process::id()));
    // Number of nodes that failed in a row, and the first error.
    let mut silent = 0;
    let mut first = None;
    let mut failures = 0_u32;
    loop {
        let began_asking = Instant::now();
        let ended = asked.stay().await?;
        asked.loaders.clear();
        match ended {
            Ended::Failed => {
                silent = 0;
                failures = 0;
                first = None;
                // Limits the rate of reconnects to a node that accepts connections and fails at
                // once.
                sleep(EVERY.saturating_sub(began_asking.elapsed())).await;
            }
            Ended::Nothing(why) => {
                silent += 1;
                first = first.or(Some(why));
            }
        }
        if !asked.order.is_empty() {
            asked.order.rotate_left(1);
        }
        if silent < asked.order.len() {
            continue;
        }
        let most = (AGAIN_MS.0 << failures.min(10)).min(AGAIN_MS.1);
        failures += 1;
        let pause = Duration::from_millis(chance.between(AGAIN_MS.0, most.max(AGAIN_MS.0)));
        let next_at = began.elapsed() + pause;
        let next_at = UptimeMs(u64::try_from(next_at.as_millis()).unwrap_or(u64::MAX));
        asked.tell(Update::Lost { why: first.take().unwrap_or_default(), next_at })?;
        silent = 0;
        // A new request ends the pause. If the sender was dropped, the console has ended.
        if let Ok(Err(_)) = timeout(pause, asked.wanted.changed()).await {
            return Err(Unheard);
        }
    }
}

#[cfg(test)]
mod tests;
