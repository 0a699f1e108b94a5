//! The lag of consumer groups: for each partition in records, bytes and time, and whether retention
//! deletes records before they are read.
//!
//! [`walrus_controller::consumer_lag`] decides what that means. The coordinator of a group knows
//! its committed offsets and requests the rest from the leaders ([`requests`]). `measure.rs`
//! measures groups, `status.rs` has the results. Lists and metrics share a result for [`FRESH_MS`].
//! The groups that are loaded anyway are measured all the time, for their rates and their troubles.

mod choice;
pub(crate) mod fetches;
mod log_end;
mod measure;
mod memory;
mod rates;
pub mod requests;
mod response;
mod scrape;
mod status;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::{FutureExt as _, future::join_all};
use serde::{Deserialize, Serialize};
use walrus_admin_api::{
    ApiError, Code,
    group::{GroupList, GroupStatus, GroupSummary, Missing},
    queue::{OFFSETS_MAX, Redelivery},
};
use walrus_broker::ask;
use walrus_diagnosis::{health::troubles, why};
use walrus_frontend::{api::share, groups};
use walrus_types::NodeId;
use walrus_wire::kafka_protocol::error::ResponseError;

use self::choice::Choice;
pub(crate) use self::status::all as measured_now;
pub use self::{
    memory::{Lags, Statuses},
    scrape::{SCRAPED_MAX, scraped},
};
use crate::{obstacles, operator::Operator, unavailable::Unavailable};

/// The pause between two measurements grows with the partitions, so that their cost stays the same.
const PAUSE_MS_PER_PARTITION: u64 = 5;
const PAUSE_MS: (u64, u64) = (1_500, 30_000);
/// The most groups of one client id that a node reports.
const GROUPS_OF_CLIENT_MAX: usize = 3;
/// A newer result than this is reused.
const FRESH_MS: u64 = 2_000;

/// Asks a node for the groups that it coordinates, measured now.
#[derive(Debug, Default)]
pub(crate) struct MeasureGroups;

/// Asks a node for the groups that it coordinates and that involve this client id.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct GetGroupsOfClient(pub(crate) String);

/// Why there is no lag for a group.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoStatus {
    #[error("the group does not exist")]
    NoSuchGroup,
    /// The coordinator does not respond, or the group has none at the moment.
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}

/// The groups that this node coordinates, with their lag of the last seconds. If they are too many,
/// it has those of [`Choice::Most`].
///
/// # Errors
/// The groups are not loaded.
pub async fn statuses(operator: &Arc<Operator>) -> Result<Arc<Statuses>, Unavailable> {
    let mut last = operator.lags.last.lock().await;
    let now = operator.broker.clock.uptime();
    if let Some((at, statuses)) = &*last
        && now.since(*at) < FRESH_MS
    {
        return Ok(Arc::clone(statuses));
    }
    let statuses = Arc::new(status::some(operator, Choice::Most).await?);
    *last = Some((operator.broker.clock.uptime(), Arc::clone(&statuses)));
    Ok(statuses)
}

/// The groups that involve a client id, as the nodes that respond have measured them last.
pub(crate) async fn of_client(operator: &Operator, client_id: &str) -> Statuses {
    let request = GetGroupsOfClient(client_id.to_owned());
    let others = ask::others(&operator.broker, request, ask::QUICK).await;
    let mut all = of_client_here(operator, client_id);
    all.extend(others.received.into_iter().flatten());
    all
}

pub(crate) fn of_client_here(operator: &Operator, client_id: &str) -> Statuses {
    let watched = operator.lags.watched();
    let involving = watched.statuses.iter().filter(|status| why::involves(status, client_id));
    involving.take(GROUPS_OF_CLIENT_MAX).cloned().collect()
}

/// A page of all groups of the cluster, ordered by name. Asks every live node for the groups that
/// it coordinates.
pub async fn list(operator: &Arc<Operator>, after: Option<&str>, limit: usize) -> GroupList {
    let metadata = operator.broker.metadata();
    let serves = metadata.nodes().iter().filter(|(_, node)| node.state.serves());
    let nodes: Vec<NodeId> = serves.map(|(node, _)| *node).collect();
    let mut asking = Vec::with_capacity(nodes.len());
    for node in nodes {
        asking.push(list_of(operator, node, after, limit).boxed());
    }
    let mut groups = BTreeMap::new();
    let mut missing = Vec::new();
    let mut more = false;
    for (node, list) in join_all(asking).await {
        match list {
            Ok(list) => {
                more |= list.next.is_some();
                for group in list.items {
                    keep_coordinated(operator, &mut groups, group);
                }
            }
            Err(why) => missing.push(Missing { node, why: why.into() }),
        }
    }
    more |= groups.len() > limit;
    let items: Vec<GroupSummary> = groups.into_values().take(limit).collect();
    let next = if more { items.last().map(|last| last.group.clone()) } else { None };
    GroupList { items, next, missing }
}

