//! TLS, SASL and ACLs of a container, which starts although nobody has read the translation.
//!
//! Each listener demands what it has demanded in Kafka, and knows the same users and CAs. What
//! cannot be kept stops the start. `users.rs` and `stores.rs` find passwords and keystores, and
//! `peers.rs` protects the ports that Kafka does not have. The settings name only files: their
//! contents are returned as [`Secrets`], and `walrusd` writes them.

mod jaas;
mod peers;
mod secrets;
mod settings;
mod stores;
#[cfg(test)]
mod tests;
mod users;

use std::path::Path;

pub use self::secrets::{Peers, Secrets, Store, Stores};
use self::{settings::Settings, users::Jaas};
use super::{
    listeners::{self, Listener, Listeners, Protection, Protocol},
    reasons,
    translation::Translation,
};
use crate::{ClientAuth, Login, Logins, Tls};

/// Kafka's own authorizers, which all apply ACLs by the same rules.
const AUTHORIZERS: [&str; 3] = [
    "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "kafka.security.authorizer.AclAuthorizer",
    "kafka.security.auth.SimpleAclAuthorizer",
];
const PRINCIPAL_BUILDER: &str =
    "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder";
const PRINCIPAL_RULES: &str = "ssl.principal.mapping.rules";
const NO_CLASSES: &str = "Walrus loads no Java classes";

/// What is left to do once it is known whether the node has peers.
pub(super) struct Pending {
    settings: Settings,
    jaas: Jaas,
    /// The setting that makes the node a protected one.
    cause: Option<String>,
    has_authorizer: bool,
    secrets: Secrets,
}

/// Sets the ports for clients with their protection.
pub(super) fn translate(translation: &mut Translation, listeners: &Listeners) -> Pending {
    reject_conflicts(translation);
    let mut settings = Settings::take(translation, listeners);
    let authorizer = translate_authorizer(translation, &mut settings);
    let has_protected_listener = !listeners.protected_between_nodes.is_empty()
        || listeners.clients.iter().any(|listener| listener.protocol != Protocol::Plaintext);
    let mut pending = Pending {
        settings,
        jaas: Jaas::default(),
        has_authorizer: authorizer.is_some(),
        cause: if has_protected_listener { Some(listeners.origin.clone()) } else { authorizer },
        secrets: Secrets::default(),
    };
    if pending.cause.is_some() {
        reject_extensions(translation, &mut pending.settings, listeners);
    }
    let mut protections = Vec::new();
    if has_protected_listener {
        protections = protect_listeners(translation, &mut pending, listeners);
    }
    listeners::set(translation, listeners, &protections);
    pending
}

/// Protects the admin port and the peer port, and names the settings that have had no effect.
pub(super) fn finish(translation: &mut Translation, listeners: &Listeners, mut pending: Pending) {
    if let Some(cause) = pending.cause.clone()
        && translation.given.own_security.is_empty()
    {
        if let Some(dir) = translation.given.secrets_dir.clone() {
            pending.secrets.peers = peers::protect(translation, &mut pending, listeners);
            name_files(translation, &pending.secrets, &dir, &cause);
            translation.secrets = Some(Secrets { dir, ..pending.secrets });
        } else {
            let remark = "without --secrets-dir, the admin port accepts changes from every user \
                          of this machine";
            translation.remark(&cause, remark);
        }
    }
    pending.jaas.take_java_options(translation);
    pending.settings.leave_out_unused(translation);
}

fn name_files(translation: &mut Translation, secrets: &Secrets, dir: &Path, cause: &str) {
    let path = |name: &str| dir.join(name).display().to_string();
    translation.set("security.tls-dir", &path(Secrets::NODE), cause);
    if secrets.listeners.is_empty() {
        translation.set("security.client-tls", "off", cause);
    } else {
        translation.set("security.listener-tls-dir", &path(Secrets::LISTENERS), cause);
    }
    if !secrets.users.is_empty() {
        translation.set("security.users-file", &path(Secrets::USERS), cause);
    }
    let remark =
        format!("the admin port needs a login: walrusctl --tls-dir {}", path(Secrets::NODE));
    translation.remark(cause, &remark);
}

/// Of two variables for one setting, the one that has lost may be the one with the protection.
fn reject_conflicts(translation: &mut Translation) {
    for (name, label) in translation.given.conflicts.clone() {
        let is_about_access = name.contains("listener") || name.starts_with("allow.everyone");
        if is_about_access || reasons::is_about_security(&name) {
            let why = format!("another variable sets {name} too, and one may protect less");
            translation.reject(&label, &why, "remove one of them");
        }
    }
}

/// Returns the label of the authorizer, if Kafka has one.
fn translate_authorizer(translation: &mut Translation, settings: &mut Settings) -> Option<String> {
    let authorizer = settings.get("authorizer.class.name")?;
    if !AUTHORIZERS.contains(&authorizer.value.as_str()) {
        let why = format!("it is not one of Kafka's own authorizers, and {NO_CLASSES}");
        translation.reject(&authorizer.label, &why, &format!("use {}", AUTHORIZERS[0]));
    }
    translation.set("security.rules", "applied", &authorizer.label);
    if let Some(entry) = settings.get("super.users") {
        let is_user = |name: &&str| name.strip_prefix("User:").is_some_and(|rest| !rest.is_empty());
        let names = entry.value.split(';').map(str::trim).filter(|name| !name.is_empty());
        let (users, others): (Vec<&str>, Vec<&str>) = names.partition(is_user);
        translation.set("security.super-users", &users.join(";"), &entry.label);
        if !others.is_empty() {
            translation.remark(&entry.label, "a name without User: matches nobody, as in Kafka");
        }
    }
    Some(authorizer.label)
}

