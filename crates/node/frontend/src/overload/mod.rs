//! Keeps one client from taking what all of them share: memory for requests and responses, CPU time,
//! and the memory for connections, groups, producers and sessions. `docs/overload.md` has the rules.
//!
//! `../net/accounts.rs` counts CPU time, `memory.rs` counts state, and `watch.rs` acts on both.

mod memory;
mod waiting;
pub(crate) mod watch;

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::{runtime::Handle, sync::Semaphore};
use walrus_admin_api::overload::NodeLoad;
use walrus_broker::pool::Pool;
use walrus_config::Config;
use walrus_quotas::memory::{Budget, State};
use walrus_wire::kafka_protocol::error::ResponseError;

use self::waiting::WaitingFetches;
use crate::{
    codes::Refusal,
    net::{accounts::Accounts, clients::Connection},
};

/// The requests for all offsets of a group that are in progress at once.
const OFFSET_LISTS_MAX: usize = 16;

#[derive(Debug)]
pub struct Overload {
    pub(crate) requests: Arc<Pool>,
    pub(crate) responses: Arc<Pool>,
    pub(crate) waiting_fetches: WaitingFetches,
    pub(crate) offset_lists: Semaphore,
    accounts: Accounts,
    budget: Mutex<Budget>,
    view: Mutex<NodeLoad>,
}

impl Overload {
    /// Must be called in the runtime that serves the clients.
    pub fn new(config: &Config) -> Self {
        let memory = &config.memory;
        Self {
            requests: Pool::new(usize::try_from(memory.requests_bytes_max).unwrap_or(usize::MAX)),
            responses: Pool::new(memory.answers_bytes_max),
            waiting_fetches: WaitingFetches::new(config.memory_budget.unwrap_or(u64::MAX)),
            offset_lists: Semaphore::new(OFFSET_LISTS_MAX),
            accounts: Accounts::new(Handle::current().metrics().num_workers()),
            budget: Mutex::default(),
            view: Mutex::default(),
        }
    }

    /// The pools for requests and for responses.
    pub const fn pools(&self) -> [&Arc<Pool>; 2] {
        [&self.requests, &self.responses]
    }

    /// The load as of the last second.
    pub fn view(&self) -> NodeLoad {
        self.view.lock().clone()
    }

    /// Memory that requests in progress use, in bytes.
    pub fn request_bytes(&self) -> u64 {
        u64::try_from(self.requests.used_bytes()).unwrap_or(u64::MAX)
    }

    /// Joins a connection to the others of its client, once its first request has named that.
    pub(crate) fn identify(&self, connection: &Connection) {
        connection.open_account(|| {
            let client_id = connection.client_id().unwrap_or_default();
            self.accounts.of(connection.ip(), client_id, connection.number())
        });
    }

    pub(crate) fn admits_connection(&self) -> bool {
        !self.budget.lock().rejects(State::Connections)
    }

    /// # Errors
    /// One that clients retry, while the node has no memory for a further producer.
    pub(crate) fn admit_producer(&self) -> Result<(), Refusal> {
        if !self.budget.lock().rejects(State::Producers) {
            return Ok(());
        }
        let why = "the node has no memory for a further producer: make applications reuse their \
                   producers, or give it more";
        Err(Refusal::new(ResponseError::CoordinatorLoadInProgress, why))
    }
}
