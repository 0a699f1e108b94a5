//! How the nodes find each other. Kafka's voters become `cluster.peers`, and its controller
//! listener becomes the port for other nodes.

use std::net::IpAddr;

use walrus_host::net::lookup_host_blocking;
use walrus_types::{ClusterId, NodeId};

use super::{
    given::Entry,
    listeners::{Listener, Listeners, items, words},
    translation::{Input, Translation},
    zookeeper,
};
use crate::{Host, HostPort};

/// From a container, these names lead to its machine, which does not forward the peer port.
const MACHINE_SUFFIXES: [&str; 2] = [".docker.internal", ".containers.internal"];

/// One of Kafka's controllers. `controller.quorum.bootstrap.servers` has no ids.
struct Voter {
    id: Option<NodeId>,
    address: HostPort,
}

pub(super) fn translate(translation: &mut Translation, listeners: &Listeners) {
    cluster_id(translation);
    let roles = translation.take("process.roles");
    let given_roles = roles.as_ref().map(|roles| words(&roles.value)).unwrap_or_default();
    let is_broker = roles.is_none() || given_roles.iter().any(|role| role == "BROKER");
    let is_controller = given_roles.iter().any(|role| role == "CONTROLLER");
    match &roles {
        Some(roles) if !is_broker && is_controller => only_controller(translation, &roles.label),
        Some(roles) if !is_broker => {
            translation.reject(&roles.label, "it has no role of Kafka", "use broker,controller");
        }
        _ if listeners.clients.is_empty() => {
            let next = "add one, like PLAINTEXT://:9092";
            translation.reject(&listeners.origin, "there is no valid listener for clients", next);
        }
        _ => {}
    }
    let zookeeper = translation.take("zookeeper.connect");
    let quorum = ["controller.quorum.voters", "controller.quorum.bootstrap.servers"];
    let quorum = translation.take_first(&quorum).map(|(_, entry)| entry);
    if translation.given.names_peers {
        for entry in quorum.iter().chain(&zookeeper) {
            translation.leave_out(&entry.label, "WALRUS_PEERS or WALRUS_JOIN is set");
        }
        open_peer_port(translation, listeners, None, "WALRUS_PEERS or WALRUS_JOIN");
    } else if let Some(quorum) = quorum {
        if let Some(zookeeper) = zookeeper {
            translation.leave_out(&zookeeper.label, &format!("{} overrides it", quorum.label));
        }
        translate_voters(translation, listeners, &quorum, is_controller);
    } else if let Some(connect) = zookeeper {
        zookeeper::translate(translation, listeners, &connect);
    } else if let Some(roles) = roles
        && is_broker != is_controller
    {
        let why = "a node with one role has other nodes, and no setting names them";
        let next = format!("set {}", translation.label("controller.quorum.voters"));
        translation.break_promise(&roles.label, why, &next);
    }
}

fn only_controller(translation: &mut Translation, label: &str) {
    translation.set("node.controller-only", "true", label);
    // The node binds its client port for a moment, and that must not be in anybody's way.
    translation.set("client.host", "127.0.0.1", label);
    translation.set("client.port", "0", label);
    // A controller often has no other directory, and its volume is mounted there.
    let has_directory =
        translation.origin("node.data-dir").is_some_and(|origin| origin != "WALRUS_DATA_DIR");
    if !has_directory && let Some(directory) = translation.take("metadata.log.dir") {
        translation.set("node.data-dir", &directory.value, &directory.label);
    }
}

/// Keeps a node from creating a cluster before a person has said where the others are.
pub(super) fn await_others(translation: &mut Translation, evidence: &str) {
    translation.set("cluster.await-bootstrap", "true", evidence);
    let remark = "there are other brokers, so the node creates no cluster by itself; replace \
                  cluster.await-bootstrap by cluster.peers";
    translation.remark(evidence, remark);
}

fn cluster_id(translation: &mut Translation) {
    let Some(Entry { label, value }) = translation.take("cluster.id") else { return };
    // Only two bits of the last character belong to the id. Kafka accepts any value of the other
    // four, and many published examples have such ids.
    let canonical = match value.split_at_checked(21).map(|(start, last)| (start, last.as_bytes())) {
        Some((start, [b'A'..=b'P'])) => format!("{start}A"),
        Some((start, [b'Q'..=b'Z' | b'a'..=b'f'])) => format!("{start}Q"),
        Some((start, [b'g'..=b'v'])) => format!("{start}g"),
        Some((start, [b'w'..=b'z' | b'0'..=b'9' | b'-' | b'_'])) => format!("{start}w"),
        _ => String::new(),
    };
    if ClusterId::parse(&canonical).is_none() {
        let why = "the id of a cluster is 22 characters of base64, so clients see a random one";
        translation.leave_out(&label, why);
        return;
    }
    translation.set("cluster.id", &canonical, &label);
    if canonical != value {
        translation.remark(&label, &format!("clients see the same 16 bytes as {canonical}"));
    }
}

