//! The tasks that a broker runs beside the requests of its clients.

use std::sync::Arc;

use tracing::warn;
use walrus_host::spawn_blocking;

use crate::{
    Broker, backup, compaction, confirm,
    controller::{apply_metadata, broker_cluster, monitor, removals},
    disks::keeper,
    history,
    partition::contact,
    quarantine, scrub,
    tasks::Tasks,
};

/// Starts them. They end when the broker drains.
pub fn start(broker: &Arc<Broker>, tasks: &Tasks) {
    tasks.spawn("apply metadata", apply_metadata::run(Arc::clone(broker)));
    let control = broker.peers.runtimes().control;
    tasks.spawn_on(&control, "controller", broker_cluster::run(Arc::clone(broker)));
    tasks.spawn("probe followers", contact::run(Arc::clone(broker)));
    tasks.spawn("confirm copies", confirm::run(Arc::clone(broker)));
    tasks.spawn("monitor", monitor::run(Arc::clone(broker)));
    tasks.spawn("compaction", compaction::run(Arc::clone(broker)));
    tasks.spawn("scrubber", scrub::start(Arc::clone(broker)));
    tasks.spawn("disks", keeper::run(Arc::clone(broker)));
    tasks.spawn("quarantine", quarantine::run(Arc::clone(broker)));
    tasks.spawn("prove replicas", history::prove::run(Arc::clone(broker)));
    tasks.spawn("backup", backup::run(Arc::clone(broker)));
    let broker = Arc::clone(broker);
    tasks.spawn("delete leftover files", async move {
        if let Err(why) = spawn_blocking(move || removals::sweep(&broker)).await {
            warn!(%why, "the search for leftover files on disk was aborted");
        }
    });
}
