//! Opens the ports for clients and other nodes, before anything else is opened, so that a port in
//! use is detected early. Also determines the addresses that the node registers.

use std::{io, net::SocketAddr};

use tracing::warn;
use walrus_config::{CLIENT, Config, HostPort, Source};
use walrus_frontend::net::{listener, local_endpoint::ListenerId};
use walrus_host::{
    net::{TcpListener, listen},
    spawn_blocking,
};
use walrus_metadata::{Address, Addresses};
use walrus_raft::RaftPeer;

/// Connections of other nodes that may wait for an accept.
const BACKLOG: i32 = 1024;

/// Why a port cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum ListenError {
    /// A client port.
    #[error(transparent)]
    System(#[from] io::Error),
    /// The peer port.
    #[error(
        "cannot open the peer port on {at}: {error}\n  \
         next: set --raft-host and --raft-port to a free address of this machine"
    )]
    Peers { at: HostPort, error: io::Error },
}

#[derive(Debug)]
pub struct Listeners {
    pub clients: ClientListeners,
    /// The peer port, or why it is not open.
    pub peers: Result<TcpListener, ListenError>,
}

impl Listeners {
    /// Opens the ports.
    ///
    /// # Errors
    /// A required port cannot be opened. The peer port is optional if the settings name neither
    /// other nodes nor this port.
    pub async fn open(config: &Config) -> Result<Self, ListenError> {
        let clients = ClientListeners::take(config).await?;
        let at = config.raft.listen();
        let bound = resolve(&at).await.and_then(|address| listen(address, BACKLOG));
        let peers = bound.map_err(|error| ListenError::Peers { at, error });
        let is_chosen = *config.source("raft.port") != Source::Default;
        match peers {
            Err(why) if config.cluster.expects_others() || is_chosen => return Err(why),
            Err(ref why) => {
                warn!(%why, "the peer port is not open: no other node can join this one");
            }
            Ok(_) => warn_of_hosts(config),
        }
        Ok(Self { clients, peers })
    }

    /// The address of this node in the metadata quorum.
    pub fn peer(&self, config: &Config) -> RaftPeer {
        let HostPort { host, port } = config.raft.advertised();
        let port = self
            .peers
            .as_ref()
            .ok()
            .and_then(|door| door.local_addr().ok())
            .map_or(port, |at| at.port());
        RaftPeer { node: config.node.id, host: host.as_str().to_owned(), port }
    }

    /// The addresses that this node registers. A wildcard address is only valid on this machine, so
    /// the host of the peer port replaces it.
    pub fn addresses(&self, config: &Config, admin: SocketAddr) -> NodeAddresses {
        let RaftPeer { host, port, .. } = self.peer(config);
        let named = |at: HostPort, port: u16| {
            let host = if at.host.is_wildcard() { host.clone() } else { at.host.as_str().into() };
            Address { host, port }
        };
        let listeners =
            config.client_listeners().into_iter().enumerate().map(|(at, configured)| {
                let address = match configured.advertise {
                    Some(at) => named(at.clone(), at.port),
                    None => named(configured.bind, self.clients.address(ListenerId(at)).port()),
                };
                (configured.name, address)
            });
        let mut listeners: Vec<_> = listeners.collect();
        let (_, mut client) = listeners.remove(0);
        if config.node.controller_only {
            client = Address::none();
            listeners.clear();
        }
        let admin = named(config.admin.listen(), admin.port());
        let addresses = Addresses { client, peer: Address { host, port }, admin };
        NodeAddresses { addresses, listeners }
    }
}

/// The addresses that a node registers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeAddresses {
    /// Addresses of the ports that every node has.
    pub addresses: Addresses,
    /// Addresses of further client listeners, by name.
    pub listeners: Vec<(String, Address)>,
}

#[derive(Debug)]
pub struct ClientListeners(Vec<ClientListener>);

/// A listening socket. `localhost` has two addresses, so a port may have two sockets.
#[derive(Debug)]
struct ClientListener {
    id: ListenerId,
    name: String,
    address: SocketAddr,
    /// `None` while clients must not connect.
    listener: Option<TcpListener>,
}

impl ClientListeners {
    /// Binds all ports. A node that waits for others closes them again until it serves, so that
    /// clients use another node meanwhile.
    async fn take(config: &Config) -> io::Result<Self> {
        let mut ports = Vec::new();
        let is_default = *config.source("client.host") == Source::Default;
        for (at, configured) in config.client_listeners().into_iter().enumerate() {
            let id = ListenerId(at);
            let name = configured.name;
            let first = listener::bind(&name, resolve(&configured.bind).await?)?;
            let address = first.local_addr()?;
            let is_localhost = configured.bind.host.is_localhost() || name == CLIENT && is_default;
            let other = is_localhost.then(|| listener::bind_other_loopback(address)).flatten();
            for listener in [first].into_iter().chain(other) {
                let address = listener.local_addr()?;
                let listener = (!config.cluster.expects_others()).then_some(listener);
                ports.push(ClientListener { id, name: name.clone(), address, listener });
            }
        }
        Ok(Self(ports))
    }

    /// The address of a listener, with the port that the system chose.
    ///
    /// # Panics
    /// The configuration has no such listener.
    pub fn address(&self, of: ListenerId) -> SocketAddr {
        let door = self.0.iter().find(|door| door.id == of);
        door.expect("every configured listener has a port").address
    }

