//! Whether a batch that a mirror has forwarded to its source may be acknowledged.
//!
//! The source's response is not enough: it may lose the batch, and give its offsets to another one.

use walrus_types::{Offset, batch::BatchHeader};

/// A forwarded batch that the source has acknowledged.
#[derive(Debug, Clone, Copy)]
pub struct ForwardedBatch {
    /// The header as the producer sent it.
    pub header: BatchHeader,
    /// The base offset in the response of the source.
    pub base: Offset,
    /// The high watermark of the mirror before the batch was sent.
    pub high_watermark_before: Offset,
}

impl ForwardedBatch {
    /// The offset after its last record.
    pub fn end(&self) -> Offset {
        self.base.plus(self.header.record_count.unsigned_abs().into())
    }

    /// Whether `stored` begins with this batch. The bytes are not compared, because the source may
    /// have compressed the batch in another way, or set its time.
    pub fn is_first_of(&self, stored: &[u8]) -> bool {
        let Ok(stored) = BatchHeader::parse(stored) else { return false };
        let sent = &self.header;
        stored.base_offset == self.base
            && stored.producer() == sent.producer()
            && stored.base_sequence == sent.base_sequence
            && stored.record_count == sent.record_count
            && (stored.is_log_append_time() || stored.base_timestamp == sent.base_timestamp)
    }

    /// Whether the source may have compacted the batch before the link read it. That takes a batch
    /// which the source can recognise as repeated, at offsets which the mirror had already passed.
    ///
    /// In a topic without compaction, a batch that neither cluster has is lost.
    pub fn may_be_compacted(&self, is_topic_compacted: bool) -> bool {
        is_topic_compacted
            && self.header.producer_id.is_some()
            && self.end() <= self.high_watermark_before
    }

    /// Whether the source shows something else in place of the batch. A batch that
    /// [may be compacted](Self::may_be_compacted) then counts as copied although the mirror does not
    /// have it, because its producer would otherwise repeat it for ever.
    ///
    /// `at_source` is what the source has at the base offset after its response. A source that
    /// returns offsets which the mirror already had has either recognised a repeated batch, or has
    /// lost records and stored the batch again. In the second case the batch is still there.
    pub fn is_gone_from(&self, at_source: &[u8]) -> bool {
        BatchHeader::parse(at_source).is_ok() && !self.is_first_of(at_source)
    }
}
