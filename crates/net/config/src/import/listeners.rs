//! Kafka's listeners. Each but the controller's becomes a port for clients. That includes the
//! inter-broker listener, because applications in the network of the brokers use it too.

use std::collections::BTreeMap;

use super::{
    given::Entry,
    translation::{Input, Translation},
};
use crate::{CLIENT, ClientAuth, ClientListener, Host, HostPort, Logins, Tls};

const EVERY_ADDRESS: &str = "0.0.0.0";
const KAFKAS_PORT: &str = "9092";
/// The name of Kafka's default listener.
const PLAINTEXT: &str = "PLAINTEXT";

/// Kafka's security protocols, from the least to the most protection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Protocol {
    Plaintext,
    SaslPlaintext,
    Ssl,
    SaslSsl,
}

impl Protocol {
    fn named(name: &str) -> Option<Self> {
        let all = [Self::Plaintext, Self::SaslPlaintext, Self::Ssl, Self::SaslSsl];
        all.into_iter().find(|protocol| protocol.name() == name)
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Plaintext => PLAINTEXT,
            Self::SaslPlaintext => "SASL_PLAINTEXT",
            Self::Ssl => "SSL",
            Self::SaslSsl => "SASL_SSL",
        }
    }

    pub(super) fn has_tls(self) -> bool {
        matches!(self, Self::Ssl | Self::SaslSsl)
    }

    pub(super) fn has_sasl(self) -> bool {
        matches!(self, Self::SaslPlaintext | Self::SaslSsl)
    }
}

#[derive(Debug, Clone)]
pub(super) struct Listener {
    /// In upper case, as Kafka compares it.
    pub(super) name: String,
    pub(super) protocol: Protocol,
    pub(super) bind: HostPort,
    pub(super) advertise: Option<HostPort>,
}

impl Listener {
    /// The host by which others reach it, if the settings say that.
    pub(super) fn host(&self) -> Option<&Host> {
        let host = &self.advertise.as_ref().unwrap_or(&self.bind).host;
        if host.is_wildcard() { None } else { Some(host) }
    }
}

#[derive(Debug, Default)]
pub(super) struct Listeners {
    /// The first one becomes the section `client`.
    pub(super) clients: Vec<Listener>,
    pub(super) controller: Option<Listener>,
    /// In upper case, even if this node lacks these listeners.
    pub(super) controller_names: Vec<String>,
    inter_broker: String,
    /// The listeners for brokers and controllers that are not PLAINTEXT, even if this node lacks
    /// them. Those for controllers come first.
    pub(super) protected_between_nodes: Vec<(String, Protocol)>,
    /// What the addresses to bind were made from.
    pub(super) origin: String,
    /// What the advertised addresses were made from.
    advertised_origin: String,
}

impl Listeners {
    /// The name that one of `clients` has in the node.
    pub(super) fn name_in_node(&self, index: usize) -> String {
        let Listener { name, protocol, .. } = &self.clients[index];
        if index == 0 {
            CLIENT.into()
        } else if name.eq_ignore_ascii_case(CLIENT) {
            format!("{name}_{}", protocol.name())
        } else {
            name.clone()
        }
    }

    /// The listener by which Kafka's brokers reach this one.
    pub(super) fn inter_broker(&self) -> Option<&Listener> {
        self.clients.iter().find(|listener| listener.name == self.inter_broker)
    }
}

/// What a listener demands of its clients.
#[derive(Debug, Clone)]
pub(super) struct Protection {
    pub(super) tls: Tls,
    pub(super) logins: Logins,
    pub(super) client_auth: ClientAuth,
}

/// The name of a listener with one of its addresses.
type Endpoint = (String, HostPort);

