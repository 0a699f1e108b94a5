//! The errors and lines of plans.

use std::collections::BTreeMap;

use walrus_admin_api::{ApiError, Code};
use walrus_frontend::Refusal;
use walrus_wire::kafka_protocol::error::ResponseError;

pub(crate) fn refusal(why: impl Into<String>) -> ApiError {
    ApiError::new(Code::Refused, why)
}

pub(crate) fn refused(why: Refusal) -> ApiError {
    let code = match why.code {
        ResponseError::UnknownTopicOrPartition => Code::NotFound,
        ResponseError::RequestTimedOut | ResponseError::UnknownServerError => Code::Unknown,
        _ => Code::Refused,
    };
    ApiError::new(code, why.message)
}

/// The values that differ, as `OF: KEY: OLD -> NEW`.
pub(crate) fn differences(
    of: &str,
    old: &BTreeMap<String, String>,
    new: &BTreeMap<String, String>,
) -> Vec<String> {
    let keys = old.keys().chain(new.keys().filter(|key| !old.contains_key(*key)));
    let lines = keys.filter(|key| old.get(*key) != new.get(*key)).map(|key| {
        let [old, new] = [old, new].map(|set| set.get(key).map_or("not set", String::as_str));
        format!("{of}: {key}: {old} -> {new}")
    });
    lines.collect()
}
