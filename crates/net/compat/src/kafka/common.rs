//! What Kafka's scripts share: the way to the cluster, properties, and forms of output.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use walrus_admin_api::properties::{Values, java_values};
use walrus_admin_client::{Credentials, LoginSettings};
use walrus_kafka_client::{Client, Limits, secret_file};

use crate::{
    cluster::{addresses, await_brokers},
    failure::{Failure, Result},
    output::note,
};

/// Kafka's tools wait this long for a broker, and init containers rely on that.
const BROKER_WAIT: Duration = Duration::from_secs(60);
/// The admin port of a node in the same container.
pub(super) const ADMIN_URL: &str = "http://127.0.0.1:7071";

/// How a script reaches the cluster.
#[derive(Debug, clap::Args)]
pub(super) struct Connection {
    /// Addresses of brokers
    #[arg(short, long, alias = "broker-list", value_name = "HOST:PORT,...")]
    pub(super) bootstrap_server: String,
    /// File with the properties of a client, for TLS and SASL
    #[arg(long, value_name = "FILE")]
    pub(super) command_config: Option<PathBuf>,
}

impl Connection {
    /// Waits for a broker.
    pub(super) async fn open(&self) -> Result<Client> {
        self.open_with(&[]).await.map(|(client, _)| client)
    }

    /// The same with properties from the command line. It also returns all properties.
    pub(super) async fn open_with(
        &self,
        overrides: &[(String, String)],
    ) -> Result<(Client, Values)> {
        let (client, properties) = self.client(overrides)?;
        await_brokers(&client, 1, BROKER_WAIT).await?;
        Ok((client, properties))
    }

    pub(super) fn client(&self, overrides: &[(String, String)]) -> Result<(Client, Values)> {
        let mut text = String::new();
        if let Some(file) = &self.command_config {
            text += secret_file::read(file).map_err(Failure::new)?.expose();
        }
        for (name, value) in overrides {
            // The empty line ends a value whose last line has a backslash.
            text += &format!("\n\n{name}={}", value.replace('\\', "\\\\"));
        }
        let client = Client::new(addresses(&self.bootstrap_server, None)?, Limits::default());
        let client = client.with_properties(&text).map_err(Failure::new)?;
        for warning in client.warnings() {
            note(format_args!("warning: {warning}"));
        }
        Ok((client, java_values(&text)))
    }
}

/// A client of an admin port. The certificates of `tls_dir` are used only for a URL with https.
pub(super) fn admin_client(
    url: &str,
    tls_dir: Option<&Path>,
) -> Result<walrus_admin_client::Client> {
    let mut login = LoginSettings::default();
    if url.starts_with("https:") {
        login.tls_dir = tls_dir.map(|dir| dir.display().to_string());
    }
    let credentials = Credentials::load(&login).map_err(|why| Failure::new(why.to_string()))?;
    let client = walrus_admin_client::Client::new(addresses(url, None)?, Limits::default().answer);
    Ok(client.with_credentials(credentials))
}

/// Fails for a property that would change the result. Others only tune Java's client.
pub(super) fn reject_properties(properties: &Values, unsupported: &[&str]) -> Result<()> {
    match unsupported.iter().find(|name| properties.contains_key(**name)) {
        Some(name) => Err(Failure::new(format!("the property {name} is not supported"))),
        None => Ok(()),
    }
}

/// The values of `--property`, which say how lines and records correspond.
#[derive(Debug)]
pub(super) struct LineProperties(Values);

impl LineProperties {
    pub(super) fn of(given: &[(String, String)], known: &[&str]) -> Result<Self> {
        for (name, _) in given {
            if !known.contains(&name.as_str()) {
                let failure = Failure::new(format!("--property {name} is not supported"));
                return Err(failure.next(format!("use only {}", known.join(", "))));
            }
        }
        let values = given.iter().map(|(name, value)| (name.clone(), value.replace("\\t", "\t")));
        Ok(Self(values.collect()))
    }

    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(super) fn is_on(&self, name: &str) -> bool {
        self.text(name).is_some_and(|value| value.trim().eq_ignore_ascii_case("true"))
    }
}

/// Kafka reads a comma in a pattern of topics as "or", and drops spaces and quotes.
pub(super) fn topic_pattern(given: Option<&str>) -> [String; 1] {
    [given.unwrap_or(".*").replace([' ', '"', '\''], "").replace(',', "|")]
}

/// An id as Kafka prints it.
pub(super) fn id_text(id: uuid::Uuid) -> String {
    URL_SAFE_NO_PAD.encode(id.as_bytes())
}
