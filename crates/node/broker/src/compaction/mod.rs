//! Compacts the partitions that this broker leads. `walrus-compaction` decides.
//!
//! ```text
//!  Begin ──> read all inputs, mark ──> for each group, oldest first: ──────────────> Finish
//!                                      read again, send to the replicas, Replace
//! ```
//!
//! A run may stop anywhere: the chain changes only by `Replace`, and a tombstone is removed only
//! after a finished run has removed the older records of its key.

mod input;
mod output;
mod rate;
mod run;
mod slot;
mod undecided;
mod worker;

use std::{collections::VecDeque, sync::Arc, time::Duration};

use futures::future::join_all;
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use tracing::{debug, info, warn};
use walrus_compaction::{CompactionPlan, Policy};
use walrus_config::topic::TopicConfig;
use walrus_metadata::{Chain, Command, Compact, CompactStep, Feature, Metadata};
use walrus_types::{Offset, TopicPartition};

use self::slot::{Round, Slot};
pub use self::{
    output::answer,
    rate::{MEMORY_CONFIG, RATE_CONFIG, THREADS_CONFIG},
};
use crate::{Broker, INTERNAL_TOPICS, TopicView, partition::served::Served};

/// Runs until the broker stops.
pub async fn run(broker: Arc<Broker>) {
    let period = Duration::from_millis(broker.config.segments.check_ms);
    let forever = async {
        loop {
            sleep(period).await;
            compact_all_due(&broker).await;
        }
    };
    tokio::select! {
        () = forever => {}
        () = broker.draining() => {}
    }
}

fn policy(config: &TopicConfig, metadata: &Metadata) -> Policy {
    Policy {
        dirty_ppm: config.dirty_ppm,
        lag_ms_min: config.compaction_lag_min_ms,
        lag_ms_max: config.compaction_lag_max_ms,
        tombstone_ms: config.tombstone_ms,
        keeps_markers: metadata.features().allows(Feature::KeptMarkers),
    }
}

/// One round: compacts every partition that is due.
///
/// It returns when all its runs have ended. So no partition has two runs at once, and the next
/// round takes no run in progress for a failed one.
async fn compact_all_due(broker: &Arc<Broker>) {
    end_failed_runs(broker).await;
    let due = candidates(broker);
    broker.compactions.queue(due.iter().map(|(topic, id)| (&topic.topic.name, *id)));
    let setting = broker.settings().config.compaction.threads;
    let round = Round {
        threads: rate::threads(&broker.metadata(), broker.identity.node, setting),
        due: due.len(),
        has_full_disk: !broker.controller.node_reports().full_disks.is_empty(),
        has_fault: broker.compactions.has_fault(),
    };
    let waiting = Mutex::new(VecDeque::from(due));
    let mut slots = Vec::new();
    for slot in round.slots() {
        slots.push(compact_waiting(broker, &waiting, slot));
    }
    join_all(slots).await;
}

/// Takes one partition after another from `waiting` and compacts it, until none is left.
async fn compact_waiting(
    broker: &Arc<Broker>,
    waiting: &Mutex<VecDeque<(TopicView, TopicPartition)>>,
    slot: Slot,
) {
    loop {
        let next = waiting.lock().pop_front();
        let Some((topic, id)) = next else { return };
        if broker.compactions.pauses(id) {
            continue;
        }
        let name = &topic.topic.name;
        let partition = id.partition;
        match compact(broker, &topic, id, slot).await {
            Ok(Some(done)) => {
                let run::Done { before_bytes, after_bytes, took_ms } = done;
                info!(topic = %name, %partition, before_bytes, after_bytes, took_ms, "compacted a partition");
                broker.compactions.done(id, Some(before_bytes.saturating_sub(after_bytes)));
            }
            Ok(None) => broker.compactions.done(id, None),
            Err(why) => {
                if broker.compactions.failed(id, why.to_string(), why.cause(), Instant::now()) {
                    warn!(topic = %name, %partition, %why, "cannot compact a partition now; will retry");
                }
            }
        }
    }
}

