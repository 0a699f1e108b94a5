//! What the properties say about the login.

use std::collections::BTreeMap;

use walrus_login::{Mechanism, Secret};

use super::{
    file::Properties,
    jaas::{self, Options},
};
use crate::{
    login::Login,
    token::{TokenCommand, TokenSource},
};

const MECHANISM: &[&str] = &["sasl.mechanism", "sasl.mechanisms"];
const JAAS: &str = "sasl.jaas.config";
const USER: &str = "sasl.username";
const PASSWORD: &str = "sasl.password";
const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";
/// librdkafka lists the extensions of a token here.
pub(super) const EXTENSIONS: &str = "sasl.oauthbearer.extensions";
/// Java has each extension in an option of JAAS whose name begins like this.
const EXTENSION_PREFIXES: [&str; 2] = ["extension_", "unsecuredLoginExtension_"];

/// The logins that the file may mean, the most likely first. There is at least one, and there are
/// two if a backslash makes a difference.
pub(super) fn logins(
    properties: &Properties<'_>,
    token_command: Option<&str>,
) -> Result<Vec<Login>, String> {
    let mechanism = properties.word(MECHANISM);
    if let Some(line) = token_command {
        if !matches!(mechanism.as_str(), "" | "OAUTHBEARER") {
            return Err("a token command needs sasl.mechanism=OAUTHBEARER".into());
        }
        return Ok(vec![token(properties, TokenSource::Command(TokenCommand::new(line)))]);
    }
    let scram = match mechanism.as_str() {
        "PLAIN" => None,
        "SCRAM-SHA-256" => Some(Mechanism::ScramSha256),
        "SCRAM-SHA-512" => Some(Mechanism::ScramSha512),
        "OAUTHBEARER" => return Ok(vec![token(properties, token_file(properties)?)]),
        _ => {
            let why = "set sasl.mechanism to PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER; \
                       Kerberos and AWS_MSK_IAM are not supported";
            return Err(why.into());
        }
    };
    let as_in_java = Reading {
        user: properties.get(&[USER]),
        password: properties.get(&[PASSWORD]),
        options: properties.get(&[JAAS]).and_then(jaas::as_in_java),
    };
    let as_written = Reading {
        user: properties.as_written(&[USER]),
        password: properties.as_written(&[PASSWORD]),
        options: properties.as_written(&[JAAS]).and_then(jaas::as_in_shell),
    };
    // Only librdkafka has a key for the password, and it knows no escapes.
    let is_of_librdkafka = as_written.password.is_some();
    let readings =
        if is_of_librdkafka { [as_written, as_in_java] } else { [as_in_java, as_written] };
    let mut logins: Vec<Login> =
        readings.iter().filter_map(|reading| reading.login(scram)).collect();
    logins.dedup();
    if logins.is_empty() {
        return Err(format!(
            "set {USER} and {PASSWORD}, or {JAAS}=MODULE required username=\"...\" \
             password=\"...\";"
        ));
    }
    Ok(logins)
}

/// Whether this property is a part of the login.
pub(super) fn honours(login: &Login, key: &str) -> bool {
    let own_keys = if matches!(login, Login::Token { .. }) {
        [TOKEN_URL, EXTENSIONS]
    } else {
        [USER, PASSWORD]
    };
    key == JAAS || MECHANISM.contains(&key) || own_keys.contains(&key)
}

/// The names of the options of JAAS that are not a part of the login.
pub(super) fn unused_options(properties: &Properties<'_>, login: &Login) -> Vec<String> {
    let mut options = jaas_options(properties).unwrap_or_default();
    if matches!(login, Login::Token { .. }) {
        options
            .retain(|name, value| !extension_name(name).is_some_and(|name| is_valid(name, value)));
    } else {
        options.retain(|name, _| name != "username" && name != "password");
    }
    options.into_keys().collect()
}

/// Whether the file has a `sasl.jaas.config` that cannot be read in any way.
pub(super) fn has_unreadable_jaas(properties: &Properties<'_>) -> bool {
    properties.get(&[JAAS]).is_some() && jaas_options(properties).is_none()
}

/// Whether librdkafka's list has an extension that cannot be sent.
pub(super) fn has_invalid_extension(properties: &Properties<'_>) -> bool {
    listed_extensions(properties).any(|(name, value)| !is_valid(name, value))
}

/// What one way of reading the file finds.
struct Reading<'a> {
    user: Option<&'a str>,
    password: Option<&'a str>,
    options: Option<Options>,
}

impl Reading<'_> {
    /// Without a mechanism of SCRAM, the login is by PLAIN.
    fn login(&self, scram: Option<Mechanism>) -> Option<Login> {
        let option = |name: &str| self.options.as_ref()?.get(name).map(String::as_str);
        let user = self.user.or_else(|| option("username"))?.to_owned();
        let password = Secret::new(self.password.or_else(|| option("password"))?.to_owned());
        Some(match scram {
            Some(mechanism) => Login::Scram(mechanism, user, password),
            None => Login::Plain(user, password),
        })
    }
}

fn jaas_options(properties: &Properties<'_>) -> Option<Options> {
    let as_in_java = properties.get(&[JAAS]).and_then(jaas::as_in_java);
    as_in_java.or_else(|| jaas::as_in_shell(properties.as_written(&[JAAS])?))
}

fn token_file(properties: &Properties<'_>) -> Result<TokenSource, String> {
    let url = properties.get(&[TOKEN_URL]).unwrap_or_default();
    let Some(file) = url.strip_prefix("file:") else {
        return Err(format!("tokens are read from a file: set {TOKEN_URL}=file:/PATH"));
    };
    Ok(TokenSource::File(file.into()))
}

fn token(properties: &Properties<'_>, source: TokenSource) -> Login {
    let mut extensions = BTreeMap::new();
    for (name, value) in jaas_options(properties).unwrap_or_default() {
        if let Some(name) = extension_name(&name) {
            extensions.insert(name.to_owned(), value);
        }
    }
    for (name, value) in listed_extensions(properties) {
        extensions.insert(name.to_owned(), value.to_owned());
    }
    extensions.retain(|name, value| is_valid(name, value));
    Login::Token { source, extensions }
}

fn extension_name(option: &str) -> Option<&str> {
    EXTENSION_PREFIXES.iter().find_map(|prefix| option.strip_prefix(prefix))
}

fn listed_extensions<'a>(
    properties: &'a Properties<'_>,
) -> impl Iterator<Item = (&'a str, &'a str)> {
    let listed = properties.get(&[EXTENSIONS]).unwrap_or_default().split(',').map(str::trim);
    listed.filter(|pair| !pair.is_empty()).map(|pair| pair.split_once('=').unwrap_or((pair, "")))
}

/// Whether RFC 7628 allows this extension. Kafka rejects a login that has another.
fn is_valid(name: &str, value: &str) -> bool {
    let is_name = !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphabetic());
    let is_text = |byte: u8| byte.is_ascii_graphic() || b" \t\r\n".contains(&byte);
    is_name && name != "auth" && !value.is_empty() && value.bytes().all(is_text)
}
