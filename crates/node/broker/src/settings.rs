//! The settings that apply to this node now: its own under those of the metadata.

use std::sync::Arc;

use parking_lot::RwLock;
use tokio::sync::watch;
use walrus_config::{
    Config,
    dynamic::{Overrides, Settings},
    group::GroupConfig,
};
use walrus_metadata::Metadata;

/// Resolves them when they are read, so that they are never older than the metadata.
#[derive(Debug)]
pub struct SettingsCache {
    config: Arc<Config>,
    views: watch::Receiver<Arc<Metadata>>,
    known: RwLock<Known>,
}

#[derive(Debug)]
struct Known {
    version: u64,
    overrides: Overrides,
    settings: Arc<Settings>,
}

impl SettingsCache {
    pub(crate) fn new(config: Arc<Config>, views: watch::Receiver<Arc<Metadata>>) -> Self {
        let overrides = Overrides::default();
        let known = Known { version: 0, settings: Arc::new(config.under(&overrides)), overrides };
        Self { config, views, known: RwLock::new(known) }
    }

    pub fn metadata(&self) -> Arc<Metadata> {
        Arc::clone(&self.views.borrow())
    }

    /// The pointer changes when configs of the cluster or of nodes do.
    pub fn now(&self) -> Arc<Settings> {
        let version = self.views.borrow().applied();
        if let Some(known) = Some(self.known.read()).filter(|known| known.version >= version) {
            return Arc::clone(&known.settings);
        }
        let mut known = self.known.write();
        let metadata = self.metadata();
        let overrides = Overrides::of(&metadata, self.config.node.id);
        if overrides != known.overrides {
            known.settings = Arc::new(self.config.under(&overrides));
            known.overrides = overrides;
        }
        known.version = metadata.applied();
        Arc::clone(&known.settings)
    }

    pub fn group(&self, name: &str) -> GroupConfig {
        let limits = self.now().config.groups.limits();
        let own =
            self.metadata().group_configs().get(name).map(|set| GroupConfig::new(limits, set));
        own.unwrap_or_else(|| GroupConfig { limits, ..GroupConfig::default() })
    }

    /// The settings under one version of the metadata, which may be a planned one.
    pub fn under(&self, metadata: &Metadata) -> Settings {
        self.config.under(&Overrides::of(metadata, self.config.node.id))
    }
}
