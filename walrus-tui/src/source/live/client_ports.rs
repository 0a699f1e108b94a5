//! Remembers the client ports of a cluster, so that the steps of a search need no admin port.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use walrus_admin_api::Endpoint;
use walrus_admin_client::{Client, ClientError};

/// The addresses only lead to the first response, which names the present brokers.
const KEPT_FOR: Duration = Duration::from_secs(300);

#[derive(Debug, Default)]
pub(super) struct ClientPorts(Mutex<Option<(Instant, Vec<Endpoint>)>>);

impl ClientPorts {
    pub(super) async fn get(&self, admin: &Client) -> Result<Vec<Endpoint>, ClientError> {
        let kept = self.0.lock().clone();
        if let Some((at, addresses)) = kept
            && at.elapsed() < KEPT_FOR
            && !addresses.is_empty()
        {
            return Ok(addresses);
        }
        let addresses = admin.kafka_addresses().await?;
        *self.0.lock() = Some((Instant::now(), addresses.clone()));
        Ok(addresses)
    }

    /// After a failure, the addresses may be the cause.
    pub(super) fn forget(&self) {
        *self.0.lock() = None;
    }
}
