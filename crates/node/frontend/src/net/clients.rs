//! The list of open client connections, with statistics for operators.
//!
//! [`Connection`] counts with atomics. Texts that a client sends about itself are stored once,
//! shortened and without control characters.

use std::{
    collections::BTreeMap,
    fmt,
    net::{IpAddr, SocketAddr},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicI32, AtomicU64, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use tokio::sync::watch;
use walrus_admin_api::{
    connection::{Activity, Client, OWN_SOFTWARE, Protocol, Throttled},
    rejection::Caller,
};
use walrus_broker::{
    partition::SharedPipeline,
    pool::{Charge, Holder, Pool},
};
use walrus_quotas::Applied;
use walrus_timeline::facts::ClientKey;
use walrus_types::{NodeId, UptimeMs, limits::CLIENT_ID_BYTES_MAX};
use walrus_wire::Api;

use super::{
    accounts::Account,
    client_rack::ClientRack,
    fetch_positions::FetchPositions,
    observation::Observation,
    tally::{Tallies, Tally},
};
use crate::{deleted_topics::Requester, login::Identity};

/// [`Connection::last`] before the first request.
const NOTHING: i32 = -1;
/// [`Connection::last`] after a command of the text protocol.
const TEXT: i32 = -2;

/// How long a Fetch waits for memory before it returns no records.
const FETCH_MEMORY_WAIT: Duration = Duration::from_millis(500);

/// The open connections. The limit on connections also limits this list.
#[derive(Debug, Default)]
pub struct Clients {
    last: AtomicU64,
    /// The open connections with TLS.
    encrypted: AtomicUsize,
    open: Mutex<BTreeMap<u64, Arc<Connection>>>,
    /// The counts of connections that were closed since the last sample, and of the text protocol.
    loose: Mutex<Tallies>,
}

/// Statistics of one connection.
#[derive(Debug)]
pub struct Connection {
    number: u64,
    address: SocketAddr,
    since: UptimeMs,
    client_id: OnceLock<Box<str>>,
    /// The uptime from which its records are sampled again.
    next_sample_ms: AtomicU64,
    /// Name and version.
    software: OnceLock<(Box<str>, Box<str>)>,
    /// Who has logged in last. The user never changes, but a new token can have other user groups.
    login: Mutex<Option<Identity>>,
    is_encrypted: bool,
    requests: AtomicU64,
    answered: AtomicU64,
    bytes_in: AtomicU64,
    bytes_out: AtomicU64,
    /// The API key of the last request, [`NOTHING`] or [`TEXT`].
    last: AtomicI32,
    last_at: AtomicU64,
    plain_commit_at: Mutex<Option<UptimeMs>>,
    /// Until when a quota pauses it, the sum of all pauses, and the last one's quota and client id.
    paused_until: AtomicU64,
    paused_ms: AtomicU64,
    paused_by: Mutex<Option<(Applied, Arc<str>)>>,
    /// Refused batches of a producer without idempotence.
    pub pipeline: SharedPipeline,
    pub rack: ClientRack,
    /// Where it reads.
    pub fetch_positions: Mutex<FetchPositions>,
    pub(crate) observation: Observation,
    /// Number of requests of each kind, in the order of [`ACTIVITIES`].
    did: [AtomicU64; ACTIVITIES.len()],
    /// `None` while there is nothing in it.
    tally: Mutex<Option<Box<Tally>>>,
    transactional_id: OnceLock<Box<str>>,
    pub(crate) request_memory: Arc<Holder>,
    pub(crate) response_memory: Arc<Holder>,
    /// Set by its first request.
    account: OnceLock<Arc<Account>>,
    /// Set when the node closes it without its remaining responses.
    is_closed: watch::Sender<bool>,
}

const ACTIVITIES: [Activity; 4] =
    [Activity::Produce, Activity::Fetch, Activity::Group, Activity::Other];

/// A connection in the list. Dropping this removes it.
#[derive(Debug)]
pub struct Listed<'a> {
    clients: &'a Clients,
    connection: Arc<Connection>,
}

