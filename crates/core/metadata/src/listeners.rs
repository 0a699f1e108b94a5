//! The addresses of a node's additional listeners.
//!
//! They are stored as a config of the node. Nodes of every released version store configs that they
//! do not know, so the addresses need no format of their own and a cluster may have nodes of
//! several versions. The config names the broker epoch that set it. When a node restarts without
//! these listeners, or with a version that has none, the config no longer applies.

use std::fmt::Write as _;

use walrus_types::BrokerEpoch;

use crate::node::{Address, Node};

/// The name of the config.
pub const LISTENERS_CONFIG: &str = "walrus.listeners";

/// The value of the config, such as `7 inside=node1:19091 far=kafka.example.org:443`.
pub fn listeners_config(broker_epoch: BrokerEpoch, listeners: &[(String, Address)]) -> String {
    let mut text = broker_epoch.0.to_string();
    for (name, Address { host, port }) in listeners {
        write!(text, " {name}={host}:{port}").expect("writing to a String cannot fail");
    }
    text
}

impl Node {
    /// The address of a listener, if the node has it in its current broker epoch.
    pub fn listener(&self, name: &str) -> Option<Address> {
        self.listeners().find_map(|(known, at)| (known == name).then_some(at))
    }

    /// The names and addresses of the additional listeners in the current broker epoch.
    pub fn listeners(&self) -> impl Iterator<Item = (&str, Address)> {
        let text = self.configs.get(LISTENERS_CONFIG).map_or("", String::as_str);
        let (broker_epoch, listeners) = text.split_once(' ').unwrap_or((text, ""));
        let is_present = broker_epoch.parse() == Ok(self.broker_epoch.0);
        listeners.split(' ').filter(move |_| is_present).filter_map(|word| {
            let (name, at) = word.split_once('=')?;
            let (host, port) = at.rsplit_once(':')?;
            Some((name, Address { host: host.to_owned(), port: port.parse().ok()? }))
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use uuid::Uuid;
    use walrus_types::StorageId;

    use super::*;
    use crate::node::{Addresses, Fences, NodeState};

    fn at(host: &str, port: u16) -> Address {
        Address { host: host.into(), port }
    }

    #[test]
    fn a_listener_is_found_by_name() {
        let addresses = Addresses { client: at("c", 1), peer: at("p", 2), admin: at("a", 3) };
        let listeners = [("in".to_owned(), at("node1", 19091)), ("far".to_owned(), at("::1", 443))];
        let text = listeners_config(BrokerEpoch(7), &listeners);
        let mut node = Node {
            storage: StorageId(Uuid::nil()),
            broker_epoch: BrokerEpoch(7),
            state: NodeState::Active,
            rack: None,
            addresses,
            configs: BTreeMap::from([(LISTENERS_CONFIG.to_owned(), text)]),
            drains: false,
            fences: Fences::default(),
        };
        assert_eq!(node.listener("in"), Some(at("node1", 19091)));
        assert_eq!(node.listener("far"), Some(at("::1", 443)));
        assert_eq!(node.listeners().map(|(name, _)| name).collect::<Vec<_>>(), ["in", "far"]);
        for name in ["i", "inn", "", "7", "client"] {
            assert_eq!(node.listener(name), None, "{name:?}");
        }
        node.broker_epoch = BrokerEpoch(8);
        assert_eq!(node.listener("in"), None, "the config is of an earlier broker epoch");
        for damaged in ["", "8", "x in=a:1", "8 in=a", "8 in=a:x", "8 in"] {
            node.configs.insert(LISTENERS_CONFIG.to_owned(), damaged.to_owned());
            assert_eq!(node.listener("in"), None, "{damaged:?}");
        }
    }
}
