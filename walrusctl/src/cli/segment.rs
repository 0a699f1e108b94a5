//! The command lines of `walrusctl rollover` and `walrusctl segment`, and how partitions are named.

use std::str::FromStr;

use clap::Subcommand;
use walrus_types::NodeId;

use super::{
    Consent,
    action::{Action, InForm, Permission, WayBack},
    order::Planned,
};
use crate::pace::Rate;

/// Which partitions to roll over, and how fast.
#[derive(Debug, clap::Args)]
#[group(id = "which", required = true, multiple = false, args = ["partitions", "node", "all"])]
pub struct Rollover {
    /// Topics or single partitions
    #[arg(value_name = "TOPIC[/PARTITION]")]
    pub partitions: Vec<PartitionSelector>,
    /// All partitions that this node leads
    #[arg(long, value_name = "NODE")]
    pub node: Option<NodeId>,
    /// All partitions of all topics
    #[arg(long)]
    pub all: bool,
    /// Maximum rate, like 20/s or 30/m
    #[arg(long, value_name = "RATE", default_value = "20/s")]
    pub rate: Rate,
    /// Confirmation, plan and wait.
    #[command(flatten)]
    pub how: Planned,
}

/// `walrusctl segment`.
#[derive(Debug, Subcommand)]
pub enum Segment {
    /// Show the segments of a partition, oldest first
    #[command(after_help = "\
Examples:
  walrusctl segment chain orders/0
  walrusctl segment chain orders/0 --limit 1000 -o json | jq -r '.items[] | [.epoch, .base, .end] | @tsv'")]
    Chain {
        /// Partition, like orders/0
        #[arg(value_name = "TOPIC/PARTITION")]
        partition: PartitionSelector,
        /// Maximum number of segments to show; the newest are shown
        #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=1000))]
        limit: u16,
    },
    /// Make another replica the leader of a partition, with a new segment
    #[command(after_help = "\
Example:
  walrusctl segment move-leader orders/0 3 --yes --wait")]
    #[command(add = Action::new(
        "move the leader of a partition",
        Permission::Operator,
        WayBack::Command("segment move-leader"),
    ))]
    MoveLeader {
        /// Partition, like orders/0
        #[arg(value_name = "TOPIC/PARTITION")]
        partition: PartitionSelector,
        /// Node ID of the new leader, like 1 or n1
        #[arg(value_name = "NODE")]
        to: NodeId,
        /// Confirmation, plan and wait.
        #[command(flatten)]
        how: Planned,
    },
    /// List the partitions that are pinned to nodes
    ///
    /// A reassignment, for example with kafka-reassign-partitions, pins a partition to the nodes
    /// that it names. Automatic balancing does not move a pinned partition. A failover, a repair or
    /// a drain can move the partition, which returns to its nodes afterwards.
    #[command(after_help = "\
Examples:
  walrusctl segment pins
  walrusctl segment pins orders")]
    Pins {
        /// Only partitions of this topic
        topic: Option<String>,
    },
    /// Release pinned partitions, so that the cluster places them again
    #[command(after_help = "\
Examples:
  walrusctl segment unpin orders payments/3
  walrusctl segment unpin --all --dry-run")]
    #[command(add = Action::new(
        "release pinned partitions",
        Permission::Admin,
        WayBack::Command("a new reassignment"),
    ))]
    Unpin {
        /// Topics or single partitions
        #[arg(value_name = "TOPIC[/PARTITION]", required_unless_present = "all")]
        partitions: Vec<PartitionSelector>,
        /// All pinned partitions
        #[arg(long, conflicts_with = "partitions")]
        all: bool,
        /// Confirmation and plan.
        #[command(flatten)]
        consent: Consent,
    },
    /// Seal a segment whose replicas are permanently lost (may lose acknowledged records)
    ///
    /// A partition without a leader gets a new leader when enough replicas of its open segment are
    /// up. If those replicas are permanently lost, this command seals the segment with the records
    /// that the other replicas have, so that the partition can be written again. Acknowledged
    /// records that only the lost replicas had are gone, and the chain of segments shows it. If one
    /// of the missing nodes can still be started, start it instead: then nothing is lost. The plan
    /// is shown first.
    #[command(after_help = "\