impl Clients {
    /// Adds a connection, until the returned value is dropped. `pools` are those for requests and
    /// for responses.
    pub fn enter(
        &self,
        address: SocketAddr,
        is_encrypted: bool,
        pools: [&Arc<Pool>; 2],
        now: UptimeMs,
    ) -> Listed<'_> {
        self.encrypted.fetch_add(is_encrypted.into(), Relaxed);
        let number = self.last.fetch_add(1, Relaxed) + 1;
        let connection =
            Connection { is_encrypted, ..Connection::new(number, address, pools, now) };
        let connection = Arc::new(connection);
        self.open.lock().insert(number, Arc::clone(&connection));
        Listed { clients: self, connection }
    }

    /// The open connections, and how many of them have TLS.
    pub(crate) fn counts(&self) -> (usize, usize) {
        (self.open.lock().len(), self.encrypted.load(Relaxed))
    }

    /// The connections after the number `after`, and whether there are more.
    pub fn page(&self, after: Option<u64>, limit: usize) -> (Vec<Arc<Connection>>, bool) {
        let open = self.open.lock();
        let first = after.map_or(0, |after| after.saturating_add(1));
        let mut rest = open.range(first..).map(|(_, connection)| Arc::clone(connection));
        let page: Vec<_> = rest.by_ref().take(limit).collect();
        (page, rest.next().is_some())
    }

    /// Takes what all clients have done since the last call.
    pub fn take_tallies(&self, now: UptimeMs) -> Tallies {
        let mut all = std::mem::take(&mut *self.loose.lock());
        for connection in self.page(None, usize::MAX).0 {
            // A long pause has no requests.
            if !connection.paused_for(now).is_zero() {
                let quota = connection.paused_by().map(|(quota, _)| quota.kind.name());
                connection.tally().throttled_by = quota;
            }
            connection.hand_in(&mut all);
        }
        all
    }

    /// The counts of the text protocol, whose clients have no ids.
    pub fn text_tally(&self) -> MappedMutexGuard<'_, Tally> {
        MutexGuard::map(self.loose.lock(), |all| all.of("(text protocol)"))
    }

    /// The client id of each connected producer with a transactional id.
    pub fn transactional(&self) -> BTreeMap<String, String> {
        let ids = |connection: &Arc<Connection>| {
            Some((
                connection.transactional_id.get()?.to_string(),
                connection.client_id.get()?.to_string(),
            ))
        };
        self.open.lock().values().filter_map(ids).collect()
    }
}

impl Listed<'_> {
    /// The connection.
    pub fn connection(&self) -> &Arc<Connection> {
        &self.connection
    }
}

impl Drop for Listed<'_> {
    fn drop(&mut self) {
        self.clients.open.lock().remove(&self.connection.number);
        self.clients.encrypted.fetch_sub(self.connection.is_encrypted.into(), Relaxed);
        self.connection.hand_in(&mut self.clients.loose.lock());
    }
}

impl Connection {
    fn new(
        number: u64,
        address: SocketAddr,
        [requests, responses]: [&Arc<Pool>; 2],
        since: UptimeMs,
    ) -> Self {
        Self {
            number,
            address,
            since,
            client_id: OnceLock::new(),
            next_sample_ms: AtomicU64::new(0),
            software: OnceLock::new(),
            login: Mutex::new(None),
            is_encrypted: false,
            requests: AtomicU64::new(0),
            answered: AtomicU64::new(0),
            bytes_in: AtomicU64::new(0),
            bytes_out: AtomicU64::new(0),
            last: AtomicI32::new(NOTHING),
            last_at: AtomicU64::new(0),
            plain_commit_at: Mutex::new(None),
            paused_until: AtomicU64::new(0),
            paused_ms: AtomicU64::new(0),
            paused_by: Mutex::new(None),
            pipeline: SharedPipeline::default(),
            rack: ClientRack::new(address.ip()),
            fetch_positions: Mutex::default(),
            observation: Observation::default(),
            did: Default::default(),
            tally: Mutex::default(),
            transactional_id: OnceLock::new(),
            request_memory: Holder::new(requests, number),
            response_memory: Holder::new(responses, number),
            account: OnceLock::new(),
            is_closed: watch::Sender::new(false),
        }
    }

    /// A connection outside of the list, for tests.
    #[cfg(test)]
    pub(crate) fn outside_list(address: SocketAddr) -> Arc<Self> {
        let pool = Pool::new(1 << 30);
        Arc::new(Self::new(0, address, [&pool, &pool], UptimeMs(0)))
    }

