//! Requests for features that Walrus lacks, and that this Kafka has not turned on.

use walrus_wire::kafka_protocol::messages::{
    alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic},
    *,
};

use super::{ALL, Case, case};
use crate::scene::{Scene, nothing, text, topic};

fn move_to_unknown_disk(scene: &Scene) -> AlterReplicaLogDirsRequest {
    let moved = AlterReplicaLogDirTopic::default().with_name(scene.topic.clone());
    let dir = AlterReplicaLogDir::default().with_path(text("/nowhere"));
    let dir = dir.with_topics(vec![moved.with_partitions(vec![0])]);
    AlterReplicaLogDirsRequest::default().with_dirs(vec![dir])
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        case("move a partition to an unknown disk", ALL, topic, move_to_unknown_disk),
        case("renew a token", ALL, nothing, |_| RenewDelegationTokenRequest::default()),
        case("expire a token", ALL, nothing, |_| ExpireDelegationTokenRequest::default()),
        case("describe the tokens", ALL, nothing, |_| DescribeDelegationTokenRequest::default()),
    ]
}
