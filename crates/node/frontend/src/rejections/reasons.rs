//! What each error means for the client, and what helps.
//!
//! The tables of `docs/kafka-errors.md` are written from this file. In a remedy, the words `TOPIC`,
//! `GROUP`, `TRANSACTION` and `SUBJECT` become the name in the rejected request.

use walrus_admin_api::rejection::Class;
use walrus_wire::{Api, kafka_protocol::error::ResponseError};

/// Why a request was rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Reason {
    /// A label of metrics, so it never changes.
    pub name: &'static str,
    pub class: Class,
    pub meaning: &'static str,
    pub remedy: &'static str,
}

impl Reason {
    const fn routine(name: &'static str) -> Self {
        Self { name, class: Class::Routine, meaning: "a normal step of the protocol", remedy: "" }
    }

    /// The configs that always decide this error, whoever sends it.
    pub(super) fn decided_by(self) -> &'static [&'static str] {
        let error = KAFKA.iter().find(|(_, known)| *known == self).map(|(error, _)| *error);
        match error {
            Some(ResponseError::GroupMaxSizeReached) => &["groups.members-max"],
            Some(ResponseError::InvalidRecordState) => {
                &["share.record.lock.duration.ms", "share.renew.acknowledge.enable"]
            }
            _ => &[],
        }
    }
}

/// The reason for an error in the response to a request of `api`.
pub fn of_kafka(api: Api, error: ResponseError) -> Reason {
    let is_commit = matches!(api, Api::OffsetCommit | Api::TxnOffsetCommit);
    if is_commit && error == ResponseError::UnknownMemberId {
        return EXPELLED_MEMBER;
    }
    let reason = KAFKA.iter().find(|(known, _)| *known == error).map_or(OTHER, |(_, found)| *found);
    if is_answer(api, error) { Reason::routine(reason.name) } else { reason }
}

/// Whether the error only answers a question: does this exist, or which versions does the node know?
fn is_answer(api: Api, error: ResponseError) -> bool {
    let needs_resource = matches!(
        api,
        Api::Metadata
            | Api::Produce
            | Api::Fetch
            | Api::ShareFetch
            | Api::OffsetCommit
            | Api::TxnOffsetCommit
            | Api::AddPartitionsToTxn
            | Api::JoinGroup
            | Api::ConsumerGroupHeartbeat
            | Api::ShareGroupHeartbeat
            | Api::StreamsGroupHeartbeat
    );
    match error {
        ResponseError::UnknownTopicOrPartition
        | ResponseError::UnknownTopicId
        | ResponseError::GroupIdNotFound
        | ResponseError::ResourceNotFound => !needs_resource,
        ResponseError::UnsupportedVersion => api == Api::ApiVersions,
        _ => false,
    }
}

/// The reason for an error of the schema registry.
pub const fn of_registry(code: walrus_registry::Code) -> Reason {
    use walrus_registry::Code;
    match code {
        Code::Incompatible => SCHEMA_INCOMPATIBLE,
        Code::NoSchema => SCHEMA_UNKNOWN,
        Code::NotLoggedIn | Code::Denied => REGISTRY_DENIED,
        // Serializers look a subject up before they register it.
        Code::NoSubject | Code::NoVersion | Code::NoConfig | Code::NoMode => {
            Reason::routine("RegistryNotFound")
        }
        Code::Timeout | Code::Unavailable => REGISTRY_UNAVAILABLE,
        _ => REGISTRY_REJECTED,
    }
}

macro_rules! kafka {
    ($($class:ident { $($error:ident means $meaning:literal, remedy $remedy:literal;)+ })+
     [$($routine:ident),+ $(,)?]) => {
        /// Each error code that a node can send.
        const KAFKA: &[(ResponseError, Reason)] = &[
            $($((
                ResponseError::$error,
                Reason {
                    name: stringify!($error),
                    class: Class::$class,
                    meaning: $meaning,
                    remedy: $remedy,
                },
            ),)+)+
            $((ResponseError::$routine, Reason::routine(stringify!($routine))),)+
        ];
    };
}

