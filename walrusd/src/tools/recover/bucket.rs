//! What a restore from the bucket would keep, to compare a recovery with it.

use std::{pin::pin, time::Duration};

use anyhow::{Result, anyhow};
use tokio::time::timeout;
use walrus_admin_api::bucket::{BucketTask, RestorePlan};
use walrus_broker::bucket::open_uncached;
use walrus_config::Config;
use walrus_operator::bucket::{Task, rehearse};
use walrus_types::ClusterId;

use crate::tools::Progress;

const SHOW_EVERY: Duration = Duration::from_secs(1);

pub(super) async fn restorable(
    config: &Config,
    url: &str,
    cluster: ClusterId,
) -> Result<RestorePlan> {
    let bucket = open_uncached(config, url)?;
    let task = Task::default();
    let mut progress = Progress::new();
    let mut planned = pin!(rehearse(&task, &bucket, cluster));
    loop {
        if let Ok(plan) = timeout(SHOW_EVERY, &mut planned).await {
            return plan.map_err(|failed| anyhow!(failed.0.message));
        }
        let BucketTask { step, done, total, .. } = task.shown();
        progress.sometimes(format_args!(
            "reading the bucket (or use --skip-bucket): {step} {done} of {total}"
        ));
    }
}
