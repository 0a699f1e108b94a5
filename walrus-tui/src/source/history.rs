//! The samples that a node has kept: of the hour around the time of `--at`, and of the last minutes.

use std::{ops::RangeInclusive, time::Duration};

use walrus_admin_api::{Endpoint, snapshot::Snapshot};
use walrus_admin_client::Client;
use walrus_recording::format::Reader;
use walrus_types::{TimestampMs, time::Utc};

use super::{Update, live::Cluster};

/// The recording reaches this far to each side of the time.
const AROUND_MS: i64 = 1_800_000;
/// A node whose last sample before the time is older was not running then.
const GAP_MS: i64 = 30_000;
/// The messages for the charts. A node keeps 90 of their ten minutes.
const EARLIER_MAX: usize = 200;

/// The recording of the first node that ran at that time.
///
/// # Errors
/// None has a sample of it; the text has the reason of each.
pub fn around(cluster: Cluster, at: TimestampMs) -> Result<Vec<u8>, String> {
    if cluster.observing.is_some() {
        return Err("only a Walrus cluster keeps a history; --record makes one of a Kafka cluster"
            .to_owned());
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|why| why.to_string())?.block_on(async {
        let client = Client::new(cluster.endpoints, Duration::from_secs(15))
            .with_credentials(cluster.credentials)
            .with_registered()
            .await;
        let mut reasons = vec![format!("no node has a sample of {}", Utc::from(at))];
        for node in client.endpoints() {
            match of_node(&client, node, at).await {
                Ok(recording) => return Ok(recording),
                Err(why) => reasons.push(why),
            }
        }
        Err(reasons.join("\n  "))
    })
}

/// The recording of one node, or why it has none of that time.
async fn of_node(client: &Client, node: &Endpoint, at: TimestampMs) -> Result<Vec<u8>, String> {
    let plus = |ms: i64| TimestampMs(at.0.saturating_add(ms));
    let span = plus(-AROUND_MS)..=plus(AROUND_MS);
    let recording = client.history(node, span).await.map_err(|why| why.to_string())?;
    let just_before = plus(-GAP_MS)..=at;
    if recording.samples.iter().any(|sample| just_before.contains(sample)) {
        return Ok(recording.bytes);
    }
    Err(match recording.samples.iter().min_by_key(|sample| sample.0.abs_diff(at.0)) {
        Some(nearest) => format!("{node}: the nearest is of {}", Utc::from(*nearest)),
        None => format!("{node}: none near it; a node keeps a day, within history.bytes-max"),
    })
}

/// What a node has kept of a span, for the charts; `None` if it has nothing to give.
pub(super) async fn earlier(
    client: Client,
    node: Endpoint,
    span: RangeInclusive<TimestampMs>,
) -> Option<Update> {
    let recording = client.history(&node, span.clone()).await.ok()?;
    // Decoding takes long in a large cluster, and the present must not wait for it.
    let decoded = tokio::task::spawn_blocking(move || figures(&recording.bytes, &span)).await;
    decoded
        .ok()
        .filter(|updates| !updates.is_empty())
        .map(|updates| Update::Earlier(updates.into()))
}

/// The messages of a recording that charts are made of. A damaged record ends them.
fn figures(recording: &[u8], span: &RangeInclusive<TimestampMs>) -> Vec<Update> {
    let Ok(mut reader) = Reader::new(recording) else { return Vec::new() };
    let mut known = None;
    let mut updates = Vec::new();
    while let Ok(Some(record)) = reader.next_record()
        && let Ok(update) = record.told(&mut known)
        && updates.len() < EARLIER_MAX
    {
        match update {
            _ if !record.wall.is_some_and(|at| span.contains(&at)) => {}
            Update::Snapshot(whole) => {
                let nodes =
                    Snapshot { topics: Vec::new(), health: None, ..Snapshot::clone(&whole) };
                updates.push(Update::Snapshot(nodes.into()));
            }
            Update::Topics(_) | Update::Groups(_) | Update::Clients(_) => updates.push(update),
            _ => {}
        }
    }
    updates
}
