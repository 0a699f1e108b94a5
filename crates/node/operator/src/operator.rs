//! The part of a node that serves operators: lag of groups, node stats, operations and events.

use std::sync::Arc;

use walrus_broker::{Broker, tasks::Tasks};
use walrus_frontend::Frontend;

use crate::{
    bucket::tasks::BucketTasks, certificates::Certificates, events, lag::Lags,
    node_stats::StatsCache, operations::Operations, transactions::held::Held,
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
    /// The partitions that open transactions hold back.
    pub held: Held,
    /// The last stats of the other nodes.
    pub node_stats: StatsCache,
    /// Plans and long-running operations.
    pub operations: Operations,
    /// Checks, restores and forks.
    pub bucket_tasks: BucketTasks,
    /// Changes of the cluster.
    pub events: events::Log,
    /// The tasks of the node, which end before it stops.
    pub tasks: Tasks,
    /// The port that the admin server listens on. The system may have chosen it.
    pub(crate) admin_port: u16,
    /// `None` without TLS.
    certificates: Option<Certificates>,
}

impl Operator {
    pub fn new(
        frontend: Arc<Frontend>,
        tasks: Tasks,
        admin_port: u16,
        certificates: Option<Certificates>,
    ) -> Arc<Self> {
        Arc::new(Self {
            broker: Arc::clone(&frontend.broker),
            frontend,
            lags: Lags::default(),
            held: Held::default(),
            node_stats: StatsCache::default(),
            operations: Operations::default(),
            bucket_tasks: BucketTasks::default(),
            events: events::Log::default(),
            tasks,
            admin_port,
            certificates,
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
}
