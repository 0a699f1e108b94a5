//! The listener that a client uses. The addresses of brokers in its responses depend on it.

use std::net::SocketAddr;

/// The index of a listener in
/// [`Config::client_listeners`](walrus_config::Config::client_listeners).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct ListenerId(pub usize);

/// The listener and local address of a client connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LocalEndpoint {
    /// The listener that accepted the connection.
    pub listener: ListenerId,
    /// The address of this machine that the client connected to.
    pub at: SocketAddr,
}
