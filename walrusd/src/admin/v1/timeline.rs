//! What has happened: timelines, client instances, the way of records, and traces.

use std::collections::BTreeMap;

use axum::{Extension, extract::ConnectInfo, http::Uri};
use walrus_admin_api::{
    ApiError, Code,
    follow::{FollowRequest, Followed},
    instance::InstanceList,
    timeline::{LINES_MAX, Timeline},
    trace::{TracePage, TraceRequest},
};
use walrus_metadata::security::{Operation, ResourceType};
use walrus_operator::timeline::{self, When};
use walrus_timeline::Window;
use walrus_types::TimestampMs;

use super::answer::{Answer, Live, Reply, Sent, parameter, parameters};
use crate::admin::caller::{Caller, Who};

/// This is enough for the most connections of a trace.
const REQUEST_BYTES_MAX: usize = 128 << 10;

fn time(given: &BTreeMap<&str, String>, name: &str) -> Result<Option<TimestampMs>, ApiError> {
    Ok(parameter(given, name)?.map(TimestampMs))
}

fn window(given: &BTreeMap<&str, String>) -> Result<Window, ApiError> {
    let since = time(given, "since_ms")?.unwrap_or(Window::ALWAYS.since);
    let until = time(given, "until_ms")?.unwrap_or(Window::ALWAYS.until);
    if until < since {
        return Err(ApiError::new(Code::BadRequest, "the end of the time is before its beginning"));
    }
    Ok(Window { since, until })
}

/// The time that `why` is asked about.
pub(super) fn when(given: &BTreeMap<&str, String>) -> Result<When, ApiError> {
    match (time(given, "since_ms")?, time(given, "at_ms")?) {
        (None, None) => Ok(When::Now),
        (Some(since), None) => Ok(When::Since(since)),
        (None, Some(at)) => Ok(When::At(at)),
        (Some(_), Some(_)) => {
            Err(ApiError::new(Code::BadRequest, "give since_ms or at_ms, not both"))
        }
    }
}

pub(super) async fn lines(Live(operator): Live, uri: Uri) -> Answer<Timeline> {
    let mut given = parameters(&uri, &["name", "kind", "since_ms", "until_ms", "limit"])?;
    let kind = parameter(&given, "kind")?;
    let limit = parameter(&given, "limit")?.unwrap_or(LINES_MAX).clamp(1, LINES_MAX);
    let window = window(&given)?;
    Ok(Reply(timeline::timeline(&operator, kind, given.remove("name"), window, limit).await?))
}

pub(super) async fn instances(Live(operator): Live, uri: Uri) -> Answer<InstanceList> {
    let mut given = parameters(&uri, &["name", "since_ms", "until_ms"])?;
    let window = window(&given)?;
    Ok(Reply(timeline::instances(&operator, given.remove("name"), window).await?))
}

/// The ACLs decide, as they do at the client port. An administrator could change them anyway.
pub(super) async fn follow(
    Live(operator): Live,
    Extension(who): Extension<Who>,
    ConnectInfo(caller): ConnectInfo<Caller>,
    Sent(request): Sent<FollowRequest, REQUEST_BYTES_MAX>,
) -> Answer<Followed> {
    let access = operator.frontend.authorizer.access(
        operator.broker.metadata().security(),
        &who.identity,
        caller.address.ip(),
        None,
        operator.broker.clock,
    );
    let may = |operation, kind, name: &str| who.is_admin() || access.may(operation, kind, name);
    if !may(Operation::Read, ResourceType::Topic, &request.topic) {
        let why = format!(
            "{} has no permission to read topic {:?}",
            who.identity.author(),
            request.topic
        );
        let hint = "an administrator can give it: walrusctl acl allow USER read topic:TOPIC";
        return Err(ApiError::new(Code::NoRight, why).hint(hint).into());
    }
    let may_describe = |group: &str| may(Operation::Describe, ResourceType::Group, group);
    Ok(Reply(timeline::follow(&operator, request, may_describe).await?))
}

pub(super) async fn trace(
    Live(operator): Live,
    Sent(request): Sent<TraceRequest, REQUEST_BYTES_MAX>,
) -> Answer<TracePage> {
    Ok(Reply(walrus_operator::trace::poll(&operator, request).await?))
}
