//! The certificates of this node: loaded at the start, and again when the files change. Files that
//! work are never replaced by files that do not.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::{Duration, Instant, SystemTime},
};

use futures::future::join_all;
use parking_lot::Mutex;
use tokio::{sync::Notify, time::timeout};
use tracing::{info, warn};
use walrus_broker::{Broker, peer::PeerTls};
use walrus_config::{Config, Tls};
use walrus_metadata::security::Security;
use walrus_tls::{Acceptor, Certificate, Checks, Clients, Flaw, FlawKind, TlsError, folder};

/// The interval of the checks whether the files have changed.
const LOOK: Duration = Duration::from_secs(30);
/// The same while files are refused, which may be half written or wait for another node.
const LOOK_AGAIN: Duration = Duration::from_secs(5);
/// From this number of days left on, the log has a warning each day.
const WARN_DAYS: u64 = 30;
const DAY: Duration = Duration::from_secs(86_400);

/// The certificates of the ports. Clones share them.
#[derive(Debug, Clone)]
pub struct Certificates {
    /// For clients and operators.
    pub server: Arc<Acceptor>,
    /// For other nodes.
    pub peers: Arc<PeerTls>,
    /// Those of `security.listener-tls-dir`, by the names of their listeners.
    pub listeners: BTreeMap<String, Arc<Acceptor>>,
    shared: Arc<Shared>,
}

#[derive(Debug, Default)]
struct Shared {
    /// The addresses that clients and operators get.
    hosts: Vec<String>,
    /// Why files that have changed cannot be used.
    problem: Mutex<Option<String>>,
    /// Knows the other nodes, while this one runs.
    broker: Mutex<Weak<Broker>>,
    requested: Notify,
}

impl Certificates {
    /// Reads the files of `--tls-dir`. `None` if the ports do not use TLS.
    ///
    /// # Errors
    /// [`TlsError`] names the file.
    pub fn load(config: &Config) -> Result<Option<Self>, TlsError> {
        let Some(dir) = &config.security.tls_dir else { return Ok(None) };
        if config.security.tls() == Tls::Off {
            return Ok(None);
        }
        let loaded = Self {
            server: Arc::new(Acceptor::load(folder::server(dir), Clients::MayShow)?),
            peers: Arc::new(PeerTls::load(dir, config)?),
            listeners: of_listeners(config)?,
            shared: Arc::new(Shared { hosts: hosts(config), ..Shared::default() }),
        };
        loaded.warn();
        Ok(Some(loaded))
    }

    fn both(&self) -> [&Acceptor; 2] {
        [&self.server, self.peers.acceptor()]
    }

    fn all(&self) -> impl Iterator<Item = &Acceptor> {
        self.both().into_iter().chain(self.listeners.values().map(Arc::as_ref))
    }

    /// Days until the first certificate of all chains expires.
    pub fn days_left(&self) -> u64 {
        self.all()
            .flat_map(|identity| identity.path())
            .map(|certificate| days_left(&certificate))
            .min()
            .unwrap_or(0)
    }

    /// Whether this node shows the certificate with this serial number.
    pub fn shows(&self, serial: &str) -> bool {
        self.all().any(|identity| identity.path()[0].serial == serial)
    }

    /// Why files that have changed cannot be used. The earlier certificates are still in use.
    pub fn problem(&self) -> Option<String> {
        self.shared.problem.lock().clone()
    }

    /// Why others refuse a certificate that is in use. Which CAs and names clients accept, the node
    /// cannot know.
    pub(crate) fn refusal(&self) -> Option<Flaw> {
        let of_server =
            self.server.flaws(&[]).into_iter().find(|flaw| flaw.kind != FlawKind::Chain);
        let peers = self.peers.acceptor();
        let of_peers = || peers.flaws(&self.peers.names()).first().map(|flaw| named(peers, flaw));
        of_server.map(|flaw| named(&self.server, &flaw)).or_else(of_peers)
    }

    /// Applies the revocations of this broker's cluster now; the result continues until it stops.
    pub fn attach(&self, broker: &Arc<Broker>) -> impl Future<Output = ()> + use<> {
        *self.shared.broker.lock() = Arc::downgrade(broker);
        let this = self.clone();
        let mut views = broker.raft.watch();
        let broker = Arc::clone(broker);
        let mut known = Arc::clone(views.borrow().security());
        self.revoke(&known);
        async move {
            loop {
                known = tokio::select! {
                    Ok(view) = views.wait_for(|view| !Arc::ptr_eq(view.security(), &known)) => Arc::clone(view.security()),
                    () = broker.draining() => return,
                };
                this.revoke(&known);
            }
        }
    }

    fn revoke(&self, security: &Security) {
        let serials = security.revoked_serials().map(str::to_owned).collect();
        for identity in self.all() {
            identity.set_revoked(&serials);
        }
    }

    /// Has the files read now.
    pub fn request_reload(&self) {
        self.shared.requested.notify_one();
    }

    /// Follows the files until the process ends.
    pub async fn follow(self) {
        let mut warned = Instant::now();
        loop {
            let pause = if self.problem().is_some() { LOOK_AGAIN } else { LOOK };
            let _requested_or_due = timeout(pause, self.shared.requested.notified()).await;
            let mut outcomes = vec![self.reload_server(), self.reload_peers().await];
            outcomes.extend(self.listeners.values().map(|listener| reload_listener(listener)));
            let is_new = outcomes.contains(&Ok(true));
            let problem = outcomes.into_iter().find_map(Result::err);
            let earlier = std::mem::replace(&mut *self.shared.problem.lock(), problem.clone());
            if let Some(why) = problem.filter(|why| earlier.as_ref() != Some(why)) {
                warn!(%why, "new certificates cannot be used; the earlier ones stay in use");
            }
            if is_new {
                info!(days_left = self.days_left(), "new certificates are in use");
            }
            if is_new || warned.elapsed() >= DAY {
                warned = Instant::now();
                self.warn();
            }
        }
    }

