//! The text on standard output when the node is ready: addresses, durability and a first command.
//! Scripts may wait for its first line.

use std::{io::Write as _, net::SocketAddr, path::Path, time::Duration};

use walrus_config::{ClientListener, Config, Durability, Tls};
use walrus_host::{fs::absolute, process};
use walrus_types::{BrokerEpoch, ClusterId};

/// The state of the started node.
#[derive(Debug, Clone, Copy)]
pub struct Started<'a> {
    pub cluster: Option<ClusterId>,
    /// Nodes of the cluster, including this one.
    pub nodes: usize,
    pub broker_epoch: BrokerEpoch,
    pub client: Option<SocketAddr>,
    /// Further client listeners.
    pub further: &'a [(&'a ClientListener, SocketAddr)],
    /// `None` if the peer port is not open.
    pub peer: Option<SocketAddr>,
    pub admin: SocketAddr,
    pub registry: Option<SocketAddr>,
    pub folder: &'a Path,
    /// How the log accesses the disk, like `io_uring`.
    pub backend: &'a str,
    /// From the start of the process until the node was ready.
    pub took: Duration,
}

/// Prints the text. An error is ignored: standard output may be closed.
pub fn show(config: &Config, started: &Started<'_>) {
    let mut out = process::stdout();
    let text = if config.dev.is_some() { dev_line(config, started) } else { text(config, started) };
    drop(out.write_all(text.as_bytes()).and_then(|()| out.flush()));
}

/// All that a node with `--dev` prints. Scripts read its words of the form `name=value`. The
/// directory is the last, because its name may have spaces.
fn dev_line(config: &Config, started: &Started<'_>) -> String {
    let scheme = scheme(config);
    let mut line = String::from("walrusd --dev is ready, not for production:");
    if let Some(client) = started.client {
        line += &format!(" kafka={}", reachable(client));
    }
    if let Some(registry) = started.registry {
        line += &format!(" registry={scheme}://{}", reachable(registry));
    }
    line += &format!(" admin={scheme}://{}", reachable(started.admin));
    for (listener, address) in started.further {
        line += &format!(" listener.{}={}", listener.name, reachable(*address));
    }
    format!("{line} data={}\n", config.node.data_dir.display())
}

/// The scheme of the admin port and of the registry.
fn scheme(config: &Config) -> &'static str {
    if config.security.tls() == Tls::Required { "https" } else { "http" }
}

fn text(config: &Config, started: &Started<'_>) -> String {
    let Started { cluster, nodes, broker_epoch, client, further, peer, admin, .. } = started;
    let Started { folder, backend, took, .. } = started;
    let version = env!("CARGO_PKG_VERSION");
    let node = config.node.id;
    let cluster = cluster.map_or_else(|| "no cluster".into(), |id| format!("cluster {id}"));
    let folder = absolute(folder).unwrap_or_else(|_| folder.to_path_buf());
    let durable = match config.topics.durability {
        Durability::Fsync => "fsync: a record is on disk before it is acknowledged",
        Durability::Interval => "interval: a record is on disk soon after it is acknowledged",
        Durability::Os => "os: a power cut may lose records that were acknowledged",
    };
    let none = || "not open".to_owned();
    let shown = |address: &Option<SocketAddr>| address.map_or_else(none, |at| at.to_string());
    let further: String = further
        .iter()
        .map(|(listener, at)| {
            let advertised = listener.advertise.as_ref();
            let advertised = advertised.map(|at| format!(", advertised as {at}"));
            format!("\n  {:<9} {at}{}", listener.name, advertised.unwrap_or_default())
        })
        .collect();
    let others = match nodes.saturating_sub(1) {
        0 => String::new(),
        1 => "  1 other node".to_owned(),
        others => format!("  {others} other nodes"),
    };
    let default = if config.source("node.data-dir").kind() == "default" {
        " (the default; choose with --data-dir)"
    } else {
        ""
    };
    let limit = config.memory_limit.map(|limit| format!(" of the {} MiB allowed", limit >> 20));
    let limit = limit.unwrap_or_default();
    let scheme = scheme(config);
    let registry =
        started.registry.map_or_else(String::new, |at| format!("\n  registry  {scheme}://{at}"));
    format!(
        "walrusd {version}: a Kafka-compatible broker, node {node} of {cluster}, start \
         {broker_epoch}, ready after {} ms\n  \
         clients   {}{further}\n  \
         peers     {}{others}\n  \
         admin     {scheme}://{admin}  /healthz /readyz /metrics{registry}\n  \
         data      {}{default}\n  \
         durable   {durable} ({backend})\n  \
         memory    records and requests take at most {} MiB{limit}\n",
        took.as_millis(),
        shown(client),
        shown(peer),
        folder.display(),
        config.memory_bytes_max() >> 20,
    ) + &first_commands(config, *client)
}

fn first_commands(config: &Config, client: Option<SocketAddr>) -> String {
    let mut text = String::new();
    let security = &config.security;
    if let Some(dir) = &security.tls_dir {
        let dir = dir.display();
        // The administrator's certificate counts only at the admin port of such a node.
        if security.client_tls() == Tls::Off || security.listener_tls_dir.is_some() {
            return format!("try\n  walrusctl --tls-dir {dir} cluster health\n");
        }
        text += &format!(
            "try\n  walrusctl --tls-dir {dir} topic create greetings\n  \
             echo hello | walrusctl --tls-dir {dir} produce greetings\n"
        );
        if config.security.login.are_possible() {
            text += &format!("  walrusctl --tls-dir {dir} user create alice\n");
        }
    } else if let Some(at) = client.map(reachable) {
        text += &format!(
            "try\n  echo hello | kcat -P -b {at} -t greetings\n  kcat -C -b {at} -t greetings -e\n"
        );
    }
    text
}

/// An address for programs on this machine.
pub fn reachable(bound: SocketAddr) -> SocketAddr {
    let mut at = bound;
    if at.ip().is_unspecified() {
        at.set_ip(match at {
            SocketAddr::V4(_) => std::net::Ipv4Addr::LOCALHOST.into(),
            SocketAddr::V6(_) => std::net::Ipv6Addr::LOCALHOST.into(),
        });
    }
    at
}
