//! Ends the transactions that a cut has divided, in the partitions that this node leads.
//!
//! Such a partition takes no records meanwhile. An outcome that a coordinator knows is written
//! again, and every other transaction is aborted: aborted records must never be read as committed.

use std::{sync::Arc, time::Duration};

use futures::future::{BoxFuture, join, join_all};
use tokio::time::timeout;
use tracing::{info, warn};
use walrus_broker::{
    partition::{Attempt, MarkerSender},
    replica::Coordinators,
};
use walrus_replication::DividedTransaction;
use walrus_transactions::TransactionOutcome;
use walrus_types::{
    TopicPartition,
    marker::{Ending, Marker},
};

use super::{
    verdicts::{Purpose, as_coordinators_know},
    write_here,
};
use crate::Frontend;

/// The first pause after a failure; it doubles each time.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_MAX: Duration = Duration::from_secs(1);
/// Transactions in one request to the coordinators, at most.
const ASKED_MAX: usize = 1_000;

/// Runs until the node stops.
pub(crate) async fn run(frontend: Arc<Frontend>) {
    let work = async {
        let mut pause = PAUSE_MIN;
        loop {
            if end_all(&frontend).await {
                pause = PAUSE_MIN;
                frontend.divided.notified().await;
            } else {
                // Another partition ends the pause, because it may need no coordinator.
                let _is_woken = timeout(pause, frontend.divided.notified()).await;
                pause = (pause * 2).min(PAUSE_MAX);
            }
        }
    };
    tokio::select! {
        () = work => {}
        () = frontend.broker.draining() => {}
    }
}

impl Coordinators for Frontend {
    fn endings(
        self: Arc<Self>,
        id: TopicPartition,
        open: Vec<DividedTransaction>,
    ) -> BoxFuture<'static, Result<Vec<Option<Ending>>, String>> {
        Box::pin(async move {
            let asked: Vec<_> = open.iter().map(|transaction| (id, *transaction)).collect();
            let purpose = Purpose::Plan([].into());
            let verdicts = self.transactions.verdicts(&self.broker, &asked, purpose).await?;
            let metadata = self.broker.metadata();
            let mut endings = Vec::new();
            for transaction in &open {
                endings.push(match verdicts.of(&metadata, id, transaction).1 {
                    TransactionOutcome::Decided(ending) => Some(ending),
                    TransactionOutcome::Unknown => Some(Ending::Abort),
                    TransactionOutcome::Ongoing => None,
                });
            }
            Ok(endings)
        })
    }
}

/// Returns whether all markers are committed.
async fn end_all(frontend: &Frontend) -> bool {
    let metadata = frontend.broker.metadata();
    let mut own = Vec::new();
    let mut foreign = Vec::new();
    for partition in frontend.broker.partitions().all() {
        for open in partition.divided() {
            match as_coordinators_know(&metadata, partition.id(), &open) {
                Some(_) => own.push((partition.id(), open)),
                None => foreign.push((partition.id(), open)),
            }
        }
    }
    // A coordinator that is down must not hold up the transactions that it cannot know.
    let ended = join(end(frontend, &own), end(frontend, &foreign)).await;
    ended == (true, true)
}

async fn end(frontend: &Frontend, all: &[(TopicPartition, DividedTransaction)]) -> bool {
    let broker = &frontend.broker;
    let mut are_ended = true;
    for some in all.chunks(ASKED_MAX) {
        let verdicts = frontend.transactions.verdicts(broker, some, Purpose::End).await;
        let metadata = broker.metadata();
        let each = some.iter().map(|(id, open)| async {
            let (_, verdict) = verdicts.as_ref().map_err(String::clone)?.of(&metadata, *id, open);
            write_marker(frontend, *id, open, verdict).await
        });
        for ((id, _), written) in some.iter().zip(join_all(each).await) {
            match written {
                Ok(()) => broker.note_success(*id, Attempt::EndDivided),
                Err(why) => {
                    broker.note_failure(*id, Attempt::EndDivided, &why);
                    are_ended = false;
                }
            }
        }
    }
    are_ended
}

async fn write_marker(
    frontend: &Frontend,
    partition: TopicPartition,
    open: &DividedTransaction,
    verdict: TransactionOutcome,
) -> Result<(), String> {
    let ending = match verdict {
        TransactionOutcome::Decided(ending) => ending,
        TransactionOutcome::Ongoing | TransactionOutcome::Unknown => Ending::Abort,
    };
    let marker = Marker { ending, coordinator_epoch: open.coordinator_epoch };
    let sender = MarkerSender::Cut(open.first);
    let written =
        write_here(&frontend.broker, &frontend.groups, partition, open.producer, marker, sender);
    written.await.map_err(|why| format!("a marker is not written: {why}"))?;
    let producer = open.producer.id;
    let first_offset = open.first;
    if verdict == TransactionOutcome::Unknown {
        warn!(%partition, %producer, %first_offset, "a transaction at a cut of the log has no known outcome, and is aborted in this partition");
    } else {
        info!(%partition, %producer, %first_offset, ?ending, "a transaction at a cut of the log got its marker");
    }
    Ok(())
}
