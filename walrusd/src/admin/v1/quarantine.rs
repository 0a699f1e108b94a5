//! The quarantines of the nodes.

use axum::http::Uri;
use walrus_admin_api::{
    ApiError, Code,
    quarantine::{BatchPlace, DiscardRequest, Discarded, QuarantineBatches, QuarantineList},
};
use walrus_operator::quarantine;
use walrus_types::Offset;

use super::answer::{Answer, Live, Reply, Sent, node_id, parameter, parameters};

pub(super) async fn list(Live(operator): Live, uri: Uri) -> Answer<QuarantineList> {
    let given = parameters(&uri, &["node", "after"])?;
    let node = given.get("node").map(|node| node_id(node)).transpose()?;
    if node.is_none() && given.contains_key("after") {
        return Err(bad_request("after needs the node whose page it continues").into());
    }
    Ok(Reply(quarantine::list(&operator.broker, node, given.get("after").cloned()).await?))
}

pub(super) async fn batches(Live(operator): Live, uri: Uri) -> Answer<QuarantineBatches> {
    let given = parameters(&uri, &["node", "entry", "position", "offset"])?;
    let (Some(node), Some(entry)) = (given.get("node"), given.get("entry")) else {
        return Err(bad_request("give the parameters node and entry").into());
    };
    let from = match (parameter(&given, "position")?, parameter(&given, "offset")?) {
        (Some(position), Some(offset)) => Some(BatchPlace { position, offset: Offset(offset) }),
        (None, None) => None,
        _ => return Err(bad_request("give both position and offset, or neither").into()),
    };
    Ok(Reply(quarantine::read(&operator.broker, node_id(node)?, entry.clone(), from).await?))
}

pub(super) async fn discard(
    Live(operator): Live,
    Sent(request): Sent<DiscardRequest>,
) -> Answer<Discarded> {
    Ok(Reply(quarantine::discard(&operator.broker, request).await?))
}

fn bad_request(why: &str) -> ApiError {
    ApiError::new(Code::BadRequest, why)
}
