//! Configures librdkafka for all workloads.
//!
//! This file translates settings such as acks, linger and batch size to librdkafka's properties.
//! `-X key=value` is applied last, so it can override any property.

use std::{
    collections::BTreeMap,
    net::{SocketAddr, ToSocketAddrs as _},
};

use anyhow::{Result, bail};
use rdkafka::ClientConfig;
use serde::Serialize;

/// The variable with `sasl.password`, which must stand neither on a command line nor in a report.
const PASSWORD: &str = "WALRUS_LOAD_PASSWORD";

/// Kafka's `acks`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Acks {
    /// No acknowledgement
    #[value(name = "0")]
    None,
    /// The leader has written the record
    #[value(name = "1")]
    Leader,
    /// The write quorum has the record (Kafka: all in-sync replicas)
    All,
}

impl Acks {
    fn as_property(self) -> &'static str {
        match self {
            Self::None => "0",
            Self::Leader => "1",
            Self::All => "all",
        }
    }
}

/// Kafka's compression types.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Compression {
    None,
    Gzip,
    Snappy,
    Lz4,
    Zstd,
}

impl Compression {
    fn as_property(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Gzip => "gzip",
            Self::Snappy => "snappy",
            Self::Lz4 => "lz4",
            Self::Zstd => "zstd",
        }
    }
}

/// The addresses of the cluster, and properties of librdkafka that override all others.
#[derive(Debug, Clone, Serialize, clap::Args)]
pub struct Cluster {
    /// Addresses of brokers: host:port, separated by commas
    #[arg(long, short = 'b', default_value = "127.0.0.1:9091", global = true)]
    pub bootstrap: String,
    /// Set any property of librdkafka; repeatable. WALRUS_LOAD_PASSWORD sets sasl.password
    #[arg(short = 'X', value_name = "KEY=VALUE", global = true)]
    pub properties: Vec<String>,
}

impl Cluster {
    /// A cluster without overridden properties.
    pub fn at(bootstrap: impl Into<String>) -> Self {
        Self { bootstrap: bootstrap.into(), properties: Vec::new() }
    }

    /// Adds properties. Those of the command line override them.
    #[must_use]
    pub fn with(&self, properties: &BTreeMap<String, String>) -> Self {
        let given = properties.iter().map(|(key, value)| format!("{key}={value}"));
        let properties = given.chain(self.properties.iter().cloned()).collect();
        Self { bootstrap: self.bootstrap.clone(), properties }
    }

    /// A name such as `localhost` resolves to `::1` first, but brokers under test listen on IPv4,
    /// so a name with addresses of both families is resolved as IPv4. Nothing else is restricted:
    /// a cluster may have only IPv6, and glibc then rejects even 127.0.0.1 on a machine that has no
    /// network.
    fn address_family(&self) -> &'static str {
        for server in self.bootstrap.split(',') {
            // librdkafka reports a name that cannot be resolved.
            let Ok(addresses) = server.trim().to_socket_addrs() else { continue };
            if has_both_families(addresses.as_slice()) {
                return "v4";
            }
        }
        "any"
    }

    fn base(&self) -> ClientConfig {
        let mut config = ClientConfig::new();
        config
            .set("bootstrap.servers", &self.bootstrap)
            .set("client.id", "walrus-load")
            // Nagle's algorithm would add latency that is not the broker's.
            .set("socket.nagle.disable", "true")
            .set("broker.address.family", self.address_family())
            .set("reconnect.backoff.ms", "20")
            .set("reconnect.backoff.max.ms", "500")
            .set("log_level", "3");
        if let Ok(password) = std::env::var(PASSWORD) {
            config.set("sasl.password", password);
        }
        config
    }

    fn with_overrides(&self, mut config: ClientConfig) -> Result<ClientConfig> {
        for property in &self.properties {
            let Some((key, value)) = property.split_once('=') else {
                bail!("-X {property}: expected KEY=VALUE, for example -X socket.timeout.ms=10000");
            };
            config.set(key, value);
        }
        let has = |key, part| config.get(key).is_some_and(|set| set.to_lowercase().contains(part));
        if !cfg!(feature = "tls")
            && (has("security.protocol", "ssl") || has("sasl.mechanism", "scram"))
        {
            bail!(
                "this walrus-load was built without TLS and SCRAM; next: use that of the package or \
                 the image, or install libssl-dev and run: cargo build --release -p walrus-load \
                 --features tls"
            );
        }
        Ok(config)
    }

    /// Properties of a client that creates topics or requests metadata.
    pub fn admin(&self) -> Result<ClientConfig> {
        self.with_overrides(self.base())
    }

    /// Properties of a producer.
    pub fn producer(&self, settings: &Producing) -> Result<ClientConfig> {
        let Producing {
            acks,
            idempotence,
            linger_ms,
            batch_bytes,
            compression,
            queue_records,
            queue_kbytes,
            message_timeout_ms,
        } = settings;
        if *idempotence && *acks != Acks::All {
            bail!("--idempotence needs --acks all");
        }
        let mut config = self.base();
        config
            .set("acks", acks.as_property())
            .set("enable.idempotence", idempotence.to_string())
            .set("linger.ms", linger_ms.to_string())
            .set("batch.size", batch_bytes.to_string())
            // Only bytes and linger close a batch, as in the Java client.
            .set("batch.num.messages", "1000000")
            .set("compression.type", compression.as_property())
            .set("queue.buffering.max.messages", queue_records.to_string())
            .set("queue.buffering.max.kbytes", queue_kbytes.to_string())
            .set("message.timeout.ms", message_timeout_ms.to_string());
        self.with_overrides(config)
    }

    /// Properties of a member of a consumer group, with librdkafka's defaults for sessions.
    pub fn member(&self, group: &str) -> Result<ClientConfig> {
        let mut config = self.base();
        config.set("group.id", group).set("auto.offset.reset", "latest");
        self.with_overrides(config)
    }

    /// Properties of a consumer with assigned partitions that commits nothing.
    pub fn consumer(&self) -> Result<ClientConfig> {
        let mut config = self.base();
        config
            // librdkafka requires a group id even with assign(). Nothing is committed to it.
            .set("group.id", "walrus-load")
            .set("enable.auto.commit", "false")
            .set("enable.auto.offset.store", "false")
            .set("enable.partition.eof", "true")
            .set("auto.offset.reset", "error")
            .set("fetch.wait.max.ms", "100");
        self.with_overrides(config)
    }
}

