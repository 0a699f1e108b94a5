//! Clients that misbehave beside the workloads, whose budgets show whether that hurts them.

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
    time::Duration,
};

use futures::future::join_all;
use tokio::time::sleep;
use walrus_kafka_client::{Client, Topic};
use walrus_playbook::spec::Habit;

use super::underway::Act;
use crate::error::Error;

const CLIENTS: usize = 16;
/// A node that is down rejects at once, and the runner must not spend its own time on that.
const PAUSE_AFTER_ERROR: Duration = Duration::from_millis(20);
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// With fewer requests, not every client has begun to misbehave.
const PROOF_REQUESTS: u64 = CLIENTS as u64;
/// A frozen client starts again after this time, as after a failed liveness probe.
const FROZEN_FOR: Duration = Duration::from_secs(5);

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
    let nodes = act.run.cluster.kafka.nodes().await?;
    let counts = Counts::default();
    let mut clients = Vec::new();
    for address in nodes.into_values().collect::<Vec<_>>().iter().cycle().take(CLIENTS) {
        let client = act.run.cluster.kafka.apart_at(address.clone());
        clients.push(misbehave(act, client, habit, topic, &counts));
    }
    let clients = join_all(clients);
    let effect = async {
        while counts.served.load(Relaxed) < PROOF_REQUESTS {
            sleep(LOOK_EVERY).await;
        }
        format!("the nodes have got the first {PROOF_REQUESTS} requests of {CLIENTS} clients")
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
async fn misbehave(act: &Act<'_>, client: Client, habit: Habit, topic: &Topic, counts: &Counts) {
    let offsets = BTreeMap::from([(0, 0)]);
    loop {
        let number = counts.sent.fetch_add(1, Relaxed);
        let is_served = match habit {
            Habit::Flood => client.topics().await.is_ok(),
            Habit::Reconnect => client.apart().nodes().await.is_ok(),
            Habit::InventGroups => {
                let group = format!("walrus-careless-{}-{number}", act.id);
                client.commit_offsets(&group, &topic.name, &offsets).await.is_ok()
            }
            Habit::Freeze => {
                let frozen = client.apart();
                let index = number % topic.partitions.len().max(1) as u64;
                let index = i32::try_from(index).unwrap_or(0);
                if frozen.fetch_and_freeze(&topic.name, index).await.is_ok() {
                    counts.served.fetch_add(1, Relaxed);
                    sleep(FROZEN_FOR).await;
                    continue;
                }
                false
            }
        };
        if is_served {
            counts.served.fetch_add(1, Relaxed);
        } else {
            sleep(PAUSE_AFTER_ERROR).await;
        }
    }
}
