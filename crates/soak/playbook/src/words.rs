//! Describes faults and durations, for `explain`, the live view and the run log.

use std::{fmt, time::Duration};

pub use walrus_types::time::short_span as span;

use crate::spec::{Direction, Fault, Habit, RestoreCase, Who};

impl Habit {
    const fn in_words(self) -> &'static str {
        match self {
            Self::Flood => "ask for the metadata of all topics without a pause",
            Self::Reconnect => "open a connection for each request",
            Self::InventGroups => "invent a group for each commit",
            Self::Freeze => "ask for records and never read them",
        }
    }
}

impl Fault {
    /// Its name in a playbook: `rolling-restart`.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Kill => "kill",
            Self::Restart => "restart",
            Self::RollingRestart => "rolling-restart",
            Self::Upgrade { .. } => "upgrade",
            Self::FinishUpgrade => "finish-upgrade",
            Self::Pause => "pause",
            Self::Isolate { .. } => "isolate",
            Self::Cut => "cut",
            Self::Unreachable => "unreachable",
            Self::Delay { .. } => "delay",
            Self::Reset { .. } => "reset",
            Self::Loss { .. } => "loss",
            Self::Throttle { .. } => "throttle",
            Self::SlowDisk { .. } => "slow-disk",
            Self::FullDisk => "full-disk",
            Self::FailingDisk => "failing-disk",
            Self::AddDisk => "add-disk",
            Self::ReplaceDisk => "replace-disk",
            Self::Clock { .. } => "clock",
            Self::LimitCpu { .. } => "limit-cpu",
            Self::LimitMemory { .. } => "limit-memory",
            Self::CarelessClients { .. } => "careless-clients",
            Self::Join => "join",
            Self::Drain => "drain",
            Self::Remove => "remove",
            Self::Replace => "replace",
            Self::Recover => "recover",
            Self::Rollover { .. } => "rollover",
            Self::TransferController => "transfer-controller",
            Self::MoveLeaders { .. } => "move-leaders",
            Self::Retention { .. } => "retention",
            Self::Configure { .. } => "configure",
            Self::Restore { .. } => "restore",
            Self::Witnessed(fault) => fault.name(),
        }
    }

    /// Describes the fault. `whom` names the nodes: `the leader of orders/0`, or `n2, the leader of
    /// orders/0` once it is known. Faults of the whole cluster do not use it.
    #[must_use]
    pub fn in_words(&self, whom: &str) -> String {
        match self {
            Self::Kill => format!("kill {whom}"),
            Self::Restart => format!("restart {whom}"),
            Self::RollingRestart => format!("restart {whom} one after the other"),
            Self::Upgrade { walrusd } => format!("upgrade {whom} one after the other to {walrusd}"),
            Self::FinishUpgrade => "finish the upgrade".into(),
            Self::Pause => format!("pause {whom}"),
            Self::Isolate { direction: Direction::Both } => {
                format!("isolate {whom} from the other nodes")
            }
            Self::Isolate { direction: Direction::In } => {
                format!("block traffic from the other nodes to {whom}")
            }
            Self::Isolate { direction: Direction::Out } => {
                format!("block traffic from {whom} to the other nodes")
            }
            Self::Cut => format!("cut the connection between {whom} and one other node"),
            Self::Unreachable => format!("reject new connections of other nodes to {whom}"),
            Self::Delay { by } => format!("delay the traffic of {whom} by {}", span(*by)),
            Self::Reset { every } => {
                format!("reset the connections of {whom} about every {}", span(*every))
            }
            Self::Loss { per_million } => {
                format!("lose {}% of the packets of {whom}", *per_million as f64 / 1e4)
            }
            Self::Throttle { bytes_per_second } => {
                format!("limit the traffic of {whom} to {}/s", bytes(*bytes_per_second))
            }
            Self::SlowDisk { by } => format!("delay each flush of {whom} by {}", span(*by)),
            Self::FullDisk => format!("fill the disk of {whom}"),
            Self::AddDisk => format!("add a disk to {whom}"),
            Self::ReplaceDisk => format!("let a further disk of {whom} fill, fail and be replaced"),
            Self::FailingDisk => format!("let the next flush of {whom} fail"),
            Self::Clock { seconds } => {
                let by = span(Duration::from_secs(seconds.unsigned_abs()));
                let direction = if *seconds < 0 { "back" } else { "forward" };
                format!("set the clock of {whom} {direction} by {by}")
            }
            Self::LimitCpu { per_million } => {
                format!("limit {whom} to {}% of a core", *per_million as f64 / 1e4)
            }
            Self::LimitMemory { bytes: limit } => {
                format!("restart {whom} with a memory limit of {}", bytes(*limit))
            }
            Self::CarelessClients { habit } => format!("let clients {}", habit.in_words()),
            Self::Join => "add a new node".into(),
            Self::Drain => format!("drain {whom}"),
            Self::Remove => format!("drain and remove {whom}"),
            Self::Replace => format!("replace {whom} by new nodes"),
            Self::Rollover { per_second } => {
                format!("roll over the segments of all partitions, {per_second} per second")
            }
            Self::TransferController => "make another node the controller".into(),
            Self::MoveLeaders { topic } => format!("move the leaders of {topic} to other nodes"),
            Self::Retention { topic, bytes: kept } => {
                format!("keep only {} of each partition of {topic}", bytes(*kept))
            }
            Self::Configure { key, value } => format!("set {key} to {value}"),
            Self::Recover => format!("lose all nodes but {whom}, and recover"),
            Self::Restore { case } => format!("lose all nodes, and restore {}", restored(*case)),
            Self::Witnessed(fault) => fault.words().into(),
        }
    }
}

