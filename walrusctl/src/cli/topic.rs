//! The command line of `walrusctl topic`.

use clap::Subcommand;

use super::{
    action::{Action, InForm, Permission, WayBack},
    bucket::FromBucket,
    group::Position,
    kafka::{Bootstrap, topic},
    order::Consent,
    segment::PartitionSelector,
};

/// `walrusctl topic`.
#[derive(Debug, Subcommand)]
pub enum Topic {
    /// List topics
    #[command(after_help = "\
Examples:
  walrusctl topic list
  walrusctl topic list --filter orders --sort -size
  walrusctl topic list -o json | jq -r '.items[].topic'")]
    List {
        /// Include internal topics
        #[arg(long)]
        internal: bool,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Show a topic: its partitions, their leaders and offsets, and its configs
    #[command(after_help = "\
Examples:
  walrusctl topic get orders
  walrusctl topic get orders --all-configs
  walrusctl topic get orders -o json | jq '.partitions[] | {partition, begin, end}'")]
    #[command(name = "get")]
    Describe {
        /// Topic name
        #[arg(value_name = "TOPIC", value_parser = topic)]
        topic: String,
        /// Include configs that have their default values
        #[arg(long)]
        all_configs: bool,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Show the most frequent keys among the newest 2,000 records of a partition
    ///
    /// It reads these records, so it needs the permission to read the topic.
    #[command(after_help = "\
Example:
  walrusctl topic keys orders/2")]
    Keys {
        /// The partition
        #[arg(value_name = "TOPIC/PARTITION")]
        place: PartitionSelector,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Create a topic
    #[command(after_help = "\
Examples:
  walrusctl topic create orders
  walrusctl topic create orders --partitions 12 --replication-factor 3
  walrusctl topic create audit --set retention.ms=-1 --set min.insync.replicas=2")]
    #[command(add = Action::new(
        "create a topic",
        Permission::AclsOrAdmin("create the topic"),
        WayBack::Command("topic delete"),
    ))]
    Create {
        /// Topic name
        #[arg(value_name = "TOPIC", value_parser = topic)]
        topic: String,
        /// Number of partitions [default: num.partitions of the cluster]
        #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
        partitions: Option<i32>,
        /// Replication factor: the number of nodes that store each partition [default: default.replication.factor]
        #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
        replication_factor: Option<i16>,
        /// Configs of the topic; may be repeated
        #[arg(short, long, value_name = "CONFIG=VALUE", value_parser = config)]
        set: Vec<(String, String)>,
        /// Succeed if the topic exists already, and leave it unchanged
        #[arg(long, add = InForm::Hidden)]
        if_not_exists: bool,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Change configs of a topic; the others stay unchanged
    ///
    /// First shows the old and the new values, and which records they delete.
    #[command(after_help = "\
Examples:
  walrusctl topic alter orders --set retention.ms=7d
  walrusctl topic alter orders --unset retention.ms --yes
      Return to the cluster's default")]
    #[command(add = Action::new(
        "change configs",
        Permission::AclsOrAdmin("alter the configs of the topic"),
        WayBack::Undo,
    ))]
    Alter {
        /// Topic name
        #[arg(value_name = "TOPIC", value_parser = topic)]
        topic: String,
        /// Configs to set and to unset.
        #[command(flatten)]
        configs: ConfigChanges,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Add partitions to a topic
    ///
    /// Partitions cannot be removed again. Existing records stay in their partitions, but new
    /// records of most keys go to other partitions than before.
    #[command(after_help = "\
Example:
  walrusctl topic add-partitions orders --to 24")]
    #[command(add = Action::new(
        "add partitions",
        Permission::AclsOrAdmin("alter the topic"),
        WayBack::Never,
    ))]
    AddPartitions {
        /// Topic name
        #[arg(value_name = "TOPIC", value_parser = topic)]
        topic: String,
        /// New number of partitions
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
        to: i32,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Change the replication factor of a topic; its records are copied in the background
    #[command(after_help = "\
Example:
  walrusctl topic replication-factor orders --to 3")]
    #[command(add = Action::new("change the replication factor", Permission::Admin, WayBack::Undo))]
    ReplicationFactor {
        /// Topic name
        #[arg(value_name = "TOPIC", value_parser = topic)]
        topic: String,
        /// New number of replicas
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
        to: i16,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
    /// Delete the oldest records of a topic or a partition
    #[command(after_help = "\
Examples:
  walrusctl topic delete-records orders/2 --before 1200
  walrusctl topic delete-records orders --before 7d --dry-run")]
    #[command(add = Action::new(
        "delete old records",
        Permission::Acls("delete the topic"),
        WayBack::Never,
    ))]
    DeleteRecords {
        /// The topic, or one of its partitions
        #[arg(value_name = "TOPIC[/PARTITION]")]
        place: PartitionSelector,
        /// The first record that stays: an offset, a time like 2026-01-31T08:00:00Z, 7d for seven days ago, or end
        #[arg(long, value_name = "POSITION")]
        before: Position,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Delete all records of a topic; its partitions, configs and offsets stay
    ///
    /// Records that are written after the plan was made stay too.
    #[command(after_help = "\
Example:
  walrusctl topic empty orders --dry-run")]
    #[command(add = Action::new(
        "empty the topic",
        Permission::Acls("delete the topic"),
        WayBack::Never,
    ))]
    Empty {
        /// Topic, or one of its partitions
        #[arg(value_name = "TOPIC[/PARTITION]")]
        place: PartitionSelector,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Delete topics with all their records
    #[command(after_help = "\
Examples:
  walrusctl topic delete orders --dry-run
  walrusctl topic delete orders audit --yes")]
    #[command(add = Action::new(
        "delete the topic",
        Permission::AclsOrAdmin("delete the topic"),
        WayBack::Command("topic undelete, if the cluster has a bucket"),
    ))]
    Delete {
        /// Topic names
        #[arg(value_name = "TOPIC", value_parser = topic, required = true)]
        topics: Vec<String>,
        /// Also delete the records from the bucket now; this makes undelete impossible
        #[arg(long)]
        purge: bool,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Get a deleted topic back from the bucket
    ///
    /// A deleted topic stays in the bucket for bucket.window-ms, a day by default. Its records keep
    /// their offsets, and its groups and queues continue where they were.
    #[command(after_help = "\
Examples:
  walrusctl topic undelete orders --plan
  walrusctl topic undelete orders --as orders-old --yes")]
    #[command(add = Action::new(
        "get a deleted topic back",
        Permission::Admin,
        WayBack::Command("topic delete"),
    ))]
    Undelete {
        /// Topic name
        #[arg(value_name = "TOPIC", value_parser = topic)]
        topic: String,
        /// Restore the topic under this name
        #[arg(long = "as", value_name = "TOPIC", value_parser = topic)]
        name: Option<String>,
        /// Time and confirmation.
        #[command(flatten)]
        how: FromBucket,
    },
    /// Create a topic from another topic's records in the bucket, without copying the records
    ///
    /// The new topic has the same partitions, offsets and configs. From then on the two are
    /// independent.
    #[command(after_help = "\
