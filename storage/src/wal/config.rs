//! The settings of a WAL.

use super::WalOpenError;

/// The settings of a WAL. [`WalConfig::check`] checks their bounds.
///
/// `file_bytes` and `files` apply when the WAL is created; an existing WAL keeps its sizes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WalConfig {
    /// The size of one file. A multiple of 4 KiB, 32 KiB ..= 1 GiB.
    pub file_bytes: u64,
    /// The number of files. 2 ..= 1000.
    pub files: u32,
    /// The greatest size of a group, unless it has a single larger entry. 4 KiB ..= 64 MiB.
    pub group_bytes_max: usize,
    /// The most groups that are written at once. 1 ..= 16. A fast disk gets two at most.
    pub groups_in_flight: usize,
    /// The bytes that may wait for a group. At the limit appends return
    /// [`AppendRefused::Full`](super::AppendRefused::Full).
    pub queue_bytes_max: usize,
    /// The idle time after which a mark is written: a group that confirms that the last one is
    /// durable.
    pub idle_mark_ms: u32,
}

impl Default for WalConfig {
    /// 512 MiB, for a node's records.
    fn default() -> Self {
        Self {
            file_bytes: 32 << 20,
            files: 16,
            group_bytes_max: 1 << 20,
            groups_in_flight: 8,
            queue_bytes_max: 64 << 20,
            idle_mark_ms: 50,
        }
    }
}

impl WalConfig {
    /// 16 MiB, for the Raft log.
    #[must_use]
    pub fn small() -> Self {
        Self {
            file_bytes: 4 << 20,
            files: 4,
            group_bytes_max: 256 << 10,
            groups_in_flight: 2,
            queue_bytes_max: 8 << 20,
            idle_mark_ms: 50,
        }
    }

    /// Checks the bounds of all settings.
    ///
    /// # Errors
    /// [`WalOpenError::Config`] with the first setting out of its bounds.
    pub fn check(&self) -> Result<(), WalOpenError> {
        let Self {
            file_bytes,
            files,
            group_bytes_max,
            groups_in_flight,
            queue_bytes_max: _,
            idle_mark_ms: _,
        } = *self;
        let refuse = |key, value, why| Err(WalOpenError::Config { key, value, why });
        if !file_bytes.is_multiple_of(4096) || !((32 << 10)..=(1 << 30)).contains(&file_bytes) {
            return refuse(
                "file_bytes",
                file_bytes,
                "must be a multiple of 4 KiB in 32 KiB ..= 1 GiB",
            );
        }
        if !(2..=1000).contains(&files) {
            return refuse("files", u64::from(files), "must be in 2 ..= 1000");
        }
        if !(4096..=(64 << 20)).contains(&group_bytes_max) {
            let value = group_bytes_max as u64;
            return refuse("group_bytes_max", value, "must be in 4 KiB ..= 64 MiB");
        }
        if !(1..=16).contains(&groups_in_flight) {
            return refuse("groups_in_flight", groups_in_flight as u64, "must be in 1 ..= 16");
        }
        Ok(())
    }
}
