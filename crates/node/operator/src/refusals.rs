//! The errors of plans.

use walrus_admin_api::{ApiError, Code};
use walrus_frontend::Refusal;
use walrus_wire::kafka_protocol::error::ResponseError;

/// Rejects a request for a reason of the plan itself.
pub(crate) fn refusal(why: impl Into<String>) -> ApiError {
    ApiError::new(Code::Refused, why)
}

/// Turns an error of the Kafka protocol into one of the admin API.
pub(crate) fn refused(why: Refusal) -> ApiError {
    let code = match why.code {
        ResponseError::UnknownTopicOrPartition => Code::NotFound,
        ResponseError::RequestTimedOut | ResponseError::UnknownServerError => Code::Unknown,
        _ => Code::Refused,
    };
    ApiError::new(code, why.message)
}
