//! `--at`: the samples that a node has kept of the hour around a time.

use std::time::Duration;

use walrus_admin_client::Client;
use walrus_types::{TimestampMs, time::Utc};

use super::live::Cluster;

const AROUND_MS: i64 = 1_800_000;
/// A node whose last sample before the time is older was not running then.
const GAP_MS: i64 = 30_000;

/// The recording of the first node that ran at that time.
///
/// # Errors
/// None has a sample of it; the text has the reason of each.
pub fn around(cluster: Cluster, at: TimestampMs) -> Result<Vec<u8>, String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|why| why.to_string())?.block_on(async {
        let client = Client::new(cluster.endpoints, Duration::from_secs(15))
            .with_credentials(cluster.credentials)
            .with_registered()
            .await;
        let before = |ms: i64| TimestampMs(at.0.saturating_sub(ms));
        let mut reasons = vec![format!("no node has a sample of {}", Utc::from(at))];
        for node in client.endpoints() {
            reasons.push(
                match client.history(node, before(AROUND_MS)..=before(-AROUND_MS)).await {
                    Ok(it)
                        if it
                            .samples
                            .iter()
                            .any(|sample| (before(GAP_MS)..=at).contains(sample)) =>
                    {
                        return Ok(it.bytes);
                    }
                    Ok(it) => {
                        match it.samples.iter().min_by_key(|sample| sample.0.abs_diff(at.0)) {
                            Some(nearest) => {
                                format!("{node}: the nearest is of {}", Utc::from(*nearest))
                            }
                            None => format!(
                                "{node}: none near it; a node keeps a day, within history.bytes-max"
                            ),
                        }
                    }
                    Err(why) => why.to_string(),
                },
            );
        }
        Err(reasons.join("\n  "))
    })
}
