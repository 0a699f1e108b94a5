//! Starts and stops the admin port, and that of the schema registry.

use std::{io, net::SocketAddr, sync::Arc};

use tokio::{runtime::Handle, sync::watch, task::JoinSet};
use walrus_broker::counters::Metrics;
use walrus_config::{AdminConfig, Config, HostPort};
use walrus_host::net::{TcpListener, listen};
use walrus_operator::{Operator, metrics::Facts};
use walrus_tls::Acceptor;

use super::{
    BootstrapSignal, Health, Hooks, Policy,
    caller::Caller,
    hangs::Hangs,
    listener::{Bounded, CONNECTIONS_MAX, Encryption},
    redpanda, registry, routes,
    sources::Sources,
    unread,
};

/// Connections that may wait for an accept.
const BACKLOG: i32 = 128;

#[derive(Debug, Clone, Copy)]
enum Port {
    Admin,
    Registry,
    RedpandaAdmin,
    RedpandaProxy,
}

impl Port {
    const fn name(self) -> &'static str {
        match self {
            Self::Admin => "admin port",
            Self::Registry => "registry port",
            Self::RedpandaAdmin => "port for Redpanda's health check",
            Self::RedpandaProxy => "port in place of Redpanda's HTTP proxy",
        }
    }

    const fn settings(self) -> &'static str {
        match self {
            Self::Admin => "--admin-host and --admin-port",
            Self::Registry => "--registry-host and --registry-port",
            Self::RedpandaAdmin => "redpanda.host and redpanda.admin-port",
            Self::RedpandaProxy => "redpanda.host and redpanda.proxy-port",
        }
    }
}

#[derive(Debug, thiserror::Error)]
#[error(
    "cannot open the {} on {at}: {error}\n  next: set {} to a free address of this machine",
    .port.name(), .port.settings()
)]
pub struct AdminError {
    port: Port,
    at: HostPort,
    error: io::Error,
}

pub struct AdminServer {
    address: SocketAddr,
    registry: Option<SocketAddr>,
    sources: Sources,
    encryption: Option<Encryption>,
    stop: watch::Sender<bool>,
    served: JoinSet<io::Result<()>>,
    /// In a set, so that it ends with the port.
    watcher: JoinSet<()>,
}

impl AdminServer {
    /// Opens the port in the current runtime. With `hooks` there are routes for fault injection.
    ///
    /// # Errors
    /// The address is not available.
    pub fn start(
        config: &AdminConfig,
        policy: Policy,
        acceptor: Option<Arc<Acceptor>>,
        health: Health,
        metrics: Metrics,
        hooks: Option<Hooks>,
    ) -> Result<Self, AdminError> {
        let (listener, address) = bind(Port::Admin, config.listen())?;
        let sources = Sources {
            health,
            hangs: Hangs::default(),
            metrics,
            facts: Arc::default(),
            operator: Arc::default(),
            bootstrap: BootstrapSignal::default(),
        };
        let encryption =
            acceptor.map(|acceptor| Encryption { acceptor, rules: policy.principal_rules.clone() });
        let router = routes::router(sources.clone(), Arc::new(policy), hooks);
        let mut server = Self {
            address,
            registry: None,
            sources,
            encryption,
            stop: watch::Sender::new(false),
            served: JoinSet::new(),
            watcher: JoinSet::new(),
        };
        server.accept(listener, CONNECTIONS_MAX, router);
        Ok(server)
    }

    /// Makes the node count as failed while the runtime of its clients hangs.
    pub fn watch_for_hangs(&mut self, of_clients: Handle) {
        self.watcher.spawn(self.sources.hangs.clone().watch(of_clients));
    }

    /// Also opens the ports of the schema registry, and those of the section `redpanda`.
    pub fn with_registry(mut self, config: &Config) -> Result<Self, AdminError> {
        let registry = registry::router(self.sources.clone(), Policy::new(config));
        for at in config.registry_listen() {
            let (listener, address) = bind(Port::Registry, at)?;
            self.accept(listener, registry::CONNECTIONS_MAX, registry.clone());
            self.registry.get_or_insert(address);
        }
        for at in config.redpanda.admin_listen(&config.client.host) {
            let (listener, _) = bind(Port::RedpandaAdmin, at)?;
            self.accept(
                listener,
                CONNECTIONS_MAX,
                redpanda::admin_router(self.sources.clone(), config),
            );
        }
        for at in config.redpanda.proxy_listen(&config.client.host) {
            let (listener, _) = bind(Port::RedpandaProxy, at)?;
            self.accept(listener, CONNECTIONS_MAX, redpanda::proxy_router());
        }
        Ok(self)
    }

