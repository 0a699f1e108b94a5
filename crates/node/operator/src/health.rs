//! The verdict of this node, from its metadata and what all nodes say of themselves.

use std::{sync::Arc, time::Duration};

use walrus_admin_api::{ApiError, Code, health::ClusterHealth};
use walrus_broker::ask::ANSWER_MAX;
use walrus_host::spawn_blocking;

use crate::{Operator, node_stats::others, views::snapshot::Look};

/// Waits until each node has responded or failed to.
///
/// # Errors
/// The node is stopping.
pub async fn now(operator: &Arc<Operator>) -> Result<ClusterHealth, ApiError> {
    Ok(look(operator, ANSWER_MAX + others::PATIENCE).await?.health)
}

/// The cluster, with the stats of the nodes that respond within `patience`.
pub(crate) async fn look(operator: &Arc<Operator>, patience: Duration) -> Result<Look, ApiError> {
    others::gather(operator, patience).await;
    let operator = Arc::clone(operator);
    let look = spawn_blocking(move || Look::take(&operator, operator.broker.metadata())).await;
    look.map_err(|why| ApiError::new(Code::Stopping, why.to_string()))
}