    /// Later connections to this node have greater numbers.
    pub const fn number(&self) -> u64 {
        self.number
    }

    pub(crate) const fn ip(&self) -> IpAddr {
        self.address.ip().to_canonical()
    }

    pub(crate) const fn port(&self) -> u16 {
        self.address.port()
    }

    /// The requests without a response.
    pub(crate) fn in_flight(&self) -> u64 {
        self.requests.load(Relaxed).saturating_sub(self.answered.load(Relaxed))
    }

    pub(crate) fn account(&self) -> Option<&Arc<Account>> {
        self.account.get()
    }

    /// Only the first call has an effect.
    pub(crate) fn open_account(&self, find: impl FnOnce() -> Arc<Account>) {
        self.account.get_or_init(|| {
            let account = find();
            self.request_memory.set_client(account.number);
            self.response_memory.set_client(account.number);
            account
        });
    }

    /// Reserves memory for records of a response; `None` if other responses use it. With `patience`
    /// it waits for a moment.
    pub(crate) async fn reserve_for_records(&self, bytes: usize, patience: bool) -> Option<Charge> {
        let at_once = self.response_memory.try_reserve(bytes);
        if at_once.is_some() || !patience {
            return at_once;
        }
        tokio::time::timeout(FETCH_MEMORY_WAIT, self.response_memory.reserve(bytes)).await.ok()
    }

    /// Ends the connection at once. Returns false if that has been done before.
    pub(crate) fn close(&self) -> bool {
        !self.is_closed.send_replace(true)
    }

    /// Completes after [`Connection::close`].
    pub(crate) async fn closed(&self) {
        // The sender lives in `self`, so waiting cannot fail.
        drop(self.is_closed.subscribe().wait_for(|is_closed| *is_closed).await);
    }

    pub const fn opened_at(&self) -> UptimeMs {
        self.since
    }

    /// The client has exceeded a quota: no request is read for this long.
    pub fn pause(&self, quota: &Applied, client_id: &Arc<str>, wait: Duration, now: UptimeMs) {
        let until = now.0.saturating_add(u64::try_from(wait.as_millis()).unwrap_or(u64::MAX));
        let before = self.paused_until.fetch_max(until, Relaxed).max(now.0);
        if until > before {
            self.paused_ms.fetch_add(until - before, Relaxed);
            *self.paused_by.lock() = Some((quota.clone(), Arc::clone(client_id)));
            self.tally().throttled_by = Some(quota.kind.name());
        }
    }

    /// The quota of the last pause, and the client id of its request.
    pub fn paused_by(&self) -> Option<(Applied, Arc<str>)> {
        self.paused_by.lock().clone()
    }

    /// Ends a pause early.
    pub fn resume(&self, now: UptimeMs) {
        let until = UptimeMs(self.paused_until.fetch_min(now.0, Relaxed));
        let rest = |total: u64| Some(total.saturating_sub(until.since(now)).max(1));
        let _before = self.paused_ms.try_update(Relaxed, Relaxed, rest);
    }

    /// How much longer a quota pauses the connection.
    pub fn paused_for(&self, now: UptimeMs) -> Duration {
        Duration::from_millis(UptimeMs(self.paused_until.load(Relaxed)).since(now))
    }

    /// Whether a quota has ever paused it.
    pub fn was_paused(&self) -> bool {
        self.paused_ms.load(Relaxed) > 0
    }

    /// Counts a request before it is decoded.
    pub fn count_received(&self, bytes: usize, now: UptimeMs) {
        self.requests.fetch_add(1, Relaxed);
        self.bytes_in.fetch_add(u64::try_from(bytes).unwrap_or(u64::MAX), Relaxed);
        self.last_at.store(now.0, Relaxed);
    }

    /// The number of the request that is being read, from 1 on.
    pub fn request_number(&self) -> u64 {
        self.requests.load(Relaxed)
    }

    /// Counts a decoded request of the Kafka protocol.
    pub fn count_request(&self, api: Api, client_id: Option<&str>) {
        self.last.store(i32::from(api.key()), Relaxed);
        self.did[activity_of(api)].fetch_add(1, Relaxed);
        if let Some(client_id) = client_id.filter(|id| !id.is_empty()) {
            // Store only the first id: a connection belongs to one client.
            self.client_id.get_or_init(|| shown(client_id));
        }
    }

