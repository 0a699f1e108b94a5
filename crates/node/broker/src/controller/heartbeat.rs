//! Sends heartbeats to the controller, ten per second.
//!
//! A failed heartbeat is repeated at once, to the current controller: an election takes half of a
//! lease. A late one is followed by the next, and its answer still counts when it comes.

use std::{sync::Arc, time::Duration};

use futures::{StreamExt as _, stream::FuturesUnordered};
use tokio::{
    sync::watch,
    time::{Instant, sleep_until, timeout},
};
use tracing::debug;
use walrus_controller::liveness::DELAY_MAX_MS;
use walrus_raft::{LeaderAndTerm, RaftId};
use walrus_types::UptimeMs;

use crate::{controller::cluster::Cluster, nodes::is_alone};

/// Interval of the heartbeats.
const BEAT_EACH: Duration = Duration::from_millis(100);
/// The interval while responses are outstanding, so that a slow link does not look like silence.
const BEAT_UNANSWERED: Duration = Duration::from_millis(300);
/// Pause before a failed heartbeat is repeated.
const BEAT_AGAIN: Duration = Duration::from_millis(20);
/// Timeout of a heartbeat. It limits how many are under way.
pub(super) const BEAT_MAX: Duration = Duration::from_millis(DELAY_MAX_MS);

/// Sends heartbeats while it is polled. A single broker has no need for them.
pub(crate) async fn run<C: Cluster>(cluster: Arc<C>) {
    let mut views = cluster.views();
    let mut leadership = cluster.leadership();
    // The borrowed view is dropped at once: it would block the next version.
    while views.wait_for(|metadata| !is_alone(metadata)).await.is_ok() {
        let leader = leadership.borrow_and_update().leader;
        let Some(leader) = leader else {
            changed(&mut leadership).await;
            continue;
        };
        tokio::select! {
            () = send_to(&*cluster, leader) => {}
            () = changed(&mut leadership) => {}
        }
    }
}

/// Sends heartbeats to one leader of the metadata quorum, until this broker is the only one.
async fn send_to<C: Cluster>(cluster: &C, leader: RaftId) {
    let beat = async |sent: UptimeMs| (sent, timeout(BEAT_MAX, cluster.beat(leader)).await);
    let mut under_way = FuturesUnordered::new();
    let mut last_sent = Instant::now();
    let mut next = last_sent;
    let mut newest_answered = UptimeMs(0);
    loop {
        let (sent, answer) = tokio::select! {
            biased;
            Some(ended) = under_way.next() => ended,
            () = sleep_until(next) => {
                if is_alone(&cluster.views().borrow()) {
                    return;
                }
                under_way.push(beat(cluster.uptime()));
                last_sent = Instant::now();
                next = last_sent + BEAT_UNANSWERED;
                continue;
            }
        };
        let mut due = Instant::now() + BEAT_AGAIN;
        match answer {
            Ok(Ok(reply)) if reply.controller.is_some() => {
                due = last_sent + BEAT_EACH;
                // An answer that was overtaken has older reports.
                if sent >= newest_answered {
                    newest_answered = sent;
                    cluster.beat_answered(sent, &reply);
                }
            }
            Ok(Ok(_no_controller)) => {}
            Ok(Err(why)) => debug!(%why, "heartbeat failed"),
            Err(_elapsed) => debug!("heartbeat timed out"),
        }
        if under_way.is_empty() {
            next = due;
        }
    }
}

/// Waits for a new leader of the metadata quorum; for ever when the quorum has stopped.
async fn changed(leadership: &mut watch::Receiver<LeaderAndTerm>) {
    if leadership.changed().await.is_err() {
        std::future::pending::<()>().await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::Ordering::Relaxed;

    use tokio::time::sleep;

    use super::*;
    use crate::controller::fake::{self, Fake};

    /// A broker whose controller is node 2, and which sends heartbeats.
    fn beating() -> Arc<Fake> {
        let cluster = Fake::of(fake::cluster(3, 1));
        cluster.leads(2, 7);
        tokio::spawn(run(Arc::clone(&cluster)));
        cluster
    }

    async fn until(cluster: &Fake, holds: impl Fn(&fake::Log) -> bool) {
        let waiting = async {
            while !holds(&cluster.log.lock()) {
                sleep(Duration::from_millis(1)).await;
            }
        };
        timeout(Duration::from_secs(60), waiting).await.unwrap();
    }

    #[tokio::test]
    async fn a_heartbeat_goes_to_whoever_leads_and_its_answer_counts_from_when_it_was_sent() {
        let cluster = beating();
        cluster.uptime.store(1000, Relaxed);
        until(&cluster, |log| log.answered.contains(&(1000, 7))).await;
        cluster.leads(3, 8);
        until(&cluster, |log| log.beats.contains(&3)).await;
    }

    #[tokio::test]
    async fn a_heartbeat_that_hangs_is_followed_by_others_and_given_up_when_another_leads() {
        let cluster = beating();
        cluster.log.lock().hangs.insert(2);
        until(&cluster, |log| log.beats.len() >= 2).await;
        cluster.leads(3, 8);
        until(&cluster, |log| log.answered.first() == Some(&(0, 8))).await;
    }

    #[tokio::test]
    async fn who_is_no_controller_extends_nothing_and_is_asked_again() {
        let cluster = beating();
        cluster.log.lock().no_controller.insert(2);
        until(&cluster, |log| log.beats.len() >= 3).await;
        assert_eq!(cluster.log.lock().answered, []);
    }
}
