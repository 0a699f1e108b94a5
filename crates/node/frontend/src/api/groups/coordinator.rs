//! The way to the coordinator for requests about share groups and Streams groups.

use walrus_groups::{Answer, At, Coordinator, Effect, GroupError, Waiter};
use walrus_metadata::Feature;
use walrus_security::ResourceType;
use walrus_types::hash::hash_64;
use walrus_wire::kafka_protocol::error::ResponseError;

use super::{convert::told, describe::GROUP_OPERATIONS};
use crate::{Frontend, Refusal, api::Head, net::client::Client};

/// Checks that the client may change the group, and that the cluster has such groups yet.
pub(crate) fn check(frontend: &Frontend, head: &Head, group: &str) -> Result<(), Refusal> {
    head.access.group(group)?;
    if frontend.broker.metadata().features().allows(Feature::Queues) {
        return Ok(());
    }
    Err(Refusal::new(
        ResponseError::UnsupportedVersion,
        "share groups and Streams groups work when the upgrade of the cluster is finished: run walrusctl cluster upgrade finish",
    ))
}

/// Admits a member that joins, which it does with epoch 0. Returns the id and the host of the client.
pub(super) async fn admit(
    frontend: &Frontend,
    client: &Client,
    client_id: Option<&str>,
    (group, epoch): (&str, i32),
) -> Result<(String, String), Refusal> {
    if epoch == 0 {
        frontend.admit(group).await?;
        client.connection.tally().joined(hash_64(group.as_bytes()), 1);
    }
    Ok((client_id.unwrap_or_default().to_owned(), format!("/{}", client.peer.ip().to_canonical())))
}

/// Gives an event to the coordinator of the group, and waits for its answer.
pub(crate) async fn ask(
    frontend: &Frontend,
    group: &str,
    event: impl FnOnce(&mut Coordinator, Waiter, At, &mut Vec<Effect>),
) -> Result<Answer, Refusal> {
    let answer = async {
        frontend.groups.shard(&frontend.broker, group).await?.ask(event).await?.answer().await
    };
    answer.await.map_err(|why| Refusal::from(&why))
}

/// Runs `look` on the coordinator of the group, if the client has permission for the group.
pub(crate) async fn look<T>(
    frontend: &Frontend,
    head: &Head,
    group: &str,
    look: impl FnOnce(&mut Coordinator) -> Result<T, GroupError>,
) -> Result<T, Refusal> {
    head.access.group(group)?;
    let answer = async {
        let shard = frontend.groups.shard(&frontend.broker, group).await?;
        shard.ask_now(|coordinator, _, _| look(coordinator)).await
    };
    told(answer.await)
}

/// The authorized operations of a described group.
pub(super) fn operations(head: &Head, group: &str, are_wanted: bool) -> i32 {
    if are_wanted {
        head.access.operations(ResourceType::Group, group, GROUP_OPERATIONS)
    } else {
        i32::MIN
    }
}

/// Checks that the client may describe all these topics. The error reveals none of their names.
pub(super) fn check_sees(
    head: &Head,
    mut topics: impl Iterator<Item = impl AsRef<str>>,
) -> Result<(), Refusal> {
    if topics.all(|topic| head.access.sees_topic(topic.as_ref())) {
        return Ok(());
    }
    Err(Refusal::new(
        ResponseError::TopicAuthorizationFailed,
        "the group reads topics that this client has no permission to describe",
    ))
}
