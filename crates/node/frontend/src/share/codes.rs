//! The error codes that members of share groups get.
//!
//! Kafka's Java client (4.3) retries after a few codes. After any other one `poll` throws, which
//! ends most applications, even if the protocol calls the code retriable. So an error keeps such a
//! code only if a retry cannot help.
//!
//! | Place of the code | The Java client |
//! |---|---|
//! | a partition of ShareFetch | throws unless it knows the code: [`Refusal::for_share_fetch`] |
//! | ShareGroupHeartbeat | does the same with other codes: [`Refusal::for_share_heartbeat`] |
//! | a whole ShareFetch or ShareAcknowledge | never throws, so it gets every code unchanged |
//! | an acknowledgement | retries, or gives the application the error as a result; also unchanged |

use walrus_wire::kafka_protocol::error::ResponseError;

use crate::codes::Refusal;

impl Refusal {
    /// The error as that of a partition in a ShareFetch response.
    pub(crate) fn for_share_fetch(self) -> Self {
        let code = match self.code {
            // These make the client look for the leader or the topic.
            ResponseError::NotLeaderOrFollower
            | ResponseError::FencedLeaderEpoch
            | ResponseError::UnknownLeaderEpoch
            | ResponseError::UnknownTopicOrPartition
            | ResponseError::UnknownTopicId
            // The application has to learn of this one.
            | ResponseError::TopicAuthorizationFailed => self.code,
            // Damaged records are among the rest, because a replica may be repaired meanwhile.
            _ => ResponseError::KafkaStorageError,
        };
        Self { code, ..self }
    }

    /// The error as that of a ShareGroupHeartbeat response.
    pub(crate) fn for_share_heartbeat(self) -> Self {
        let code = match self.code {
            // These make the client look for the coordinator, wait, or join again.
            ResponseError::NotCoordinator
            | ResponseError::CoordinatorLoadInProgress
            | ResponseError::FencedMemberEpoch
            | ResponseError::UnknownMemberId
            // These reject the member until someone changes the application or the cluster.
            | ResponseError::GroupAuthorizationFailed
            | ResponseError::TopicAuthorizationFailed
            | ResponseError::InvalidRequest
            | ResponseError::InvalidGroupId
            | ResponseError::MessageTooLarge
            | ResponseError::GroupIdNotFound
            | ResponseError::GroupMaxSizeReached
            | ResponseError::PolicyViolation
            | ResponseError::UnsupportedVersion => self.code,
            _ => ResponseError::CoordinatorNotAvailable,
        };
        Self { code, ..self }
    }
}

#[cfg(test)]
mod tests {
    use walrus_groups::GroupError;

    use super::*;

    /// The codes after which `ShareFetchCollector` of the Java client 4.3.1 does not throw.
    const FETCH_CONTINUES: [i16; 10] = [-1, 3, 6, 9, 56, 74, 75, 78, 100, 103];
    /// The same for its `ShareHeartbeatRequestManager`.
    const HEARTBEAT_CONTINUES: [i16; 5] = [14, 15, 16, 25, 110];

    /// The codes, of all that exist, with which an error ends a Java application.
    fn fatal_codes(rule: fn(Refusal) -> Refusal, continues: &[i16]) -> Vec<ResponseError> {
        let mut fatal = Vec::new();
        for code in (-1..=i16::MAX).filter_map(ResponseError::try_from_code) {
            let sent = rule(Refusal::new(code, "why"));
            assert_eq!(sent.message, "why");
            if !continues.contains(&sent.code.code()) {
                fatal.push(code);
            }
        }
        fatal
    }

    #[test]
    fn only_a_missing_permission_ends_a_java_application_that_fetches() {
        let fatal = fatal_codes(Refusal::for_share_fetch, &FETCH_CONTINUES);
        assert_eq!(fatal, [ResponseError::TopicAuthorizationFailed]);
    }

    #[test]
    fn no_temporary_error_of_a_heartbeat_ends_a_java_application() {
        let fatal = fatal_codes(Refusal::for_share_heartbeat, &HEARTBEAT_CONTINUES);
        assert!(!fatal.iter().any(|code| code.is_retriable()), "{fatal:?}");
        assert!(!fatal.contains(&ResponseError::UnknownServerError));
        for temporary in [
            GroupError::NotAvailable,
            GroupError::NotCoordinator,
            GroupError::Busy,
            GroupError::TimedOut,
            GroupError::UnknownMember,
            GroupError::FencedEpoch,
            GroupError::StaleEpoch,
        ] {
            assert!(!fatal.contains(&Refusal::from(&temporary).code), "{temporary:?}");
        }
        for lasting in [GroupError::InvalidName, GroupError::GroupFull, GroupError::NotConsumers] {
            assert!(fatal.contains(&Refusal::from(&lasting).code), "{lasting:?}");
        }
    }
}
