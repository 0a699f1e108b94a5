//! Lists of addresses. Flags and variables write an address as `NAME://HOST:PORT`, and files as a
//! mapping. The name and the port may be missing.

use serde_yaml::Value;

use super::given::{Given, text_of};
use crate::{Host, HostPort, import::translation::Translation};

pub(super) const EVERY_ADDRESS: &str = "0.0.0.0";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Address {
    /// In lower case; empty if it is missing.
    pub(super) name: String,
    pub(super) at: HostPort,
}

impl Address {
    pub(super) fn unnamed(host: &str, port: u16) -> Self {
        let host = host.parse().expect("the caller gives a constant IP address");
        Self { name: String::new(), at: HostPort { host, port } }
    }
}

/// The addresses of one property. There is at least one.
pub(super) struct Addresses {
    pub(super) label: String,
    pub(super) all: Vec<Address>,
}

/// Takes a property. Returns `None` if it is not given, empty or rejected.
pub(super) fn take(
    translation: &mut Translation,
    given: &mut Given,
    property: &str,
    default_port: u16,
) -> Option<Addresses> {
    let entry = given.take(property)?;
    let Some(all) = addresses(&entry.value, default_port) else {
        let next = format!("write each like redpanda:{default_port}, with commas between them");
        translation.reject(&entry.label, "it is not a list of addresses", &next);
        return None;
    };
    if all.is_empty() { None } else { Some(Addresses { label: entry.label, all }) }
}

fn addresses(value: &Value, default_port: u16) -> Option<Vec<Address>> {
    let mut all = Vec::new();
    match value {
        Value::Null => {}
        Value::String(list) => {
            for item in list.split([',', ' ']).filter(|item| !item.is_empty()) {
                all.push(from_text(item, default_port)?);
            }
        }
        Value::Sequence(items) => {
            for item in items {
                all.extend(addresses(item, default_port)?);
            }
        }
        Value::Mapping(_) => all.push(from_mapping(value, default_port)?),
        Value::Bool(_) | Value::Number(_) | Value::Tagged(_) => return None,
    }
    Some(all)
}

fn from_text(text: &str, default_port: u16) -> Option<Address> {
    let (name, address) = text.split_once("://").unwrap_or(("", text));
    let has_port = address.contains(':') && !address.ends_with(']');
    let host = if address.starts_with(':') { EVERY_ADDRESS } else { "" };
    let port = if has_port { String::new() } else { format!(":{default_port}") };
    let at = format!("{host}{address}{port}").parse().ok()?;
    Some(Address { name: name.to_ascii_lowercase(), at })
}

fn from_mapping(mapping: &Value, default_port: u16) -> Option<Address> {
    // A seed server has its address one level deeper.
    let mapping = mapping.get("host").unwrap_or(mapping);
    let field = |name: &str| mapping.get(name).and_then(text_of);
    let host: Host = field("address").as_deref().unwrap_or(EVERY_ADDRESS).parse().ok()?;
    let port = match field("port") {
        Some(port) => port.parse().ok()?,
        None => default_port,
    };
    let name = field("name").unwrap_or_default().to_ascii_lowercase();
    Some(Address { name, at: HostPort { host, port } })
}
