//! Sections `client`, `raft` and `admin`: addresses, ports and limits of connections.

use std::{
    fmt, io,
    net::{IpAddr, SocketAddr},
    str::FromStr,
};

use walrus_host::net::lookup_host_blocking;
use walrus_types::limits::{BATCH_BYTES_MAX, FRAME_BYTES_MAX};

use super::{
    client_network::ClientNetwork,
    kafka_kind::KafkaKind,
    setting::{Conflict, Section, Setting, Switch, ValueList, bytes, maybe, millis, parsed, whole},
};

pub(crate) const HOST: &str =
    "a host name or an IP address without a port, like 127.0.0.1, ::1 or node1";
const HOST_PORT: &str = "host:port, like 10.0.0.5:9091, node1:9091 or [::1]:9091";

/// A host name or IP address. IPv6 addresses have no brackets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Host(String);

impl Host {
    /// The text as configured.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Whether it means every address of the machine, so that clients cannot connect to it.
    pub fn is_wildcard(&self) -> bool {
        self.0.parse::<IpAddr>().is_ok_and(|address| address.is_unspecified())
    }

    /// Whether it is `localhost`, which may have an IPv4 and an IPv6 address.
    pub fn is_localhost(&self) -> bool {
        self.0.eq_ignore_ascii_case("localhost")
    }

    /// Whether only this machine can connect to it. Names other than `localhost` are not resolved
    /// and count as reachable from outside.
    pub fn is_loopback(&self) -> bool {
        self.is_localhost() || self.0.parse::<IpAddr>().is_ok_and(|at| at.is_loopback())
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The text is neither a host nor a host with a port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a host or host:port")]
pub struct NotAnAddress;

impl FromStr for Host {
    type Err = NotAnAddress;

    fn from_str(given: &str) -> Result<Self, NotAnAddress> {
        let label = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '.' | '_');
        let is_name = !given.is_empty() && given.len() <= 253 && given.chars().all(label);
        if is_name || given.parse::<IpAddr>().is_ok() {
            Ok(Self(given.into()))
        } else {
            Err(NotAnAddress)
        }
    }
}

/// A host with a port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostPort {
    /// Host name or IP address.
    pub host: Host,
    /// 1 ..= 65535; 0 (any free port) only in an address to bind.
    pub port: u16,
}

impl HostPort {
    /// The first address of the host; for `localhost` the IPv4 address if it has one. Calls the
    /// system's resolver, so it may block.
    ///
    /// # Errors
    /// The host has no address, or the resolver failed.
    pub fn resolve(&self) -> io::Result<SocketAddr> {
        let found = lookup_host_blocking(self.host.as_str(), self.port)?;
        let preferred = if self.host.is_localhost() {
            // Most clients of this machine connect to 127.0.0.1.
            found.min_by_key(SocketAddr::is_ipv6)
        } else {
            found.into_iter().next()
        };
        preferred.ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "the host has no address"))
    }

    /// Parses an address to bind, whose port may be 0 (any free port).
    ///
    /// # Errors
    /// The text is not `host:port`.
    pub(super) fn to_bind(given: &str) -> Result<Self, NotAnAddress> {
        let (host, port) = given.rsplit_once(':').ok_or(NotAnAddress)?;
        let bare = host.strip_prefix('[').and_then(|host| host.strip_suffix(']'));
        if bare.is_none() && host.contains(':') || port.starts_with('+') {
            return Err(NotAnAddress);
        }
        let host: Host = bare.unwrap_or(host).parse()?;
        Ok(Self { host, port: port.parse().ok().ok_or(NotAnAddress)? })
    }
}

impl fmt::Display for HostPort {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { host, port } = self;
        if host.0.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

impl FromStr for HostPort {
    type Err = NotAnAddress;

