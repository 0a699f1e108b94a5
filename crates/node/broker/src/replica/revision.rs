//! Stores a compacted segment that the leader of its partition sends, piece by piece.
//!
//! It is not in the chain yet. It gets there when all its replicas have reported the same length
//! and checksum. If that never happens, the next run of the compaction deletes it.

use std::sync::Arc;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use walrus_metadata::Digest;
use walrus_replication::ProducerTable;
use walrus_types::{Offset, SegmentId, StorageId};

use super::{
    Pace, Replicas,
    jobs::blocking,
    repair::{NewCopy, Whole, read_back},
};
use crate::peer::PeerError;

/// A part of a compacted segment. Its bytes follow.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Piece {
    pub segment: SegmentId,
    /// The disk that should get it.
    pub storage: StorageId,
    /// The end of the whole segment.
    pub end: Offset,
    /// Set on the last piece, whose bytes are the producer state: what the segment has to be.
    pub whole: Option<(u64, Digest)>,
}

impl Replicas {
    /// Stores the next batches of a compacted segment, or seals and verifies it. Returns when that
    /// is durable.
    pub async fn store_piece(
        self: &Arc<Self>,
        piece: Piece,
        bytes: Bytes,
    ) -> Result<(), PeerError> {
        let Piece { segment: id, storage, end, whole } = piece;
        self.check_storage(storage)?;
        // Before the metadata is read: if the segment is deleted afterwards, nothing more is written.
        let segment = self.store.segment(id);
        let run = self.chain(id.partition).map(|chain| chain.compaction_run());
        if id.revision == 0 || run.is_none_or(|run| run > id.revision) {
            return Err(PeerError::failed("this run of the compaction is over"));
        }
        segment.mark_as_compaction();
        let loaded = Arc::clone(&segment);
        blocking(move || loaded.load()).await?.map_err(PeerError::failed)?;
        let Some((length, digest)) = whole else {
            let stored = self.store_batches(&NewCopy(&segment), &bytes, end).await;
            Pace::new(u64::MAX).passed(&segment, bytes.len()).await;
            return stored.map_err(|why| why.with_source(self.me.node));
        };
        let table = ProducerTable::decode(&bytes).map_err(PeerError::failed)?;
        self.close(&segment, end, Some(table)).await?;
        let _read_back_turn = self.jobs.read_back_turn().await;
        let _turn = self.jobs.turn().await;
        blocking(move || read_back(&segment, end, length, Some(digest))).await?.map(|_: Whole| ())
    }
}
