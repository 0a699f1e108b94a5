//! The command line of `walrusctl link`.

use std::{path::PathBuf, time::Duration};

use clap::{Args, Subcommand};
use walrus_types::{TimestampMs, units::past_flag};

use super::{
    action::{Action, Permission, WayBack},
    order::Consent,
};
use crate::pace::{duration, duration_or_zero};

/// `walrusctl link`.
#[derive(Debug, Subcommand)]
pub enum Link {
    /// Check what a migration from a Kafka cluster requires
    ///
    /// Needs no Walrus cluster and changes nothing. The exit status is 6 if something blocks the
    /// move, and 9 if something could not be checked.
    #[command(after_help = "\
Examples:
  walrusctl link assess kafka-1:9092
  walrusctl link assess kafka-1:9093 --source-config client.properties --topics 'orders*'
  walrusctl --context old link assess")]
    Assess(Assess),
    /// Copy topics of another cluster into mirrors with the same offsets
    #[command(after_help = "\
Examples:
  walrusctl link create old kafka-1:9092 --topics 'orders*'
  walrusctl link create old kafka-1:9092 --topics '*,!tmp-*' --rate 50MiB --forward")]
    #[command(mut_arg("topics", |topics| topics.required(true)))]
    #[command(add = Action::new(
        "create a link",
        Permission::Admin,
        WayBack::Command("link delete"),
    ).only_in_a_shell("it reads the login for the source from a file; the action edit links changes the other settings"))]
    Create {
        /// A name for the link
        link: String,
        /// Brokers of the other cluster
        #[arg(value_name = "SOURCE")]
        source: String,
        #[command(flatten)]
        settings: LinkSettings,
    },
    /// Change settings of a link
    #[command(after_help = "\
Examples:
  walrusctl link alter old --rate 0 --forward
  walrusctl link alter old --groups '*,!billing'")]
    #[command(add = Action::new(
        "change a link",
        Permission::Admin,
        WayBack::Command("link alter"),
    ).only_in_a_shell("it reads the login for the source from a file; the action edit links changes the other settings"))]
    Alter {
        /// The link
        link: String,
        /// Other addresses of the same cluster
        #[arg(long, value_name = "HOST:PORT,...")]
        source: Option<String>,
        #[command(flatten)]
        settings: LinkSettings,
    },
    /// List the links, with their sources and their lag
    #[command(after_help = "\
Example:
  walrusctl link list")]
    List,
    /// Show the topics and groups of links, with lag and problems
    #[command(after_help = "\
Examples:
  walrusctl link status
  walrusctl link status old --partitions")]
    Status {
        /// Only this link
        #[arg(value_name = "LINK")]
        link: Option<String>,
        /// Show each partition
        #[arg(long)]
        partitions: bool,
    },
    /// Read both clusters, and show the first offset that differs
    ///
    /// The exit status is 10 if records differ, and 9 if some could not be compared.
    #[command(after_help = "\
Examples:
  walrusctl link verify old
  walrusctl link verify old --topics orders")]
    Verify {
        /// The link
        link: String,
        /// Only these topics of the link
        #[arg(long, value_name = "PATTERN", default_value = "*")]
        topics: String,
        #[command(flatten)]
        login: SourceLogin,
    },
    /// List all that only one of the two clusters has, or that differs
    ///
    /// Compares topics, ranges of offsets, configs, offsets of groups, schemas, users, ACLs and
    /// quotas, and reads no record. The exit status is 10 if something differs, and 9 if something
    /// could not be compared. Records that the link is about to copy do not count, nor do the
    /// administrators of each site if the link copies access. A source that is down gives status 6.
    #[command(after_help = "\
Examples:
  walrusctl link compare from-a")]
    Compare {
        /// The link
        link: String,
    },
    /// Make mirrors writable after all records of the source are copied
    ///
    /// The command waits until producers have stopped writing to the source and all records are
    /// copied. During that wait, Ctrl-C cancels without any change. After the wait, the promotion
    /// runs as an operation, which walrusctl op list shows.
    #[command(after_help = "\
