"""The table: what is asked, and by whom.

Every request is sent by every user of `USERS`. A request that is allowed must change nothing, or
the next user would get another answer: it only validates, or it names what does not exist.
"""

import collections

#: There are a topic, a group and a transactional id `thing`, a topic `public` that everybody may
#: describe, and a topic `other` that no rule names. Rules about `thing` are made for `gone`, too,
#: which does not exist.
NAMES = ("thing", "gone")
TOPICS = ("thing", "public", "other")

#: Resource type: its code, and the operations that are rights to it.
RESOURCES = {
    "Topic": (2, ("Read", "Write", "Create", "Delete", "Alter", "Describe", "DescribeConfigs",
                  "AlterConfigs")),
    "Group": (3, ("Read", "Delete", "Describe", "DescribeConfigs", "AlterConfigs")),
    "Cluster": (4, ("Create", "Alter", "Describe", "ClusterAction", "DescribeConfigs",
                    "AlterConfigs", "IdempotentWrite")),
    "TransactionalId": (5, ("Write", "Describe")),
}
OPERATIONS = {"All": 2, "Read": 3, "Write": 4, "Create": 5, "Delete": 6, "Alter": 7, "Describe": 8,
              "ClusterAction": 9, "DescribeConfigs": 10, "AlterConfigs": 11, "IdempotentWrite": 12}
DENY, ALLOW = 2, 3
LITERAL, PREFIXED = 3, 4
HERE, ELSEWHERE = "127.0.0.1", "10.9.9.9"

Rule = collections.namedtuple("Rule", "type name pattern operation permission host")


def rules(kind, operation="All", permission=ALLOW, host="*", how="literal"):
    """One right to all of a type, given in one of the ways that there are."""
    code, _ = RESOURCES[kind]
    if kind == "Cluster":
        names, pattern = ["kafka-cluster"], LITERAL
    elif how == "wildcard":
        names, pattern = ["*"], LITERAL
    elif how == "prefix":
        names, pattern = [name[:3] for name in NAMES], PREFIXED
    else:
        names, pattern = NAMES, LITERAL
    return [Rule(code, name, pattern, OPERATIONS[operation], permission, host) for name in names]


def everything(but=None, **how):
    """All rights to all types but one."""
    return [rule for kind in RESOURCES if kind != but for rule in rules(kind, **how)]


def users():
    """Name of a user, which says what rules there are: the rules."""
    found = {
        "no rule": [],
        "all": everything(),
        "all, by prefix": everything(how="prefix"),
        "all, by wildcard": everything(how="wildcard"),
        "all, from this host": everything(host=HERE),
        "all, from another host": everything(host=ELSEWHERE),
        "all, denied": everything() + everything(permission=DENY),
        "all, denied by prefix": everything() + everything(permission=DENY, how="prefix"),
        "all, denied by wildcard": everything() + everything(permission=DENY, how="wildcard"),
        "all, denied from this host": everything() + everything(permission=DENY, host=HERE),
        "all, denied from another host": everything() + everything(permission=DENY, host=ELSEWHERE),
    }
    for kind, (_, operations) in RESOURCES.items():
        found[f"all but {kind}"] = everything(but=kind)
        for operation in operations:
            one = rules(kind, operation)
            found[f"only {kind} {operation}"] = one
            found[f"all, of {kind} only {operation}"] = everything(but=kind) + one
            found[f"all but {kind} {operation}"] = everything() + rules(kind, operation, DENY)
    return found


USERS = users()
#: Principal, and its rule.
RULES = [("*", Rule(2, "public", LITERAL, OPERATIONS["Describe"], ALLOW, "*"))] + [
    (user, rule) for user, rules_of_it in USERS.items() for rule in rules_of_it]

TOPIC, GROUP, BROKER = 2, 32, 4
PARTITION = {"partitionIndex": 0}


class Request:
    """One line of the table. Without a version it is the newest that both brokers speak."""

    def __init__(self, api, body, version=None, creates=False):
        self.api, self.body, self.version = api, body, version
        #: Whether it makes the topic `gone` for who may do so, which is then deleted again.
        self.creates = creates


def configs(name, kind, resource, key, value):
    """Requests about the configs of one resource."""
    one = {"resourceType": kind, "resourceName": resource}
    change = {"name": key, "value": value}
    return {
        f"DescribeConfigs, {name}": Request(
            "DescribeConfigs", {"resources": [{**one, "configurationKeys": [key]}]}),
        f"AlterConfigs, {name}": Request(
            "AlterConfigs", {"resources": [{**one, "configs": [change]}], "validateOnly": True}),
        f"IncrementalAlterConfigs, {name}": Request(
            "IncrementalAlterConfigs",
            {"resources": [{**one, "configs": [change]}], "validateOnly": True}),
    }