pub(super) fn read(translation: &mut Translation) -> Listeners {
    let (bound, advertised) = addresses(translation);
    let origin = bound.as_ref().or(advertised.as_ref()).map(|entry| entry.label.clone());
    let origin = origin.unwrap_or_default();
    let advertised_origin = advertised.as_ref().map_or(&origin, |entry| &entry.label).clone();
    let advertised = advertised.map(|entry| endpoints(translation, &entry)).unwrap_or_default();
    let bound = match bound {
        Some(entry) => endpoints(translation, &entry),
        None => advertised.iter().map(on_every_address).collect(),
    };
    let controllers = translation.take("controller.listener.names");
    let controllers = controllers.map(|entry| words(&entry.value)).unwrap_or_default();
    let inter_broker =
        translation.take_first(&["inter.broker.listener.name", "security.inter.broker.protocol"]);
    let inter_broker =
        inter_broker.map_or(PLAINTEXT.into(), |(_, entry)| entry.value.to_ascii_uppercase());
    let protocols = protocols(translation, &controllers);
    for (name, _) in &advertised {
        let is_bound = bound.iter().any(|(bound_name, _)| bound_name == name);
        if !is_bound && !bound.is_empty() && !controllers.contains(name) {
            let why = format!("{name} is advertised, and {origin} does not have it");
            translation.reject(&advertised_origin, &why, "give both the same listener names");
        }
    }
    let protected_between_nodes = protected(controllers.iter().chain([&inter_broker]), &protocols);
    let mut listeners = Listeners {
        controller_names: controllers.clone(),
        inter_broker,
        protected_between_nodes,
        origin,
        advertised_origin,
        ..Listeners::default()
    };
    for (name, bind) in bound {
        let Some(protocol) = protocols.get(&name).copied().or_else(|| Protocol::named(&name))
        else {
            let why = format!("the listener {name} has no security protocol");
            let map = translation.label("listener.security.protocol.map");
            let next = format!("add it to {map}, like {name}:PLAINTEXT");
            translation.reject(&listeners.origin, &why, &next);
            continue;
        };
        let advertise = advertised_address(translation, &advertised, &name, &bind);
        let listener = Listener { name, protocol, bind, advertise };
        if !controllers.contains(&listener.name) {
            listeners.clients.push(listener);
        } else if controllers.first() == Some(&listener.name) {
            listeners.controller = Some(listener);
        } else {
            let label = format!("the controller listener {}", listener.name);
            translation.leave_out(&label, "a node has one port for other nodes");
        }
    }
    // All nodes must choose the same listener as their first, whatever the order of their lists.
    // It is one with the most protection, because the other ports of a node follow it. `client`
    // is not a valid name of a further listener.
    listeners.clients.sort_by_key(|listener| {
        let is_client = listener.name.eq_ignore_ascii_case(CLIENT);
        let protection = std::cmp::Reverse(listener.protocol);
        (protection, !is_client, listener.name != PLAINTEXT, listener.name.clone())
    });
    listeners
}

fn protected<'a>(
    names: impl Iterator<Item = &'a String>,
    protocols: &BTreeMap<String, Protocol>,
) -> Vec<(String, Protocol)> {
    let mut found = Vec::new();
    for name in names {
        if let Some(protocol) = protocols.get(name).copied().or_else(|| Protocol::named(name))
            && protocol != Protocol::Plaintext
        {
            found.push((name.clone(), protocol));
        }
    }
    found
}

/// `listeners` and `advertised.listeners`, or their defaults. One of them is returned at least.
fn addresses(translation: &mut Translation) -> (Option<Entry>, Option<Entry>) {
    let mut bound = translation.take("listeners");
    let mut advertised = translation.take("advertised.listeners");
    // Kafka's images bind what is advertised, unless the listeners are given.
    let follows_advertised = translation.input == Input::Variables && advertised.is_some();
    if bound.is_some() || follows_advertised {
        return (bound, advertised);
    }
    // Before Kafka 3.0, the only listener could also be given as a host and a port.
    let host = translation.take("host.name").map(|entry| entry.value).unwrap_or_default();
    let port = translation.take("port");
    let label = port.as_ref().map_or("Kafka's default".into(), |entry| entry.label.clone());
    let port = port.map_or(KAFKAS_PORT.into(), |entry| entry.value);
    bound = Some(Entry { label, value: format!("{PLAINTEXT}://{host}:{port}") });
    if advertised.is_none() {
        let mut host = translation.take("advertised.host.name");
        if host.is_none() && translation.input == Input::Variables {
            host =
                Some(Entry { label: "the default of the image".into(), value: "localhost".into() });
        }
        if let Some(Entry { label, value: host }) = host {
            let port = translation.take("advertised.port").map_or(port, |entry| entry.value);
            advertised = Some(Entry { label, value: format!("{PLAINTEXT}://{host}:{port}") });
        }
    }
    (bound, advertised)
}

