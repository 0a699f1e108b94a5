//! Fences: which broker epochs must not write here any more, and the reports to a controller that
//! seals segments.
//!
//! A fence takes effect at once, because appends are checked under the same lock. It is reported
//! only when its record is durable. That record follows all accepted appends in each WAL, so one
//! flush covers both (M7).

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use tokio::{sync::oneshot, time::Instant};
use tracing::{error, warn};
use walrus_controller::seal::Report;
use walrus_metadata::{Leader, Malformed, Metadata};
use walrus_replication::{FenceAnswer, Fences, Held, NoAnswer, Writer};
use walrus_storage::{
    segment::Segment,
    store::{ControlError, Stores},
};
use walrus_types::{SegmentId, planted};

use super::{
    OpenError, Replicas,
    jobs::blocking,
    messages::{FenceReply, FenceRequest},
    open::{SegmentState, segment_state},
    segment::Replica,
};
use crate::peer::PeerError;

/// The key of the store's control record with all fences.
const FENCES: u32 = 0x4645_4e43;
/// Pause before a full WAL queue is tried again.
const BUSY_PAUSE: Duration = Duration::from_millis(2);
/// Time after which a full WAL queue is an error.
const BUSY_MAX: Duration = Duration::from_secs(5);
/// Flushes that a report waits for while records are still being copied.
const FLUSHES_MAX: usize = 4;

/// Reads the fences from this disk.
///
/// # Panics
/// When the record cannot be decoded. Checksums exclude damage, so a later version wrote it;
/// without it a fence would be forgotten.
pub(super) fn restore(store: &Stores) -> Fences {
    let Some(record) = store.first().control(FENCES) else { return Fences::default() };
    let found: Vec<Writer> = postcard::from_bytes(&record)
        .map_err(Malformed::from)
        .unwrap_or_else(|why| panic!("cannot read the fence records on this disk: {why}"));
    Fences::restore(found)
}

impl Replicas {
    /// Fences a broker epoch for good, and reports the end of its segments here.
    pub async fn fence(self: &Arc<Self>, request: FenceRequest) -> Result<FenceReply, PeerError> {
        let FenceRequest { fenced, index, segments } = request;
        let metadata = self.applied(index).await?;
        check(&metadata, fenced)?;
        self.make_durable(fenced).await?;
        let _in_memory = self.load_all(&segments).await;
        let mut reports = Vec::with_capacity(segments.len());
        for id in segments {
            reports.push((id, self.report(id).await));
        }
        Ok(FenceReply { reports })
    }

    /// One at a time: if this broker itself is fenced by two requests, the second one must wait
    /// until the first has stopped its leaders.
    async fn make_durable(self: &Arc<Self>, fenced: Writer) -> Result<(), PeerError> {
        let _alone = self.fencing.lock().await;
        let own = self.own_writer();
        let is_own = fenced.node == own.node && fenced.broker_epoch >= own.broker_epoch;
        // Before the fence is visible here. Afterwards, other tasks may open these segments from
        // disk, where a leader may still be writing.
        let adopted = if is_own { self.adopt_own() } else { Vec::new() };
        self.fences.write().fence(fenced);
        if adopted.is_empty() {
            return self.flush_behind().await;
        }
        self.flush_adopted(&adopted).await;
        let is_durable = self.fences.read().covers_durably(fenced);
        is_durable.then_some(()).ok_or_else(|| PeerError::failed("cannot write the fence to disk"))
    }

    /// Stops the leaders on this broker and converts their segments into replicas.
    fn adopt_own(self: &Arc<Self>) -> Vec<Arc<Replica>> {
        let Some(own) = self.own.get() else { return Vec::new() };
        let led = own.stop_leading();
        warn!(
            segments = led.len(),
            "broker fenced: its segments are handed to the controller for sealing"
        );
        led.into_iter()
            .filter_map(|(_, decider, segment)| self.take_over(segment.id(), decider, segment))
            .collect()
    }