Examples:
  walrusctl link promote orders payments --dry-run
  walrusctl link promote 'orders*' --yes")]
    #[command(add = Action::new(
        "make mirrors writable",
        Permission::Admin,
        WayBack::Command("link demote"),
    ))]
    Promote {
        #[command(flatten)]
        which: LinkTopics,
        /// How long the source must have received no writes
        #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = duration_or_zero)]
        idle: Duration,
    },
    /// Make mirrors writable immediately, without waiting for the source
    ///
    /// Records that are not copied yet are lost, and open transactions are aborted.
    #[command(after_help = "\
Examples:
  walrusctl link failover '*' --dry-run
  walrusctl link failover orders --yes")]
    #[command(mut_arg("topics", |topics| topics.required(false).default_value("*")))]
    #[command(add = Action::new(
        "make mirrors writable without their source",
        Permission::Admin,
        WayBack::Command("link rewind"),
    ))]
    Failover(LinkTopics),
    /// Send the new records of promoted topics back to the source, at the same offsets
    #[command(after_help = "\
Examples:
  walrusctl link reverse orders")]
    #[command(mut_arg("topics", |topics| topics.required(false).default_value("*")))]
    #[command(add = Action::new(
        "reverse a link",
        Permission::Admin,
        WayBack::Command("link reverse"),
    ))]
    Reverse(LinkTopics),
    /// Turn writable topics of this cluster into mirrors of the source
    ///
    /// Use this as the last step of a move back to Kafka, or as the first step of a planned switch
    /// or a failback between two sites. The topics keep the records that only this cluster has, and
    /// a retention that deletes less than that of the source.
    #[command(after_help = "\
Examples:
  walrusctl link demote orders
  walrusctl link demote orders --follow-source --dry-run")]
    #[command(add = Action::new(
        "make topics mirrors",
        Permission::Admin,
        WayBack::Command("link promote"),
    ))]
    Demote {
        #[command(flatten)]
        which: LinkTopics,
        /// Take the retention of the source, and delete the older records that it does not have
        #[arg(long)]
        follow_source: bool,
    },
    /// Save the records that the source lacks as TOPIC.diverged, and mirror the source again
    #[command(after_help = "\
Examples:
  walrusctl link rewind orders --dry-run")]
    #[command(add = Action::new(
        "rewind topics to their source",
        Permission::Admin,
        WayBack::Never,
    ).only_in_a_shell("it connects to the other cluster from the machine on which it runs"))]
    Rewind {
        #[command(flatten)]
        which: LinkTopics,
        /// Do not save older records that the source has deleted or never had
        #[arg(long)]
        follow_source: bool,
        #[command(flatten)]
        login: SourceLogin,
    },
    /// Try stopped partitions again, or copy a deleted mirror again
    #[command(after_help = "\
Examples:
  walrusctl link retry orders")]
    #[command(add = Action::new("retry failed mirrors", Permission::Admin, WayBack::NotNeeded))]
    Retry(LinkTopics),
    /// Let groups that a link holds back join this cluster
    ///
    /// The groups continue at their committed offsets in this cluster, and may process records
    /// twice.
    #[command(after_help = "\
Examples:
  walrusctl link release from-a --dry-run
  walrusctl link release from-a nightly --yes")]
    #[command(add = Action::new("release the groups of a link", Permission::Admin, WayBack::Never))]
    Release {
        /// The link
        link: String,
        /// The groups [default: all groups that the link holds back, except groups that are active
        /// at the source]
        #[arg(value_name = "GROUP")]
        groups: Vec<String>,
        #[command(flatten)]
        consent: Consent,
    },
    /// Copy the ACLs and quotas of the source once
    ///
    /// This removes nothing. To follow revocations too, use link alter --access.
    #[command(after_help = "\
Examples:
  walrusctl link copy-access old --dry-run")]
    #[command(add = Action::new(
        "copy ACLs and quotas from the source",
        Permission::Admin,
        WayBack::Undo,
    ).only_in_a_shell("it connects to the other cluster from the machine on which it runs"))]
    CopyAccess {
        /// The link
        link: String,
        /// Also copy this principal's permissions on the cluster resource
        #[arg(long, value_name = "PRINCIPAL")]
        cluster_rights: Vec<String>,
        #[command(flatten)]
        login: SourceLogin,
        #[command(flatten)]
        consent: Consent,
    },
    /// Pause copying
    #[command(after_help = "\
