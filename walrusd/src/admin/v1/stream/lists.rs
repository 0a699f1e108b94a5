//! Lists that need requests to other nodes: consumer groups and clients.
//!
//! A coordinator that does not respond must not delay other messages, so a task of its own requests
//! each list. All watchers receive the same list for a while, so many of them cost other nodes no
//! more than one.

use std::sync::Arc;

use bytes::Bytes;
use tokio::{sync::Mutex, task::JoinSet};
use walrus_admin_api::{connection::CLIENTS_PAGE_MAX, group::GROUPS_PAGE_MAX};
use walrus_operator::{Operator, lag};
use walrus_types::UptimeMs;

use super::{super::clients, bench::Bench, frame::frame};

/// The least interval of each list.
pub(super) const LIST_MS: u64 = 2_000;
/// A newer list than this is reused, so that lists due at the same time are built once.
const FRESH_MS: u64 = LIST_MS * 3 / 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum List {
    /// Consumer groups with their lag.
    Groups,
    /// Client connections.
    Clients,
}

impl List {
    pub(super) const ALL: [Self; 2] = [Self::Groups, Self::Clients];

    /// The name in `kinds`.
    pub(super) const fn kind(self) -> &'static str {
        match self {
            Self::Groups => "group",
            Self::Clients => "client",
        }
    }

    pub(super) const fn place(self) -> usize {
        self as usize
    }
}

/// The last message of each list, and its time.
#[derive(Debug, Default)]
pub(super) struct Lists([Mutex<Option<(UptimeMs, Bytes)>>; List::ALL.len()]);

impl Lists {
    /// Drops the lists when the last watcher leaves.
    pub(super) fn rest(&self) {
        for kept in &self.0 {
            if let Ok(mut kept) = kept.try_lock() {
                *kept = None;
            }
        }
    }

    async fn message(&self, operator: &Arc<Operator>, bench: &Bench, list: List) -> Option<Bytes> {
        let mut kept = self.0[list.place()].lock().await;
        let fresh = |at: UptimeMs| operator.broker.clock.uptime().since(at) < FRESH_MS;
        if let Some((_, bytes)) = kept.as_ref().filter(|(at, _)| fresh(*at)) {
            return Some(bytes.clone());
        }
        let bytes = match list {
            List::Groups => {
                let page = lag::list(operator, None, GROUPS_PAGE_MAX).await;
                bench.make(move || frame("groups", None, &page)).await
            }
            List::Clients => {
                let page = clients::page(operator, None, None, CLIENTS_PAGE_MAX).await.ok()?;
                bench.make(move || frame("clients", None, &page)).await
            }
        };
        // After an error the next request tries again.
        let bytes = bytes.ok()?;
        *kept = Some((operator.broker.clock.uptime(), bytes.clone()));
        Some(bytes)
    }
}

/// The lists that a watcher is waiting for. Dropping it ends the requests.
#[derive(Debug, Default)]
pub(super) struct ListRequests {
    tasks: JoinSet<(List, Option<Bytes>)>,
    under_way: [bool; List::ALL.len()],
}

impl ListRequests {
    /// Requests a list, unless a request is in progress.
    pub(super) fn begin(&mut self, list: List, operator: &Arc<Operator>, shared: super::hub::Hub) {
        if !std::mem::replace(&mut self.under_way[list.place()], true) {
            let operator = Arc::clone(operator);
            self.tasks.spawn(async move {
                let (lists, bench) = shared.lists();
                (list, lists.message(&operator, bench, list).await)
            });
        }
    }

    /// Waits for the next list, for ever if none was requested. Cancel safe.
    pub(super) async fn next(&mut self) -> Bytes {
        loop {
            match self.tasks.join_next().await {
                None => std::future::pending().await,
                Some(Ok((list, message))) => {
                    self.under_way[list.place()] = false;
                    if let Some(bytes) = message {
                        return bytes;
                    }
                }
                // The task failed: the list is requested again when it is next due.
                Some(Err(_)) => self.under_way = Default::default(),
            }
        }
    }
}