fn has_both_families(addresses: &[SocketAddr]) -> bool {
    addresses.iter().any(SocketAddr::is_ipv4) && addresses.iter().any(SocketAddr::is_ipv6)
}

/// Settings of a producer.
#[derive(Debug, Clone, Serialize, clap::Args)]
pub struct Producing {
    /// Acknowledgement to wait for, as Kafka's acks
    #[arg(long, value_enum, default_value = "all")]
    pub acks: Acks,
    /// Use an idempotent producer, so that retries are stored once (needs --acks all)
    #[arg(long)]
    pub idempotence: bool,
    /// Longest time that a record waits for its batch to fill, in milliseconds
    #[arg(long, default_value_t = 5.0)]
    pub linger_ms: f64,
    /// Largest batch, in bytes
    #[arg(long, default_value_t = 131_072)]
    pub batch_bytes: u32,
    /// Compression of the batches
    #[arg(long, value_enum, default_value = "none")]
    pub compression: Compression,
    /// Most records that the producer buffers; sending waits when it is full
    #[arg(long, default_value_t = 200_000)]
    pub queue_records: u32,
    /// Most KiB that the producer buffers; sending waits when it is full
    #[arg(long, default_value_t = 65_536)]
    pub queue_kbytes: u32,
    /// A record without an acknowledgement after this time has failed, in milliseconds
    #[arg(long, default_value_t = 60_000)]
    pub message_timeout_ms: u32,
}

impl Default for Producing {
    fn default() -> Self {
        Self {
            acks: Acks::All,
            idempotence: false,
            linger_ms: 5.0,
            batch_bytes: 131_072,
            compression: Compression::None,
            queue_records: 200_000,
            queue_kbytes: 65_536,
            message_timeout_ms: 60_000,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_idempotent_producer_must_wait_for_all() {
        let cluster = Cluster::at("127.0.0.1:1");
        for (acks, allowed) in [(Acks::All, true), (Acks::Leader, false), (Acks::None, false)] {
            let settings = Producing { acks, idempotence: true, ..Producing::default() };
            assert_eq!(cluster.producer(&settings).is_ok(), allowed, "{acks:?}");
        }
    }

    #[test]
    fn properties_of_the_command_line_win() {
        let mut cluster = Cluster::at("127.0.0.1:1");
        cluster.properties.push("linger.ms=77".to_owned());
        let config = cluster.producer(&Producing::default()).expect("settings are valid");
        assert_eq!(config.get("linger.ms"), Some("77"));
        cluster.properties.push("no-equals-sign".to_owned());
        assert!(cluster.producer(&Producing::default()).is_err());
    }

    #[test]
    fn only_a_name_with_both_families_is_restricted_to_ipv4() {
        for bootstrap in ["127.0.0.1:9091, 127.0.0.1:9092", "[::1]:9091,127.0.0.1:9092"] {
            let config = Cluster::at(bootstrap).admin().unwrap();
            assert_eq!(config.get("broker.address.family"), Some("any"), "{bootstrap}");
        }
        let v4: SocketAddr = "127.0.0.1:9091".parse().unwrap();
        let v6: SocketAddr = "[::1]:9091".parse().unwrap();
        assert!(has_both_families(&[v6, v4]));
        assert!(!has_both_families(&[v6]));
    }
}
