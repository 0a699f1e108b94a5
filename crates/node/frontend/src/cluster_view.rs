//! The cluster as Kafka clients see it: brokers, their addresses, and the controller.

use walrus_metadata::{Address, Metadata, Node, NodeState};
use walrus_types::{BrokerEpoch, NodeId, StorageId};

/// The address of a broker for one client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// The broker id.
    pub id: NodeId,
    /// Host name or IP address.
    pub host: String,
    /// The port of the client's listener.
    pub port: u16,
    /// The setting `node.rack`.
    pub rack: Option<String>,
}

/// The brokers that a client can connect to, in order of their ids.
///
/// - `own` is this node with the address that the client used. It is always included.
/// - As in Kafka, fenced and removed nodes are left out, because clients would keep trying to
///   connect. Nodes of `lost` stay a little longer: if librdkafka learns in one response that a
///   broker is gone and who leads its partitions now, it loses the new leaders again and needs a
///   second to find them.
/// - Clients of an additional listener get the addresses for its name. Nodes without that listener
///   are left out, because the client may not reach their other addresses.
pub(crate) fn endpoints(
    metadata: &Metadata,
    own: Endpoint,
    listener: Option<&str>,
    lost: &[NodeId],
) -> Vec<Endpoint> {
    let others = metadata.nodes().iter().filter(|(id, node)| {
        let is_shown = node.state.serves() || node.state == NodeState::Fenced && lost.contains(*id);
        **id != own.id && is_shown
    });
    let mut all: Vec<Endpoint> = others
        .filter_map(|(id, node)| {
            let Address { host, port } = address(node, listener)?;
            Some(Endpoint { id: *id, host, port, rack: node.rack.clone() })
        })
        .collect();
    all.push(own);
    all.sort_by_key(|endpoint| endpoint.id);
    all
}

/// The address of a node for clients of a listener; `None` is the default listener.
pub(crate) fn address(node: &Node, listener: Option<&str>) -> Option<Address> {
    if node.is_controller_only() {
        return None;
    }
    match listener {
        None => Some(node.addresses.client.clone()),
        Some(name) => node.listener(name),
    }
}

/// Other active nodes without this listener, with their broker epochs.
pub(crate) fn without_listener(
    metadata: &Metadata,
    own: NodeId,
    listener: &str,
) -> Vec<(NodeId, BrokerEpoch)> {
    let nodes = metadata.nodes().iter();
    let without_listener = nodes.filter(|(id, node)| {
        **id != own && serves_clients(node) && node.listener(listener).is_none()
    });
    without_listener.map(|(id, node)| (*id, node.broker_epoch)).collect()
}

fn serves_clients(node: &Node) -> bool {
    node.state.serves() && !node.is_controller_only()
}

