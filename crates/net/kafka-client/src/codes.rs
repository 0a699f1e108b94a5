//! Names and descriptions of Kafka's error codes.

use walrus_wire::kafka_protocol::error::ResponseError;

/// The meaning of an error code for the user, and its name in Kafka.
pub(crate) fn describe(code: ResponseError) -> String {
    let name = name(code);
    meaning(code).map_or_else(|| name.clone(), |meaning| format!("{meaning} ({name})"))
}

/// The name in Kafka's documentation, such as `NOT_LEADER_OR_FOLLOWER`.
pub(crate) fn name(code: ResponseError) -> String {
    if let ResponseError::Unknown(code) = code {
        return format!("error {code}");
    }
    let mut name = String::new();
    for letter in format!("{code:?}").chars() {
        if letter.is_ascii_uppercase() && !name.is_empty() {
            name.push('_');
        }
        name.push(letter.to_ascii_uppercase());
    }
    name
}

const fn meaning(code: ResponseError) -> Option<&'static str> {
    use ResponseError as E;
    Some(match code {
        E::UnknownTopicOrPartition => "there is no such topic or partition",
        E::OffsetOutOfRange => "the offset is not in the log",
        E::LeaderNotAvailable => "the partition has no leader at the moment",
        E::NotLeaderOrFollower => "another node leads the partition now",
        E::RequestTimedOut => "the request was not completed in time",
        E::MessageTooLarge => "the record is larger than max.message.bytes of the topic",
        E::CorruptMessage => "the node rejected the records as damaged",
        E::InvalidRecord => "the node rejected a record",
        E::InvalidTimestamp => "the timestamp of a record is outside of what the topic allows",
        E::NotEnoughReplicas => "fewer replicas are in sync than min.insync.replicas",
        E::NotEnoughReplicasAfterAppend => {
            "the records are written, but on fewer replicas than min.insync.replicas"
        }
        E::KafkaStorageError => "the node cannot write to its disk, or the disk is full",
        E::CoordinatorLoadInProgress => "the group's coordinator is still loading",
        E::CoordinatorNotAvailable => "the group has no coordinator at the moment",
        E::NotCoordinator => "another node is the coordinator of the group now",
        E::InvalidTopicException => "this is not a valid name of a topic",
        E::TopicAlreadyExists => "the topic already exists",
        E::InvalidPartitions => "the number of partitions is not valid",
        E::InvalidReplicationFactor => "the replication factor is not valid for this cluster",
        E::InvalidConfig => "a config is not valid",
        E::PolicyViolation => "the cluster's policy does not allow it",
        E::InvalidGroupId => "this is not a valid name of a group",
        E::GroupIdNotFound => "the group does not exist",
        E::NonEmptyGroup => "the group has members: stop them first",
        E::UnknownMemberId | E::IllegalGeneration | E::RebalanceInProgress => {
            "the group has members, and only they can commit offsets: stop them first"
        }
        E::TopicAuthorizationFailed
        | E::GroupAuthorizationFailed
        | E::ClusterAuthorizationFailed => "not allowed",
        E::UnsupportedCompressionType => "the compression of the records is not supported",
        E::OutOfOrderSequenceNumber | E::UnknownProducerId => {
            "the node has lost track of this producer"
        }
        E::InvalidProducerEpoch | E::ProducerFenced => "another producer has replaced this one",
        E::UnsupportedVersion => "the node does not support this version of the request",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_has_the_name_that_kafka_documents() {
        for (code, expected) in [
            (6, "another node leads the partition now (NOT_LEADER_OR_FOLLOWER)"),
            (56, "the node cannot write to its disk, or the disk is full (KAFKA_STORAGE_ERROR)"),
            (62, "DELEGATION_TOKEN_NOT_FOUND"),
            (999, "error 999"),
        ] {
            assert_eq!(describe(ResponseError::try_from_code(code).unwrap()), expected);
        }
    }
}
