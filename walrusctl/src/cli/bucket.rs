//! The command lines of `walrusctl bucket`, `cluster restore`, `topic fork` and `topic undelete`.

use std::time::{Duration, SystemTime};

use clap::Subcommand;
use walrus_types::TimestampMs;

use super::{
    action::{Action, Permission, WayBack},
    consume::Start,
    kafka::topic,
    order::Consent,
    segment::PartitionSelector,
};
use crate::pace::duration;

const PLAN_HELP: &str =
    "Show what would come back and what would be missing, without changing anything; also --plan";

/// `walrusctl bucket`.
#[derive(Debug, Subcommand)]
pub enum Bucket {
    /// Check a bucket, and upload all topics to it from now on
    ///
    /// The nodes take the credentials from their environment. A cluster has one bucket.
    #[command(after_help = "\
Examples:
  walrusctl bucket add s3://backups/walrus
  walrusctl bucket add file:///mnt/backup --yes")]
    #[command(add = Action::new(
        "add a bucket",
        Permission::Admin,
        WayBack::Command("bucket remove"),
    ))]
    Add {
        /// s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX, or file:///DIR that
        /// all nodes share
        url: String,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
    /// Show what the bucket contains, and what would be lost if all nodes were lost now
    #[command(after_help = "\
Examples:
  walrusctl bucket status
  walrusctl bucket status -o json | jq -r .verdict")]
    Status,
    /// Test the bucket from every node, read its lifecycle rules, and show the required permissions
    #[command(after_help = "\
Examples:
  walrusctl bucket check
  walrusctl bucket check s3://backups/walrus")]
    Check {
        /// Bucket to check instead of the cluster's bucket
        url: Option<String>,
    },
    /// Plan a restore, and compare a sample of segments with their digests
    ///
    /// Damaged or missing segments and tails are uploaded again if a node has their records. The
    /// command fails if the bucket has lost something that no node uploads again.
    #[command(after_help = "\
Examples:
  walrusctl bucket verify
  walrusctl bucket verify --all")]
    Verify {
        /// Download all segments
        #[arg(long)]
        all: bool,
    },
    /// Restore on a temporary node on this machine, read samples, and report the time it took
    ///
    /// It needs walrusd and the credentials of the bucket here, but no cluster. It writes nothing to
    /// the bucket.
    #[command(after_help = "\
Example:
  walrusctl bucket drill s3://backups/walrus")]
    Drill {
        /// URL of the bucket, as given to walrusctl bucket add, or URL of a copy of the bucket
        url: String,
        /// The id of the cluster to restore, if the bucket has several
        #[arg(long, value_name = "ID", allow_hyphen_values = true)]
        cluster: Option<String>,
    },
    /// Move to another bucket; data that only the old bucket has is copied, and nothing in the old
    /// bucket is deleted
    #[command(after_help = "\
Examples:
  walrusctl bucket replace s3://new-backups/walrus --dry-run
  walrusctl bucket replace s3://new-backups/walrus")]
    #[command(add = Action::new("replace the bucket", Permission::Admin, WayBack::Never))]
    Replace {
        /// The new bucket, as for walrusctl bucket add
        url: String,
        /// Do not copy records that exist only in the old bucket; delete them from their topics
        #[arg(long)]
        discard: bool,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
    /// Stop using the bucket; nothing in the bucket is deleted
    #[command(after_help = "\
Example:
  walrusctl bucket remove --dry-run")]
    #[command(add = Action::new(
        "remove the bucket",
        Permission::Admin,
        WayBack::Command("bucket add"),
    ))]
    Remove {
        /// Delete from their topics the records that exist only in the bucket
        #[arg(long)]
        discard: bool,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
    /// Delete all records up to segments that are lost in the bucket, so that consumers can
    /// continue
    #[command(after_help = "\
Example:
  walrusctl bucket skip orders/0 --dry-run")]
    #[command(add = Action::new(
        "skip a segment that cannot be uploaded",
        Permission::Admin,
        WayBack::Never,
    ))]
    Skip {
        /// Partition, like orders/0
        #[arg(value_name = "TOPIC/PARTITION")]
        partition: PartitionSelector,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
    /// Delete the records of a deleted topic from the bucket now; this makes undelete impossible
    #[command(after_help = "\
Example:
  walrusctl bucket purge orders")]
    #[command(add = Action::new(
        "purge a deleted topic from the bucket",
        Permission::Admin,
        WayBack::Never,
    ))]
    Purge {
        /// Topic name
        #[arg(value_name = "TOPIC", value_parser = topic)]
        topic: String,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
    /// List the bucket of the cluster, if it has one
    #[command(after_help = "\
Example:
  walrusctl bucket list")]
    List,
}

/// `walrusctl cluster restore`.
#[derive(Debug, clap::Args)]
pub struct Restore {
    /// URL of the bucket, as given to walrusctl bucket add, or URL of a copy of the bucket
    pub url: String,
    /// The id of the cluster to restore, if the bucket has several
    #[arg(long, value_name = "ID", allow_hyphen_values = true)]
    pub cluster: Option<String>,
    /// Download all segments first, and end each partition before its first damaged one
    #[arg(long)]
    pub verify: bool,
    /// Restore even if the old cluster wrote to the bucket in the last five minutes
    #[arg(long)]
    pub take_over: bool,
    /// Serve the sealed segments read-only while the original cluster runs; without --at, also
    /// serve its later uploads
    #[arg(long, conflicts_with_all = ["take_over", "hold_retention"])]
    pub read_only: bool,
    /// How long to pause retention after the restore
    #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = duration)]
    pub hold_retention: Duration,
    /// Time and confirmation.
    #[command(flatten)]
    pub how: FromBucket,
}

/// Flags of the commands that get records back from the bucket.
#[derive(Debug, Clone, clap::Args)]
#[command(mut_arg("dry_run", |flag| flag.visible_alias("plan").help(PLAN_HELP)))]
pub struct FromBucket {
    /// Use only what the bucket had at this time, like 2026-01-31T08:00:00Z, or 15m for 15 minutes ago
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub at: Option<TimestampMs>,
    /// Confirmation, dry run and reason.
    #[command(flatten)]
    pub consent: Consent,
}

fn time(given: &str) -> Result<TimestampMs, String> {
    let ago = |ago: Duration| {
        let at = SystemTime::now().checked_sub(ago)?.duration_since(SystemTime::UNIX_EPOCH).ok()?;
        i64::try_from(at.as_millis()).ok().map(TimestampMs)
    };
    let at = match given.parse() {
        Ok(Start::Time(at)) => Some(at),
        Ok(Start::Ago(duration)) => ago(duration),
        _ => None,
    };
    at.ok_or_else(|| "use a time like 2026-01-31T08:00:00Z, or 15m for 15 minutes ago".into())
}
