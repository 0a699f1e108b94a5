//! Turns this broker's unconfirmed copies into replicas in the metadata, once they are complete.
//!
//! A member that was absent at a forced seal does that by itself. It needs neither the controller's
//! repair nor a running replica, so it also works when it has the last copy.

use std::{sync::Arc, time::Duration};

use tokio::time::sleep;
use tracing::{debug, info};
use walrus_metadata::{Command, Metadata, Reply, SetReplicas};
use walrus_types::{ReplicaId, SegmentId, limits::CHANGES_PER_COMMAND_MAX};

use crate::Broker;

/// The first pause between two looks at the copies; it doubles while none of them is confirmed.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// Runs until the broker stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    let work = async {
        let mut pause = PAUSE_MIN;
        loop {
            let copies = unconfirmed_copies(&broker.metadata(), broker.replica_id());
            if copies.is_empty() {
                broker.unconfirmed.notified().await;
                pause = PAUSE_MIN;
            } else if confirm(&broker, copies).await > 0 {
                pause = PAUSE_MIN;
            } else {
                pause = (pause * 2).min(PAUSE_MAX);
            }
            sleep(pause).await;
        }
    };
    tokio::select! {
        () = work => {}
        () = broker.draining() => {}
    }
}

/// The segments of which `me` has an unconfirmed copy, each with the bytes of a complete one.
fn unconfirmed_copies(metadata: &Metadata, me: ReplicaId) -> Vec<(SegmentId, u64)> {
    let mut copies = Vec::new();
    for (id, chain) in metadata.partitions() {
        for (key, members) in chain.all_unconfirmed() {
            if members.contains(&me)
                && let Some(sealed) = chain.sealed().get(key)
            {
                copies.push((key.of(id), sealed.bytes));
            }
        }
    }
    copies
}

/// Proposes the complete copies as replicas. Returns how many have become replicas.
async fn confirm(broker: &Broker, copies: Vec<(SegmentId, u64)>) -> usize {
    let complete = match broker.replicas.complete_among(copies).await {
        Ok(complete) => complete,
        Err(why) => {
            debug!(%why, "cannot check the unconfirmed copies now; will retry");
            return 0;
        }
    };
    let mut confirmed = 0;
    for chunk in complete.chunks(CHANGES_PER_COMMAND_MAX) {
        let metadata = broker.metadata();
        let sets = chunk.iter().filter_map(|id| with_member(&metadata, *id, broker.replica_id()));
        match broker.raft.propose(&Command::SetReplicas(sets.collect())).await {
            Ok(Reply::ReplicasSet(results)) => confirmed += results.iter().flatten().count(),
            other => debug!(?other, "cannot confirm complete copies now; will retry"),
        }
    }
    if confirmed > 0 {
        walrus_types::rare::Branch::CopiesConfirmed.reached();
        info!(
            segments = confirmed,
            "copies from before a forced seal are complete, and count again"
        );
    }
    confirmed
}

/// The change that makes an unconfirmed member a replica; `None` if it is not one any more.
fn with_member(metadata: &Metadata, id: SegmentId, member: ReplicaId) -> Option<SetReplicas> {
    let chain = metadata.partition(id.partition)?;
    if !chain.unconfirmed(id.into()).contains(&member) {
        return None;
    }
    let expected = chain.sealed().get(&id.into())?.replicas.to_vec();
    let replicas = [&expected[..], &[member]].concat();
    Some(SetReplicas {
        partition: id.partition,
        segment: id.into(),
        expected,
        replicas,
        digest: None,
    })
}
