//! AlterReplicaLogDirs, versions 1 and 2. A node chooses a disk for each segment, so a partition
//! cannot be bound to one. The request succeeds only where it asks for what already holds: on a node
//! with one disk.

use std::path::{Path, PathBuf};

use walrus_types::PartitionIndex;
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{
        AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse,
        alter_replica_log_dirs_response::{
            AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
        },
    },
};

use crate::{Frontend, api::Head, codes::Refusal, net::replies::Reply};

pub(crate) fn begin(
    frontend: &Frontend,
    head: &Head,
    request: &AlterReplicaLogDirsRequest,
) -> Reply {
    let metadata = frontend.broker.metadata();
    let members = frontend.broker.store.members();
    let disks: Vec<PathBuf> = members.into_iter().map(|member| member.path).collect();
    let permitted = head.access.cluster();
    let mut response = AlterReplicaLogDirsResponse::default();
    let mut errors = head.errors();
    for dir in &request.dirs {
        let refusal = permitted.clone().and_then(|()| check_dir(&disks, &dir.path)).err();
        for asked in &dir.topics {
            let topic = metadata.topic_named(&asked.name);
            let mut result =
                AlterReplicaLogDirTopicResult::default().with_topic_name(asked.name.clone());
            for index in &asked.partitions {
                let exists =
                    topic.is_some_and(|topic| topic.partition(PartitionIndex(*index)).is_some());
                let (code, why) = match &refusal {
                    Some(refusal) => (refusal.code.code(), Some(refusal.message.as_str())),
                    None if exists => (0, None),
                    None => (ResponseError::ReplicaNotAvailable.code(), None),
                };
                errors.of_topic(&asked.name, code, why);
                let partition = AlterReplicaLogDirPartitionResult::default();
                result
                    .partitions
                    .push(partition.with_partition_index(*index).with_error_code(code));
            }
            response.results.push(result);
        }
    }
    drop(errors);
    Reply::Ready(head.encode_frames(&response))
}

/// Whether every segment of this node goes to `path` in any case.
fn check_dir(disks: &[PathBuf], path: &str) -> Result<(), Refusal> {
    if !disks.iter().any(|disk| disk == Path::new(path)) {
        let why = "the node has no such disk: walrusctl disk list shows its disks";
        return Err(Refusal::new(ResponseError::LogDirNotFound, why));
    }
    if disks.len() > 1 {
        let why = "a node chooses a disk for each segment, so a partition cannot be bound to one: \
                   remove log_dirs from the plan, and empty a disk with walrusctl disk drain";
        return Err(Refusal::new(ResponseError::InvalidReplicaAssignment, why));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_can_be_sent_only_to_the_only_disk_of_its_node() {
        for (disks, path, expected) in [
            (&["/a"][..], "/a/", None),
            (&["/a"][..], "/b", Some(ResponseError::LogDirNotFound)),
            (&["/a", "/b"][..], "/b", Some(ResponseError::InvalidReplicaAssignment)),
        ] {
            let disks: Vec<PathBuf> = disks.iter().map(PathBuf::from).collect();
            assert_eq!(check_dir(&disks, path).err().map(|why| why.code), expected, "{path}");
        }
    }
}
