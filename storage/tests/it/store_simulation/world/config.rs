//! Small sizes, so that a few hundred steps go round the WAL several times.

use rand::{RngExt as _, rngs::StdRng};
use walrus_storage::{store::StoreConfig, wal::WalConfig};

pub(super) fn random(random: &mut StdRng) -> StoreConfig {
    let wal = WalConfig {
        file_bytes: [32 << 10, 64 << 10][random.random_range(0..2)],
        files: random.random_range(4..6),
        group_bytes_max: [4096, 16 << 10][random.random_range(0..2)],
        groups_in_flight: random.random_range(1..4),
        queue_bytes_max: 48 << 10,
        ..WalConfig::small()
    };
    StoreConfig {
        wal,
        tail_bytes_max: 64 << 10,
        flush_bytes: 4096,
        checkpoint_bytes: 16 << 10,
        open_files_max: random.random_range(4..9),
        index_interval_bytes: 1 << 10,
        reserve_bytes: 60_000,
        past_cache_bytes_per_s: [0, u64::MAX][random.random_range(0..2)],
        ..StoreConfig::default()
    }
}