    /// Starts to accept connections.
    ///
    /// # Errors
    /// Another process has taken a port meanwhile.
    pub fn open(self) -> io::Result<Vec<(ListenerId, TcpListener)>> {
        let open = |ClientListener { id, name, address, listener }| {
            Ok((id, listener.map_or_else(|| listener::bind(&name, address), Ok)?))
        };
        self.0.into_iter().map(open).collect()
    }
}

/// Warns if other nodes cannot connect.
fn warn_of_hosts(config: &Config) {
    let at = config.raft.listen();
    if config.raft.advertised().host.is_wildcard() {
        warn!(%at, "other nodes cannot connect to this one: set --raft-advertise-host");
    }
}

async fn resolve(at: &HostPort) -> io::Result<SocketAddr> {
    let address = at.clone();
    let found = spawn_blocking(move || address.resolve()).await?;
    found.map_err(|error| io::Error::new(error.kind(), format!("cannot resolve {at}: {error}")))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use walrus_config::Flags;

    use super::*;

    fn config(flags: Flags) -> Config {
        let port = |given: Option<String>| given.or(Some("0".into()));
        let flags = Flags { client_port: port(flags.client_port.clone()), ..flags };
        Config::load(&flags, &BTreeMap::new()).unwrap()
    }

    #[tokio::test]
    async fn a_wildcard_is_advertised_by_the_name_that_other_nodes_know() {
        let given = Flags {
            raft_port: Some("0".into()),
            client_host: Some("0.0.0.0".into()),
            admin_host: Some("::".into()),
            raft_advertise_host: Some("node7".into()),
            ..Flags::default()
        };
        let ports = Listeners::open(&config(given.clone())).await.unwrap();
        let advertised =
            ports.addresses(&config(given.clone()), "[::]:7".parse().unwrap()).addresses;
        let shown = |at: &Address| format!("{}:{}", at.host, at.port);
        let peer = ports.peers.as_ref().unwrap().local_addr().unwrap().port();
        let client = ports.clients.address(ListenerId(0)).port();
        assert_eq!(shown(&advertised.client), format!("node7:{client}"));
        assert_eq!(shown(&advertised.peer), format!("node7:{peer}"));
        assert_eq!(shown(&advertised.admin), "node7:7");
        let given = Flags { client_advertise: Some("kafka:9".into()), ..given };
        let admin = "127.0.0.1:7".parse().unwrap();
        let advertised = ports.addresses(&config(given), admin).addresses;
        assert_eq!(shown(&advertised.client), "kafka:9");
    }

    #[tokio::test]
    async fn every_listener_has_a_port_and_an_address_of_its_own() {
        let listeners = ["far=0.0.0.0:0,advertise=kafka.example.org:443", "in=localhost:0"];
        let given = Flags {
            raft_port: Some("0".into()),
            listener: listeners.map(str::to_owned).to_vec(),
            ..Flags::default()
        };
        let config = config(given);
        let ports = Listeners::open(&config).await.unwrap();
        let inside = ports.clients.address(ListenerId(2)).port();
        let found = ports.addresses(&config, "127.0.0.1:7".parse().unwrap());
        let listeners = found.listeners.iter();
        let listeners: Vec<String> =
            listeners.map(|(name, at)| format!("{name}={}:{}", at.host, at.port)).collect();
        let expected = ["far=kafka.example.org:443".to_owned(), format!("in=localhost:{inside}")];
        assert_eq!(listeners, expected);
        let open = ports.clients.open().unwrap();
        for id in [0, 1, 2].map(ListenerId) {
            let mut addresses = open.iter().filter(|(listener, _)| *listener == id);
            let (_, first) = addresses.next().unwrap();
            let at = SocketAddr::from(([127, 0, 0, 1], first.local_addr().unwrap().port()));
            assert!(walrus_host::net::TcpStream::connect(at).await.is_ok(), "{id:?}");
            for (_, other) in addresses {
                assert_eq!(
                    other.local_addr().unwrap(),
                    format!("[::1]:{}", at.port()).parse().unwrap()
                );
            }
        }
    }

    #[tokio::test]
    async fn a_peer_port_that_is_taken_is_an_error_only_where_it_was_asked_for() {
        let taken = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = taken.local_addr().unwrap().port();
        let mut alone = config(Flags::default());
        alone.raft.port = port;
        let ports = Listeners::open(&alone).await.unwrap();
        let why = ports.peers.unwrap_err().to_string();
        assert!(why.contains(&port.to_string()) && why.contains("\n  next: "), "{why}");
        let chosen = config(Flags { raft_port: Some(port.to_string()), ..Flags::default() });
        assert!(matches!(Listeners::open(&chosen).await, Err(ListenError::Peers { .. })));
        alone.cluster.join = Some("127.0.0.1:1".parse().unwrap());
        assert!(matches!(Listeners::open(&alone).await, Err(ListenError::Peers { .. })));
    }

    #[tokio::test]
    async fn clients_of_a_node_that_waits_for_others_are_not_kept_waiting() {
        let mut config = config(Flags { raft_port: Some("0".into()), ..Flags::default() });
        config.cluster.join = Some("127.0.0.1:1".parse().unwrap());
        let ports = Listeners::open(&config).await.unwrap();
        let at = ports.clients.address(ListenerId(0));
        assert!(walrus_host::net::TcpStream::connect(at).await.is_err());
        let _open = ports.clients.open().unwrap();
        assert!(walrus_host::net::TcpStream::connect(at).await.is_ok());
    }
}
