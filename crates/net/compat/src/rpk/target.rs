//! Which cluster rpk means.
//!
//! Redpanda's rpk sends some commands to port 9644, so their command lines name no broker. In the
//! image, the status on that port says where the Kafka port is.

use std::{env, time::Duration};

use serde::Deserialize;
use tokio::time::{Instant, sleep};
use walrus_admin_client::{AdminPort, Credentials, Method};
use walrus_kafka_client::{Client, Endpoint, Limits};

use crate::{
    arguments::pair,
    cluster::{POLL, addresses, await_brokers},
    failure::{Failure, Result},
    output::note,
};

const KAFKA_PORT: u16 = 9092;
const STATUS_PORT: u16 = 9644;
const THIS_MACHINE: &str = "127.0.0.1";
/// An init container often starts together with its broker.
const BROKER_WAIT: Duration = Duration::from_secs(5);
const STATUS_WAIT: Duration = Duration::from_secs(2);

#[derive(Debug, clap::Args)]
pub(super) struct Flags {
    /// Addresses of brokers
    #[arg(long, global = true, value_name = "HOST:PORT,...")]
    brokers: Vec<String>,
    /// Addresses of port 9644 of brokers
    #[arg(long, global = true, value_name = "HOST:PORT,...")]
    api_urls: Vec<String>,
    /// Not used, because the image has no SASL
    #[arg(long, global = true)]
    user: Option<String>,
    #[arg(long, global = true, hide = true)]
    password: Option<String>,
    #[arg(long = "sasl-mechanism", global = true, hide = true)]
    _mechanism: Option<String>,
    #[arg(short = 'v', long = "verbose", global = true, hide = true)]
    _verbose: bool,
}

/// A value of `-X`.
type Setting = (String, String);

/// Separates the values of `-X` from the other words. Clap would keep only those after the last
/// subcommand.
pub(super) fn take_settings(words: &[String]) -> Result<(Vec<String>, Vec<Setting>)> {
    let mut others = Vec::new();
    let mut settings = Vec::new();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        let setting = match word.strip_prefix("-X").or(word.strip_prefix("--config-opt")) {
            Some("") => words.next().map_or("", String::as_str),
            Some(attached) => attached.trim_start_matches(['=', ' ']),
            None => {
                others.push(word.clone());
                continue;
            }
        };
        settings.push(pair(setting).map_err(|why| Failure::new(format!("-X: {why}")))?);
    }
    Ok((others, settings))
}

/// The addresses that the user has given, with commas between them.
#[derive(Debug)]
pub(super) struct Target {
    brokers: Option<String>,
    status_hosts: Option<String>,
}

/// A client, and what port 9644 has said.
#[derive(Debug)]
pub(super) struct Found {
    pub(super) client: Client,
    /// False only if that port says so. An init container may not reach it.
    pub(super) may_be_ready: bool,
}

#[derive(Debug, Deserialize)]
struct Status {
    status: String,
    /// The address that the Kafka port is bound to.
    kafka: Option<String>,
}

impl Target {
    /// Flags come before settings, and those before variables.
    pub(super) fn of(flags: Flags, given: &[Setting]) -> Result<Self> {
        let mut settings = Vec::new();
        for (variable, name) in [
            ("REDPANDA_BROKERS", "brokers"),
            ("RPK_BROKERS", "brokers"),
            ("REDPANDA_API_ADMIN_ADDRS", "admin.hosts"),
            ("RPK_ADMIN_HOSTS", "admin.hosts"),
            ("REDPANDA_SASL_USERNAME", "user"),
            ("RPK_USER", "user"),
            ("RPK_TLS_ENABLED", "tls.enabled"),
        ] {
            settings.extend(env::var(variable).map(|value| (name.to_owned(), value)));
        }
        settings.extend_from_slice(given);
        settings.push(("brokers".into(), flags.brokers.join(",")));
        settings.push(("admin.hosts".into(), flags.api_urls.join(",")));
        let mut target = Self { brokers: None, status_hosts: None };
        let mut has_login = flags.user.is_some() || flags.password.is_some();
        for (name, value) in settings {
            match (name.as_str(), value.as_str()) {
                (_, "") | ("tls.enabled" | "admin.tls.enabled", "false") => {}
                ("brokers", _) => target.brokers = Some(value),
                ("admin.hosts", _) => target.status_hosts = Some(value),
                ("user" | "pass" | "sasl.mechanism", _) => has_login = true,
                // No command of this rpk uses the registry, and its own time limits are short.
                ("registry.hosts" | "globals.dial_timeout" | "globals.retry_timeout", _) => {}
                _ => {
                    let failure = Failure::new(format!("the setting {name} is not supported"));
                    return Err(failure.next("remove it: this image of Walrus has no TLS or SASL"));
                }
            }
        }
        if has_login {
            note("rpk: the login is not used, because this image of Walrus has no SASL");
        }
        Ok(target)
    }

    /// It does not connect to the Kafka port yet.
    pub(super) async fn find(&self, limits: Limits) -> Result<Found> {
        let brokers = self.brokers.as_ref().map(|list| addresses(list, Some(KAFKA_PORT)));
        let brokers = brokers.transpose()?;
        let status_ports = match (&self.status_hosts, &brokers) {
            (Some(list), _) => addresses(list, Some(STATUS_PORT))?,
            (None, Some(brokers)) => brokers.iter().map(|at| at.with_port(STATUS_PORT)).collect(),
            (None, None) => addresses(THIS_MACHINE, Some(STATUS_PORT))?,
        };
        let mut kafka_ports: Vec<Endpoint> =
            status_ports.iter().map(|at| at.with_port(KAFKA_PORT)).collect();
        let mut may_be_ready = true;
        for at in &status_ports {
            let Some(status) = status(at).await else { continue };
            may_be_ready = status.status == "ready";
            if let Some(Ok(bound)) = status.kafka.map(|address| address.parse::<Endpoint>()) {
                let is_usable = bound.is_reachable() && !bound.is_loopback();
                kafka_ports = vec![if is_usable { bound } else { at.with_port(bound.port()) }];
            }
            break;
        }
        Ok(Found { client: Client::new(brokers.unwrap_or(kafka_ports), limits), may_be_ready })
    }

    /// A client of a cluster that has a broker.
    pub(super) async fn connect(&self) -> Result<Client> {
        let started = Instant::now();
        loop {
            // A node that is starting may not have said yet where its Kafka port is.
            let client = match &self.brokers {
                Some(list) => Client::new(addresses(list, Some(KAFKA_PORT))?, Limits::default()),
                None => self.find(Limits::default()).await?.client,
            };
            match await_brokers(&client, 1, Duration::ZERO).await {
                Ok(_) => return Ok(client),
                Err(failure) if started.elapsed() >= BROKER_WAIT => return Err(failure),
                Err(_) => sleep(POLL).await,
            }
        }
    }
}

async fn status(at: &Endpoint) -> Option<Status> {
    let port = AdminPort { at, credentials: &Credentials::default() };
    let (_, body) = port.exchange(Method::GET, "/v1/status/ready", None, STATUS_WAIT).await.ok()?;
    serde_json::from_slice(&body).ok()
}