Examples:
  walrusctl topic fork orders orders-test
  walrusctl topic fork orders orders-before --at 2h --yes")]
    #[command(add = Action::new(
        "fork a topic from the bucket",
        Permission::Admin,
        WayBack::Command("topic delete"),
    ))]
    Fork {
        /// The topic that has the records
        #[arg(value_name = "SOURCE", value_parser = topic)]
        source: String,
        /// The new topic
        #[arg(value_name = "NEW", value_parser = topic)]
        name: String,
        /// Time and confirmation.
        #[command(flatten)]
        how: FromBucket,
    },
    /// Change the configs of a topic in an editor
    ///
    /// Opens the editor that VISUAL or EDITOR names. When it ends, the command shows the same plan
    /// as topic alter.
    #[command(after_help = "\
Example:
  walrusctl topic edit orders")]
    #[command(add = Action::new(
        "change configs in an editor",
        Permission::AclsOrAdmin("alter the configs of the topic"),
        WayBack::Undo,
    ).only_in_a_shell("it starts an editor; a console has the action edit topic NAME"))]
    Edit {
        /// Topic name
        #[arg(value_name = "TOPIC", value_parser = topic)]
        topic: String,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
}

/// Changes of a topic's configs: at least one.
#[derive(Debug, clap::Args)]
#[group(required = true, multiple = true)]
pub struct ConfigChanges {
    /// Configs to set; may be repeated
    #[arg(short, long, value_name = "CONFIG=VALUE", value_parser = config)]
    pub set: Vec<(String, String)>,
    /// Configs to return to their defaults; may be repeated
    #[arg(short, long, value_name = "CONFIG")]
    pub unset: Vec<String>,
}

/// With durations and sizes as numbers, which is all that Kafka's protocol takes.
fn config(given: &str) -> Result<(String, String), String> {
    let (name, value) = pair(given)?;
    let value = walrus_config::topic::plain(&name, &value);
    Ok((name, value))
}

pub(super) fn pair(given: &str) -> Result<(String, String), String> {
    match given.split_once('=') {
        Some((name, value)) if !name.trim().is_empty() => {
            Ok((name.trim().to_owned(), value.trim().to_owned()))
        }
        _ => Err(format!("{given:?} is not NAME=VALUE, like retention.ms=604800000")),
    }
}
