//! Where each response has its errors.
//!
//! A handler cannot send a response that is not in this table, so no error bypasses the ledger.
//! Fetch has an encoder of its own, and reports its errors in `api/fetch/`.

use walrus_admin_api::rejection::ResourceKind;
use walrus_wire::{kafka_protocol::messages, share, streams};

use super::reporter::Errors;

// The values of `resource_type` in the responses about configs.
const TOPIC_CONFIG: i8 = 2;
const GROUP_CONFIG: i8 = 32;

/// The body of a response of the Kafka protocol.
pub trait Response {
    /// Passes each of its error codes to `errors`.
    fn report(&self, errors: &mut Errors<'_>);
}

/// For responses that have nothing but one error code.
macro_rules! one_code {
    ($($response:ty),+ $(,)?) => {$(
        impl Response for $response {
            fn report(&self, errors: &mut Errors<'_>) {
                errors.of_request(self.error_code, None);
            }
        }
    )+};
}

one_code!(
    messages::AddOffsetsToTxnResponse,
    messages::ApiVersionsResponse,
    messages::EndTxnResponse,
    messages::GetTelemetrySubscriptionsResponse,
    messages::HeartbeatResponse,
    messages::InitProducerIdResponse,
    messages::JoinGroupResponse,
    messages::ListConfigResourcesResponse,
    messages::ListGroupsResponse,
    messages::ListTransactionsResponse,
    messages::PushTelemetryResponse,
    messages::SaslHandshakeResponse,
    messages::SyncGroupResponse,
);

/// For responses that have one error code with a message.
macro_rules! one_message {
    ($($response:ty),+ $(,)?) => {$(
        impl Response for $response {
            fn report(&self, errors: &mut Errors<'_>) {
                errors.of_request(self.error_code, self.error_message.as_deref());
            }
        }
    )+};
}

one_message!(
    messages::AddRaftVoterResponse,
    messages::ConsumerGroupHeartbeatResponse,
    messages::DescribeAclsResponse,
    messages::DescribeClientQuotasResponse,
    messages::DescribeClusterResponse,
    messages::ListPartitionReassignmentsResponse,
    messages::RemoveRaftVoterResponse,
    messages::SaslAuthenticateResponse,
    messages::ShareGroupHeartbeatResponse,
    messages::StreamsGroupTopologyDescriptionUpdateResponse,
    messages::UnregisterBrokerResponse,
    messages::UnregisterControllerResponse,
    streams::HeartbeatResponse,
);

/// For responses that have an error code for each partition.
macro_rules! each_partition {
    ($($response:ty),+ $(,)?) => {$(
        impl Response for $response {
            fn report(&self, errors: &mut Errors<'_>) {
                for topic in &self.topics {
                    for partition in &topic.partitions {
                        errors.of_topic(&topic.name, partition.error_code, None);
                    }
                }
            }
        }
    )+};
}

each_partition!(messages::DeleteRecordsResponse, messages::ListOffsetsResponse);

/// For responses that have an error code with a message for each group.
macro_rules! each_group {
    ($($response:ty: $name:ident),+ $(,)?) => {$(
        impl Response for $response {
            fn report(&self, errors: &mut Errors<'_>) {
                for group in &self.groups {
                    let message = group.error_message.as_deref();
                    errors.of(ResourceKind::Group, &group.$name, group.error_code, message);
                }
            }
        }
    )+};
}

each_group!(
    messages::ConsumerGroupDescribeResponse: group_id,
    messages::DescribeGroupsResponse: group_id,
    messages::ShareGroupDescribeResponse: group_id,
    streams::DescribeResponse: group,
);

/// For responses that have an error code with a message for each resource with configs.
macro_rules! each_config {
    ($($response:ty: $results:ident),+ $(,)?) => {$(
        impl Response for $response {
            fn report(&self, errors: &mut Errors<'_>) {
                for result in &self.$results {
                    let name = &result.resource_name;
                    let code = result.error_code;
                    let message = result.error_message.as_deref();
                    match result.resource_type {
                        TOPIC_CONFIG => errors.of_topic(name, code, message),
                        GROUP_CONFIG => errors.of(ResourceKind::Group, name, code, message),
                        _ => errors.of_request(code, message),
                    }
                }
            }
        }
    )+};
}

each_config!(
    messages::AlterConfigsResponse: responses,
    messages::DescribeConfigsResponse: results,
    messages::IncrementalAlterConfigsResponse: responses,
);

/// For responses that have an error code with a message for each entry of the request.
macro_rules! each_result {
    ($($response:ty: $results:ident),+ $(,)?) => {$(
        impl Response for $response {
            fn report(&self, errors: &mut Errors<'_>) {
                for result in &self.$results {
                    errors.of_request(result.error_code, result.error_message.as_deref());
                }
            }
        }
    )+};
}

each_result!(
    messages::AlterClientQuotasResponse: entries,
    messages::CreateAclsResponse: results,
    messages::DeleteAclsResponse: filter_results,
);

impl Response for messages::ProduceResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        for topic in &self.responses {
            for partition in &topic.partition_responses {
                errors.of_topic_or_id(
                    &topic.name,
                    topic.topic_id,
                    partition.error_code,
                    partition.error_message.as_deref(),
                );
            }
        }
    }
}

