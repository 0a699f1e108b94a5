//! The client of a request.

use std::{net::SocketAddr, sync::Arc};

use tokio::sync::Notify;

use super::{clients::Connection, local_endpoint::LocalEndpoint};
use crate::login::Session;

/// The client of a connection.
#[derive(Debug)]
pub struct Client {
    /// The address of the client.
    pub peer: SocketAddr,
    /// The listener and address of this node that the client connected to.
    pub local: LocalEndpoint,
    /// Statistics of the connection, and the client's software name after ApiVersions (KIP-511).
    pub connection: Arc<Connection>,
    /// Who the client is.
    pub session: Session,
    /// Ends the wait of the Fetch requests that were read so far.
    pub end_fetch_waits: Arc<Notify>,
}
