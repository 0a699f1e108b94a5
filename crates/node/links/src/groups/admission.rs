//! Lets a group join here only when it has left the source and its last offsets are copied.
//! Otherwise it would process records twice.

use std::time::Duration;

use tokio::time::{sleep, timeout};
use walrus_frontend::Refusal;
use walrus_kafka_client::ResponseError;

use super::{
    ends::all_ends,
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

/// Rejects a group with a retriable error while it works at the source of a link.
pub(crate) async fn admit(links: &Links, name: &str) -> Result<(), Refusal> {
    let metadata = links.broker.metadata();
    for source in links.all_sources(&metadata) {
        if !source.settings.groups.matches(name) {
            continue;
        }
        let group = Group::find(links, &source, name).await?;
        if group.has_moved() || !group::follows_any_topic(&metadata, &source.name) {
            continue;
        }
        let mut is_linked = group.has_offsets();
        let why = match timeout(ADMIT_MAX, take_over(links, &source, name, &mut is_linked)).await {
            Ok(Ok(())) => continue,
            Ok(Err(why)) => why.to_string(),
            Err(_elapsed) => "the source does not respond".to_owned(),
        };
        // A source that is down must not stop the groups that have nothing to do with it.
        if !is_linked {
            continue;
        }
        sleep(REJECTED_AFTER).await;
        let message = format!("the group waits for link {}: {why}", source.name);
        return Err(Refusal::new(ResponseError::CoordinatorLoadInProgress, message));
    }
    Ok(())
}

/// Copies the last offsets of a group that has left the source.
///
/// Sets `is_linked` if the group may read topics of the link there. That is not part of the result,
/// because the caller needs it after an error or a timeout.
async fn take_over(
    links: &Links,
    source: &Source,
    name: &str,
    is_linked: &mut bool,
) -> Result<(), Halt> {
    let contact = source.contact(&links.broker).await?;
    let _exclusive = group::lock(links, name).await;
    let group = Group::find(links, source, name).await?;
    let has_members_at_source = contact.client.has_members(name).await?;
    let at_source = contact.client.group_offsets(name).await?;
    // Members that have not committed yet may read any topic.
    let reads_unknown_topics = has_members_at_source && at_source.is_empty();
    if reads_unknown_topics || !group.of_link(&contact, &at_source).is_empty() {
        *is_linked = true;
    }
    if has_members_at_source {
        return Err(Halt::Other("it has members at the source".into()));
    }

    // An open transaction may still move an offset, so the last copy needs stable offsets.
    let stable = contact.client.offsets_of_group(name, true).await?;
    let theirs = group.of_link(&contact, &stable);
    if theirs.is_empty() {
        return Ok(());
    }
    let ends = all_ends(links).await;
    if !group.copy(&theirs, &ends).await? {
        return Err(Halt::Other("it has read records that are not copied yet".into()));
    }
    Ok(())
}
