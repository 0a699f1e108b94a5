//! Changes the settings of the process: at SIGHUP, and with the metadata.

use std::sync::Arc;

use parking_lot::Mutex;
use tracing::{info, warn};
use walrus_broker::Broker;
use walrus_config::{Changes, Config, CurrentSettings, dynamic::Overrides};
use walrus_frontend::login::Provider;
use walrus_operator::certificates::Certificates;

use crate::{logging, notify::Systemd};

/// The settings of this process and where they came from.
#[derive(Debug)]
pub struct Reloader {
    config: Arc<Config>,
    current: Mutex<CurrentSettings>,
    systemd: Systemd,
    certificates: Option<Certificates>,
    provider: Arc<Provider>,
}

impl Reloader {
    pub(crate) fn new(
        config: &Arc<Config>,
        systemd: Systemd,
        certificates: Option<Certificates>,
        provider: &Arc<Provider>,
    ) -> Arc<Self> {
        let current = Mutex::new(CurrentSettings::new(config));
        let config = Arc::clone(config);
        let provider = Arc::clone(provider);
        Arc::new(Self { config, current, systemd, certificates, provider })
    }

    /// Reopens the log file, reads flags, environment and settings file like at the start, and
    /// applies the settings that can change while the node runs. Also reads new certificates
    /// and the keys of the identity provider.
    pub fn reload(&self) {
        self.systemd.reloading(|| self.read_again());
    }

    fn read_again(&self) {
        if let Err(why) = logging::reopen() {
            warn!(%why, "SIGHUP: cannot reopen the log file; continuing in the old one");
        }
        if let Some(certificates) = &self.certificates {
            certificates.request_reload();
        }
        self.provider.request_refresh();
        let read = match self.config.reload() {
            Ok(read) => read,
            Err(why) => {
                warn!(%why, "SIGHUP: invalid settings; keeping the current ones");
                return;
            }
        };
        for warning in &read.warnings {
            warn!("SIGHUP: {warning}");
        }
        let Changes { now, after_restart } = self.current.lock().apply(&read);
        set_log_filter(&self.config);
        if now.is_empty() && after_restart.is_empty() {
            info!("SIGHUP: settings reloaded, nothing changed");
        } else {
            info!(changed = ?now, "SIGHUP: settings reloaded");
        }
        if !after_restart.is_empty() {
            warn!(settings = ?after_restart, "SIGHUP: these settings change only with a restart");
        }
    }
}

fn set_log_filter(config: &Config) {
    if let Err(why) = config.live.with_log_filter(config, logging::set_filter) {
        warn!(%why, "cannot change the log filter");
    }
}

/// Applies the log filter and the limits of connections that the metadata has, until the node stops.
pub(crate) async fn follow_metadata(broker: Arc<Broker>) {
    let mut views = broker.raft.watch();
    loop {
        let overrides = Overrides::of(&views.borrow_and_update(), broker.identity.node);
        if broker.config.follow(&overrides) {
            set_log_filter(&broker.config);
        }
        tokio::select! {
            changed = views.changed() => if changed.is_err() { return },
            () = broker.draining() => return,
        }
    }
}
