//! What a running node has is readable, and partitions take writes, while a minority is down.
//!
//! The drives decide which records a consumer must get. The metadata only says which segments make up
//! the log, and whether the manual lets a partition be without a leader.

use std::{collections::BTreeMap, rc::Rc, time::Duration};

use futures::future::{join_all, try_join_all};
use tokio::time::{Instant, sleep, timeout};
use walrus_admin_api::raft::RaftStatus;
use walrus_kafka_client::{Client, Isolation, Limits};
use walrus_metadata::{NodeState, Segment};
use walrus_types::{NodeId, Offset, ReplicaId, chance::Chance};

use super::{
    ask::{Asker, Reading},
    batch::Record,
    minority::{Minority, Trouble},
    partition::{Partition, View},
    probe::{self, patiently},
    stored::Files,
};
use crate::{
    cluster::RECOVERY_MAX,
    node::{CLIENT_PORT, Node},
    outcome::{Failure, Rule},
    run::Run,
};

/// After this time the failovers have ended, and the files have what the write-ahead logs had.
const SETTLED_AFTER: Duration = Duration::from_secs(10);
const SERVED_WITHIN: Duration = Duration::from_secs(60);
const TRY_EVERY: Duration = Duration::from_secs(1);
/// A request to a node that is silent must not use up the time of the failover.
const ATTEMPT_MAX: Duration = Duration::from_secs(2);

#[derive(Debug, Clone, Copy)]
enum Demand {
    /// The leader responds to a fetch at the end of the log.
    Fetch,
    /// A new record is acknowledged, and can be read.
    Write,
    /// All records can be read. The manual has no time for this.
    Read,
}

/// What decides whether the manual promises service for a partition.
#[derive(Debug, Clone, Copy)]
struct Situation {
    /// The replicas of the open segment that do not run.
    replicas_down: usize,
    write_quorum: usize,
    /// The running nodes that may store and lead a new segment soon.
    available: usize,
    min_insync: usize,
    /// The running nodes or the bucket have the producer state that a new leader needs.
    has_state: bool,
}

/// Keeps a minority of the nodes down until every partition has served.
pub(crate) async fn with_nodes_down(run: &Rc<Run>) -> Result<(), Failure> {
    let cluster = &run.cluster;
    let mut random = run.world.new_random();
    let mut probes = probe::partitions(cluster, 2).await;
    if cluster.plan.nodes >= 3 {
        probes.extend(probe::partitions(cluster, 3).await);
    }
    // Other faults may refuse these records, which only give the probes something to lose.
    join_all(probes.iter().map(|partition| probe::write(cluster, partition))).await;
    let mut partitions = Partition::of_scenario(run);
    partitions.extend(probes.iter().cloned());

    let _alone = run.stage.write().await;
    let spare = Box::pin(patiently(SETTLED_AFTER, async || spare_voters(run).await)).await;
    let Ok(spare @ 1..) = spare else {
        run.count("readable: scenes skipped", 1);
        return Ok(());
    };
    let mut victims: Vec<Rc<Node>> = Vec::new();
    let has_restart = random.one_in(2);
    if has_restart {
        let partition = &partitions[random.index(partitions.len())];
        victims.extend(Box::pin(restart_leader(run, partition, &mut random)).await?);
    }
    let mut others = cluster.nodes();
    others.retain(|node| !victims.iter().any(|victim| victim.id == node.id));
    let wanted = 1 + random.index(spare);
    while victims.len() < wanted {
        victims.push(others.swap_remove(random.index(others.len())));
    }
    let drawn = Trouble::DRAWN[random.index(Trouble::DRAWN.len())];
    let trouble = if has_restart { Trouble::Killed } else { drawn };
    if trouble == Trouble::HangingDrive {
        // A node is fenced for its drive only if the other replicas' drives have been quick lately.
        victims.truncate(1);
        sleep(SETTLED_AFTER).await;
    }
    let names: Vec<_> = victims.iter().map(|node| node.name().to_owned()).collect();
    tracing::info!(?names, ?trouble, "these nodes stay down until every partition has served");
    let minority = Minority::strike(run, victims, trouble);
    run.count(&format!("readable: scenes, {trouble:?}"), 1);

    let mut demands = Vec::new();
    for (demand, of) in
        [(Demand::Fetch, &partitions), (Demand::Write, &probes), (Demand::Read, &partitions)]
    {
        demands.extend(of.iter().map(|partition| demand.insist(run, &minority, partition)));
    }
    try_join_all(demands).await.map_err(|why| {
        Rule::Readable.broken(format!("with {} down ({trouble:?}), {why}", names.join(", ")))
    })?;
    tracing::info!("every partition has served");
    Ok(())
}