    fn from_str(given: &str) -> Result<Self, NotAnAddress> {
        let at = Self::to_bind(given)?;
        if at.port == 0 { Err(NotAnAddress) } else { Ok(at) }
    }
}

/// `client`: the port for Kafka clients and the text protocol.
#[derive(Debug, Clone)]
pub struct ClientConfig {
    /// Address to bind.
    pub host: Host,
    /// Port to bind; 0 is any free port, which the text at the start names.
    pub port: u16,
    /// The address in Metadata responses; `None`: the address that each client connected to.
    pub advertise: Option<HostPort>,
    /// Most connections at once, on all listeners together.
    pub connections_max: u32,
    /// Most connections at once from one IP address.
    pub connections_per_ip_max: u32,
    /// A connection without a request for this long is closed.
    pub idle_ms: u64,
    /// Largest Kafka request.
    pub request_bytes_max: u32,
    /// Largest request of the text protocol.
    pub text_frame_bytes_max: u32,
    /// What depends on the rate of new connections, or on the address of a client.
    pub network: ClientNetwork,
}

impl Default for ClientConfig {
    fn default() -> Self {
        Self {
            host: Host("127.0.0.1".into()),
            port: 9091,
            advertise: None,
            connections_max: 10_000,
            connections_per_ip_max: 10_000,
            idle_ms: 600_000,
            request_bytes_max: u32::try_from(FRAME_BYTES_MAX).expect("100 MiB fits 32 bits"),
            text_frame_bytes_max: 4 << 20,
            network: ClientNetwork::default(),
        }
    }
}

impl ClientConfig {
    /// The address to bind.
    pub fn listen(&self) -> HostPort {
        HostPort { host: self.host.clone(), port: self.port }
    }
}

impl Section for ClientConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self {
            host,
            port,
            advertise,
            connections_max,
            connections_per_ip_max,
            idle_ms,
            request_bytes_max,
            text_frame_bytes_max,
            network,
        } = self;
        let mut settings = vec![
            Setting::new(
                "client.host",
                "Address on which the node accepts Kafka clients and the text protocol",
                "The default accepts only clients on this machine, because without security.tls-dir \
                 and security.login everybody who reaches the port may do everything. Use 0.0.0.0 or \
                 the address of one network interface to accept others.",
                parsed(host, HOST),
            )
            .flag("--client-host")
            .env("WALRUS_CLIENT_HOST"),
            Setting::new(
                "client.port",
                "Port for Kafka clients and the text protocol; 0: any free port",
                "Change it if another program uses 9091, or if several nodes share a machine.",
                whole(port, 0..=u16::MAX),
            )
            .flag("--client-port"),
            Setting::new(
                "client.advertise",
                "Address that the node returns to clients in Metadata; unset: client.host, or the \
                 address that the client connected to if client.host is a wildcard",
                "Set it if clients reach the node by another name or port than its own: \
                 containers, port forwarding, load balancers.",
                maybe(advertise, HOST_PORT),
            )
            .flag("--client-advertise"),
        ];
        settings.extend(connection_limits(
            connections_max,
            connections_per_ip_max,
            idle_ms,
            request_bytes_max,
            text_frame_bytes_max,
        ));
        settings.extend(network.settings());
        settings
    }

    fn conflicts(&self) -> Vec<Conflict> {
        let wildcard = self.advertise.as_ref().filter(|at| at.host.is_wildcard());
        let refuse = |at: &HostPort| Conflict {
            key: "client.advertise",
            why: format!(
                "must be an address that clients can connect to, and {} is a wildcard: use a host \
                 name or an IP address",
                at.host
            ),
        };
        let mut found = Vec::from_iter(wildcard.map(refuse));
        if self.connections_per_ip_max == 0 && self.network.address_limits.is_empty() {
            let why = "is 0, so no client could connect: raise it, or list the allowed addresses \
                       in client.connections-per-ip-overrides";
            found.push(Conflict { key: "client.connections-per-ip-max", why: why.into() });
        }
        found
    }
}

