//! The scripts that describe the cluster, which health checks call.

use std::{
    path::PathBuf,
    time::{Duration, SystemTime},
};

use clap::{ArgGroup, Parser, Subcommand};
use walrus_kafka_client::{ApiRange, Quorum, QuorumMember};
use walrus_types::TimestampMs;
use walrus_wire::Api;

use super::common::{Connection, id_text};
use crate::{
    cluster::await_brokers,
    failure::{Failure, Result},
    output::{Table, joined, print},
};

/// Describe the cluster. It waits up to 60 s for a broker.
#[derive(Debug, Parser)]
pub(super) enum ClusterArgs {
    /// Print the id of the cluster
    #[command(infer_long_args = true)]
    #[command(mut_arg("command_config", |arg| arg.short('c').visible_alias("config")))]
    ClusterId(Connection),
    /// List the brokers
    #[command(infer_long_args = true)]
    #[command(mut_arg("command_config", |arg| arg.short('c').visible_alias("config")))]
    ListEndpoints(Connection),
}

pub(super) async fn cluster(args: ClusterArgs) -> Result<()> {
    let (ClusterArgs::ClusterId(connection) | ClusterArgs::ListEndpoints(connection)) = &args;
    let overview = connection.open().await?.overview().await?;
    if let ClusterArgs::ClusterId(_) = args {
        return print(format!("Cluster ID: {}\n", overview.cluster_id));
    }
    let mut table = Table::titled("ID HOST PORT RACK STATE ENDPOINT_TYPE");
    for broker in &overview.brokers {
        let rack = broker.rack.as_deref().unwrap_or("null");
        table.row(&[&broker.id, &broker.host, &broker.port, &rack, &"unfenced", &"broker"]);
    }
    print(table.text())
}

/// List the brokers, and the versions of the requests that each supports. It fails at once without
/// a broker.
#[derive(Debug, Parser)]
#[command(infer_long_args = true)]
pub(super) struct VersionsArgs {
    #[command(flatten)]
    connection: Connection,
}

pub(super) async fn api_versions(args: VersionsArgs) -> Result<()> {
    let (client, _) = args.connection.client(&[])?;
    let mut text = String::new();
    for broker in await_brokers(&client, 1, Duration::ZERO).await?.brokers {
        let rack = broker.rack.as_deref().unwrap_or("null");
        text += &format!("{}:{} (id: {} rack: {rack}) -> ", broker.host, broker.port, broker.id);
        text += &match client.api_versions(broker.id).await {
            Ok(ranges) => format!("(\n{}\n)\n", joined(ranges.iter().map(range_line), ",\n")),
            // As with Kafka, this is no failure: the advertised address is often that of the
            // container's host.
            Err(why) => format!("ERROR: {why}\n"),
        };
    }
    print(text)
}

fn range_line(&ApiRange { key, min, max }: &ApiRange) -> String {
    match Api::from_key(key) {
        Some(api) => format!("\t{api:?}({key}): {min} to {max}"),
        None => format!("\tUNKNOWN({key}): {min} to {max}"),
    }
}

/// Wait until a cluster is ready.
#[derive(Debug, Parser)]
pub(super) enum ReadyArgs {
    /// Wait until the cluster has a number of brokers
    KafkaReady {
        brokers: usize,
        seconds: u32,
        /// Addresses of brokers
        #[arg(short, long, alias = "bootstrap_broker_list", value_name = "HOST:PORT,...")]
        bootstrap_servers: String,
        /// File with the properties of a client, for TLS and SASL
        #[arg(short, long, value_name = "FILE")]
        config: Option<PathBuf>,
    },
}

pub(super) async fn ready(args: ReadyArgs) -> Result<()> {
    let ReadyArgs::KafkaReady { brokers, seconds, bootstrap_servers, config } = args;
    let connection = Connection { bootstrap_server: bootstrap_servers, command_config: config };
    let (client, _) = connection.client(&[])?;
    let wait = Duration::from_secs(seconds.into());
    let found = await_brokers(&client, brokers, wait).await?.brokers.len();
    if found < brokers {
        let what = format!("the cluster has {found} of {brokers} brokers after {seconds} s");
        return Err(Failure::new(what).next("check the logs of the missing brokers"));
    }
    Ok(())
}

/// Describe the metadata quorum. It waits up to 60 s for a broker.
#[derive(Debug, Parser)]
#[command(infer_long_args = true)]
pub(super) struct QuorumArgs {
    #[command(flatten)]
    connection: Connection,
    #[command(subcommand)]
    command: QuorumCommand,
}

#[derive(Debug, Subcommand)]
enum QuorumCommand {
    /// Describe the metadata quorum
    #[command(group = ArgGroup::new("report").required(true))]
    Describe {
        /// Print the leader and the members
        #[arg(long, group = "report")]
        status: bool,
        /// Print how far each member is
        #[arg(long, group = "report")]
        replication: bool,
    },
}

pub(super) async fn quorum(args: QuorumArgs) -> Result<()> {
    let client = args.connection.open().await?;
    let quorum = client.quorum().await?;
    let QuorumCommand::Describe { status: is_status, .. } = args.command;
    if is_status {
        print(status(&client.overview().await?.cluster_id, &quorum))
    } else {
        print(replication(&quorum))
    }
}

fn status(cluster_id: &str, quorum: &Quorum) -> String {
    let now = TimestampMs::from(SystemTime::now()).0;
    let mut lag_max = 0;
    let mut lag_ms_max = 0;
    if let Some(last) = quorum.voters.iter().max_by_key(|voter| lag(quorum, voter)) {
        lag_max = lag(quorum, last);
        if lag_max > 0 {
            let since = last.last_caught_up_ms;
            lag_ms_max = if since < 0 { -1 } else { now - since };
        }
    }
    let list = |members: &[QuorumMember]| {
        let members = members.iter().map(|member| {
            format!(r#"{{"id": {}, "directoryId": "{}"}}"#, member.id, id_text(member.directory_id))
        });
        format!("[{}]", joined(members, ", "))
    };
    let mut table = Table::default();
    table.row(&[&"ClusterId:", &cluster_id]);
    table.row(&[&"LeaderId:", &quorum.leader]);
    table.row(&[&"LeaderEpoch:", &quorum.leader_epoch]);
    table.row(&[&"HighWatermark:", &quorum.high_watermark]);
    table.row(&[&"MaxFollowerLag:", &lag_max]);
    table.row(&[&"MaxFollowerLagTimeMs:", &lag_ms_max]);
    table.row(&[&"CurrentVoters:", &list(&quorum.voters)]);
    table.row(&[&"CurrentObservers:", &list(&quorum.observers)]);
    table.text()
}

fn replication(quorum: &Quorum) -> String {
    let mut table = Table::titled(
        "NodeId DirectoryId LogEndOffset Lag LastFetchTimestamp LastCaughtUpTimestamp Status",
    );
    let (leader, followers): (Vec<_>, Vec<_>) =
        quorum.voters.iter().partition(|voter| voter.id == quorum.leader);
    let observers = quorum.observers.iter().collect();
    for (role, members) in [("Leader", leader), ("Follower", followers), ("Observer", observers)] {
        for member in members {
            table.row(&[
                &member.id,
                &id_text(member.directory_id),
                &member.log_end_offset,
                &lag(quorum, member),
                &member.last_fetch_ms,
                &member.last_caught_up_ms,
                &role,
            ]);
        }
    }
    table.text()
}

fn lag(quorum: &Quorum, member: &QuorumMember) -> i64 {
    quorum.high_watermark.saturating_sub(member.log_end_offset).max(0)
}