/// The words of a list, in upper case.
pub(super) fn words(list: &str) -> Vec<String> {
    items(list).map(str::to_ascii_uppercase).collect()
}

pub(super) fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}

fn endpoints(translation: &mut Translation, entry: &Entry) -> Vec<Endpoint> {
    let parsed: Option<Vec<Endpoint>> = items(&entry.value).map(endpoint).collect();
    let parsed = parsed.unwrap_or_default();
    if parsed.is_empty() {
        let why = "it is not a list of NAME://HOST:PORT";
        translation.reject(&entry.label, why, "write it like PLAINTEXT://localhost:9092");
    }
    parsed
}

/// Parses `NAME://HOST:PORT`. An empty host means every address.
fn endpoint(text: &str) -> Option<Endpoint> {
    let (name, address) = text.split_once("://")?;
    let address = match address.strip_prefix(':') {
        Some(port) if !port.contains(':') => format!("{EVERY_ADDRESS}:{port}"),
        _ => address.to_owned(),
    };
    Some((name.to_ascii_uppercase(), HostPort::to_bind(&address).ok()?))
}

fn on_every_address((name, address): &Endpoint) -> Endpoint {
    let host = EVERY_ADDRESS.parse().expect("it is an IP address");
    (name.clone(), HostPort { host, port: address.port })
}

/// For an advertised address without a host Kafka takes the name of its machine. A node without an
/// advertised address returns to each client the address that it connected to.
fn advertised_address(
    translation: &mut Translation,
    advertised: &[Endpoint],
    name: &str,
    bind: &HostPort,
) -> Option<HostPort> {
    let (_, address) = advertised.iter().find(|(advertised_name, _)| advertised_name == name)?;
    if !address.host.is_wildcard() {
        return Some(address.clone());
    }
    if let Some(host) = translation.given.host_name.as_ref().and_then(|host| host.parse().ok()) {
        return Some(HostPort { host, port: address.port });
    }
    if address.port != bind.port {
        let label = format!("the advertised port of {name}");
        translation.leave_out(&label, "it has no host");
    }
    None
}

fn protocols(translation: &mut Translation, controllers: &[String]) -> BTreeMap<String, Protocol> {
    let mut protocols = BTreeMap::new();
    let Some(map) = translation.take("listener.security.protocol.map") else {
        for name in controllers {
            protocols.insert(name.clone(), Protocol::named(name).unwrap_or(Protocol::Plaintext));
        }
        return protocols;
    };
    for pair in words(&map.value) {
        let (name, protocol) = pair.split_once(':').unwrap_or_default();
        let Some(protocol) = Protocol::named(protocol.trim()) else {
            let why = "it is not a list of NAME:PROTOCOL";
            let next = "use the protocols PLAINTEXT, SSL, SASL_PLAINTEXT and SASL_SSL";
            translation.reject(&map.label, why, next);
            continue;
        };
        protocols.insert(name.trim().to_owned(), protocol);
    }
    protocols
}

/// Sets the addresses of the ports for clients. `protections` has an item for each of them, or is
/// empty if none has any protection.
pub(super) fn set(
    translation: &mut Translation,
    listeners: &Listeners,
    protections: &[Protection],
) {
    let Listeners { clients, origin, advertised_origin, .. } = listeners;
    let Some(first) = clients.first() else { return };
    translation.set("client.host", first.bind.host.as_str(), origin);
    translation.set("client.port", &first.bind.port.to_string(), origin);
    if let Some(address) = &first.advertise {
        translation.set("client.advertise", &address.to_string(), advertised_origin);
    }
    let mut further = Vec::new();
    for (index, listener) in clients.iter().enumerate().skip(1) {
        let protection = protections.get(index);
        let listener = ClientListener {
            name: listeners.name_in_node(index),
            bind: listener.bind.clone(),
            advertise: listener.advertise.clone(),
            tls: protection.map(|protection| protection.tls),
            login: protection.map(|protection| protection.logins.clone()),
            client_auth: protection.map(|protection| protection.client_auth),
        };
        further.push(listener.to_string());
    }
    if !further.is_empty() {
        translation.set("listeners", &further.join(","), origin);
    }
}
