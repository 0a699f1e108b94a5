//! The connections of one node to the source of a link.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{task::spawn_blocking, time::Instant};
use walrus_admin_api::{ApiError, Code};
use walrus_broker::{
    Broker,
    partition::{AppendFailure, read::FetchFailure, registry::Unavailable},
};
use walrus_frontend::{Refusal, api::manage, groups::Unready};
use walrus_kafka_client::{Client, Limits, Located, Session};
use walrus_link::settings::Settings;
use walrus_metadata::{Command, LinkChange, LinkRefusal, Topic, link::Stop};

const LIMITS: Limits = Limits {
    connect: Duration::from_secs(3),
    answer: Duration::from_secs(15),
    retry: Duration::from_millis(500),
};
/// The metadata of the source is requested at most this often.
const FRESH: Duration = Duration::from_millis(250);
/// Connections to each broker for writes. Kafka serves one request of a connection at a time.
const WRITERS: usize = 8;

/// Why the work of a link does not go on.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Halt {
    #[error(transparent)]
    Stop(#[from] Stop),
    #[error("the source has no such topic, or the link may not describe it")]
    Gone,
    #[error("the source has another topic with this name")]
    Recreated,
    #[error("at the source: {0}")]
    Source(#[from] walrus_kafka_client::Error),
    #[error(transparent)]
    Append(#[from] AppendFailure),
    #[error(transparent)]
    Read(#[from] FetchFailure),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    #[error("{0}")]
    Other(String),
}

impl From<Refusal> for Halt {
    fn from(why: Refusal) -> Self {
        Self::Other(why.message)
    }
}

impl From<Unready> for Halt {
    fn from(why: Unready) -> Self {
        Refusal::from(&why).into()
    }
}

impl From<Halt> for ApiError {
    fn from(why: Halt) -> Self {
        Self::new(Code::Refused, why.to_string())
    }
}

/// Replaced when the settings of its link change.
#[derive(Debug)]
pub struct Source {
    pub name: String,
    pub settings: Settings,
    /// This node's share of the link's rate; 0 without one.
    pub rate: Arc<AtomicU64>,
    /// When all that was fetched is within the rate.
    paid_at: Arc<Mutex<Instant>>,
    last: tokio::sync::Mutex<Option<(Instant, Contacted)>>,
    sessions: Mutex<BTreeMap<i32, Session>>,
}

type Contacted = Result<Arc<Contact>, Halt>;

/// The source at one moment.
#[derive(Debug)]
pub struct Contact {
    pub client: Client,
    writers: Arc<[Client; WRITERS]>,
    pub cluster: String,
    pub topics: BTreeMap<String, walrus_kafka_client::Topic>,
}

impl Source {
    pub fn new(name: &str, settings: Settings) -> Self {
        Self {
            name: name.to_owned(),
            settings,
            rate: Arc::default(),
            paid_at: Arc::new(Mutex::new(Instant::now())),
            last: tokio::sync::Mutex::default(),
            sessions: Mutex::default(),
        }
    }

    pub async fn contact(&self, broker: &Broker) -> Contacted {
        let mut last = self.last.lock().await;
        let known = match last.clone() {
            Some((at, result)) if at.elapsed() < FRESH => return result,
            older => older.and_then(|(_, result)| result.ok()),
        };
        let result = self.connect(broker, known).await;
        *last = Some((Instant::now(), result.clone()));
        result
    }

    async fn connect(&self, broker: &Broker, known: Option<Arc<Contact>>) -> Contacted {
        // After a failure the file is read again: it may have a new password.
        let (client, writers) = if let Some(known) = known {
            (known.client.clone(), Arc::clone(&known.writers))
        } else {
            let Settings { source, source_config, .. } = self.settings.clone();
            let read = spawn_blocking(move || {
                Client::of_source(&source, source_config.as_deref().map(Path::new), LIMITS)
            });
            let client = read.await.map_err(|why| why.to_string()).flatten();
            let client =
                client.map_err(|why| Halt::Other(format!("on {}: {why}", broker.identity.node)))?;
            (client.clone(), Arc::new(std::array::from_fn(|_| client.apart())))
        };
        let (cluster, topics) = client.cluster().await?;
        let pinned = broker.metadata().link(&self.name).and_then(|link| link.cluster.clone());
        if let Some(pinned) = pinned.filter(|pinned| *pinned != cluster) {
            return Err(Halt::Other(LinkRefusal::OtherCluster(pinned).to_string()));
        }
        if cluster == broker.identity.cluster.to_string() {
            return Err(Halt::Other("the source is this cluster itself".into()));
        }
        let topics = topics
            .into_iter()
            .filter(|it| !it.is_internal && !walrus_broker::INTERNAL_TOPICS.contains(&&*it.name));
        Ok(Arc::new(Contact {
            client,
            writers,
            cluster,
            topics: topics.map(|it| (it.name.clone(), it)).collect(),
        }))
    }

    pub(crate) fn session(&self, contact: &Contact, node: i32) -> Session {
        let rate = Arc::clone(&self.rate);
        let paid_at = Arc::clone(&self.paid_at);
        let pace = move |bytes: usize| match rate.load(Ordering::Relaxed) {
            0 => (Duration::ZERO, i32::MAX),
            rate => {
                let mut paid_at = paid_at.lock();
                let now = Instant::now();
                *paid_at = now.max(*paid_at) + Duration::from_secs_f64(bytes as f64 / rate as f64);
                (*paid_at - now, i32::try_from(rate.div_ceil(10)).unwrap_or(i32::MAX))
            }
        };
        let mut sessions = self.sessions.lock();
        sessions.retain(|_, session| !session.has_ended());
        sessions.entry(node).or_insert_with(|| Session::open(&contact.client, node, pace)).clone()
    }

    pub(crate) async fn propose(&self, broker: &Broker, change: LinkChange) -> Result<(), Refusal> {
        manage::accepted(
            broker.raft.propose(&Command::Link(self.name.clone(), Box::new(change))).await?,
        )
    }
}

impl Contact {
    /// The topic that `ours` is a copy of.
    pub fn topic(&self, ours: &Topic) -> Result<&walrus_kafka_client::Topic, Halt> {
        let theirs = self.topics.get(&*ours.name).ok_or(Halt::Gone)?;
        if theirs.id.is_nil() || theirs.id == ours.id.0 { Ok(theirs) } else { Err(Halt::Recreated) }
    }

    pub(crate) fn locate(&self, ours: &Topic, index: i32) -> Result<Located, Halt> {
        self.topic(ours)?
            .locate(index)
            .ok_or_else(|| Halt::Other("it has no leader at the source".into()))
    }

    pub(crate) fn writer(&self, to: &Located) -> &Client {
        &self.writers
            [(usize::from(to.id.as_bytes()[0]) + to.index.unsigned_abs() as usize) % WRITERS]
    }
}
