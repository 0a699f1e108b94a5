//! The steps from a locked data directory to a node that has joined its cluster.
//!
//! ```text
//!  bootstrap:  finds or creates the cluster
//!  open:       saves the id of a new cluster; opens metadata and log
//!  join:       waits for the metadata of an existing cluster and saves its id; registers
//! ```
//!
//! Waiting for other nodes may take for ever, so the first step and those from the third on can be
//! cancelled. [`Opened::close`] then closes everything.

use std::{net::SocketAddr, sync::Arc, time::Duration};

use anyhow::{Context as _, Result, bail};
use tracing::{info, warn};
use walrus_broker::{
    Identity,
    clock::Clock,
    disks::{Disks, device},
    history::{Halt, History, HistoryParts},
    peer::{PeerIdentity, PeerTls, Peers, server},
    peer_node::PeerNode,
    quarantine::Listing,
    runtimes::{Runtimes, run_on},
    tasks::Tasks,
};
use walrus_config::{ClusterConfig, Config, HostPort, NodeConfig};
use walrus_host::{fs, net::TcpListener, spawn_blocking};
use walrus_metadata::{Feature, FeatureLevel, NodeState, Register, RegisterRefusal};
use walrus_raft::{Gate, MetadataNode, OpenError, RaftConfig, RaftPeer, Start, Transport};
use walrus_storage::disk::Disk;
use walrus_types::{ReplicaId, planted};

use crate::{
    admin::{BootstrapChoice, BootstrapSignal, Health},
    bootstrap::{self, Bootstrapped, Folder, Meeting, Replacement},
    data_dir::DataDir,
    features,
    listeners::{ListenError, NodeAddresses},
    own_metadata,
    registration::{RegisterError, publish, register_when_proven, unproven_reason},
    removed,
};

/// The connections between this node and others.
#[derive(Debug)]
pub struct PeerPort {
    /// To other nodes.
    pub peers: Arc<Peers>,
    /// Handles requests of other nodes.
    pub node: Arc<PeerNode>,
    /// The peer port, or why it is not open.
    door: Result<SocketAddr, ListenError>,
    tls: Option<Arc<PeerTls>>,
    tasks: Tasks,
}

impl PeerPort {
    /// Accepts requests of other nodes, even before the node can answer them.
    pub fn open(
        door: Result<TcpListener, ListenError>,
        me: PeerIdentity,
        tls: Option<Arc<PeerTls>>,
        runtimes: Runtimes,
    ) -> Self {
        let peers = Peers::with_tls(me, tls.clone());
        peers.set_runtimes(runtimes);
        let tasks = Tasks::default();
        let node = PeerNode::new(Arc::clone(&peers));
        let door = door.and_then(|listener| {
            let address = listener.local_addr()?;
            let serves = Arc::<PeerNode>::clone(&node);
            tasks.spawn("peers", server::accept(listener, tls.clone(), serves, tasks.clone()));
            Ok(address)
        });
        Self { peers, node, door, tls, tasks }
    }

    /// The address of the peer port, if it is open.
    pub fn address(&self) -> Option<SocketAddr> {
        self.door.as_ref().ok().copied()
    }

    /// Waits until a task panics and returns its name.
    pub async fn panicked(&self) -> &'static str {
        self.tasks.panicked().await
    }

    /// Closes all connections of other nodes.
    pub async fn stop(self) {
        // These tasks run until they are aborted.
        drop(self.tasks.stop(Duration::ZERO).await);
    }
}

/// What the start of a node needs.
#[derive(Debug)]
pub struct Startup<'a> {
    pub config: &'a Arc<Config>,
    pub data_dir: &'a mut DataDir,
    pub peer_port: &'a PeerPort,
    /// The address of the peer port for other nodes.
    pub me: RaftPeer,
    /// The addresses that the node registers.
    pub addresses: NodeAddresses,
    /// Shows what the start waits for.
    pub health: Health,
    /// With `--await-bootstrap`: the operator's choice.
    pub bootstrap: BootstrapSignal,
    pub disk: Arc<dyn Disk>,
    /// The nodes that the settings or the operator have named for a join.
    named: Vec<HostPort>,
    /// Why this start has set the metadata log aside, if it has.
    damage: Option<String>,
}

