//! Consumer groups with their lag. The node that receives the request asks the coordinators.

use axum::{
    extract::{Path, rejection::PathRejection},
    http::Uri,
};
use std::sync::Arc;
use walrus_admin_api::{
    ApiError, Code,
    group::{GROUPS_PAGE_MAX, GroupList, GroupStatus},
    queue::Redelivery,
};
use walrus_operator::lag::{self, NoStatus};

use super::answer::{Answer, Live, Reply, Sent, parameter, parameters};

pub(super) async fn list(Live(operator): Live, uri: Uri) -> Answer<GroupList> {
    let given = parameters(&uri, &["after", "limit"])?;
    let limit = parameter(&given, "limit")?.unwrap_or(GROUPS_PAGE_MAX).clamp(1, GROUPS_PAGE_MAX);
    let after = given.get("after").map(String::as_str);
    Ok(Reply(lag::list(&operator, after, limit).await))
}

pub(super) async fn one(
    Live(operator): Live,
    name: Result<Path<String>, PathRejection>,
    uri: Uri,
) -> Answer<GroupStatus> {
    let Path(name) = name.map_err(|why| ApiError::new(Code::BadRequest, why.body_text()))?;
    parameters(&uri, &[])?;
    let found = lag::group(&operator, &name).await.map_err(|why| match why {
        NoStatus::NoSuchGroup => {
            ApiError::new(Code::NotFound, format!("there is no group {name:?}"))
                .hint("walrusctl group list")
        }
        NoStatus::Unavailable(why) => {
            ApiError::new(Code::Unavailable, why).hint("try again in a moment")
        }
    })?;
    Ok(Reply(found))
}

pub(super) async fn redeliver(
    Live(operator): Live,
    name: Result<Path<String>, PathRejection>,
    Sent(what): Sent<Redelivery>,
) -> Answer<Redelivery> {
    let Reply(status) = one(Live(Arc::clone(&operator)), name, Uri::default()).await?;
    Ok(Reply(lag::redeliver(&operator, &status, &what).await?))
}
