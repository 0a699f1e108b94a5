//! Requests for changes of the cluster, and the responses.

use walrus_admin_api::{
    ApiError, Code,
    operation::Operation,
    plan::{Plan, Wanted},
    playbook::PlaybookRun,
};
use walrus_types::{OperationId, PlanId};

/// A request to the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeRequest {
    /// Make a plan.
    Plan(Wanted),
    /// Carry out a plan.
    Run {
        plan: PlanId,
        /// The name that the user typed, if the plan requires it.
        confirm: Option<String>,
    },
    Cancel(OperationId),
    /// Stop a playbook run.
    Stop(u64),
}

impl ChangeRequest {
    /// The response to report if no node could be reached.
    #[must_use]
    pub const fn failed(&self, why: ApiError) -> ChangeResponse {
        match self {
            Self::Plan(_) => ChangeResponse::Planned(Err(why)),
            Self::Run { .. } | Self::Cancel(_) => ChangeResponse::Begun(Err(why)),
            Self::Stop(_) => ChangeResponse::Stopped(Err(why)),
        }
    }
}

/// The response to a [`ChangeRequest`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeResponse {
    Planned(Result<Box<Plan>, ApiError>),
    /// The operation that was started or cancelled.
    Begun(Result<Box<Operation>, ApiError>),
    Stopped(Result<Box<PlaybookRun>, ApiError>),
}

/// The error for a request without a response.
#[must_use]
pub fn unreachable(why: String) -> ApiError {
    ApiError::new(Code::Unavailable, why)
        .hint("the outcome is unknown: check the operations screen (0)")
}