/// The settings of section `client` that limit connections and requests.
fn connection_limits<'a>(
    connections_max: &'a mut u32,
    connections_per_ip_max: &'a mut u32,
    idle_ms: &'a mut u64,
    request_bytes_max: &'a mut u32,
    text_frame_bytes_max: &'a mut u32,
) -> Vec<Setting<'a>> {
    let frame_max = u32::try_from(FRAME_BYTES_MAX).expect("100 MiB fits 32 bits");
    let text_max = u32::try_from(BATCH_BYTES_MAX).expect("a batch limit fits 32 bits");
    vec![
        Setting::new(
            "client.connections-max",
            "Client connections that may be open at once, on all listeners together; further \
             ones are closed at once",
            "The default keeps the memory for connections bounded. Raise it, and the limit on \
             open files, for more clients.",
            whole(connections_max, 1..=1_000_000),
        )
        .kafka("max.connections", KafkaKind::Int),
        Setting::new(
            "client.connections-per-ip-max",
            "Client connections from one IP address that may be open at once; further ones \
             are closed at once",
            "The default equals client.connections-max and so limits nothing. Lower it to \
             protect the node from one faulty host. With 0, only the addresses of \
             client.connections-per-ip-overrides can connect.",
            whole(connections_per_ip_max, 0..=1_000_000),
        )
        .kafka("max.connections.per.ip", KafkaKind::Int),
        Setting::new(
            "client.idle-ms",
            "Client connections without a request for this long are closed, in milliseconds",
            "The default is Kafka's. Lower it below the idle timeout of a firewall or load \
             balancer that drops connections silently.",
            millis(idle_ms, 1000..=86_400_000),
        )
        .kafka("connections.max.idle.ms", KafkaKind::Long),
        Setting::new(
            "client.request-bytes-max",
            "Largest Kafka request that is accepted, in bytes",
            "The default is Kafka's. Lower it on machines with little memory; it must exceed \
             topics.message-bytes-max.",
            bytes(request_bytes_max, 4096..=frame_max),
        )
        .kafka("socket.request.max.bytes", KafkaKind::Int),
        Setting::new(
            "client.text-frame-bytes-max",
            "Largest request of the text protocol, in bytes",
            "The default allows queue entries of 4 MiB. Raise it for larger ones.",
            bytes(text_frame_bytes_max, 1024..=text_max),
        ),
    ]
}

/// `raft`: the port for other nodes, for Raft and replication.
#[derive(Debug, Clone)]
pub struct RaftConfig {
    /// Address to bind.
    pub host: Host,
    /// Port to bind, also the one that other nodes connect to.
    pub port: u16,
    /// The host that other nodes connect to; `None`: `host`.
    pub advertise_host: Option<Host>,
    /// Connections for appends to each other node; 0 for automatic.
    pub replication_connections: u8,
}

impl Default for RaftConfig {
    fn default() -> Self {
        let host = Host("127.0.0.1".into());
        Self { host, port: 6001, advertise_host: None, replication_connections: 0 }
    }
}

impl RaftConfig {
    /// The address to bind.
    pub fn listen(&self) -> HostPort {
        HostPort { host: self.host.clone(), port: self.port }
    }

    /// The address that other nodes connect to.
    pub fn advertised(&self) -> HostPort {
        let host = self.advertise_host.as_ref().unwrap_or(&self.host).clone();
        HostPort { host, port: self.port }
    }
}

impl Section for RaftConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self { host, port, advertise_host, replication_connections } = self;
        vec![
            Setting::new(
                "raft.host",
                "Address on which the node accepts other nodes, for Raft and replication",
                "The default accepts only nodes on this machine, because without security.tls-dir \
                 the port has no authentication and no encryption. In a cluster use an address of a \
                 private network, or certificates.",
                parsed(host, HOST),
            )
            .flag("--raft-host"),
            Setting::new(
                "raft.port",
                "Port for the other nodes; 0: any free port, for a cluster of one only",
                "Change it if another program uses 6001, or if several nodes share a machine.",
                whole(port, 0..=u16::MAX),
            )
            .flag("--raft-port"),
            Setting::new(
                "raft.advertise-host",
                "Host name or address by which other nodes connect to this one; unset: raft.host",
                "Required if raft.host is a wildcard such as 0.0.0.0 and the node has others to \
                 talk to.",
                maybe(advertise_host, HOST),
            )
            .flag("--raft-advertise-host"),
            Setting::new(
                "raft.replication-connections",
                "Connections on which the node sends records to each other node; 0: one for every \
                 four cores, at least 1 and at most 4",
                "Each connection carries a part of the partitions, and can keep one core busy at \
                 each end. Raise it if replication is limited by one core while others are idle. \
                 Nodes may have different values.",
                whole(replication_connections, 0..=8),
            ),
        ]
    }
}

