//! Finds segments through the manifests of a chain.

use std::sync::Arc;

use tokio::time::Instant;
use walrus_backup::{
    footer::Damage,
    manifest,
    names::{Object, ObjectName},
};
use walrus_bucket::{Bucket, Part};
use walrus_metadata::{Archived, Chain, SegmentKey};
use walrus_types::{Offset, TopicPartition};

use super::{BucketFailure, ClusterBucket};

/// The manifests that a node keeps, about 2 KiB each.
pub(super) const CACHED_MAX: u64 = 8_192;

/// What a manifest lists.
///
/// # Errors
/// It cannot be read, or is damaged.
pub async fn read_manifest(
    bucket: &Bucket,
    name: ObjectName,
) -> Result<Vec<Archived>, BucketFailure> {
    let bytes = bucket.get(&name.to_string(), Part::Whole).await?;
    manifest::decode(name, &bytes).map_err(BucketFailure::of(&name))
}

impl ClusterBucket {
    /// Unfolds the entry that `pick` names, until that is a segment or none. The result is `None` if
    /// a manifest has not arrived at `until`.
    ///
    /// # Errors
    /// A manifest cannot be read, or is damaged.
    pub(crate) async fn unfolded_until(
        &self,
        id: TopicPartition,
        chain: &Arc<Chain>,
        pick: impl Fn(&Chain) -> Option<SegmentKey>,
        until: Option<Instant>,
    ) -> Result<Option<Arc<Chain>>, BucketFailure> {
        let mut chain = Arc::clone(chain);
        while let Some(key) = pick(&chain)
            && let Some(sealed) = chain.sealed().get(&key).filter(|sealed| sealed.is_folded())
        {
            let object = Object::in_chain(&self.metadata.borrow(), id, &chain, key, sealed);
            let object = object.ok_or(BucketFailure::NoBucket)?;
            let name = object.name;
            let store = self.store()?;
            let read = async move { Ok(read_manifest(&store, name).await?.into()) };
            let wanted = self.manifests.want(name, 0, || Box::pin(read));
            let read = self.manifests.wait(name, wanted, until).await;
            self.note_read(id, object, &read);
            let Some(listed) = read? else {
                return Ok(None);
            };
            let unfolded = Arc::make_mut(&mut chain).unfold(&listed);
            unfolded.ok_or_else(|| BucketFailure::of(&name)(Damage("it lists other segments")))?;
        }
        Ok(Some(chain))
    }

    /// Unfolds the entry that `pick` names, until that is a segment or none.
    ///
    /// # Errors
    /// A manifest cannot be read, or is damaged.
    pub async fn unfolded(
        &self,
        id: TopicPartition,
        chain: &Arc<Chain>,
        pick: impl Fn(&Chain) -> Option<SegmentKey>,
    ) -> Result<Arc<Chain>, BucketFailure> {
        Ok(self.unfolded_until(id, chain, pick, None).await?.expect("it has no time limit"))
    }
}

/// Picks the entry that has an offset.
pub fn entry_at(offset: Offset) -> impl Fn(&Chain) -> Option<SegmentKey> {
    move |chain| Some(chain.segment_at(offset)?.key())
}
