//! Protects the peer port, through which all records can be read and changed.
//!
//! It demands the secret with which Kafka's nodes reach each other: that of the controller
//! listener, or else that of the inter-broker listener. It is open only if both are PLAINTEXT. Then
//! Kafka lets everybody fetch as a follower too.

use super::{
    Peers, Pending, stores,
    users::{self, Role},
};
use crate::{
    ClientAuth,
    import::{
        listeners::{Listeners, Protocol},
        translation::Translation,
    },
};

pub(super) fn protect(
    translation: &mut Translation,
    pending: &mut Pending,
    listeners: &Listeners,
) -> Peers {
    let has_others = translation.config.cluster.expects_others()
        || translation.given.names_peers
        || translation.origin("cluster.zookeeper-required").is_some();
    let is_alone = !has_others;
    let found = match listeners.protected_between_nodes.first() {
        Some((name, protocol)) => {
            secret_of(translation, pending, listeners, name, *protocol, is_alone)
        }
        None => open(translation, listeners, is_alone),
    };
    match found {
        Ok(peers) => peers,
        Err(_) if is_alone => Peers::Nobody,
        Err(Obstacle { why, next }) => {
            let why = format!("{why}, so the port for other nodes cannot be protected");
            translation.reject(&listeners.origin, &why, next);
            Peers::Nobody
        }
    }
}

struct Obstacle {
    why: String,
    next: &'static str,
}

fn open(
    translation: &mut Translation,
    listeners: &Listeners,
    is_alone: bool,
) -> Result<Peers, Obstacle> {
    let is_open_in_kafka = match listeners.inter_broker() {
        Some(listener) => !is_alone || !listener.bind.host.is_loopback(),
        None => listeners.clients.iter().all(|listener| listener.protocol == Protocol::Plaintext),
    };
    if !is_open_in_kafka {
        let why = "there is no inter-broker listener".into();
        return Err(Obstacle { why, next: "set KAFKA_INTER_BROKER_LISTENER_NAME" });
    }
    translation.set("security.peer-trust", "open", "the listeners between nodes are PLAINTEXT");
    if !is_alone || !translation.config.raft.host.is_loopback() {
        let remark = "the listeners between nodes are PLAINTEXT, so whoever reaches the port for \
                      other nodes can read and change everything; do not publish it";
        translation.remark(&listeners.origin, remark);
    }
    Ok(Peers::Nobody)
}

fn secret_of(
    translation: &mut Translation,
    pending: &mut Pending,
    listeners: &Listeners,
    name: &str,
    protocol: Protocol,
    is_alone: bool,
) -> Result<Peers, Obstacle> {
    let is_of_controllers = listeners.controller_names.iter().any(|other| other == name);
    if !is_of_controllers
        && listeners.controller.is_none()
        && !listeners.controller_names.is_empty()
    {
        check_voters(translation, name)?;
    }
    let mut client_auth = ClientAuth::None;
    if protocol.has_tls() {
        client_auth = stores::client_auth(translation, &mut pending.settings, name, protocol);
    }
    if protocol.has_sasl() {
        if client_auth == ClientAuth::Required {
            let why = format!("the listener {name} needs both a certificate and a password");
            return Err(Obstacle { why, next: "use SSL for it, or SASL_SSL without certificates" });
        }
        let role = if is_of_controllers { Role::Controller } else { Role::InterBroker };
        let Some(user) = users::of_nodes(translation, pending, name, role) else {
            let why = format!("the nodes have no password for the listener {name}");
            let next =
                "set its sasl.mechanism to PLAIN or SCRAM, with username and password in JAAS";
            return Err(Obstacle { why, next });
        };
        if !is_alone {
            let remark =
                format!("all nodes need the same user for it, {}, and password", user.name);
            translation.remark(&format!("the listener {name}"), &remark);
        }
        return Ok(Peers::Password(user));
    }
    let Some(stores) = stores::of_nodes(translation, &mut pending.settings, name) else {
        let why = format!("the listener {name} lacks a keystore or a truststore");
        return Err(Obstacle { why, next: "give it both" });
    };
    translation.set("security.peer-trust", "certificate", &listeners.origin);
    let security = &translation.config.security;
    let admits_only_some =
        pending.has_authorizer && !security.allow_unprotected && client_auth != ClientAuth::None;
    let super_user_of = if admits_only_some { Some(Box::new(security.clone())) } else { None };
    Ok(Peers::Certificate { stores, super_user_of, is_alone })
}

/// A voter knows the secret of the inter-broker listener only if it is a broker too. The settings of
/// this broker do not say that, but separate controllers nearly always have the word in their names.
fn check_voters(translation: &mut Translation, listener: &str) -> Result<(), Obstacle> {
    let next =
        "give the controller listener SASL or SSL on all nodes, or make the voters brokers too";
    if translation.config.text_of("cluster.peers").to_ascii_lowercase().contains("controller") {
        let why = format!("separate controllers with PLAINTEXT lack the secret of {listener}");
        return Err(Obstacle { why, next });
    }
    let remark = format!("the voters need it too; if they are only controllers, {next}");
    translation.remark(&format!("the listener {listener}"), &remark);
    Ok(())
}
