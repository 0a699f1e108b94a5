//! Responses to requests that only administrators of the cluster may send.

use std::collections::BTreeSet;

use walrus_wire::{
    Body,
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

use crate::{access::needs, api::Head, codes::Refusal, net::replies::Reply};

/// The response to a request that needs a permission on the cluster and no other, if the client
/// lacks it.
pub(super) fn check(head: &Head, body: &Body) -> Option<Reply> {
    if !needs(head.api).is_only_cluster() {
        return None;
    }
    response(head, body, &head.access.cluster().err()?)
}

/// The response that rejects such a request as a whole. `None` if its handler does that.
pub(super) fn response(head: &Head, body: &Body, refusal: &Refusal) -> Option<Reply> {
    let code = refusal.code.code();
    let words = refusal.words();
    Some(match body {
        Body::DescribeAcls(_) => head.ready(
            &DescribeAclsResponse::default().with_error_code(code).with_error_message(words),
        ),
        Body::CreateAcls(request) => {
            let result =
                AclCreationResult::default().with_error_code(code).with_error_message(words);
            let results = vec![result; request.creations.len()];
            head.ready(&CreateAclsResponse::default().with_results(results))
        }
        Body::DeleteAcls(request) => {
            let result =
                DeleteAclsFilterResult::default().with_error_code(code).with_error_message(words);
            let results = vec![result; request.filters.len()];
            head.ready(&DeleteAclsResponse::default().with_filter_results(results))
        }
        Body::DescribeLogDirs(_) => {
            head.ready(&DescribeLogDirsResponse::default().with_error_code(code))
        }
        Body::ElectLeaders(_) => head.ready(&ElectLeadersResponse::default().with_error_code(code)),
        Body::AlterPartitionReassignments(_) => {
            let response = AlterPartitionReassignmentsResponse::default().with_error_code(code);
            head.ready(&response.with_error_message(words))
        }
        Body::ListPartitionReassignments(_) => {
            let response = ListPartitionReassignmentsResponse::default().with_error_code(code);
            head.ready(&response.with_error_message(words))
        }
        Body::DescribeClientQuotas(_) => {
            let response = DescribeClientQuotasResponse::default().with_error_code(code);
            head.ready(&response.with_error_message(words).with_entries(None))
        }
        Body::DescribeUserScramCredentials(_) => {
            let response = DescribeUserScramCredentialsResponse::default().with_error_code(code);
            head.ready(&response.with_error_message(words))
        }
        Body::AlterUserScramCredentials(request) => {
            head.ready(&no_user_changed(request, code, words.as_ref()))
        }
        Body::DescribeQuorum(_) => {
            let response = DescribeQuorumResponse::default().with_error_code(code);
            head.ready(&response.with_error_message(words))
        }
        Body::UpdateFeatures(_) => head.ready(
            &UpdateFeaturesResponse::default().with_error_code(code).with_error_message(words),
        ),
        Body::UnregisterBroker(_) => head.ready(
            &UnregisterBrokerResponse::default().with_error_code(code).with_error_message(words),
        ),
        Body::ListConfigResources(_) => {
            head.ready(&ListConfigResourcesResponse::default().with_error_code(code))
        }
        // Their handlers repeat the error for each entry, or reject every request in one place.
        Body::WriteTxnMarkers(_)
        | Body::AlterClientQuotas(_)
        | Body::AlterReplicaLogDirs(_)
        | Body::AddRaftVoter(_)
        | Body::RemoveRaftVoter(_)
        | Body::UnregisterController(_)
        | Body::InitializeShareGroupState(_)
        | Body::ReadShareGroupState(_)
        | Body::WriteShareGroupState(_)
        | Body::DeleteShareGroupState(_)
        | Body::ReadShareGroupStateSummary(_) => return None,
        // An API without a row here is still refused.
        _ => Reply::Close,
    })
}

fn no_user_changed(
    request: &AlterUserScramCredentialsRequest,
    code: i16,
    words: Option<&StrBytes>,
) -> AlterUserScramCredentialsResponse {
    let deleted = request.deletions.iter().map(|deletion| &deletion.name);
    let set = request.upsertions.iter().map(|upsertion| &upsertion.name);
    let users: BTreeSet<&StrBytes> = deleted.chain(set).collect();
    let results = users.into_iter().map(|user| {
        AlterUserScramCredentialsResult::default()
            .with_user(user.clone())
            .with_error_code(code)
            .with_error_message(words.cloned())
    });
    AlterUserScramCredentialsResponse::default().with_results(results.collect())
}
