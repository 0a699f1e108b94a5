//! Checks that involve settings of several sections.

use super::{Config, Login, Tls, setting::Conflict};

/// The room that a request needs beside its batch.
pub(super) const REQUEST_OVERHEAD_BYTES: u64 = 1024;

impl Config {
    /// All contradictions between sections. Each section checks its own settings.
    pub(super) fn contradictions(&self) -> Vec<Conflict> {
        let mut found = Vec::new();
        let mut at_most = |key, value: u64, other: &str, limit: u64, reason: &str| {
            if value > limit {
                let why = format!("is {value} and must be at most {limit}, {other}: {reason}");
                found.push(Conflict { key, why });
            }
        };
        let Self { client, memory, topics, storage, .. } = self;
        let request = u64::from(client.request_bytes_max);
        at_most(
            "client.request-bytes-max",
            request,
            "which is memory.requests-bytes-max",
            memory.requests_bytes_max,
            "otherwise the largest request would not fit",
        );
        at_most(
            "client.text-frame-bytes-max",
            client.text_frame_bytes_max.into(),
            "which is memory.requests-bytes-max",
            memory.requests_bytes_max,
            "otherwise the largest request would not fit",
        );
        at_most(
            "failover.election-timeout-ms",
            self.failover.election_timeout_ms,
            "which is 30 % of failover.lease-ms",
            self.failover.lease_ms * 3 / 10,
            "an election must end before the leases do",
        );
        let message = u64::from(topics.message_bytes_max);
        at_most(
            "topics.message-bytes-max",
            message,
            "which is client.request-bytes-max less 1 KiB",
            request - REQUEST_OVERHEAD_BYTES,
            "a request carries the batch",
        );
        at_most(
            "topics.message-bytes-max",
            message,
            "which is half of a file of the write-ahead log",
            storage.wal_ring().file_bytes / 2,
            "a batch must fit into one file of the write-ahead log",
        );
        at_most(
            "topics.min-insync-replicas",
            topics.min_insync_replicas.unsigned_abs().into(),
            "which is topics.replication-factor",
            topics.replication_factor.unsigned_abs().into(),
            "otherwise no producer with acks=all could write",
        );
        found.extend(self.shared_ports());
        found.extend(self.unreachable());
        found.extend(self.impossible_security());
        found
    }

    /// Listeners that lack what their TLS or their logins need.
    fn impossible_security(&self) -> Vec<Conflict> {
        let mut found = Vec::new();
        let mut takes_tokens = false;
        for listener in self.client_listeners() {
            let name = &listener.name;
            let (tls, logins) = self.security_of(&listener);
            if tls != Tls::Off && self.security.tls() == Tls::Off {
                let why = format!(
                    "has tls={tls} for {name}, and the node has no TLS: set security.tls-dir, and \
                     security.tls to optional or required"
                );
                found.push(Conflict { key: "listeners", why });
            }
            let has_plain = logins.has(Login::Plain) && self.security.plain_without_tls;
            if tls == Tls::Off && logins.are_required() && !logins.has_any_scram() && !has_plain {
                let key = if listener.login.is_some() { "listeners" } else { "security.login" };
                let why = format!(
                    "lets nobody log in at the listener {name}: plain and oauthbearer work only over \
                     TLS; turn it on, or use scram"
                );
                found.push(Conflict { key, why });
            }
            if tls != Tls::Required
                && listener.client_auth.unwrap_or(self.security.client_auth)
                    == crate::ClientAuth::Required
            {
                let key = if listener.client_auth.is_some() {
                    "listeners"
                } else {
                    "security.client-auth"
                };
                let why = format!(
                    "requires certificates at the listener {name}: require TLS there too, or give it client-auth=none"
                );
                found.push(Conflict { key, why });
            }
            takes_tokens |= logins.has(Login::OauthBearer);
        }
        if takes_tokens {
            let why = "must be set, because clients log in with oauthbearer";
            for key in self.oauth.missing() {
                found.push(Conflict { key, why: why.into() });
            }
        } else if self.oauth.client_id.is_some() {
            let why = "must be set, because people log in with oauth.client-id";
            for key in self.oauth.missing() {
                found.push(Conflict { key, why: why.into() });
            }
        }
        found
    }

    /// Addresses by which other nodes could not connect to this one. They do not matter for a
    /// cluster of one.
    fn unreachable(&self) -> Vec<Conflict> {
        if !self.cluster.expects_others() {
            return Vec::new();
        }
        let reason = self.cluster.key();
        let advertised = self.raft.advertised();
        let host = advertised.host.is_wildcard().then(|| Conflict {
            key: "raft.advertise-host",
            why: format!(
                "must be an address that other nodes can connect to, because {reason} is set, and \
                 {} is a wildcard: use a host name or an IP address",
                advertised.host
            ),
        });
        let port = (advertised.port == 0).then(|| Conflict {
            key: "raft.port",
            why: format!(
                "is 0, but {reason} is set: use a fixed port, so that other nodes find this one \
                 after a restart"
            ),
        });
        host.into_iter().chain(port).collect()
    }

    /// Ports that two listeners would bind on the same address.
    fn shared_ports(&self) -> Vec<Conflict> {
        let mut ports = vec![
            ("client.port", None, self.client.listen()),
            ("raft.port", None, self.raft.listen()),
            ("admin.port", None, self.admin.listen()),
        ];
        for (key, addresses) in [
            ("registry.port", self.registry_listen()),
            ("redpanda.admin-port", self.redpanda.admin_listen(&self.client.host)),
            ("redpanda.proxy-port", self.redpanda.proxy_listen(&self.client.host)),
        ] {
            ports.extend(addresses.into_iter().map(|at| (key, None, at)));
        }
        let further = self.listeners.further.iter();
        ports.extend(
            further.map(|listener| ("listeners", Some(&*listener.name), listener.bind.clone())),
        );
        let mut found = Vec::new();
        for (at, (key, name, address)) in ports.iter().enumerate() {
            for (other_key, other_name, other) in &ports[..at] {
                let meet = address.host == other.host
                    || address.host.is_wildcard()
                    || other.host.is_wildcard();
                if address.port != 0 && address.port == other.port && meet {
                    let other = other_name.unwrap_or(other_key);
                    let is = match name {
                        Some(name) => format!("uses port {} for {name}", address.port),
                        None => format!("is {}", address.port),
                    };
                    let why = format!("{is}, and {other} uses the same port: change one of them");
                    found.push(Conflict { key, why });
                }
            }
        }
        found
    }
}
