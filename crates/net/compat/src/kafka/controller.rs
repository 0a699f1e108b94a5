//! `kafka-cluster` and `kafka-metadata-quorum` with `--bootstrap-controller`.
//!
//! The port of a controller does not speak Kafka's protocol in Walrus. Health checks run in the
//! controller's own container, so the admin port on this machine responds in its place.

use std::{env, path::PathBuf};

use clap::{Parser, Subcommand};
use walrus_admin_api::{cluster::ClusterStatus, raft::RaftStatus};

use super::common::{ADMIN_URL, admin_client};
use crate::{
    cluster::addresses,
    failure::{Failure, Result},
    output::{Table, joined, print},
};

pub(super) const FLAG: &str = "--bootstrap-controller";

/// Describe the controllers, in the container of one of them. It fails at once without a leader.
#[derive(Debug, Parser)]
pub(super) struct Args {
    /// Addresses of controllers
    #[arg(long, global = true, value_name = "HOST:PORT,...")]
    bootstrap_controller: Option<String>,
    /// Accepted: the admin port has a login of its own
    #[arg(long = "command-config", alias = "config", global = true, value_name = "FILE")]
    _properties: Option<PathBuf>,
    /// URL of the admin port
    #[arg(long, global = true, value_name = "URL", default_value = ADMIN_URL)]
    admin: String,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Print the id of the cluster
    ClusterId,
    /// List the controllers
    ListEndpoints,
    /// Describe the metadata quorum
    Describe {
        /// Print the leader and the members
        #[arg(long = "status", required = true)]
        _status: bool,
    },
}

pub(super) async fn run(args: Args) -> Result<()> {
    let tls_dir = env::var_os("WALRUS_TLS_DIR").map(PathBuf::from);
    let client = admin_client(&args.admin, tls_dir.as_deref())?;
    let failed = |why| {
        Failure::new(format!("no node on this machine describes the quorum: {why}"))
            .next("wait for the node; outside its container, use --bootstrap-server")
    };
    let quorum: RaftStatus = client.get("/v1/raft").await.map_err(failed)?;
    check_named(args.bootstrap_controller.as_deref().unwrap_or_default(), &quorum)?;
    let (Some(leader), None) = (quorum.leader, quorum.silent_ms) else {
        let failure = Failure::new("the metadata quorum has no leader");
        return Err(failure.next("check that a majority of the controllers runs"));
    };
    let cluster: ClusterStatus = client.get("/v1/cluster").await.map_err(failed)?;
    match args.command {
        Command::ClusterId => print(format!("Cluster ID: {}\n", cluster.cluster)),
        Command::ListEndpoints => print(endpoints(&quorum)),
        Command::Describe { .. } => {
            let mut table = Table::default();
            table.row(&[&"ClusterId:", &cluster.cluster]);
            table.row(&[&"LeaderId:", &leader.0]);
            table.row(&[&"LeaderEpoch:", &quorum.term]);
            table.row(&[&"HighWatermark:", &quorum.committed.saturating_add(1)]);
            for (title, votes) in [("CurrentVoters:", true), ("CurrentObservers:", false)] {
                let members = quorum.members.iter().filter(|member| member.votes == votes);
                let members = members.map(|member| format!(r#"{{"id": {}}}"#, member.node.0));
                table.row(&[&title, &format!("[{}]", joined(members, ", "))]);
            }
            print(table.text())
        }
    }
}

/// The node on this machine must not respond for the controllers of another cluster.
fn check_named(list: &str, quorum: &RaftStatus) -> Result<()> {
    for named in addresses(list, None)? {
        let is_member = quorum.members.iter().any(|member| member.peer == named.to_string());
        if is_member || named.is_loopback() {
            return Ok(());
        }
    }
    let failure = Failure::new(format!("{list} is not a controller of the node on this machine"));
    Err(failure.next("name localhost, or use --bootstrap-server"))
}

fn endpoints(quorum: &RaftStatus) -> String {
    let mut table = Table::titled("ID HOST PORT ENDPOINT_TYPE");
    for member in quorum.members.iter().filter(|member| member.votes) {
        let (host, port) = member.peer.rsplit_once(':').unwrap_or((&member.peer, ""));
        table.row(&[&member.node.0, &host, &port, &"controller"]);
    }
    table.text()
}
