//! Passes over batches without records, which stand at the end of compacted segments. Several
//! clients request the same offset for ever when a response has only such a batch. It is sent only
//! if nothing follows it: then clients need it to reach the end of the partition.

use bytes::Bytes;
use walrus_storage::segment::Chunk;
use walrus_types::batch;

/// Removes the batches without records. The chunk may be empty afterwards.
pub(super) fn keep_records(chunk: &mut Chunk) {
    let mut kept: Vec<Bytes> = Vec::new();
    for piece in &chunk.bytes {
        let (mut from, mut at) = (0, 0);
        for (header, _) in batch::batches(piece).flatten() {
            if header.record_count == 0 {
                kept.push(piece.slice(from..at));
                from = at + header.batch_bytes;
            }
            at += header.batch_bytes;
        }
        kept.push(piece.slice(from..));
    }
    kept.retain(|piece| !piece.is_empty());
    chunk.total = kept.iter().map(Bytes::len).sum();
    chunk.bytes = kept;
}
