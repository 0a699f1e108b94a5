//! The faults as a scenario names them. This is only data.

use serde::{Deserialize, Serialize};

use super::{damage::FileDamage, operations::Target};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", rename_all_fields = "kebab-case")]
pub(crate) enum Fault {
    /// `kill -9`. Each entry of `again_after_ms` repeats it that long after the next start.
    Kill {
        target: Target,
        for_ms: u64,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        again_after_ms: Vec<u64>,
    },
    /// The same with the power of the machine.
    PowerCut {
        target: Target,
        for_ms: u64,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        again_after_ms: Vec<u64>,
    },
    /// SIGTERM. The time counts from the end of the process.
    Stop {
        target: Target,
        for_ms: u64,
    },
    Pause {
        target: Target,
        for_ms: u64,
    },
    /// One thread of the node often loses its processor for up to `stall_ms`, as on a busy machine.
    /// `thread` counts in the order of their starts: 0 is the main thread, and the workers follow.
    StarveThread {
        target: Target,
        thread: usize,
        stall_ms: u64,
        for_ms: u64,
        /// The node is killed first and stays down for this time, so that the fault hits its start.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        down_ms: Option<u64>,
        /// All partitions are rolled again and again meanwhile.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        rolls: bool,
    },
    /// The wall clock is ahead, or with a negative number behind.
    ClockJump {
        target: Target,
        ahead_ms: i64,
        for_ms: u64,
    },
    /// Cuts the targets off from the other nodes. Clients still reach them.
    Isolate {
        target: Target,
        direction: Direction,
        for_ms: u64,
    },
    /// Cuts off as many voters as the quorum can spare, but not the controller. The term must stay the
    /// same, also when they return. That needs a time without other faults, so it is never drawn.
    IsolateMinority {
        for_ms: u64,
    },
    /// Cuts the link between the target and the other node at this position.
    CutLink {
        target: Target,
        other: usize,
        direction: Direction,
        for_ms: u64,
    },
    /// Two halves of the other nodes reach the target, but not each other.
    Bridge {
        target: Target,
        for_ms: u64,
    },
    /// Cuts the targets off from the clients and the operator.
    CutClients {
        target: Target,
        direction: Direction,
        for_ms: u64,
    },
    /// Nobody can open a new connection to the target. Its open connections and its own new ones work.
    Unreachable {
        target: Target,
        for_ms: u64,
        /// Attempts are refused instead of ignored.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        refuses: bool,
        /// At the end, other nodes must have taken its roles. That needs 40 s without other faults.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        judged: bool,
    },
    /// Delays each packet from and to the targets by up to `delay_ms`.
    SlowLinks {
        target: Target,
        delay_ms: u64,
        for_ms: u64,
    },
    /// Resets all connections of the targets.
    ResetConnections {
        target: Target,
    },
    /// Isolates the targets and connects them again, each for `every_ms`.
    Flap {
        target: Target,
        every_ms: u64,
        for_ms: u64,
    },
    SlowDrive {
        target: Target,
        delay_ms: u64,
        for_ms: u64,
    },
    HangingDrive {
        target: Target,
        for_ms: u64,
    },
    FullDrive {
        target: Target,
        free_mib: u64,
        for_ms: u64,
    },
    FailingWrites {
        target: Target,
        percent: u8,
        for_ms: u64,
    },
    FailingFlushes {
        target: Target,
        percent: u8,
        for_ms: u64,
    },
    SlowBucket {
        delay_ms: u64,
        for_ms: u64,
    },
    FailingBucket {
        percent: u8,
        for_ms: u64,
    },
    /// The bucket carries requests out, but their responses are lost.
    SilentBucket {
        percent: u8,
        for_ms: u64,
    },
    /// Flips a bit in a file of a sealed segment. `seed` picks the segment and the bit. Unless the
    /// node has repaired the file after `for_ms`, the period of the scrub is shortened.
    FlipBit {
        target: Target,
        file: FileKind,
        seed: u64,
        for_ms: u64,
    },
    /// Cuts the power for `for_ms`, and flips a bit in the write-ahead log, in a batch of an open
    /// segment that another replica has too. The partition's leader is killed for `failover_ms` when
    /// the node starts again. At last the segment is rolled and scrubbed.
    FlipWalBit {
        target: Target,
        seed: u64,
        for_ms: u64,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        failover_ms: Option<u64>,
        /// Damages the heads of a follower's newest entries instead, so that its segment becomes
        /// shorter. The other follower is behind, and the leader is down when the node returns.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        heads: bool,
    },
    /// Harms one segment file, open or sealed, all of which another node has too. An older file is
    /// `for_ms` old. After `for_ms` more, the segment is rolled and scrubbed.
    DamageReplica {
        target: Target,
        damage: FileDamage,
        for_ms: u64,
        /// The node is killed first, and stays down for this time.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        down_ms: Option<u64>,
    },
    /// A further drive is added, and breaks after it was used for `after_ms`.
    LoseDrive {
        target: Target,
        after_ms: u64,
        afterwards: Afterwards,
    },
    /// A machine is lost for good. After `for_ms`, a new one replaces it.
    LoseMachine {
        target: Target,
        for_ms: u64,
    },
    /// A node returns with an empty drive, and tries to start for `for_ms`. Then it is removed, and
    /// joins under its old id.
    EmptyDrive {
        target: Target,
        for_ms: u64,
    },
}

impl Fault {
    /// The target of a fault of a process or a link, which strikes at once.
    pub(crate) const fn sudden_target(&mut self) -> Option<&mut Target> {
        match self {
            Self::Kill { target, .. }
            | Self::PowerCut { target, .. }
            | Self::Stop { target, .. }
            | Self::Pause { target, .. }
            | Self::StarveThread { target, .. }
            | Self::Isolate { target, .. }
            | Self::CutLink { target, .. }
            | Self::Bridge { target, .. }
            | Self::CutClients { target, .. }
            | Self::Unreachable { target, .. }
            | Self::SlowLinks { target, .. }
            | Self::ResetConnections { target }
            | Self::Flap { target, .. } => Some(target),
            _ => None,
        }
    }
}

/// Which packets of the targets are lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Direction {
    Both,
    Outgoing,
    Incoming,
}

/// The files of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum FileKind {
    Log,
    Index,
    State,
}

/// What becomes of a drive that has failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Afterwards {
    /// It is removed, unless it has the only replica of a segment. Then it returns.
    Removed,
    Returns,
}
