//! Warns about ports that other machines reach without TLS or login.

use tracing::warn;
use walrus_config::{Config, HostPort, Tls};

/// Logs each such port once, with both ways out.
pub(crate) fn warn_of(config: &Config) {
    if config.security.insecure {
        return;
    }
    for (port, at, why) in exposed(config) {
        warn!(
            port, %at,
            "other machines reach this port {why}; next: walrusctl tls init DIR, then start with \
             --tls-dir DIR --login scram; or accept it with --insecure"
        );
    }
}

/// The ports that are open for other machines without protection.
fn exposed(config: &Config) -> Vec<(String, HostPort, &'static str)> {
    let mut found = Vec::new();
    for listener in config.client_listeners() {
        let (tls, login) = config.security_of(&listener);
        let why = match (tls, login.are_required()) {
            (Tls::Required, true) => continue,
            (Tls::Required, false) => "without a login",
            (Tls::Off | Tls::Optional, true) => "without TLS",
            (Tls::Off | Tls::Optional, false) => "without TLS and login",
        };
        found.push((listener.name, listener.bind, why));
    }
    if config.security.tls() != Tls::Required {
        found.push(("peer".into(), config.raft.listen(), "without TLS and login"));
        found.push(("admin".into(), config.admin.listen(), "without TLS and login"));
    }
    found.retain(|(_, at, _)| !at.host.is_loopback());
    found
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use walrus_config::Flags;

    use super::*;

    #[test]
    fn only_ports_beyond_this_machine_that_lack_something_are_named() {
        let open = "client: {host: 0.0.0.0}\nadmin: {host: 0.0.0.0}\n";
        for (text, expected) in [
            ("", ""),
            ("client: {host: 0.0.0.0}\n", "client without TLS and login"),
            (open, "client without TLS and login, admin without TLS and login"),
            (&*format!("{open}security: {{tls-dir: d}}\n"), "client without a login"),
            (&*format!("{open}security: {{tls-dir: d, login: scram}}\n"), ""),
            (
                &*format!("{open}security: {{tls-dir: d, login: scram, tls: optional}}\n"),
                "client without TLS, admin without TLS and login",
            ),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            std::fs::write(file.path(), text).unwrap();
            let flags = Flags { config: Some(file.path().into()), ..Flags::default() };
            let config = Config::load(&flags, &BTreeMap::new()).unwrap();
            let found = exposed(&config).into_iter().map(|(port, _, why)| format!("{port} {why}"));
            assert_eq!(found.collect::<Vec<_>>().join(", "), expected, "{text}");
        }
    }
}
