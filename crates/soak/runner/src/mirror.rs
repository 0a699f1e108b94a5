//! Makes a topic a mirror. Its source is one more node, a cluster of its own that has no faults.

use std::time::Duration;

use tokio::time::{sleep, timeout};
use walrus_admin_api::link::{LinkAction, LinkPlan, LinkRequest};
use walrus_admin_client::Credentials;
use walrus_kafka_client::{Client, Limits, NewTopic};
use walrus_types::NodeId;

use crate::{
    cluster::Cluster,
    error::Error,
    local::{Node, NodeEnvironment, Setup},
};

/// The longest wait for a new link to create its mirror.
const CREATED_MAX: Duration = Duration::from_secs(60);

/// Creates the mirror of the playbook, whose writes are forwarded to the source.
pub(crate) async fn create(cluster: &Cluster, topic: NewTopic) -> Result<(), Error> {
    let place = cluster.place.as_ref().ok_or_else(|| failed(&topic, "the cluster is not local"))?;
    let mut place = place.lock().await;
    let source = start_source(&mut place, "source").await?;
    let source = place.source.insert(source);
    link(cluster, "playbook", source, &topic).await
}

/// Starts a cluster of one node.
pub(crate) async fn start_source(place: &mut NodeEnvironment, name: &str) -> Result<Node, Error> {
    let mut node = Node::new(Setup {
        id: NodeId(1),
        addresses: place.ports.node()?,
        program: place.program.clone(),
        data_dir: place.data().join(name).join("data"),
        log: place.folder.join(format!("nodes/{name}.log")),
        flags: Vec::new(),
        settings: None,
        pids: Default::default(),
        credentials: Credentials::default(),
    });
    node.spawn()?;
    node.ready().await?;
    Ok(node)
}

/// Creates a topic at the source, and a link that mirrors it.
pub(crate) async fn link(
    cluster: &Cluster,
    name: &str,
    source: &Node,
    topic: &NewTopic,
) -> Result<(), Error> {
    let address = source.setup.addresses.client.to_string();
    let client =
        Client::of_source(&address, None, Limits::default()).map_err(|why| failed(topic, why))?;
    client.create_topic(&NewTopic { replication_factor: Some(1), ..topic.clone() }, false).await?;
    let settings = [("source", &*address), ("topics", &topic.name), ("forward", "true")];
    let action = LinkAction::Create {
        settings: settings.map(|(name, value)| (name.to_owned(), value.to_owned())).into(),
    };
    let request = LinkRequest::new(name.into(), action, Vec::new());
    cluster.admin()?.send::<LinkPlan>("/v1/links", &request).await?;
    let created = async {
        while cluster.kafka.topic(&topic.name).await.is_err() {
            sleep(Duration::from_millis(100)).await;
        }
    };
    let created = timeout(CREATED_MAX, created).await;
    created.map_err(|_elapsed| failed(topic, "the link does not create it"))
}

fn failed(topic: &NewTopic, why: impl std::fmt::Display) -> Error {
    Error::failed(format_args!("cannot mirror {}", topic.name), why)
}
