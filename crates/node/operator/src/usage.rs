//! Samples the counters of the connections and the disk once a second, and reports what each client
//! does.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use walrus_admin_api::{
    group::Missing,
    usage::{CLIENTS_MAX, ClientUsage, Flow, PushedMetrics},
};
use walrus_broker::{ask, disk};
use walrus_diagnosis::health::troubles;
use walrus_host::spawn_blocking;

use crate::{
    Operator,
    events::causes,
    rejections,
    windows::{Disk, Window},
};

const SAMPLE_EVERY: Duration = Duration::from_secs(1);
/// The most topics that are listed as read, or as written, by one client.
const TOPICS_MAX: usize = 20;

/// Asks a node for its figures of the last 10 seconds and of the last minutes, in this order.
#[derive(Debug, Default)]
pub(crate) struct GetUsage;

/// Asks a node for the figures of one client id, or of all.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct GetClientUsage(pub(crate) Option<String>);

/// Asks a node for the metrics that the instances with one client id have pushed to it.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct GetPushedMetrics(pub(crate) String);

/// The metrics that a client has pushed to any node that responds, the newest first.
pub(crate) async fn pushed(operator: &Operator, client_id: &str) -> Vec<PushedMetrics> {
    let request = GetPushedMetrics(client_id.to_owned());
    let others = ask::others(&operator.broker, request, ask::QUICK).await;
    let mut all = pushed_here(operator, client_id);
    all.extend(others.received.into_iter().flatten());
    all.sort_by_key(|push| push.age_ms);
    // A client that has changed its node has left an older push at the other one.
    let mut seen = BTreeSet::new();
    all.retain(|push| seen.insert(push.instance.clone()));
    all
}

pub(crate) fn pushed_here(operator: &Operator, client_id: &str) -> Vec<PushedMetrics> {
    let broker = &operator.broker;
    operator.frontend.client_metrics.of(client_id, broker.identity.node, broker.clock.uptime())
}

/// Samples until the node stops.
pub async fn run(operator: Arc<Operator>) {
    let mut last = operator.broker.clock.uptime();
    loop {
        tokio::select! {
            () = tokio::time::sleep(SAMPLE_EVERY) => {}
            () = operator.broker.draining() => return,
        }
        let now = operator.broker.clock.uptime();
        let elapsed_ms = now.since(last);
        last = now;
        let operator = Arc::clone(&operator);
        if spawn_blocking(move || sample(&operator, elapsed_ms)).await.is_err() {
            return;
        }
    }
}

/// Adds what was counted since the last sample to the windows. Blocks on the disk.
fn sample(operator: &Operator, elapsed_ms: u64) {
    let broker = &operator.broker;
    let stats = broker.store.stats();
    let metadata = broker.metadata();
    let (free, total_bytes) =
        disk::space(&broker.store).map_or((0, 0), |space| (space.free_bytes, space.total_bytes));
    let disk = Disk {
        flushes: stats.wal.flush,
        written_bytes: stats.wal.bytes + stats.direct.bytes,
        free_bytes: free.saturating_sub(broker.config.storage.disk_reserve_bytes),
        total_bytes,
    };
    let clients = operator.frontend.clients.take_tallies(broker.clock.uptime());
    operator.windows.lock().push(elapsed_ms, clients, disk, |id| metadata.partition(id).is_some());
    let mut found = rejections::troubles(operator);
    let throttled = operator.windows.lock().throttled();
    for (client, quota) in throttled.iter().take(troubles::TROUBLES_MAX) {
        found.push(causes::of_throttle(operator, client, troubles::throttled(client, quota)));
    }
    *operator.client_troubles.lock() = found;
}

/// The clients of all nodes, the busiest first, and the nodes that have not responded. `only`
/// selects one client id.
pub async fn clients(operator: &Operator, only: Option<&str>) -> (Vec<ClientUsage>, Vec<Missing>) {
    let request = GetClientUsage(only.map(str::to_owned));
    let others = ask::others(&operator.broker, request, ask::QUICK).await;
    let mut all = clients_here(operator, only);
    all.extend(others.received.into_iter().flatten());
    let bytes = |client: &ClientUsage| client.now.flow.bytes_in + client.now.flow.bytes_out;
    all.sort_by(|client, other| bytes(other).total_cmp(&bytes(client)));
    all.truncate(CLIENTS_MAX);
    (all, others.missing)
}

/// The clients that this node has served in the last minutes. `only` selects one client id.
pub(crate) fn clients_here(operator: &Operator, only: Option<&str>) -> Vec<ClientUsage> {
    let metadata = operator.broker.metadata();
    let windows = operator.windows.lock();
    let mut seconds = windows.clients(Window::Now);
    let minutes = windows.clients(Window::Minutes);
    let wanted = minutes.0.iter().filter(|(client, _)| only.is_none_or(|only| *only == ***client));
    let usage = wanted.map(|(client, tally)| {
        let topics = |is_used: fn(&Flow) -> bool| {
            let used = tally.flows.iter().filter(|(_, flow)| is_used(flow));
            used.filter_map(|(id, _)| Some(metadata.topic(id.topic)?.name.to_string()))
                .take(TOPICS_MAX)
                .collect()
        };
        let now = seconds.0.remove(client).unwrap_or_default();
        ClientUsage {
            client: client.to_string(),
            node: operator.broker.identity.node,
            now: windows.usage(Window::Now, &now),
            minutes: windows.usage(Window::Minutes, tally),
            writes: topics(|flow| flow.bytes_in + flow.errors_in > 0.0),
            reads: topics(|flow| flow.bytes_out + flow.errors_out > 0.0),
            throttled_by: now.throttled_by.map(str::to_owned),
            error: now.error.map(|error| format!("{error:?}")),
        }
    });
    usage.collect()
}
