//! What operators have configured, edits of it, and the impact of an outage.

use axum::http::Uri;
use walrus_admin_api::{
    ApiError, Code,
    definition::{Definition, SettingList},
    edit::{EditPlan, EditRequest, Edited},
    impact::NodeImpact,
};
use walrus_host::spawn_blocking;
use walrus_operator::{definition, edits, impact, operations::refusal::broken_off};

use super::answer::{Answer, Live, Reply, Sent, node_id, parameter, parameters};

/// About 100,000 edits.
const EDITS_BYTES_MAX: usize = 16 << 20;

pub(super) async fn definition(Live(operator): Live, uri: Uri) -> Answer<Definition> {
    parameters(&uri, &[])?;
    let metadata = operator.current_metadata().await?;
    Ok(Reply(
        spawn_blocking(move || definition::of(&metadata)).await.map_err(|why| broken_off(&why))?,
    ))
}

pub(super) async fn settings(Live(operator): Live, uri: Uri) -> Answer<SettingList> {
    parameters(&uri, &[])?;
    Ok(Reply(definition::settings(&operator).await))
}

pub(super) async fn plan(
    Live(operator): Live,
    Sent(request): Sent<EditRequest, EDITS_BYTES_MAX>,
) -> Answer<EditPlan> {
    Ok(Reply(edits::plan(&operator, request.edits).await?))
}

pub(super) async fn carry_out(
    Live(operator): Live,
    Sent(request): Sent<EditRequest, EDITS_BYTES_MAX>,
) -> Answer<Edited> {
    Ok(Reply(edits::carry_out(&operator, request.edits).await?))
}

pub(super) async fn impact(Live(operator): Live, uri: Uri) -> Answer<NodeImpact> {
    let given = parameters(&uri, &["nodes", "accept_unreplicated"])?;
    let nodes = given
        .get("nodes")
        .ok_or_else(|| ApiError::new(Code::BadRequest, "name the nodes, as in ?nodes=1,2"))?;
    let nodes = nodes.split(',').map(node_id).collect::<Result<_, _>>()?;
    let accepts = parameter::<u8>(&given, "accept_unreplicated")?.is_some_and(|flag| flag > 0);
    Ok(Reply(impact::of(&operator, nodes, accepts).await?))
}
