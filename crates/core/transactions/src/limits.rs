//! Limits of a coordinator, which has one partition of `__transaction_state`.

/// Transactional ids of one coordinator. A new one then replaces those that were unused longest.
pub const IDS_MAX: usize = 100_000;

/// Ids that are deleted together to make room, so that few requests have to search for them.
pub(crate) const EVICTED_MAX: usize = 256;

/// The greatest length of a transactional id.
pub const ID_BYTES_MAX: usize = 4_096;

/// Partitions of one transaction. Each of its records lists them all.
pub const PARTITIONS_MAX: usize = 20_000;

/// Appends of one coordinator that are not committed yet. After that requests are refused.
pub const IN_FLIGHT_MAX: usize = 4_096;

/// Partitions for which a coordinator remembers the outcomes of a transactional id. Each takes about
/// 35 bytes in every record of the id.
pub const REMEMBERED_PARTITIONS_MAX: usize = 128;