Examples:
  walrusctl link pause old")]
    #[command(add = Action::new(
        "pause a link",
        Permission::Admin,
        WayBack::Command("link resume"),
    ))]
    Pause {
        /// The link
        link: String,
        #[command(flatten)]
        consent: Consent,
    },
    /// Continue copying after a pause
    #[command(after_help = "\
Examples:
  walrusctl link resume old")]
    #[command(add = Action::new(
        "resume a link",
        Permission::Admin,
        WayBack::Command("link pause"),
    ))]
    Resume {
        /// The link
        link: String,
        #[command(flatten)]
        consent: Consent,
    },
    /// Delete a link that has no mirrors any more
    #[command(after_help = "\
Examples:
  walrusctl link delete old")]
    #[command(add = Action::new("delete a link", Permission::Admin, WayBack::Never))]
    Delete {
        /// The link
        link: String,
        #[command(flatten)]
        consent: Consent,
    },
}

/// `walrusctl link assess`.
#[derive(Debug, Args)]
pub struct Assess {
    /// Brokers of the cluster [default: those of --bootstrap, or of a Kafka context]
    pub source: Option<String>,
    /// That of `--token-command`, or of the context.
    #[arg(skip)]
    pub token_command: Option<String>,
    /// Topic names, separated by commas; * matches any text, and ! excludes a name
    #[arg(long, value_name = "PATTERN", default_value = "*")]
    pub topics: String,
    /// Bytes per second to assume when estimating the time to copy
    #[arg(long, value_name = "BYTES", default_value = "100MiB")]
    pub rate: String,
    /// Also list how the cluster of the current context differs from this one
    #[arg(long)]
    pub compare: bool,
    #[command(flatten)]
    pub login: SourceLogin,
}

/// How this program logs in to the source.
#[derive(Debug, Args)]
pub struct SourceLogin {
    /// Properties of a Kafka client, for TLS and login [default: the file that the link names]
    #[arg(long, value_name = "FILE")]
    pub source_config: Option<PathBuf>,
}

/// The settings of a link.
#[derive(Debug, Args)]
pub struct LinkSettings {
    /// Topic names, separated by commas; * matches any text, and ! excludes a name
    #[arg(long, value_name = "PATTERN")]
    pub topics: Option<String>,
    /// The groups whose offsets are copied [default: *]
    #[arg(long, value_name = "PATTERN")]
    pub groups: Option<String>,
    /// A file on each node with the properties of a Kafka client, for TLS and login
    #[arg(long, value_name = "FILE")]
    pub source_config: Option<PathBuf>,
    /// Bytes per second for the whole link; 0 for no limit
    #[arg(long, value_name = "BYTES")]
    pub rate: Option<String>,
    /// Begin new mirrors at this time, like 2026-12-01T00:00:00Z or 3d
    #[arg(long, value_name = "TIME", value_parser = past_flag)]
    pub from: Option<TimestampMs>,
    /// Apply only this cluster's retention: keep records even if the source deletes them
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub keep: Option<String>,
    /// Forward records that producers write to a mirror to the source
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub forward: Option<String>,
    /// Also copy this schema registry, with its ids; several URLs with commas are tried in turn
    #[arg(long, value_name = "URL")]
    pub registry: Option<String>,
    /// A file on each node with the properties of a serializer, for TLS and login
    #[arg(long, value_name = "FILE")]
    pub registry_config: Option<PathBuf>,
    /// The subjects that are copied from that registry [default: *]
    #[arg(long, value_name = "PATTERN")]
    pub subjects: Option<String>,
    /// Keep these equal to the source: any of acls, quotas, users and admins with commas, or none
    #[arg(long, value_name = "WHAT")]
    pub access: Option<String>,
    #[command(flatten)]
    pub consent: Consent,
}

/// The topics of a change.
#[derive(Debug, Args)]
pub struct LinkTopics {
    /// Topics of one link, with * for any text; or the name of a link for all of its topics
    #[arg(value_name = "TOPIC", required = true)]
    pub topics: Vec<String>,
    /// The link, if several have such topics
    #[arg(long, value_name = "NAME")]
    pub link: Option<String>,
    /// Maximum time to wait; after it the exit status is 8
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = duration)]
    pub timeout: Duration,
    #[command(flatten)]
    pub consent: Consent,
}