impl Response for messages::MetadataResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, None);
        for topic in &self.topics {
            let name = topic.name.as_ref().map_or("", |name| name);
            errors.of_topic_or_id(name, topic.topic_id, topic.error_code, None);
            for partition in &topic.partitions {
                errors.of_topic(name, partition.error_code, None);
            }
        }
    }
}

impl Response for messages::DescribeTopicPartitionsResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        for topic in &self.topics {
            let name = topic.name.as_ref().map_or("", |name| name);
            errors.of_topic_or_id(name, topic.topic_id, topic.error_code, None);
            for partition in &topic.partitions {
                errors.of_topic(name, partition.error_code, None);
            }
        }
    }
}

impl Response for messages::OffsetForLeaderEpochResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        for topic in &self.topics {
            for partition in &topic.partitions {
                errors.of_topic(&topic.topic, partition.error_code, None);
            }
        }
    }
}

impl Response for messages::FindCoordinatorResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, self.error_message.as_deref());
        for found in &self.coordinators {
            errors.of_key(&found.key, found.error_code, found.error_message.as_deref());
        }
    }
}

impl Response for messages::OffsetCommitResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        for topic in &self.topics {
            for partition in &topic.partitions {
                errors.of_topic_or_id(&topic.name, topic.topic_id, partition.error_code, None);
            }
        }
    }
}

impl Response for messages::OffsetFetchResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, None);
        for topic in &self.topics {
            for partition in &topic.partitions {
                errors.of_topic(&topic.name, partition.error_code, None);
            }
        }
        for group in &self.groups {
            errors.about_group(&group.group_id);
            errors.of_request(group.error_code, None);
            for topic in &group.topics {
                for partition in &topic.partitions {
                    errors.of_topic_or_id(&topic.name, topic.topic_id, partition.error_code, None);
                }
            }
        }
    }
}

impl Response for messages::OffsetDeleteResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, None);
        for topic in &self.topics {
            for partition in &topic.partitions {
                errors.of_topic(&topic.name, partition.error_code, None);
            }
        }
    }
}

impl Response for messages::LeaveGroupResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, None);
        for member in &self.members {
            errors.of_request(member.error_code, None);
        }
    }
}

impl Response for messages::DeleteGroupsResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        for group in &self.results {
            let message = group.error_message.as_deref();
            errors.of(ResourceKind::Group, &group.group_id, group.error_code, message);
        }
    }
}

impl Response for messages::TxnOffsetCommitResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        for topic in &self.topics {
            for partition in &topic.partitions {
                errors.of_topic_or_id(&topic.name, topic.topic_id, partition.error_code, None);
            }
        }
    }
}

impl Response for share::ShareFetchResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, self.error_message.as_deref());
        for topic in &self.topics {
            for partition in &topic.partitions {
                let message = partition.error_message.as_deref();
                errors.of_topic_or_id("", topic.id.0, partition.error_code, message);
                let message = partition.acknowledge_error_message.as_deref();
                errors.of_topic_or_id("", topic.id.0, partition.acknowledge_error_code, message);
            }
        }
    }
}

impl Response for share::ShareAcknowledgeResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, self.error_message.as_deref());
        for topic in &self.topics {
            for partition in &topic.partitions {
                errors.of_topic_or_id(
                    "",
                    topic.id.0,
                    partition.error_code,
                    partition.error_message.as_deref(),
                );
            }
        }
    }
}

