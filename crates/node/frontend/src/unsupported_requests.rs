//! Logs requests with an unsupported API key, once for each client software and key.

use std::collections::BTreeSet;

use parking_lot::Mutex;
use tracing::warn;

use crate::net::client::Client;

/// Most log lines, so that faulty clients cannot fill the memory.
const REMEMBERED_MAX: usize = 1_000;

/// The unsupported requests that were logged.
#[derive(Debug, Default)]
pub(crate) struct UnsupportedRequests {
    logged: Mutex<BTreeSet<(String, i16, i16)>>,
}

impl UnsupportedRequests {
    /// Logs a request, unless the same software already sent one with this key and version.
    pub(crate) fn note(&self, client: &Client, key: i16, version: i16) {
        let software = client.connection.software().unwrap_or_else(|| client.peer.ip().to_string());
        let mut logged = self.logged.lock();
        if logged.len() < REMEMBERED_MAX && logged.insert((software.clone(), key, version)) {
            warn!(
                client = software,
                key, version, "a client sent a request that Walrus does not support"
            );
        }
    }
}
