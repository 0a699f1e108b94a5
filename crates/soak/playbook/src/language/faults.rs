//! The faults.

use super::{
    Key, Kind, Verb,
    Without::{Else, Refused, Value},
};

const FOR: Key = Key::new("for", Kind::Duration, Refused, "time until the fault is undone");
const LIKE: Key = Key::new(
    "like",
    Kind::Topic,
    Else("the cluster's defaults"),
    "topic whose configs the fault's test topic gets",
);

pub const FAULTS: &[Verb] = &[
    Verb {
        name: "kill",
        kind: Kind::Who,
        about: "ends the process by SIGKILL and starts it again",
        keys: &[FOR],
    },
    Verb {
        name: "restart",
        kind: Kind::Who,
        about: "ends the process by SIGTERM and starts it again",
        keys: &[],
    },
    Verb {
        name: "rolling-restart",
        kind: Kind::Who,
        about: "restarts one node after the other, each once the cluster is healthy",
        keys: &[],
    },
    Verb {
        name: "upgrade",
        kind: Kind::Who,
        about: "a rolling restart into another `walrusd`",
        keys: &[Key::new("to", Kind::Text, Refused, "path of the program")],
    },
    Verb {
        name: "finish-upgrade",
        kind: Kind::Nothing,
        about: "raises the feature level of the cluster to the newest one",
        keys: &[],
    },
    Verb {
        name: "pause",
        kind: Kind::Who,
        about: "suspends the process (SIGSTOP) and resumes it",
        keys: &[FOR],
    },
    Verb {
        name: "isolate",
        kind: Kind::Who,
        about: "blocks the connections between the nodes and all others",
        keys: &[
            FOR,
            Key::new(
                "direction",
                Kind::Direction,
                Value("both"),
                "`in`: they receive nothing; `out`: they can send nothing",
            ),
        ],
    },
    Verb {
        name: "cut",
        kind: Kind::Who,
        about: "cuts the connection with one other node",
        keys: &[FOR],
    },
    Verb {
        name: "unreachable",
        kind: Kind::Who,
        about: "rejects new connections of other nodes; open ones and the node's own continue",
        keys: &[FOR],
    },
    Verb {
        name: "delay",
        kind: Kind::Who,
        about: "delays the traffic between the nodes and the others",
        keys: &[
            FOR,
            Key::new(
                "by",
                Kind::Duration,
                Refused,
                "delay; up to as much again is added at random",
            ),
        ],
    },
    Verb {
        name: "reset",
        kind: Kind::Who,
        about: "resets the connections with the other nodes repeatedly",
        keys: &[
            FOR,
            Key::new("every", Kind::Duration, Refused, "average lifetime of a connection"),
        ],
    },
    Verb {
        name: "loss",
        kind: Kind::Who,
        about: "loses packets between the nodes and the others: a connection stands still until TCP \
                has sent the packet again",
        keys: &[FOR, Key::new("share", Kind::Share, Refused, "packets that are lost")],
    },
    Verb {
        name: "throttle",
        kind: Kind::Who,
        about: "limits the bandwidth between the nodes and the others",
        keys: &[
            FOR,
            Key::new("to", Kind::Bandwidth, Refused, "bytes per second in each direction"),
        ],
    },
    Verb {
        name: "slow-disk",
        kind: Kind::Who,
        about: "delays every flush",
        keys: &[FOR, Key::new("by", Kind::Duration, Refused, "delay of a flush")],
    },
    Verb { name: "full-disk", kind: Kind::Who, about: "fills the disk", keys: &[FOR] },
    Verb {
        name: "failing-disk",
        kind: Kind::Who,
        about: "fails the next flush, which ends the process, and starts it again",
        keys: &[FOR],
    },
    Verb {
        name: "add-disk",
        kind: Kind::Who,
        about: "adds a disk, and rolls the segments over",
        keys: &[],
    },
    Verb {
        name: "replace-disk",
        kind: Kind::Who,
        about: "adds a disk, which fills and fails; its replacement is drained and removed",
        keys: &[],
    },
    Verb {
        name: "clock",
        kind: Kind::Who,
        about: "shifts the wall clock of the nodes",
        keys: &[
            FOR,
            Key::new("by", Kind::Shift, Refused, "shift in whole seconds; negative: into the past"),
        ],
    },
    Verb {
        name: "limit-cpu",
        kind: Kind::Who,
        about: "suspends the process whenever it has used its CPU time, as a CPU quota does",
        keys: &[FOR, Key::new("to", Kind::Share, Refused, "its share of one core")],
    },
    Verb {
        name: "limit-memory",
        kind: Kind::Who,
        about: "restarts the process with `memory.limit-bytes`, and fails if it uses more",
        keys: &[FOR, Key::new("to", Kind::Bytes, Refused, "the limit")],
    },
    Verb {
        name: "careless-clients",
        kind: Kind::Habit,
        about: "starts 16 clients on all nodes: `flood` asks for all topics without a pause, \
                `reconnect` opens a connection for each request, `invent-groups` commits for new \
                groups, and `freeze` asks for all records of the first topic and reads none",
        keys: &[FOR],
    },
    Verb { name: "join", kind: Kind::Nothing, about: "adds a new node, which stays", keys: &[] },
    Verb {
        name: "drain",
        kind: Kind::Who,
        about: "moves the partitions of the nodes away, and makes the nodes active again",
        keys: &[FOR],
    },
    Verb {
        name: "remove",
        kind: Kind::Who,
        about: "drains the nodes and removes them from the cluster",
        keys: &[],
    },
    Verb {
        name: "replace",
        kind: Kind::Who,
        about: "adds a new node for each, then removes them",
        keys: &[],
    },
    Verb {
        name: "rollover",
        kind: Kind::Pace,
        about: "rolls the segments of all partitions, at this many partitions per second",
        keys: &[Key::new(
            "for",
            Kind::Duration,
            Else("each partition once"),
            "how long it is repeated",
        )],
    },
    Verb {
        name: "transfer-controller",
        kind: Kind::Nothing,
        about: "makes another voter the controller",
        keys: &[],
    },
    Verb {
        name: "move-leaders",
        kind: Kind::Topic,
        about: "moves the leaders of a topic's partitions to other replicas",
        keys: &[],
    },
    Verb {
        name: "configure",
        kind: Kind::Text,
        about: "sets this setting for all local nodes, as `walrusctl config set` does",
        keys: &[FOR, Key::new("to", Kind::Text, Refused, "its value")],
    },
    Verb {
        name: "retention",
        kind: Kind::Topic,
        about: "lowers `retention.bytes` of a topic",
        keys: &[FOR, Key::new("to", Kind::Bytes, Refused, "bytes that each partition keeps")],
    },
    Verb {
        name: "recover",
        kind: Kind::Who,
        about: "kills all nodes, recovers the cluster from this one, and starts the others empty",
        keys: &[Key::new("for", Kind::Duration, Else("at once"), "how long the others outlive it")],
    },
    Verb {
        name: "restore",
        kind: Kind::RestoreCase,
        about: "kills all nodes, and restores the cluster from its bucket on empty ones",
        keys: &[Key::new(
            "for",
            Kind::Duration,
            Else("at once"),
            "how far `earlier-time` goes back, and how long `old-cluster` runs",
        )],
    },
    Verb {
        name: "fork",
        kind: Kind::Nothing,
        about: "forks a topic with an open transaction, whose producer then writes to the fork",
        keys: &[LIKE],
    },
    Verb {
        name: "undelete",
        kind: Kind::Nothing,
        about: "deletes a topic, and brings it back from the bucket",
        keys: &[LIKE],
    },
    Verb {
        name: "unsafe-seal",
        kind: Kind::Nothing,
        about: "kills the only replica of an open segment, and seals the segment without it",
        keys: &[],
    },
    Verb {
        name: "lose-segment",
        kind: Kind::Nothing,
        about: "kills the only replica of a sealed segment, and gives the segment up",
        keys: &[],
    },
    Verb {
        name: "lose-disk",
        kind: Kind::Nothing,
        about: "takes away a disk with the only replicas of two segments, and gives it up",
        keys: &[],
    },
    Verb {
        name: "bucket-skip",
        kind: Kind::Nothing,
        about: "deletes the only copy of a segment from the bucket, and skips the segment",
        keys: &[],
    },
    Verb {
        name: "link-failover",
        kind: Kind::Nothing,
        about: "starts a source and a link, kills the source, and fails over",
        keys: &[],
    },
    Verb {
        name: "link-switch",
        kind: Kind::Nothing,
        about: "starts a standby that lacks the older records, switches to it, and switches back",
        keys: &[],
    },
    Verb {
        name: "second-failure",
        kind: Kind::Nothing,
        about: "kills and starts the leader of two replicas, then kills the other one during the \
                repair",
        keys: &[],
    },
    Verb {
        name: "damage",
        kind: Kind::Damaged,
        about: "flips a bit in a node's files of segments or in a segment in the bucket; `files` \
                deletes the node's records",
        keys: &[LIKE],
    },
];
