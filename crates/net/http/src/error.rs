//! Why a request to an admin port has no result.

use walrus_admin_api::{ApiError, Code, Endpoint, ErrorDocument};

/// Why a request has no result.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// The connection failed, so the node did not receive the request.
    #[error("{endpoint}: {why}")]
    Unreachable {
        endpoint: Endpoint,
        /// The error of the system.
        why: String,
    },
    /// The request was sent, but no response came: its outcome is unknown.
    #[error("{endpoint} did not respond: {why}")]
    NoAnswer { endpoint: Endpoint, why: String },
    /// The response is not from a node's admin port, or from an incompatible version.
    #[error("{endpoint} sent an unexpected response: {why}")]
    NotUnderstood { endpoint: Endpoint, why: String },
    /// The node returned an error.
    #[error("{error}")]
    Refused {
        endpoint: Endpoint,
        error: ApiError,
        /// The response lists the routes of the node.
        lists_routes: bool,
    },
}

impl ClientError {
    /// The error that the node returned, if it returned one.
    pub const fn refusal(&self) -> Option<&ApiError> {
        match self {
            Self::Refused { error, .. } => Some(error),
            Self::Unreachable { .. } | Self::NoAnswer { .. } | Self::NotUnderstood { .. } => None,
        }
    }

    /// Whether the node does not have the route, as opposed to the thing that the request names.
    /// All versions use the same code for both, but list their routes only in the first case.
    pub fn lacks_route(&self) -> bool {
        matches!(self, Self::Refused { error, lists_routes: true, .. } if error.code == Code::NotFound)
    }

    /// One error for a request that has failed at each endpoint. An unknown outcome counts most.
    pub fn of_all(mut all: Vec<Self>) -> Self {
        all.sort_by_key(|error| match error {
            Self::NoAnswer { .. } => 0,
            Self::Refused { .. } => 1,
            Self::Unreachable { .. } | Self::NotUnderstood { .. } => 2,
        });
        let mut first = all.remove(0);
        if let Self::Unreachable { why, .. } | Self::NoAnswer { why, .. } = &mut first {
            why.extend(all.iter().map(|other| format!("; {other}")));
        }
        first
    }

    /// Whether the request may succeed later or at another node.
    pub fn is_passing(&self) -> bool {
        match self {
            Self::Unreachable { .. } | Self::NoAnswer { .. } => true,
            Self::NotUnderstood { .. } => false,
            Self::Refused { error, .. } => matches!(
                error.code,
                Code::Starting
                    | Code::Stopping
                    | Code::Unavailable
                    | Code::Unknown
                    | Code::NotLeader
            ),
        }
    }
}

/// The error in the body of a response.
pub fn refused(at: &Endpoint, status: u16, bytes: &[u8]) -> ClientError {
    let endpoint = at.clone();
    match serde_json::from_slice::<ErrorDocument>(bytes) {
        Ok(ErrorDocument { error, routes }) => {
            ClientError::Refused { endpoint, error, lists_routes: !routes.is_empty() }
        }
        Err(_of_something_else) => {
            let why = match admin_address_in(bytes) {
                Some(admin) => format!(
                    "it is a port for Kafka clients, not an admin port; next: use --endpoint {}",
                    reachable(admin, at)
                ),
                None => format!("HTTP {status} without an error document of this API"),
            };
            ClientError::NotUnderstood { endpoint, why }
        }
    }
}

/// The address that a node's client port names in its response to HTTP.
fn admin_address_in(body: &[u8]) -> Option<Endpoint> {
    let start = "This port is for Kafka clients. The admin API is at http://";
    let (address, _) = str::from_utf8(body).ok()?.strip_prefix(start)?.split_once('/')?;
    address.parse().ok()
}

/// A node that listens on all interfaces is reached at the host of its client port.
fn reachable(admin: Endpoint, client_port: &Endpoint) -> Endpoint {
    if admin.is_reachable() { admin } else { client_port.with_port(admin.port()) }
}
