//! This node's part of the metadata quorum: the API for the rest of the broker.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};

use futures::future::BoxFuture;
use openraft::{
    Config, Raft, ServerState, SnapshotPolicy, StepDownPolicy, async_runtime::WatchReceiver as _,
};
use parking_lot::Mutex;
use tokio::{sync::watch, task::JoinHandle};
use walrus_controller::liveness::{DELAY_MAX_MS, PATIENCE_MAX_MS};
use walrus_host::spawn_blocking;
use walrus_metadata::{Command, Metadata, Reply};
use walrus_storage::{
    disk::Disk,
    wal::{WalOpenError, WalStats},
};
use walrus_types::planted;

use crate::{
    config::RaftConfig,
    file::{self, FileError},
    gate::Gate,
    identity::{self, Identity, IdentityError},
    log::{LogOpenError, LogStore},
    machine::Machine,
    metrics,
    network::Network,
    pieces::Pieces,
    propose::{ProposeError, Proposer, StopSignal, stopped},
    quorum::Quorum,
    snapshots::Snapshots,
    transport::Transport,
    trim,
    types::{RaftId, RaftPeer, TypeConfig},
    watch::{LeaderAndTerm, Signals, supervise},
};

pub(crate) const WAL_FOLDER: &str = "wal";

/// This node's part of the metadata quorum. Dropping it without [`MetadataNode::shutdown`] is
/// like a crash: returned results are durable, everything else is open.
#[derive(Debug)]
pub struct MetadataNode {
    raft: Raft<TypeConfig, Machine>,
    log: LogStore,
    views: watch::Receiver<Arc<Metadata>>,
    signals: Signals,
    proposer: Proposer,
    stop: watch::Sender<bool>,
    gate: Arc<Gate>,
    pieces: Arc<Mutex<Pieces>>,
    snapshots: Snapshots,
    watcher: JoinHandle<()>,
    /// When the last read began for which this node has caught up.
    pub(crate) last_read: tokio::sync::Mutex<Option<tokio::time::Instant>>,
    /// Runs [`Elections`], once the start has made its own election.
    timers: Option<JoinHandle<()>>,
}

/// What a node without a metadata log does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Start {
    /// It creates a quorum with itself as the only voter.
    Bootstrap(RaftPeer),
    /// It waits for the leader to send the log. A new node is added by [`Quorum::add_learner`].
    Join,
}

/// What [`MetadataNode::open`] found and did.
#[derive(Debug, Clone)]
pub struct Opened {
    /// Whether the quorum was created just now.
    pub bootstrapped: bool,
    /// Entries in the log.
    pub entries: u64,
    /// Bytes of the WAL that were replayed.
    pub wal_bytes: u64,
    pub took: Duration,
}

/// Why the metadata log cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    #[error(transparent)]
    Identity(#[from] IdentityError),
    #[error(transparent)]
    Log(#[from] LogOpenError),
    #[error(transparent)]
    Snapshot(#[from] FileError),
    /// The log begins after the newest snapshot ends: the entries between them are lost.
    #[error(
        "metadata is lost: the log in {} starts after entry {purged}, but the newest snapshot {}",
        dir.display(),
        .snapshot.map_or_else(|| "is missing".to_owned(), |last| format!("ends at {last}"))
    )]
    Gap {
        dir: PathBuf,
        /// The last purged entry.
        purged: u64,
        /// The last entry of the snapshot.
        snapshot: Option<u64>,
    },
    /// The log is older than it has been, and no other voter has the rest.
    #[error(
        "the metadata log has gone back in time, as after the restore of an older copy: it lacks \
         changes that this node has made, and no other voter has them"
    )]
    SetBack,
    #[error("{}: {source}", dir.display())]
    Io { dir: PathBuf, source: io::Error },
    #[error("the metadata quorum did not start: {0}")]
    Raft(String),
}

impl OpenError {
    /// Whether files of the log are damaged, missing or older. Other errors may pass, or have their
    /// cause outside the directory.
    pub fn is_damage(&self) -> bool {
        match self {
            Self::Identity(IdentityError::File(file))
            | Self::Log(LogOpenError::File(file))
            | Self::Snapshot(file) => file.is_damage(),
            Self::Log(LogOpenError::Wal(WalOpenError::Io { source, .. })) => {
                file::is_damage(source)
            }
            Self::Log(LogOpenError::Wal(WalOpenError::Config { .. }))
            | Self::Identity(IdentityError::Storage { .. } | IdentityError::Cluster { .. })
            | Self::Io { .. }
            | Self::Raft(_) => false,
            Self::Identity(IdentityError::Unnamed)
            | Self::Log(_)
            | Self::Gap { .. }
            | Self::SetBack => true,
        }
    }
}

