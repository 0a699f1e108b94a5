//! TLS, SASL and ACLs of a `server.properties`. No translation opens what Kafka had closed.
//!
//! Certificates and users are not imported, because the file may come from another machine. The
//! settings require them all the same, so that the node does not start, or nobody logs in, until
//! the user has added them.

use super::{
    listeners::{self, Listener, Listeners, Protection, Protocol, words},
    translation::Translation,
};
use crate::{ClientAuth, Login, Logins, Tls};

/// Where the translated settings expect the certificates.
const TLS_DIR: &str = "/etc/walrus/tls";

/// Sets the ports for clients with their protection.
pub(super) fn translate(translation: &mut Translation, listeners: &Listeners) {
    let protections = protect(translation, listeners);
    listeners::set(translation, listeners, &protections);
}

fn protect(translation: &mut Translation, listeners: &Listeners) -> Vec<Protection> {
    let origin = &listeners.origin;
    let has_authorizer = translate_authorizer(translation);
    let Some(first) = listeners.clients.first() else { return Vec::new() };
    if let Some(controller) = &listeners.controller
        && controller.protocol != Protocol::Plaintext
        && !first.protocol.has_tls()
    {
        let label = format!("{} of the listener {}", controller.protocol.name(), controller.name);
        translation.leave_out(&label, "only security.tls-dir protects the port for other nodes");
    }
    if !first.protocol.has_tls() && (has_authorizer || first.protocol.has_sasl()) {
        let remark = "without TLS, the admin port accepts changes from every user of this machine; \
                      close it with security.tls-dir (docs/security.md)";
        translation.remark(origin, remark);
    }
    // The first listener has the most protection.
    if first.protocol == Protocol::Plaintext {
        return Vec::new();
    }
    let mut protections = Vec::new();
    for listener in &listeners.clients {
        protections.push(protection_of(translation, listener));
    }
    for name in ["ssl.client.auth", "sasl.enabled.mechanisms"] {
        translation.take(name);
    }
    let Protection { tls, logins, client_auth } = &protections[0];
    if *tls == Tls::Required {
        translation.set("security.tls-dir", TLS_DIR, origin);
        translation.set("security.client-auth", &client_auth.to_string(), "ssl.client.auth");
        let remark = format!("put the certificates for TLS into {TLS_DIR} (docs/security.md)");
        translation.remark(origin, &remark);
    }
    if logins.are_possible() {
        let names: Vec<String> = logins.0.iter().map(Login::to_string).collect();
        translation.set("security.login", &names.join(","), "sasl.enabled.mechanisms");
    }
    if protections.iter().any(|protection| protection.logins.are_possible()) {
        translation.remark(origin, "create the users for SASL with walrusctl user create");
    }
    if !has_authorizer {
        translation.set("security.rules", "off", "Kafka has no authorizer.class.name");
    }
    protections
}

/// Returns whether Kafka has an authorizer.
fn translate_authorizer(translation: &mut Translation) -> bool {
    let Some(authorizer) = translation.take("authorizer.class.name") else { return false };
    translation.set("security.rules", "applied", &authorizer.label);
    translation.remark(
        &authorizer.label,
        "Walrus applies ACLs itself and loads no class; walrusctl link copy-access copies them",
    );
    true
}

fn protection_of(translation: &mut Translation, listener: &Listener) -> Protection {
    let Listener { name, protocol, .. } = listener;
    let prefix = format!("listener.name.{}.", name.to_ascii_lowercase());
    let mut client_auth = translation.take(&format!("{prefix}ssl.client.auth"));
    // Kafka applies the setting without a prefix only to listeners without SASL.
    if client_auth.is_none() && *protocol == Protocol::Ssl {
        client_auth = translation.given.entries.get("ssl.client.auth").cloned();
    }
    let client_auth = match client_auth {
        Some(entry) if protocol.has_tls() => entry.value.parse().unwrap_or_else(|()| {
            translation.reject(&entry.label, "it is invalid", "use none, requested or required");
            ClientAuth::Required
        }),
        _ => ClientAuth::None,
    };
    let mut logins = Logins(vec![Login::None]);
    if protocol.has_sasl() {
        let own = translation.take(&format!("{prefix}sasl.enabled.mechanisms"));
        let given = own.as_ref().or(translation.given.entries.get("sasl.enabled.mechanisms"));
        let mechanisms = words(given.map_or("GSSAPI", |entry| entry.value.as_str()));
        logins = logins_of(translation, listener, &mechanisms);
    }
    let tls = if protocol.has_tls() { Tls::Required } else { Tls::Off };
    Protection { tls, logins, client_auth }
}

/// A listener none of whose mechanisms can be translated gets SCRAM, so that it stays closed.
fn logins_of(translation: &mut Translation, listener: &Listener, mechanisms: &[String]) -> Logins {
    let mut logins = Vec::new();
    for mechanism in mechanisms {
        let login = match mechanism.as_str() {
            "SCRAM-SHA-256" | "SCRAM-SHA-512" => Ok(Login::Scram),
            "PLAIN" if listener.protocol.has_tls() => Ok(Login::Plain),
            "PLAIN" => Err("Walrus accepts it only over TLS; its clients need SCRAM"),
            "OAUTHBEARER" => Err("fill in the section oauth, then add oauthbearer to the logins"),
            _ => Err("Walrus does not have this mechanism; its clients need another"),
        };
        match login {
            Ok(login) if logins.contains(&login) => {}
            Ok(login) => logins.push(login),
            Err(why) => {
                translation
                    .leave_out(&format!("{mechanism} of the listener {}", listener.name), why);
            }
        }
    }
    if logins.is_empty() {
        logins.push(Login::Scram);
    }
    Logins(logins)
}