/// Rejects the settings by which code other than Kafka's decides who a client is.
fn reject_extensions(
    translation: &mut Translation,
    settings: &mut Settings,
    listeners: &Listeners,
) {
    let names =
        listeners.clients.iter().chain(&listeners.controller).map(|listener| &listener.name);
    let mut found = Vec::from_iter(settings.get("security.providers"));
    for name in names {
        let builder = settings.of_listener(name, "principal.builder.class");
        found.extend(builder.filter(|entry| entry.value != PRINCIPAL_BUILDER));
        if let Some(entry) = settings.only_of_listener(name, "connections.max.reauth.ms") {
            let next = format!("set {} for all", translation.label("connections.max.reauth.ms"));
            translation.reject(&entry.label, "all listeners have the same limit", &next);
        }
    }
    for entry in found {
        translation.reject(&entry.label, NO_CLASSES, "remove it");
    }
    for name in ["delegation.token.secret.key", "delegation.token.master.key"] {
        if let Some(entry) = settings.get(name) {
            translation.reject(&entry.label, "Walrus has no delegation tokens", "remove it");
        }
    }
}

fn protect_listeners(
    translation: &mut Translation,
    pending: &mut Pending,
    listeners: &Listeners,
) -> Vec<Protection> {
    let origin = &listeners.origin;
    if let Some(own) = translation.given.own_security.first().cloned() {
        let why = format!("it would override the TLS or SASL of {origin}");
        translation.reject(&own, &why, "use either Kafka's security settings or those of Walrus");
    } else if translation.given.secrets_dir.is_none() {
        let why = "TLS and SASL need a directory for keys and passwords";
        translation.reject(origin, why, "add --secrets-dir DIR");
    }
    if !pending.has_authorizer {
        translation.set("security.rules", "off", "Kafka has no authorizer.class.name");
    }
    let clients = listeners.clients.iter().map(|listener| listener.protocol);
    let between_nodes = listeners.protected_between_nodes.iter().map(|(_, protocol)| *protocol);
    if clients.chain(between_nodes).any(Protocol::has_sasl) {
        pending.jaas = Jaas::read(translation, &mut pending.settings);
    }
    translate_principal_rules(translation, &mut pending.settings, listeners);
    let mut protections = Vec::new();
    for index in 0..listeners.clients.len() {
        protections.push(protection_of(translation, pending, listeners, index));
    }
    if let Some(Protection { tls, logins, client_auth }) = protections.first() {
        translation.set("security.client-tls", &tls.to_string(), origin);
        translation.set("security.client-auth", &client_auth.to_string(), origin);
        let names: Vec<String> = logins.0.iter().map(Login::to_string).collect();
        translation.set("security.login", &names.join(","), origin);
    }
    protections
}

fn protection_of(
    translation: &mut Translation,
    pending: &mut Pending,
    listeners: &Listeners,
    index: usize,
) -> Protection {
    let Listener { name, protocol, .. } = &listeners.clients[index];
    let mut protection = Protection {
        tls: Tls::Off,
        logins: Logins(vec![Login::None]),
        client_auth: ClientAuth::None,
    };
    if protocol.has_tls() {
        protection.tls = Tls::Required;
        let settings = &mut pending.settings;
        protection.client_auth = stores::client_auth(translation, settings, name, *protocol);
        let found = stores::of_listener(translation, settings, name, protection.client_auth);
        if let Some(found) = found {
            pending.secrets.listeners.push((listeners.name_in_node(index), found));
        }
    }
    if protocol.has_sasl() {
        protection.logins = users::logins(translation, pending, listeners, index);
    }
    if protection.logins.has(Login::Plain) && !protocol.has_tls() {
        translation.set("security.plain-without-tls", "true", &listeners.origin);
        let remark = "PLAIN without TLS lets everybody on the way read the passwords";
        translation.remark(&format!("the listener {name}"), remark);
    }
    protection
}

/// A node has one set of rules, so all listeners that see certificates must agree.
fn translate_principal_rules(
    translation: &mut Translation,
    settings: &mut Settings,
    listeners: &Listeners,
) {
    let mut all = Vec::new();
    for listener in listeners.clients.iter().chain(&listeners.controller) {
        if listener.protocol == Protocol::Ssl {
            all.push(settings.of_listener(&listener.name, PRINCIPAL_RULES));
        }
    }
    let Some(first) = all.iter().flatten().next() else { return };
    let is_same = |rules: &Option<super::given::Entry>| {
        rules.as_ref().map_or("DEFAULT", |rules| &rules.value) == first.value
    };
    if all.iter().all(is_same) {
        translation.set("security.principal-rules", &first.value, &first.label);
    } else {
        let next = format!("set {} for all", translation.label(PRINCIPAL_RULES));
        translation.reject(&first.label, "all listeners have the same rules", &next);
    }
}
