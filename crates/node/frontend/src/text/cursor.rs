//! Stores the cursor of GET as the committed offset of the group `walrus.get.<topic>`, which has no
//! members.

use std::{collections::BTreeMap, sync::Arc};

use walrus_broker::partition::Partition;
use walrus_groups::{Answer, Commit, GroupError, NO_LEADER_EPOCH, NewOffset};
use walrus_types::{NodeId, Offset};

use crate::{frontend::Frontend, groups::Unready};

/// Why a cursor could not be read or committed.
#[derive(Debug, Clone, thiserror::Error)]
pub(super) enum CursorError {
    /// This node is not the group's coordinator. Nothing was committed; retry at the coordinator.
    #[error("{0}")]
    NotHere(String),
    /// It failed. The cursor may be committed or not.
    #[error("{0}")]
    Failed(String),
}

impl From<Unready> for CursorError {
    fn from(why: Unready) -> Self {
        match why {
            Unready::NoTopic(..) | Unready::NotHere(_) | Unready::Loading => {
                Self::NotHere(why.to_string())
            }
            Unready::Failed(_) | Unready::NotWritten(_) => Self::Failed(why.to_string()),
        }
    }
}

/// The coordinator of the cursor's group. Creates `__consumer_offsets` if it does not exist.
pub(super) async fn coordinator(
    frontend: &Arc<Frontend>,
    group: &str,
) -> Result<NodeId, CursorError> {
    let coordinator = frontend.groups.coordinator(&frontend.broker, group).await?;
    coordinator.ok_or_else(|| {
        CursorError::NotHere("the group of the GET cursor has no coordinator at the moment".into())
    })
}

/// The partition that stores the cursor, if this node leads it and has a valid lease.
pub(super) async fn partition(
    frontend: &Arc<Frontend>,
    group: &str,
) -> Result<Arc<Partition>, CursorError> {
    // This creates `__consumer_offsets` if it does not exist.
    coordinator(frontend, group).await?;
    Ok(frontend.groups.partition(&frontend.broker, group).await?)
}

/// The committed offset of each partition of `topic`.
pub(super) async fn read(
    frontend: &Arc<Frontend>,
    group: &str,
    topic: &str,
) -> Result<BTreeMap<i32, Offset>, CursorError> {
    let shard = frontend.groups.shard(&frontend.broker, group).await?;
    shard.confirm_read().await?;
    let places = shard.ask_now(|coordinator, _, _| {
        let all = coordinator.offsets(group).filter(|(of, _, _)| *of == topic);
        all.map(|(_, partition, kept)| (partition, Offset(kept.offset))).collect()
    });
    Ok(places.await?)
}

/// Commits offsets of `topic`. They are durable when this returns.
pub(super) async fn keep(
    frontend: &Arc<Frontend>,
    group: &str,
    topic: &str,
    places: &BTreeMap<i32, Offset>,
) -> Result<(), CursorError> {
    let new = |(partition, offset): (&i32, &Offset)| NewOffset {
        topic: topic.to_owned(),
        partition: *partition,
        offset: offset.0,
        leader_epoch: NO_LEADER_EPOCH,
        metadata: String::new(),
    };
    let commit = Commit {
        group: group.to_owned(),
        member: String::new(),
        instance: None,
        generation: -1,
        retention_ms: None,
        offsets: places.iter().map(new).collect(),
    };
    let shard = frontend.groups.shard(&frontend.broker, group).await?;
    let asked = shard.ask(|coordinator, waiter, at, out| {
        coordinator.commit(commit, waiter, at, out);
    });
    match asked.await?.answer().await? {
        Answer::Commit(Ok(_)) => Ok(()),
        Answer::Commit(Err(why @ GroupError::NotCoordinator)) => {
            Err(CursorError::NotHere(why.to_string()))
        }
        Answer::Commit(Err(why)) => Err(CursorError::Failed(why.to_string())),
        other => Err(CursorError::Failed(format!("internal error: unexpected result {other:?}"))),
    }
}
