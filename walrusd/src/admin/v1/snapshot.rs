//! Snapshots of the whole cluster, for consoles.

use axum::{http::Uri, response::Response};
use walrus_admin_api::snapshot::NodeStats;
use walrus_host::spawn_blocking;
use walrus_operator::{
    node_stats,
    node_stats::of_self,
    operations::refusal::broken_off,
    views::snapshot::{self, Look},
};

use super::answer::{Answer, Live, Refused, Reply, json, parameter, parameters};

pub(super) async fn vitals(Live(operator): Live, uri: Uri) -> Answer<NodeStats> {
    parameters(&uri, &[])?;
    let look = spawn_blocking(move || of_self(&operator)).await;
    Ok(Reply(look.map_err(|why| broken_off(&why))?))
}

pub(super) async fn snapshot(Live(operator): Live, uri: Uri) -> Result<Response, Refused> {
    let given = parameters(&uri, &["since"])?;
    let known: Option<u64> = parameter(&given, "since")?;
    node_stats::others::gather(&operator, node_stats::others::PATIENCE).await;
    let look = spawn_blocking(move || {
        let look = Look::take(&operator, operator.broker.metadata());
        let known = known.and_then(|version| look.known(&operator, version));
        operator.events.views.sent(&look.metadata);
        snapshot::json(&look.snapshot(&operator, known.as_ref()))
    });
    Ok(json(look.await.map_err(|why| broken_off(&why))?))
}
