//! Checks that a cluster changes nothing in its bucket after another cluster has taken it over.

use std::collections::BTreeSet;

use walrus_admin_api::bucket::TaskRequest;
use walrus_backup::names::Area;
use walrus_types::ClusterId;

use super::witness::Witness;
use crate::{
    operator::act::sleep_ms,
    outcome::{Failure, Rule},
};

/// The cluster of a scene trusts its claim for a second, and then finishes the uploads it has begun.
const NOTICED_MS: u64 = 5000;
/// In this time such a cluster would upload a tail and a snapshot.
const UPLOADED_MS: u64 = 2000;

/// Ends a cluster of the scene's own, which was never restored. Its folder, which lies below `prefix`,
/// gets the claim that a restore would create, and then the cluster gets reasons to write and delete.
pub(super) async fn close(witness: &mut Witness, prefix: &str) -> Result<(), Failure> {
    let site = witness.site.clone();
    site.settle().await?;
    let known = async || -> Result<ClusterId, String> {
        site.metadata().await?.cluster().ok_or_else(|| "it has none".to_owned())
    };
    let folder = site.until("the cluster has an id", known).await?;
    let bucket = site.run.world.bucket(&site.cluster.bucket_name());
    let claim = format!("{prefix}/{}", Area::Claims.numbered(folder, 2));
    bucket.insert(&claim, ClusterId::default().to_string().into());
    sleep_ms(NOTICED_MS).await;

    let before = BTreeSet::from_iter(bucket.objects());
    // The topic is gone already if health had a warning about it.
    if site.chains_now().await.is_ok() {
        witness.write(0).await?;
        sleep_ms(UPLOADED_MS).await;
        site.delete().await?;
    }
    let purge = TaskRequest::Purge { topic: site.topic.name.clone() };
    let rejection = site.task(&purge).await.err();
    sleep_ms(UPLOADED_MS).await;
    let after = BTreeSet::from_iter(bucket.objects());
    if before != after {
        return Err(Rule::BucketRestores.broken(format!(
            "cluster {} has lost its claim, but has written {:?} and deleted {:?}",
            site.cluster.number,
            Vec::from_iter(after.difference(&before)),
            Vec::from_iter(before.difference(&after)),
        )));
    }
    site.run.count("takeovers of a bucket", 1);
    site.run.count("takeovers of a bucket: rejected purges", rejection.is_some().into());
    site.retire();
    Ok(())
}