impl MetadataNode {
    /// Writes the identity of a log again. The caller knows from elsewhere whose log it is. Blocks on
    /// the disk.
    ///
    /// # Errors
    /// When the directory cannot be written.
    pub fn restore_identity(
        disk: &Arc<dyn Disk>,
        dir: &Path,
        identity: Identity,
    ) -> Result<(), FileError> {
        identity::write(disk, dir, identity)
    }

    /// The identity of the metadata log in a directory; `None` if there is no log. Blocks on the disk.
    ///
    /// # Errors
    /// When the directory cannot be read.
    pub fn find(disk: &Arc<dyn Disk>, dir: &Path) -> Result<Option<Identity>, FileError> {
        identity::find(disk, dir)
    }

    /// Whether the directory has the files with the votes and the last entries. Blocks on the disk.
    ///
    /// # Errors
    /// When the directory cannot be read.
    pub fn has_wal(disk: &dyn Disk, dir: &Path) -> io::Result<bool> {
        walrus_storage::wal::exists(disk, &dir.join(WAL_FOLDER))
    }

    /// Opens the metadata log in `dir`. The only voter of a quorum returns when it is the leader
    /// and has applied all committed entries. A node with other voters returns at once, because
    /// those may start later.
    ///
    /// # Errors
    /// When the directory belongs to another disk or cluster, or its contents are damaged.
    pub fn open(
        disk: Arc<dyn Disk>,
        dir: &Path,
        identity: Identity,
        start: Start,
        transport: Arc<dyn Transport>,
        config: RaftConfig,
    ) -> BoxFuture<'static, Result<(Self, Opened), OpenError>> {
        let folder = dir.to_path_buf();
        Box::pin(async move {
            let started = Instant::now();
            let for_files = config.clone();
            let files = move || open_files(disk, &folder, identity, &for_files);
            let opening = spawn_blocking(files).await;
            let files = opening.map_err(|error| OpenError::Raft(error.to_string()))??;
            let Files { log, snapshots, entries, wal_bytes, last_index } = files;
            let gate = Arc::clone(&config.gate);
            if last_index < gate.reached() && !planted::is("older-metadata-trusted") {
                gate.distrust();
            }

            let (machine, views) = Machine::new(snapshots.clone());
            let id = RaftId::from(identity.storage);
            let network = Network {
                transport: Arc::clone(&transport),
                views: views.clone(),
                log: log.clone(),
                gate: Arc::clone(&gate),
            };
            let raft = Raft::new(id, raft_config(), network.clone(), log.clone(), machine);
            let raft = raft.await.map_err(not_started)?;
            let trims = trim::run(raft.clone(), log.clone(), snapshots.clone(), views.clone());
            let (watcher, signals) = supervise(raft.clone(), log.clone(), trims);
            let (stop, stops) = watch::channel(false);
            let handle = raft.clone();
            let stops = StopSignal(stops);
            let proposer =
                Proposer::new(handle, log.clone(), views.clone(), transport, stops, &config);
            let pieces = Arc::default();
            let mut node = Self {
                raft,
                log,
                views,
                signals,
                proposer,
                stop,
                gate,
                pieces,
                snapshots,
                watcher,
                timers: None,
                last_read: tokio::sync::Mutex::default(),
            };
            let bootstrapped = node.begin(id, start, config.start_timeout).await?;
            let elections = Arc::clone(&node.proposer.elections);
            node.timers = Some(tokio::spawn(elections.run(network, Arc::clone(&node.gate))));
            let opened = Opened { bootstrapped, entries, wal_bytes, took: started.elapsed() };
            Ok((node, opened))
        })
    }

    /// Creates the quorum if there is none and `start` says so. The only voter starts its election
    /// at once instead of after a timeout, because it waits for nobody.
    async fn begin(&self, id: RaftId, start: Start, limit: Duration) -> Result<bool, OpenError> {
        if !self.gate.is_proven() {
            return self.begin_unproven(id, &start).await.map(|()| false);
        }
        let mut bootstrapped = false;
        if !self.raft.is_initialized().await.map_err(not_started)? {
            let Start::Bootstrap(peer) = start else { return Ok(false) };
            let members = BTreeMap::from([(id, peer)]);
            self.raft.initialize(members).await.map_err(not_started)?;
            bootstrapped = true;
        }
        let members = self.quorum().members();
        // A node that was joining may have stored only the leader's vote. The leader sends the rest.
        if members.is_empty() && !bootstrapped {
            return Ok(false);
        }
        if members.iter().any(|member| member.votes && member.id != id) {
            return Ok(false);
        }
        if !bootstrapped {
            self.raft.trigger().elect(false).await.map_err(not_started)?;
        }
        let leads = |metrics: &openraft::RaftMetrics<TypeConfig>| {
            let applied = metrics.last_applied.map(|log_id| log_id.index);
            metrics.state == ServerState::Leader
                && metrics.committed_membership_config == metrics.membership_config
                && applied >= metrics.last_log_index
        };
        let wait = self.raft.wait(Some(limit));
        wait.metrics(leads, "leads with all applied").await.map_err(not_started)?;
        Ok(bootstrapped)
    }

    /// An unproven member neither creates a quorum nor elects itself. It waits for the other voters.
    async fn begin_unproven(&self, id: RaftId, start: &Start) -> Result<(), OpenError> {
        let members = self.quorum().members();
        let knows_other_voters = members.iter().any(|member| member.votes && member.id != id);
        if !knows_other_voters && *start != Start::Join {
            self.shutdown().await;
            return Err(OpenError::SetBack);
        }
        Ok(())
    }

    pub fn quorum(&self) -> Quorum {
        let raft = self.raft.clone();
        let proposer = self.proposer.clone();
        Quorum { raft, proposer, gate: Arc::clone(&self.gate), pieces: Arc::clone(&self.pieces) }
    }

    /// Proposes a command through the current leader and returns the state machine's reply.
    /// [`MetadataNode::state`] contains its effect by then. Concurrent proposals share flushes. A
    /// dropped future may still take effect. A list that is too large for one entry is proposed in
    /// parts: see [`Command::in_parts`].
    ///
    /// # Errors
    /// [`ProposeError`] says which errors leave the result open.
    pub async fn propose(&self, command: &Command) -> Result<Reply, ProposeError> {
        self.proposer.propose(command).await
    }

    /// The current metadata: an immutable view. Call again for a newer one.
    pub fn state(&self) -> Arc<Metadata> {
        Arc::clone(&self.views.borrow())
    }

    /// The metadata as it changes, once per batch of applied entries. [`Metadata::applied`] is the
    /// index of each view. Do not hold the borrow.
    pub fn watch(&self) -> watch::Receiver<Arc<Metadata>> {
        self.views.clone()
    }

    /// Waits until this node has applied everything up to `index`.
    ///
    /// # Errors
    /// When Raft has stopped.
    pub async fn applied(&self, index: u64) -> Result<Arc<Metadata>, ProposeError> {
        let mut views = self.views.clone();
        match views.wait_for(|view| view.applied() >= index).await {
            Ok(view) => Ok(Arc::clone(&view)),
            Err(_) => Err(ProposeError::Stopped("its state machine has stopped".into())),
        }
    }

    /// The reason why Raft has stopped for good, once it has. The process must stop then: only a
    /// restart finds out what was committed.
    pub fn fatal(&self) -> watch::Receiver<Option<Arc<str>>> {
        self.signals.fatal.clone()
    }

    /// The leader of the metadata quorum, as it changes. Do not hold the borrow.
    pub fn leadership(&self) -> watch::Receiver<LeaderAndTerm> {
        self.signals.leadership.clone()
    }

    /// openraft's metrics under its own names, with node ids for members.
    pub fn metrics(&self) -> serde_json::Value {
        // Cloned at once, because a held borrow blocks openraft.
        let metrics = self.raft.metrics().borrow_watched().clone();
        metrics::to_json(&metrics)
    }

    /// Statistics of the log's WAL.
    pub fn wal_stats(&self) -> WalStats {
        self.log.wal_stats()
    }

    /// The size of the metadata in the newest snapshot; 0 before the first one.
    pub fn snapshot_bytes(&self) -> u64 {
        self.snapshots.newest_bytes()
    }

    /// Starts a snapshot, after which old entries are purged.
    ///
    /// # Errors
    /// When Raft has stopped.
    pub fn snapshot(&self) -> BoxFuture<'_, Result<(), ProposeError>> {
        Box::pin(
            async move { self.raft.trigger().snapshot().await.map_err(|fatal| stopped(&fatal)) },
        )
    }

    fn end_tasks(&self) {
        self.watcher.abort();
        if let Some(timers) = &self.timers {
            timers.abort();
        }
    }

    /// Stops in order: finishes requests in progress and closes the WAL cleanly. Whoever still has
    /// the node gets errors. Only after this may the same process open the directory again: until then
    /// Raft writes to it, for example a vote.
    pub async fn shutdown(&self) {
        self.end_tasks();
        self.stop.send_replace(true);
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(%error, "Raft did not stop cleanly; the next start replays its log");
        }
        let log = self.log.clone();
        if let Err(error) = spawn_blocking(move || log.close()).await {
            tracing::warn!(%error, "the metadata log was not closed; the next start replays it");
        }
    }
}

