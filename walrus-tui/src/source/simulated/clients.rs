//! Clients of the simulated cluster: producers, consumers and others with several libraries.

use walrus_admin_api::{
    connection::{Activity, Client, ClientList, Protocol},
    login::{LoginKind, Whoami},
    rejection::{Caller, Class, Rejection, RejectionList, ResourceKind, Streak},
    security::{User, UserList},
};

use walrus_types::TimestampMs;

use super::{Simulated, node_id};

/// Client ID, library, version, main activity, last request, and share of the node's traffic in
/// percent.
const CLIENTS: [(&str, &str, &str, Activity, &str, u64); 8] = [
    ("checkout-1", "librdkafka", "2.12.1", Activity::Produce, "Produce", 30),
    ("billing-1", "apache-kafka-java", "4.1.0", Activity::Fetch, "Fetch", 20),
    ("billing-1", "apache-kafka-java", "4.1.0", Activity::Group, "Heartbeat", 0),
    ("search-index-2", "librdkafka", "2.12.1", Activity::Fetch, "Fetch", 25),
    ("clickstream", "sarama", "1.45.2", Activity::Produce, "Produce", 20),
    ("audit-sink", "kafka-python", "2.2.15", Activity::Fetch, "Fetch", 5),
    ("", "", "", Activity::Produce, "text", 1),
    ("admin-3", "librdkafka", "2.6.0", Activity::Other, "Metadata", 0),
];

impl Simulated {
    /// All client connections.
    #[must_use]
    pub fn clients(&self) -> ClientList {
        let up = (0..self.nodes.len()).filter(|at| self.nodes[*at].back_at_ms.is_none());
        let items = up.flat_map(|at| (0..CLIENTS.len()).map(move |index| self.client(at, index)));
        let items: Vec<Client> = items.collect();
        let down = (0..self.nodes.len()).filter(|at| self.nodes[*at].back_at_ms.is_some());
        let missing = down.map(|at| walrus_admin_api::group::Missing {
            node: node_id(at),
            why: "connection refused".to_owned(),
        });
        ClientList {
            answered_by: node_id(self.controller),

            next: None,
            missing: missing.collect(),
            usage: self.usage(&items),
            items,
        }
    }

    /// One client was rejected some minutes before the demo began.
    pub(super) fn rejections(&self) -> RejectionList {
        let at = TimestampMs(super::BEGAN + 1_800_000);
        let ago_ms = self.now().0.abs_diff(at.0);
        let caller = Caller {
            client: Some("billing-1".to_owned()),
            user: Some("User:billing".to_owned()),
            readable_name: None,
            address: "10.0.4.12".to_owned(),
        };
        let rejection = Rejection {
            node: node_id(0),
            caller: Some(caller),
            request: "Produce".to_owned(),
            action: "write to topic invoices".to_owned(),
            resource: Some(ResourceKind::Topic.named("invoices")),
            reason: "TopicAuthorizationFailed".to_owned(),
            class: Class::Fault,
            why: "no ACL allows it".to_owned(),
            next: Some("walrusctl acl allow billing write topic:invoices".to_owned()),
            decided_by: Vec::new(),
            count: 12,
            first_at_ms: at,
            last_at_ms: at,
            streak: Streak { count: 12, first_ms: ago_ms, last_ms: ago_ms },
        };
        RejectionList { items: vec![rejection], ..RejectionList::default() }
    }

    fn client(&self, at: usize, index: usize) -> Client {
        let life = &self.nodes[at];
        let number = u64::try_from(index).unwrap_or(0);
        let (name, software, version, mostly, last, share) = CLIENTS[index];
        let said = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let for_ms = (self.now_ms - life.began_ms) * (number + 1) / 9;
        let (bytes_in, bytes_out) = match mostly {
            Activity::Produce => (life.traffic.bytes_in * share / 100, for_ms / 4),
            _ if share == 0 => (for_ms / 5, for_ms / 3),
            _ => (for_ms / 5, life.traffic.bytes_out * share / 100),
        };
        Client {
            node: node_id(at),
            connection: number * 7 + 3,
            address: format!("10.0.4.{}:{}", 11 + index, 40_000 + 311 * (index + 1) + at),
            user: Some(if name.is_empty() { "User:ANONYMOUS" } else { "User:orders" }.to_owned()),
            tls: Some(!name.is_empty()),
            client_id: said(name),
            software: said(software),
            software_version: said(version),
            readable_name: None,
            protocol: if last == "text" { Protocol::Text } else { Protocol::Kafka },
            for_ms,
            requests: life.traffic.requests * (share + 1) / 100,
            under_way: u64::from(mostly == Activity::Fetch),
            bytes_in,
            bytes_out,
            last: Some(last.to_owned()),
            idle_ms: Some(if share == 0 { 2_300 * (number + 1) } else { 40 * number }),
            mostly: Some(mostly),
            throttled: None,
        }
    }
}

/// The users of the simulated cluster.
pub(super) fn users() -> UserList {
    let both = ["SCRAM-SHA-256", "SCRAM-SHA-512"];
    let user = |(name, mechanisms, role): (&str, &[&str], &str)| User {
        user: name.to_owned(),
        mechanisms: mechanisms.iter().map(ToString::to_string).collect(),
        role: (!role.is_empty()).then(|| role.to_owned()),
    };
    let all = [
        ("CN=backup,O=Example", &[][..], "operator"),
        ("billing", &both, ""),
        ("grafana", &both, "viewer"),
        ("orders", &both[..1], ""),
    ];
    UserList { tls: true, items: all.map(user).to_vec() }
}

/// The demo asks for no login.
pub(super) fn whoami() -> Whoami {
    Whoami {
        user: None,
        login: LoginKind::None,
        token: None,
        role: Some("admin".to_owned()),
        role_because: "the demo needs no login".to_owned(),
        unrestricted_because: Some("the demo enforces none".to_owned()),
        acls: Vec::new(),
        acls_left_out: 0,
        notes: Vec::new(),
    }
}