/// The controller id in responses: the leader of the metadata quorum. While there is none that
/// serves clients, it is this node, because every node accepts the requests that clients send to a
/// controller.
pub(crate) fn controller(metadata: &Metadata, leader: Option<StorageId>, own: NodeId) -> NodeId {
    let serves = |id: &NodeId| metadata.node(*id).is_some_and(|node| serves_clients(node));
    leader.and_then(|leader| metadata.node_of(leader)).filter(serves).unwrap_or(own)
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use walrus_metadata::{
        Addresses, Command, ConfigResource, Fence, LISTENERS_CONFIG, NodeChange, Register,
        SetConfigs, SetNodeState, listeners_config,
    };
    use walrus_types::{ClusterId, TimestampMs};

    use super::*;

    fn cluster(nodes: i32) -> Metadata {
        let mut metadata = Metadata::default();
        for number in 1..=nodes {
            let door = |port: u16| Address { host: format!("node{number}"), port };
            let register = Register {
                node: NodeId(number),
                storage: storage(number),
                broker_epoch: BrokerEpoch(1),
                cluster: ClusterId(Uuid::from_u128(0xC)),
                rack: Some(format!("rack{number}")),
                addresses: Addresses { client: door(9091), peer: door(6001), admin: door(7071) },
                at: TimestampMs(0),
            };
            metadata.apply(metadata.applied() + 1, &Command::Register(register));
        }
        metadata
    }

    fn storage(number: i32) -> StorageId {
        StorageId(Uuid::from_u128(number.unsigned_abs().into()))
    }

    fn fence(metadata: &mut Metadata, number: i32) {
        let node = NodeId(number);
        let broker_epoch = BrokerEpoch(1);
        let fence = Fence { node, broker_epoch, at: TimestampMs(0) };
        metadata.apply(metadata.applied() + 1, &Command::Fence(fence));
    }

    fn reached(number: i32) -> Endpoint {
        Endpoint { id: NodeId(number), host: "10.0.0.9".into(), port: 99, rack: None }
    }

    fn shown(endpoints: &[Endpoint]) -> Vec<String> {
        endpoints.iter().map(|at| format!("{}={}:{}", at.id, at.host, at.port)).collect()
    }

    #[test]
    fn a_node_returns_its_local_endpoint_and_the_registered_ones_of_others() {
        let mut metadata = cluster(3);
        let all = endpoints(&metadata, reached(2), None, &[]);
        assert_eq!(shown(&all), ["n1=node1:9091", "n2=10.0.0.9:99", "n3=node3:9091"]);
        assert_eq!(all[2].rack.as_deref(), Some("rack3"));
        fence(&mut metadata, 3);
        fence(&mut metadata, 2);
        let two = ["n1=node1:9091", "n2=10.0.0.9:99"];
        assert_eq!(shown(&endpoints(&metadata, reached(2), None, &[])), two);
        assert_eq!(shown(&endpoints(&metadata, reached(2), None, &[NodeId(1)])), two);
    }

    #[test]
    fn clients_get_the_addresses_of_their_listener() {
        let mut metadata = cluster(3);
        let at = Address { host: "10.1.0.2".into(), port: 443 };
        let text = listeners_config(BrokerEpoch(1), &[("far".to_owned(), at)]);
        let resource = ConfigResource::Node(NodeId(2));
        let changes = vec![(LISTENERS_CONFIG.to_owned(), Some(text))];
        let set = Command::SetConfigs(vec![SetConfigs { resource, changes }]);
        metadata.apply(metadata.applied() + 1, &set);
        for (listener, expected) in [
            (None, &["n1=10.0.0.9:99", "n2=node2:9091", "n3=node3:9091"][..]),
            (Some("far"), &["n1=10.0.0.9:99", "n2=10.1.0.2:443"]),
            (Some("other"), &["n1=10.0.0.9:99"]),
        ] {
            let all = endpoints(&metadata, reached(1), listener, &[]);
            assert_eq!(shown(&all), expected, "{listener:?}");
        }
        let without = |listener| without_listener(&metadata, NodeId(1), listener);
        assert_eq!(without("far"), [(NodeId(3), BrokerEpoch(1))]);
        assert_eq!(without("other").len(), 2);
    }

    #[test]
    fn a_fenced_node_is_returned_for_a_while_and_a_removed_one_is_not() {
        let mut metadata = cluster(3);
        fence(&mut metadata, 3);
        let all = endpoints(&metadata, reached(1), None, &[NodeId(3)]);
        assert_eq!(shown(&all), ["n1=10.0.0.9:99", "n2=node2:9091", "n3=node3:9091"]);
        let node = NodeId(3);
        let expected = Some(BrokerEpoch(1));
        let remove = SetNodeState { node, expected, change: NodeChange::Remove };
        metadata.apply(metadata.applied() + 1, &Command::SetNodeState(remove));
        assert_eq!(endpoints(&metadata, reached(1), None, &[NodeId(3)]).len(), 2);
    }

    #[test]
    fn a_node_without_metadata_returns_itself() {
        let metadata = Metadata::default();
        assert_eq!(shown(&endpoints(&metadata, reached(1), None, &[])), ["n1=10.0.0.9:99"]);
        assert_eq!(controller(&metadata, Some(storage(1)), NodeId(1)), NodeId(1));
    }

    #[test]
    fn the_controller_is_the_leader_of_the_metadata() {
        let mut metadata = cluster(3);
        let told = |metadata: &Metadata, leader| controller(metadata, leader, NodeId(1)).0;
        assert_eq!(told(&metadata, Some(storage(3))), 3);
        assert_eq!(told(&metadata, None), 1);
        assert_eq!(told(&metadata, Some(storage(9))), 1);
        fence(&mut metadata, 3);
        assert_eq!(told(&metadata, Some(storage(3))), 1);
    }
}
