//! Topics with their sizes and rates. The node that receives the request asks the others.

use axum::{
    extract::{Path, rejection::PathRejection},
    http::Uri,
};
use walrus_admin_api::topic::{TOPICS_PAGE_MAX, TopicList, TopicStatus};
use walrus_operator::topics::{self, Depth};

use super::{
    answer::{Answer, Live, Reply, named, parameter, parameters},
    partitions::topic_of,
};

/// Responds with one page of the topics.
pub(super) async fn list(Live(operator): Live, uri: Uri) -> Answer<TopicList> {
    let given = parameters(&uri, &["after", "limit"])?;
    let limit = parameter(&given, "limit")?.unwrap_or(TOPICS_PAGE_MAX).clamp(1, TOPICS_PAGE_MAX);
    let after = given.get("after").map(String::as_str);
    Ok(Reply(topics::list(&operator, after, limit, Depth::Sums).await))
}

/// Responds with the status of the topic that the path names.
pub(super) async fn one(
    Live(operator): Live,
    name: Result<Path<String>, PathRejection>,
    uri: Uri,
) -> Answer<TopicStatus> {
    parameters(&uri, &[])?;
    let metadata = operator.broker.metadata();
    let name = named(name)?;
    let topic = topic_of(&metadata, &name)?;
    Ok(Reply(topics::one(&operator, topic).await))
}
