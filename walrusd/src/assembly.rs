//! Creates the parts of a running node and connects them.

use std::sync::Arc;

use tokio::runtime::Handle;
use walrus_broker::{
    Broker, Parts,
    clock::{Clock, Timekeeper},
    controller::{ControllerState, broker_cluster::RollHandler, times::Times},
    counters::Metrics,
    lease::Lease,
    partition::{
        follower_events::LeaderEvents,
        leader_context::LeaderContext,
        roll::{self, RollWorker},
        ticks::ScheduledTicks,
    },
    peer::replication_stream::{ReplicationStreams, connections_per_peer},
    replica::{self, PeerSources, Replicas},
    tasks::Tasks,
};
use walrus_config::{Config, UsersFileError};
use walrus_frontend::{
    Frontend,
    login::{FileUsers, Gate, Provider},
};
use walrus_operator::{Operator, certificates::Certificates, history_files::HistoryFiles};
use walrus_replication::{ReplicaId, Writer};

use crate::{
    requests::RequestHandler,
    startup::{Opened, PeerPort},
};

/// Work that partitions schedule.
pub(crate) struct Scheduled {
    pub(crate) rolls: RollWorker,
    pub(crate) ticks: ScheduledTicks,
}

/// What the process has before it opens its data.
pub(crate) struct Process<'a> {
    pub(crate) config: &'a Arc<Config>,
    pub(crate) metrics: Metrics,
    pub(crate) tasks: &'a Tasks,
    pub(crate) admin_port: u16,
    pub(crate) certificates: Option<&'a Certificates>,
    pub(crate) gates: &'a [Gate],
    pub(crate) provider: &'a Arc<Provider>,
}

/// The certificates and the users that each listener has of its own.
pub(crate) fn gates(
    config: &Config,
    certificates: Option<&Certificates>,
) -> Result<Vec<Gate>, UsersFileError> {
    let listeners = config.client_listeners();
    let users = FileUsers::of_listeners(&config.file_users()?, &listeners);
    let mut gates = Vec::new();
    for (listener, users) in listeners.iter().zip(users) {
        let tls = certificates.and_then(|all| all.listeners.get(&listener.name)).cloned();
        gates.push(Gate { tls, users: Arc::new(users) });
    }
    Ok(gates)
}

/// Creates the parts of a node and registers them for requests of other nodes.
pub(crate) fn assemble(
    process: Process<'_>,
    clock: Clock,
    time: Timekeeper,
    opened: Opened,
    peer_port: &PeerPort,
) -> (Arc<Operator>, Scheduled) {
    let Process { config, metrics, tasks, admin_port, certificates, gates, provider } = process;
    let Opened { identity, raft, disks, history: marks, .. } = opened;
    let me = ReplicaId { node: identity.node, storage: identity.storage };
    let writer = Writer { node: identity.node, broker_epoch: identity.broker_epoch };
    let peers = Arc::clone(&peer_port.peers);
    let workers = Handle::current().metrics().num_workers();
    let connections = connections_per_peer(config.raft.replication_connections, workers);
    let streams = ReplicationStreams::new(Arc::clone(&peers), connections);
    let lease = Arc::new(Lease::new(Times(config.failover).lease()));
    // The node has just registered, which counts as a heartbeat.
    lease.contacted(clock.uptime());
    let controller = ControllerState::new(identity.node, clock, Times(config.failover));
    let replicas = Replicas::open(replica::Parts {
        store: disks.stores.clone(),
        metadata: raft.watch(),
        me,
        broker_epoch: identity.broker_epoch,
        sources: Arc::new(PeerSources::for_copies(Arc::clone(&peers))),
        metrics: metrics.clone(),
    });
    let (rolls, roll_worker) = roll::orders();
    let (leader_context, ticks) =
        LeaderContext::new(writer, rolls, Arc::clone(&streams), Arc::clone(&lease), clock);
    let folder = crate::data_dir::folder_of(&config.node.data_dir, identity.node).join("history");
    let history = HistoryFiles::new(folder, config.history.bytes_max);
    let config = Arc::clone(config);
    if let Some(opened) = raft.state().newest_opening() {
        time.knew(opened);
    }
    let broker = Broker::new(Parts {
        config,
        identity,
        clock,
        time,
        disks,
        history: marks,
        raft,
        metrics,
        replicas,
        lease,
        controller,
        peers,
        streams,
        leader_context,
    });
    let leader_events = LeaderEvents::of(&broker);
    broker.replicas.set_own_leadership(Arc::<LeaderEvents>::clone(&leader_events));
    broker.streams.start(leader_events);
    peer_port.node.register_replicas(Arc::clone(&broker.replicas));
    peer_port.node.register_heartbeats(Arc::<ControllerState>::clone(&broker.controller));
    peer_port.node.register_rolls(Arc::new(RollHandler(Arc::downgrade(&broker))));
    if let Some(certificates) = certificates {
        tasks.spawn("revoked certificates", certificates.attach(&broker));
    }
    let tls = certificates.map(|all| Arc::clone(&all.server));
    let frontend = Frontend::new(broker, tls, gates.to_vec(), Arc::clone(provider));
    let operator =
        Operator::new(frontend, tasks.clone(), admin_port, certificates.cloned(), history);
    let requests = Arc::new(RequestHandler(Arc::downgrade(&operator)));
    let links = Arc::downgrade(&operator.links);
    operator.frontend.serve_links(links);
    operator.frontend.serve_operators(Arc::<RequestHandler>::downgrade(&requests));
    peer_port.node.register_claims(Arc::<RequestHandler>::clone(&requests));
    peer_port.node.register_rpc(requests);
    (operator, Scheduled { rolls: roll_worker, ticks })
}
