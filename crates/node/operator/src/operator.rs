//! The part of a node that serves operators: lag of groups, node stats, operations and events.

use std::sync::Arc;

use parking_lot::Mutex;
use walrus_admin_api::{ApiError, Code, LastResort, finding::Finding};
use walrus_broker::{Broker, partition::contact::is_cut_off, tasks::Tasks};
use walrus_frontend::Frontend;
use walrus_links::Links;
use walrus_types::NodeId;

use crate::{
    bucket::tasks::BucketTasks, certificates::Certificates, events::Log,
    history_files::HistoryFiles, lag::Lags, node_stats::StatsCache, operations::Operations,
    state::State, transactions::held::Held, windows::Windows,
};

/// A node that serves clients and operators.
#[derive(Debug)]
pub struct Operator {
    /// The same as that of the frontend.
    pub broker: Arc<Broker>,
    /// Serves clients.
    pub frontend: Arc<Frontend>,
    /// The lag of consumer groups.
    pub lags: Lags,
    /// The samples of the last day.
    pub history: HistoryFiles,
    /// Rates and latencies.
    pub windows: Mutex<Windows>,
    /// The clients that were rejected or throttled for some time at the last sample.
    pub(crate) client_troubles: Mutex<Vec<Finding>>,
    /// The partitions that open transactions hold back.
    pub held: Held,
    /// The last stats of the other nodes.
    pub node_stats: StatsCache,
    /// Plans and long-running operations.
    pub operations: Operations,
    /// Checks, restores and forks.
    pub bucket_tasks: BucketTasks,
    /// Changes of the cluster.
    pub events: Log,
    /// The tasks of the node, which end before it stops.
    pub tasks: Tasks,
    /// The port that the admin server listens on. The system may have chosen it.
    pub(crate) admin_port: u16,
    /// `None` without TLS.
    pub certificates: Option<Certificates>,
    /// Copies from and to other clusters.
    pub links: Arc<Links>,
    pub(crate) probes: crate::probe_results::Probes,
    pub(crate) reach: Arc<crate::reach::Reach>,
}

impl Operator {
    pub fn new(
        frontend: Arc<Frontend>,
        tasks: Tasks,
        admin_port: u16,
        certificates: Option<Certificates>,
        history: HistoryFiles,
    ) -> Arc<Self> {
        Arc::new(Self {
            broker: Arc::clone(&frontend.broker),
            links: Links::new(Arc::clone(&frontend)),
            frontend,
            lags: Lags::default(),
            history,
            windows: Mutex::default(),
            client_troubles: Mutex::default(),
            held: Held::default(),
            node_stats: StatsCache::default(),
            operations: Operations::default(),
            bucket_tasks: BucketTasks::default(),
            events: Log::default(),
            tasks,
            admin_port,
            certificates,
            probes: crate::probe_results::Probes::default(),
            reach: Arc::default(),
        })
    }

    /// Days until the first certificate of this node expires; `None` without TLS.
    pub fn certificate_days(&self) -> Option<u64> {
        self.certificates.as_ref().map(Certificates::days_left)
    }

    /// Why certificates that have changed cannot be used.
    pub fn certificate_problem(&self) -> Option<String> {
        self.certificates.as_ref()?.problem()
    }

    /// For how long no metadata quorum has answered, once that makes this node refuse clients.
    pub fn silent_ms(&self) -> Option<u64> {
        is_cut_off(&self.broker)
            .then(|| self.broker.lease.since_contact_ms(self.broker.clock.uptime()))
    }

    /// The active controller. Raft remembers the last one for ever.
    pub fn controller(&self) -> Option<NodeId> {
        if self.silent_ms().is_some() {
            return None;
        }
        self.broker.raft.quorum().leader_node()
    }

    /// The state of a node that has started.
    pub fn state(&self) -> State {
        match self.silent_ms() {
            _ if self.broker.is_draining() => State::Draining,
            Some(_) => State::NoQuorum,
            None => State::Ready,
        }
    }

    /// Refuses what needs the metadata quorum while there is none.
    ///
    /// # Errors
    /// Names the loss.
    pub fn need_quorum(&self) -> Result<(), ApiError> {
        let Some(ms) = self.silent_ms() else { return Ok(()) };
        let what = format!(
            "no metadata quorum has answered {} for {} s",
            self.broker.identity.node,
            ms / 1_000
        );
        Err(ApiError::new(Code::Unavailable, what)
            .hint("start the nodes that walrusctl cluster health names")
            .with_last_resort(LastResort::recover()))
    }
}
