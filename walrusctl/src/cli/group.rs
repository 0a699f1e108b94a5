//! The command line of `walrusctl group`.

use clap::Subcommand;
pub use walrus_kafka_client::reset::Position;

use super::{
    action::{Action, Permission, WayBack},
    kafka::{self, Bootstrap},
    order::Consent,
    segment::PartitionSelector,
};

/// `walrusctl group`.
#[derive(Debug, Subcommand)]
pub enum Group {
    /// List consumer groups with their lag, and records that retention will delete unread
    ///
    /// BEHIND is the age of the oldest unread record. RISK names the records that retention will
    /// delete before the group reads them, at the speed of the last five minutes. A plus sign means
    /// that the lag of some partitions is unknown; group get shows which partitions, and why.
    #[command(after_help = "\
Examples:
  walrusctl group list
  walrusctl group list -o json | jq -r '.items[] | select(.risk != null) | .group'")]
    List,
    /// Show a group: its members, and its lag in each partition
    ///
    /// A dash is an unknown value; the reason is below the table.
    #[command(after_help = "\
Examples:
  walrusctl group get readers
  walrusctl group get readers -o json | jq '.items[] | {topic, partition, lag_records, lag_ms}'
  walrusctl group get walrus.get.greetings
      The records of a topic that GET of the text protocol has not returned yet")]
    Get {
        /// Group ID
        #[arg(value_name = "GROUP")]
        group: String,
    },
    /// Reset the committed offsets of a group
    ///
    /// First shows the old and the new offset of each partition, and how many records the group
    /// will read again or skip. The group must have no members: stop its consumers first.
    #[command(after_help = "\
Positions:
  earliest, latest      the first record that is stored, or only what is written from now on
  1200                  this offset, in each partition
  -100, +1              100 records before the committed offset, one after it
  2026-12-21T08:30:00Z  the first record of this time or later; UTC unless the time has an offset
  15m, 2h               the first record of the last 15 minutes, of the last 2 hours

Examples:
  walrusctl group reset readers --to earliest --dry-run
  walrusctl group reset readers --to 2h --topic orders --yes
  walrusctl group reset readers --to +1 --topic orders/3
      Skip one record that the consumer cannot process")]
    #[command(add = Action::new(
        "reset offsets",
        Permission::Acls("read the group and its topics"),
        WayBack::Command("group reset, with the old offsets from the journal"),
    ))]
    Reset {
        /// Group ID
        #[arg(value_name = "GROUP", value_parser = kafka::group)]
        group: String,
        /// New position: earliest, latest, an offset, +1 or -100 from the committed offset, a time like 16:00 (UTC) or 2026-01-31T08:00:00Z, or 2h for two hours ago
        #[arg(long, value_name = "POSITION", allow_hyphen_values = true)]
        to: Position,
        /// Only this topic or partition; may be repeated [default: all with a committed offset]
        #[arg(long = "topic", value_name = "TOPIC[/PARTITION]")]
        places: Vec<PartitionSelector>,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// End the lock or the delay of records in a share group, without using up an attempt
    #[command(after_help = "\
Example:
  walrusctl group release workers jobs/0 1041")]
    #[command(add = Action::new("release locked records", Permission::Admin, WayBack::NotNeeded))]
    Release {
        /// Group ID
        #[arg(value_name = "GROUP", value_parser = kafka::group)]
        group: String,
        /// The partition
        #[arg(value_name = "TOPIC/PARTITION")]
        place: PartitionSelector,
        /// The records, as group get lists them
        #[arg(value_name = "OFFSET", required = true)]
        offsets: Vec<i64>,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
    /// Deliver dead-lettered records again, only to their share group
    ///
    /// The records keep their offsets, and their delivery count starts again. A record is sent only
    /// if the log still has it, and only once for each failure, so an interrupted run can be
    /// repeated. The plan says which records are left out, and why.
    #[command(after_help = "\
Example:
  walrusctl group resend workers --since 2h --dry-run")]
    #[command(add = Action::new("deliver dead letters again", Permission::Admin, WayBack::Never))]
    Resend {
        /// Group ID
        #[arg(value_name = "GROUP", value_parser = kafka::group)]
        group: String,
        /// Dead letters since a time like 2026-01-31T08:00:00Z, or 15m for the last 15 minutes
        #[arg(long, value_name = "TIME", value_parser = walrus_types::units::past_flag)]
        since: walrus_types::TimestampMs,
        /// Also send records that were already resent for the same dead letters
        #[arg(long)]
        again: bool,
        /// Also send records that cannot be compared with their dead letters
        #[arg(long)]
        unverified: bool,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Copy the committed offsets of one group to another group
    ///
    /// The target group must have no members. It does not have to exist.
    #[command(after_help = "\
Example:
  walrusctl group copy billing billing-v2 --yes")]
    #[command(add = Action::new(
        "copy offsets to another group",
        Permission::Acls("read both groups and their topics"),
        WayBack::Command("group reset"),
    ))]
    Copy {
        /// Source group
        #[arg(value_name = "FROM", value_parser = kafka::group)]
        from: String,
        /// Target group
        #[arg(value_name = "TO", value_parser = kafka::group)]
        to: String,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    /// Delete a group and its committed offsets
    ///
    /// Consumers that use this group ID later start where their auto.offset.reset says. The group
    /// must have no members: stop its consumers first.
    #[command(after_help = "\
Examples:
  walrusctl group delete readers --dry-run
  walrusctl group delete readers --yes")]
    #[command(add = Action::new(
        "delete the group",
        Permission::Acls("delete the group"),
        WayBack::Never,
    ))]
    Delete {
        /// Group ID
        #[arg(value_name = "GROUP", value_parser = kafka::group)]
        group: String,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
        /// Address of the client port.
        #[command(flatten)]
        bootstrap: Bootstrap,
    },
    DeleteOffsets(DeleteOffsets),
}

/// Delete the committed offsets of a group in some topics
///
/// The group may have members, unless they subscribe to these topics. If it reads the topics again
/// later, it starts where auto.offset.reset says.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Example:
  walrusctl group delete-offsets readers --topic old-orders --yes")]
#[command(add = Action::new(
    "delete offsets",
    Permission::Acls("delete the group, and to read the topics"),
    WayBack::Command("group reset, with the offsets in the plan"),
))]
pub struct DeleteOffsets {
    /// Group ID
    #[arg(value_name = "GROUP", value_parser = kafka::group)]
    pub group: String,
    /// Topic or partition; may be repeated
    #[arg(long = "topic", value_name = "TOPIC[/PARTITION]", required = true)]
    pub places: Vec<PartitionSelector>,
    #[command(flatten)]
    pub consent: Consent,
    #[command(flatten)]
    pub bootstrap: Bootstrap,
}

#[cfg(test)]
mod tests {
    use walrus_types::TimestampMs;

    use super::*;

    #[test]
    fn a_position_is_a_word_a_number_a_shift_or_a_time() {
        for (given, expected) in [
            ("earliest", Position::Earliest),
            ("latest", Position::Latest),
            ("end", Position::Latest),
            ("Earliest", Position::Earliest),
            ("0", Position::Offset(0)),
            ("-100", Position::Shift(-100)),
            ("+1", Position::Shift(1)),
            ("1970-01-01", Position::Time(TimestampMs(0))),
        ] {
            assert_eq!(given.parse(), Ok(expected), "{given}");
        }
        for given in ["", "first", "-", "-2h", "1.5", "99999999999999999999"] {
            assert!(given.parse::<Position>().is_err(), "{given:?}");
        }
    }
}
