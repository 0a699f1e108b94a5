//! Responses to requests that only administrators of the cluster may send.

use std::collections::BTreeSet;

use walrus_frontend::{api::Head, codes::Refusal, net::replies::Reply};
use walrus_wire::{
    ToolBody,
    kafka_protocol::{
        messages::{
            AlterPartitionReassignmentsResponse, AlterUserScramCredentialsRequest,
            AlterUserScramCredentialsResponse, CreateAclsResponse, DeleteAclsResponse,
            DescribeAclsResponse, DescribeClientQuotasResponse, DescribeLogDirsResponse,
            DescribeQuorumResponse, DescribeUserScramCredentialsResponse, ElectLeadersResponse,
            ListConfigResourcesResponse, ListPartitionReassignmentsResponse,
            UnregisterBrokerResponse, UpdateFeaturesResponse,
            alter_user_scram_credentials_response::AlterUserScramCredentialsResult,
            create_acls_response::AclCreationResult, delete_acls_response::DeleteAclsFilterResult,
        },
        protocol::StrBytes,
    },
};

/// The response to `body` with this error. `None` if the request has its own rights, for each topic
/// or transactional id, or repeats the error for each partition.
pub(super) fn respond(head: &Head, body: &ToolBody, refusal: &Refusal) -> Option<Reply> {
    let (code, words) = (refusal.code.code(), refusal.words());
    Some(match body {
        ToolBody::DescribeAcls(_) => head.ready(
            &DescribeAclsResponse::default().with_error_code(code).with_error_message(words),
        ),
        ToolBody::CreateAcls(request) => {
            let one = AclCreationResult::default().with_error_code(code).with_error_message(words);
            let results = vec![one; request.creations.len()];
            head.ready(&CreateAclsResponse::default().with_results(results))
        }
        ToolBody::DeleteAcls(request) => {
            let one =
                DeleteAclsFilterResult::default().with_error_code(code).with_error_message(words);
            let results = vec![one; request.filters.len()];
            head.ready(&DeleteAclsResponse::default().with_filter_results(results))
        }
        ToolBody::DescribeLogDirs(_) => {
            head.ready(&DescribeLogDirsResponse::default().with_error_code(code))
        }
        ToolBody::ElectLeaders(_) => {
            head.ready(&ElectLeadersResponse::default().with_error_code(code))
        }
        ToolBody::AlterPartitionReassignments(_) => {
            let response = AlterPartitionReassignmentsResponse::default().with_error_code(code);
            head.ready(&response.with_error_message(words))
        }
        ToolBody::ListPartitionReassignments(_) => {
            let response = ListPartitionReassignmentsResponse::default().with_error_code(code);
            head.ready(&response.with_error_message(words))
        }
        ToolBody::DescribeClientQuotas(_) => {
            let response = DescribeClientQuotasResponse::default().with_error_code(code);
            head.ready(&response.with_error_message(words).with_entries(None))
        }
        ToolBody::DescribeUserScramCredentials(_) => {
            let response = DescribeUserScramCredentialsResponse::default().with_error_code(code);
            head.ready(&response.with_error_message(words))
        }
        ToolBody::AlterUserScramCredentials(request) => {
            head.ready(&no_user_changed(request, code, words.as_ref()))
        }
        ToolBody::DescribeQuorum(_) => {
            let response = DescribeQuorumResponse::default().with_error_code(code);
            head.ready(&response.with_error_message(words))
        }
        ToolBody::UpdateFeatures(_) => head.ready(
            &UpdateFeaturesResponse::default().with_error_code(code).with_error_message(words),
        ),
        ToolBody::UnregisterBroker(_) => head.ready(
            &UnregisterBrokerResponse::default().with_error_code(code).with_error_message(words),
        ),
        ToolBody::ListConfigResources(_) => {
            head.ready(&ListConfigResourcesResponse::default().with_error_code(code))
        }
        ToolBody::DescribeProducers(_)
        | ToolBody::DescribeTransactions(_)
        | ToolBody::ListTransactions(_)
        | ToolBody::WriteTxnMarkers(_)
        | ToolBody::AlterClientQuotas(_)
        | ToolBody::GetTelemetrySubscriptions(_)
        | ToolBody::PushTelemetry(_)
        | ToolBody::DescribeTopicPartitions(_) => return None,
    })
}

fn no_user_changed(
    request: &AlterUserScramCredentialsRequest,
    code: i16,
    words: Option<&StrBytes>,
) -> AlterUserScramCredentialsResponse {
    let deleted = request.deletions.iter().map(|one| &one.name);
    let set = request.upsertions.iter().map(|one| &one.name);
    let users: BTreeSet<&StrBytes> = deleted.chain(set).collect();
    let results = users.into_iter().map(|user| {
        AlterUserScramCredentialsResult::default()
            .with_user(user.clone())
            .with_error_code(code)
            .with_error_message(words.cloned())
    });
    AlterUserScramCredentialsResponse::default().with_results(results.collect())
}
