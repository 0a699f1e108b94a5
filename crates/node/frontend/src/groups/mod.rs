//! The group coordinator: runs the decisions of `walrus-groups`.
//!
//! [`Shard`] is one partition of `__consumer_offsets` with the state of its groups, `records.rs`
//! encodes its records, and `restored.rs` adapts those from before a restore. `replayed.rs`
//! reads them for a plan. The requests of clients are in `api/groups/`.
//!
//! When most of a partition's log is outdated, the whole state is written to a new segment and the
//! older segments are deleted (L7).

mod records;
mod replayed;
mod restored;
mod shard;
mod topics;

use std::{sync::Arc, time::Duration};

use futures::{FutureExt as _, future::BoxFuture};
use tokio::time::sleep;
use tracing::info;
use walrus_broker::{Broker, GROUPS_TOPIC, partition::Partition};
use walrus_config::Config;
use walrus_groups::Loader;
use walrus_quotas::memory::{self, cost};

pub use self::{
    replayed::Replayed,
    shard::{PendingAnswer, Shard},
};
pub use crate::shards::Unready;
use crate::shards::{Coordinates, LoadError, MemoryCheck, Shards, log};

/// The topic that holds committed offsets.
pub const TOPIC: &str = GROUPS_TOPIC;
/// During shutdown, how often the coordinator checks whether all cursors are committed.
const STOP_LOOK: Duration = Duration::from_millis(10);

/// The groups that this node coordinates.
pub type Groups = Shards<Shard>;

impl Coordinates for Shard {
    const TOPIC: &str = TOPIC;

    fn partitions(config: &Config) -> i32 {
        config.groups.offsets_partitions
    }

    fn load<'a>(
        broker: &'a Arc<Broker>,
        partition: &'a Arc<Partition>,
        check_memory: MemoryCheck<'a>,
    ) -> BoxFuture<'a, Result<Arc<Self>, LoadError>> {
        Box::pin(async move {
            let mut loader = Loader::default();
            let metadata = broker.metadata();
            let now = broker.clock.now();
            let mut replay = |stored: log::Stored<'_>| {
                let at = stored.header.base_offset;
                let record = records::decode(stored)?;
                if let Some(record) = record
                    .and_then(|record| restored::adapt(&metadata, partition.id(), at, record, now))
                {
                    loader.replay(record);
                }
                Ok(())
            };
            let log::Read { records, took_ms } = log::read(broker, partition, &mut replay).await?;
            check_memory(cost(loader.further_bytes(), 1))?;
            let shard = Self::begin(broker, partition, loader);
            // No client may get a position from before a deletion or a cut that these groups missed.
            shard.forget_unknown(broker);
            shard.tick();
            info!(partition = %partition.id(), records, took_ms, "group coordinator loaded");
            Ok(shard)
        })
    }

    fn charged_bytes(&self) -> u64 {
        cost(self.group_count(), memory::GROUP_BYTES)
            + cost(self.offset_count(), memory::OFFSET_BYTES)
            + cost(self.content_bytes(), 1)
    }

    fn has_resigned(&self) -> bool {
        self.has_resigned()
    }

    fn resign(&self) {
        self.resign();
    }
}

impl Groups {
    /// Deletes the committed offsets of a deleted topic. Shards that are not loaded do that when
    /// they are loaded.
    pub fn forget_topic(&self, name: &str) {
        for shard in self.loaded() {
            shard.forget_topic(name);
        }
    }

    /// Adapts the groups after a cut or an undelete. Shards that are not loaded do that when they
    /// are loaded.
    pub fn note_cut(&self) {
        for shard in self.loaded() {
            shard.note_cut();
        }
    }

    /// Runs the coordinators and expires offsets, until the node shuts down.
    ///
    /// The coordinators outlive the start of a shutdown until `cursors_are_committed`.
    pub async fn run(
        &self,
        broker: &Arc<Broker>,
        cursors_are_committed: impl Fn() -> bool + Send + Sync,
    ) {
        let stop = async {
            tokio::select! {
                () = self.expire_regularly(broker) => {}
                () = broker.draining() => {}
            }
            // The last commit of GET cursors needs the coordinators.
            while !cursors_are_committed() {
                sleep(STOP_LOOK).await;
            }
        };
        let run = |shard: Arc<Shard>| async move { shard.run(broker).await }.boxed();
        self.drive(broker, &run, stop.boxed()).await;
    }

    /// Deletes expired offsets of all groups that this node coordinates.
    async fn expire_regularly(&self, broker: &Arc<Broker>) {
        loop {
            sleep(Duration::from_millis(broker.config.groups.retention_check_ms.into())).await;
            for shard in self.all_ready(broker).await {
                // Use the time of retention, so that a clock that jumps ahead deletes no offsets.
                if let Some(now) = broker.time.retention() {
                    shard.expire(now);
                }
                shard.forget_unknown(broker);
            }
        }
    }
}