    /// Counts a command of the text protocol.
    pub fn count_command(&self, activity: Activity) {
        self.last.store(TEXT, Relaxed);
        let place = ACTIVITIES.iter().position(|known| *known == activity);
        self.did[place.unwrap_or(ACTIVITIES.len() - 1)].fetch_add(1, Relaxed);
    }

    /// Whether the client produces or consumes, to decide whether it can create a deleted topic
    /// again.
    pub fn requester(&self) -> Requester {
        let [produced, fetched, grouped, _] = self.did.each_ref().map(|did| did.load(Relaxed) > 0);
        Requester { since: self.since, produces: produced, reads: fetched || grouped }
    }

    /// Stores name and version of the client's library.
    pub fn set_software(&self, name: &str, version: &str) {
        self.software.get_or_init(|| (shown(name), shown(version)));
    }

    /// Name and version of the client's library, if it sent them.
    pub fn software(&self) -> Option<String> {
        self.software.get().map(|(name, version)| format!("{name} {version}"))
    }

    /// Whether one of Walrus' own programs only looks at the cluster through it. Such a connection
    /// is not counted as a client. Anybody can claim this, so it must never grant anything.
    pub fn is_own(&self) -> bool {
        self.software.get().is_some_and(|(name, _)| &**name == OWN_SOFTWARE)
    }

    /// Stores who the client is. Returns whether that was not known before: a connection belongs to
    /// one user.
    pub fn set_user(&self, identity: &Identity) -> bool {
        self.login.lock().replace(identity.clone()).is_none()
    }

    /// Who has logged in.
    pub fn identity(&self) -> Option<Identity> {
        self.login.lock().clone()
    }

    /// Counts a finished request, including those without a response.
    pub fn count_finished(&self) {
        self.answered.fetch_add(1, Relaxed);
    }

    /// Counts bytes that were sent.
    pub fn count_sent(&self, bytes: usize) {
        self.bytes_out.fetch_add(u64::try_from(bytes).unwrap_or(u64::MAX), Relaxed);
    }

    /// The statistics in the format of the admin API.
    pub fn statistics(&self, node: NodeId, now: UptimeMs) -> Client {
        // Read `answered` first. Otherwise it could exceed `requests`.
        let answered = self.answered.load(Relaxed);
        let requests = self.requests.load(Relaxed);
        let last = self.last.load(Relaxed);
        let software = self.software.get();
        let identity = self.identity().unwrap_or_else(Identity::nobody);
        Client {
            node,
            connection: self.number,
            address: SocketAddr::new(self.address.ip().to_canonical(), self.address.port())
                .to_string(),
            client_id: self.client_id.get().map(ToString::to_string),
            user: Some(identity.principal.to_string()),
            readable_name: identity.readable_name().map(str::to_owned),
            tls: Some(self.is_encrypted),
            software: software.map(|(name, _)| name.to_string()),
            software_version: software.map(|(_, version)| version.to_string()),
            protocol: match last {
                NOTHING => Protocol::Unknown,
                TEXT => Protocol::Text,
                _ => Protocol::Kafka,
            },
            for_ms: now.since(self.since),
            requests,
            under_way: requests.saturating_sub(answered),
            bytes_in: self.bytes_in.load(Relaxed),
            bytes_out: self.bytes_out.load(Relaxed),
            last: name_of(last),
            idle_ms: (requests > 0).then(|| now.since(UptimeMs(self.last_at.load(Relaxed)))),
            mostly: self.mostly(),
            throttled: self.paused_by().map(|(quota, _)| Throttled {
                quota: quota.kind.name().to_owned(),
                total_ms: self.paused_ms.load(Relaxed),
                ago_ms: now.since(UptimeMs(self.paused_until.load(Relaxed))),
            }),
        }
    }

    fn mostly(&self) -> Option<Activity> {
        let mut did =
            ACTIVITIES.into_iter().zip(self.did.each_ref().map(|count| count.load(Relaxed)));
        // All clients request versions and metadata, so `Other` counts only if there is nothing
        // else.
        let (most, count) = did.clone().take(3).max_by_key(|(_, count)| *count)?;
        let most = if count > 0 { Some(most) } else { None };
        most.or_else(|| did.next_back().filter(|(_, count)| *count > 0).map(|(other, _)| other))
    }

