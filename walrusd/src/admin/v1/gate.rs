//! The stop gate.

use axum::Extension;
use walrus_admin_api::gate::{GateAction, GateAnswer, GateRequest};
use walrus_metadata::security::Role;
use walrus_operator::gate;

use super::answer::{Answer, Live, Reply, Sent};
use crate::admin::caller::Who;

pub(super) async fn request(
    Live(operator): Live,
    Extension(who): Extension<Who>,
    Sent(request): Sent<GateRequest>,
) -> Answer<GateAnswer> {
    if request.action == GateAction::Release {
        who.need(Role::Admin)?;
    }
    Ok(Reply(gate::request(&operator, request).await?))
}
