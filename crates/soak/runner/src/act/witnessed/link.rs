//! The failover of a link whose source is lost with an open transaction.

use walrus_admin_api::link::{LinkAction, LinkList, LinkPlan, LinkRequest};
use walrus_checker::entry::Undecided;
use walrus_kafka_client::{At, Client, Limits, NewTopic};
use walrus_playbook::witnessed::{Position, Step, Transactor};
use walrus_types::Offset;

use super::{
    scene::{PARTITION, Scene},
    witness::{Halt, Witness},
};
use crate::{act::retry::eventually, admin::repeated, error::Error, local::Node, mirror};

/// The link has the name of its topic.
pub(super) async fn failover(scene: &Scene<'_>) -> Result<(), Halt> {
    let name = format!("{}-source", scene.topic);
    let source = mirror::start_source(&mut *scene.run.cluster.local()?.lock().await, &name).await?;
    let topic = NewTopic { name: scene.topic.clone(), partitions: Some(1), ..NewTopic::default() };
    mirror::link(&scene.run.cluster, &scene.topic, &source, &topic).await?;
    let done = lose_source(scene, source).await;
    // The link is deleted whatever the result is.
    let deleted = request(scene, LinkAction::Delete, Vec::new()).await;
    done?;
    Ok(deleted?)
}

async fn lose_source(scene: &Scene<'_>, source: Node) -> Result<(), Halt> {
    let mut witness = Witness::at_source(scene, &source)?;
    witness.write().await?;
    witness.begin_transactions().await?;
    witness.step(Step::Commit(Transactor::Committing)).await?;
    witness.write().await?;
    wait_until_copied(scene, &source).await?;
    // These records may or may not reach the mirror.
    witness.write().await?;
    witness.finish()?;
    // Dropping a node kills it.
    drop(source);
    request(scene, LinkAction::Failover, vec![scene.topic.clone()]).await?;
    let cut = eventually(async || reported_cut(scene).await).await?;
    scene.record_cut(cut, None, Undecided::Any)?;
    scene.act.took_effect(format!("clients write {} here from offset {cut} on", scene.topic));
    let mut witness = Witness::start(scene)?;
    witness.write_again().await?;
    witness.catch_up(Position::Early).await?;
    witness.read_back().await
}

/// Waits until the mirror has all that the source has now.
async fn wait_until_copied(scene: &Scene<'_>, source: &Node) -> Result<(), Error> {
    let what = format!("the link does not copy {}", scene.topic);
    let address = source.setup.addresses.client.to_string();
    let client = Client::of_source(&address, None, Limits::default())
        .map_err(|why| Error::failed(&what, why))?;
    let wanted = client.offset(&scene.topic, PARTITION.0, At::End).await?;
    eventually(async || {
        let end = scene.run.cluster.kafka.offset(&scene.topic, PARTITION.0, At::End).await?;
        if end < wanted {
            return Err(Error::failed(&what, format_args!("it has {end} of {wanted} offsets")));
        }
        Ok(())
    })
    .await
}

/// The offset at which the records of the source end, as the link reports it.
async fn reported_cut(scene: &Scene<'_>) -> Result<Offset, Error> {
    let links: LinkList = scene.admin.get("/v1/links").await?;
    let link = links.items.iter().find(|link| link.link == scene.topic);
    let partition = link.and_then(|link| link.topics.first()?.partitions.first());
    partition.and_then(|partition| partition.cut).ok_or_else(|| {
        let what = format!("{} has not failed over", scene.topic);
        Error::failed(what, format_args!("the link reports {partition:?}"))
    })
}

async fn request(scene: &Scene<'_>, action: LinkAction, topics: Vec<String>) -> Result<(), Error> {
    let request = LinkRequest::new(scene.topic.clone(), action, topics);
    repeated(async || scene.admin.send::<LinkPlan>("/v1/links", &request).await).await?;
    Ok(())
}