/// A node with open metadata and log.
#[derive(Debug)]
pub struct Opened {
    pub identity: Identity,
    /// Its part of the metadata quorum.
    pub raft: MetadataNode,
    /// Its logs of records.
    pub disks: Arc<Disks>,
    listing: Listing,
    /// Whether its disks have gone back in time.
    pub history: Arc<History>,
    joins: bool,
    /// Whether this start created the cluster.
    founded: bool,
}

impl<'a> Startup<'a> {
    pub fn new(
        config: &'a Arc<Config>,
        data_dir: &'a mut DataDir,
        peer_port: &'a PeerPort,
        me: RaftPeer,
        addresses: NodeAddresses,
        health: Health,
        bootstrap: BootstrapSignal,
    ) -> Self {
        let disk = device(config, 0);
        Self {
            config,
            data_dir,
            peer_port,
            me,
            addresses,
            health,
            bootstrap,
            disk,
            named: Vec::new(),
            damage: None,
        }
    }

    /// Finds or creates the cluster. Opens nothing, so this can be cancelled at any point.
    ///
    /// # Errors
    /// The data directory, or the settings, belong to another cluster.
    pub async fn form(&mut self) -> Result<Bootstrapped> {
        self.damage = own_metadata::prepare(&self.disk, self.data_dir)?;
        let found = MetadataNode::find(&self.disk, &self.data_dir.raft_meta())?;
        let folder = match (self.data_dir.identity().cluster_id, found) {
            (Some(cluster), _) => Folder::In(cluster),
            (None, Some(identity)) => Folder::Joining(identity.cluster),
            (None, None) => Folder::Empty,
        };
        self.mark_unkept_promises()?;
        let mut config = self.config.cluster.clone();
        let PeerPort { peers, tasks, .. } = self.peer_port;
        let formed = match Meeting::open(self.config, &self.me, peers, tasks) {
            Some(meeting) if !matches!(folder, Folder::In(_)) => {
                let waiting = |why: &str| self.health.waits_for_cluster(why);
                Box::pin(meeting.form(&mut config, peers, &self.me, folder, waiting)).await?
            }
            Some(_) | None => self.form_as_named(&mut config, folder).await?,
        };
        if let Some(given) = config.id
            && given != formed.cluster
        {
            warn!(%given, cluster = %formed.cluster, "cluster.id has no effect: the cluster exists, and keeps its id");
        }
        self.named = config.join.into_iter().chain(config.peers).collect();
        self.bootstrap.settle();
        self.health.starting("reading the log");
        Ok(formed)
    }

    /// The mark lets the node start with the same settings after its upgrade is finished.
    fn mark_unkept_promises(&self) -> Result<()> {
        let mark = self.data_dir.path().join(NodeConfig::UNKEPT_PROMISES_FILE);
        let names = &self.config.node.unkept_promises;
        if !names.is_empty() {
            fs::write(&mark, names.join("\n")).with_context(|| format!("cannot write {mark:?}"))?;
            fs::sync_dir(self.data_dir.path())?;
        } else if fs::try_exists(&mark)? {
            fs::remove_file(&mark).with_context(|| format!("cannot remove {mark:?}"))?;
        }
        Ok(())
    }