/// Ends the runs of this broker that have stopped, so that their files are deleted and the next
/// leader may begin one.
async fn end_failed_runs(broker: &Broker) {
    let metadata = broker.metadata();
    let mut ends = Vec::new();
    for (partition, chain) in
        metadata.partitions().filter(|(_, chain)| chain.compacted_by() == Some(broker.leader()))
    {
        let step = CompactStep::Finish(chain.cleaned().clone());
        ends.push(Command::Compact(Box::new(Compact {
            partition,
            run: chain.compaction_run(),
            step,
        })));
    }
    for end in ends {
        if let Err(why) = broker.raft.propose(&end).await {
            debug!(%why, "cannot end a failed compaction now; will retry");
        }
    }
}

/// The partitions that may be due, by the metadata alone: idle ones are not loaded.
fn candidates(broker: &Broker) -> Vec<(TopicView, TopicPartition)> {
    let metadata = broker.metadata();
    let may_compact = metadata.features().allows(Feature::Compaction) && !metadata.is_read_only();
    // With a wrong clock tombstones would go too early.
    let Some(now) = broker.time.retention() else { return Vec::new() };
    if !may_compact {
        return Vec::new();
    }
    let mut due = Vec::new();
    for topic in metadata.topics().filter(|topic| !INTERNAL_TOPICS.contains(&&*topic.name)) {
        let view = broker.view(topic);
        if !view.config.cleanup.compact {
            continue;
        }
        let policy = policy(&view.config, &metadata);
        for (index, chain) in topic.partitions() {
            let id = TopicPartition { topic: topic.id, partition: *index };
            let open = chain.open();
            // Loading the partition seals a segment that was open before a restart.
            let is_late = now.0.saturating_sub(open.opened_at.0)
                > view.config.compaction_lag_max_ms
                && broker.partitions().loaded(id).is_none();
            let is_running = is_run_elsewhere(broker, &metadata, chain);
            if open.leader.node == broker.identity.node
                && !is_running
                && (is_late || CompactionPlan::due(chain, policy, Offset(i64::MAX), now).is_some())
            {
                due.push((view.clone(), id));
            }
        }
    }
    due
}

async fn compact(
    broker: &Arc<Broker>,
    topic: &TopicView,
    id: TopicPartition,
    slot: Slot,
) -> Result<Option<run::Done>, run::RunError> {
    let partition = broker.leased(topic, id.partition.0).await?;
    let last_stable = partition.marks().last_stable;
    // The topic as it is now: this partition may have waited for others.
    let metadata = broker.metadata();
    let now = broker.time.retention();
    let topic = metadata
        .topic(id.topic)
        .map(|topic| broker.view(topic))
        .filter(|topic| topic.config.cleanup.compact);
    let (Some(topic), Some(chain), Some(now)) = (topic, metadata.partition(id), now) else {
        return Ok(None);
    };
    // The leader first unfolds the manifests from before the topic was compacted.
    if is_run_elsewhere(broker, &metadata, chain)
        || chain.remote().any(|(_, sealed)| sealed.is_folded())
    {
        return Ok(None);
    }
    let of_link = broker.unsent_from(&topic, id).min(partition.compactable_end());
    let limit = limit(broker, &topic, chain).min(of_link);
    let policy = policy(&topic.config, &metadata);
    let Some(plan) = CompactionPlan::due(chain, policy, last_stable.min(limit), now) else {
        let is_held = CompactionPlan::due(chain, policy, limit, now).is_some();
        return if is_held { Err(run::RunError::OpenTransaction(last_stable)) } else { Ok(None) };
    };
    run::Run::begin(broker, &topic, Served::Leader(partition), chain, plan, slot)
        .await?
        .carry_out()
        .await
        .map(Some)
}

/// Only records that the bucket has may replace older ones. Otherwise a restore could find neither.
fn limit(broker: &Broker, topic: &TopicView, chain: &Chain) -> Offset {
    let mut missing =
        chain.sealed().iter().filter(|(key, segment)| segment.folder == 0 && key.revision == 0);
    let first = if broker.is_uploaded(topic) { missing.next() } else { None };
    first.map_or(Offset(i64::MAX), |(key, _)| key.base)
}

/// Whether an earlier leader is still compacting the partition. Its run continues: with a new leader
/// for every segment, no long run would end otherwise.
fn is_run_elsewhere(broker: &Broker, metadata: &Metadata, chain: &Chain) -> bool {
    chain.compacted_by().is_some_and(|by| by != broker.leader() && metadata.may_lead(by))
}
