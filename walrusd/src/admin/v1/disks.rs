//! The disks of the nodes.

use axum::http::Uri;
use walrus_admin_api::disk::{DiskChanged, DiskList, DiskRequest};
use walrus_operator::disks;

use super::answer::{Answer, Live, Reply, Sent, parameters};

pub(super) async fn list(Live(operator): Live, uri: Uri) -> Answer<DiskList> {
    parameters(&uri, &[])?;
    Ok(Reply(disks::list(&operator).await))
}

pub(super) async fn change(
    Live(operator): Live,
    Sent(request): Sent<DiskRequest>,
) -> Answer<DiskChanged> {
    Ok(Reply(disks::change(&operator, request).await?))
}