    /// Forms the cluster with the nodes that the settings or the operator name.
    async fn form_as_named(
        &mut self,
        config: &mut ClusterConfig,
        folder: Folder,
    ) -> Result<Bootstrapped> {
        let waiting = |why: &str| self.health.waits_for_cluster(why);
        let awaits_command = config.await_bootstrap && folder == Folder::Empty;
        if awaits_command {
            waiting("run walrusctl cluster bootstrap or walrusctl cluster join");
            info!("waiting for walrusctl cluster bootstrap or walrusctl cluster join");
        }
        let PeerPort { peers, node, tls, .. } = self.peer_port;
        let mut replacement = config
            .replace_lost_disk
            .then(|| Replacement::new(peers.me(), tls.clone(), Arc::clone(node)));
        loop {
            if awaits_command {
                config.join = match self.bootstrap.chosen().await {
                    BootstrapChoice::Found => None,
                    BootstrapChoice::Join(at) => Some(at),
                };
                waiting("carrying out the command");
            }
            let forming =
                bootstrap::form(config, peers, &self.me, folder, replacement.as_mut(), waiting);
            let formed = tokio::select! {
                formed = forming => formed,
                () = self.bootstrap.corrected(config.join.as_ref()) => continue,
            };
            match (formed, &config.join) {
                // The node has stored nothing yet, so it can take another command.
                (Err(rejection), Some(tried)) if awaits_command => {
                    let why = rejection.for_command();
                    warn!(why, "the node cannot join, and waits for another command");
                    self.health.starting(&why);
                    self.bootstrap.reject(tried.clone());
                }
                (formed, _) => return Ok(formed?),
            }
        }
    }

    /// Opens the metadata and the log.
    ///
    /// # Errors
    /// One of them is damaged or cannot be read.
    pub async fn open(&mut self, formed: Bootstrapped) -> Result<Opened> {
        let cluster = formed.cluster;
        let joins = formed.joins();
        if !joins {
            // The data directory gets the cluster id first. Metadata without it would look like
            // that of a node which was joining.
            self.data_dir.bind_cluster(cluster, formed.level)?;
        }
        self.peer_port.peers.joined(cluster);
        let identity = Identity {
            node: self.config.node.id,
            storage: self.data_dir.identity().storage_id,
            cluster,
            broker_epoch: self.data_dir.broker_epoch(),
        };
        let gate = own_metadata::gate(self.data_dir);
        let config = Arc::clone(self.config);
        let dir = self.data_dir.path().to_owned();
        let level = self.data_dir.level();
        let storage = identity.storage;
        let has_run = self.data_dir.identity().registered;
        let disks = spawn_blocking(move || Disks::open(config, dir, storage, level, has_run));
        let (disks, raft) = tokio::join!(disks, self.open_metadata(&identity, formed.start, &gate));
        let disks = Arc::new(disks?.context("cannot open the log")?);
        let (raft, group) = raft?;
        let parts = HistoryParts {
            me: ReplicaId { node: identity.node, storage },
            cluster,
            broker_epoch: identity.broker_epoch,
            dir: self.data_dir.path().to_owned(),
            marks: self.data_dir.marks().cloned(),
            damage: self.damage.take(),
            disks: Arc::clone(&disks),
            quorum: raft.quorum(),
            gate,
            peers: Arc::clone(&self.peer_port.peers),
        };
        let history = spawn_blocking(move || History::open(parts)).await?;
        let may_be_set_back = history.doubt().is_any() || !self.data_dir.continues_last_run();
        let stores = disks.stores.clone();
        let listing = spawn_blocking(move || Listing::of(&stores, may_be_set_back)).await?;
        if history.halt().is_none() {
            self.peer_port.node.register_history(Arc::clone(&history));
            self.peer_port.tasks.spawn("marks", Arc::clone(&history).run());
            self.peer_port.node.register_raft(raft.quorum());
        }
        Ok(Opened { identity, raft, disks, listing, history, joins, founded: group.bootstrapped })
    }

