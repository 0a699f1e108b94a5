"""Answers that are meant to differ from Kafka's, and why."""

import collections
import re

#: For which requests, what Kafka says, and what Walrus says instead. The first two are patterns;
#: `\1` stands for the same words, and None for the same answer with other operations.
Known = collections.namedtuple("Known", "request kafka walrus reason")

ONE_REFUSAL = "clients read the refusal of the whole request first; its parts are not repeated"
NEVER_A_REPLICA = "a client is never a replica: it is answered as any other client"
NOT_OF_BROKERS = "ClusterAction is a right of brokers, which do not use this request"
NO_VOTERS = "the controller chooses the voters, so the answer is that of a Kafka whose voters are fixed"

DIFFERENCES = [
    Known("Fetch, as a replica", "0 thing .*", "0 thing 0", NEVER_A_REPLICA),
    Known("Fetch, as a replica", "0 thing .*", "0 thing 29", NEVER_A_REPLICA),
    Known("OffsetForLeaderEpoch", "thing 0", "thing 29", NOT_OF_BROKERS),
    Known("WriteTxnMarkers", "gone 3", "gone 31", NOT_OF_BROKERS),
    Known("(Consumer|Share|Streams)GroupHeartbeat", "69", "25",
          "a member of an unknown group joins again after this code"),
    Known("Metadata, creates a topic", r"3 gone no-id( may.*)", r"0 gone id 0\1",
          "the topic is created before the answer, not after it"),
    Known("Metadata, missing topic", r"(3 gone no-id) may.* 0", r"\1 0",
          "what does not exist has no operations"),
    Known("DescribeTopicPartitions", r"(\[0 thing .*, 3 gone no-id) may.*", r"\1]",
          "what does not exist has no operations"),
    Known("CreateTopics", r"gone id (.*)", r"gone no-id \1",
          "a topic that is only validated has no id"),
    Known("DescribeUserScramCredentials", "31 31", "31", ONE_REFUSAL),
    Known("ElectLeaders|AlterPartitionReassignments", "31 thing 31", "31", ONE_REFUSAL),
    Known("AddRaftVoter", "42", "35", NO_VOTERS),
    Known("RemoveRaftVoter", "127", "35", NO_VOTERS),
    Known(".*ShareGroupState.*", "id 1[456]", "id 35", "there is no share coordinator, so no retry would help"),
]


def without_operations(answer):
    return re.sub(r" may\(.*?\)", "", answer)


def find(request, kafka, walrus):
    """The line that says why an answer differs, if there is one."""
    for each in DIFFERENCES:
        said = re.fullmatch(each.request, request) and re.fullmatch(each.kafka, kafka)
        if not said:
            continue
        if each.walrus is None:
            if without_operations(kafka) == without_operations(walrus):
                return each
        elif said.expand(each.walrus) == walrus:
            return each
    return None