fn translate_voters(
    translation: &mut Translation,
    listeners: &Listeners,
    quorum: &Entry,
    is_controller: bool,
) {
    let label = &quorum.label;
    let voters: Option<Vec<Voter>> = items(&quorum.value).map(voter).collect();
    let Some(mut voters) = voters else {
        translation.reject(label, "it is not a list of ID@HOST:PORT", "write it like 1@kafka:9093");
        return;
    };
    // The first of `cluster.peers` creates the cluster, so all nodes need the same order.
    voters.sort_by_key(|voter| (voter.id, voter.address.to_string()));
    let node = translation.config.node.id;
    let controller_port = listeners.controller.as_ref().map(|controller| controller.bind.port);
    let own = voters.iter().find(|voter| match voter.id {
        Some(id) => id == node,
        None => voter.address.host.is_loopback() && Some(voter.address.port) == controller_port,
    });
    let has_ids = voters.iter().any(|voter| voter.id.is_some());
    if own.is_none() && controller_port.is_some() && has_ids {
        let why = format!("it does not have the id of this controller, {}", node.0);
        translation.reject(label, &why, "correct the list or the id of the node");
        return;
    }
    let is_separate_broker = own.is_none() && controller_port.is_none();
    if is_separate_broker && is_controller {
        let why = "this node is a controller, and has neither a controller listener nor its id in the list";
        translation.break_promise(label, why, "add a listener like CONTROLLER://:9093");
    } else if is_separate_broker && translation.input == Input::File {
        let remark = "the node joins these controllers, so they must run Walrus too; or list the \
                      brokers in cluster.peers instead";
        translation.remark(label, remark);
    }
    let is_alone = own.is_some() && voters.len() == 1;
    // A sole voter without a controller listener may have the port of another listener.
    if let Some(own) = own
        && controller_port.is_none()
        && (!is_alone || translation.config.node.controller_only)
    {
        translation.set("raft.port", &own.address.port.to_string(), label);
    }
    let host = match own {
        Some(own) => Some(own.address.host.clone()),
        None if is_separate_broker => host_of_broker(translation, listeners, &voters),
        None => None,
    };
    let is_open = open_peer_port(translation, listeners, host.as_ref(), label);
    if is_open && !is_alone {
        let peers: Vec<String> = voters.iter().map(|voter| voter.address.to_string()).collect();
        translation.set("cluster.peers", &peers.join(","), label);
    }
}

/// Kafka's controllers never connect to a broker, so no setting has an address for that.
fn host_of_broker(
    translation: &Translation,
    listeners: &Listeners,
    voters: &[Voter],
) -> Option<Host> {
    if voters.iter().all(|voter| voter.address.host.is_localhost()) {
        return voters.first().map(|voter| voter.address.host.clone());
    }
    host_for_containers(translation, listeners)?.parse().ok()
}

/// The host by which other containers reach this one.
pub(super) fn host_for_containers(
    translation: &Translation,
    listeners: &Listeners,
) -> Option<String> {
    let host_name = translation.given.host_name.as_deref();
    if let Some(advertised) = listeners.inter_broker().and_then(Listener::host)
        && suits_peers(advertised, host_name)
    {
        return Some(advertised.to_string());
    }
    host_name.map(str::to_owned)
}

/// Whether other nodes should use an advertised host, rather than the name of the container.
fn suits_peers(advertised: &Host, host_name: Option<&str>) -> bool {
    let has_suffix = MACHINE_SUFFIXES.iter().any(|suffix| advertised.as_str().ends_with(suffix));
    if advertised.is_loopback() || has_suffix {
        return false;
    }
    if advertised.as_str().parse::<IpAddr>().is_err() {
        return true;
    }
    // An address is that of the machine, which does not forward the peer port, or that of the
    // container, which changes when it is created again. Nodes follow only a name that has moved.
    !host_name.is_some_and(has_outside_address)
}

/// The name of a container in the network of its machine may have only a loopback address.
fn has_outside_address(host_name: &str) -> bool {
    let Ok(mut addresses) = lookup_host_blocking(host_name, 0) else { return false };
    addresses.any(|address| !address.ip().is_loopback())
}

/// Parses `ID@HOST:PORT` or `HOST:PORT`. The latter may begin with the name of a listener.
fn voter(text: &str) -> Option<Voter> {
    if let Some((id, address)) = text.split_once('@') {
        return Some(Voter { id: Some(id.parse().ok()?), address: address.parse().ok()? });
    }
    let address = text.split_once("://").map_or(text, |(_, address)| address);
    Some(Voter { id: None, address: address.parse().ok()? })
}

/// Lets other nodes connect, and returns whether that is possible. `listed` is the host by which
/// the voters know this node.
fn open_peer_port(
    translation: &mut Translation,
    listeners: &Listeners,
    listed: Option<&Host>,
    origin: &str,
) -> bool {
    let controller = listeners.controller.as_ref();
    let host = listed.or_else(|| controller.and_then(Listener::host));
    let host = host.or_else(|| listeners.inter_broker().and_then(Listener::host));
    let Some(host) = host.map(Host::to_string).or_else(|| translation.given.host_name.clone())
    else {
        let why = "no setting has the host by which other nodes reach this one";
        match translation.input {
            Input::File => {
                let why = format!("{why}; set cluster.peers, raft.host and raft.advertise-host");
                translation.leave_out(origin, &why);
                await_others(translation, origin);
            }
            Input::Variables => {
                translation.reject(origin, why, "advertise the inter-broker listener with a host");
            }
        }
        return false;
    };
    if let Some(controller) = controller {
        translation.set("raft.port", &controller.bind.port.to_string(), &listeners.origin);
    }
    // The default of `raft.host` serves the nodes of one machine.
    if !listed.is_some_and(|host| host.is_localhost() || host.is_wildcard()) {
        let bind = controller.map_or("0.0.0.0", |controller| controller.bind.host.as_str());
        translation.set("raft.host", bind, origin);
        translation.set("raft.advertise-host", &host, origin);
    }
    true
}
