//! What all watchers share: views of the cluster, and messages.
//!
//! A view is taken when a watcher needs one and the last is too old. Its messages are kept until
//! the next view, so that watchers with the same version and the same filters receive the same
//! bytes. One thread builds all messages, so watchers cost a node one core at most.

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use tokio::sync::{Mutex, OwnedSemaphorePermit, Semaphore};
use walrus_admin_api::{ApiError, event::EVENTS_PAGE_MAX};
use walrus_operator::{
    Operator, node_stats,
    views::snapshot::{self, Known, Look},
};
use walrus_types::UptimeMs;

use super::{
    super::events,
    bench::Bench,
    frame::{frame, frame_of_json},
    lists::Lists,
    subscription::Only,
};

/// Open streams, at most.
pub(super) const WATCHERS_MAX: usize = 64;
/// Kept messages of one view, at most.
const FRAMES_MAX: usize = 16;
/// A view that is younger than this is reused.
const LOOK_FRESH_MS: u64 = 200;

/// The state that watchers share.
#[derive(Debug, Clone)]
pub(crate) struct Hub(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    room: Arc<Semaphore>,
    kept: Mutex<ViewCache>,
    bench: Bench,
    lists: Lists,
}

#[derive(Debug, Default)]
struct ViewCache {
    look: Option<(Arc<Look>, UptimeMs)>,
    frames: VecDeque<(Key, Bytes)>,
}

/// Identifies a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum What {
    /// Metadata version, the version that the client has, and whether it includes the long lists of
    /// the node stats.
    Snapshot(u64, Option<u64>, bool),
    /// The time of the view, and whether it includes the long lists.
    NodeStats(UptimeMs, bool),
    /// From and to which metadata version, and whether the message has an id.
    Events(u64, u64, bool),
}

type Key = (What, String);

impl Default for Hub {
    fn default() -> Self {
        let room = Arc::new(Semaphore::new(WATCHERS_MAX));
        Self(Arc::new(Shared {
            room,
            kept: Mutex::default(),
            bench: Bench::default(),
            lists: Lists::default(),
        }))
    }
}

impl Hub {
    /// Admits another watcher, if there is room.
    pub(super) fn enter(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.0.room).try_acquire_owned().ok()
    }

    /// Removes a watcher. After the last one nothing is kept.
    pub(super) fn leave(&self, place: OwnedSemaphorePermit) {
        drop(place);
        if self.0.room.available_permits() == WATCHERS_MAX {
            self.0.bench.rest();
            self.0.lists.rest();
            if let Ok(mut kept) = self.0.kept.try_lock() {
                *kept = ViewCache::default();
            }
        }
    }

    pub(super) fn lists(&self) -> (&Lists, &Bench) {
        (&self.0.lists, &self.0.bench)
    }

    /// The current view of the cluster. Callers share it for a moment, unless it is older than the
    /// metadata version `version_min`.
    pub(super) async fn look(
        &self,
        operator: &Arc<Operator>,
        version_min: u64,
    ) -> Result<Arc<Look>, ApiError> {
        let mut kept = self.0.kept.lock().await;
        let now = operator.broker.clock.uptime();
        if let Some((look, taken_at)) = &kept.look
            && now.since(*taken_at) < LOOK_FRESH_MS
            && look.version() >= version_min
        {
            return Ok(Arc::clone(look));
        }
        node_stats::others::gather(operator, node_stats::others::PATIENCE).await;
        // The view must not be newer than the events that were derived.
        let derived = operator.events.watch().borrow().clone();
        let metadata = derived.unwrap_or_else(|| operator.broker.metadata());
        let by = Arc::clone(operator);
        let look = self.0.bench.make(move || Look::take(&by, metadata)).await?;
        let look = Arc::new(look);
        kept.frames.clear();
        kept.look = Some((Arc::clone(&look), operator.broker.clock.uptime()));
        Ok(look)
    }

    /// A message with a complete snapshot, or with the changes since `known`.
    pub(super) async fn snapshot(
        &self,
        operator: &Arc<Operator>,
        look: &Arc<Look>,
        known: Option<Known>,
        only: &Only,
        in_full: bool,
    ) -> Result<Bytes, ApiError> {
        let version = look.version();
        let since = known.as_ref().map(|known| known.version);
        let key = (What::Snapshot(version, since, in_full), only.key());
        let look = Arc::clone(look);
        let only = only.clone();
        let operator = Arc::clone(operator);
        self.made(key, move || {
            let mut snapshot = look.snapshot(&operator, known.as_ref());
            only.of(&mut snapshot);
            // A complete snapshot needs the long lists, because the client has none yet.
            if !in_full && snapshot.since.is_some() {
                snapshot = snapshot.in_short();
            }
            frame_of_json("snapshot", Some(version), &snapshot::json(&snapshot))
        })
        .await
    }

    /// A message with the stats of all nodes.
    pub(super) async fn node_stats(
        &self,
        operator: &Arc<Operator>,
        look: &Arc<Look>,
        only: &Only,
        in_full: bool,
    ) -> Result<Bytes, ApiError> {
        let by = Arc::clone(operator);
        let of = Arc::clone(look);
        let only_of = only.clone();
        self.made((What::NodeStats(look.at, in_full), only.key()), move || {
            let mut list = of.node_stats(&by);
            only_of.of_vitals(&mut list);
            if !in_full {
                list = list.in_short();
            }
            frame("vitals", None, &list)
        })
        .await
    }

    /// A message with the events after a version, if there are any, and the version up to which
    /// they go. `names` gives the message an id.
    pub(super) async fn events(
        &self,
        operator: &Arc<Operator>,
        after: u64,
        names: bool,
        only: &Only,
    ) -> Result<(Option<Bytes>, u64), ApiError> {
        let page = operator.events.page(Some(after), EVENTS_PAGE_MAX);
        let through = page.through;
        if !page.truncated && !page.events.iter().any(|event| only.wants(event)) {
            return Ok((None, through));
        }
        let by = Arc::clone(operator);
        let only_of = only.clone();
        let made = self.made((What::Events(after, through, names), only.key()), move || {
            let list = events::page(&by, page, |event| only_of.wants(event));
            frame("events", names.then_some(through), &list)
        });
        Ok((Some(made.await?), through))
    }

    async fn made(
        &self,
        key: Key,
        make: impl FnOnce() -> Bytes + Send + 'static,
    ) -> Result<Bytes, ApiError> {
        let mut kept = self.0.kept.lock().await;
        if let Some((_, frame)) = kept.frames.iter().find(|(of, _)| *of == key) {
            return Ok(frame.clone());
        }
        let frame = self.0.bench.make(make).await?;
        if kept.frames.len() == FRAMES_MAX {
            kept.frames.pop_front();
        }
        kept.frames.push_back((key, frame.clone()));
        Ok(frame)
    }
}
