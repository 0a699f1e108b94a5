//! Requests for features that Walrus does not have, or has in another form.
//!
//! ApiVersions lists them, because clients guess the version of Kafka from that list. Each gets
//! Kafka's permission check, and then the error of a Kafka that lacks the feature. No such error is
//! retriable. Where the response has no field for the reason, the ledger of rejections has it.

pub(super) mod share_state;
pub(super) mod tokens;

use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        AddRaftVoterResponse, RemoveRaftVoterResponse,
        StreamsGroupTopologyDescriptionUpdateRequest,
        StreamsGroupTopologyDescriptionUpdateResponse, UnregisterControllerResponse,
    },
};

use crate::{api::Head, codes::Refusal, net::replies::Reply};

/// The denial, if there is one, or else `UNSUPPORTED_VERSION` with this reason.
fn unsupported(permitted: Result<(), Refusal>, why: &str) -> Refusal {
    permitted.err().unwrap_or_else(|| Refusal::new(ResponseError::UnsupportedVersion, why))
}

/// Responds as a Kafka whose voters are fixed.
pub(super) fn add_voter(head: &Head) -> Reply {
    let why = "Walrus chooses the voters of its metadata quorum itself: start the new node with \
               --join, and see walrusctl raft voters";
    let refusal = unsupported(head.access.cluster(), why);
    let response = AddRaftVoterResponse::default().with_error_code(refusal.code.code());
    head.ready(&response.with_error_message(refusal.words()))
}

/// Responds as a Kafka whose voters are fixed.
pub(super) fn remove_voter(head: &Head) -> Reply {
    let why = "Walrus chooses the voters of its metadata quorum itself: see walrusctl raft voters, and \
               walrusctl node remove";
    let refusal = unsupported(head.access.cluster(), why);
    let response = RemoveRaftVoterResponse::default().with_error_code(refusal.code.code());
    head.ready(&response.with_error_message(refusal.words()))
}

/// Responds as a Kafka with the `metadata.version` that Walrus shows, which is older than this
/// request.
pub(super) fn unregister_controller(head: &Head) -> Reply {
    let why = "Walrus has no separate controllers, because every node has both roles: use \
               walrusctl node remove";
    let refusal = unsupported(head.access.cluster(), why);
    let response = UnregisterControllerResponse::default().with_error_code(refusal.code.code());
    head.ready(&response.with_error_message(refusal.words()))
}

/// Responds as a Kafka without a plugin for these descriptions, which is Kafka's default.
pub(super) fn describe_topology(
    head: &Head,
    request: &StreamsGroupTopologyDescriptionUpdateRequest,
) -> Reply {
    let why = "Walrus does not store topology descriptions, and never asks for one: the group \
               works without it";
    let refusal = unsupported(head.access.group(&request.group_id), why);
    let response = StreamsGroupTopologyDescriptionUpdateResponse::default()
        .with_error_code(refusal.code.code());
    head.ready(&response.with_error_message(refusal.words()))
}
