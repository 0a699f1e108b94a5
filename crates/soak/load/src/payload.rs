//! Generates record values: text-like bytes that compress about as well as logs.
//!
//! A pool of bytes is generated once from a seed. Each value is another part of it, so that neither
//! compression nor caches see the same value twice in a row.

use std::sync::Arc;

use walrus_types::chance::Chance;

/// The size of the pool without the last value.
const POOL_BYTES: usize = 1 << 20;

/// A generator of values of one size. Clones share the pool.
#[derive(Debug, Clone)]
pub struct Payloads {
    pool: Arc<[u8]>,
    record_bytes: usize,
    at: usize,
}

impl Payloads {
    /// The same seed gives the same values in the same order.
    pub fn new(record_bytes: usize, seed: u64) -> Self {
        let mut random = Chance::seeded(seed);
        let pool_bytes = POOL_BYTES + record_bytes;
        let mut pool = Vec::with_capacity(pool_bytes + 16);
        while pool.len() < pool_bytes {
            // 16 hexadecimal digits have 8 bytes of information, so they compress to half at best.
            pool.extend_from_slice(format!("{:016x}", random.draw()).as_bytes());
        }
        pool.truncate(pool_bytes);
        Self { pool: pool.into(), record_bytes, at: 0 }
    }

    /// The next record's value.
    pub fn next_value(&mut self) -> &[u8] {
        let start = self.at;
        // An odd stride uses every start before it repeats one.
        self.at = (start + 1031) % POOL_BYTES;
        &self.pool[start..start + self.record_bytes]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_have_the_configured_size_and_follow_the_seed() {
        for size in [0, 1, 100, 1024, 3_000_000] {
            let mut a = Payloads::new(size, 7);
            let mut b = Payloads::new(size, 7);
            let mut c = Payloads::new(size, 8);
            let first = a.next_value().to_vec();
            assert_eq!(first.len(), size);
            assert_eq!(first, b.next_value());
            assert!(size < 16 || first != a.next_value(), "two records in a row are equal");
            assert!(size < 16 || first != c.next_value(), "the seed does nothing");
        }
    }
}