kafka! {
    Fault {
        MessageTooLarge means "a batch is larger than max.message.bytes",
            remedy "send smaller records, or raise the limit: walrusctl topic alter TOPIC --set \
                max.message.bytes=BYTES";
        InvalidRecord means "a record breaks a rule of the topic or of the format",
            remedy "fix the producer, or change the rule that the message names: walrusctl topic \
                describe TOPIC shows the configs";
        InvalidTimestamp means "the timestamp of a record is too far from the time of the node",
            remedy "correct the clock or the timestamps of the producer, or raise the limit that \
                the message names";
        CorruptMessage means "a batch is damaged",
            remedy "for a producer, check its library and its network; for a consumer: walrusctl \
                cluster health";
        UnsupportedCompressionType means "the client is too old for this compression",
            remedy "upgrade the client, or use another compression.type";
        InvalidRequiredAcks means "acks is not 0, 1 or all",
            remedy "correct acks in the producer";
        PolicyViolation means "a limit or a state of the cluster forbids the request",
            remedy "remove the cause that the message names";
        OffsetOutOfRange means "the consumer asks for an offset that the partition does not have",
            remedy "set auto.offset.reset in the consumer, or move its group: walrusctl group \
                reset GROUP --to earliest";
        UnknownTopicOrPartition means "the topic or the partition does not exist",
            remedy "correct the name or the partition in the client, or create the topic: \
                walrusctl topic create TOPIC";
        UnknownTopicId means "no topic has this id, because the topic was deleted",
            remedy "restart the client, so that it looks up the topic again";
        InvalidTopicException means "the name of the topic is not valid, or the topic is internal",
            remedy "correct the name in the client";
        ListenerNotFound means "the leader lacks the listener that the client uses",
            remedy "start all nodes with the same --listener names";
        TopicAuthorizationFailed means "no ACL allows this use of the topic",
            remedy "see the ACLs: walrusctl acl list";
        GroupAuthorizationFailed means "no ACL allows this use of the group",
            remedy "see the ACLs: walrusctl acl list";
        TransactionalIdAuthorizationFailed means "no ACL allows this use of the transactional id",
            remedy "see the ACLs: walrusctl acl list";
        ClusterAuthorizationFailed means "no ACL allows this operation on the cluster",
            remedy "see the ACLs: walrusctl acl list";
        DelegationTokenAuthorizationFailed means "no ACL allows this use of the delegation token",
            remedy "see the ACLs: walrusctl acl list";
        DelegationTokenAuthDisabled means "Walrus has no delegation tokens",
            remedy "log in with SCRAM, OAUTHBEARER or a certificate";
        DelegationTokenRequestNotAllowed means "a client without a login has asked about \
            delegation tokens, which Walrus does not have",
            remedy "log in with SCRAM, OAUTHBEARER or a certificate";
        SaslAuthenticationFailed means "the user, the password or the token is wrong",
            remedy "correct the login of the client; walrusctl user list shows the users";
        UnsupportedSaslMechanism means "the listener does not offer the client's sasl.mechanism",
            remedy "use a sasl.mechanism that the client's error lists (see --login); PLAIN and \
                OAUTHBEARER also need TLS";
        IllegalSaslState means "the client uses SASL on a listener without logins, or sends SASL \
            requests out of order",
            remedy "set security.protocol in the client to what the listener expects";
        InconsistentGroupProtocol means "the members of the group have no assignment strategy or \
            protocol in common",
            remedy "give all members the same partition.assignment.strategy; give other \
                applications their own group.id";
        UnsupportedAssignor means "the node does not know the consumer's group.remote.assignor",
            remedy "set it to uniform or range";
        InvalidSessionTimeout means "session.timeout.ms of the consumer is outside the limits of \
            the node",
            remedy "set it between groups.session-ms-min and groups.session-ms-max, which \
                walrusctl config list shows";
        InvalidGroupId means "the group.id is empty or too long",
            remedy "set a group.id in the consumer";
        FencedInstanceId means "another consumer has the same group.instance.id",
            remedy "give each consumer its own group.instance.id";
        UnreleasedInstanceId means "another member still has this group.instance.id",
            remedy "give each consumer its own group.instance.id";
        GroupMaxSizeReached means "the group has reached its member limit",
            remedy "run fewer members; walrusctl group get GROUP lists them";
        GroupIdNotFound means "the group does not exist, or is a group of another type",
            remedy "give each kind of application its own group.id";
        InvalidRegularExpression means "the pattern of the subscription is not valid",
            remedy "correct the pattern in the consumer";
        OffsetMetadataTooLarge means "the metadata of a committed offset is too long",
            remedy "commit less metadata";
        InvalidCommitOffsetSize means "the commit is too large",
            remedy "commit fewer partitions at once, or less metadata";
        NonEmptyGroup means "the group still has members",
            remedy "stop them first; walrusctl group get GROUP lists them";
        GroupSubscribedToTopic means "members of the group still read the topic",
            remedy "stop them first; walrusctl group get GROUP lists them";
        StreamsInvalidTopology means "the topology of the Streams application is not valid",
            remedy "correct the application";
        InvalidRecordState means "the worker acknowledges a record that it does not hold, \
            usually because the lock expired",
            remedy "work faster, or raise share.record.lock.duration.ms of the group";
        ShareSessionLimitReached means "the node has reached its limit of share sessions",
            remedy "run fewer workers, or add nodes";
        ProducerFenced means "another producer has taken the same transactional.id, or the \
            transaction has timed out",
            remedy "give each producer its own transactional.id, and end transactions within \
                transaction.timeout.ms";
        InvalidProducerEpoch means "another producer has taken the same transactional.id, or the \
            transaction has timed out",
            remedy "give each producer its own transactional.id, and end transactions within \
                transaction.timeout.ms";
        InvalidProducerIdMapping means "the transactional id has expired, or belongs to another \
            producer id",
            remedy "create a new producer";
        InvalidTransactionTimeout means "transaction.timeout.ms of the producer is above the \
            limit of the node",
            remedy "lower it in the producer, or raise the limit that walrusctl config list \
                shows for transactions";
        InvalidTxnState means "the transaction is in the wrong state, usually because it timed \
            out",
            remedy "end transactions within transaction.timeout.ms; to see it: walrusctl txn \
                describe TRANSACTION";
        TransactionAbortable means "the transaction has failed, and the producer has to abort it",
            remedy "end transactions within transaction.timeout.ms; to see it: walrusctl txn \
                describe TRANSACTION";
        InvalidConfig means "a config is unknown, or its value is not valid",
            remedy "correct the config in the client";
        InvalidPartitions means "the number of partitions is not valid",
            remedy "correct the number in the client";
        InvalidReplicationFactor means "the cluster has too few nodes for the replication factor",
            remedy "lower the replication factor in the client, or add nodes";
        InvalidReplicaAssignment means "the assignment names nodes that cannot have replicas, or \
            one of several disks",
            remedy "use the nodes of walrusctl node list, and no directories";
        TopicDeletionDisabled means "the setting topics.deletion forbids the deletion of topics",
            remedy "if the topic should go: walrusctl config set topics.deletion=true";
        LogDirNotFound means "the node has no disk with this path",
            remedy "use a path of walrusctl disk list";
        ReplicaNotAvailable means "the partition that is to move to another disk does not exist",
            remedy "see walrusctl topic get TOPIC";
        InvalidUpdateVersion means "the feature level cannot be set",
            remedy "see walrusctl cluster features";
        BrokerIdNotRegistered means "the node does not exist",
            remedy "use the nodes of walrusctl node list";
        ResourceNotFound means "the user or the token does not exist",
            remedy "see walrusctl user list";
        DuplicateResource means "the request names a user twice",
            remedy "name each user once";
        UnacceptableCredential means "the user name or the number of iterations is not valid",
            remedy "correct them in the client";
        MismatchedEndpointType means "the client asks for controllers, and has reached a broker",
            remedy "use bootstrap.servers instead of bootstrap.controllers";
        UnsupportedEndpointType means "the client asks for an unknown type of endpoint",
            remedy "use bootstrap.servers";
        TelemetryTooLarge means "the client pushes more metrics than the node accepts",
            remedy "subscribe to fewer metrics";
        UnsupportedVersion means "the node does not serve this version of the request, Walrus \
            lacks the feature, or the upgrade is not finished",
            remedy "upgrade the client, or see docs/kafka.md and walrusctl cluster features";
        InvalidRequest means "the request is not valid",
            remedy "correct the client";
        UnknownServerError means "the node has failed in an unexpected way",
            remedy "read the log of the node, and report the error";
    }
    Transient {
        NotLeaderOrFollower means "the node does not lead the partition",
            remedy "see walrusctl cluster health; if it is OK, check that the client reaches \
                each node at its own address";
        LeaderNotAvailable means "the partition has no leader",
            remedy "see walrusctl cluster health";
        BrokerNotAvailable means "a node that the request needs is down",
            remedy "see walrusctl cluster health";
        FencedLeaderEpoch means "the client knows an older leader epoch than the node",
            remedy "restart the client, so that it looks up the leader again";
        UnknownLeaderEpoch means "the client knows a newer leader epoch than the node",
            remedy "see walrusctl cluster health; restart clients that have used another cluster \
                at this address";
        NotEnoughReplicas means "too few replicas are in sync",
            remedy "see walrusctl cluster health";
        NotEnoughReplicasAfterAppend means "the batch is stored on fewer replicas than \
            min.insync.replicas",
            remedy "see walrusctl cluster health";
        KafkaStorageError means "the disk is full or failing, or the partition is being loaded",
            remedy "see walrusctl cluster health";
        RequestTimedOut means "the request was not finished within its timeout",
            remedy "see walrusctl cluster health";
        OutOfOrderSequenceNumber means "an earlier batch of the producer is missing",
            remedy "look for an earlier error of this client, and restart it";
        NotCoordinator means "the node is not the coordinator",
            remedy "see walrusctl cluster health; if it is OK, check that the client reaches \
                each node at its own address";
        CoordinatorNotAvailable means "the coordinator is not available",
            remedy "see walrusctl cluster health";
        CoordinatorLoadInProgress means "the coordinator is loading or busy",
            remedy "see walrusctl cluster health";
        RebootstrapRequired means "a node's address led the client to a different node or cluster",
            remedy "check that each node advertises an address that leads only to itself; the \
                client starts again from bootstrap.servers";
        UnstableOffsetCommit means "an open transaction has committed offsets of the group",
            remedy "let its producer end it: walrusctl txn list";
    }
    // These are routine.
    [
        ConcurrentTransactions, DuplicateSequenceNumber, ElectionNotNeeded,
        EligibleLeadersNotAvailable, FencedMemberEpoch, FencedStateEpoch, FetchSessionIdNotFound,
        IllegalGeneration, InvalidFetchSessionEpoch, InvalidShareSessionEpoch, MemberIdRequired,
        NoReassignmentInProgress, OperationNotAttempted, PreferredLeaderNotAvailable,
        RebalanceInProgress, SecurityDisabled, ShareSessionNotFound, StaleMemberEpoch,
        ThrottlingQuotaExceeded, TopicAlreadyExists, TransactionCoordinatorFenced,
        TransactionalIdNotFound, UnknownMemberId, UnknownSubscriptionId,
    ]
}