async fn list_of(
    operator: &Arc<Operator>,
    node: NodeId,
    after: Option<&str>,
    limit: usize,
) -> (NodeId, Result<GroupList, Unavailable>) {
    let list = if node == operator.broker.identity.node {
        status::list_here(operator, after, limit).await
    } else {
        requests::list(operator, node, after, limit).await
    };
    (node, list)
}

/// While a coordinator changes, two nodes may report a group. The one that the metadata names wins.
fn keep_coordinated(
    operator: &Operator,
    groups: &mut BTreeMap<String, GroupSummary>,
    group: GroupSummary,
) {
    let coordinates = operator.frontend.groups.known_coordinator(&operator.broker, &group.group)
        == Some(group.coordinator);
    if coordinates || !groups.contains_key(&group.group) {
        groups.insert(group.group.clone(), group);
    }
}

/// One group, from its coordinator.
///
/// # Errors
/// [`NoStatus`].
pub async fn group(operator: &Arc<Operator>, name: &str) -> Result<GroupStatus, NoStatus> {
    if operator.broker.topic_by_name(groups::TOPIC).is_none() {
        // The topic is created with the first commit or join.
        return Err(NoStatus::NoSuchGroup);
    }
    let coordinator: Option<NodeId> =
        operator.frontend.groups.known_coordinator(&operator.broker, name);
    let status = match coordinator {
        None => Err(Unavailable::because("the group has no coordinator at the moment")),
        Some(node) if node == operator.broker.identity.node => {
            status::group_here(operator, name).await
        }
        Some(node) => requests::group(operator, node, name).await,
    };
    status.map_err(NoStatus::Unavailable)?.ok_or(NoStatus::NoSuchGroup)
}

/// Has a share group deliver records again. Returns the response to the request.
pub async fn redeliver(
    operator: &Operator,
    status: &GroupStatus,
    what: &Redelivery,
) -> Result<Redelivery, ApiError> {
    let group = &status.group.group;
    let Redelivery { topic, partition, offsets, .. } = what;
    if offsets.len() > OFFSETS_MAX {
        return Err(ApiError::new(
            Code::TooLarge,
            format!("a request has {OFFSETS_MAX} offsets at most"),
        ));
    }
    if !what.is_consistent() {
        let why = "resend needs finished, and ascending letters with the same offsets as offsets";
        return Err(ApiError::new(Code::BadRequest, why));
    }
    if !status.is_share_group()
        || !status.items.iter().any(|lag| {
            (&lag.topic, &lag.partition) == (topic, partition) && lag.committed.is_some()
        })
    {
        return Err(ApiError::new(
            Code::NotFound,
            format!("{group:?} is not a share group that reads {topic}/{partition}"),
        )
        .hint("walrusctl group list"));
    }
    Box::pin(share::redeliver(&operator.frontend, group, what)).await.map_err(|why| {
        let code = match why.code {
            ResponseError::InvalidRecordState => Code::Refused,
            ResponseError::RequestTimedOut => Code::Unknown,
            _ => Code::Unavailable,
        };
        ApiError::new(code, format!("{topic}/{partition}: {}", why.message))
            .hint("walrusctl group get shows the unfinished records")
    })
}

/// Measures the groups and looks for their troubles, until the broker stops.
pub async fn run(operator: Arc<Operator>) {
    let watching = async {
        loop {
            let partitions = watch(&operator).await;
            let pause_ms = (partitions * PAUSE_MS_PER_PARTITION).clamp(PAUSE_MS.0, PAUSE_MS.1);
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        }
    };
    tokio::select! {
        () = watching => {}
        () = operator.broker.draining() => {}
    }
}

/// Returns the number of partitions.
async fn watch(operator: &Arc<Operator>) -> u64 {
    let groups =
        status::groups_of(operator, &operator.frontend.groups.loaded(), Choice::Most).await;
    let statuses = Arc::new(status::measured(operator, &groups).await);
    let mut own = obstacles::here(operator);
    own.holds.retain(|hold| hold.for_ms >= troubles::HOLD_MS_MIN);
    let holds = own.named(operator).await.holds;
    let causes = statuses.iter().filter_map(why::trouble_of_group);
    let found = causes.chain(holds.iter().filter_map(troubles::holding));
    let troubles = troubles::merged(found.collect());
    *operator.lags.watched.lock() = Arc::new(memory::Watched { statuses, troubles });
    let now = operator.broker.clock.uptime();
    operator.lags.rates().forget(now);
    operator.lags.progress.lock().forget(now);
    groups.iter().map(|group| group.places.len() as u64 + 1).sum()
}
