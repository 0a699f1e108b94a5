//! Configuration of the metadata log.

use std::{sync::Arc, time::Duration};

use walrus_storage::wal::WalConfig;

use crate::gate::Gate;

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
    /// Decides whether this member may take part in elections and commits.
    pub gate: Arc<Gate>,
}

impl RaftConfig {
    /// The defaults with a ring of another size: a multiple of 16 KiB, and at least 128 KiB. A
    /// command must fit into an eighth of it.
    #[must_use]
    pub fn with_ring(ring_bytes: u64) -> Self {
        let mut config = Self::default();
        let wal = &mut config.wal;
        wal.file_bytes = ring_bytes / u64::from(wal.files);
        let quarter = usize::try_from(wal.file_bytes / 4).unwrap_or(usize::MAX);
        wal.group_bytes_max = wal.group_bytes_max.min(quarter);
        config
    }
}

impl Default for RaftConfig {
    fn default() -> Self {
        Self {
            wal: WalConfig::small(),
            command_bytes_max: 1 << 20,
            propose_timeout: Duration::from_secs(10),
            start_timeout: Duration::from_secs(30),
            election_timeout_ms: 300,
            gate: Arc::default(),
        }
    }
}
