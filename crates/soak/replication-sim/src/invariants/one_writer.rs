//! I1: only one node, in one broker epoch, ever writes to a segment. So each offset of a segment is
//! written once.

use walrus_types::batch::BatchHeader;

use super::Truth;

impl Truth {
    pub(crate) fn wrote(&mut self, batch: BatchHeader) {
        let before = self.written.insert((batch.epoch, batch.base_offset), batch);
        must!(before.is_none(), "I1: an offset was written twice");
    }
}
