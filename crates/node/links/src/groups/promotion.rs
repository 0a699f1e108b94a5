//! Compares all groups at once for a promotion, because the source may be shut down before the next
//! round.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use walrus_broker::ask;

use super::round::copy_all;
use crate::{source::Halt, state::Links};

/// How long a node compares its groups. The rounds take over those that are left.
const COMPARE_MAX: Duration = Duration::from_secs(3);
/// How long a node has to respond.
const RESPONSE_MAX: Duration = Duration::from_secs(4);

/// Asks a node to compare the groups of a link that it coordinates.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CompareGroups {
    link: String,
    /// The node applies this version of the metadata first, so that it knows of a promotion.
    version: u64,
}

/// Has every coordinator compare its groups. Returns why some may not have been compared.
pub async fn compare_everywhere(links: &Links, link: &str) -> Result<(), String> {
    let broker = &links.broker;
    let request = CompareGroups { link: link.to_owned(), version: broker.metadata().applied() };
    // A node of release 0.3 sends an empty reply, so the request needs no feature level.
    let asked = ask::others(broker, request.clone(), RESPONSE_MAX);
    let (here, others) = tokio::join!(compare_here(links, &request), asked);
    here?;
    if let Some(missing) = others.missing.first() {
        return Err(format!("{}: {}", missing.node, missing.why));
    }
    others.received.into_iter().collect()
}

/// The error names this node.
pub(crate) async fn compare_here(links: &Links, request: &CompareGroups) -> Result<(), String> {
    let node = links.broker.identity.node;
    match timeout(COMPARE_MAX, Box::pin(compare(links, request))).await {
        Ok(compared) => compared.map_err(|why| format!("{node}: {why}")),
        Err(_elapsed) => Err(format!("{node} has not finished in {} s", COMPARE_MAX.as_secs())),
    }
}

async fn compare(links: &Links, request: &CompareGroups) -> Result<(), Halt> {
    let mut views = links.broker.raft.watch();
    if views.wait_for(|metadata| metadata.applied() >= request.version).await.is_err() {
        return Err(Halt::Other("the node is stopping".into()));
    }
    let source = links.source(&links.broker.metadata(), &request.link);
    let Some(source) = source.filter(|source| !source.settings.is_paused) else {
        return Err(Halt::Other("the link is paused or deleted".into()));
    };
    copy_all(links, &source).await
}