impl Drop for MetadataNode {
    fn drop(&mut self) {
        self.end_tasks();
    }
}

pub(crate) struct Files {
    pub(crate) log: LogStore,
    pub(crate) snapshots: Snapshots,
    entries: u64,
    wal_bytes: u64,
    /// The last entry of the log or of the snapshot.
    last_index: u64,
}

pub(crate) fn open_files(
    disk: Arc<dyn Disk>,
    dir: &Path,
    identity: Identity,
    config: &RaftConfig,
) -> Result<Files, OpenError> {
    let at = |source| OpenError::Io { dir: dir.into(), source };
    let wal_dir = dir.join(WAL_FOLDER);
    disk.create_dir_all(dir).map_err(at)?;
    let log_is_there = match disk.list(&wal_dir) {
        Ok(entries) => !entries.is_empty(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => false,
        Err(error) => return Err(at(error)),
    };
    identity::check_or_create(&disk, dir, identity, log_is_there)?;
    disk.create_dir_all(&wal_dir).map_err(at)?;
    // The last process may have ended before it flushed the name of a snapshot or of a file of
    // entries. The log gives up what these files have, so a power cut must not take them away.
    disk.sync_dir(dir).map_err(at)?;
    disk.sync_dir(&wal_dir).map_err(at)?;
    let (log, opened) = LogStore::open(Arc::clone(&disk), &wal_dir, config)?;
    let snapshots = Snapshots::new(disk, dir);
    let newest = snapshots.newest()?;
    let snapshot = newest.and_then(|newest| newest.meta.last_log_id).map(|log_id| log_id.index);
    let state = log.state();
    let purged = state.last_purged_log_id.map(|log_id| log_id.index);
    if purged > snapshot
        && let Some(purged) = purged
    {
        return Err(OpenError::Gap { dir: dir.into(), purged, snapshot });
    }
    let next = |index: Option<u64>| index.map_or(0, |index| index + 1);
    let last = state.last_log_id.map(|log_id| log_id.index);
    let entries = next(last) - next(purged);
    let last_index = last.max(snapshot).unwrap_or(0);
    Ok(Files { log, snapshots, entries, wal_bytes: opened.bytes, last_index })
}

/// Names every field, so that a version of openraft with a new one does not compile until somebody
/// has decided on its value. `None` stands for openraft's choice.
fn raft_config() -> Arc<Config> {
    let raft = Config {
        cluster_name: "walrus".into(),

        // `elections.rs` has the timers and the pre-votes.
        enable_tick: false,
        enable_elect: false,
        enable_pre_vote: Some(false),
        quorum_loss_probe_interval: None,
        // Without the tick, heartbeats go out only when `elections.rs` asks for them.
        enable_heartbeat: true,
        heartbeat_min_interval: Some(0),
        // Without its timers openraft uses these only as timeouts: for a heartbeat, for a vote, for
        // a handover, and for the last answer of a majority.
        heartbeat_interval: DELAY_MAX_MS,
        election_timeout_min: PATIENCE_MAX_MS,
        election_timeout_max: PATIENCE_MAX_MS + 1,
        // A new term commits the entries of earlier ones, so a node never returns older metadata
        // after a restart than before.
        enable_leader_restore: Some(false),
        removed_leader_step_down: StepDownPolicy::After(150),

        // Snapshots and purges go by bytes, in `trim.rs`.
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        purge_batch_size: 1,
        snapshot_max_chunk_size: 3 << 20,
        // For each request, beside the time for its bytes.
        install_snapshot_timeout: 60_000,

        // An entry may carry 1,000 rolls, so a request has few entries.
        max_payload_entries: 64,
        max_append_entries: None,
        replication_lag_threshold: 5_000,
        broadcast_submitted_on_append: None,
        backoff: Some("20ms 40ms 80ms ..500ms".into()),
        reset_backoff_on_transfer_leader: None,
        // A member whose disk was set back gets its entries again. `gate.rs` keeps it from doing harm.
        allow_log_reversion: Some(true),

        // Reads ask the majority: openraft's leases last for its longest timeout.
        enable_local_lease_read: Some(false),
        enable_relaxed_read: Some(false),

        // The queues are bounded, so a slow state machine slows the proposals down.
        enable_unbounded_state_machine_buffer: Some(false),
        api_channel_size: None,
        api_batch_capacity: None,
        api_batch_linger_ms: None,
        notification_channel_size: None,
        state_machine_channel_size: None,
        log_stage_capacity: None,
    };
    Arc::new(raft.validate().expect("openraft accepts these values"))
}

fn not_started(error: impl std::fmt::Display) -> OpenError {
    OpenError::Raft(error.to_string())
}
