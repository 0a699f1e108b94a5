//! The rows of the requests for features that Walrus lacks.

use walrus_wire::{Api, kafka_protocol::messages::*};

use super::{
    Ask,
    requests::{text, topic},
    row,
};

const UNSUPPORTED_VERSION: i16 = 35;
const LOG_DIR_NOT_FOUND: i16 = 57;
const DELEGATION_TOKEN_REQUEST_NOT_ALLOWED: i16 = 64;

/// The row of a request whose response has one error code, whatever the request says.
macro_rules! whole {
    ($api:ident, $request:ident, $code:ident) => {
        row(
            Api::$api,
            |_, _| $request::default(),
            |r| vec![r.error_code],
            &[$code],
            $request::default(),
        )
    };
}

/// The row of a request to Kafka's share coordinator, about one partition.
macro_rules! share_state {
    ($api:ident, $request:ident, $module:ident::$topic:ident) => {
        row(
            Api::$api,
            |_, _| {
                let partitions = vec![$module::PartitionData::default()];
                $request::default()
                    .with_topics(vec![$module::$topic::default().with_partitions(partitions)])
            },
            |r| vec![r.results[0].partitions[0].error_code],
            &[UNSUPPORTED_VERSION],
            $request::default(),
        )
    };
}

fn move_to_unknown_disk() -> AlterReplicaLogDirsRequest {
    use alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
    let moved = AlterReplicaLogDirTopic::default().with_name(topic()).with_partitions(vec![0]);
    let dir = AlterReplicaLogDir::default().with_path(text("/nowhere")).with_topics(vec![moved]);
    AlterReplicaLogDirsRequest::default().with_dirs(vec![dir])
}

pub(super) fn rows() -> Vec<(Api, Ask)> {
    vec![
        row(
            Api::AlterReplicaLogDirs,
            |_, _| move_to_unknown_disk(),
            |r| vec![r.results[0].partitions[0].error_code],
            &[LOG_DIR_NOT_FOUND],
            AlterReplicaLogDirsRequest::default(),
        ),
        whole!(
            CreateDelegationToken,
            CreateDelegationTokenRequest,
            DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
        ),
        whole!(
            RenewDelegationToken,
            RenewDelegationTokenRequest,
            DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
        ),
        whole!(
            ExpireDelegationToken,
            ExpireDelegationTokenRequest,
            DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
        ),
        whole!(
            DescribeDelegationToken,
            DescribeDelegationTokenRequest,
            DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
        ),
        whole!(AddRaftVoter, AddRaftVoterRequest, UNSUPPORTED_VERSION),
        whole!(RemoveRaftVoter, RemoveRaftVoterRequest, UNSUPPORTED_VERSION),
        whole!(UnregisterController, UnregisterControllerRequest, UNSUPPORTED_VERSION),
        whole!(
            StreamsGroupTopologyDescriptionUpdate,
            StreamsGroupTopologyDescriptionUpdateRequest,
            UNSUPPORTED_VERSION
        ),
        share_state!(
            InitializeShareGroupState,
            InitializeShareGroupStateRequest,
            initialize_share_group_state_request::InitializeStateData
        ),
        share_state!(
            ReadShareGroupState,
            ReadShareGroupStateRequest,
            read_share_group_state_request::ReadStateData
        ),
        share_state!(
            WriteShareGroupState,
            WriteShareGroupStateRequest,
            write_share_group_state_request::WriteStateData
        ),
        share_state!(
            DeleteShareGroupState,
            DeleteShareGroupStateRequest,
            delete_share_group_state_request::DeleteStateData
        ),
        share_state!(
            ReadShareGroupStateSummary,
            ReadShareGroupStateSummaryRequest,
            read_share_group_state_summary_request::ReadStateSummaryData
        ),
    ]
}
