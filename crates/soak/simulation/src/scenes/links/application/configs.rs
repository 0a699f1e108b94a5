//! Sets and checks the configs of the application's topics.

use walrus_kafka_client::ConfigChange;
use walrus_metadata::Metadata;

use crate::{outcome::Failure, scenario::Topic, scenes::links::site::Site};

pub(super) const MESSAGE_BYTES: &str = "max.message.bytes";

/// Sets a config, and waits until no running node has an older value.
pub(super) async fn set(
    site: &Site,
    topic: &Topic,
    name: &str,
    value: &str,
) -> Result<(), Failure> {
    let changes = [ConfigChange { name: name.to_owned(), value: Some(value.to_owned()) }];
    let attempt = async || {
        let kafka = site.cluster.kafka();
        let altered = Box::pin(kafka.alter_topic(&topic.name, &changes, false)).await;
        altered.map_err(|why| why.to_string())?;
        on_each_node(site, |metadata| has(metadata, topic, name, value)).await
    };
    site.until(&format!("has set {name} of {} to {value}", topic.name), attempt).await
}

pub(super) fn has(
    metadata: &Metadata,
    topic: &Topic,
    name: &str,
    value: &str,
) -> Result<(), String> {
    let stored = metadata.topic_named(&topic.name).and_then(|known| known.configs().get(name));
    if stored.is_some_and(|stored| stored == value) {
        return Ok(());
    }
    Err(format!("{name} of {} is {stored:?}, and not {value}", topic.name))
}

/// Makes one attempt to see that the metadata of each running node passes a check.
pub(super) async fn on_each_node(
    site: &Site,
    check: impl Fn(&Metadata) -> Result<(), String>,
) -> Result<(), String> {
    for node in site.cluster.nodes() {
        let metadata = node.inspect(|operator| async move { operator.broker.metadata() }).await;
        if let Some(metadata) = metadata {
            check(&metadata).map_err(|why| format!("on {}, {why}", node.name()))?;
        }
    }
    Ok(())
}
