//! `walrusctl playbook run`.

use std::{path::PathBuf, time::Duration};

use clap::Args;
use walrus_admin_api::Endpoint;

use super::{order::Consent, playbook::Chosen};
use crate::pace::duration;

/// `walrusctl playbook run`.
#[derive(Debug, Args)]
pub struct PlaybookRun {
    /// Playbook, variables and seed.
    #[command(flatten)]
    pub chosen: Chosen,
    /// Where to run: the context of a cluster, local for new nodes on this machine, sim for the
    /// simulator
    #[arg(long, value_name = "CONTEXT|local|sim", conflicts_with = "addresses")]
    pub against: Option<String>,
    /// Run against any Kafka cluster with these bootstrap servers
    #[arg(id = "addresses", long = "bootstrap", value_name = "HOST:PORT", value_delimiter = ',')]
    pub bootstrap: Vec<Endpoint>,
    /// Directory for the report [default: playbook-runs/NAME-DATE-TIME]
    #[arg(long, value_name = "DIR")]
    pub report: Option<PathBuf>,
    /// Number of seeds to simulate (with --against sim)
    #[arg(long, value_name = "N", requires = "against")]
    pub seeds: Option<u64>,
    /// How long a playbook with rounds runs, or how long to simulate seeds (with --against sim)
    /// [default: until every pair is reached, as the playbook says; for seeds 60s, without --seeds]
    #[arg(long = "for", value_name = "DURATION", value_parser = duration)]
    pub duration: Option<Duration>,
    /// Leave out steps that the simulator does not support
    #[arg(long, requires = "against")]
    pub leave_out: bool,
    /// First port for local nodes; they use free ports from this one on
    #[arg(long, value_name = "PORT")]
    pub first_port: Option<u16>,
    /// Confirmation, dry run and reason.
    #[command(flatten)]
    pub consent: Consent,
}