    /// Opens the metadata log, or an empty one in the place of a damaged one.
    async fn open_metadata(
        &mut self,
        identity: &Identity,
        start: Start,
        gate: &Arc<Gate>,
    ) -> Result<(MetadataNode, walrus_raft::Opened)> {
        // A node that has lost its log must not create a second quorum for its cluster.
        let start = if own_metadata::has_other_voters(self.data_dir) { Start::Join } else { start };
        let ring_bytes = self.config.metadata_ring_bytes;
        let config = RaftConfig {
            election_timeout_ms: self.config.failover.election_timeout_ms,
            gate: Arc::clone(gate),
            ..ring_bytes.map_or_else(RaftConfig::default, RaftConfig::with_ring)
        };
        let ours = walrus_raft::Identity { storage: identity.storage, cluster: identity.cluster };
        let dir = self.data_dir.raft_meta();
        let transport: Arc<dyn Transport> = Arc::<Peers>::clone(&self.peer_port.peers);
        let control = self.peer_port.peers.runtimes().control;
        let open = || {
            let disk = Arc::clone(&self.disk);
            let opening = MetadataNode::open(
                disk,
                &dir,
                ours,
                start.clone(),
                Arc::clone(&transport),
                config.clone(),
            );
            run_on(&control, opening)
        };
        match open().await {
            Err(why @ OpenError::SetBack) => Err(own_metadata::refusal(self.data_dir, &why)),
            Err(why) if why.is_damage() => {
                self.damage = Some(own_metadata::set_aside(&self.disk, self.data_dir, &why)?);
                Ok(open().await?)
            }
            opened => Ok(opened?),
        }
    }

    /// Registers in the cluster. From then on the node receives requests.
    ///
    /// # Errors
    /// The cluster rejects the node.
    pub async fn join_cluster(&mut self, opened: &Opened, clock: Clock) -> Result<Registration> {
        let is_new = !self.data_dir.identity().registered;
        let peers = Arc::clone(&self.peer_port.peers);
        let named = self.named.clone();
        let me = self.me.clone();
        let joining = Box::pin(bootstrap::keep_joining(&opened.raft, &peers, &named, &me));
        tokio::select! {
            biased;
            halt = opened.history.halted() => after_halt(halt),
            registration = Box::pin(self.register_node(opened, clock)) => registration,
            () = joining, if is_new => unreachable!("it asks until it is dropped"),
        }
    }

    async fn register_node(&mut self, opened: &Opened, clock: Clock) -> Result<Registration> {
        let Opened { identity, raft, history, .. } = opened;
        if let Err(why) = &self.peer_port.door
            && raft.quorum().members().len() > 1
        {
            bail!("this node needs its peer port, because its cluster has other nodes: {why}");
        }
        if opened.joins {
            self.health.starting("waiting for the cluster's metadata");
            bootstrap::metadata_came(raft, identity.cluster, &self.me).await;
            self.data_dir.bind_cluster(identity.cluster, raft.state().features().level())?;
        }
        if self.config.node.controller_only {
            check_controller_only(raft, identity, self.data_dir.level())?;
        }
        let new = Register {
            node: identity.node,
            storage: identity.storage,
            broker_epoch: identity.broker_epoch,
            cluster: identity.cluster,
            rack: self.config.node.rack.as_ref().map(ToString::to_string),
            addresses: self.addresses.addresses.clone(),
            at: clock.now(),
        };
        self.health.starting("registering with the controller, which needs the metadata quorum");
        let waiting = |why: &str| {
            let why = unproven_reason(history).unwrap_or_else(|| why.to_owned());
            self.health.waits_for_cluster(&why);
        };
        let registering = register_when_proven(raft, &self.peer_port.peers, history, new, waiting);
        // In parallel, so that they share a flush.
        let both = async {
            Ok(tokio::join!(
                registering,
                features::begin(raft, opened.founded, self.data_dir.level())
            ))
        };
        let is_wanted =
            async { removed::ask(raft, &self.peer_port.peers, |_| true).await.map_or(Ok(()), Err) };
        let ((registered, ()), ()) = tokio::try_join!(both, is_wanted)?;
        let index = match registered {
            Ok(index) => index,
            Err(RegisterError::Refused {
                refusal: RegisterRefusal::StaleBrokerEpoch { known, .. },
            }) if replaces(raft, identity) => {
                info!(last = %known, "this data directory replaces a removed one: continuing after its last broker epoch");
                self.data_dir.count_on_from(known)?;
                return Ok(Registration::NeedsNewEpoch);
            }
            Err(RegisterError::Refused {
                refusal: RegisterRefusal::StaleBrokerEpoch { known, .. },
            }) if self.data_dir.may_have_had_marks() => {
                history.set_outdated(known);
                return after_halt(history.halted().await);
            }
            Err(why) => return Err(why.into()),
        };
        raft.applied(index).await?;
        let me = ReplicaId { node: identity.node, storage: identity.storage };
        opened.listing.screen(raft.state(), me).await?;
        publish(raft, identity, &self.addresses.listeners, self.config.published(), waiting)
            .await?;
        self.data_dir.mark_registered()?;
        let level = raft.state().features().level();
        if opened.disks.waits_for_level() && level.knows(Feature::Disks) {
            // A node that joins learns the feature level after it has opened its disks.
            self.data_dir.require(level)?;
            return Ok(Registration::NeedsNewEpoch);
        }
        opened.prepare_replicas().await
    }
}

