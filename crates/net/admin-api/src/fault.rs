//! `/test/fault`: faults that a test injects into one node. Only nodes started with
//! `--enable-test-hooks` have this route.

use serde::{Deserialize, Serialize};

/// Faults end after this time at most. A test that needs them for longer sends them again.
pub const FAULTS_MS_MAX: u64 = 60_000;
/// The greatest delay of a flush.
pub const FLUSH_DELAY_MS_MAX: u64 = 10_000;

/// All faults of a node. Each request replaces the previous faults; `{}` ends them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NodeFaults {
    pub disk: DiskFaults,
    pub clock: ClockFaults,
    /// The faults end after this time; [`FAULTS_MS_MAX`] at most and by default.
    pub expires_ms: u64,
}

/// Faults of a disk.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DiskFaults {
    /// Delays every flush; [`FLUSH_DELAY_MS_MAX`] at most.
    pub flush_delay_ms: u64,
    /// The disk is full up to its reserve: half of `storage.disk-reserve-bytes` is left.
    pub full: bool,
    /// The next flush fails. On the first disk that stops the node.
    pub fail_next_flush: bool,
    /// Limits the writes of each disk.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub write_bytes_per_s: Option<u64>,
    /// Only the disk with this number has the faults.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub number: Option<usize>,
}

/// Faults of a wall clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClockFaults {
    /// Seconds that the clock is ahead; negative if it is behind.
    pub ahead_s: i64,
}

/// A fault that a node does not accept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FaultOutOfRange {
    /// `expires_ms`.
    #[error("expires_ms is {expires_ms}, but must be 1 to {FAULTS_MS_MAX}")]
    Expiry {
        /// The given value.
        expires_ms: u64,
    },
    /// `disk.flush_delay_ms`.
    #[error("disk.flush_delay_ms is {delay_ms}, but must be 0 to {FLUSH_DELAY_MS_MAX}")]
    FlushDelay {
        /// The given value.
        delay_ms: u64,
    },
    /// `clock.ahead_s`.
    #[error("clock.ahead_s is {ahead_s}, which is out of the range of a clock")]
    Clock {
        /// The given value.
        ahead_s: i64,
    },
}

impl Default for NodeFaults {
    fn default() -> Self {
        Self {
            disk: DiskFaults::default(),
            clock: ClockFaults::default(),
            expires_ms: FAULTS_MS_MAX,
        }
    }
}

impl NodeFaults {
    /// Checks the limits.
    ///
    /// # Errors
    /// The value that is out of range, and the range.
    pub fn check(&self) -> Result<(), FaultOutOfRange> {
        let Self { disk, clock, expires_ms } = self;
        let delay_ms = disk.flush_delay_ms;
        if !(1..=FAULTS_MS_MAX).contains(expires_ms) {
            return Err(FaultOutOfRange::Expiry { expires_ms: *expires_ms });
        }
        if delay_ms > FLUSH_DELAY_MS_MAX {
            return Err(FaultOutOfRange::FlushDelay { delay_ms });
        }
        if clock.ahead_s.checked_mul(1_000).is_none() {
            return Err(FaultOutOfRange::Clock { ahead_s: clock.ahead_s });
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_node_cannot_have_is_refused_by_name() {
        for (sent, says) in [
            ("{}", ""),
            (r#"{"disk":{"flush_delay_ms":500,"full":true},"expires_ms":5000}"#, ""),
            (r#"{"clock":{"ahead_s":-3600}}"#, ""),
            (r#"{"disk":{"flush_delay_ms":10001}}"#, "disk.flush_delay_ms is 10001"),
            (r#"{"expires_ms":0}"#, "expires_ms is 0"),
            (r#"{"expires_ms":60001}"#, "expires_ms is 60001"),
            (r#"{"clock":{"ahead_s":9223372036854775807}}"#, "clock.ahead_s"),
            (r#"{"disk":{"slow":true}}"#, "unknown field `slow`"),
        ] {
            let read = serde_json::from_str::<NodeFaults>(sent).map_err(|why| why.to_string());
            let refusal = read
                .and_then(|faults| faults.check().map_err(|why| why.to_string()))
                .err()
                .unwrap_or_default();
            assert!(refusal.contains(says) && refusal.is_empty() == says.is_empty(), "{refusal}");
        }
    }
}
