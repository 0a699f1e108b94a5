//! Links to other clusters.

use axum::http::Uri;
use walrus_admin_api::link::{LinkList, LinkPlan, LinkRequest};
use walrus_operator::links::{requests, status};

use super::answer::{Answer, Live, Reply, Sent, parameters};

/// A thousand topics with the longest names.
const REQUEST_BYTES_MAX: usize = 512 << 10;

pub(super) async fn list(Live(operator): Live, uri: Uri) -> Answer<LinkList> {
    parameters(&uri, &[])?;
    Ok(Reply(status::list(&operator).await?))
}

pub(super) async fn change(
    Live(operator): Live,
    Sent(request): Sent<LinkRequest, REQUEST_BYTES_MAX>,
) -> Answer<LinkPlan> {
    Ok(Reply(requests::change(&operator, &request).await?))
}
