//! The command line of `walrusctl txn`.

use clap::Subcommand;

use super::{
    action::{Action, Permission, WayBack},
    order::Consent,
    segment::PartitionSelector,
};

/// `walrusctl txn`.
#[derive(Debug, Subcommand)]
pub enum Txn {
    /// List open transactions, and those that hang in a partition
    ///
    /// Consumers with isolation.level=read_committed cannot read past the first record of an open
    /// transaction. A transaction hangs if no coordinator will end it.
    #[command(after_help = "\
Examples:
  walrusctl txn list
  walrusctl txn list --all -o json | jq -r '.items[].id'")]
    List {
        /// Also transactional ids without an open transaction
        #[arg(long)]
        all: bool,
    },
    /// Show a transactional id: state, producer, timeout, partitions
    #[command(
        name = "get",
        after_help = "\
Examples:
  walrusctl txn get payments-1"
    )]
    Describe {
        /// The transactional.id
        id: String,
    },
    /// Abort an open transaction, as its timeout would
    ///
    /// Consumers with read_committed never get its records. Its producer gets an error at its next
    /// request. A hanging transaction is aborted in its partition only, even if it was committed in
    /// others.
    #[command(after_help = "\
Examples:
  walrusctl txn abort payments-1 --dry-run
  walrusctl txn abort --hanging orders/3 --yes")]
    #[command(add = Action::new("abort a transaction", Permission::Operator, WayBack::Never))]
    Abort {
        /// The transactional.id
        #[arg(required_unless_present = "hanging", conflicts_with = "hanging")]
        id: Option<String>,
        /// Abort the transactions that hang in this topic or partition
        #[arg(long, value_name = "TOPIC[/PARTITION]")]
        hanging: Option<PartitionSelector>,
        /// Confirmation, dry run and reason.
        #[command(flatten)]
        consent: Consent,
    },
}
