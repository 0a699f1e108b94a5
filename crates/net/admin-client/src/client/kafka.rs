//! Finds the Kafka addresses of a cluster from its admin API.

use walrus_admin_api::{Endpoint, cluster::ClusterStatus, node::Addresses};

use super::{Client, ClientError};

impl Client {
    /// The Kafka addresses of all live nodes: for each its client port, then its further listeners,
    /// of which only some may be reachable from here.
    ///
    /// # Errors
    /// [`ClientError`], if no node responds.
    pub async fn kafka_addresses(&self) -> Result<Vec<Endpoint>, ClientError> {
        if self.observer.is_some() {
            return Ok(self.endpoints.to_vec());
        }
        self.meet().await;
        let status: ClusterStatus = self.get("/v1/cluster").await?;
        let serving = status.members().filter(|node| node.state.serves());
        let addresses = serving.flat_map(|node| {
            let admin = self.address(node.node, &node.addresses.admin);
            of_node(&node.addresses, admin.as_ref())
        });
        Ok(addresses.collect())
    }
}

/// The Kafka addresses of one node. `admin` is the address at which its admin port responds.
fn of_node(registered: &Addresses, admin: Option<&Endpoint>) -> Vec<Endpoint> {
    // A wildcard address is replaced by the host of the admin port.
    let client = registered.client.parse::<Endpoint>().ok().and_then(|at| {
        if at.is_reachable() {
            return Some(at);
        }
        if at.port() == 0 {
            return None;
        }
        Some(admin?.with_port(at.port()))
    });
    // `localhost:9091` of a node on another machine would be a wrong address here.
    let is_here = admin.is_some_and(Endpoint::is_loopback);
    let further = registered.listeners.values().filter_map(|at| at.parse::<Endpoint>().ok());
    let further = further.filter(|at| at.is_reachable() && (is_here || !at.is_loopback()));
    client.into_iter().chain(further).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listener_on_loopback_is_used_for_a_node_of_this_machine_only() {
        for (client, listener, admin, expected) in [
            ("node1:9091", "localhost:9091", "127.0.0.1:7071", "node1:9091 localhost:9091"),
            ("node1:9091", "localhost:9091", "node1:7071", "node1:9091"),
            (
                "node1:9091",
                "kafka.example.org:9091",
                "node1:7071",
                "node1:9091 kafka.example.org:9091",
            ),
            ("0.0.0.0:9091", "0.0.0.0:19091", "node1:7071", "node1:9091"),
            ("0.0.0.0:9091", "[::1]:19091", "localhost:7071", "localhost:9091 [::1]:19091"),
            ("0.0.0.0:0", "a:0", "node1:7071", ""),
        ] {
            let registered = Addresses {
                client: client.into(),
                listeners: [("host".to_owned(), listener.to_owned())].into(),
                peer: "node1:6001".into(),
                admin: "node1:7071".into(),
            };
            let found = of_node(&registered, Some(&admin.parse().unwrap()));
            let found: Vec<String> = found.iter().map(ToString::to_string).collect();
            assert_eq!(found.join(" "), expected, "{client} {listener} {admin}");
        }
    }
}
