//! The requests of Kafka's brokers to their share coordinator. Walrus has none, because the
//! coordinator of a group stores its queues.

use walrus_wire::kafka_protocol::messages;

use super::unsupported;
use crate::{api::Head, net::replies::Reply};

const NO_COORDINATOR: &str = "Walrus has no share coordinator, and only Kafka's brokers send this \
                              request: use walrusctl group, or kafka-share-groups.sh";

/// The five responses have the same fields, but no type in common. Each has the error once for
/// every partition of the request, without the reason, which would make it many times as large.
macro_rules! handlers {
    ($($handler:ident: $request:ident, $response:ident, $module:ident::$topic:ident;)+) => {$(
        pub(in crate::api) fn $handler(head: &Head, request: &messages::$request) -> Reply {
            let refusal = unsupported(head.access.cluster(), NO_COORDINATOR);
            let mut response = messages::$response::default();
            for topic in &request.topics {
                let mut result = messages::$module::$topic::default().with_topic_id(topic.topic_id);
                for asked in &topic.partitions {
                    let partition = messages::$module::PartitionResult::default()
                        .with_partition(asked.partition)
                        .with_error_code(refusal.code.code());
                    result.partitions.push(partition);
                }
                response.results.push(result);
            }
            head.ready_because(&response, &refusal)
        }
    )+};
}

handlers! {
    initialize: InitializeShareGroupStateRequest, InitializeShareGroupStateResponse,
        initialize_share_group_state_response::InitializeStateResult;
    read: ReadShareGroupStateRequest, ReadShareGroupStateResponse,
        read_share_group_state_response::ReadStateResult;
    write: WriteShareGroupStateRequest, WriteShareGroupStateResponse,
        write_share_group_state_response::WriteStateResult;
    delete: DeleteShareGroupStateRequest, DeleteShareGroupStateResponse,
        delete_share_group_state_response::DeleteStateResult;
    summarize: ReadShareGroupStateSummaryRequest, ReadShareGroupStateSummaryResponse,
        read_share_group_state_summary_response::ReadStateSummaryResult;
}
