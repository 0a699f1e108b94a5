//! The copies of sealed segments that this broker has from before a forced seal.
//!
//! `end.rs` completes them like any replica. The broker's task in `confirm.rs` asks here which ones
//! are complete, and has the metadata count them.

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use walrus_types::SegmentId;

use super::{Replicas, jobs::blocking};
use crate::peer::PeerError;

/// How often a repair looks whether an unconfirmed copy is complete.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// A repair gives up on an unconfirmed copy that has not grown for this long.
const STALLED_AFTER: Duration = Duration::from_secs(15);

impl Replicas {
    /// Those of `segments`, each with its size, that are sealed, complete and durable on this disk.
    pub(crate) async fn complete_among(
        self: &Arc<Self>,
        mut segments: Vec<(SegmentId, u64)>,
    ) -> Result<Vec<SegmentId>, PeerError> {
        let store = self.store.clone();
        let complete = blocking(move || {
            // A copy that cannot be read stays unconfirmed, so repair replaces it.
            segments.retain(|(id, bytes)| {
                store
                    .segment(*id)
                    .load()
                    .is_ok_and(|extent| extent.sealed && extent.bytes == *bytes)
            });
            segments
        });
        let complete: Vec<SegmentId> = complete.await?.into_iter().map(|(id, _)| id).collect();
        if !complete.is_empty() {
            self.flush_behind().await?;
        }
        Ok(complete)
    }

    /// Waits until `end.rs` has completed an unconfirmed copy that the controller wants as well.
    pub(super) async fn wait_until_finished(
        self: &Arc<Self>,
        id: SegmentId,
    ) -> Result<(), PeerError> {
        let replica = self.replica(id).await.map_err(PeerError::failed)?;
        let mut progress = (replica.marks().end, Instant::now());
        while !replica.is_closed() {
            if replica.marks().end > progress.0 {
                progress = (replica.marks().end, Instant::now());
            } else if progress.1.elapsed() > STALLED_AFTER {
                return Err(PeerError::failed(
                    "this broker cannot complete its copy at the moment",
                ));
            }
            sleep(LOOK_EVERY).await;
        }
        self.flush_behind().await
    }
}