Examples:
  walrusctl segment unsafe-seal orders/0 --dry-run
  walrusctl segment unsafe-seal orders/0 --confirm=orders/0 --wait
  walrusctl segment unsafe-seal --node 4 --confirm=4 --wait")]
    #[command(add = Action::new(
        "continue a partition without its lost replicas",
        Permission::Admin,
        WayBack::Never,
    ))]
    UnsafeSeal {
        /// Partition, like orders/0
        #[arg(value_name = "TOPIC/PARTITION", required_unless_present = "node")]
        partition: Option<PartitionSelector>,
        /// All partitions that wait for this lost node
        #[arg(long, value_name = "NODE", conflicts_with = "partition")]
        node: Option<NodeId>,
        /// Repeat the partition, or the number of the node, to skip the confirmation prompt
        #[arg(long, value_name = "TOPIC/PARTITION", add = InForm::Hidden)]
        confirm: Option<String>,
        /// Confirmation, plan and wait.
        #[command(flatten)]
        how: Planned,
    },
    /// Give up the records of a partition that are permanently lost or damaged (loses them)
    ///
    /// Consumers stop at a sealed segment that is on no running node and in no bucket, and a new
    /// leader may reject writes. They also stop at damaged records that have no intact copy. This
    /// command gives up the missing offsets or, if none are missing, the damaged ones. Consumers
    /// then skip these offsets, and all other records stay. If one of the missing nodes can still
    /// be started, start it instead: then nothing is lost. The plan is shown first, with the
    /// transactions and groups that are affected.
    #[command(after_help = "\
Examples:
  walrusctl segment give-up orders/0 --dry-run
  walrusctl segment give-up orders/0 --confirm=orders/0")]
    #[command(add = Action::new(
        "give up the lost records of a partition",
        Permission::Admin,
        WayBack::Never,
    ))]
    GiveUp {
        /// Partition, like orders/0
        #[arg(value_name = "TOPIC/PARTITION")]
        partition: PartitionSelector,
        /// Repeat the partition to skip the confirmation prompt
        #[arg(long, value_name = "TOPIC/PARTITION", add = InForm::Hidden)]
        confirm: Option<String>,
        /// Confirmation, plan and wait.
        #[command(flatten)]
        how: Planned,
    },
}

/// A topic, or one partition of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PartitionSelector {
    /// The topic's name.
    pub topic: String,
    /// The partition, if one was named.
    pub partition: Option<i32>,
}

impl FromStr for PartitionSelector {
    type Err = String;

    fn from_str(given: &str) -> Result<Self, String> {
        let (topic, partition) = match given.split_once('/') {
            Some((topic, partition)) => (topic, Some(partition)),
            None => (given, None),
        };
        let fits = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
        if topic.is_empty() || topic.len() > 249 || !topic.chars().all(fits) {
            return Err(format!("{topic:?} is not a valid topic name"));
        }
        let partition = partition.map(|partition| {
            let number = partition.parse::<i32>().ok().filter(|number| *number >= 0);
            number.ok_or_else(|| {
                format!("{partition:?} is not a partition number: use a form like {topic}/0")
            })
        });
        Ok(Self { topic: topic.to_owned(), partition: partition.transpose()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_place_is_a_topic_or_one_of_its_partitions() {
        for (given, expected) in [("a", ("a", None)), ("a.b-c_1/12", ("a.b-c_1", Some(12)))] {
            let place: PartitionSelector = given.parse().unwrap();
            assert_eq!((place.topic.as_str(), place.partition), expected);
        }
        for given in ["", "/1", "a/", "a/-1", "a/x", "a b", "a/1/2", "ä"] {
            assert!(given.parse::<PartitionSelector>().is_err(), "{given:?}");
        }
    }
}
