//! Nodes with the replicas that they have.

use axum::http::Uri;
use walrus_admin_api::node::NodeList;
use walrus_operator::{operations::Look, views::nodes};

use super::answer::{Answer, Live, Reply, parameters};

pub(super) async fn list(Live(operator): Live, uri: Uri) -> Answer<NodeList> {
    parameters(&uri, &[])?;
    let Look { metadata, census, .. } = Look::take(&operator).await?;
    let items = nodes::all(&operator, &metadata, &census);
    Ok(Reply(NodeList { metadata_version: metadata.applied(), items }))
}
