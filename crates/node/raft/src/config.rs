//! Configuration of the metadata log.

use std::time::Duration;

use walrus_storage::wal::WalConfig;

#[derive(Debug, Clone)]
pub struct RaftConfig {
    /// The WAL ring for log and vote. It is freed when a quarter of it is in use. Proposals wait
    /// when half of it is in use, so that a snapshot can always be recorded.
    pub wal: WalConfig,
    /// The largest command; at most an eighth of the ring.
    pub command_bytes_max: usize,
    /// A proposal without a result after this time returns
    /// [`ProposeError::Unknown`](crate::ProposeError::Unknown).
    pub propose_timeout: Duration,
    /// The only voter of a quorum must be its leader within this time after the start.
    pub start_timeout: Duration,
    /// The shortest one. The leader sends three heartbeats in this time.
    pub election_timeout_ms: u64,
}

impl Default for RaftConfig {
    fn default() -> Self {
        Self {
            wal: WalConfig::small(),
            command_bytes_max: 1 << 20,
            propose_timeout: Duration::from_secs(10),
            start_timeout: Duration::from_secs(30),
            election_timeout_ms: 300,
        }
    }
}
