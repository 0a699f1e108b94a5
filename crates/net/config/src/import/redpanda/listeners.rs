//! The ports for clients: Kafka's, the registry's, and the two of the section `redpanda`.

use super::{
    address::{self, Address, Addresses, EVERY_ADDRESS},
    arguments::{ADVERTISED_KAFKA, KAFKA, PROXY, REGISTRY},
    given::Given,
};
use crate::{ClientListener, HostPort, client_listeners, import::translation::Translation};

const KAFKA_PORT: u16 = 9092;
const LOOPBACK: &str = "127.0.0.1";
const DEFAULT: &str = "Redpanda's default";

/// An HTTP service of Redpanda.
struct Service {
    property: &'static str,
    default_port: u16,
    host_key: &'static str,
    port_key: &'static str,
}

const SERVICES: [Service; 3] = [
    Service {
        property: REGISTRY,
        default_port: 8081,
        host_key: "registry.host",
        port_key: "registry.port",
    },
    Service {
        property: "redpanda.admin",
        default_port: 9644,
        host_key: "redpanda.host",
        port_key: "redpanda.admin-port",
    },
    Service {
        property: PROXY,
        default_port: 8082,
        host_key: "redpanda.host",
        port_key: "redpanda.proxy-port",
    },
];

pub(super) fn translate(translation: &mut Translation, given: &mut Given) {
    kafka(translation, given);
    services(translation, given);
}

fn kafka(translation: &mut Translation, given: &mut Given) {
    let bound = address::take(translation, given, KAFKA, KAFKA_PORT);
    let mut advertised = address::take(translation, given, ADVERTISED_KAFKA, KAFKA_PORT);
    let default =
        |host| Addresses { label: DEFAULT.into(), all: vec![Address::unnamed(host, KAFKA_PORT)] };
    if bound.is_none() && advertised.is_none() {
        advertised = Some(default(LOOPBACK));
    }
    let bound = bound.unwrap_or_else(|| default(EVERY_ADDRESS));
    let mut listeners = named(&bound.all);
    if let Some(advertised) = &advertised {
        advertise(translation, &mut listeners, &bound, advertised);
    }
    // All nodes must choose the same listener as their first, whatever the order of their lists.
    listeners.sort_by(|one, other| one.name.cmp(&other.name));
    let Some((first, further)) = listeners.split_first() else { return };
    translation.set("client.host", first.bind.host.as_str(), &bound.label);
    translation.set("client.port", &first.bind.port.to_string(), &bound.label);
    if let (Some(address), Some(advertised)) = (&first.advertise, &advertised) {
        translation.set("client.advertise", &address.to_string(), &advertised.label);
    }
    if !further.is_empty() {
        let further: Vec<String> = further.iter().map(ClientListener::to_string).collect();
        translation.set("listeners", &further.join(","), &bound.label);
    }
}

/// Redpanda accepts any name, also none and the same one twice. A node does not.
fn named(bound: &[Address]) -> Vec<ClientListener> {
    let mut listeners: Vec<ClientListener> = Vec::new();
    for (index, address) in bound.iter().enumerate() {
        let is_taken = listeners.iter().any(|earlier| earlier.name == address.name);
        let name = match client_listeners::checked(&address.name) {
            Ok(name) if !is_taken => name.to_owned(),
            Ok(_) | Err(_) => format!("listener-{}", index + 1),
        };
        let bind = address.at.clone();
        listeners.push(ClientListener {
            name,
            bind,
            advertise: None,
            tls: None,
            login: None,
            client_auth: None,
        });
    }
    listeners
}

/// Gives each listener the advertised address of its name. `listeners` has the order of `bound`.
fn advertise(
    translation: &mut Translation,
    listeners: &mut [ClientListener],
    bound: &Addresses,
    advertised: &Addresses,
) {
    let label = &advertised.label;
    // With one address on each side, a name on only one of them leaves no doubt.
    let is_single = bound.all.len() == 1 && advertised.all.len() == 1;
    let mut left: Vec<&Address> = advertised.all.iter().collect();
    for (listener, address) in listeners.iter_mut().zip(&bound.all) {
        if let Some(index) = left.iter().position(|other| is_single || other.name == address.name) {
            listener.advertise = Some(connectable(translation, label, &left.remove(index).at));
        }
    }
    let is_complete = listeners.iter().all(|listener| listener.advertise.is_some());
    for Address { name, at } in left {
        let why = format!("{at} is advertised for a listener named '{name}', which does not exist");
        if is_complete {
            translation.remark(label, &why);
        } else {
            translation.reject(label, &why, "give --kafka-addr the same listener names");
        }
    }
}

/// A client that connects to the wildcard reaches its own machine, and some files rely on that.
fn connectable(translation: &mut Translation, label: &str, address: &HostPort) -> HostPort {
    if !address.host.is_wildcard() {
        return address.clone();
    }
    let local = Address::unnamed(LOOPBACK, address.port).at;
    translation.remark(label, &format!("clients get {local} instead of {address}"));
    local
}

fn services(translation: &mut Translation, given: &mut Given) {
    let mut taken = vec![translation.config.raft.port];
    taken.extend(translation.config.client_listeners().iter().map(|listener| listener.bind.port));
    let mut missing = Vec::new();
    for service in &SERVICES {
        match address::take(translation, given, service.property, service.default_port) {
            Some(addresses) => {
                taken.extend(addresses.all.iter().map(|address| address.at.port));
                open(translation, service, &addresses);
            }
            None => missing.push(service),
        }
    }
    for service in missing {
        if taken.contains(&service.default_port) {
            let why = format!("port {} has another use, so it is not opened", service.default_port);
            translation.remark(service.property, &why);
        } else {
            let all = vec![Address::unnamed(EVERY_ADDRESS, service.default_port)];
            open(translation, service, &Addresses { label: DEFAULT.into(), all });
        }
    }
}

/// Ports that share a setting for their host, and ask for different ones, get the wildcard.
fn open(translation: &mut Translation, service: &Service, addresses: &Addresses) {
    let label = &addresses.label;
    let mut ports = Vec::new();
    for Address { at, .. } in &addresses.all {
        let has_other_host = translation.origin(service.host_key).is_some()
            && translation.config.text_of(service.host_key) != at.host.as_str();
        let host = if has_other_host { EVERY_ADDRESS } else { at.host.as_str() };
        translation.set(service.host_key, host, label);
        let port = at.port.to_string();
        if !ports.contains(&port) {
            ports.push(port);
        }
    }
    translation.set(service.port_key, &ports.join(","), label);
}
