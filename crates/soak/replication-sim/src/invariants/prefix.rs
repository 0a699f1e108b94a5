//! I2: the log of each replica is a prefix of what the leader wrote.

use walrus_types::batch::BatchHeader;

use super::Truth;

impl Truth {
    /// A follower stores a batch after the last one that it has. Its log refuses gaps.
    pub(crate) fn stored(&self, batch: &BatchHeader) {
        let written = self.written.get(&(batch.epoch, batch.base_offset));
        must!(
            written == Some(batch),
            "I2: a follower stored a batch that the leader did not write"
        );
    }
}