const fn restored(case: RestoreCase) -> &'static str {
    match case {
        RestoreCase::Latest => "all that the bucket has",
        RestoreCase::EarlierTime => "what the bucket had at an earlier time",
        RestoreCase::DamagedSegment => "from a bucket with a damaged segment",
        RestoreCase::OldCluster => "all that the bucket has; then start the old nodes again",
    }
}

/// Bytes in the largest exact unit.
#[must_use]
pub fn bytes(bytes: u64) -> String {
    const UNITS: [(&str, u32); 3] = [("GiB", 30), ("MiB", 20), ("KiB", 10)];
    let exact = |shift: u32| bytes > 0 && bytes.is_multiple_of(1 << shift);
    match UNITS.into_iter().find(|(_, shift)| exact(*shift)) {
        Some((unit, shift)) => format!("{} {unit}", bytes >> shift),
        None => format!("{bytes} bytes"),
    }
}

impl fmt::Display for Who {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Leader(topic, partition) => write!(f, "the leader of {topic}/{partition}"),
            Self::Follower(topic, partition) => write!(f, "a follower of {topic}/{partition}"),
            Self::Controller => f.write_str("the controller"),
            Self::Coordinator(group) => write!(f, "the coordinator of group {group}"),
            Self::Random(1) => f.write_str("a random node"),
            Self::Random(nodes) => write!(f, "{nodes} random nodes"),
            Self::Nodes(nodes) => {
                for (at, node) in nodes.iter().enumerate() {
                    write!(f, "{}{node}", if at == 0 { "" } else { ", " })?;
                }
                Ok(())
            }
            Self::Rack(rack) => write!(f, "all nodes of rack {rack}"),
            Self::All => f.write_str("all nodes"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{language::FAULTS, witnessed::Witnessed};

    #[test]
    fn a_time_span_has_two_units_at_most() {
        for (ms, expected) in [
            (0, "0 s"),
            (20, "20 ms"),
            (1_500, "1 s 500 ms"),
            (60_000, "1 min"),
            (90_000, "1 min 30 s"),
            (8 * 3_600_000, "8 h"),
        ] {
            assert_eq!(span(Duration::from_millis(ms)), expected);
        }
    }

    #[test]
    fn a_size_has_the_largest_exact_unit() {
        for (size, expected) in
            [(10 << 20, "10 MiB"), (1_536 << 10, "1536 KiB"), (100, "100 bytes"), (0, "0 bytes")]
        {
            assert_eq!(bytes(size), expected);
        }
    }

    #[test]
    fn a_fault_has_the_name_that_a_playbook_gives_it() {
        for fault in [
            Fault::SlowDisk { by: Duration::from_millis(5) },
            Fault::Witnessed(Witnessed::LoseSegment),
            Fault::Witnessed(Witnessed::Fork { like: Some("orders".into()) }),
        ] {
            let json = serde_json::to_value(&fault).unwrap();
            assert_eq!(json["kind"], fault.name());
            assert!(FAULTS.iter().any(|verb| verb.name == fault.name()));
            assert_eq!(serde_json::from_value::<Fault>(json).unwrap(), fault);
        }
    }
}
