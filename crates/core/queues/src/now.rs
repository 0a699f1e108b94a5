//! What a queue gets with every event, because it reads no clock and no log itself.

use std::ops::Range;

use walrus_types::{Epoch, Offset, TimestampMs, UptimeMs};

use crate::rules::Rules;

/// The circumstances of an event.
#[derive(Debug, Clone)]
pub struct Now<'a> {
    /// Locks and delays end by this clock.
    pub uptime: UptimeMs,
    /// This clock carries a delay over to the next leader, which has another uptime.
    pub wall: TimestampMs,
    pub rules: &'a Rules,
    /// The offsets that members may get: from the log start offset to the high watermark, or to the
    /// last stable offset.
    pub readable: Range<Offset>,
    /// The epoch of the partition's open segment.
    pub epoch: Epoch,
}

impl Now<'_> {
    /// The uptime in `ms` milliseconds.
    pub(crate) fn after(&self, ms: impl Into<u64>) -> UptimeMs {
        UptimeMs(self.uptime.0.saturating_add(ms.into()))
    }
}
