//! Counts the bytes of a client by its rack.

use std::{
    net::IpAddr,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use walrus_admin_api::rack::Cause;
use walrus_broker::{
    Broker,
    rack_counters::{Locality, SharedLocality},
};
use walrus_config::{Config, Rack};

/// Where the setting `client.racks` puts a connection. It is looked up again only after a change of
/// the setting, so a request takes no lock.
#[derive(Debug)]
pub struct ClientRack {
    address: IpAddr,
    locality: SharedLocality,
    /// The version of the setting from which `locality` is.
    version: AtomicU64,
}

impl ClientRack {
    pub(super) fn new(address: IpAddr) -> Self {
        Self { address, locality: SharedLocality::default(), version: AtomicU64::new(0) }
    }

    /// Counts the bytes of a request or response in which the client names no rack.
    pub fn count(&self, broker: &Broker, cause: Cause, bytes: usize) {
        broker.racks().count(cause, self.by_address(&broker.config), bytes);
    }

    /// Counts the records for a consumer whose `client.rack` is `named`. Its address takes
    /// precedence, because a consumer may name the rack that it prefers instead of its own.
    pub fn count_fetched(&self, broker: &Broker, named: &str, bytes: usize) {
        let mut locality = self.by_address(&broker.config);
        if locality == Locality::Unknown {
            locality = Locality::between(own_rack(&broker.config), Some(named));
        }
        broker.racks().count(Cause::Fetch, locality, bytes);
    }

    fn by_address(&self, config: &Config) -> Locality {
        let version = config.live.racks_version();
        if self.version.load(Relaxed) != version {
            let rack = config.live.rack_of(self.address);
            self.locality.set(Locality::between(own_rack(config), rack.as_deref()));
            self.version.store(version, Relaxed);
        }
        self.locality.get()
    }
}

fn own_rack(config: &Config) -> Option<&str> {
    config.node.rack.as_ref().map(Rack::as_str)
}
