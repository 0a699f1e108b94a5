//! I6: the successor begins at the end of the sealed segment, which is the end of the committed
//! batches.

use walrus_types::Offset;

use super::Truth;

impl Truth {
    pub(super) fn check_no_gap(&self, end: Offset) {
        must!(
            self.visible_end() == end,
            "I6: the successor does not begin at the end of the committed batches"
        );
    }
}
