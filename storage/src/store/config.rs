//! The store's settings: memory, disk, and when it writes.

use crate::wal::WalConfig;

/// The store's settings. [`StoreConfig::check`] names the bounds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoreConfig {
    /// The write-ahead log.
    pub wal: WalConfig,
    /// The memory for batches. When as many bytes wait to be written, producers wait; at twice this
    /// an append is refused. Readers that lag may take half as much again. At least 64 KiB.
    pub tail_bytes_max: u64,
    /// Batches are written to their segments' files when this many bytes wait. At least 4 KiB.
    pub flush_bytes: u64,
    /// Batches are written after this time. 1 ..= 60,000. A store that gets more than 100 batches a
    /// second may wait longer: 10 ms for each segment with batches, and at most 30 s.
    pub flush_age_ms: u32,
    /// Segment files are flushed, and the write-ahead log released, after this many bytes were
    /// written to either. At most a quarter of the write-ahead log.
    pub checkpoint_bytes: u64,
    /// Segment files are flushed after this time, or with batches that wait longer. 1 ..= 600,000.
    pub checkpoint_age_ms: u32,
    /// The number of segment files that stay open. At least 4. During a checkpoint three times as
    /// many may be open.
    pub open_files_max: usize,
    /// The distance between index entries in a log. 1 KiB ..= 1 MiB.
    pub index_interval_bytes: u64,
    /// Segment files that grow faster than this, all together, are written past the page cache. 0
    /// means always.
    pub past_cache_bytes_per_s: u64,
    /// Free disk space that appends leave for pruning, seals and metadata.
    pub reserve_bytes: u64,
}

impl Default for StoreConfig {
    fn default() -> Self {
        Self {
            wal: WalConfig::default(),
            tail_bytes_max: 32 << 20,
            flush_bytes: 8 << 20,
            flush_age_ms: 200,
            checkpoint_bytes: 64 << 20,
            checkpoint_age_ms: 1000,
            open_files_max: 512,
            index_interval_bytes: 16 << 10,
            past_cache_bytes_per_s: 8 << 20,
            reserve_bytes: 1 << 30,
        }
    }
}

/// A setting out of its bounds.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("store setting {key} = {value} {why}")]
pub struct StoreConfigError {
    /// The setting.
    pub key: &'static str,
    pub value: u64,
    /// The bounds.
    pub why: &'static str,
}

impl StoreConfig {
    /// Checks the bounds of all settings.
    ///
    /// # Errors
    /// The first setting that is out of its bounds.
    pub fn check(&self) -> Result<(), StoreConfigError> {
        let Self {
            wal,
            tail_bytes_max,
            flush_bytes,
            flush_age_ms,
            checkpoint_bytes,
            checkpoint_age_ms,
            open_files_max,
            index_interval_bytes,
            past_cache_bytes_per_s: _,
            reserve_bytes: _,
        } = *self;
        let refuse = |key, value, why| Err(StoreConfigError { key, value, why });
        if tail_bytes_max < 64 << 10 {
            return refuse("tail_bytes_max", tail_bytes_max, "must be at least 64 KiB");
        }
        if flush_bytes < 4096 {
            return refuse("flush_bytes", flush_bytes, "must be at least 4 KiB");
        }
        if !(1..=60_000).contains(&flush_age_ms) {
            return refuse("flush_age_ms", u64::from(flush_age_ms), "must be in 1 ..= 60000");
        }
        let ring = wal.file_bytes.saturating_mul(u64::from(wal.files));
        if checkpoint_bytes > ring / 4 {
            let why =
                "must be at most a quarter of the write-ahead log (wal.file_bytes * wal.files)";
            return refuse("checkpoint_bytes", checkpoint_bytes, why);
        }
        if !(1..=600_000).contains(&checkpoint_age_ms) {
            let value = u64::from(checkpoint_age_ms);
            return refuse("checkpoint_age_ms", value, "must be in 1 ..= 600000");
        }
        if open_files_max < 4 {
            return refuse("open_files_max", open_files_max as u64, "must be at least 4");
        }
        if !((1 << 10)..=(1 << 20)).contains(&index_interval_bytes) {
            let why = "must be in 1 KiB ..= 1 MiB";
            return refuse("index_interval_bytes", index_interval_bytes, why);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_defaults_pass_and_what_cannot_work_is_named() {
        assert_eq!(StoreConfig::default().check(), Ok(()));
        let cases: [(&str, StoreConfig); 3] = [
            ("tail_bytes_max", StoreConfig { tail_bytes_max: 1, ..StoreConfig::default() }),
            ("checkpoint_bytes", StoreConfig { checkpoint_bytes: 1 << 40, ..Default::default() }),
            ("open_files_max", StoreConfig { open_files_max: 0, ..StoreConfig::default() }),
        ];
        for (key, config) in cases {
            assert_eq!(config.check().map_err(|error| error.key), Err(key));
        }
    }
}
