//! Reads batches from the tails in the bucket, for a segment that was not uploaded whole yet.
//!
//! No index says which tail has which segment, so the footers of all tails are read. They are
//! remembered, because a disk that has lost one file has often lost many.

use std::{collections::BTreeMap, ops::Range};

use bytes::Bytes;
use futures::{StreamExt as _, stream};
use tokio::{sync::Mutex, time::Instant};
use walrus_backup::{names::Area, object, tail::Piece};
use walrus_bucket::{Bucket, BucketError, Listed, Part};
use walrus_types::{ClusterId, Offset, SegmentId, batch::BatchHeader, planted};

use super::Replicas;
use crate::{TRANSACTIONS_TOPIC, backup::contents, bucket::BucketFailure, peer::PeerError};

/// The footers with further pieces are read again for each segment.
const REMEMBERED_PIECES_MAX: usize = 250_000;
const FOOTERS_AT_ONCE: usize = 16;

/// What is known of the tails in the bucket.
#[derive(Debug, Default)]
pub(super) struct Tails(Mutex<Listing>);

#[derive(Debug, Default)]
struct Listing {
    /// When the request for `tails` was sent.
    listed_at: Option<Instant>,
    tails: Vec<Listed>,
    /// The pieces of each tail, sorted by segment.
    footers: BTreeMap<String, Vec<Piece>>,
}

impl Replicas {
    /// The batches at the start of `offsets`, if a tail has them. They end before the next gap,
    /// because what was given up does not come back.
    ///
    /// # Errors
    /// The bucket does not say what it has.
    pub async fn batches_in_tails(
        &self,
        id: SegmentId,
        mut offsets: Range<Offset>,
    ) -> Result<Option<Bytes>, PeerError> {
        let metadata = self.state();
        let (Some(bucket), Some(cluster), Some(chain)) =
            (self.bucket.get(), metadata.cluster(), metadata.partition(id.partition))
        else {
            return Ok(None);
        };
        for gap in chain.gaps_of(id.into()).iter().filter(|gap| gap.to > offsets.start) {
            offsets.end = offsets.end.min(gap.from);
        }
        if offsets.is_empty() || !self.may_have_tails(id) {
            return Ok(None);
        }
        let read = async {
            let store = bucket.store()?;
            for (name, piece) in self.tails.pieces_of(&store, cluster, id).await? {
                if piece.continues(offsets.start)
                    && let Some(batches) = read_piece(&store, &name, piece, offsets.clone()).await?
                {
                    return Ok(Some(batches));
                }
            }
            Ok(None)
        };
        let read: Result<_, BucketFailure> = Box::pin(read).await;
        read.map_err(|why| PeerError::NotReady(format!("the bucket cannot be read: {why}")))
    }

    pub(super) fn may_have_tails(&self, id: SegmentId) -> bool {
        let metadata = self.state();
        let is_backed_up = metadata.bucket().is_some() && !metadata.is_read_only();
        let topic = metadata.topic(id.partition.topic);
        is_backed_up
            && id.revision == 0
            && topic.is_some_and(|topic| *topic.name != *TRANSACTIONS_TOPIC)
            && !planted::is("lost-without-bucket")
    }
}

impl Tails {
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
            .map(|tail| async move { (contents::pieces(bucket, &tail).await, tail.name) });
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
