//! The client port, and the names of topics and groups, on the command line.

use std::path::PathBuf;

pub(crate) use walrus_admin_api::topic::name as topic;
use walrus_kafka_client::Endpoint;

use super::{GLOBAL, action::InForm};

/// The global flags that choose a cluster by its client ports.
#[derive(Debug, Clone, Default, clap::Args)]
#[group(skip)]
pub struct KafkaFlags {
    // It has the id of [`Bootstrap`], so both get the value wherever it stands.
    /// Ask these brokers with Kafka's protocol; walrusctl help kafka lists what works that way
    #[arg(
        long = "bootstrap",
        global = true,
        value_name = "HOST:PORT,...",
        value_delimiter = ',',
        value_parser = client_port,
        help_heading = GLOBAL
    )]
    pub addresses: Vec<Endpoint>,
    /// Properties of a Kafka client, with the TLS settings and the login for these brokers
    #[arg(long, global = true, value_name = "FILE", help_heading = GLOBAL)]
    pub client_config: Option<PathBuf>,
    /// Shell command that prints a token, if these properties have sasl.mechanism=OAUTHBEARER
    #[arg(long, global = true, value_name = "COMMAND", help_heading = GLOBAL)]
    pub token_command: Option<String>,
}

/// The flag for clusters whose admin port cannot be reached.
#[derive(Debug, Clone, Default, clap::Args)]
pub struct Bootstrap {
    /// Client ports of one or more nodes [default: the addresses that the admin port reports]
    #[arg(
        long = "bootstrap",
        value_name = "HOST:PORT,...",
        value_delimiter = ',',
        value_parser = client_port,
        add = InForm::Never
    )]
    pub addresses: Vec<Endpoint>,
}

fn client_port(given: &str) -> Result<Endpoint, String> {
    let parsed = given.trim().parse::<Endpoint>().ok().filter(Endpoint::is_reachable);
    parsed.ok_or_else(|| {
        format!("{given:?} is not the address of a client port: use host:port, like 127.0.0.1:9091")
    })
}

/// Parses a group ID: any text that is not empty.
pub(super) fn group(given: &str) -> Result<String, String> {
    if given.is_empty() {
        Err("a group ID must not be empty".to_owned())
    } else {
        Ok(given.to_owned())
    }
}

pub(super) fn topic_or_partition(given: &str) -> Result<String, String> {
    let name = given.rsplit_once('/').filter(|(_, index)| index.parse::<i32>().is_ok());
    topic(name.map_or(given, |(name, _)| name)).map(|_| given.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_port_has_a_host_and_a_port() {
        for given in ["127.0.0.1:9091", "node1:9092", "[::1]:9091"] {
            assert_eq!(client_port(given).unwrap().to_string(), given);
        }
        for given in ["", "node1", "0.0.0.0:9091", "node1:0", "node1:http"] {
            assert!(client_port(given).is_err(), "{given:?}");
        }
    }

    #[test]
    fn a_topic_has_a_name_that_kafka_allows() {
        for given in ["orders", "a.b-c_1", "..."] {
            assert_eq!(topic(given).as_deref(), Ok(given));
        }
        for given in ["", ".", "..", "a b", "a/0", "t\u{fc}r", &"a".repeat(250)] {
            assert!(topic(given).is_err(), "{given:?}");
        }
    }
}
