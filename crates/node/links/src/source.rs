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
use serde::de::DeserializeOwned;
use tokio::time::Instant;
use walrus_admin_api::{ApiError, Code};
use walrus_broker::{
    Broker, INTERNAL_TOPICS,
    partition::{AppendFailure, read::FetchFailure, registry::Unavailable},
};
use walrus_frontend::{Refusal, api::manage, groups::Unready};
use walrus_host::spawn_blocking;
use walrus_kafka_client::{Client, Limits, Located, Purpose, ResponseError, Session};
use walrus_link::{
    report::{Document, LinkReport},
    settings::Settings,
    topics::SourceWriter,
};
use walrus_metadata::{
    Command, Feature, FeatureLevel, LinkChange, LinkRefusal, Topic, features,
    link::{Stop, WRITER_CONFIG},
};
use walrus_types::Offset;

const LIMITS: Limits = Limits {
    connect: Duration::from_secs(3),
    answer: Duration::from_secs(15),
    retry: Duration::from_millis(500),
};
/// The metadata of the source is requested at most this often.
const CONTACT_EVERY: Duration = Duration::from_millis(250);
/// Connections to each broker for writes. Kafka serves one request of a connection at a time.
const WRITERS: usize = 8;

/// Why the work of a link does not continue. The link tries again after all but [`Halt::Stop`].
#[derive(Debug, Clone, thiserror::Error)]
pub enum Halt {
    /// The partition rests until an operator acts.
    #[error(transparent)]
    Stop(#[from] Stop),
    #[error("the source has no such topic, or the link may not describe it")]
    Gone,
    #[error("the source has another topic with this name")]
    Recreated,
    /// This is a step of a planned switch, and no fault.
    #[error(
        "the source is still catching up with this cluster: it is at offset {theirs} of {ours}"
    )]
    CatchingUp { theirs: Offset, ours: Offset },
    /// The source does not have the offset of a Fetch.
    #[error("at the source: {0}")]
    OutOfRange(walrus_kafka_client::Error),
    /// Any other error of the source.
    #[error("at the source: {0}")]
    Source(#[source] walrus_kafka_client::Error),
    #[error(transparent)]
    Append(#[from] AppendFailure),
    #[error(transparent)]
    Read(#[from] FetchFailure),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
    /// A sentence that is only shown. A cause by which a caller decides needs its own variant.
    #[error("{0}")]
    Other(String),
}

impl From<walrus_kafka_client::Error> for Halt {
    fn from(why: walrus_kafka_client::Error) -> Self {
        if why.code() == Some(ResponseError::OffsetOutOfRange) {
            Self::OutOfRange(why)
        } else {
            Self::Source(why)
        }
    }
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

/// The source of one link. It is replaced when the settings of the link change.
#[derive(Debug)]
pub struct Source {
    pub name: String,
    pub settings: Settings,
    pub(crate) throttle: Arc<Throttle>,
    /// The last attempt to reach the source, and when it ended. Callers wait for one attempt.
    last_contact: tokio::sync::Mutex<Option<(Instant, Contacted)>>,
    /// The fetch session with each broker of the source, by its id.
    sessions: Mutex<BTreeMap<i32, Session>>,
}

type Contacted = Result<Arc<Contact>, Halt>;

/// Keeps the fetches of all sessions of a link within this node's share of the link's rate.
#[derive(Debug)]
pub(crate) struct Throttle {
    /// 0 means that there is no limit.
    bytes_per_second: AtomicU64,
    /// The time from which everything that was fetched is within the rate.
    paid_at: Mutex<Instant>,
}

/// Connections to the source, and its metadata at one moment.
#[derive(Debug)]
pub struct Contact {
    pub client: Client,
    writers: Arc<[Client; WRITERS]>,
    /// The cluster id.
    pub cluster: String,
    /// By name, without internal topics.
    pub topics: BTreeMap<String, walrus_kafka_client::Topic>,
}

impl Source {
    pub fn new(name: &str, settings: Settings) -> Self {
        Self {
            name: name.to_owned(),
            settings,
            throttle: Arc::new(Throttle::unlimited()),
            last_contact: tokio::sync::Mutex::default(),
            sessions: Mutex::default(),
        }
    }

    /// Reads the metadata of the source, unless another caller has just done so.
    pub async fn contact(&self, broker: &Broker) -> Contacted {
        self.contact_within(broker, CONTACT_EVERY).await
    }

    /// Reads the metadata of the source. A command needs that, because an operator may have changed
    /// the source a moment ago.
    pub async fn contact_now(&self, broker: &Broker) -> Contacted {
        self.contact_within(broker, Duration::ZERO).await
    }

    async fn contact_within(&self, broker: &Broker, age_max: Duration) -> Contacted {
        let mut last = self.last_contact.lock().await;
        let previous = match last.clone() {
            Some((at, result)) if at.elapsed() < age_max => return result,
            Some((_, result)) => result.ok(),
            None => None,
        };
        let result = self.connect(broker, previous).await;
        *last = Some((Instant::now(), result.clone()));
        result
    }

    /// Uses the connections of the `previous` contact, if that succeeded.
    async fn connect(&self, broker: &Broker, previous: Option<Arc<Contact>>) -> Contacted {
        let (client, writers) = if let Some(previous) = previous {
            (previous.client.clone(), Arc::clone(&previous.writers))
        } else {
            let client = self.new_client(broker).await?;
            let writers = Arc::new(std::array::from_fn(|_| client.apart()));
            (client, writers)
        };
        let (cluster, topics) = client.cluster().await?;
        self.check_cluster(broker, &cluster)?;
        let topics = topics
            .into_iter()
            .filter(|topic| !topic.is_internal && !INTERNAL_TOPICS.contains(&&*topic.name))
            .map(|topic| (topic.name.clone(), topic))
            .collect();
        Ok(Arc::new(Contact { client, writers, cluster, topics }))
    }

    /// Reads the file with the login each time, because a failure may mean a new password.
    async fn new_client(&self, broker: &Broker) -> Result<Client, Halt> {
        let Settings { source, source_config, .. } = self.settings.clone();
        let read = spawn_blocking(move || {
            Client::of_source(&source, source_config.as_deref().map(Path::new), LIMITS)
        });
        let client = read.await.map_err(|why| why.to_string()).flatten();
        client.map_err(|why| Halt::Other(format!("on {}: {why}", broker.identity.node)))
    }

    /// An address may lead to another cluster later, whose offsets mean other records.
    fn check_cluster(&self, broker: &Broker, cluster: &str) -> Result<(), Halt> {
        let pinned = broker.metadata().link(&self.name).and_then(|link| link.cluster.clone());
        if let Some(pinned) = pinned.filter(|pinned| pinned != cluster) {
            return Err(Halt::Other(LinkRefusal::OtherCluster(pinned).to_string()));
        }
        if cluster == broker.identity.cluster.to_string() {
            return Err(Halt::Other("the source is this cluster itself".into()));
        }
        Ok(())
    }

    /// The fetch session that all partitions share whose leader at the source is `node`.
    pub(crate) fn session(&self, contact: &Contact, node: i32) -> Session {
        let throttle = Arc::clone(&self.throttle);
        let pace = move |bytes: usize| throttle.pace(bytes);
        let mut sessions = self.sessions.lock();
        sessions.retain(|_, session| !session.has_ended());
        sessions.entry(node).or_insert_with(|| Session::open(&contact.client, node, pace)).clone()
    }

    /// Proposes a change of this link to the metadata quorum.
    pub(crate) async fn propose(&self, broker: &Broker, change: LinkChange) -> Result<(), Refusal> {
        let command = Command::Link(self.name.clone(), Box::new(change));
        manage::accepted(broker.raft.propose(&command).await?)
    }
}

impl Throttle {
    fn unlimited() -> Self {
        Self { bytes_per_second: AtomicU64::new(0), paid_at: Mutex::new(Instant::now()) }
    }

    pub(crate) fn set_rate(&self, bytes_per_second: u64) {
        self.bytes_per_second.store(bytes_per_second, Ordering::Relaxed);
    }

    /// Counts fetched bytes. Returns the pause before the next Fetch, and its greatest size: the
    /// bytes of a tenth of a second.
    fn pace(&self, bytes: usize) -> (Duration, i32) {
        let rate = self.bytes_per_second.load(Ordering::Relaxed);
        if rate == 0 {
            return (Duration::ZERO, i32::MAX);
        }
        let mut paid_at = self.paid_at.lock();
        let now = Instant::now();
        *paid_at = now.max(*paid_at) + Duration::from_secs_f64(bytes as f64 / rate as f64);
        (*paid_at - now, i32::try_from(rate.div_ceil(10)).unwrap_or(i32::MAX))
    }
}

impl Contact {
    /// The topic that `ours` is a copy of. A source without topic ids is trusted by the name.
    pub fn topic(&self, ours: &Topic) -> Result<&walrus_kafka_client::Topic, Halt> {
        let theirs = self.topics.get(&*ours.name).ok_or(Halt::Gone)?;
        if theirs.id.is_nil() || theirs.id == ours.id.0 { Ok(theirs) } else { Err(Halt::Recreated) }
    }

    /// Asks the source who writes a topic there.
    pub async fn writer_of(&self, broker: &Broker, topic: &str) -> Result<SourceWriter, Halt> {
        let writers = self.client.config_of_topics(WRITER_CONFIG, &[topic]).await?;
        let cluster = broker.identity.cluster.to_string();
        Ok(SourceWriter::of(writers.get(topic).map(String::as_str), &cluster))
    }

    /// Whether the source is a Walrus whose compaction keeps markers for `delete.retention.ms`.
    pub async fn keeps_markers(&self) -> Result<bool, Halt> {
        let level = self.client.finalized_level(features::CONFIG).await?;
        Ok(level.is_some_and(|level| FeatureLevel(level).knows(Feature::KeptMarkers)))
    }

    /// Reads a document of the source. `None` if that is no Walrus cluster of feature level 5, which
    /// would log the request as a denial.
    pub async fn document<T>(&self, document: Document) -> Result<Option<T>, Halt>
    where
        T: DeserializeOwned + Send + 'static,
    {
        let level = self.client.finalized_level(features::CONFIG).await?;
        if !level.is_some_and(|level| FeatureLevel(level).knows(Feature::SecondSite)) {
            return Ok(None);
        }
        let config = document.config();
        let unusable = |why: String| Halt::Other(format!("{config} of the source: {why}"));
        let json = self.client.cluster_config(config).await?;
        let json = json.ok_or_else(|| unusable("it is missing".to_owned()))?;
        let parsed = spawn_blocking(move || serde_json::from_str(&json)).await;
        let parsed = parsed.map_err(|why| unusable(why.to_string()))?;
        parsed.map(Some).map_err(|why| unusable(why.to_string()))
    }

    /// The link of the source that copies from this cluster, if the source reports one.
    pub async fn link_back(&self, broker: &Broker) -> Result<Option<LinkReport>, Halt> {
        let reports = self.document(Document::Links).await?.unwrap_or_default();
        Ok(LinkReport::back_to(&broker.identity.cluster.to_string(), reports))
    }

    /// Why the link back fails, on any node of a source that reports one.
    pub async fn problem_of_link_back(&self, broker: &Broker) -> Result<Option<String>, Halt> {
        let config = Document::Links.config();
        let mut reports: Vec<LinkReport> = Vec::new();
        for json in self.client.cluster_config_by_node(config, LIMITS.connect).await? {
            let of_node = serde_json::from_str::<Vec<_>>(&json);
            reports.extend(of_node.map_err(|why| Halt::Other(format!("{config}: {why}")))?);
        }
        let back = LinkReport::back_to(&broker.identity.cluster.to_string(), reports);
        Ok(back.and_then(|back| back.problem))
    }

    /// Fails if the source is too old for the way back. Such a source takes plain records, and
    /// would fail only later: at the first transaction, at a restart, or at `demote`.
    pub async fn check_way_back(&self) -> Result<(), ApiError> {
        let too_old = self.client.too_old_for(Purpose::WayBack).await.map_err(Halt::from)?;
        let Some(why) = too_old else { return Ok(()) };
        Err(ApiError::new(Code::Refused, why.to_string())
            .hint("upgrade the brokers of the source, and then run the command again"))
    }

    /// Finds the leader of a partition at the source.
    pub(crate) fn locate(&self, ours: &Topic, index: i32) -> Result<Located, Halt> {
        self.topic(ours)?
            .locate(index)
            .ok_or_else(|| Halt::Other("it has no leader at the source".into()))
    }

    /// The connections for writes to a partition. It always gets the same ones, to keep its order.
    pub(crate) fn writer(&self, to: &Located) -> &Client {
        let spread = usize::from(to.id.as_bytes()[0]) + to.index.unsigned_abs() as usize;
        &self.writers[spread % WRITERS]
    }
}
