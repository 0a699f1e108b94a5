//! The state that client requests share: sessions, groups, cursors, memory budgets.
//!
//! Handlers get a [`Frontend`]. It dereferences to the [`Broker`] below it.

use std::{
    net::IpAddr,
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

use bytes::Bytes;
use futures::future::BoxFuture;
use tokio::{
    sync::{Notify, Semaphore},
    time::Instant,
};
use tracing::warn;
use walrus_admin_api::{ApiError, Code, rejection::Caller};
use walrus_broker::{Broker, HeldCursors, ServesClients, TopicView, ask, tasks::Tasks};
use walrus_config::{ClientListener, Logins, Tls};
use walrus_metadata::{Command, Reply as Answer, Topic, security::Change};
use walrus_tls::Acceptor;
use walrus_types::{
    Epoch, NodeId, StorageId, TopicId, TopicPartition, limits::CHANGES_PER_COMMAND_MAX,
};
use walrus_wire::{Api, frame::FrameLimits, kafka_protocol::error::ResponseError};

use crate::{
    access::{Access, Authorizer},
    api::{
        failed_nodes::ControllerAge,
        fetch::sessions::Sessions,
        leader_wait::{LeaderWait, WaitingResponses},
        list_offsets::SEARCHES_MAX,
        metadata::{all_topics::AllTopics, sums::Sums},
    },
    audit::{Audit, Event},
    client_metrics::ClientMetrics,
    client_warnings::ClientWarnings,
    cluster_view::{self, Endpoint},
    codes::Refusal,
    deleted_topics::DeletedTopics,
    groups::Groups,
    knocks::Knocks,
    linked::ServesLinks,
    login::Identity,
    login::{Gate, LoginError, Provider, Roles, Users, check_user_group},
    net::{
        client::Client,
        clients::Clients,
        local_endpoint::{ListenerId, LocalEndpoint},
    },
    overload::{self, Overload},
    producer_ids::ProducerIds,
    rejections::{Attempt, Explanation, Rejections, Request, reasons},
    share::Shares,
    text::TextCursors,
    throttle::{Throttle, Usage},
    timeline::Timeline,
    trace::Traces,
    transactions::{self, Transactions},
    validation::Validator,
};

/// How long responses still contain a failed node, to which clients may be connected.
const SHOWN_LONGER: Duration = Duration::from_secs(5);

/// Operations of the admin API that Kafka's tools can request too.
pub trait ServesOperators: Send + Sync {
    /// Finalises a feature level, or only checks whether that is possible.
    fn finish_upgrade(
        self: Arc<Self>,
        level: u16,
        only_check: bool,
    ) -> BoxFuture<'static, Result<(), ApiError>>;

    /// Removes a drained node from the cluster.
    fn unregister(self: Arc<Self>, node: NodeId) -> BoxFuture<'static, Result<(), ApiError>>;
}

/// The shared state of all client requests of a node.
#[derive(Debug)]
pub struct Frontend {
    /// Replicas, partitions, metadata and connections between nodes.
    pub broker: Arc<Broker>,
    /// Incremental fetch sessions.
    pub sessions: Sessions,
    /// The consumer groups that this node coordinates.
    pub groups: Groups,
    /// The transactional ids that this node coordinates.
    pub transactions: Transactions,
    /// Notified when a partition of this node waits for the markers of transactions at a cut.
    pub(crate) divided: Notify,
    /// Applies the rules (ACLs).
    pub authorizer: Authorizer,
    /// What clients have used of their quotas.
    pub usage: Arc<Usage>,
    /// The audit log.
    pub audit: Arc<Audit>,
    /// The open client connections.
    pub clients: Clients,
    /// The errors that clients have got.
    pub rejections: Rejections,
    /// What clients and groups have done.
    pub timeline: Timeline,
    pub traces: Traces,
    /// The tests of the advertised addresses that have arrived.
    pub knocks: Knocks,
    /// The metrics that clients have pushed.
    pub client_metrics: ClientMetrics,
    /// The cursors of GET in the text protocol.
    pub text_cursors: TextCursors,
    /// The queues and sessions of share groups.
    pub(crate) shares: Shares,
    /// On which nodes the sealed segments of each partition are.
    pub(crate) sums: Sums,
    /// The last Metadata responses with all topics.
    pub(crate) all_topics: AllTopics,
    /// Deleted topics, which consumers cannot create again.
    pub deleted_topics: DeletedTopics,
    /// Responses that wait for new partition leaders.
    pub waiting_responses: WaitingResponses,
    /// When this node first saw the current controller.
    pub controller_age: ControllerAge,
    /// Limits the warnings about clients in the log.
    pub warnings: ClientWarnings,
    /// Checks records against schemas.
    pub validator: Validator,
    /// The certificate for clients; `None` without TLS.
    pub tls: Option<Arc<Acceptor>>,
    /// The memory and the CPU time that clients share.
    pub overload: Overload,
    /// Ids for idempotent producers.
    pub producer_ids: ProducerIds,
    /// Searches by timestamp that can still start.
    pub searches: Semaphore,
    /// The identity provider of logins with a token.
    pub provider: Arc<Provider>,
    /// Indexed by [`ListenerId`].
    listeners: Vec<ClientListener>,
    /// Indexed by [`ListenerId`].
    pub(crate) gates: Vec<Gate>,
    operators: OnceLock<Weak<dyn ServesOperators>>,
    links: OnceLock<Weak<dyn ServesLinks>>,
}

impl Frontend {
    /// Creates the state and registers it with the broker, which reports deleted topics to it.
    ///
    /// `tls` is the certificate for clients.
    pub fn new(
        broker: Arc<Broker>,
        tls: Option<Arc<Acceptor>>,
        gates: Vec<Gate>,
        provider: Arc<Provider>,
    ) -> Arc<Self> {
        let audit = Arc::new(Audit::start(&broker.config.audit, broker.identity.node));
        let frontend = Arc::new(Self {
            sessions: Sessions::default(),
            groups: Groups::default(),
            transactions: Transactions::default(),
            divided: Notify::new(),
            sums: Sums::default(),
            all_topics: AllTopics::default(),
            authorizer: Authorizer::new(&broker.config, Arc::clone(&audit)),
            usage: Usage::new(broker.clock),
            audit,
            clients: Clients::default(),
            rejections: Rejections::new(broker.identity.node, broker.clock),
            timeline: Timeline::new(&broker.config, broker.identity.node, broker.clock),
            traces: Traces::new(broker.identity.node, broker.clock),
            knocks: Knocks::default(),
            client_metrics: ClientMetrics::new(&broker.config),
            text_cursors: TextCursors::default(),
            shares: Shares::default(),
            deleted_topics: DeletedTopics::default(),
            waiting_responses: WaitingResponses::default(),
            controller_age: ControllerAge::default(),
            warnings: ClientWarnings::default(),
            validator: Validator::new(&broker.config),
            overload: Overload::new(&broker.config),
            producer_ids: ProducerIds::default(),
            searches: Semaphore::new(SEARCHES_MAX),
            tls,
            gates,
            provider,
            listeners: broker.config.client_listeners(),
            operators: OnceLock::new(),
            links: OnceLock::new(),
            broker,
        });
        let clients: Weak<Self> = Arc::downgrade(&frontend);
        frontend.broker.serve_clients(clients);
        frontend
    }

    /// Starts the coordinators and the commits of the text protocol. They end when the node drains.
    pub fn start_tasks(self: &Arc<Self>, tasks: &Tasks) {
        let this = Arc::clone(self);
        tasks.spawn("groups", async move {
            this.groups.run(&this.broker, || this.text_cursors.has_stopped()).await;
        });
        let this = Arc::clone(self);
        tasks.spawn("transactions", async move {
            this.transactions.run(&this.broker, &this.groups).await;
        });
        tasks.spawn("transactions at cuts", transactions::divided::run(Arc::clone(self)));
        tasks.spawn("overload", overload::watch::run(Arc::clone(self)));
        tasks.spawn("GET cursors", TextCursors::run(Arc::clone(self)));
    }

    /// Handles a request of another node's transaction coordinator or leader.
    pub fn answer_transaction(&self, request: Bytes) -> BoxFuture<'_, ask::Reply> {
        Box::pin(
            async move { self.transactions.answer(&self.broker, &self.groups, &request).await },
        )
    }

    /// What the client may do with a request of this API. `None` if its user was deleted.
    pub fn access(&self, client: &mut Client, api: Api) -> Option<Access> {
        if !self.authorizer.is_on() && !client.session.identity().has_password() {
            return Some(Access::default());
        }
        let metadata = self.broker.metadata();
        if client.session.is_deleted(metadata.security()) {
            return None;
        }
        let identity = client.session.identity();
        if identity.is_administrator(metadata.security()) || !self.authorizer.is_on() {
            return Some(Access::default());
        }
        Some(self.authorizer.access(
            metadata.security(),
            identity,
            client.peer.ip(),
            api,
            self.broker.clock,
        ))
    }

    /// What a client of the schema registry may do.
    pub fn registry_access(
        &self,
        identity: &Identity,
        host: IpAddr,
    ) -> Arc<dyn walrus_registry::Rights + Send + Sync> {
        let metadata = self.broker.metadata();
        if identity.is_administrator(metadata.security()) {
            return Arc::new(Access::default());
        }
        Arc::new(self.authorizer.access(
            metadata.security(),
            identity,
            host,
            None,
            self.broker.clock,
        ))
    }

    /// The quotas of a request with this client id.
    pub fn throttle(&self, client: &Client, client_id: Option<&str>) -> Throttle {
        let principal = &*client.session.identity().principal;
        let user = principal.strip_prefix("User:").unwrap_or(principal);
        let who = walrus_quotas::Client {
            user,
            client_id: client_id.unwrap_or_default(),
            ip: client.peer.ip(),
        };
        self.usage.throttle(self.broker.metadata().quotas(), who, &client.connection)
    }

    /// Changes users, rules or tokens. Each refused change is replaced by its error.
    pub async fn change_security(&self, changes: &mut [Result<Change, Refusal>]) {
        let metadata = self.broker.metadata();
        for slot in changes.iter_mut() {
            if let Ok(change) = slot
                && let Err(refusal) = check_user_group(&metadata, change)
            {
                *slot = Err(refusal);
            }
        }
        let mut sound: Vec<&mut Result<Change, Refusal>> =
            changes.iter_mut().filter(|change| change.is_ok()).collect();
        for some in sound.chunks_mut(CHANGES_PER_COMMAND_MAX) {
            let wanted = some.iter().filter_map(|slot| slot.as_ref().ok().cloned()).collect();
            let outcomes = match self.broker.raft.propose(&Command::ChangeSecurity(wanted)).await {
                Ok(Answer::SecurityChanged(outcomes)) => outcomes,
                other => {
                    let refusal = match other {
                        Ok(other) => Refusal::unexpected(&other),
                        Err(why) => why.into(),
                    };
                    for slot in some.iter_mut() {
                        **slot = Err(refusal.clone());
                    }
                    continue;
                }
            };
            for (slot, outcome) in some.iter_mut().zip(outcomes) {
                if let Err(why) = outcome {
                    **slot = Err(Refusal::from(&why));
                }
            }
        }
    }

    /// The topic with this name, if the request may use it.
    ///
    /// # Errors
    /// It may not, which is told whether or not the topic exists; or the topic does not exist.
    pub fn topic_for(&self, access: &Access, name: &str) -> Result<TopicView, Refusal> {
        access.topic(name)?;
        self.broker.topic_by_name(name).ok_or_else(Refusal::unknown_topic)
    }

    /// The topic with this id, if the request may use it.
    ///
    /// # Errors
    /// It may not, or no topic has the id.
    pub fn topic_for_id(&self, access: &Access, id: TopicId) -> Result<TopicView, Refusal> {
        let view = self.broker.topic_by_id(id).ok_or_else(Refusal::unknown_topic_id)?;
        access.topic(&view.topic.name).map(|()| view)
    }

    /// The name of a topic, or its id if there is none with that.
    pub(crate) fn topic_name(&self, id: uuid::Uuid) -> String {
        let metadata = self.broker.metadata();
        metadata
            .topic(TopicId(id))
            .map_or_else(|| TopicId(id).to_string(), |topic| topic.name.to_string())
    }

    /// Starts to wait for new leaders, for a request that arrived at `began`.
    pub fn leader_wait(&self, began: Instant) -> LeaderWait<'_> {
        LeaderWait::new(&self.broker, &self.waiting_responses, began)
    }

    /// The nodes that responses do not name as leader or coordinator now.
    pub fn failed_nodes(&self) -> Vec<NodeId> {
        self.controller_age.failed_nodes(&self.broker)
    }

    /// Registers the implementation of operators' requests. Only the first call has an effect.
    pub fn serve_operators(&self, by: Weak<dyn ServesOperators>) {
        drop(self.operators.set(by));
    }

    /// Registers what runs the links. Only the first call has an effect.
    pub fn serve_links(&self, by: Weak<dyn ServesLinks>) {
        drop(self.links.set(by));
    }

    /// `None` while the node starts or stops.
    pub(crate) fn links(&self) -> Option<Arc<dyn ServesLinks>> {
        self.links.get()?.upgrade()
    }

    /// Refuses a member while its group works at the source of a link.
    pub(crate) async fn admit(&self, group: &str) -> Result<(), Refusal> {
        let stopping = || {
            Refusal::new(ResponseError::CoordinatorNotAvailable, "the node is starting or stopping")
        };
        if self.broker.metadata().links().by_name.is_empty() {
            return Ok(());
        }
        self.links().ok_or_else(stopping)?.admit(group).await
    }

    /// The registered implementation of operators' requests.
    ///
    /// # Errors
    /// The node starts or stops.
    pub fn operators(&self) -> Result<Arc<dyn ServesOperators>, ApiError> {
        let operators = self.operators.get().and_then(Weak::upgrade);
        operators.ok_or_else(|| {
            ApiError::new(
                Code::Stopping,
                "the node is starting or shutting down: retry, or use another node",
            )
        })
    }

    /// The current leader, for responses to clients with outdated metadata (KIP-951). librdkafka
    /// uses it with any error code, so a producer whose request timed out finds a new leader at
    /// once.
    pub fn leader_hint(
        &self,
        code: ResponseError,
        partition: TopicPartition,
    ) -> Option<(NodeId, Epoch)> {
        let metadata = self.broker.metadata();
        let chain = metadata.partition(partition)?;
        let leader = chain.open().leader;
        let helps = match code {
            ResponseError::RequestTimedOut => leader.node != self.broker.identity.node,
            ResponseError::NotLeaderOrFollower
            | ResponseError::FencedLeaderEpoch
            | ResponseError::UnknownLeaderEpoch => true,
            _ => false,
        };
        // While a segment is being sealed, the next leader is not decided yet.
        (helps && metadata.may_lead(leader)).then_some((leader.node, chain.leader_epoch()))
    }

    /// The addresses of the brokers for a client that connected to `local`.
    pub fn endpoints(&self, local: LocalEndpoint) -> Vec<Endpoint> {
        self.endpoints_with(local, &self.broker.leader_context().lost_within(SHOWN_LONGER))
    }

    /// As [`Self::endpoints`], with those of the fenced brokers that are in `fenced`.
    pub fn endpoints_with(&self, local: LocalEndpoint, fenced: &[NodeId]) -> Vec<Endpoint> {
        let listener = &self.listeners[local.listener.0];
        let (host, port) = match &listener.advertise {
            Some(at) => (at.host.as_str().to_owned(), at.port),
            // Clients cannot connect to a wildcard such as 0.0.0.0.
            None if listener.bind.host.is_wildcard() => {
                (local.at.ip().to_canonical().to_string(), local.at.port())
            }
            None => (listener.bind.host.as_str().to_owned(), local.at.port()),
        };
        let rack = self.broker.config.node.rack.as_ref().map(ToString::to_string);
        let own = Endpoint { id: self.broker.identity.node, host, port, rack };
        cluster_view::endpoints(&self.broker.metadata(), own, self.further_listener(local), fenced)
    }

    /// Active nodes that do not have the listener that the client uses.
    pub fn without_listener(&self, local: LocalEndpoint) -> Vec<NodeId> {
        let Some(listener) = self.further_listener(local) else { return Vec::new() };
        let metadata = self.broker.metadata();
        let now = self.broker.clock.uptime();
        let without_listener =
            cluster_view::without_listener(&metadata, self.broker.identity.node, listener);
        self.warnings.missing_listeners.note(listener, &without_listener, now);
        without_listener.into_iter().map(|(node, _)| node).collect()
    }

    /// The name of the client's listener; `None` for the default listener, which all nodes have.
    pub fn further_listener(&self, local: LocalEndpoint) -> Option<&str> {
        let is_further = local.listener != ListenerId::default();
        is_further.then(|| self.listeners[local.listener.0].name.as_str())
    }

    /// Whether the node serves no clients, because it waits for `walrusctl cluster restore`.
    pub fn awaits_restore(&self, metadata: &walrus_metadata::Metadata) -> bool {
        self.broker.config.cluster.await_restore
            && metadata.topics_total() == 0
            && metadata.bucket().is_none()
    }

    /// What decides the roles of logins, with this version of the users.
    pub fn roles<'a>(&'a self, security: &'a walrus_security::Security) -> Roles<'a> {
        Roles { config: &self.broker.config.security, security, gates: &self.gates }
    }

    /// The users, for a login.
    pub fn users(&self) -> Users {
        let security = Arc::clone(self.broker.metadata().security());
        let provider = Arc::clone(&self.provider);
        let now = self.broker.clock.now();
        let of_file = Arc::default();
        Users { security, of_file, cluster: self.broker.identity.cluster, provider, now }
    }

    /// The same with the users that the node's file has for a listener.
    pub fn users_at(&self, listener: ListenerId) -> Users {
        Users { of_file: Arc::clone(&self.gates[listener.0].users), ..self.users() }
    }

    /// Counts a failed login, and logs it once a minute.
    pub fn login_failed(&self, address: IpAddr, client: Option<&str>, how: &str, why: &LoginError) {
        self.broker.metrics.login_failed();
        let address = address.to_canonical();
        let user = why.user();
        let why = &*why.cause();
        let caller = Caller {
            client: client.map(str::to_owned),
            user: (!user.is_empty()).then(|| walrus_security::user(user)),
            ..Caller::at(address)
        };
        let attempt = Attempt { caller, request: Request::Login, resource: None };
        let explanation = Explanation::because(Some(&format!("{why} ({how})")));
        self.rejections.note(attempt, reasons::LOGIN_FAILED, explanation);
        let what = format!("{address} {how} {user} {why}");
        let now = self.broker.clock.uptime();
        let Some(count) = self.warnings.failed_logins.note(what, now) else { return };
        warn!(%address, user, how, why, count, "a login failed");
        let principal = walrus_security::user(user);
        let event = Event {
            event: "login",
            result: "refused",
            principal: if user.is_empty() { "" } else { &principal },
            address: Some(address),
            method: how,
            why,
            count: Some(count),
            ..Event::default()
        };
        self.audit.record(self.broker.clock.now(), event);
    }

    /// Whether connections of a listener are encrypted, and how its clients log in.
    pub fn security_of(&self, listener: ListenerId) -> (Tls, Logins) {
        self.broker.config.security_of(&self.listeners[listener.0])
    }

    /// Whether the clients of a listener are asked for a certificate.
    pub fn client_auth(&self, listener: ListenerId) -> walrus_config::ClientAuth {
        self.listeners[listener.0].client_auth.unwrap_or(self.broker.config.security.client_auth)
    }

    /// The controller id in responses.
    pub fn controller_id(&self) -> NodeId {
        let leader = self.broker.raft.quorum().leader().map(StorageId::from);
        cluster_view::controller(&self.broker.metadata(), leader, self.broker.identity.node)
    }

    /// The largest requests that are accepted.
    pub fn frame_limits(&self) -> FrameLimits {
        let produce =
            usize::try_from(self.broker.config.client.request_bytes_max).unwrap_or(usize::MAX);
        let FrameLimits { control, .. } = FrameLimits::default();
        FrameLimits { produce, control: control.min(produce) }
    }
}

impl ServesClients for Frontend {
    fn topic_deleted(&self, topic: &Topic) {
        self.deleted_topics.note(&topic.name, self.broker.clock.uptime());
        self.text_cursors.forget_topic(topic.id);
        self.groups.forget_topic(&topic.name);
    }

    fn log_was_cut(&self) {
        self.groups.note_cut();
        self.transactions.obey_cuts();
    }

    fn transactions_were_divided(&self) {
        self.divided.notify_one();
    }

    fn has_queues(&self, id: TopicPartition) -> bool {
        !self.shares.queues_of_partition(id).is_empty()
    }

    fn settle_queues(
        self: Arc<Self>,
        id: Option<TopicPartition>,
        limit: Duration,
    ) -> BoxFuture<'static, ()> {
        Box::pin(async move { self.shares.settle(id, limit).await })
    }

    fn hold_cursors(self: Arc<Self>) -> BoxFuture<'static, HeldCursors> {
        Box::pin(async move { Box::new(self.text_cursors.hold(&self).await) as HeldCursors })
    }
}
