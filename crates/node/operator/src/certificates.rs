//! The certificates of this node: loaded at the start, and again when the files change.

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use parking_lot::Mutex;
use tracing::{info, warn};
use walrus_broker::peer::PeerTls;
use walrus_config::{Config, HostPort, Tls};
use walrus_tls::{Acceptor, Certificate, Clients, TlsError, folder};

/// The interval of the checks whether the files have changed.
const LOOK: Duration = Duration::from_secs(30);
/// From this number of days left on, each check warns once a day.
const WARN_DAYS: u64 = 30;

/// The certificates of the ports.
#[derive(Debug, Clone)]
pub struct Certificates {
    /// For clients and operators.
    pub server: Arc<Acceptor>,
    /// For other nodes.
    pub peers: Arc<PeerTls>,
    /// Why files that have changed cannot be used.
    problem: Arc<Mutex<Option<String>>>,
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
        let server = Acceptor::load(folder::server(dir), Clients::MayShow)?;
        let peers = PeerTls::load(dir, config.security.tls() == Tls::Required)?;
        warn_of_names(config, &server.certificate());
        let loaded =
            Self { server: Arc::new(server), peers: Arc::new(peers), problem: Arc::default() };
        loaded.warn_of_end();
        Ok(Some(loaded))
    }

    /// Days until the first of the certificates expires.
    pub fn days_left(&self) -> u64 {
        let now = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
        let ends = [self.server.certificate(), self.peers.acceptor().certificate()];
        ends.iter().map(|one| one.days_left(now)).min().unwrap_or(0)
    }

    /// Why files that have changed cannot be used. The earlier certificates are still in use.
    pub fn problem(&self) -> Option<String> {
        self.problem.lock().clone()
    }

    /// Follows the files until the process ends.
    pub async fn follow(self) {
        let mut looks = 0_u64;
        loop {
            tokio::time::sleep(LOOK).await;
            self.reload();
            looks += 1;
            if looks.is_multiple_of(86_400 / LOOK.as_secs()) {
                self.warn_of_end();
            }
        }
    }

    /// Reads files that have changed.
    pub fn reload(&self) {
        let read = self.server.reload().and_then(|server| Ok(self.peers.reload()? | server));
        let mut problem = self.problem.lock();
        match read {
            Ok(false) => {}
            Ok(true) => info!(days_left = self.days_left(), "new certificates are in use"),
            Err(why) => {
                let why = why.to_string();
                if problem.as_ref() != Some(&why) {
                    warn!(%why, "new certificates cannot be used; the earlier ones stay in use");
                }
                *problem = Some(why);
                return;
            }
        }
        *problem = None;
    }

    fn warn_of_end(&self) {
        let days = self.days_left();
        if days <= WARN_DAYS {
            warn!(
                days,
                "a certificate of this node expires soon; next: walrusctl tls rotate, or replace the \
                 files in --tls-dir; no restart is needed"
            );
        }
    }
}

/// Warns about addresses that clients get and that the certificate does not have: they would refuse
/// to connect.
fn warn_of_names(config: &Config, certificate: &Certificate) {
    let listeners = config.client_listeners().into_iter();
    let encrypted = listeners.filter(|one| config.security_of(one).0 != Tls::Off);
    let advertised = encrypted.filter_map(|one| one.advertised());
    let operators = Some(config.admin.listen()).filter(|at| !at.host.is_wildcard());
    for HostPort { host, .. } in advertised.chain(operators) {
        if !certificate.is_for(host.as_str()) {
            warn!(
                %host,
                "clients that are sent to this address refuse the certificate, which is for {}; next: \
                 walrusctl --tls-dir AUTHORITY tls issue node NAME --host {host}",
                certificate.names.join(", ")
            );
        }
    }
}
