//! Records the messages of a source, in memory and for `--record`.
//!
//! Each message becomes a [`Record`] with its time. Most snapshots are stored as a delta to the
//! previous one. A full snapshot, where playback can start, follows every [`WHOLE_EVERY_MS`], or
//! less often if it is large and little changes. The file format is in [`format`](self::format). No
//! clock and no files are used here.

mod body;
pub mod data;
mod delta;
pub mod file;
pub mod format;

use std::sync::Arc;

use walrus_admin_api::{
    event::{Event, EventKind, Severity as Level},
    snapshot::Snapshot,
};
use walrus_diagnosis::changes;
use walrus_types::{TimestampMs, UptimeMs};

use self::body::Packer;
pub use self::{
    body::{BODY_MAX, DecodeError, EncodeError, PLAIN_MAX},
    delta::between,
};
use crate::data::Update;
pub use crate::data::{Kind, Record};

/// Time between two full snapshots.
pub const WHOLE_EVERY_MS: u64 = 60_000;
/// The same, if the full snapshot is larger than all records after it.
const LARGE_EVERY_MS: u64 = 600_000;
/// An older event does not mark the time when it arrived.
const RECENT_MS: i64 = 10_000;
/// Minimum size of the records after a full snapshot before size triggers the next one.
const AFTER_WHOLE_MIN: usize = 64 << 10;

impl Record {
    /// Decodes the message. `known` is the previous snapshot; a new snapshot replaces it.
    ///
    /// # Errors
    /// The record is damaged, or its previous snapshot is missing.
    pub fn told(&self, known: &mut Option<Arc<Snapshot>>) -> Result<Update, DecodeError> {
        body::told(&self.body, known)
    }
}

/// Converts messages to records.
#[derive(Debug, Default)]
pub struct Recorder {
    before: Option<Arc<Snapshot>>,
    /// Time and size of the last full snapshot.
    whole: Option<(UptimeMs, usize)>,
    after_whole: usize,
    is_lost: bool,
    packer: Packer,
}

impl Recorder {
    /// Records a message that arrived at `now`.
    ///
    /// # Errors
    /// The message is too large. It is then skipped, and the next delta builds on the one before
    /// it.
    pub fn take(&mut self, told: &Update, now: UptimeMs) -> Result<Record, EncodeError> {
        match told {
            Update::Snapshot(snapshot) => self.snapshot(snapshot, now),
            Update::Lost { .. } => {
                let mark = (!self.is_lost).then_some(Level::Error);
                self.is_lost = true;
                let body = self.packer.plain(told)?;
                self.record(Kind::Lost, mark, now, body)
            }
            Update::Events(events) => {
                // Events from before the start of the console arrive at its start.
                let since = self.before.as_ref().map(|snapshot| snapshot.at_ms.0 - RECENT_MS);
                let mark =
                    since.and_then(|since| greatest_unseen(events.as_deref()?, TimestampMs(since)));
                let body = self.packer.plain(told)?;
                self.record(Kind::Detail, mark, now, body)
            }
            _detail => {
                let body = self.packer.plain(told)?;
                self.record(Kind::Detail, None, now, body)
            }
        }
    }

    fn snapshot(&mut self, now_told: &Arc<Snapshot>, now: UptimeMs) -> Result<Record, EncodeError> {
        let before = self.before.as_deref();
        let mark = before.and_then(|before| greatest(before, now_told));
        let delta = match before {
            Some(before) if !self.is_whole_due(now) => delta::between(before, now_told),
            _ => None,
        };
        let (kind, body) = match &delta {
            Some(delta) => (Kind::Delta, self.packer.snapshot(delta)?),
            None => (Kind::Whole, self.packer.snapshot(now_told)?),
        };
        self.before = Some(Arc::clone(now_told));
        self.is_lost = false;
        if kind == Kind::Whole {
            self.whole = Some((now, body.len()));
            self.after_whole = 0;
        }
        self.record(kind, mark, now, body)
    }

    /// Whether the message will be stored as a full snapshot.
    #[must_use]
    pub fn takes_long(&self, told: &Update, now: UptimeMs) -> bool {
        matches!(told, Update::Snapshot(_)) && self.is_whole_due(now)
    }

    fn is_whole_due(&self, now: UptimeMs) -> bool {
        self.whole.is_none_or(|(at, bytes)| {
            let is_large = self.after_whole < bytes;
            now.since(at) >= if is_large { LARGE_EVERY_MS } else { WHOLE_EVERY_MS }
                || self.after_whole >= bytes.max(AFTER_WHOLE_MIN)
        })
    }

    fn record(
        &mut self,
        kind: Kind,
        mark: Option<Level>,
        at: UptimeMs,
        body: Vec<u8>,
    ) -> Result<Record, EncodeError> {
        if kind != Kind::Whole {
            self.after_whole += body.len();
        }
        let wall = self.before.as_ref().map(|snapshot| snapshot.at_ms);
        Ok(Record { kind, mark, at, wall, body: body.into() })
    }
}

/// The highest severity of the differences between two snapshots.
#[must_use]
fn greatest(before: &Snapshot, now: &Snapshot) -> Option<Level> {
    if before.cluster != now.cluster {
        return Some(Level::Error);
    }
    if before.metadata_version > now.metadata_version {
        return None;
    }
    changes::between(before, now)
        .iter()
        .chain(&changes::witnessed(before, now))
        .map(|event| event.severity)
        .max()
}

/// The highest severity of playbook events since `since`, which snapshots do not contain.
#[must_use]
fn greatest_unseen(events: &[Event], since: TimestampMs) -> Option<Level> {
    let unseen = |event: &&Event| event.kind == EventKind::Playbook && event.at_ms >= since;
    events.iter().filter(unseen).map(|event| event.severity).max()
}
