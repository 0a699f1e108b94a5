//! Lets a group join here only when it has left the source and its last offsets are copied.
//! Otherwise it would process records twice.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};
use walrus_admin_api::link::GroupObstacle;
use walrus_frontend::Refusal;
use walrus_kafka_client::ResponseError;

use super::{
    compare::{self, Occasion},
    group::{self, Group},
};
use crate::{
    source::{Halt, Source},
    state::Links,
};

/// How long a request to join waits for one source.
const ADMIT_MAX: Duration = Duration::from_secs(3);
/// A rejection is delayed by this time, because clients repeat their request at once.
const REJECTED_AFTER: Duration = Duration::from_millis(250);

/// Asks a node to let these groups join, although the link holds them back.
#[derive(Debug, Serialize, Deserialize)]
pub struct ReleaseGroups {
    pub link: String,
    pub groups: Vec<String>,
}

/// Rejects a group with a retriable error while it works at the source of a link.
pub(crate) async fn admit(links: &Links, name: &str) -> Result<(), Refusal> {
    let metadata = links.broker.metadata();
    for source in links.all_sources(&metadata) {
        if !source.settings.groups.matches(name) {
            continue;
        }
        let group = Group::find(links, &source, name).await?;
        if group.has_members {
            continue;
        }
        let known_groups = links.groups_of(&source.name);
        // After a failover, no group waits for a source that is down.
        let needs_source = group::follows_any_topic(&metadata, &source.name);
        if !needs_source && !known_groups.is_source_reached() {
            continue;
        }
        let obstacle = find_obstacle(links, &source, &group).await;
        let is_released = known_groups.get(name).is_some_and(|known| known.is_released);
        let in_force = if is_released { None } else { obstacle };
        let Some(obstacle) = in_force else {
            known_groups.update_if_known(name, |known| known.wait = None);
            continue;
        };
        known_groups.update(name, |known| known.reject(obstacle));
        sleep(REJECTED_AFTER).await;
        let message = format!("the group waits for link {}: {}", source.name, obstacle.reason());
        return Err(Refusal::new(ResponseError::CoordinatorLoadInProgress, message));
    }
    Ok(())
}

/// Releases those of the groups that this node coordinates, and returns their names.
pub fn release(links: &Links, request: &ReleaseGroups) -> Vec<String> {
    let known_groups = links.groups_of(&request.link);
    let mut released = Vec::new();
    for name in &request.groups {
        if known_groups.update_if_known(name, |known| known.is_released = true) {
            released.push(name.clone());
        }
    }
    released
}

/// Copies the last offsets of a group, and returns why it has to wait all the same.
async fn find_obstacle(links: &Links, source: &Source, group: &Group<'_>) -> Option<GroupObstacle> {
    let compared = async {
        let contact = source.contact(&links.broker).await?;
        compare::compare(links, source, &contact, group.name, Occasion::Join).await
    };
    let why = match timeout(ADMIT_MAX, Box::pin(compared)).await {
        Ok(Ok(obstacle)) => return obstacle,
        Ok(Err(Halt::Source(why))) if why.code() == Some(ResponseError::UnstableOffsetCommit) => {
            return Some(GroupObstacle::OpenTransaction);
        }
        Ok(Err(why)) => why,
        Err(_elapsed) => Halt::Other("the source does not respond".into()),
    };
    compare::without_source(links, group, &why)
}
