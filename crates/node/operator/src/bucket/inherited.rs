//! Aborts the transactions that were open where a restore, a fork, a recovery or a failover has cut
//! a partition. No coordinator knows them, so they would hold back `read_committed` consumers for ever.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use futures::future::join_all;
use tracing::{debug, info};
use walrus_frontend::transactions::write_here;
use walrus_types::{
    TopicPartition,
    marker::{Ending, Marker, Producer},
};

use crate::Operator;

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// With many partitions the pause is this many times as long as a look at all of them takes.
const PAUSE_FACTOR: u32 = 500;
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// Runs until the node stops.
pub async fn run(operator: Arc<Operator>) {
    let work = async {
        // A recovery comes before the start of a node; all other cuts need a bucket or a link.
        if operator
            .broker
            .metadata()
            .partitions()
            .all(|(_, chain)| chain.inherited().is_empty() && chain.link_cut().is_none())
        {
            drop(
                operator
                    .broker
                    .raft
                    .watch()
                    .wait_for(|metadata| {
                        metadata.bucket().is_some() || !metadata.links().by_name.is_empty()
                    })
                    .await,
            );
        }
        // In a read-only cluster the markers come with later segments.
        while !operator.broker.metadata().is_read_only() {
            let began = Instant::now();
            let open = open(&operator);
            let pause = (began.elapsed() * PAUSE_FACTOR).clamp(LOOK_EVERY, PAUSE_MAX);
            join_all(open.into_iter().map(|one| abort(&operator, one))).await;
            tokio::time::sleep(pause).await;
        }
    };
    tokio::select! {
        () = work => {}
        () = operator.broker.draining() => {}
    }
}

/// Each with the coordinator epoch that its marker needs.
fn open(operator: &Operator) -> Vec<(TopicPartition, Producer, i32)> {
    let (metadata, mut found) = (operator.broker.metadata(), Vec::new());
    for partition in operator.broker.partitions().all() {
        let id = partition.id();
        let Some(cut) = metadata
            .partition(id)
            .filter(|it| !it.is_mirror())
            .and_then(|it| it.inherited().last().map(|one| one.end).max(it.link_cut()))
        else {
            continue;
        };
        partition.with_leader(|leader| {
            let transactions = leader.producers().transactions();
            for (producer, open) in transactions.open().iter().filter(|(_, it)| it.first < cut) {
                let last = transactions.last_markers().get(producer);
                let producer = Producer { id: *producer, epoch: open.epoch };
                found.push((id, producer, last.map_or(0, |last| last.coordinator_epoch)));
            }
        });
    }
    found
}

async fn abort(
    operator: &Operator,
    (partition, producer, coordinator_epoch): (TopicPartition, Producer, i32),
) {
    let marker = Marker { ending: Ending::Abort, coordinator_epoch };
    match write_here(&operator.broker, &operator.frontend.groups, partition, producer, marker, None)
        .await
    {
        Ok(_) => info!(%partition, producer = %producer.id, "aborted an inherited transaction"),
        Err(why) => debug!(%partition, %why, "cannot abort a transaction now; will retry"),
    }
}