/// How many nodes may fail without the loss of the metadata quorum. All nodes must serve.
async fn spare_voters(run: &Run) -> Result<usize, String> {
    let serving = serving(run).await;
    let admin = run.cluster.admin();
    let raft: RaftStatus = admin.get("/v1/raft").await.map_err(|why| why.to_string())?;
    if serving.len() < run.cluster.nodes().len() || raft.silent_ms.is_some() {
        return Err("the cluster has not come together".to_owned());
    }
    let voters = raft.members.iter().filter(|member| member.votes);
    let voters = voters.map(|member| ReplicaId { node: member.node, storage: member.storage });
    let running = voters.filter(|voter| serving.contains(voter)).count();
    Ok(running.saturating_sub(usize::try_from(raft.quorum).unwrap_or(usize::MAX)))
}

/// The nodes that serve, each with the id of its drive.
async fn serving(run: &Run) -> Vec<ReplicaId> {
    let nodes = run.cluster.nodes();
    let identities = nodes.iter().map(|node| identity(node));
    join_all(identities).await.into_iter().flatten().collect()
}

async fn identity(node: &Node) -> Option<ReplicaId> {
    let storage = node.inspect(|operator| async move { operator.broker.identity.storage }).await?;
    Some(ReplicaId { node: node.id, storage })
}

/// Kills the leader of a partition and lets it return. Returns another replica, whose loss leaves
/// the records to the node that has just returned.
async fn restart_leader(
    run: &Run,
    partition: &Partition,
    random: &mut Chance,
) -> Result<Option<Rc<Node>>, Failure> {
    let Some(view) = partition.view(&run.cluster).await else { return Ok(None) };
    let Ok(leader) = view.leader(&run.cluster) else { return Ok(None) };
    let down = leader.kill();
    sleep(Duration::from_millis(random.between(200, 3000))).await;
    drop(down);
    let until = Instant::now() + RECOVERY_MAX;
    while identity(&leader).await.is_none() {
        if Instant::now() >= until {
            let what = format!("{} does not serve {RECOVERY_MAX:?} after a kill", leader.name());
            return Err(Rule::Recovery.broken(what));
        }
        sleep(Duration::from_millis(20)).await;
    }
    // The segments of a run are small, so a repair would soon hide what the return has left.
    if random.one_in(2) {
        sleep(Duration::from_millis(random.below(1500))).await;
    }
    run.count("readable: returned leaders", 1);
    let other = view.chain.open().replicas.iter().find(|replica| replica.node != leader.id);
    Ok(other.and_then(|replica| run.cluster.node(replica.node)))
}

impl Demand {
    /// Fails if an attempt fails that began after the time for this demand.
    async fn insist(
        self,
        run: &Run,
        minority: &Minority<'_>,
        partition: &Partition,
    ) -> Result<(), String> {
        let began = Instant::now();
        let mut limit = Duration::ZERO;
        loop {
            sleep(TRY_EVERY).await;
            let tried_after = began.elapsed();
            let Err(why) = Box::pin(self.attempt(run, minority, partition)).await else {
                run.count(&format!("readable: {self:?} served"), 1);
                return Ok(());
            };
            limit = limit.max(self.limit(minority).await);
            let is_late = tried_after >= limit;
            if (is_late || tried_after >= SETTLED_AFTER) && is_excused(minority, partition).await {
                run.count(&format!("readable: {self:?} not promised"), 1);
                return Ok(());
            }
            if is_late {
                return Err(format!(
                    "a {self:?} of {partition} fails for more than {limit:?}: {why}"
                ));
            }
        }
    }