impl Response for share::DescribeOffsetsResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        for group in &self.groups {
            errors.about_group(&group.group);
            errors.of_request(group.error_code, group.error_message.as_deref());
            for topic in &group.topics {
                for partition in &topic.partitions {
                    errors.of_topic(
                        &topic.name,
                        partition.error_code,
                        partition.error_message.as_deref(),
                    );
                }
            }
        }
    }
}

impl Response for messages::AlterShareGroupOffsetsResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, self.error_message.as_deref());
        for topic in &self.responses {
            for partition in &topic.partitions {
                errors.of_topic(
                    &topic.topic_name,
                    partition.error_code,
                    partition.error_message.as_deref(),
                );
            }
        }
    }
}

impl Response for messages::DeleteShareGroupOffsetsResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, self.error_message.as_deref());
        for topic in &self.responses {
            errors.of_topic(&topic.topic_name, topic.error_code, topic.error_message.as_deref());
        }
    }
}

impl Response for messages::AddPartitionsToTxnResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, None);
        let of_brokers = self.results_by_transaction.iter().flat_map(|one| &one.topic_results);
        for topic in self.results_by_topic_v3_and_below.iter().chain(of_brokers) {
            for partition in &topic.results_by_partition {
                errors.of_topic(&topic.name, partition.partition_error_code, None);
            }
        }
    }
}

impl Response for messages::WriteTxnMarkersResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        for marker in &self.markers {
            for topic in &marker.topics {
                for partition in &topic.partitions {
                    errors.of_topic(&topic.name, partition.error_code, None);
                }
            }
        }
    }
}

impl Response for messages::DescribeTransactionsResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        for state in &self.transaction_states {
            errors.of(
                ResourceKind::TransactionalId,
                &state.transactional_id,
                state.error_code,
                None,
            );
        }
    }
}

impl Response for messages::DescribeProducersResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        for topic in &self.topics {
            for partition in &topic.partitions {
                errors.of_topic(
                    &topic.name,
                    partition.error_code,
                    partition.error_message.as_deref(),
                );
            }
        }
    }
}

impl Response for messages::CreateTopicsResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        for topic in &self.topics {
            errors.of_topic(&topic.name, topic.error_code, topic.error_message.as_deref());
        }
    }
}

impl Response for messages::CreatePartitionsResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        for topic in &self.results {
            errors.of_topic(&topic.name, topic.error_code, topic.error_message.as_deref());
        }
    }
}

impl Response for messages::DeleteTopicsResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        for topic in &self.responses {
            let name = topic.name.as_ref().map_or("", |name| name);
            errors.of_topic_or_id(
                name,
                topic.topic_id,
                topic.error_code,
                topic.error_message.as_deref(),
            );
        }
    }
}

impl Response for messages::ElectLeadersResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, None);
        for topic in &self.replica_election_results {
            for partition in &topic.partition_result {
                errors.of_topic(
                    &topic.topic,
                    partition.error_code,
                    partition.error_message.as_deref(),
                );
            }
        }
    }
}

impl Response for messages::AlterPartitionReassignmentsResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, self.error_message.as_deref());
        for topic in &self.responses {
            for partition in &topic.partitions {
                errors.of_topic(
                    &topic.name,
                    partition.error_code,
                    partition.error_message.as_deref(),
                );
            }
        }
    }
}

impl Response for messages::DescribeLogDirsResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, None);
        for directory in &self.results {
            errors.of_request(directory.error_code, None);
        }
    }
}

impl Response for messages::DescribeQuorumResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, self.error_message.as_deref());
        for topic in &self.topics {
            for partition in &topic.partitions {
                errors.of_topic(
                    &topic.topic_name,
                    partition.error_code,
                    partition.error_message.as_deref(),
                );
            }
        }
    }
}

impl Response for messages::UpdateFeaturesResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, self.error_message.as_deref());
        for feature in &self.results {
            errors.of_request(feature.error_code, feature.error_message.as_deref());
        }
    }
}

impl Response for messages::DescribeUserScramCredentialsResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        errors.of_request(self.error_code, self.error_message.as_deref());
        for user in &self.results {
            errors.of(
                ResourceKind::User,
                &user.user,
                user.error_code,
                user.error_message.as_deref(),
            );
        }
    }
}

impl Response for messages::AlterUserScramCredentialsResponse {
    fn report(&self, errors: &mut Errors<'_>) {
        for user in &self.results {
            errors.of(
                ResourceKind::User,
                &user.user,
                user.error_code,
                user.error_message.as_deref(),
            );
        }
    }
}
