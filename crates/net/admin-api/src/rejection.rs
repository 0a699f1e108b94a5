//! The ledger of rejections: the errors that clients have got from the nodes.

use std::fmt;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use walrus_types::{NodeId, TimestampMs};

use crate::{
    finding::{Object, ObjectKind},
    group::Missing,
    kind, names,
};

/// The most rejections in a list.
pub const REJECTIONS_MAX: usize = 1_000;

/// `GET /v1/rejections`: the ledgers of all nodes, with the latest rejection first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RejectionList {
    pub items: Vec<Rejection>,
    /// The number of older entries that the list leaves out.
    pub left_out: u64,
    /// Nodes that did not report their ledger.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<Missing>,
}

kind!(RejectionList, "RejectionList");

/// How often one node has given one client one error for one resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Rejection {
    pub node: NodeId,
    /// Missing in the entry that sums up the clients for which the ledger had no room.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caller: Option<Caller>,
    /// A Kafka API such as `Produce`, or `Connection`, `Login`, `TextProtocol` or `SchemaRegistry`.
    pub request: String,
    /// What the client tried, in words: `write to topic images`.
    pub action: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub resource: Option<Resource>,
    /// The name of the error, such as `MessageTooLarge`. `docs/kafka-errors.md` lists them.
    pub reason: String,
    pub class: Class,
    /// The facts of the last rejection, or else what the error means.
    pub why: String,
    /// The remedy; missing for routine errors.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
    /// The configs whose values have decided the last rejection: those of the resource, and
    /// settings of the node. Nodes of an earlier version name none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub decided_by: Vec<String>,
    /// Responses with this error since the node started.
    pub count: u64,
    pub first_at_ms: TimestampMs,
    pub last_at_ms: TimestampMs,
    pub streak: Streak,
}

/// What an error says about the client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[schema(as = RejectionClass)]
#[serde(rename_all = "snake_case")]
pub enum Class {
    /// It is a normal step of the protocol, or the answer to a question.
    Routine,
    /// Failovers cause it for a moment, and the client retries.
    Transient,
    /// The client fails until somebody changes something.
    Fault,
}

impl Class {
    /// The name in JSON.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Routine => "routine",
            Self::Transient => "transient",
            Self::Fault => "fault",
        }
    }

    /// A longer pause between two rejections ends a [`Streak`]. That of a fault is long enough for
    /// a program that crashes and is started again.
    pub const fn pause_ms_max(self) -> u64 {
        match self {
            Self::Routine | Self::Transient => 5_000,
            Self::Fault => 120_000,
        }
    }
}

/// The latest rejections that came without a long pause between them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Streak {
    pub count: u64,
    /// Milliseconds since the first of them.
    pub first_ms: u64,
    /// Milliseconds since the last of them.
    pub last_ms: u64,
}

/// Who was rejected. Clients choose their ids themselves, and the user of a failed login too.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
pub struct Caller {
    /// The `client.id`; missing if the client has sent none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    /// `User:NAME`; missing without a login.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub user: Option<String>,
    /// A name that people know, from the token of the identity provider.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub readable_name: Option<String>,
    /// The IP address.
    pub address: String,
}

impl Caller {
    /// A client of which only the address is known.
    pub fn at(address: std::net::IpAddr) -> Self {
        Self {
            client: None,
            user: None,
            readable_name: None,
            address: address.to_canonical().to_string(),
        }
    }

    /// Whether `name` is its client id, its user or its address.
    pub fn is_named(&self, name: &str) -> bool {
        let is_user = |user: &str| user == name || user.strip_prefix("User:") == Some(name);
        self.client.as_deref() == Some(name)
            || self.user.as_deref().is_some_and(is_user)
            || self.readable_name.as_deref() == Some(name)
            || self.address == name
    }

    /// The object that `walrusctl why` explains for it.
    pub fn object(&self) -> Object {
        ObjectKind::Client.named(self.client.as_ref().unwrap_or(&self.address))
    }
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.client.as_deref().unwrap_or("a client"))?;
        if let Some(user) = &self.user {
            write!(
                f,
                " of {}",
                crate::login::with_readable_name(user, self.readable_name.as_deref())
            )?;
        }
        write!(f, " at {}", self.address)
    }
}

names! {
    /// What a request can be about.
    pub enum ResourceKind {
        Topic = "topic",
        Group = "group",
        TransactionalId = "transactional id",
        Subject = "subject",
        User = "user",
    }
}

impl ResourceKind {
    pub fn named(self, name: &str) -> Resource {
        Resource { kind: self.into(), name: name.to_owned() }
    }
}

/// What a rejected request was about. It need not exist.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[schema(as = RejectedResource)]
pub struct Resource {
    /// `topic`, `group`, `transactional id`, `subject` or `user`.
    pub kind: String,
    pub name: String,
}

impl Resource {
    /// The object that `walrusctl why` explains for it, if there is one.
    pub fn object(&self) -> Option<Object> {
        match ResourceKind::find(&self.kind)? {
            ResourceKind::Topic => Some(ObjectKind::Topic.named(&self.name)),
            ResourceKind::Group => Some(ObjectKind::Group.named(&self.name)),
            ResourceKind::TransactionalId | ResourceKind::Subject | ResourceKind::User => None,
        }
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.name)
    }
}
