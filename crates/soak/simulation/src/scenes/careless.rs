//! A careless client beside a well-behaved one, on nodes with little memory.

use std::{net::SocketAddr, time::Duration};

use futures::future::join_all;
use tokio::time::{Instant, sleep, timeout};

use super::{
    site::Site,
    witness::{in_time, producer_at, session_at},
};
use crate::{
    clients::{Careless, Guarantee, Producer, read_all},
    node::CLIENT_PORT,
    outcome::{Failure, Rule},
    scenario::{scenes::Habit, workloads::Isolation},
};

/// The memory budget of each node.
pub(super) const BUDGET_BYTES: u64 = 64 << 20;
/// The time that the nodes get to notice the careless client.
const ADAPTS_WITHIN: Duration = Duration::from_secs(10);
const LASTS: Duration = Duration::from_secs(15);
/// In this time the well-behaved client has to write, and a new consumer to read.
const ROUND_MAX: Duration = Duration::from_secs(10);
const ROUND_PAUSE: Duration = Duration::from_millis(200);
/// A record that the reserve of a pool cannot serve. The frozen Fetches fill the pool with these.
const LARGE_BYTES: usize = 512 << 10;
const LARGE_RECORDS: usize = 8;

/// The well-behaved client.
pub(super) struct Steady(Producer);

impl Steady {
    pub(super) async fn start(site: &Site, habit: Habit) -> Result<Self, Failure> {
        let mut producer = producer_at(site, Guarantee::Plain).await?;
        if habit == Habit::Freeze {
            let large = vec![7; LARGE_BYTES];
            for _ in 0..LARGE_RECORDS {
                in_time(site, "a large write", producer.send(0, None, Some(&large))).await??;
            }
        }
        Ok(Self(producer))
    }

    /// Writes a record, and reads the whole partition on new connections.
    async fn play_round(&mut self, site: &Site) -> Result<(), Failure> {
        let offset = self.0.send(0, None, Some(b"steady")).await?;
        let mut session = session_at(site);
        let records = read_all(&mut session, &site.topic.name, 0, Isolation::Uncommitted).await?;
        if records.iter().all(|record| record.offset != offset) {
            return Err(Rule::ShareIsKept.broken(format!("offset {offset} is not served")));
        }
        Ok(())
    }
}

const fn connections_to_each_node(habit: Habit) -> usize {
    match habit {
        Habit::Flood | Habit::Reconnect => 100,
        // These use up the memory with few connections.
        Habit::Freeze | Habit::InventGroups => 4,
    }
}

pub(super) async fn play(site: &Site, steady: Steady, habit: Habit) -> Result<(), Failure> {
    let careless = Careless::new(habit, &site.topic);
    let mut connections = Vec::new();
    for node in site.cluster.nodes() {
        let address = SocketAddr::new(node.machine.address(), CLIENT_PORT);
        connections
            .extend((0..connections_to_each_node(habit)).map(|_| careless.misbehave(address)));
    }
    tokio::select! {
        biased;
        judged = judge(site, steady, habit) => judged?,
        _ = join_all(connections) => unreachable!("a careless client never ends"),
    }
    site.run.count("requests of careless clients", careless.requests());
    Ok(())
}

async fn judge(site: &Site, mut steady: Steady, habit: Habit) -> Result<(), Failure> {
    sleep(ADAPTS_WITHIN).await;
    let until = Instant::now() + LASTS;
    while Instant::now() < until {
        sleep(ROUND_PAUSE).await;
        let Ok(played) = timeout(ROUND_MAX, Box::pin(steady.play_round(site))).await else {
            let what = format!("a write and a read take more than {ROUND_MAX:?} beside {habit:?}");
            return Err(Rule::ShareIsKept.broken(what));
        };
        played?;
        site.run.count("rounds beside a careless client", 1);
        check_memory(site).await?;
    }
    Ok(())
}

/// All nodes share one real process, so the memory of one is known only from its own counts.
async fn check_memory(site: &Site) -> Result<(), Failure> {
    for node in site.cluster.nodes() {
        let look = node.inspect(|operator| async move { operator.frontend.overload.view() });
        let Some(load) = look.await else { continue };
        if load.memory.iter().map(|used| used.bytes).sum::<u64>() > BUDGET_BYTES {
            let what = format!("{} has {}", node.name(), load.memory_text());
            return Err(Rule::MemoryIsKept.broken(what));
        }
        if load.memory.iter().any(|used| used.is_rejected) {
            site.run.count("looks at a node that is short of memory", 1);
        }
    }
    Ok(())
}
