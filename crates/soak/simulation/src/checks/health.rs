//! Health is OK only while clients make progress.
//!
//! Probes read every partition of the scenario, and write to a topic of their own. While one of them
//! fails, it is repeated, and a drawn node is asked for the health every second. So a run without
//! trouble costs few requests.

use std::{sync::Arc, time::Duration};

use tokio::time::{sleep, timeout};
use walrus_admin_api::health::Verdict;
use walrus_kafka_client::Isolation;
use walrus_types::{Offset, chance::Chance};

use super::{
    ask::{Asker, Reading},
    partition::Partition,
    probe,
};
use crate::{
    cluster::RECOVERY_MAX,
    node::ADMIN_PORT,
    outcome::{Failure, Rule},
    run::Run,
};

const PROBE_EVERY: Duration = Duration::from_secs(3);
const ASK_EVERY: Duration = Duration::from_secs(1);
const ANSWER_MAX: Duration = Duration::from_secs(5);
/// A node reports a partition only after it has failed for 10 seconds, so this is longer.
const WINDOW: Duration = Duration::from_secs(20);

/// Something that a client of a healthy cluster can do.
enum Probe {
    Read { partition: Partition, from: Offset },
    Write(Partition),
}

/// The answers of health while one probe fails.
#[derive(Debug, Default)]
struct Window {
    ok_since: Option<Duration>,
}

/// Returns only if the rule is broken.
pub(super) async fn watch(run: &Run) -> Failure {
    let mut asker = Asker::new();
    let mut random = run.world.new_random();
    loop {
        sleep(PROBE_EVERY).await;
        if let Err(failure) = Box::pin(round(run, &mut asker, &mut random)).await {
            return failure;
        }
    }
}

/// Every probe succeeds on the healthy cluster at the end.
pub(super) async fn finish(run: &Run) -> Result<(), Failure> {
    let mut asker = Asker::new();
    let mut random = run.world.new_random();
    let ended = timeout(RECOVERY_MAX, Box::pin(round(run, &mut asker, &mut random))).await;
    ended.unwrap_or_else(|_elapsed| {
        let why = run.troubles.borrow().get("the checks").cloned().unwrap_or_default();
        Err(Rule::Recovery.broken(format!("a probe fails for {RECOVERY_MAX:?}: {why}")))
    })
}

async fn round(run: &Run, asker: &mut Asker, random: &mut Chance) -> Result<(), Failure> {
    for probe in draw_probes(run, random).await {
        run.count("health: probes", 1);
        let Err(mut why) = probe.attempt(run, asker).await else { continue };
        let repeating = async {
            loop {
                sleep(ASK_EVERY).await;
                match probe.attempt(run, asker).await {
                    Ok(()) => return,
                    Err(again) => why = again,
                }
                run.note_trouble("the checks", &why);
            }
        };
        let summary = tokio::select! {
            biased;
            () = Box::pin(repeating) => continue,
            summary = Box::pin(stays_ok(run, random)) => summary,
        };
        let what = format!("for {WINDOW:?} health has said \"{summary}\", but {why}");
        return Err(Rule::HealthIsTrue.broken(what));
    }
    Ok(())
}

async fn draw_probes(run: &Run, random: &mut Chance) -> Vec<Probe> {
    let mut probes = Vec::new();
    let Some(metadata) = run.cluster.metadata().await else { return probes };
    for partition in Partition::of_scenario(run) {
        let Some(view) = partition.view_in(Arc::clone(&metadata)) else { continue };
        let drawn = random.below(view.chain.open().key.base.since(Offset::ZERO) + 1);
        probes.push(Probe::Read { partition, from: Offset(drawn.cast_signed()) });
    }
    let mut own = probe::partitions(&run.cluster, 2).await;
    if !own.is_empty() {
        probes.push(Probe::Write(own.swap_remove(random.index(own.len()))));
    }
    probes
}

/// Returns the last summary when health has been OK for a whole [`WINDOW`].
async fn stays_ok(run: &Run, random: &mut Chance) -> String {
    let mut window = Window::default();
    loop {
        sleep(ASK_EVERY).await;
        let nodes = run.cluster.nodes();
        let Some(node) = nodes.get(random.index(nodes.len())) else { continue };
        let admin = walrus_admin_client::Client::new(vec![node.endpoint(ADMIN_PORT)], ANSWER_MAX);
        let health = admin.health().await.ok();
        run.count("health: verdicts while a probe fails", u64::from(health.is_some()));
        // If every node has answered this machine directly, no link of the probe is cut.
        let claim = health.filter(|health| {
            health.verdict == Verdict::Ok
                && health.checks.iter().all(|check| check.answer.is_some())
        });
        match claim {
            Some(health) if window.is_full_at(run.now()) => return health.summary,
            Some(_) => {}
            None => window = Window::default(),
        }
    }
}

impl Window {
    /// Adds an OK at this time.
    fn is_full_at(&mut self, now: Duration) -> bool {
        now >= *self.ok_since.get_or_insert(now) + WINDOW
    }
}

impl Probe {
    /// A partition that is deleted meanwhile has nothing to prove.
    async fn attempt(&self, run: &Run, asker: &mut Asker) -> Result<(), String> {
        let (Self::Read { partition, .. } | Self::Write(partition)) = self;
        let metadata = run.cluster.metadata().await.ok_or("no node serves")?;
        let Some(view) = partition.view_in(metadata) else { return Ok(()) };
        let Self::Read { from, .. } = self else {
            let written = probe::write(&run.cluster, partition).await;
            return written.map_err(|why| format!("{partition} takes no write: {why}"));
        };
        let from = (*from).min(view.chain.open().key.base).max(view.chain.log_start());
        let failed = |why: String| format!("{partition} cannot be read at offset {from}: {why}");
        let leader = view.leader(&run.cluster).map_err(failed)?;
        let reading = Reading { bytes_max: 1, ..Reading::of_leader(from, Isolation::Committed) };
        let fetched = asker.fetch(&leader, partition, reading).await.map_err(failed)?;
        if fetched.batches.is_empty() && from < fetched.last_stable {
            return Err(failed("its leader returns no records".to_owned()));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_window_counts_from_its_first_ok() {
        let mut window = Window::default();
        for (seconds, is_full) in [(100, false), (119, false), (120, true)] {
            assert_eq!(window.is_full_at(Duration::from_secs(seconds)), is_full);
        }
    }
}
