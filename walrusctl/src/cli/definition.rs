//! The command lines of `walrusctl export`, `diff` and `apply`.

use std::path::PathBuf;

use super::{kafka::Bootstrap, order::Consent};

/// Arguments of `export`.
#[derive(Debug, clap::Args)]
pub struct Export {
    /// Write the JSON Schema of such files instead, for editors
    #[arg(long)]
    pub schema: bool,
    /// With addresses, the cluster is read by Kafka's protocol.
    #[command(flatten)]
    pub bootstrap: Bootstrap,
}

/// The files that describe a cluster.
#[derive(Debug, clap::Args)]
pub struct Files {
    /// A file, a directory with .yaml and .yml files, or - for standard input; may be repeated
    #[arg(short = 'f', long = "file", value_name = "PATH", required = true)]
    pub paths: Vec<PathBuf>,
}

/// Arguments of `apply`.
#[derive(Debug, clap::Args)]
pub struct Apply {
    /// The files.
    #[command(flatten)]
    pub files: Files,
    /// Only look for mistakes in the files; needs no cluster
    #[arg(long, conflicts_with_all = ["prune", "confirm", "yes", "dry_run"])]
    pub check: bool,
    /// Also delete objects that are not in the files; applies only to sections that the files
    /// contain
    #[arg(long)]
    pub prune: bool,
    /// Confirm a plan with deletions by the text that it asks for, like delete-2; --yes is not
    /// enough
    #[arg(long, value_name = "TEXT")]
    pub confirm: Option<String>,
    /// Confirmation, dry run and reason.
    #[command(flatten)]
    pub consent: Consent,
}
