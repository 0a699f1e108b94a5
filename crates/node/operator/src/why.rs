//! Collects what `walrus_admin_api::why` needs to explain one thing.

use std::sync::Arc;

use walrus_admin_api::{
    ApiError, Code,
    finding::{FindingCode, Object, ObjectKind},
    why::Why,
};
use walrus_broker::ask;
use walrus_controller::retention::Keep;
use walrus_diagnosis::{health::links::of_partition, why};
use walrus_types::NodeId;

use crate::{
    Operator, health,
    lag::{self, NoStatus},
    node_stats::others::PATIENCE,
    operations::min_insync,
    topics,
    usage::{self, GetUsage},
    views::snapshot::{Look, topic_of},
    windows::Window,
};

/// Explains the state of a group, client, topic, partition or node.
///
/// # Errors
/// There is no such thing, or the node that knows it does not respond.
pub async fn explain(operator: &Arc<Operator>, object: &Object) -> Result<Why, ApiError> {
    let look = health::look(operator, PATIENCE).await?;
    if let Some((lost, rest)) = look
        .health
        .findings
        .split_first()
        .filter(|(first, _)| first.code == FindingCode::QuorumLost)
    {
        return Ok(Why::new(
            lost.clone(),
            rest.iter().map(|finding| finding.message.clone()).collect(),
        ));
    }
    let Object { kind, name } = object;
    let found = match kind {
        ObjectKind::Group => group(operator, name).await?,
        ObjectKind::Client => return client(operator, &look, name).await,
        ObjectKind::Topic => topic(operator, &look, name, None).await,
        ObjectKind::Partition => {
            let (name, index) = name.rsplit_once('/').ok_or_else(|| {
                ApiError::new(
                    Code::BadRequest,
                    format!("{name:?} is not TOPIC/PARTITION, like orders/0"),
                )
            })?;
            topic(operator, &look, name, Some(index)).await
        }
        ObjectKind::Node => node(operator, &look, name).await,
    };
    let Some(found) = found else {
        let listed = if *kind == ObjectKind::Partition { "topic" } else { kind.name() };
        let what = format!("there is no {} {name:?}", kind.name());
        return Err(ApiError::new(Code::NotFound, what).hint(format!("walrusctl {listed} list")));
    };
    with_links(operator, object, found).await
}

/// Explains a group. `None` if there is no such one, here or waiting for a link.
async fn group(operator: &Arc<Operator>, name: &str) -> Result<Option<Why>, ApiError> {
    let found = match lag::group(operator, name).await {
        Ok(status) => Some(why::group(&status, operator.broker.clock.now())),
        Err(NoStatus::NoSuchGroup) => None,
        Err(NoStatus::Unavailable(why)) => return Err(unavailable(why.into())),
    };
    if operator.broker.metadata().links().by_name.is_empty() {
        return Ok(found);
    }
    Ok(why::linked_group(name, found, &crate::links::status::list(operator).await?.items))
}

/// Adds what links do with a topic. The most severe finding is the cause.
async fn with_links(
    operator: &Operator,
    Object { kind, name }: &Object,
    mut why: Why,
) -> Result<Why, ApiError> {
    let is_of_topic = matches!(kind, ObjectKind::Topic | ObjectKind::Partition);
    if !is_of_topic || operator.broker.metadata().links().by_name.is_empty() {
        return Ok(why);
    }
    let topic = name.split('/').next();
    for link in crate::links::status::list(operator).await?.items {
        for mirror in link.topics.iter().filter(|mirror| topic == Some(&mirror.sum.topic)) {
            let lag = mirror.sum.lag.map_or_else(|| "unknown".to_owned(), |lag| lag.to_string());
            let state = mirror.sum.state.word();
            why.evidence.insert(0, format!("link {}: {state}, lag {lag}", link.link));
            for partition in &mirror.partitions {
                if let Some(finding) = of_partition(&link.link, &mirror.sum.topic, partition)
                    && finding.severity > why.cause.severity
                {
                    why.cause = finding;
                }
            }
        }
    }
    Ok(why)
}

fn unavailable(why: String) -> ApiError {
    ApiError::new(Code::Unavailable, why).hint("walrusctl cluster health")
}

async fn client(operator: &Operator, look: &Look, name: &str) -> Result<Why, ApiError> {
    let (usage, missing) = usage::clients(operator, Some(name)).await;
    let mut missing = missing
        .into_iter()
        .map(|missing| format!("{} has not reported its clients: {}", missing.node, missing.why));
    if usage.is_empty() {
        // A node that has not reported may know the client.
        if let Some(why) = missing.next() {
            return Err(unavailable(why));
        }
        let what =
            format!("no client with the id {name:?} has written or read in the last five minutes");
        return Err(ApiError::new(Code::NotFound, what).hint("walrusctl client list"));
    }
    let mut why = why::client(name, &usage, &look.health);
    why.evidence.splice(..0, missing);
    Ok(why)
}

/// Explains a topic, or its partition `index`. `None` if there is no such one.
async fn topic(
    operator: &Arc<Operator>,
    look: &Look,
    name: &str,
    index: Option<&str>,
) -> Option<Why> {
    let topic = look.metadata.topic_named(name)?;
    let status = topics::one(operator, topic).await;
    let least = min_insync(operator, topic);
    let entry = topic_of(&look.metadata, topic, topic.partitions().iter(), Keep::default());
    Some(match index {
        None => why::topic(&status, &entry.partitions, least, &look.health),
        Some(index) => why::partition(
            &status,
            entry.partitions.get(index.parse::<usize>().ok()?)?,
            least,
            &look.health,
        ),
    })
}

async fn node(operator: &Operator, look: &Look, name: &str) -> Option<Why> {
    let id: NodeId = name.parse().ok()?;
    let entry = look.nodes.iter().find(|entry| entry.node.node == id)?;
    let usage = if id == operator.broker.identity.node {
        Some([Window::Now, Window::Minutes].map(|window| operator.windows.lock().node(window)))
    } else if entry.node.state.serves() {
        ask::node(&operator.broker, id, GetUsage, ask::QUICK).await.ok()
    } else {
        None
    };
    Some(why::node(entry, usage.as_ref(), &look.health))
}
