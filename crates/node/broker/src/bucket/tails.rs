//! Reads batches from the tails in the bucket, for a segment that was not uploaded whole yet.
//!
//! No index says which tail has which segment, so the footers of all tails are read. They are
//! remembered, because a disk that has lost one file has often lost many.

use std::{collections::BTreeMap, ops::Range};

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use tokio::{sync::Mutex, time::Instant};
use walrus_backup::{
    footer::{self, Damage},
    names::Area,
    object,
    tail::Piece,
};
use walrus_bucket::{Bucket, BucketError, Listed, Part};
use walrus_types::{ClusterId, Offset, SegmentId, batch::BatchHeader};

use super::{BucketFailure, read_end};

/// The footers with further pieces are read again for each segment.
const REMEMBERED_PIECES_MAX: usize = 250_000;
const FOOTERS_AT_ONCE: usize = 16;

/// What is known of the tails in the bucket.
#[derive(Debug, Default)]
pub(crate) struct Tails(Mutex<Listing>);

#[derive(Debug, Default)]
struct Listing {
    /// When the request for `tails` was sent.
    listed_at: Option<Instant>,
    tails: Vec<Listed>,
    /// The pieces of each tail, sorted by segment.
    footers: BTreeMap<String, Vec<Piece>>,
}

impl Tails {
    /// The batches at the start of `offsets`, if a tail has them.
    pub(crate) async fn read(
        &self,
        bucket: &Bucket,
        cluster: ClusterId,
        id: SegmentId,
        offsets: Range<Offset>,
    ) -> Result<Option<Bytes>, BucketFailure> {
        for (name, piece) in self.pieces_of(bucket, cluster, id).await? {
            if piece.continues(offsets.start)
                && let Some(batches) = read_piece(bucket, &name, piece, offsets.clone()).await?
            {
                return Ok(Some(batches));
            }
        }
        Ok(None)
    }

    /// The pieces of a segment, each with the name of its tail.
    async fn pieces_of(
        &self,
        bucket: &Bucket,
        cluster: ClusterId,
        id: SegmentId,
    ) -> Result<Vec<(String, Piece)>, BucketFailure> {
        let asked_at = Instant::now();
        let listing = &mut *self.0.lock().await;
        // Callers that have waited together share one list.
        if listing.listed_at.is_none_or(|listed_at| listed_at <= asked_at) {
            listing.list(bucket, cluster).await?;
        }
        let mut found = Vec::new();
        for (name, pieces) in &listing.footers {
            found.extend(piece_of(pieces, id).map(|piece| (name.clone(), piece)));
        }
        let mut remembered: usize = listing.footers.values().map(Vec::len).sum();
        let mut unread = listing.tails.clone();
        unread.retain(|tail| !listing.footers.contains_key(&tail.name));
        let reads = stream::iter(unread)
            .map(|tail| async move { (pieces(bucket, &tail).await, tail.name) });
        let mut reads = reads.buffered(FOOTERS_AT_ONCE);
        while let Some((read, name)) = reads.next().await {
            let mut pieces = match read {
                Ok(pieces) => pieces,
                Err(why) if is_gone(&why) => continue,
                Err(why) => return Err(why),
            };
            pieces.sort_by_key(|piece| piece.segment);
            found.extend(piece_of(&pieces, id).map(|piece| (name.clone(), piece)));
            if remembered + pieces.len() <= REMEMBERED_PIECES_MAX {
                remembered += pieces.len();
                listing.footers.insert(name, pieces);
            }
        }
        Ok(found)
    }
}

impl Listing {
    async fn list(&mut self, bucket: &Bucket, cluster: ClusterId) -> Result<(), BucketFailure> {
        let began = Instant::now();
        self.tails = bucket.list(&Area::Tails.of(cluster)).await?;
        self.listed_at = Some(began);
        let mut before = std::mem::take(&mut self.footers);
        self.footers.extend(self.tails.iter().filter_map(|tail| before.remove_entry(&tail.name)));
        Ok(())
    }
}

/// The pieces of a tail.
///
/// # Errors
/// The store has failed, or the tail is damaged.
pub async fn pieces(bucket: &Bucket, tail: &Listed) -> Result<Vec<Piece>, BucketFailure> {
    let end = read_end(bucket, &tail.name, tail.bytes).await?;
    let pieces: Vec<Piece> = footer::decode(&end).map_err(BucketFailure::of(&tail.name))?;
    let fits = |piece: &Piece| piece.position.saturating_add(piece.bytes) <= tail.bytes;
    let all_fit = pieces.iter().all(fits);
    all_fit
        .then_some(pieces)
        .ok_or_else(|| BucketFailure::of(&tail.name)(Damage("it is too short")))
}

/// A tail has at most one piece of a segment.
fn piece_of(sorted: &[Piece], id: SegmentId) -> Option<Piece> {
    let index = sorted.binary_search_by_key(&id, |piece| piece.segment).ok()?;
    Some(sorted[index])
}

/// The intact batches of a piece at the start of `offsets`, if it has any.
async fn read_piece(
    bucket: &Bucket,
    name: &str,
    piece: Piece,
    offsets: Range<Offset>,
) -> Result<Option<Bytes>, BucketFailure> {
    let part = Part::Range(piece.position..piece.position + piece.bytes);
    let bytes = match bucket.get(name, part).await.map_err(BucketFailure::from) {
        Ok(bytes) => bytes,
        Err(why) if is_gone(&why) => return Ok(None),
        Err(why) => return Err(why),
    };
    let wanted = offsets.start..offsets.end.min(piece.to);
    let selected = object::select(&bytes, piece.from, piece.segment.epoch, wanted, usize::MAX);
    let Ok((taken, end)) = selected else { return Ok(None) };
    let batches = bytes.slice(taken);
    let begins = BatchHeader::parse(&batches).is_ok_and(|first| first.base_offset == offsets.start);
    Ok((begins && end <= offsets.end).then_some(batches))
}

/// A tail that may not be read now still has its records, so a rejected request is not their loss.
const fn is_gone(why: &BucketFailure) -> bool {
    matches!(why, BucketFailure::Store(BucketError::NotFound(_)) | BucketFailure::Damaged { .. })
}
