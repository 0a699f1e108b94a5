//! Why something is left out: a setting of Kafka, or a variable of one of its images.
//!
//! A name that ends with a dot stands for all names that begin with it.

use super::classes::{self, Class, is_among};

/// Variables of Kafka's scripts and images, with the names that they would have as settings.
const OF_IMAGES: &[(&[&str], &str)] = &[
    (&["opts", "heap.opts", "jvm.", "gc.", "debug"], "Walrus has no JVM"),
    (&["jmx."], "Walrus has no JMX; the admin port serves /metrics for Prometheus"),
    (&["log4j.", "tools.log4j."], "RUST_LOG selects the log lines of Walrus"),
    (&["rest."], "Walrus has no REST proxy"),
    (
        &["enable.kraft", "kraft.", "skip.kraft.storage.init"],
        "a node prepares its data directory itself",
    ),
    (&["confluent."], "it belongs to Confluent's platform"),
];

/// Applications have variables with these names for their clients.
const OF_CLIENTS_TOO: &[&str] = &[
    "port",
    "host.name",
    "connections.max.idle.ms",
    "compression.",
    "metric.reporters",
    "metrics.",
    "request.timeout.ms",
    "fetch.max.bytes",
    "socket.connection.",
    "config.providers",
    "config.providers.",
    "auto.include.jmx.reporter",
];

/// A name with one of these words between its dots belongs to a security setting.
const SECURITY_WORDS: [&str; 14] = [
    "ssl",
    "tls",
    "sasl",
    "jaas",
    "keystore",
    "truststore",
    "password",
    "passwords",
    "users",
    "user",
    "authorizer",
    "principal",
    "delegation",
    "security",
];

/// These protect connections and stores that Walrus does not have.
const OTHER_CONNECTIONS: &[&str] = &[
    "zookeeper.",
    "password.encoder.",
    "jmx.",
    "rest.",
    "confluent.metrics.",
    "confluent.security.event.",
    "confluent.support.",
];

/// Why the setting `name` is left out.
pub(super) fn of(name: &str) -> &'static str {
    let has_word = |words: &[&str]| name.split('.').any(|word| words.contains(&word));
    if is_about_security(name) {
        return if has_word(&["ssl", "tls"]) {
            "Walrus reads its certificates as PEM files from security.tls-dir, and chooses \
             protocols and ciphers itself"
        } else if has_word(&["oauthbearer"]) {
            "the section oauth describes the identity provider"
        } else if has_word(&["sasl", "jaas"]) {
            "walrusctl user create adds users, and nodes know each other by their certificates"
        } else {
            "Walrus does not have this security setting; see docs/security.md"
        };
    }
    match classes::of(name) {
        Some(Class::Harmless(why)) => why,
        Some(Class::Promise(_)) => "its value asks for nothing that Walrus does not do",
        Some(Class::Translated) => "other settings override it",
        Some(Class::Security) | None => {
            let known = OF_IMAGES.iter().find(|(names, _)| is_among(name, names));
            known.map_or("Walrus has no such setting", |(_, why)| why)
        }
    }
}

pub(super) fn is_about_security(name: &str) -> bool {
    !is_among(name, OTHER_CONNECTIONS) && name.split('.').any(|word| SECURITY_WORDS.contains(&word))
}

pub(super) fn is_of_brokers(name: &str) -> bool {
    match classes::of(name) {
        Some(Class::Translated | Class::Harmless(_) | Class::Promise(_)) => true,
        // Clients have most security settings too.
        Some(Class::Security) | None => {
            is_among(name, &["listener.name.", "sasl.mechanism.inter.broker.protocol"])
        }
    }
}

pub(super) fn is_of_clients_too(name: &str) -> bool {
    is_among(name, OF_CLIENTS_TOO)
}