/// `admin`: the port for operators, Prometheus and health checks.
#[derive(Debug, Clone)]
pub struct AdminConfig {
    /// Address to bind.
    pub host: Host,
    /// Port to bind; 0 is any free port.
    pub port: u16,
    /// Further names of this node in requests.
    pub hosts: Vec<Host>,
    /// Whether `/metrics` needs no login.
    pub open_metrics: bool,
}

impl Default for AdminConfig {
    fn default() -> Self {
        let host = Host("127.0.0.1".into());
        Self { host, port: 7071, hosts: Vec::new(), open_metrics: false }
    }
}

impl AdminConfig {
    /// The address to bind.
    pub fn listen(&self) -> HostPort {
        HostPort { host: self.host.clone(), port: self.port }
    }
}

impl Section for AdminConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self { host, port, hosts, open_metrics } = self;
        vec![
            Setting::new(
                "admin.host",
                "Address on which the node accepts operators, Prometheus and health checks",
                "The default accepts only this machine, because the port can change the cluster, and \
                 without security.tls-dir it has no authentication.",
                parsed(host, HOST),
            )
            .flag("--admin-host"),
            Setting::new(
                "admin.port",
                "Port for operators, Prometheus and health checks; 0: any free port",
                "Change it if another program uses 7071, or if several nodes share a machine.",
                whole(port, 0..=u16::MAX),
            )
            .flag("--admin-port"),
            Setting::new(
                "admin.hosts",
                "Further host names by which requests on this machine may reach the admin port",
                "By default, localhost, IP addresses and the names in the other settings are \
                 accepted. Pages in a browser could reach the port by any other name.",
                ValueList { at: hosts, allowed: "a list of host names, separated by commas" },
            ),
            Setting::new(
                "admin.open-metrics",
                "Whether /metrics needs no login on a port with TLS",
                "Off, because metrics name topics and groups. Enable it if Prometheus has no login \
                 and reaches the port through a network that you trust.",
                Switch(open_metrics),
            ),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Config;

    #[test]
    fn a_host_with_a_port_is_read_back_as_it_is_printed() {
        for given in ["a:1", "10.0.0.1:9091", "[::1]:65535", "node-1.example_x.org:9"] {
            assert_eq!(given.parse::<HostPort>().map(|at| at.to_string()), Ok(given.into()));
        }
        for given in [
            "",
            ":",
            "a",
            "a:",
            ":1",
            "a:0",
            "a:+1",
            "a:65536",
            "::1:9",
            "[::1]",
            "a b:1",
            "http://a:1",
            "a:1:2",
            "[a:1",
            "[]:1",
        ] {
            assert_eq!(given.parse::<HostPort>(), Err(NotAnAddress), "{given:?}");
        }
    }

    #[test]
    fn a_wildcard_is_never_advertised() {
        let mut config = Config::default();
        config.client.host = Host("0.0.0.0".into());
        let advertised = |config: &Config| config.client_listeners()[0].advertised();
        assert_eq!(advertised(&config), None);
        config.client.advertise = Some("node1:9091".parse().unwrap());
        assert!(config.client.conflicts().is_empty());
        assert_eq!(advertised(&config).unwrap().to_string(), "node1:9091");
        config.client.advertise = Some("[::]:9091".parse().unwrap());
        assert_eq!(config.client.conflicts().len(), 1);
    }
}
