//! The settings with which nodes that replace Kafka's brokers meet at the ZooKeeper of these.

use std::{fmt, str::FromStr};

use crate::{
    HostPort,
    setting::{Setting, Switch, maybe},
};

const ZOOKEEPERS_PORT: u16 = 2181;

/// The value of Kafka's `zookeeper.connect`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZooKeeper {
    /// At least one.
    pub servers: Vec<HostPort>,
    /// Separates clusters that share the servers. It is empty, or begins with a slash.
    pub chroot: String,
}

impl FromStr for ZooKeeper {
    type Err = ();

    fn from_str(given: &str) -> Result<Self, ()> {
        let (list, chroot) = given.split_at(given.find('/').unwrap_or(given.len()));
        let mut servers = Vec::new();
        for server in list.split(',').map(str::trim) {
            let with_port = || format!("{server}:{ZOOKEEPERS_PORT}").parse();
            servers.push(server.parse().or_else(|_no_port| with_port()).map_err(drop)?);
        }
        Ok(Self { servers, chroot: chroot.trim_end_matches('/').to_owned() })
    }
}

impl fmt::Display for ZooKeeper {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let servers: Vec<String> = self.servers.iter().map(HostPort::to_string).collect();
        write!(f, "{}{}", servers.join(","), self.chroot)
    }
}

pub(super) fn settings<'a>(
    zookeeper: &'a mut Option<ZooKeeper>,
    is_required: &'a mut bool,
) -> [Setting<'a>; 2] {
    [
        Setting::new(
            "cluster.zookeeper",
            "A ZooKeeper at which nodes without cluster.join and cluster.peers find each other; \
             it stores only their addresses",
            "walrusd config import --variables sets it for brokers that share a ZooKeeper. Prefer \
             cluster.peers, which needs no other server.",
            maybe(zookeeper, "servers and an optional path, like zk1:2181,zk2:2181/kafka"),
        ),
        Setting::new(
            "cluster.zookeeper-required",
            "Do not create a cluster if cluster.zookeeper does not respond",
            "Off, so that a single node starts without its ZooKeeper. Enable it if there are \
             several nodes.",
            Switch(is_required),
        ),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_is_read_as_kafka_reads_it() {
        for (given, expected) in [
            ("zk", Some("zk:2181")),
            ("a:1, b:2/kafka/one/", Some("a:1,b:2/kafka/one")),
            ("[::1]:1/", Some("[::1]:1")),
            ("/kafka", None),
            ("a:b", None),
        ] {
            let read = given.parse::<ZooKeeper>().ok().map(|read| read.to_string());
            assert_eq!(read.as_deref(), expected, "{given}");
        }
    }
}