    /// True for one Produce request in some seconds: its schemas are noted.
    pub(crate) fn is_sampled(&self, now: UptimeMs) -> bool {
        const EVERY_MS: u64 = 10_000;
        let next = |due| (due <= now.0).then_some(now.0 + EVERY_MS);
        self.next_sample_ms.try_update(Relaxed, Relaxed, next).is_ok()
    }

    /// The `client.id`, if the client has sent one.
    pub fn client_id(&self) -> Option<&str> {
        self.client_id.get().map(|id| &**id)
    }

    /// Who this is, for the ledger of rejections.
    pub fn caller(&self) -> Caller {
        let identity = self.identity();
        Caller {
            client: self.client_id().map(str::to_owned),
            user: identity.as_ref().map(|identity| identity.principal.to_string()),
            readable_name: identity.as_ref().and_then(Identity::readable_name).map(str::to_owned),
            ..Caller::at(self.address.ip())
        }
    }

    /// Who this is, for the timeline.
    pub(crate) fn client_key(&self) -> ClientKey {
        let Caller { client, user, address, .. } = self.caller();
        ClientKey { client_id: client.unwrap_or_default(), address, user, library: self.software() }
    }

    /// Who this is, for the journal.
    pub fn author(&self) -> String {
        let user = self.login.lock().as_ref().map(Identity::author);
        walrus_admin_api::event::author(user.as_deref(), self.client_id(), self.address.ip())
    }

    /// Counts a commit without membership, and returns when the one before it came.
    pub fn count_plain_commit(&self, now: UptimeMs) -> Option<UptimeMs> {
        self.plain_commit_at.lock().replace(now)
    }

    /// Where its requests are counted.
    pub fn tally(&self) -> MappedMutexGuard<'_, Tally> {
        MutexGuard::map(self.tally.lock(), |tally| &mut **tally.get_or_insert_default())
    }

    fn hand_in(&self, all: &mut Tallies) {
        let Some(tally) = self.tally.lock().take() else { return };
        if self.is_own() {
            return;
        }
        all.of(self.client_id.get().map_or("(no client id)", |id| id)).add(&tally);
    }

    pub(crate) fn transactional_id(&self) -> Option<&str> {
        self.transactional_id.get().map(|id| &**id)
    }

    pub fn set_transactional_id(&self, id: &str) {
        self.transactional_id.get_or_init(|| shown(id));
    }
}

/// The client's name in messages about memory that it uses.
impl fmt::Display for Connection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.client_id.get() {
            Some(client_id) => write!(f, "client {client_id:?} at {}", self.address),
            None => write!(f, "a client at {}", self.address),
        }
    }
}

/// A text of a client, shortened and without control characters.
pub(crate) fn shown(said: &str) -> Box<str> {
    let end = (0..=said.len().min(CLIENT_ID_BYTES_MAX)).rev().find(|at| said.is_char_boundary(*at));
    let kept = &said[..end.unwrap_or(0)];
    kept.chars()
        .map(|character| if character.is_control() { '\u{fffd}' } else { character })
        .collect()
}

fn name_of(last: i32) -> Option<String> {
    match last {
        NOTHING => None,
        TEXT => Some("text".to_owned()),
        key => i16::try_from(key).ok().and_then(Api::from_key).map(|api| format!("{api:?}")),
    }
}

/// The index in [`ACTIVITIES`].
const fn activity_of(api: Api) -> usize {
    match api {
        // A client requests a producer id before it sends records.
        Api::Produce | Api::InitProducerId => 0,
        Api::ShareFetch | Api::Fetch => 1,
        Api::OffsetCommit
        | Api::OffsetFetch
        | Api::JoinGroup
        | Api::Heartbeat
        | Api::LeaveGroup
        | Api::ConsumerGroupHeartbeat
        | Api::ShareGroupHeartbeat
        | Api::ShareAcknowledge
        | Api::StreamsGroupHeartbeat
        | Api::SyncGroup => 2,
        _ => 3,
    }
}

#[cfg(test)]
mod tests;