    async fn limit(self, minority: &Minority<'_>) -> Duration {
        // A kill may follow the return of a leader, whose copies have to be confirmed first.
        if matches!(self, Self::Read) || minority.trouble == Trouble::Killed {
            return SERVED_WITHIN;
        }
        // Survivors that were all restarting have no metadata to show.
        let Some(metadata) = minority.metadata().await else { return SERVED_WITHIN };
        let survivors = minority.survivors();
        let registered = survivors.iter().filter_map(|node| metadata.node(node.id));
        let wait_ms = registered.map(|node| node.fences.wait_ms()).max().unwrap_or(0);
        minority.failover_max(&metadata) + Duration::from_millis(wait_ms).min(SERVED_WITHIN / 2)
    }

    async fn attempt(
        self,
        run: &Run,
        minority: &Minority<'_>,
        partition: &Partition,
    ) -> Result<(), String> {
        let asker = &mut Asker::new();
        match self {
            Self::Fetch => {
                let view = view_of_survivors(minority, partition).await?;
                let leader = view.leader(&run.cluster)?;
                let fetching = high_watermark(asker, &leader, partition, &view);
                let fetched = timeout(ATTEMPT_MAX, fetching).await;
                fetched.map_err(|_elapsed| format!("{} does not respond", leader.name()))?.map(drop)
            }
            Self::Write => write_and_read(run, minority, asker, partition).await,
            Self::Read => read_stored(run, minority, asker, partition).await,
        }
    }
}

async fn view_of_survivors(minority: &Minority<'_>, partition: &Partition) -> Result<View, String> {
    let metadata = minority.metadata().await.ok_or("no node serves")?;
    partition.view_in(metadata).ok_or_else(|| "no node knows it".to_owned())
}

async fn high_watermark(
    asker: &mut Asker,
    leader: &Node,
    partition: &Partition,
    view: &View,
) -> Result<Offset, String> {
    let from = view.chain.open().key.base.max(view.chain.log_start());
    let newest = Reading { bytes_max: 1, ..Reading::of_leader(from, Isolation::Uncommitted) };
    Ok(asker.fetch(leader, partition, newest).await?.high_watermark)
}

async fn write_and_read(
    run: &Run,
    minority: &Minority<'_>,
    asker: &mut Asker,
    partition: &Partition,
) -> Result<(), String> {
    let bootstrap = minority.survivors().iter().map(|node| node.endpoint(CLIENT_PORT)).collect();
    let client = Client::new(bootstrap, Limits::default());
    let offset = probe::write_with(&client, partition, ATTEMPT_MAX).await?;
    let leader = view_of_survivors(minority, partition).await?.leader(&run.cluster)?;
    let reading = Reading::of_leader(offset, Isolation::Uncommitted);
    let batches = asker.fetch(&leader, partition, reading).await?.batches;
    if batches.iter().flat_map(|batch| &batch.records).any(|record| record.offset == offset) {
        return Ok(());
    }
    Err(format!("{} does not return the acknowledged offset {offset}", leader.name()))
}