def requests(topic_id, batch, transactional):
    """The requests, for a topic `thing` with that id and with these two batches of records."""
    def produce(records, **more):
        part = {"index": 0, "records": records}
        return {"acks": -1, "timeoutMs": 5000, "topicData": [
            {"name": "thing", "topicId": topic_id, "partitionData": [part]}], **more}

    def fetch(**more):
        part = {"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1000}
        return {"maxWaitMs": 0, "minBytes": 0, "topics": [
            {"topic": "thing", "topicId": topic_id, "partitions": [part]}], **more}

    def metadata(topics, creates=False):
        return {"topics": topics, "allowAutoTopicCreation": creates,
                "includeTopicAuthorizedOperations": True}

    thing = {"name": "thing", "topicId": topic_id}
    commit = {"groupId": "thing", "topics": [
        {**thing, "partitions": [{**PARTITION, "committedOffset": 0}]}]}
    committed = {"groups": [{"groupId": "thing", "topics": [{**thing, "partitionIndexes": [0]}]}]}
    member = {"groupId": "thing", "memberId": "nobody"}
    stranger = {"transactionalId": "thing", "producerId": 777_777}
    rule = {"resourceType": TOPIC, "resourceName": "unused", "principal": "User:unused",
            "host": "*", "operation": 3, "permissionType": ALLOW}
    which = {"resourceTypeFilter": TOPIC, "resourceNameFilter": "unused",
             "principalFilter": "User:absent", "operation": 1, "permissionType": 1,
             "hostFilter": None}
    new = {"name": "gone", "numPartitions": 1, "replicationFactor": 1}
    return {
        "Produce": Request("Produce", produce(batch)),
        "Produce, by name": Request("Produce", produce(batch), version=12),
        "Produce, transactional": Request(
            "Produce", produce(transactional, transactionalId="thing")),
        "Fetch": Request("Fetch", fetch()),
        "Fetch, by name": Request("Fetch", fetch(), version=12),
        "Fetch, as a replica": Request("Fetch", fetch(replicaId=2), version=12),
        "ListOffsets": Request("ListOffsets", {"replicaId": -1, "topics": [
            {"name": "thing", "partitions": [{**PARTITION, "timestamp": -1}]}]}),
        "OffsetForLeaderEpoch": Request("OffsetForLeaderEpoch", {"replicaId": -1, "topics": [
            {"topic": "thing", "partitions": [{"partition": 0, "leaderEpoch": 0}]}]}),
        "Metadata": Request("Metadata", metadata([{"name": "thing"}])),
        "Metadata, by id": Request("Metadata", metadata([{"topicId": topic_id, "name": None}])),
        "Metadata, public topic": Request("Metadata", metadata([{"name": "public"}])),
        "Metadata, missing topic": Request("Metadata", metadata([{"name": "gone"}])),
        "Metadata, creates a topic": Request(
            "Metadata", metadata([{"name": "gone"}], creates=True), creates=True),
        "Metadata, all": Request("Metadata", metadata(None)),
        "DescribeTopicPartitions": Request(
            "DescribeTopicPartitions", {"topics": [{"name": "thing"}, {"name": "gone"}]}),
        "DescribeTopicPartitions, all": Request("DescribeTopicPartitions", {"topics": []}),
        "OffsetCommit": Request("OffsetCommit", commit),
        "OffsetCommit, by name": Request("OffsetCommit", commit, version=9),
        "OffsetFetch": Request("OffsetFetch", committed),
        "OffsetFetch, by name": Request("OffsetFetch", committed, version=9),
        "OffsetFetch, all": Request(
            "OffsetFetch", {"groups": [{"groupId": "thing", "topics": None}]}),
        "FindCoordinator, group": Request(
            "FindCoordinator", {"keyType": 0, "coordinatorKeys": ["thing"]}),
        "FindCoordinator, transactional id": Request(
            "FindCoordinator", {"keyType": 1, "coordinatorKeys": ["thing"]}),
        "JoinGroup": Request("JoinGroup", {
            "groupId": "thing", "sessionTimeoutMs": 1, "protocolType": "consumer",
            "protocols": [{"name": "range", "metadata": b""}]}),
        "SyncGroup": Request("SyncGroup", {
            **member, "generationId": 1, "protocolType": "consumer", "protocolName": "range"}),
        "Heartbeat": Request("Heartbeat", {**member, "generationId": 1}),
        "LeaveGroup": Request(
            "LeaveGroup", {"groupId": "thing", "members": [{"memberId": "nobody"}]}),
        "DescribeGroups": Request(
            "DescribeGroups", {"groups": ["thing"], "includeAuthorizedOperations": True}),
        "ListGroups": Request("ListGroups", {}),
        "DeleteGroups": Request("DeleteGroups", {"groupsNames": ["gone"]}),
        "OffsetDelete": Request("OffsetDelete", {"groupId": "thing", "topics": [
            {"name": "gone", "partitions": [PARTITION]}]}),
        "CreateTopics": Request("CreateTopics", {"topics": [new], "validateOnly": True}),
        "DeleteTopics": Request("DeleteTopics", {"topics": [{"name": "gone"}], "timeoutMs": 5000}),
        "DeleteRecords": Request("DeleteRecords", {"timeoutMs": 5000, "topics": [
            {"name": "thing", "partitions": [{**PARTITION, "offset": 0}]}]}),
        "CreatePartitions": Request("CreatePartitions", {
            "topics": [{"name": "thing", "count": 2, "assignments": None}], "timeoutMs": 5000,
            "validateOnly": True}),
        "InitProducerId": Request(
            "InitProducerId", {"transactionalId": None, "transactionTimeoutMs": 60000}),
        "InitProducerId, transactional": Request(
            "InitProducerId", {"transactionalId": "thing", "transactionTimeoutMs": 60000}),
        **configs("topic", TOPIC, "thing", "retention.ms", "600000"),
        **configs("group", GROUP, "thing", "consumer.session.timeout.ms", "50000"),
        **configs("broker", BROKER, "1", "num.io.threads", "16"),
        "ListConfigResources": Request("ListConfigResources", {"resourceTypes": [TOPIC]}),
        "DescribeClientQuotas": Request("DescribeClientQuotas", {}),
        "DescribeAcls": Request("DescribeAcls", which),
        "CreateAcls": Request("CreateAcls", {"creations": [rule]}),
        "CreateAcls, invalid": Request(
            "CreateAcls", {"creations": [{**rule, "resourceType": 4}]}),
        "DeleteAcls": Request("DeleteAcls", {"filters": [which]}),
        "DescribeUserScramCredentials": Request(
            "DescribeUserScramCredentials", {"users": [{"name": "absent"}]}),
        "AlterUserScramCredentials": Request(
            "AlterUserScramCredentials", {"deletions": [{"name": "absent", "mechanism": 1}]}),
        "DescribeLogDirs": Request(
            "DescribeLogDirs", {"topics": [{"topic": "thing", "partitions": [0]}]}),
        "DescribeQuorum": Request("DescribeQuorum", {"topics": [
            {"topicName": "__cluster_metadata", "partitions": [PARTITION]}]}),
        "ElectLeaders": Request(
            "ElectLeaders", {"topicPartitions": [{"topic": "thing", "partitions": [0]}]}),
        "AlterPartitionReassignments": Request("AlterPartitionReassignments", {"topics": [
            {"name": "thing", "partitions": [{**PARTITION, "replicas": None}]}]}),
        "ListPartitionReassignments": Request("ListPartitionReassignments", {}),
        "UpdateFeatures": Request("UpdateFeatures", {"validateOnly": True, "featureUpdates": [
            {"feature": "no.such.feature", "maxVersionLevel": 1, "upgradeType": 1}]}),
        "UnregisterBroker": Request("UnregisterBroker", {"brokerId": 77}),
        "DescribeCluster": Request("DescribeCluster", {"includeClusterAuthorizedOperations": True}),
        "DescribeProducers": Request(
            "DescribeProducers", {"topics": [{"name": "thing", "partitionIndexes": [0]}]}),
        "DescribeTransactions": Request("DescribeTransactions", {"transactionalIds": ["thing"]}),
        "ListTransactions": Request("ListTransactions", {}),
        "AddPartitionsToTxn": Request("AddPartitionsToTxn", {
            "v3AndBelowTransactionalId": "thing", "v3AndBelowProducerId": 777_777,
            "v3AndBelowTopics": [{"name": "thing", "partitions": [0]}]}, version=3),
        "AddPartitionsToTxn, as a broker": Request("AddPartitionsToTxn", {"transactions": [
            {"transactionalId": "thing", "producerId": 777_777, "topics": [{"name": "thing", "partitions": [0]}]}]}),
        "AddOffsetsToTxn": Request("AddOffsetsToTxn", {**stranger, "groupId": "thing"}),
        "EndTxn": Request("EndTxn", stranger),
        "TxnOffsetCommit": Request("TxnOffsetCommit", {**stranger, "groupId": "thing", "topics": [
            {"name": "gone", "partitions": [{**PARTITION, "committedOffset": 0}]}]}),
        "WriteTxnMarkers": Request("WriteTxnMarkers", {"markers": [
            {"producerId": 777_777, "topics": [{"name": "gone", "partitionIndexes": [0]}]}]}),
        "ConsumerGroupHeartbeat": Request("ConsumerGroupHeartbeat", {
            "groupId": "gone", "memberId": "nobody", "memberEpoch": 1,
            "subscribedTopicNames": ["thing"]}),
        "ConsumerGroupDescribe": Request("ConsumerGroupDescribe", {"groupIds": ["gone"]}),
        "ShareGroupHeartbeat": Request("ShareGroupHeartbeat", {
            "groupId": "gone", "memberId": "nobody", "memberEpoch": 1, "subscribedTopicNames": ["thing"]}),
        "StreamsGroupHeartbeat": Request("StreamsGroupHeartbeat", {"groupId": "gone", "memberId": "nobody", "memberEpoch": 1}),
        **{api: Request(api, {"groupIds": ["gone"]}) for api in ("ShareGroupDescribe", "StreamsGroupDescribe")},
        "ShareFetch": Request("ShareFetch", {**member, "maxRecords": 1, "batchSize": 1, "topics": [
            {"topicId": topic_id, "partitions": [{"partitionIndex": 99}]}]}),
        "ShareAcknowledge": Request("ShareAcknowledge", {"groupId": "gone", "memberId": "nobody", "shareSessionEpoch": 1}),
        "DescribeShareGroupOffsets": Request("DescribeShareGroupOffsets", {"groups": [
            {"groupId": "gone", "topics": [{"topicName": "gone", "partitions": [0]}]}]}),
        "AlterShareGroupOffsets": Request("AlterShareGroupOffsets", {"groupId": "thing", "topics": [
            {"topicName": "thing", "partitions": [PARTITION]}]}),
        "DeleteShareGroupOffsets": Request("DeleteShareGroupOffsets", {"groupId": "gone", "topics": [{"topicName": "thing"}]}),
        "AlterClientQuotas": Request("AlterClientQuotas", {"validateOnly": True, "entries": [
            {"entity": [{"entityType": "user", "entityName": "absent"}],
             "ops": [{"key": "producer_byte_rate", "remove": True}]}]}),
        **for_absent_features(topic_id),
    }


def for_absent_features(topic_id: int) -> dict[str, Request]:
    """Requests that Walrus rejects after it has checked the permission."""
    voter = {"voterId": 77, "voterDirectoryId": 7}
    share_state = {"groupId": "gone", "topics": [{"topicId": topic_id, "partitions": [{"partition": 0}]}]}
    return {
        "AlterReplicaLogDirs": Request("AlterReplicaLogDirs", {"dirs": [
            {"path": "/nowhere", "topics": [{"name": "thing", "partitions": [0]}]}]}),
        **{f"{verb}DelegationToken": Request(f"{verb}DelegationToken", {})
           for verb in ("Create", "Renew", "Expire", "Describe")},
        "CreateDelegationToken, for another": Request(
            "CreateDelegationToken", {"ownerPrincipalType": "User", "ownerPrincipalName": "absent"}),
        "AddRaftVoter": Request("AddRaftVoter", {**voter, "clusterId": None}),
        "RemoveRaftVoter": Request("RemoveRaftVoter", {**voter, "clusterId": None}),
        **{api: Request(api, share_state) for api in (
            "InitializeShareGroupState", "ReadShareGroupState", "WriteShareGroupState", "DeleteShareGroupState",
            "ReadShareGroupStateSummary")},
    }


#: Keys without a line, and why.
UNASKED = {
    "ApiVersions": "needs no right, and opens each connection here",
    "SaslHandshake": "logs in here",
    "SaslAuthenticate": "logs in here",
    "GetTelemetrySubscriptions": "needs no right; Kafka has it only with a receiver of metrics",
    "PushTelemetry": "needs no right; Kafka has it only with a receiver of metrics",
    "key 93": "StreamsGroupTopologyDescriptionUpdate is newer than the Kafka of this comparison",
    "key 94": "UnregisterController is newer than the Kafka of this comparison",
}
