//! Claims say which cluster may write and delete in a folder of the bucket: the one with the highest
//! number. A restore creates the next one, so a cluster that comes back afterwards harms nothing.

use walrus_backup::{
    footer::Damage,
    names::{Area, last_part},
};
use walrus_bucket::{Bucket, Listed, Part};
use walrus_types::{ClusterId, TimestampMs};

use super::BucketFailure;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Claim {
    pub number: u64,
    pub owner: ClusterId,
    pub at: TimestampMs,
}

fn owner_in(name: &str, bytes: &[u8]) -> Result<ClusterId, BucketFailure> {
    let owner = str::from_utf8(bytes).ok().and_then(ClusterId::parse);
    owner.ok_or_else(|| BucketFailure::of(&name)(Damage("it has no cluster id")))
}

/// The claim that counts.
///
/// # Errors
/// It cannot be read.
pub async fn highest(bucket: &Bucket, folder: ClusterId) -> Result<Option<Claim>, BucketFailure> {
    let Some((number, last)) = last_object(bucket, folder).await? else { return Ok(None) };
    let owner = owner_in(&last.name, &bucket.get(&last.name, Part::Whole).await?)?;
    Ok(Some(Claim { number, owner, at: last.at }))
}

async fn last_object(
    bucket: &Bucket,
    folder: ClusterId,
) -> Result<Option<(u64, Listed)>, BucketFailure> {
    let all = bucket.list(&Area::Claims.of(folder)).await?;
    let numbered =
        all.into_iter().filter_map(|object| Some((last_part(&object.name).parse().ok()?, object)));
    Ok(numbered.max_by_key(|(number, _)| *number))
}

/// The claim of `me`, if it still counts.
///
/// # Errors
/// Another cluster has a higher one, or it cannot be read.
pub async fn check(
    bucket: &Bucket,
    folder: ClusterId,
    me: ClusterId,
) -> Result<Claim, BucketFailure> {
    match highest(bucket, folder).await? {
        Some(claim) if claim.owner == me => Ok(claim),
        Some(claim) => Err(BucketFailure::TakenOver(claim.owner)),
        None => Err(BucketFailure::NoClaim),
    }
}

/// Creates the next claim for `me`, unless it has the highest one. Returns its number.
///
/// # Errors
/// Another cluster was quicker, or the store failed.
pub async fn take(bucket: &Bucket, folder: ClusterId, me: ClusterId) -> Result<u64, BucketFailure> {
    let number = match highest(bucket, folder).await {
        Ok(Some(claim)) if claim.owner == me => return Ok(claim.number),
        Ok(Some(claim)) => claim.number.saturating_add(1),
        Ok(None) => 1,
        // Whoever has made that claim, a higher one replaces it.
        Err(BucketFailure::Damaged { .. }) => {
            last_object(bucket, folder).await?.map_or(1, |(number, _)| number.saturating_add(1))
        }
        Err(why) => return Err(why),
    };
    create(bucket, folder, me, number).await
}

pub(crate) async fn create(
    bucket: &Bucket,
    folder: ClusterId,
    me: ClusterId,
    number: u64,
) -> Result<u64, BucketFailure> {
    let name = Area::Claims.numbered(folder, number);
    let owner = owner_in(&name, &bucket.create(&name, me.to_string().into()).await?)?;
    if owner == me { Ok(number) } else { Err(BucketFailure::TakenOver(owner)) }
}
