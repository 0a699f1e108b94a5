//! Names the properties about TLS and login that have no effect.
//!
//! They are warnings and not errors, because most of them only tune a client, and the source may
//! accept the connection without them. The properties of producers and consumers are not named.

use super::{file::Properties, sasl, tls};
use crate::{login::Login, security::Security};

/// How the keys about TLS begin.
const OF_TLS: [&str; 2] = ["ssl.", "enable.ssl."];
/// How the keys about the login begin.
const OF_LOGIN: [&str; 2] = ["sasl.", "enable.sasl."];
/// The keys that load Java classes for TLS and login.
const PROVIDERS: [&str; 2] = ["security.providers", "config.providers"];
/// The most names in one warning.
const NAMES_MAX: usize = 20;
/// A longer name is not shown, because it is probably a part of a value.
const NAME_BYTES_MAX: usize = 80;

/// One sentence for each reason why properties are not a part of `security`.
pub(super) fn warnings(properties: &Properties<'_>, security: &Security) -> Vec<String> {
    let login = security.logins.first();
    let mut without_tls = Vec::new();
    let mut without_login = Vec::new();
    let mut unsupported = Vec::new();
    for (key, value) in properties.entries() {
        if OF_TLS.iter().any(|start| key.starts_with(start)) {
            if security.tls.is_none() {
                without_tls.push(key);
            } else if !tls::honours(key, value) {
                unsupported.push(key);
            }
        } else if OF_LOGIN.iter().any(|start| key.starts_with(start)) {
            match login {
                None => without_login.push(key),
                Some(login) if !sasl::honours(login, key) => unsupported.push(key),
                Some(_) => {}
            }
        } else if PROVIDERS.contains(&key) {
            unsupported.push(key);
        }
    }
    let mut warnings = Vec::new();
    warnings.extend(naming(&without_tls, "security.protocol is not SSL or SASL_SSL"));
    warnings.extend(naming(&without_login, "security.protocol is not SASL_PLAINTEXT or SASL_SSL"));
    warnings.extend(naming(&unsupported, "Walrus does not support that"));
    if let Some(login) = login {
        warnings.extend(about_login(properties, login));
    }
    warnings
}

/// The warnings about parts of the values that the login uses.
fn about_login(properties: &Properties<'_>, login: &Login) -> Vec<String> {
    let options = sasl::unused_options(properties, login);
    let options: Vec<&str> = options.iter().map(String::as_str).collect();
    let why = "Walrus does not support such an option of sasl.jaas.config";
    let mut warnings = Vec::from_iter(naming(&options, why));
    if sasl::has_unreadable_jaas(properties) {
        warnings.extend(naming(&["sasl.jaas.config"], "it cannot be read"));
    }
    if matches!(login, Login::Token { .. }) && sasl::has_invalid_extension(properties) {
        warnings.push(format!(
            "a part of {} has no effect, because an extension needs a name of letters and a value",
            sasl::EXTENSIONS
        ));
    }
    warnings
}

fn naming(names: &[&str], why: &str) -> Option<String> {
    let verb = match names.len() {
        0 => return None,
        1 => "has",
        _ => "have",
    };
    let mut shown: Vec<&str> = names.iter().take(NAMES_MAX).map(|name| shown(name)).collect();
    if names.len() > NAMES_MAX {
        shown.push("and others");
    }
    Some(format!("{} {verb} no effect, because {why}", shown.join(", ")))
}

fn shown(name: &str) -> &str {
    let is_in_name = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    let is_name = name.len() <= NAME_BYTES_MAX && name.bytes().all(is_in_name);
    if is_name { name } else { "a malformed name" }
}
