//! A running broker: its log, its copy of the metadata, its connections to other brokers, the
//! partitions that it leads and the replicas that it stores for other leaders.
//!
//! Each part owns its state. [`Broker`] names the parts and has the functions that need more than
//! one of them. It does not know clients or operators: the frontend registers itself as
//! [`ServesClients`] and is called when partitions change.

use std::{
    collections::HashMap,
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

use futures::future::BoxFuture;
use parking_lot::RwLock;
use tokio::sync::{Notify, watch};
use walrus_config::{Config, dynamic::Settings, topic::TopicConfig};
use walrus_controller::placement::{self, LeaderPolicy, Occasion, Previous};
use walrus_metadata::{Leader, Metadata, Placement, Topic};
use walrus_raft::MetadataNode;
use walrus_replication::{Limits, RollLimits, RollReason};
use walrus_storage::store::Stores;
use walrus_types::{
    BrokerEpoch, ClusterId, Epoch, NodeId, Offset, StorageId, TopicId, TopicPartition,
    internal_topics::is_internal,
};

use crate::{
    GROUPS_TOPIC, TRANSACTIONS_TOPIC,
    bucket::ClusterBucket,
    clock::{Clock, Timekeeper},
    compaction_stats::Compactions,
    controller::ControllerState,
    counters::Metrics,
    disks::Disks,
    history::History,
    lease::Lease,
    nodes::{self, TopicTerms},
    partition::{
        failures::Failures, leader_context::LeaderContext, registry::Partitions,
        sealed_transactions::SealedTransactions,
    },
    peer::{Peers, replication_stream::ReplicationStreams},
    rack_counters::RackCounters,
    replica::{Coordinators, Replicas},
    retention_stats::RetentionStats,
    retries::Retries,
    scrub_stats::Scrubs,
    settings::SettingsCache,
    topic_config,
    waiting_events::NodeEvents,
};

/// How long a planned move of a leader waits for the members of share groups.
pub(crate) const HOLDERS_WAIT_MAX: Duration = Duration::from_secs(3);

/// Average interval between two rolls of one partition.
const ROLL_INTERVAL_MS: u64 = 20;
/// Rolls of one partition that may follow each other without that interval.
const ROLL_BURST: u32 = 50;

/// This broker, with the epoch of its current run.
#[derive(Debug, Clone, Copy)]
pub struct Identity {
    pub node: NodeId,
    /// The id in the data folder: a broker with a new disk has another one.
    pub storage: StorageId,
    pub cluster: ClusterId,
    pub broker_epoch: BrokerEpoch,
}

/// A topic of one metadata version, with its settings resolved.
#[derive(Debug, Clone)]
pub struct TopicView {
    pub topic: Arc<Topic>,
    /// The topic's own settings over the defaults of the broker.
    pub config: Arc<TopicConfig>,
}

impl TopicView {
    pub fn id(&self) -> TopicId {
        self.topic.id
    }
}

/// A topic, the defaults, and the configs that were resolved from both.
type Resolved = (Arc<Topic>, Arc<Settings>, Arc<TopicConfig>);

/// GET cursors do not move to another broker while this exists.
pub type HeldCursors = Box<dyn Send>;

/// Called when a change of partitions concerns clients.
pub trait ServesClients: Coordinators {
    fn topic_deleted(&self, topic: &Topic);

    /// A partition has a new cut, so the coordinators have to check their positions and transactions.
    fn log_was_cut(&self);

    /// A partition of this broker takes no records until the transactions at a cut are ended.
    fn transactions_were_divided(&self);

    /// Commits the GET cursors that this broker keeps, and blocks them until the result is dropped.
    /// The next owner of a cursor then continues at the right entry.
    fn hold_cursors(self: Arc<Self>) -> BoxFuture<'static, HeldCursors>;

    /// Whether a share group reads the partition here. Its locks would end with another leader.
    fn has_queues(&self, id: TopicPartition) -> bool;

    /// Delivers nothing for a while from this partition, or from all. Ends when the members have
    /// acknowledged what they hold, or after `limit`.
    fn settle_queues(
        self: Arc<Self>,
        id: Option<TopicPartition>,
        limit: Duration,
    ) -> BoxFuture<'static, ()>;
}

#[derive(Debug)]
pub struct Broker {
    /// What the node has started with. Dynamic settings are in [`Broker::settings()`].
    pub config: Arc<Config>,
    pub settings: Arc<SettingsCache>,
    pub identity: Identity,
    pub clock: Clock,
    /// Detects a wrong wall clock.
    pub time: Timekeeper,
    /// The segments on all disks.
    pub store: Stores,
    pub disks: Arc<Disks>,
    /// Whether the disks of this node or of others have gone back in time.
    pub history: Arc<History>,
    /// The metadata quorum: reads and changes the metadata.
    pub raft: MetadataNode,
    pub metrics: Metrics,
    /// Results of the last retention check.
    pub gc: RetentionStats,
    /// The state of compaction.
    pub compactions: Compactions,
    /// What the scrubber has found.
    pub scrubs: Scrubs,
    /// The cluster's bucket.
    pub bucket: Arc<ClusterBucket>,
    /// Events of this broker that are not derived from the metadata.
    pub node_events: NodeEvents,
    /// Replicas of partitions that other brokers lead.
    pub replicas: Arc<Replicas>,
    /// Lets this broker lead partitions; ends when it is fenced.
    pub lease: Arc<Lease>,
    /// The state of the controller if this broker is the controller, and what the controller
    /// last reported.
    pub controller: Arc<ControllerState>,
    /// Request connections to other brokers.
    pub peers: Arc<Peers>,
    /// Connections on which leaders send batches to followers.
    pub streams: Arc<ReplicationStreams>,
    leader_context: Arc<LeaderContext>,
    partitions: Partitions,
    pub(crate) sealed_transactions: SealedTransactions,
    pub(crate) failures: Failures,
    /// Notified when this broker is an unconfirmed member of a further segment.
    pub(crate) unconfirmed: Notify,
    /// Of the markers that transactions send to their partitions.
    pub marker_retries: Retries,
    topic_configs: RwLock<HashMap<TopicId, Resolved>>,
    drain: watch::Sender<bool>,
    clients: OnceLock<Weak<dyn ServesClients>>,
}

/// The parts of a [`Broker`].
#[derive(Debug)]
pub struct Parts {
    /// See [`Broker::config`].
    pub config: Arc<Config>,
    /// See [`Broker::identity`].
    pub identity: Identity,
    /// See [`Broker::clock`].
    pub clock: Clock,
    /// See [`Broker::time`].
    pub time: Timekeeper,
    /// See [`Broker::store`].
    pub disks: Arc<Disks>,
    /// See [`Broker::history`].
    pub history: Arc<History>,
    /// See [`Broker::raft`].
    pub raft: MetadataNode,
    /// See [`Broker::metrics`].
    pub metrics: Metrics,
    /// See [`Broker::replicas`].
    pub replicas: Arc<Replicas>,
    /// See [`Broker::lease`].
    pub lease: Arc<Lease>,
    /// See [`Broker::controller`].
    pub controller: Arc<ControllerState>,
    /// See [`Broker::peers`].
    pub peers: Arc<Peers>,
    /// See [`Broker::streams`].
    pub streams: Arc<ReplicationStreams>,
    pub leader_context: Arc<LeaderContext>,
}

impl Broker {
    pub fn new(parts: Parts) -> Arc<Self> {
        let Parts { config, identity, clock, disks, history, raft, metrics, .. } = parts;
        let Parts { time, replicas, lease, controller, peers, streams, leader_context, .. } = parts;
        let bucket = ClusterBucket::new(&config, raft.watch());
        replicas.set_bucket(Arc::clone(&bucket));
        Arc::new(Self {
            bucket,
            settings: Arc::new(SettingsCache::new(Arc::clone(&config), raft.watch())),
            config,
            identity,
            clock,
            time,
            store: disks.stores.clone(),
            disks,
            history,
            raft,
            metrics,
            gc: RetentionStats::default(),
            compactions: Compactions::default(),
            scrubs: Scrubs::default(),
            node_events: NodeEvents::default(),
            clients: OnceLock::new(),
            replicas,
            lease,
            controller,
            peers,
            streams,
            leader_context,
            partitions: Partitions::default(),
            sealed_transactions: SealedTransactions::default(),
            failures: Failures::default(),
            unconfirmed: Notify::new(),
            marker_retries: Retries::default(),
            topic_configs: RwLock::default(),
            drain: watch::Sender::new(false),
        })
    }

    /// The metadata as applied on this broker.
    pub fn metadata(&self) -> Arc<Metadata> {
        self.raft.state()
    }

    pub fn topic_by_name(&self, name: &str) -> Option<TopicView> {
        self.metadata().topic_named(name).map(|topic| self.view(topic))
    }

    pub fn topic_by_id(&self, id: TopicId) -> Option<TopicView> {
        self.metadata().topic(id).map(|topic| self.view(topic))
    }

    /// A topic with its settings. They are resolved once per change of the topic or the defaults.
    pub fn view(&self, topic: &Arc<Topic>) -> TopicView {
        let settings = self.settings();
        if let Some((known, defaults, config)) = self.topic_configs.read().get(&topic.id)
            && Arc::ptr_eq(defaults, &settings)
            && (Arc::ptr_eq(known, topic) || known.configs() == topic.configs())
        {
            return TopicView { topic: Arc::clone(topic), config: Arc::clone(config) };
        }
        let config = Arc::new(topic_config::of(topic, &settings.topics));
        let entry = (Arc::clone(topic), settings, Arc::clone(&config));
        self.topic_configs.write().insert(topic.id, entry);
        TopicView { topic: Arc::clone(topic), config }
    }

    /// The bytes that this node exchanges with clients and other nodes, by rack.
    pub fn racks(&self) -> &RackCounters {
        &self.peers.racks
    }

    /// The settings that apply now.
    pub fn settings(&self) -> Arc<Settings> {
        self.settings.now()
    }

    /// Whether the records of a topic go to the bucket. Transactions do not outlive a restore.
    pub fn is_uploaded(&self, topic: &TopicView) -> bool {
        (self.config.bucket.backup || topic.config.is_tiered)
            && !topic.config.copy_disabled
            && *topic.topic.name != *TRANSACTIONS_TOPIC
            && self.metadata().bucket().is_some_and(|bucket| bucket.read_only.is_none())
    }

    /// Deletes the log of a coordinator before `from` as soon as the bucket has it up to `to`.
    pub fn prune_after_upload(&self, id: TopicPartition, from: Offset, to: Offset) {
        self.bucket.rewritten.lock().entry(id).or_insert((from, to));
    }

    /// The partitions that were loaded since the start.
    pub fn partitions(&self) -> &Partitions {
        &self.partitions
    }

    /// Registers the frontend. Only the first call counts.
    pub fn serve_clients(&self, by: Weak<dyn ServesClients>) {
        self.replicas.set_coordinators(Weak::<dyn ServesClients>::clone(&by));
        drop(self.clients.set(by));
    }

    pub(crate) fn clients(&self) -> Option<Arc<dyn ServesClients>> {
        self.clients.get()?.upgrade()
    }

    /// Stops the partitions of a deleted topic and drops its cached state.
    pub fn forget_topic(&self, topic: &Topic) {
        if let Some(clients) = self.clients() {
            clients.topic_deleted(topic);
        }
        for partition in self.partitions.remove_topic(topic.id) {
            partition.deleted();
        }
        self.topic_configs.write().remove(&topic.id);
    }

    /// Commits and blocks the GET cursors before their partition moves to another broker.
    pub async fn hold_cursors(&self) -> Option<HeldCursors> {
        Some(self.clients()?.hold_cursors().await)
    }

    /// This broker as the metadata names a replica.
    pub const fn replica_id(&self) -> walrus_types::ReplicaId {
        walrus_types::ReplicaId { node: self.identity.node, storage: self.identity.storage }
    }

    /// This broker as the metadata names a leader.
    pub fn leader(&self) -> Leader {
        Leader { node: self.identity.node, broker_epoch: self.identity.broker_epoch }
    }

    pub fn leader_context(&self) -> &Arc<LeaderContext> {
        &self.leader_context
    }

    /// All brokers as input for placement.
    pub fn nodes(&self) -> placement::Nodes {
        nodes::nodes(&self.metadata(), &self.controller.node_reports(), self.clock.now())
    }

    /// The settings of a topic that placement needs.
    pub fn terms_of(&self, topic: &Arc<Topic>) -> TopicTerms {
        let config = self.view(topic).config;
        // When a coordinator moves, all its groups have to find it again.
        let internal = is_internal(&topic.name);
        // The next leader of a linked partition has to compare it with the source first.
        let is_copied =
            topic.mirrored_by().is_some() || topic.linked().is_some_and(|link| link.is_reversed);
        let is_balanced = self.settings().config.balance.enabled;
        let stays = internal || is_copied || !is_balanced;
        let default = if stays { LeaderPolicy::Keep } else { LeaderPolicy::LeastLoaded };
        TopicTerms {
            min_insync: usize::try_from(config.min_insync_replicas).unwrap_or(1),
            policy: config.rollover_leader.unwrap_or(default),
            leader_racks: config.leader_racks.as_deref().unwrap_or_default().to_vec(),
            is_balanced,
        }
    }

    /// Chooses the replicas of a partition's next segment.
    ///
    /// # Errors
    /// [`placement::Refusal`] when no broker can store it now.
    pub fn place_next(
        &self,
        id: TopicPartition,
        occasion: Occasion,
    ) -> Result<Placement, placement::Refusal> {
        self.place(id, occasion, None)
    }

    /// Like [`Broker::place_next`], with a given leader.
    ///
    /// # Errors
    /// [`placement::Refusal`] when that broker cannot lead it now.
    pub fn place_led_by(
        &self,
        id: TopicPartition,
        leader: NodeId,
    ) -> Result<Placement, placement::Refusal> {
        self.place(id, Occasion::Planned(RollReason::Operator), Some(leader))
    }

    fn place(
        &self,
        id: TopicPartition,
        occasion: Occasion,
        leader: Option<NodeId>,
    ) -> Result<Placement, placement::Refusal> {
        let metadata = self.metadata();
        let topic = metadata.topic(id.topic).ok_or(placement::Refusal::NobodyLives)?;
        let chain = topic.partition(id.partition).ok_or(placement::Refusal::NobodyLives)?;
        let TopicTerms { min_insync, policy, leader_racks, .. } = self.terms_of(topic);
        let stays = policy == LeaderPolicy::LeastLoaded
            && self.clients().is_some_and(|clients| clients.has_queues(id));
        let policy = if stays { LeaderPolicy::Keep } else { policy };
        let members = chain.open().replicas.to_vec();
        let assigned = nodes::assigned(&metadata, chain);
        let home = metadata.home(chain);
        let request = placement::Request {
            partition: id.partition,
            target: usize::from(topic.factor_of(chain)).max(1),
            min_insync,
            previous: Some(Previous {
                replicas: &members,
                leader: chain.open().leader.node,
                short: &[],
                home: &home,
            }),
            policy,
            occasion,
            salt: nodes::salt(id.topic),
            assigned: &assigned,
            leader_racks: &leader_racks,
        };
        let placed = match leader {
            Some(leader) => placement::place_led_by(&self.nodes(), &request, leader)?,
            None => placement::place(&self.nodes(), &request)?,
        };
        Ok(nodes::placement(&placed))
    }

    /// Rolls the open segment of `epoch` to the replicas that the controller chose. Returns false
    /// when that segment is not open here, or a roll is in progress.
    pub async fn order_roll(
        self: &Arc<Self>,
        id: TopicPartition,
        epoch: Epoch,
        reason: RollReason,
        to: Placement,
    ) -> bool {
        let Some(topic) = self.topic_by_id(id.topic) else { return false };
        let Ok(partition) = self.partition(&topic, id.partition.0).await else { return false };
        let moves = to.leader.node != self.identity.node && partition.marks().epoch == epoch;
        if moves
            && let Some(clients) = self.clients()
            && clients.has_queues(id)
        {
            let clock = self.clock;
            // Producers and the controller do not wait, and ordinary rolls continue meanwhile.
            tokio::spawn(async move {
                clients.settle_queues(Some(id), HOLDERS_WAIT_MAX).await;
                partition.begin_roll_to(partition.marks().epoch, reason, to, clock.uptime());
            });
            return true;
        }
        if *topic.topic.name == *GROUPS_TOPIC {
            // The partition keeps GET cursors: they are committed before another broker takes
            // them over.
            let _held = self.hold_cursors().await;
            return partition.begin_roll_to(epoch, reason, to, self.clock.uptime());
        }
        partition.begin_roll_to(epoch, reason, to, self.clock.uptime())
    }

    /// The limits of a partition leader, from the topic's settings.
    pub fn leader_limits(&self, config: &TopicConfig) -> Limits {
        let positive = |value: i64| u64::try_from(value).unwrap_or(u64::MAX);
        Limits {
            min_insync: usize::try_from(config.min_insync_replicas).unwrap_or(1),
            roll: RollLimits {
                bytes: positive(config.segment_bytes),
                entries: positive(config.segment_entries),
                age_ms: positive(config.segment_ms),
                interval_ms: ROLL_INTERVAL_MS,
                burst: ROLL_BURST,
            },
        }
    }

    /// Brokers to which a connection ended within `time`, or has just been closed.
    pub fn lost_within(&self, time: Duration) -> Vec<NodeId> {
        // In this order: a connection that ends in between is then already counted as lost.
        let closed = self.streams.closed();
        let lost = self.leader_context.lost_within(time);
        lost.into_iter().chain(closed).collect()
    }

    pub fn store_backend(&self) -> &'static str {
        self.disks.backend
    }

    /// The age of the oldest flush in progress, of the log and of the metadata log.
    pub fn flush_age(&self) -> Duration {
        let flushes =
            [self.store.stats().wal.oldest_flush_age, self.raft.wal_stats().oldest_flush_age];
        flushes.into_iter().flatten().max().unwrap_or_default()
    }

    /// Starts the shutdown: no new requests begin.
    pub fn drain(&self) {
        self.drain.send_replace(true);
    }

    pub fn is_draining(&self) -> bool {
        *self.drain.borrow()
    }

    /// Completes when the shutdown starts.
    pub async fn draining(&self) {
        // The sender lives in `self`, so waiting cannot fail.
        let mut stopping = self.drain.subscribe();
        drop(stopping.wait_for(|draining| *draining).await);
    }
}
