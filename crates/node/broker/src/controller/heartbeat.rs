//! Sends heartbeats to the controller, ten per second.
//!
//! A failed heartbeat is repeated at once, to the current controller: an election takes half of a
//! lease.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use tracing::debug;
use walrus_raft::LeaderAndTerm;

use crate::{controller::cluster::Cluster, nodes::is_alone};

/// Interval of the heartbeats.
const BEAT_EACH: Duration = Duration::from_millis(100);
/// Pause before a failed heartbeat is repeated.
const BEAT_AGAIN: Duration = Duration::from_millis(20);

/// Sends heartbeats, each within `limit`, while it is polled. A single broker has no need for them.
pub(crate) async fn run<C: Cluster>(cluster: Arc<C>, limit: Duration) {
    let mut views = cluster.views();
    let mut leadership = cluster.leadership();
    // The borrowed view is dropped at once: it would block the next version.
    while views.wait_for(|metadata| !is_alone(metadata)).await.is_ok() {
        let wait = one(&*cluster, &mut leadership, limit).await;
        tokio::select! {
            () = sleep(wait) => {}
            () = changed(&mut leadership) => {}
        }
    }
}

/// Sends one heartbeat and returns the pause before the next.
async fn one<C: Cluster>(
    cluster: &C,
    leadership: &mut watch::Receiver<LeaderAndTerm>,
    limit: Duration,
) -> Duration {
    let leader = leadership.borrow_and_update().leader;
    let Some(leader) = leader else { return BEAT_AGAIN };
    let sent = cluster.uptime();
    let answer = tokio::select! {
        answer = timeout(limit, cluster.beat(leader)) => answer,
        () = changed(leadership) => return Duration::ZERO,
    };
    match answer {
        Ok(Ok(reply)) if reply.controller.is_some() => {
            cluster.beat_answered(sent, &reply);
            BEAT_EACH.saturating_sub(Duration::from_millis(cluster.uptime().since(sent)))
        }
        Ok(Ok(_no_controller)) => BEAT_AGAIN,
        Ok(Err(why)) => {
            debug!(%why, "heartbeat failed");
            BEAT_AGAIN
        }
        Err(_elapsed) => {
            debug!("heartbeat timed out");
            BEAT_AGAIN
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

    use super::*;
    use crate::controller::fake::{self, Fake};

    const LIMIT: Duration = Duration::from_millis(300);

    #[tokio::test]
    async fn a_heartbeat_goes_to_whoever_leads_and_its_answer_counts_from_when_it_was_sent() {
        let cluster = Fake::of(fake::cluster(3, 1));
        cluster.leads(2, 7);
        cluster.uptime.store(1000, Relaxed);
        let mut leadership = cluster.leadership();
        assert_eq!(one(&*cluster, &mut leadership, LIMIT).await, BEAT_EACH);
        let answered = cluster.log.lock().answered.clone();
        assert_eq!(answered, [(1000, 7)]);
        cluster.down(2);
        assert_eq!(one(&*cluster, &mut leadership, LIMIT).await, BEAT_AGAIN);
        cluster.leads(3, 8);
        assert_eq!(one(&*cluster, &mut leadership, LIMIT).await, BEAT_EACH);
        assert_eq!(cluster.log.lock().beats, [2, 2, 3]);
    }

    #[tokio::test]
    async fn a_heartbeat_that_hangs_is_given_up_when_another_leads() {
        let cluster = Fake::of(fake::cluster(3, 1));
        cluster.leads(2, 7);
        cluster.log.lock().hangs.insert(2);
        let mut leadership = cluster.leadership();
        let (wait, ()) = tokio::join!(one(&*cluster, &mut leadership, LIMIT), async {
            while cluster.log.lock().beats.is_empty() {
                tokio::task::yield_now().await;
            }
            cluster.leads(3, 8);
        });
        assert_eq!(wait, Duration::ZERO);
        assert_eq!(one(&*cluster, &mut leadership, LIMIT).await, BEAT_EACH);
        assert_eq!(cluster.log.lock().answered, [(0, 8)]);
    }

    #[tokio::test]
    async fn who_is_no_controller_is_asked_again_soon() {
        let cluster = Fake::of(fake::cluster(3, 1));
        let mut leadership = cluster.leadership();
        assert_eq!(one(&*cluster, &mut leadership, LIMIT).await, BEAT_AGAIN);
        cluster.leads(2, 7);
        cluster.log.lock().no_controller.insert(2);
        assert_eq!(one(&*cluster, &mut leadership, LIMIT).await, BEAT_AGAIN);
        assert_eq!(cluster.log.lock().answered, []);
    }
}
