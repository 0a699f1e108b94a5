//! Client connections: one entry for each connection to a client port.
//!
//! Clients choose their names themselves. Nodes shorten them and remove control characters, but do
//! not verify them.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::NodeId;

use crate::{group::Missing, kind, login::with_readable_name};

/// Connections in one page, at most.
pub const CLIENTS_PAGE_MAX: usize = 1_000;

/// The software name with which Walrus' own programs connect when they only look at the cluster.
/// Such a connection is listed, but counts in no rate, plan or diagnosis.
pub const OWN_SOFTWARE: &str = "walrus-look";

/// `GET /v1/clients`: a page of connections, ordered by node and then by age, oldest first.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct ClientList {
    /// The node that responded.
    pub answered_by: NodeId,
    pub items: Vec<Client>,
    /// The value of `after` for the next page; missing on the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// Nodes that did not report their connections.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<Missing>,
    /// What each client id does now, the busiest first; only in the first page.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub usage: Vec<crate::usage::ClientUsage>,
}

kind!(ClientList, "ClientList");

/// A client connection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Client {
    /// The node that the client is connected to.
    pub node: NodeId,
    /// The number of the connection on that node. Newer connections have greater numbers; a restart
    /// begins again.
    pub connection: u64,
    /// The remote address.
    pub address: String,
    /// The `client.id` of Kafka clients; missing until the client sent it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_id: Option<String>,
    /// The user who has logged in, as `User:NAME`; `User:ANONYMOUS` without a login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// A name that people know, from the token of the identity provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readable_name: Option<String>,
    /// Whether the connection uses TLS; missing for nodes of an earlier version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<bool>,
    /// The client library; missing until the client sent it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub software: Option<String>,
    /// The version of the client library.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub software_version: Option<String>,
    pub protocol: Protocol,
    /// Milliseconds since the client connected.
    pub for_ms: u64,
    /// Requests received.
    pub requests: u64,
    /// Requests without a response yet.
    pub under_way: u64,
    /// Bytes of requests.
    pub bytes_in: u64,
    /// Bytes of responses.
    pub bytes_out: u64,
    /// The name of the last request; missing before the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last: Option<String>,
    /// Milliseconds since the last request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub idle_ms: Option<u64>,
    /// The most frequent kind of request; missing before the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mostly: Option<Activity>,
    /// Missing if the client has never exceeded a quota.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub throttled: Option<Throttled>,
}

impl Client {
    /// Whether one of Walrus' own programs only looks at the cluster through this connection.
    pub fn is_own(&self) -> bool {
        self.software.as_deref() == Some(OWN_SOFTWARE)
    }

    /// The user for a list: without its type, and with its readable name.
    pub fn shown_user(&self) -> Option<String> {
        let user = self.user.as_deref()?.trim_start_matches("User:");
        Some(with_readable_name(user, self.readable_name.as_deref()))
    }
}

/// How quotas have slowed a connection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Throttled {
    /// The quota that it exceeded last, such as `producer_byte_rate`.
    pub quota: String,
    /// Milliseconds of all its pauses together.
    pub total_ms: u64,
    /// Milliseconds since its last pause ended; 0 while that lasts.
    pub ago_ms: u64,
}

impl Client {
    /// The quota that has paused the connection within the last ten seconds.
    #[must_use]
    pub fn throttled_by(&self) -> Option<&str> {
        self.throttled
            .as_ref()
            .filter(|pause| pause.ago_ms < 10_000)
            .map(|pause| pause.quota.as_str())
    }
}

/// The protocol of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Protocol {
    /// Nothing was received yet.
    Unknown,
    /// The Kafka protocol.
    Kafka,
    /// The text protocol.
    Text,
    /// A protocol that this version does not know.
    #[serde(other)]
    Other,
}

/// The main activity of a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Activity {
    /// Produce requests.
    Produce,
    /// Fetch requests.
    Fetch,
    /// Requests of consumer groups: joins, heartbeats, commits.
    Group,
    /// Any other requests.
    #[serde(other)]
    Other,
}

impl Activity {
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Produce => "produce",
            Self::Fetch => "fetch",
            Self::Group => "group",
            Self::Other => "other",
        }
    }
}
