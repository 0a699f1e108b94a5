//! Brokers with ZooKeeper. Their settings do not name each other, so each would become a cluster.
//!
//! Containers meet at the ZooKeeper of their compose file, which still runs. Where there is none
//! to ask, a broker starts only if nothing in its settings points to others.

use super::{
    given::Entry,
    listeners::Listeners,
    quorum,
    translation::{Input, Translation},
};
use crate::node::zookeeper::ZooKeeper;

/// These are greater than 1 only where there are several brokers.
const COPIES: [&str; 5] = [
    "topics.replication-factor",
    "topics.min-insync-replicas",
    "topics.offsets-replication-factor",
    "topics.transactions-replication-factor",
    "topics.transactions-min-insync-replicas",
];

const SET_PEERS: &str = "set WALRUS_PEERS to the same list on all of them, like \
                         kafka1:6001,kafka2:6001,kafka3:6001";

pub(super) fn translate(translation: &mut Translation, listeners: &Listeners, connect: &Entry) {
    let label = &connect.label;
    let evidence = evidence_of_others(translation);
    if translation.input == Input::File {
        return translate_file(translation, label, evidence);
    }
    // Within a container, only the stand-in of the image runs at a loopback address.
    let is_elsewhere =
        |zookeeper: &ZooKeeper| zookeeper.servers.iter().any(|at| !at.host.is_loopback());
    // The node's client of ZooKeeper has no TLS.
    let tls = translation.given.entries.get("zookeeper.ssl.client.enable");
    let needs_tls = tls.is_some_and(|entry| entry.value.eq_ignore_ascii_case("true"));
    let can_meet =
        !needs_tls && connect.value.parse().is_ok_and(|zookeeper| is_elsewhere(&zookeeper));
    // A node with earlier data has its cluster already.
    if can_meet && !translation.has_earlier_data() {
        translation.set("cluster.zookeeper", &connect.value, label);
        if let Some(evidence) = evidence {
            translation.set("cluster.zookeeper-required", "true", &evidence);
        }
        if translation.origin("node.id").is_none() {
            let remark = "it is not set, so the id is 1; Walrus generates no ids, so set it on \
                          each broker if there are several";
            translation.remark(&translation.label("broker.id"), remark);
        }
        if !is_protected(translation)
            && let Some(host) = quorum::host_for_containers(translation, listeners)
        {
            translation.set("raft.host", "0.0.0.0", label);
            translation.set("raft.advertise-host", &host, label);
        }
    } else if let Some(evidence) = evidence {
        let why = format!(
            "{evidence} points to several brokers; they cannot find each other through this \
             ZooKeeper, and each would be a cluster of its own"
        );
        let next = format!("{SET_PEERS}; for a single broker, remove {label}");
        translation.break_promise(label, &why, &next);
    } else {
        let why = format!(
            "Walrus needs no ZooKeeper, and this node is a cluster of its own; if there are \
             several brokers, {SET_PEERS}"
        );
        translation.leave_out(label, &why);
    }
}

/// The ZooKeeper of a file belongs to a Kafka that may still run, so Walrus stays away from it.
fn translate_file(translation: &mut Translation, label: &str, evidence: Option<String>) {
    let why = "Walrus needs no ZooKeeper; for several nodes set cluster.peers and raft.host";
    translation.leave_out(label, why);
    if let Some(evidence) = evidence {
        quorum::await_others(translation, &evidence);
    }
}

/// The setting which shows that this broker is not alone.
fn evidence_of_others(translation: &Translation) -> Option<String> {
    for key in COPIES {
        let is_above_one =
            translation.config.text_of(key).parse().is_ok_and(|copies: i64| copies > 1);
        if is_above_one && let Some(origin) = translation.origin(key) {
            return Some(origin);
        }
    }
    // People count brokers from 0 or 1, also in the forms 100 and 1001.
    let may_be_first = translation.config.node.id.0 % 10 <= 1;
    if may_be_first { None } else { translation.origin("node.id") }
}

/// Whether an open peer port would be a way around something. `secured` protects that port as
/// Kafka's TLS, SASL and ACLs demand, but it knows nothing of these two.
fn is_protected(translation: &Translation) -> bool {
    translation.config.client.connections_per_ip_max == 0
        || !translation.given.own_security.is_empty()
}
