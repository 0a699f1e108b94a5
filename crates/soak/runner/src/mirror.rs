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
    local::{Node, Setup},
};

const CREATED_MAX: Duration = Duration::from_secs(60);

pub(crate) async fn create(cluster: &Cluster, topic: NewTopic) -> Result<(), Error> {
    let failed = |why: &dyn std::fmt::Display| {
        Error::failed(format_args!("cannot mirror {}", topic.name), why)
    };
    let mut place =
        cluster.place.as_ref().ok_or_else(|| failed(&"the cluster is not local"))?.lock().await;
    let addresses = place.ports.node()?;
    let mut node = Node::new(Setup {
        id: NodeId(1),
        addresses,
        program: place.program.clone(),
        data_dir: place.data().join("source/data"),
        log: place.folder.join("nodes/source.log"),
        flags: Vec::new(),
        pids: Default::default(),
        credentials: Credentials::default(),
    });
    node.spawn()?;
    place.source.insert(node).ready().await?;
    let address = addresses.client.to_string();
    let source =
        Client::of_source(&address, None, Limits::default()).map_err(|why| failed(&why))?;
    source.create_topic(&NewTopic { replication_factor: Some(1), ..topic.clone() }, false).await?;
    let settings = [("source", &*address), ("topics", &topic.name), ("forward", "true")];
    let action = LinkAction::Create {
        settings: settings.map(|(name, it)| (name.to_owned(), it.to_owned())).into(),
    };
    let request =
        LinkRequest { link: "playbook".into(), action, topics: Vec::new(), dry_run: false };
    cluster.admin()?.send::<LinkPlan>("/v1/links", &request).await?;
    let created = async {
        while cluster.kafka.topic(&topic.name).await.is_err() {
            sleep(Duration::from_millis(100)).await;
        }
    };
    timeout(CREATED_MAX, created).await.map_err(|_elapsed| failed(&"the link does not create it"))
}
