//! The errors of plans.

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