    /// Writes the fences to the WAL, behind all accepted appends, and waits for the flush.
    pub(super) async fn flush_behind(&self) -> Result<(), PeerError> {
        let until = Instant::now() + BUSY_MAX;
        loop {
            let (tell, told) = oneshot::channel();
            let written = {
                // Under the lock, so that the records are in the order of the fences.
                let fences = self.fences.write();
                let writers: Vec<Writer> = fences.records().collect();
                let record = postcard::to_vec(&writers).expect("a fence has only plain data");
                let done = Box::new(move |outcome: Result<_, walrus_storage::wal::WalFailed>| {
                    // The caller may have been cancelled.
                    drop(tell.send(outcome.map(drop).map_err(PeerError::failed)));
                });
                self.store.put_control(FENCES, &Bytes::from(record), done).map(|()| writers)
            };
            match written {
                Ok(writers) => {
                    told.await.map_err(|_dropped| PeerError::failed("the log is closed"))??;
                    let mut fences = self.fences.write();
                    for writer in writers {
                        fences.durable(writer);
                    }
                    return Ok(());
                }
                Err(ControlError::Busy) if Instant::now() < until => {
                    tokio::time::sleep(BUSY_PAUSE).await;
                }
                Err(why @ ControlError::Busy) => return Err(PeerError::not_ready(why)),
                Err(why) => return Err(PeerError::failed(why)),
            }
        }
    }

    /// Loads segments that are not open yet, with a single wait for the disk.
    async fn load_all(&self, ids: &[SegmentId]) -> Vec<Arc<Segment>> {
        let mut ids: Vec<SegmentId> = ids.to_vec();
        ids.retain(|id| self.opened(*id).is_none());
        if ids.len() < 2 {
            return Vec::new();
        }
        let store = self.store.clone();
        let loaded = blocking(move || {
            // Errors are reported when each segment is opened.
            let load = |id: SegmentId| {
                let segment = store.segment(id);
                segment.load().is_ok().then_some(segment)
            };
            ids.into_iter().filter_map(load).collect()
        });
        loaded.await.unwrap_or_default()
    }

    async fn report(self: &Arc<Self>, id: SegmentId) -> Report {
        let metadata = self.state();
        let chain = metadata.partition(id.partition);
        match segment_state(chain.map(|chain| &**chain), id) {
            SegmentState::Unknown => return Report::NoReplica,
            SegmentState::Sealed(_) | SegmentState::Dropped => return Report::Sealed,
            SegmentState::Open(_) => {}
        }
        let replica = match self.replica(id).await {
            Ok(replica) => replica,
            Err(OpenError::NotReplica | OpenError::Led) => return Report::NoReplica,
            Err(OpenError::Unreadable(why)) => {
                walrus_types::rare::Branch::FenceUnreadable.reached();
                error!(segment = %id, %why, "cannot read a segment: this broker does not vote on where it ends");
                return Report::Error;
            }
        };
        for _ in 0..FLUSHES_MAX {
            match replica.answer_fence(&self.fences) {
                Ok(FenceAnswer::Held(held)) => return self.vote(id, held),
                Ok(answer) => return answer.into(),
                // Copied records, or the last appends of a leader here, are still being flushed.
                Err(NoAnswer::NotDurable { .. }) => {
                    if self.flush_behind().await.is_err() {
                        return Report::Error;
                    }
                }
                Err(NoAnswer::NotFenced | NoAnswer::Failed) => return Report::Error,
            }
        }
        Report::Error
    }

    /// What this broker has of an open segment. It is no vote if records may be missing (M21).
    fn vote(&self, id: SegmentId, mut held: Held) -> Report {
        let mut is_short = false;
        if let Some(reached) = self.store.reached(id)
            && !planted::is("short-replica-votes")
        {
            is_short = held.end < reached.end;
            // A restart has forgotten the high watermark, below which no seal may end.
            held.high_watermark = held.high_watermark.max(reached.committed);
        }
        let may_be_short = self.store.may_be_short(id) && !planted::is("damaged-log-votes");
        tracing::debug!(segment = %id, ?held, is_short, may_be_short, "reported the end of a segment to the controller");
        if is_short || may_be_short { Report::Unclean(held) } else { Report::Held(held) }
    }
}

/// Checks that the metadata has fenced this broker epoch.
fn check(metadata: &Metadata, fenced: Writer) -> Result<(), PeerError> {
    let Writer { node, broker_epoch } = fenced;
    let why = match metadata.node(node) {
        None => format!("{node} is not in this cluster"),
        Some(known) if broker_epoch > known.broker_epoch => {
            format!("{node} has broker epoch {}, not {broker_epoch}", known.broker_epoch)
        }
        Some(_) if metadata.may_lead(Leader { node, broker_epoch }) => {
            format!("{node} with broker epoch {broker_epoch} is not fenced")
        }
        Some(_) => return Ok(()),
    };
    Err(PeerError::Failed(why))
}