    /// The first address of the registry.
    pub fn registry(&self) -> Option<SocketAddr> {
        self.registry
    }

    fn accept(&mut self, listener: TcpListener, connections_max: usize, router: axum::Router) {
        let listener = Bounded::new(listener, self.encryption.clone(), connections_max);
        let router = router.layer(axum::middleware::from_fn(unread::discard));
        let mut stopping = self.stop.subscribe();
        let served = axum::serve(listener, router.into_make_service_with_connect_info::<Caller>());
        self.served.spawn(
            served
                .with_graceful_shutdown(async move { drop(stopping.wait_for(|stop| *stop).await) })
                .into_future(),
        );
    }

    /// The address, with the port that the system chose.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Adds the metrics of the running node. Later calls are ignored.
    pub fn plug(&self, facts: Arc<dyn Facts>) {
        drop(self.sources.facts.set(facts));
    }

    /// Lets `/v1` serve requests for this node. Later calls are ignored.
    pub fn serve(&self, operator: &Arc<Operator>) {
        drop(self.sources.operator.set(Arc::downgrade(operator)));
    }

    /// The signal that a node with `--await-bootstrap` waits for.
    pub fn bootstrap(&self) -> BootstrapSignal {
        self.sources.bootstrap.clone()
    }

    /// Closes the port. Waits for responses in progress, `within` at most.
    pub async fn stop(mut self, within: std::time::Duration) {
        self.stop.send_replace(true);
        let until = tokio::time::Instant::now() + within;
        while let Ok(Some(ended)) = tokio::time::timeout_at(until, self.served.join_next()).await {
            if let Err(error) = ended.map_err(io::Error::other).flatten() {
                tracing::warn!(%error, "the admin port or the registry port failed");
            }
        }
        self.served.shutdown().await;
    }
}

/// The first address of the host name counts.
fn bind(port: Port, at: HostPort) -> Result<(TcpListener, SocketAddr), AdminError> {
    let bound = at.resolve().and_then(|address| listen(address, BACKLOG));
    bound
        .and_then(|listener| listener.local_addr().map(|address| (listener, address)))
        .map_err(|error| AdminError { port, at, error })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use walrus_host::net::TcpStream;
    use walrus_operator::metrics::NodeFacts;

    use super::*;

    /// A port without TLS.
    fn start(config: &AdminConfig, health: Health) -> AdminServer {
        AdminServer::start(config, Policy::default(), None, health, Metrics::default(), None)
            .unwrap()
    }

    /// Code and body of an answer.
    async fn get(at: SocketAddr, path: &str) -> (u16, String) {
        let mut stream = TcpStream::connect(at).await.unwrap();
        let request =
            format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut text = String::new();
        stream.read_to_string(&mut text).await.unwrap();
        let (head, body) = text.split_once("\r\n\r\n").unwrap();
        (head.split(' ').nth(1).unwrap().parse().unwrap(), body.into())
    }

    #[tokio::test]
    async fn health_and_readiness_follow_the_node_from_its_start_to_its_failure() {
        let health = Health::new("reading the log");
        let config = AdminConfig { port: 0, ..AdminConfig::default() };
        let admin = start(&config, health.clone());
        let at = admin.address();
        let check = async |healthz: u16, readyz: u16, reason: &str| {
            let (code, body) = get(at, "/healthz").await;
            assert_eq!(code, healthz, "{body}");
            let (code, body) = get(at, "/readyz").await;
            assert_eq!(code, readyz, "{body}");
            assert!(body.contains(reason), "{reason}: {body}");
        };
        check(200, 503, "starting: reading the log").await;
        health.ready();
        check(200, 200, "\"ready\"").await;
        health.drain();
        check(200, 503, "draining").await;
        health.fail("the flush of group 7 failed");
        check(503, 503, "failed: the flush of group 7 failed").await;
        assert_eq!(get(at, "/test/fail").await.0, 404);
        admin.stop(Duration::from_secs(60)).await;
        assert!(TcpStream::connect(at).await.is_err(), "the port is closed");
    }

    #[tokio::test]
    async fn facts_are_told_from_the_moment_they_are_plugged_in() {
        let health = Health::new("reading the log");
        let config = AdminConfig { port: 0, ..AdminConfig::default() };
        let admin = start(&config, health);
        assert!(!get(admin.address(), "/metrics").await.1.contains("walrus_topics"));
        admin.plug(Arc::new(|| NodeFacts { topics: Some(5), ..NodeFacts::default() }));
        assert!(get(admin.address(), "/metrics").await.1.contains("\nwalrus_topics 5\n"));
        admin.stop(Duration::from_secs(60)).await;
    }
}
