//! Checks that the nodes that stay can talk to each other.
//!
//! Two nodes that have just restarted may both reach the third one and not each other, for example
//! while DNS has their old addresses. Without the third one they would have no quorum.

use futures::future::join_all;
use walrus_broker::{
    Broker,
    ask::{self, AskError},
};
use walrus_types::NodeId;

use crate::current_metadata::GetMetadataVersion;

/// Asks a node which other nodes do not respond to it.
#[derive(Debug, Default)]
pub(crate) struct GetUnanswered;

/// Fails with the reason if one of the other nodes gets no response from another one.
pub(super) async fn check(broker: &Broker) -> Result<(), String> {
    let me = broker.identity.node;
    let metadata = broker.metadata();
    let asked = metadata.serving_except(me).map(|(id, _)| async move {
        (*id, ask::node(broker, *id, GetUnanswered, ask::ANSWER_MAX).await)
    });
    for (node, response) in join_all(asked).await {
        let unanswered = match response {
            Ok(unanswered) => unanswered,
            // An older node does not know the question.
            Err(AskError::Unreadable(_)) => continue,
            Err(why) => return Err(format!("{node} does not respond: {why}")),
        };
        if let Some(other) = unanswered.iter().find(|other| **other != me) {
            return Err(format!("{node} cannot reach {other} yet, so they need {me}"));
        }
    }
    Ok(())
}

/// The nodes in service that do not respond to this one.
pub(crate) async fn unanswered(broker: &Broker) -> Vec<NodeId> {
    let metadata = broker.metadata();
    let asked = metadata.serving_except(broker.identity.node).map(|(id, _)| async move {
        // Any response counts, also that of a node that is too old for the question.
        let response = ask::node(broker, *id, GetMetadataVersion, ask::QUICK).await;
        matches!(response, Err(AskError::Request(_))).then_some(*id)
    });
    join_all(asked).await.into_iter().flatten().collect()
}
