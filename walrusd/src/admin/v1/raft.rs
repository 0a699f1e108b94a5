//! The metadata quorum as this node sees it.

use axum::http::Uri;
use walrus_admin_api::raft::RaftStatus;
use walrus_operator::views::raft;

use super::answer::{Answer, Live, Reply, parameters};

pub(super) async fn status(Live(operator): Live, uri: Uri) -> Answer<RaftStatus> {
    parameters(&uri, &[])?;
    Ok(Reply(raft::group(&operator)))
}