/// Reads every committed record that is intact on the drive of a survivor.
async fn read_stored(
    run: &Run,
    minority: &Minority<'_>,
    asker: &mut Asker,
    partition: &Partition,
) -> Result<(), String> {
    let view = view_of_survivors(minority, partition).await?;
    let leader = view.leader(&run.cluster)?;
    let from_here = |from| Reading::of_leader(from, Isolation::Uncommitted);
    let start = view.chain.log_start();
    let high_watermark = high_watermark(asker, &leader, partition, &view).await?;
    let stored = stored_records(&minority.survivors(), &view);
    let mut served = BTreeMap::<Offset, Record>::new();
    let mut compared = 0;
    for (offset, record) in stored.range(start..high_watermark.max(start)) {
        let failed = |why: &str| format!("a running node has offset {offset}, but {why}");
        if !served.contains_key(offset) {
            let fetched = asker.fetch(&leader, partition, from_here(*offset)).await;
            let batches = fetched.map_err(|why| failed(&why))?.batches;
            served = by_offset(batches.into_iter().flat_map(|batch| batch.records));
        }
        if served.get(offset) != Some(record) {
            return Err(failed(&format!("{} does not return its record", leader.name())));
        }
        compared += 1;
    }
    run.count("readable: records", compared);
    Ok(())
}

fn stored_records(nodes: &[Rc<Node>], view: &View) -> BTreeMap<Offset, Record> {
    let files = Files::in_data_directories(nodes, view);
    let copies = view.chain.chain().flat_map(|segment| files.of(segment));
    by_offset(copies.flat_map(|copy| copy.batches).flat_map(|batch| batch.records))
}

fn by_offset(records: impl Iterator<Item = Record>) -> BTreeMap<Offset, Record> {
    records.map(|record| (record.offset, record)).collect()
}

/// If no node serves, nothing excuses that.
async fn is_excused(minority: &Minority<'_>, partition: &Partition) -> bool {
    let Some(metadata) = minority.metadata().await else { return false };
    let Some(view) = partition.view_in(metadata) else { return true };
    let survivors = minority.survivors();
    let is_running = |id: NodeId| survivors.iter().any(|node| node.id == id);
    let is_up = |replica: &&ReplicaId| {
        let registered = view.metadata.node(replica.node);
        is_running(replica.node) && registered.is_some_and(|node| node.storage == replica.storage)
    };
    let available = view.metadata.nodes().iter().filter(|(id, node)| {
        let is_kept_out = node.drains
            || node.state == NodeState::Removed
            || node.has_leaders_drained()
            || Duration::from_millis(node.fences.wait_ms()) > SERVED_WITHIN / 2;
        is_running(**id) && !is_kept_out
    });
    let open = view.chain.open();
    let min_insync = partition.topic.config.get("min.insync.replicas");
    let situation = Situation {
        replicas_down: open.replicas.len() - open.replicas.iter().filter(is_up).count(),
        write_quorum: open.write_quorum.into(),
        available: available.count(),
        min_insync: min_insync.and_then(|value| value.parse().ok()).unwrap_or(1),
        has_state: has_state(&Files::in_data_directories(&survivors, &view), &view),
    };
    !situation.promises_service()
}

/// Whether the newest stored state and the batches after it are within reach.
fn has_state(files: &Files, view: &View) -> bool {
    let segments: Vec<_> = view.chain.chain().collect();
    for segment in segments.into_iter().rev() {
        let Segment::Sealed(key, sealed) = segment else { continue };
        let copies = files.of(segment);
        if sealed.folder > 0 || copies.iter().any(|copy| copy.state.is_some()) {
            return true;
        }
        if sealed.end > key.base && !copies.iter().any(|copy| copy.end() == Some(sealed.end)) {
            return false;
        }
    }
    true
}

impl Situation {
    /// The open segment can be sealed if a replica of every write quorum runs.
    const fn promises_service(self) -> bool {
        self.replicas_down < self.write_quorum
            && self.available >= self.min_insync
            && self.has_state
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_is_promised_while_a_replica_of_every_write_quorum_runs() {
        let usual = Situation {
            replicas_down: 1,
            write_quorum: 2,
            available: 2,
            min_insync: 2,
            has_state: true,
        };
        for (situation, is_promised) in [
            (usual, true),
            (Situation { replicas_down: 2, ..usual }, false),
            (Situation { write_quorum: 1, ..usual }, false),
            (Situation { available: 1, ..usual }, false),
            (Situation { has_state: false, ..usual }, false),
        ] {
            assert_eq!(situation.promises_service(), is_promised, "{situation:?}");
        }
    }
}
