//! Writes to the cluster's bucket. `walrus-backup` decides; no client ever waits for this.
//!
//! ```text
//!  every broker   uploads.rs    sealed segments of which it has a replica
//!                 tails.rs      the newest records of the partitions that it leads
//!                 lost_tails.rs finds out whether the bucket still has them
//!                 led.rs        for these partitions: rolls by age, local retention, what is at risk
//!                 manifests.rs  and the part of their chains that only the bucket has
//!  the controller snapshots.rs  the metadata
//!                 sweeper.rs    deletes what no restore needs
//!                 set_back.rs   stops all of this if the bucket is newer than the metadata
//!                 follow.rs     in a read-only cluster, instead of all the others
//! ```

pub mod common;
pub mod contents;
mod follow;
mod led;
pub mod lost_tails;
mod manifests;
pub mod placed;
pub mod reclaim;
mod set_back;
mod snapshots;
mod sweeper;
mod tails;
mod uploads;
pub mod writer;

use std::sync::Arc;

use self::common::Backup;
pub use self::{
    sweeper::{is_purged, purge},
    uploads::UPLOAD_RATE_CONFIG,
};
use crate::Broker;

/// Runs until the broker stops. Does nothing while the cluster has no bucket.
pub async fn run(broker: Arc<Broker>) {
    let mut views = broker.raft.watch();
    loop {
        let bucket = views.borrow().bucket().cloned();
        let work = async {
            use_bucket(&broker, bucket.as_deref()).await;
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = work => {}
            Ok(_) = views.wait_for(|metadata| metadata.bucket() != bucket.as_ref()) => {}
            () = broker.draining() => return,
        }
        broker.bucket.forget_writes();
    }
}

async fn use_bucket(broker: &Arc<Broker>, bucket: Option<&walrus_metadata::Bucket>) {
    let Some(bucket) = bucket else { return };
    if let Some(read_only) = bucket.read_only {
        if read_only.follows {
            follow::run(broker, read_only.source).await;
        }
        return;
    }
    let backup = &Backup::new(broker);
    tokio::join!(
        uploads::run(backup),
        tails::run(backup),
        led::run(backup),
        manifests::run(backup),
        snapshots::run(backup),
        sweeper::run(backup),
    );
}
