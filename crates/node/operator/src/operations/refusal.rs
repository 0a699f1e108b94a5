//! Turns errors of the metadata and its quorum into errors for operators.

use walrus_admin_api::{ApiError, Code};
use walrus_metadata::OperationRefusal;
use walrus_raft::{MembershipError, ProposeError};

/// A command that was not applied, or whose outcome is unknown.
pub fn not_proposed(why: &ProposeError) -> ApiError {
    let (code, hint) = match why {
        ProposeError::Unknown => (Code::Unknown, "check whether it was done, then try again"),
        ProposeError::NotLeader { .. } | ProposeError::Full => {
            (Code::Unavailable, "try again; see walrusctl raft status")
        }
        ProposeError::TooLarge { .. } => (Code::Internal, "make a smaller change"),
        ProposeError::NotFinalised { .. } => {
            (Code::OlderNodes, "finish the upgrade first: walrusctl cluster features")
        }
        ProposeError::Stopped(_) => (Code::Stopping, "use another node"),
    };
    ApiError::new(code, why.to_string()).hint(hint)
}

/// A change of the quorum's members that was not made, or whose outcome is unknown.
pub fn membership_unchanged(why: &MembershipError) -> ApiError {
    let code = match why {
        MembershipError::NotLeader | MembershipError::UnderWay => Code::Unavailable,
        MembershipError::Refused(_) => Code::Quorum,
        MembershipError::Unknown(_) => Code::Unknown,
    };
    ApiError::new(code, why.to_string()).hint("check walrusctl raft status, then try again")
}

/// A reply that does not belong to the command.
pub fn unexpected(reply: &impl std::fmt::Debug) -> ApiError {
    ApiError::new(Code::Internal, format!("the metadata returned an unexpected reply: {reply:?}"))
}

/// A task that collected data panicked or was aborted.
pub fn broken_off(why: &tokio::task::JoinError) -> ApiError {
    ApiError::new(Code::Internal, format!("the response could not be created: {why}"))
}

/// An operation that was not started or ended.
pub fn not_begun(refused: &OperationRefusal) -> ApiError {
    let (code, hint) = match refused {
        OperationRefusal::NotLost => (Code::Changed, "make a new plan with --dry-run".to_owned()),
        OperationRefusal::Unknown { .. } => (Code::NotFound, "walrusctl op list".to_owned()),
        OperationRefusal::Ended { id } => (Code::Ended, format!("walrusctl op get {id}")),
        OperationRefusal::Busy { id } => {
            (Code::Busy, format!("walrusctl op wait {id}, or walrusctl op cancel {id}"))
        }
        OperationRefusal::TooMany { .. } => {
            (Code::Busy, "wait until an operation has ended: walrusctl op list".to_owned())
        }
        OperationRefusal::Targets { .. } => (Code::BadRequest, "name fewer partitions".to_owned()),
        OperationRefusal::TooLong { .. } => (Code::BadRequest, "use a shorter text".to_owned()),
        OperationRefusal::OtherStorage | OperationRefusal::Node(_) => {
            (Code::Changed, "check the node again: walrusctl node list".to_owned())
        }
    };
    ApiError::new(code, refused.to_string()).hint(hint)
}
