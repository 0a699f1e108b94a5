//! Warns about ports that other machines reach without TLS or login, and about logins without rules.

use tracing::warn;
use walrus_broker::Broker;
use walrus_config::{Config, HostPort, PeerTrust, Rules, Tls};
use walrus_operator::users::{LOGIN_OFF_NEXT, login_off};

/// Logs each such port once, with both ways out.
pub(crate) fn warn_of(config: &Config) {
    if let Some(listener) = login_without_rules(config) {
        warn!(
            listener,
            "this listener needs a login, but rules deny nothing, because security.login does not; \
             next: set security.rules to applied, or to logged to accept it"
        );
    }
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

/// Warns if the node ignores the users and ACLs of its cluster, which only its metadata shows.
pub(crate) fn warn_of_login_off(broker: &Broker) {
    if let Some(what) = login_off(broker) {
        warn!("{what}; next: {LOGIN_OFF_NEXT}");
    }
}

/// A listener whose users may do everything, although nobody has chosen that.
fn login_without_rules(config: &Config) -> Option<String> {
    let is_unchosen = config.security.rules == Rules::Auto && config.rules() != Rules::Applied;
    let mut listeners = config.client_listeners().into_iter();
    let found = listeners.find(|listener| config.security_of(listener).1.are_required());
    found.filter(|_| is_unchosen).map(|listener| listener.name)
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
        if listener.name == walrus_config::CLIENT {
            found.extend(
                config.registry_listen().into_iter().map(|at| ("registry".into(), at, why)),
            );
        }
        found.push((listener.name, listener.bind, why));
    }
    let lacks_tls = config.security.tls() != Tls::Required;
    if lacks_tls || config.security.peer_trust == PeerTrust::Open {
        found.push(("peer".into(), config.raft.listen(), "without TLS and login"));
    }
    if lacks_tls {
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

    fn config(text: &str) -> Config {
        let file = tempfile::NamedTempFile::new().unwrap();
        walrus_host::fs::write(file.path(), text).unwrap();
        let flags = Flags { config: Some(file.path().into()), ..Flags::default() };
        Config::load(&flags, &BTreeMap::new()).unwrap()
    }

    #[test]
    fn a_login_of_one_listener_without_rules_is_named_unless_that_was_chosen() {
        for (security, expected) in [
            ("{}", Some("a")),
            ("{login: scram}", None),
            ("{rules: applied}", None),
            ("{rules: logged}", None),
        ] {
            let text =
                format!("listeners: {{a: {{bind: 'h:1', login: scram}}}}\nsecurity: {security}");
            assert_eq!(login_without_rules(&config(&text)).as_deref(), expected, "{security}");
        }
    }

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
            let found =
                exposed(&config(text)).into_iter().map(|(port, _, why)| format!("{port} {why}"));
            assert_eq!(found.collect::<Vec<_>>().join(", "), expected, "{text}");
        }
    }
}