macro_rules! own {
    ($($constant:ident = $name:literal, $class:ident, means $meaning:literal, remedy $remedy:literal;)+) => {
        $(pub const $constant: Reason =
            Reason { name: $name, class: Class::$class, meaning: $meaning, remedy: $remedy };)+

        #[cfg(test)]
        const OWN: &[Reason] = &[$($constant),+];
    };
}

// Kafka has no error code for these.
own! {
    NOT_LOGGED_IN = "NotLoggedIn", Fault,
        means "the client sends requests without a login, or after its login has expired",
        remedy "set security.protocol=SASL_SSL with a user and a password in the client, or give \
            it a certificate";
    LOGIN_FAILED = "LoginFailed", Fault,
        means "the user, the password, the token or the certificate is wrong",
        remedy "correct the login of the client; walrusctl user list shows the users";
    USER_DELETED = "UserDeleted", Fault,
        means "the user of the connection was deleted",
        remedy "give the client another user; walrusctl user list shows them";
    TLS_REQUIRED = "TlsRequired", Fault,
        means "the port requires TLS, but the client uses none",
        remedy "set security.protocol=SSL or SASL_SSL in the client";
    TLS_NOT_OFFERED = "TlsNotOffered", Fault,
        means "the client uses TLS, but the port does not",
        remedy "set security.protocol=PLAINTEXT in the client, or start walrusd with --tls-dir";
    HANDSHAKE_FAILED = "TlsHandshakeFailed", Fault,
        means "the TLS handshake has failed",
        remedy "give the client the CA of the cluster (ssl.ca.location or its truststore), and \
            check the names and dates in both certificates: walrusctl tls show";
    OTHER_PROTOCOL = "OtherProtocol", Fault,
        means "the client speaks neither the Kafka protocol nor the text protocol",
        remedy "correct the port in the client; HTTP is on the admin port and on the port of the \
            registry";
    INVALID_FRAME = "InvalidFrame", Fault,
        means "a request is too large or malformed",
        remedy "send smaller requests, or raise client.request-bytes-max; walrusctl config list \
            shows it";
    UNSUPPORTED_REQUEST = "UnsupportedRequest", Fault,
        means "the node does not serve this API or this version of it",
        remedy "upgrade the client, and do not pin its protocol version; docs/kafka.md lists the \
            APIs";
    CONNECTION_LIMIT = "TooManyConnections", Fault,
        means "a limit on connections is reached",
        remedy "find the client that leaks connections with walrusctl client list, or raise the \
            limit";
    NO_MEMORY = "NodeShortOfMemory", Fault,
        means "the node has no memory for a further connection, or for the request",
        remedy "see what takes the memory with walrusctl node get, or give the node more";
    STALLED_CLIENT = "ClientStalled", Fault,
        means "the client stopped reading a response or sending a request, and others needed that \
            memory",
        remedy "look for pauses of the client's process, or for a slow network to it";
    CONNECTION_RATE = "ConnectionRateExceeded", Fault,
        means "the address opens connections faster than its connection_creation_rate allows",
        remedy "make the client reuse its connections, or raise the quota: walrusctl quota list";
    EXPELLED_MEMBER = "CommitOfUnknownMember", Fault,
        means "the consumer was removed from the group before its commit, usually for exceeding \
            max.poll.interval.ms or session.timeout.ms",
        remedy "poll more often, lower max.poll.records, or raise max.poll.interval.ms";
    COMMIT_FROM_OUTSIDE = "CommitFromOutside", Fault,
        means "a non-member, such as a consumer using assign(), commits to a group with members",
        remedy "give the client its own group.id, or stop the members first";
    TEXT_COMMAND_FAILED = "TextCommandFailed", Fault,
        means "a command of the text protocol has failed",
        remedy "remove the cause that the message names";
    SCHEMA_INCOMPATIBLE = "SchemaIncompatible", Fault,
        means "the schema is not compatible with the versions of its subject",
        remedy "change the schema, or the compatibility level; to see the subject: walrusctl \
            schema get SUBJECT";
    SCHEMA_UNKNOWN = "SchemaUnknown", Fault,
        means "the registry has no such schema",
        remedy "register the schema, or point the client to the registry that its producers use";
    REGISTRY_DENIED = "RegistryDenied", Fault,
        means "the client has not logged in, or no ACL allows the request",
        remedy "correct the login of the client, or see the ACLs: walrusctl acl list";
    REGISTRY_REJECTED = "RegistryRequestRejected", Fault,
        means "the registry does not accept the request",
        remedy "remove the cause that the message names";
    OTHER = "OtherError", Fault,
        means "the cluster at the other end of a link has sent an error that Walrus does not use",
        remedy "read the log of the client";
    REGISTRY_UNAVAILABLE = "RegistryUnavailable", Transient,
        means "the registry cannot reach the metadata quorum",
        remedy "see walrusctl cluster health";
}

#[cfg(test)]
mod tests;
