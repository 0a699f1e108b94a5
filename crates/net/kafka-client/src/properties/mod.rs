//! TLS and login from the file that Kafka's tools take as `--command-config`, or one of librdkafka.
//!
//! `file.rs` reads keys and values, and `jaas.rs` the value of `sasl.jaas.config`. `tls.rs` and
//! `sasl.rs` give them their meaning, and `unused.rs` names those that have no effect.
//!
//! No error and no warning repeats a value of the file, except a path.

mod file;
mod jaas;
mod sasl;
#[cfg(test)]
mod tests;
mod tls;
mod unused;

use std::path::Path;

use walrus_admin_api::Endpoint;
use walrus_login::Secret;
use walrus_tls::Connector;

use self::file::Properties;
use crate::{Client, Limits, security::Security};

impl Client {
    /// A client of another cluster, for addresses with commas between them. Blocks on the disk.
    ///
    /// # Errors
    /// What is wrong with an address or with the file.
    pub fn of_source(
        addresses: &str,
        properties: Option<&Path>,
        limits: Limits,
    ) -> Result<Self, String> {
        let addresses = addresses.split(',').map(parse_address).collect::<Result<_, _>>()?;
        let client = Self::new(addresses, limits);
        match properties {
            Some(file) => client.with_properties_file(file, None),
            None => Ok(client),
        }
    }

    /// This client with the TLS and login of a properties file. `token_command` is a shell command
    /// that prints the token for OAUTHBEARER. It is no property, because such files are passed
    /// around, and nobody expects one to run a program. Blocks on the disk.
    ///
    /// # Errors
    /// What is wrong with the file, or with one that it names.
    pub fn with_properties_file(
        self,
        file: &Path,
        token_command: Option<&str>,
    ) -> Result<Self, String> {
        let security = security(&Properties::read(file)?, token_command);
        Ok(self.secured(security.map_err(|why| format!("{}: {why}", file.display()))?))
    }

    /// This client with the TLS and login that the text of a properties file asks for. Relative
    /// paths begin at the working directory, as with Kafka's tools. Blocks on the disk.
    ///
    /// # Errors
    /// What is wrong with the properties, or with a file that they name.
    pub fn with_properties(self, text: &str) -> Result<Self, String> {
        Ok(self.secured(security(&Properties::parse(text, Path::new("")), None)?))
    }
}

/// Parses `host:port`. Like Kafka's clients, it ignores a prefix such as `SASL_SSL://`.
fn parse_address(given: &str) -> Result<Endpoint, String> {
    let without_protocol = given.rsplit_once("://").map_or(given, |(_, address)| address);
    match without_protocol.trim().parse::<Endpoint>() {
        Ok(address) if address.is_reachable() => Ok(address),
        _ => Err(format!("{given:?} is not an address like kafka-1:9092")),
    }
}

/// TLS and the header `Authorization` for a schema registry. Blocks on the disk.
///
/// # Errors
/// What is wrong with the file, or with one that it names.
pub fn registry_login(
    file: Option<&Path>,
    has_tls: bool,
) -> Result<(Option<Connector>, Option<Secret>), String> {
    let mut properties = match file {
        Some(file) => Properties::read(file)?,
        None => Properties::parse("", Path::new("")),
    };
    // A serializer may share its file with a producer, and then marks its own keys with this
    // prefix.
    properties.prefer("schema.registry.");
    let tls = if has_tls { Some(tls::connector(&properties)?) } else { None };
    Ok((tls, authorization(&properties)))
}

fn security(properties: &Properties<'_>, token_command: Option<&str>) -> Result<Security, String> {
    let (has_tls, has_login) = match properties.word(&["security.protocol"]).as_str() {
        "" | "PLAINTEXT" => (false, false),
        "SSL" => (true, false),
        "SASL_PLAINTEXT" => (false, true),
        "SASL_SSL" => (true, true),
        _ => {
            return Err(
                "set security.protocol to PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL".into()
            );
        }
    };
    let tls = if has_tls { Some(tls::connector(properties)?) } else { None };
    let mut security = Security::new(tls, None);
    if has_login {
        security.logins = sasl::logins(properties, token_command)?.into();
    } else if token_command.is_some() {
        return Err("a token command needs security.protocol=SASL_SSL or SASL_PLAINTEXT".into());
    }
    security.warnings = unused::warnings(properties, &security).into();
    Ok(security)
}

/// The value of the HTTP header `Authorization`.
fn authorization(properties: &Properties<'_>) -> Option<Secret> {
    // A password with a backslash is usually meant as it is written. Java's own writer is known by
    // the backslash that it puts before the colon.
    let is_from_java =
        |text: &&str| text.split_once(':').is_some_and(|(user, _)| user.ends_with('\\'));
    let keys = ["basic.auth.user.info"];
    let as_written = properties.as_written(&keys).filter(|text| !is_from_java(text));
    if let Some(user_info) = as_written.or_else(|| properties.get(&keys)) {
        let (user, password) = user_info.split_once(':').unwrap_or((user_info, ""));
        let encoded = walrus_login::plain::to_basic(user, &Secret::new(password.to_owned()));
        return Some(Secret::new(format!("Basic {encoded}")));
    }
    let token = properties.get(&["bearer.auth.token"])?;
    Some(Secret::new(format!("Bearer {token}")))
}
