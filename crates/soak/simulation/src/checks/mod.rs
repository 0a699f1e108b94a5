//! The checks that need more than the history of the clients.
//!
//! | rule | file | compares |
//! |---|---|---|
//! | derived state is a function of the log | `derived/` | responses, state files and objects with `reference.rs` |
//! | what a running node has is readable | `readable.rs` | the drives with what consumers get |
//! | the lists of replicas are true | `replica_lists.rs` | Metadata with the segments, and with reads after a stop |
//! | health is true | `health.rs` | the verdict with probes |
//! | every response is one that a client can handle | `lost.rs` | a lost object with the response to a Fetch |
//! | the bucket restores at any moment | `restore/` | a restored cluster with the log |
//! | deleted records leave the drives | `erased.rs` | the drives before and after the deletion of the topics |
//! | without damage, nothing is quarantined or unproven | `alarms.rs` | the events with what the nodes report |
//! | the timeline blames no group falsely | `timeline.rs` | its skipped records with the history |
//!
//! `observer.rs` keeps the batches of each partition as they were before compaction. Each check
//! counts what it has compared, and what it had to skip.

pub(crate) mod alarms;
pub(crate) mod ask;
mod batch;
mod derived;
pub(crate) mod erased;
mod health;
pub(crate) mod lost;
mod minority;
mod observer;
mod partition;
mod probe;
pub(crate) mod readable;
mod reference;
pub(crate) mod replica_lists;
mod restore;
mod stored;
pub(crate) mod timeline;

use std::rc::Rc;

use futures::future::try_join_all;

use self::{observer::Observer, partition::Partition};
use crate::{
    outcome::Failure,
    run::{Phase, Run},
};

/// Runs beside the events, until the writers have ended.
pub(crate) async fn watch(run: Rc<Run>) -> Result<(), Failure> {
    let observers = observers(&run);
    let following = try_join_all(observers.iter().map(|observer| derived::watch(&run, observer)));
    // A restore needs the observers until it is judged.
    let restoring = async {
        restore::watch(&run, &observers).await?;
        run.reached(Phase::Written).await;
        Ok::<(), Failure>(())
    };
    tokio::select! {
        biased;
        failure = Box::pin(health::watch(&run)) => return Err(failure),
        Err(failure) = following => return Err(failure),
        ended = Box::pin(restoring) => ended?,
    }
    // Only these observers know what compaction has removed.
    for observer in observers.iter().filter(|observer| observer.partition.topic.is_compacted()) {
        Box::pin(derived::compare_all(&run, observer)).await?;
    }
    Ok(())
}

/// Checks the healthy and quiet cluster at the end of a run.
pub(crate) async fn finish(run: &Rc<Run>) -> Result<(), Failure> {
    for observer in observers(run) {
        Box::pin(derived::compare_all(run, &observer)).await?;
    }
    Box::pin(health::finish(run)).await
}

fn observers(run: &Run) -> Vec<Observer> {
    Partition::of_scenario(run).into_iter().map(Observer::new).collect()
}