    fn reload_server(&self) -> Result<bool, String> {
        let Some(new) = self.server.changed().map_err(|why| why.to_string())? else {
            return Ok(false);
        };
        // A node that listens on all addresses does not know which names its clients use.
        let mut hosts = self.shared.hosts.clone();
        let earlier = self.server.path().remove(0).names;
        if hosts.is_empty() && !earlier.iter().any(|name| new.path()[0].is_for(name)) {
            hosts = earlier;
        }
        check_no_worse(&self.server, &new, &hosts)?;
        self.server.replace(&new);
        Ok(true)
    }

    async fn reload_peers(&self) -> Result<bool, String> {
        let old = self.peers.acceptor();
        let Some(new) = old.changed().map_err(|why| why.to_string())? else { return Ok(false) };
        check_no_worse(old, &new, &self.peers.names())?;
        let new = self.peers.with(new);
        let broker = self.shared.broker.lock().upgrade();
        if let Some(broker) = broker {
            check_others_accept(&broker, &new).await?;
        }
        old.replace(new.acceptor());
        Ok(true)
    }

    fn warn(&self) {
        for identity in self.listeners.values() {
            for flaw in identity.flaws(&[]).iter().filter(|flaw| flaw.kind == FlawKind::Dates) {
                warn!("clients may reject this node: {}", named(identity, flaw));
            }
        }
        for (identity, hosts) in
            self.both().into_iter().zip([&self.shared.hosts[..], &self.peers.names()])
        {
            for flaw in identity.flaws(hosts) {
                warn!("others may reject this node: {}", named(identity, &flaw));
            }
            for ends in
                identity.path().iter().filter(|certificate| days_left(certificate) <= WARN_DAYS)
            {
                warn!(
                    days = days_left(ends), subject = ends.subject, chain_of = %identity.files().certificate.display(),
                    "a certificate of this node expires soon; next: walrusctl tls rotate, or replace \
                     the files in --tls-dir; no restart is needed"
                );
            }
        }
    }
}

fn days_left(certificate: &Certificate) -> u64 {
    certificate.days_left(
        walrus_host::clock::wall().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default(),
    )
}

fn of_listeners(config: &Config) -> Result<BTreeMap<String, Arc<Acceptor>>, TlsError> {
    let mut all = BTreeMap::new();
    let Some(dir) = &config.security.listener_tls_dir else { return Ok(all) };
    for listener in config.client_listeners() {
        if config.security_of(&listener).0 != Tls::Off {
            let files = folder::server(&dir.join(&listener.name));
            let acceptor = Acceptor::load_with(files, Clients::MayShow, Checks::AsJava)?;
            all.insert(listener.name, Arc::new(acceptor));
        }
    }
    Ok(all)
}

fn reload_listener(old: &Acceptor) -> Result<bool, String> {
    let Some(new) = old.changed().map_err(|why| why.to_string())? else { return Ok(false) };
    check_no_worse(old, &new, &[])?;
    old.replace(&new);
    Ok(true)
}

/// The flaw with the name of its file.
fn named(of: &Acceptor, flaw: &Flaw) -> Flaw {
    let cause = format!("{}: {}", of.files().certificate.display(), flaw.cause);
    Flaw { cause, ..flaw.clone() }
}

/// Refuses a flaw that the certificate in use does not have, unless that one has expired.
fn check_no_worse(old: &Acceptor, new: &Acceptor, hosts: &[String]) -> Result<(), String> {
    let known: Vec<_> = old.flaws(hosts).into_iter().map(|flaw| flaw.kind).collect();
    match new.flaws(hosts).iter().find(|flaw| !known.contains(&flaw.kind)) {
        Some(flaw) if !known.contains(&FlawKind::Dates) => Err(named(new, flaw).to_string()),
        _ => Ok(()),
    }
}

/// Refuses files with which this node cannot reach one that it reaches now, unless they revoke it.
async fn check_others_accept(broker: &Broker, new: &PeerTls) -> Result<(), String> {
    let metadata = broker.metadata();
    let others = metadata.serving_except(broker.identity.node);
    let tries = others.map(|(id, node)| async move {
        match broker.peers.probe(node, Some(new)).await {
            Err(why) if !why.is_revoked && broker.peers.probe(node, None).await.is_ok() => {
                Err(format!(
                    "with the new peer.pem and node-ca.pem, {id} is out of reach at {}",
                    why.text
                ))
            }
            _ => Ok(()),
        }
    });
    join_all(tries).await.into_iter().collect()
}

fn hosts(config: &Config) -> Vec<String> {
    let is_shared = config.security.listener_tls_dir.is_none();
    let listeners = config.client_listeners().into_iter();
    let encrypted =
        listeners.filter(|listener| is_shared && config.security_of(listener).0 != Tls::Off);
    let advertised = encrypted.filter_map(|listener| listener.advertised());
    let operators = Some(config.admin.listen()).filter(|at| !at.host.is_wildcard());
    advertised.chain(operators).map(|at| at.host.as_str().to_owned()).collect()
}