/// Placement ignores a node that only votes, so that node must never have had segments.
fn check_controller_only(raft: &MetadataNode, me: &Identity, level: FeatureLevel) -> Result<()> {
    if !level.knows(Feature::ControllerOnly) {
        bail!(
            "node.controller-only is set, and nodes of the previous version would place partitions \
             on this node\n  next: walrusctl cluster upgrade finish"
        );
    }
    let metadata = raft.state();
    if let Some(known) = metadata.node(me.node)
        && known.storage == me.storage
        && !known.is_controller_only()
    {
        bail!(
            "node.controller-only is set, and this node may have partitions\n  next: remove the \
             setting; or remove the node with walrusctl node remove, and start it with an empty \
             --data-dir"
        );
    }
    Ok(())
}

fn after_halt(halt: Halt) -> Result<Registration> {
    match halt {
        Halt::Restart(_) => Ok(Registration::NeedsNewEpoch),
        Halt::Failed(why) => bail!("{why}"),
        Halt::Twin(twin) => bail!(
            "this data directory is a copy of that of {twin}, which runs: two processes must not be \
             the same node\n  next: to add a node, start it with an empty --data-dir and another \
             --node-id; to move {}, stop it first",
            twin.node
        ),
    }
}

/// The result of a registration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Registration {
    /// The node has joined.
    Done,
    /// The node has to restart with a greater broker epoch.
    NeedsNewEpoch,
}

/// Whether the cluster knows this node id with another data directory, which was removed.
fn replaces(raft: &MetadataNode, me: &Identity) -> bool {
    let metadata = raft.state();
    metadata
        .node(me.node)
        .is_some_and(|known| known.storage != me.storage && known.state == NodeState::Removed)
}

impl Opened {
    /// The last step of the start. It comes before the node answers any fence (M21).
    async fn prepare_replicas(&self) -> Result<Registration> {
        let me = ReplicaId { node: self.identity.node, storage: self.identity.storage };
        self.disks.count_losses(&self.raft, me).await?;
        if self.history.has_new_doubt() {
            return after_halt(self.history.halted().await);
        }
        if self.history.doubt().records && !planted::is("set-back-replica-votes") {
            let disks = Arc::clone(&self.disks);
            let metadata = self.raft.state();
            spawn_blocking(move || disks.distrust_open_segments(&metadata, me)).await??;
        }
        self.history.set_registered();
        Ok(Registration::Done)
    }

    /// Closes metadata and log.
    ///
    /// # Errors
    /// The last bytes of the log were not written.
    pub async fn close(self) -> Result<()> {
        self.history.close().await;
        self.raft.shutdown().await;
        close_store(self.disks).await
    }
}

/// Writes the last bytes of the log and closes it.
///
/// # Errors
/// They were not written.
pub async fn close_store(disks: Arc<Disks>) -> Result<()> {
    spawn_blocking(move || disks.close()).await?.context("cannot close the log")
}
