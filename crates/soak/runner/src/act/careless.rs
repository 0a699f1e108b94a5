//! Clients that misbehave beside the workloads, whose budgets show whether that hurts them.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};

use futures::future::join_all;
use tokio::time::sleep;
use walrus_playbook::spec::Habit;

use super::underway::Act;
use crate::error::Error;

const CLIENTS: usize = 16;
/// A node that is down rejects at once, and the runner must not spend its own time on that.
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(20);
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// With fewer responses, the clients were no load.
const PROOF_RESPONSES: u64 = 100;

#[derive(Debug, Default)]
struct Counts {
    sent: AtomicU64,
    served: AtomicU64,
}

pub(super) async fn run(act: &Act<'_>, habit: Habit) -> Result<(), Error> {
    let topics = act.run.cluster.kafka.topics().await?;
    let Some(topic) = topics.iter().find(|topic| !topic.is_internal) else {
        return Err(Error::failed("cannot start careless clients", "the cluster has no topic"));
    };
    let counts = Counts::default();
    let clients = join_all((0..CLIENTS).map(|_| misbehave(act, habit, &topic.name, &counts)));
    let effect = async {
        while counts.served.load(Relaxed) < PROOF_RESPONSES {
            sleep(LOOK_EVERY).await;
        }
        format!("{CLIENTS} clients have had their first {PROOF_RESPONSES} responses")
    };
    tokio::select! {
        _ = clients => {}
        () = act.hold_and_watch(effect) => {}
    }
    let [sent, served] = [counts.sent, counts.served].map(AtomicU64::into_inner);
    act.run
        .log
        .note(format!("the careless clients sent {sent} requests, and {served} were served"));
    Ok(())
}

/// Runs until it is dropped.
async fn misbehave(act: &Act<'_>, habit: Habit, topic: &str, counts: &Counts) {
    let client = act.run.cluster.kafka.apart();
    let offsets = BTreeMap::from([(0, 0)]);
    loop {
        let number = counts.sent.fetch_add(1, Relaxed);
        let is_served = match habit {
            Habit::Flood => client.topics().await.is_ok(),
            Habit::Reconnect => client.apart().nodes().await.is_ok(),
            Habit::InventGroups => {
                let group = format!("walrus-careless-{}-{number}", act.id);
                client.commit_offsets(&group, topic, &offsets).await.is_ok()
            }
        };
        if is_served {
            counts.served.fetch_add(1, Relaxed);
        } else {
            sleep(PAUSE_AFTER_ERROR).await;
        }
    }
}
