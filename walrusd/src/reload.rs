//! Reloads the settings when the process receives SIGHUP.

use std::sync::Arc;

use parking_lot::Mutex;
use tracing::{info, warn};
use walrus_config::{Changes, Config, CurrentSettings};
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
        let (config, provider) = (Arc::clone(config), Arc::clone(provider));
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
        let Changes { now, after_restart } = self.current.lock().apply(&read);
        if let Err(why) = logging::set_filter(&read.log.filter) {
            warn!(%why, "SIGHUP: cannot change the log filter");
        }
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
