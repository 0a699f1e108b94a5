//! Loses all nodes, and restores the cluster from its bucket on empty ones with the same client
//! ports, or from one survivor. The plan goes into the history, so the checker compares the log
//! with it.

use std::{fs, io, ops::Range, path::Path, sync::Arc, time::Duration};

use futures::future::join_all;
use tokio::{
    sync::MutexGuard,
    task::spawn_blocking,
    time::{Instant, sleep},
};
use walrus_admin_api::{
    bucket::{BucketStatus, BucketTask, RestorePlan, STATUS_AGE_MAX, TaskRequest},
    cluster::ClusterStatus,
};
use walrus_admin_client::Client;
use walrus_checker::entry::Entry;
use walrus_playbook::spec::RestoreCase;
use walrus_types::TimestampMs;

use super::{
    recover::{cannot, recover},
    retry::in_time,
    underway::Act,
    witnessed,
};
use crate::{
    admin,
    cluster::Member,
    error::Error,
    local::{Addresses, Node, NodeEnvironment, Setup, bucket_folder, files},
    log::now_ms,
    node_process::NodeProcess,
    plans, setup,
};

/// An old cluster reads the claims of the bucket once a minute at least.
const NOTICES_MAX: Duration = Duration::from_secs(180);
/// The survivor must have what was acknowledged this long before it was killed.
const LAG_MS_MAX: u64 = 5_000;
const POLL_EVERY: Duration = Duration::from_millis(250);

pub(super) async fn carry_out(act: &mut Act<'_>, case: RestoreCase) -> Result<(), Error> {
    let run = act.run;
    let members = act.run.cluster.members();
    let not_local = || Error::failed("cannot restore the cluster", "it has no local bucket");
    let client = run.cluster.admin()?;
    let place = run.cluster.place.as_ref().ok_or_else(not_local)?;
    let mut processes = act.lock_processes(&members).await?;
    let cluster = client.get::<ClusterStatus>("/v1/cluster").await?.cluster;
    let mut safe_until_ms = safe_until_ms(run.log.now(), &client.get("/v1/bucket").await?);
    let at_ms = (case == RestoreCase::EarlierTime).then(|| TimestampMs(now_ms()));
    if at_ms.is_some() {
        act.hold().await;
    }
    let mut nodes = local_nodes(&mut processes).ok_or_else(not_local)?;
    let mut place = place.lock().await;
    let old = replace(&mut place, &mut nodes, act.id, case == RestoreCase::OldCluster)?;
    let lost_at_ms = run.log.now();
    let verify = case == RestoreCase::DamagedSegment;
    if verify {
        damage(&bucket_folder(&place.folder).join(&cluster).join("seg"))?;
        safe_until_ms = 0;
    }
    let ready = join_all(nodes.iter_mut().map(|node| node.ready())).await;
    ready.into_iter().collect::<Result<(), _>>()?;
    setup::joined(client, nodes.len()).await?;

    let url = place.bucket.clone().ok_or_else(not_local)?;
    let request = |only_plan| TaskRequest::Restore {
        url: url.clone(),
        cluster: Some(cluster.clone()),
        at_ms,
        verify,
        take_over: true,
        hold_ms: 0,
        read_only: false,
        only_plan,
    };
    let planned = in_time(admin::bucket_task(client, &request(true))).await?;
    let plan = checked_plan(planned, case)?;
    let planned_at_ms = run.log.now();
    let mut kept = Vec::new();
    for topic in &plan.topics {
        for restored in &topic.partitions {
            let offsets = restored.start.0..restored.end.0;
            kept.push(KeptOffsets { topic: &topic.name, partition: restored.partition.0, offsets });
        }
    }
    record(&place, &kept, Times { safe_until_ms, lost_at_ms, planned_at_ms })?;
    in_time(admin::bucket_task(client, &request(false))).await?;
    run.cluster.expect_undecided_records();
    let took_ms = run.log.now() - planned_at_ms;
    let mut proof = format!("{} offsets came back in {took_ms} ms", count_offsets(&kept));
    drop((processes, place));
    if !old.is_empty() {
        proof = format!("{proof}; the old cluster says: {}", run_again(act, old).await?);
    }
    act.took_effect(proof);
    Ok(())
}

/// Loses all nodes but the chosen one, and recovers the cluster from it.
pub(super) async fn from_survivor(act: &mut Act<'_>, chosen: &[Arc<Member>]) -> Result<(), Error> {
    let run = act.run;
    let members = act.run.cluster.members();
    let [chosen] = chosen else { return Err(cannot("name one node that survives")) };
    let place = run.cluster.place.as_ref().ok_or_else(|| cannot("it is not local"))?;
    let mut processes = act.lock_processes(&members).await?;
    let mut others = local_nodes(&mut processes).ok_or_else(|| cannot("it is not local"))?;
    let at = others.iter().position(|node| node.setup.id == chosen.id);
    let survivor = others.remove(at.ok_or_else(|| cannot("the node was removed"))?);
    let safe_until_ms = run.log.now().saturating_sub(LAG_MS_MAX);
    // Dropping a node kills it.
    *survivor = Node::new(survivor.setup.clone());
    if act.until.is_some() {
        act.hold().await;
    }
    for node in &mut others {
        **node = Node::new(node.setup.clone());
        fs::remove_dir_all(&node.setup.data_dir).map_err(cannot)?;
    }
    let lost_at_ms = run.log.now();
    let its_setup = survivor.setup.clone();
    let recovery = async { spawn_blocking(move || recover(&its_setup)).await.map_err(cannot)? };
    let plan = match &run.cluster.net {
        // The recovery refuses to run while the port of another node is open.
        Some(net) => net.closed(recovery).await??,
        None => recovery.await?,
    };
    let mut kept = Vec::new();
    for (topic, partitions) in &plan.topics {
        for (partition, bounds) in (0..).zip(partitions) {
            kept.push(KeptOffsets { topic, partition, offsets: bounds.start..bounds.end });
        }
    }
    let times = Times { safe_until_ms, lost_at_ms, planned_at_ms: run.log.now() };
    record(&*place.lock().await, &kept, times)?;
    // The survivor keeps there what the plan has left out.
    run.cluster.ignore_quarantine_of(chosen.id);
    run.cluster.expect_undecided_records();
    for node in [survivor].into_iter().chain(others) {
        node.spawn()?;
        node.ready().await?;
    }
    setup::joined(run.cluster.admin()?, members.len()).await?;
    drop(processes);
    act.took_effect(format!("{} had {} offsets", chosen.id, count_offsets(&kept)));
    Ok(())
}

/// The plan of a restore, after a check that it shows what this case is about.
fn checked_plan(task: BucketTask, case: RestoreCase) -> Result<RestorePlan, Error> {
    let notes = task.notes.join(" ");
    if case == RestoreCase::DamagedSegment && !notes.contains("damaged") {
        return Err(Error::failed("the plan has not found the damage", notes));
    }
    task.plan.ok_or_else(|| Error::failed("the restore has no plan", notes))
}

/// The nodes of these processes; `None` if the runner has not started one of them.
fn local_nodes<'a>(processes: &'a mut [MutexGuard<'_, NodeProcess>]) -> Option<Vec<&'a mut Node>> {
    let mut nodes: Vec<&mut Node> = Vec::new();
    for process in processes {
        let NodeProcess::Local(node) = &mut **process else { return None };
        nodes.push(node);
    }
    Some(nodes)
}

/// The time of the run up to which the cluster says that its bucket has everything.
fn safe_until_ms(now_ms: u64, status: &BucketStatus) -> u64 {
    let exposed = status.exposed.iter().map(|exposed| exposed.age_ms).max().unwrap_or(0);
    let is_known = status.nodes.iter().all(|node| node.view.is_some());
    let age_ms = u64::try_from(STATUS_AGE_MAX.as_millis()).unwrap_or(u64::MAX);
    if is_known { now_ms.saturating_sub(exposed).saturating_sub(age_ms) } else { 0 }
}

/// Kills the nodes, and starts empty ones. If the old ones `stay`, returns how to start them: they
/// keep their peer ports, and the new ones get their other ports.
fn replace(
    place: &mut NodeEnvironment,
    nodes: &mut [&mut Node],
    action: u32,
    stay: bool,
) -> Result<Vec<Setup>, Error> {
    let cannot = |why: &str| Error::failed("cannot replace the nodes", why);
    if (1..).zip(&*nodes).any(|(id, node)| node.setup.id.0 != id) {
        return Err(cannot("a node was removed before; restore first"));
    }
    if stay && place.net.is_some() {
        return Err(cannot("`old-cluster` does not work in a playbook with network faults"));
    }
    let mut old = Vec::new();
    let mut new = Vec::new();
    for node in nodes.iter_mut() {
        let setup = node.setup.clone();
        // Dropping a node kills it.
        **node = Node::new(setup.clone());
        new.push(setup);
    }
    for setup in &mut new {
        let failed =
            |why| Error::failed(format_args!("cannot remove the data of {}", setup.id), why);
        if !stay {
            fs::remove_dir_all(&setup.data_dir).map_err(failed)?;
            continue;
        }
        let name = format!("{}-before-{action}", setup.id);
        let free = place.ports.node()?;
        let data_dir = place.data().join(&name);
        let log = setup.log.with_file_name(name + ".log");
        fs::rename(&setup.data_dir, &data_dir).map_err(failed)?;
        let addresses = Addresses { peer: setup.addresses.peer, ..free };
        old.push(Setup { addresses, data_dir, log, pids: Default::default(), ..setup.clone() });
        setup.addresses.peer = free.peer;
    }
    let peers: Vec<_> = new.iter().map(|setup| place.advertised(setup.addresses)).collect();
    for (node, Setup { id, addresses, program, .. }) in nodes.iter_mut().zip(new) {
        let setup = place.setup(id, addresses, ["--peers".to_owned(), peers.join(",")]);
        node.setup = Setup { program, ..setup };
        node.setup.flags.push("--await-restore".to_owned());
        node.spawn()?;
    }
    Ok(old)
}

/// Flips a bit in the largest object of a segment.
fn damage(segments: &Path) -> Result<(), Error> {
    let flip = || -> io::Result<()> {
        let mut largest = None;
        for path in files::below(segments)? {
            // A path with `#` is that of an incomplete upload.
            if !path.to_string_lossy().contains('#') {
                largest = largest.max(Some((fs::metadata(&path)?.len(), path)));
            }
        }
        let (_, path) = largest.ok_or(io::ErrorKind::NotFound)?;
        files::flip_bit(&path)
    };
    flip().map_err(|why| {
        Error::failed("cannot damage a segment in the bucket", why)
            .next("let the cluster seal one before: write more, or lower segments.bytes-max")
    })
}

/// The moments of a loss, in milliseconds of the run.
#[derive(Clone, Copy)]
struct Times {
    /// What was acknowledged until then has to survive.
    safe_until_ms: u64,
    lost_at_ms: u64,
    planned_at_ms: u64,
}

/// The offsets of a partition that a plan keeps.
struct KeptOffsets<'a> {
    topic: &'a str,
    partition: i32,
    offsets: Range<i64>,
}

fn count_offsets(kept: &[KeptOffsets<'_>]) -> i64 {
    kept.iter().map(|kept| kept.offsets.end - kept.offsets.start).sum()
}

/// Adds to the history which offsets a plan keeps of each topic and partition.
fn record(place: &NodeEnvironment, kept: &[KeptOffsets<'_>], times: Times) -> Result<(), Error> {
    let mut entries = Vec::new();
    for &KeptOffsets { topic, partition, ref offsets } in kept {
        // An old snapshot may bring back the topic of a witness, whose history is complete.
        if topic.starts_with(witnessed::TOPIC_PREFIX) {
            continue;
        }
        entries.push(Entry::Restored {
            t: times.planned_at_ms * 1_000,
            topic: topic.to_owned(),
            p: partition,
            start: offsets.start,
            end: offsets.end,
            safe_until: times.safe_until_ms * 1_000,
            lost_at: Some(times.lost_at_ms * 1_000),
        });
    }
    plans::record(&place.folder, &entries)
}

/// Runs the old nodes until the fault ends and they have noticed the restore. Returns their finding.
async fn run_again(act: &Act<'_>, old: Vec<Setup>) -> Result<String, Error> {
    let mut nodes: Vec<Node> = old.into_iter().map(Node::new).collect();
    nodes.iter_mut().try_for_each(Node::spawn)?;
    let client = Client::new(nodes.iter().map(Node::admin).collect(), Duration::from_secs(5));
    let began = Instant::now();
    while began.elapsed() < NOTICES_MAX && !act.run.is_stopped() {
        // The old nodes may still be starting, so an error only means that they have not noticed.
        let status = client.get::<BucketStatus>("/v1/bucket").await.unwrap_or_default();
        let mut problems = status.nodes.into_iter().filter_map(|node| node.view?.problem);
        if let Some(problem) = problems.find(|problem| problem.contains("taken it over")) {
            act.hold().await;
            return Ok(problem);
        }
        sleep(POLL_EVERY).await;
    }
    Err(Error::failed("the old cluster has not noticed the restore", nodes[0].last_log_lines()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restore_needs_a_plan_that_has_found_the_damage() {
        for (case, has_plan, note, expected) in [
            (RestoreCase::Latest, true, "", None),
            (RestoreCase::Latest, false, "", Some("the restore has no plan")),
            (RestoreCase::DamagedSegment, true, "A segment is damaged.", None),
            (RestoreCase::DamagedSegment, true, "", Some("the plan has not found the damage")),
        ] {
            let task = BucketTask {
                plan: has_plan.then(RestorePlan::default),
                notes: vec![note.to_owned()],
                ..BucketTask::default()
            };
            let what = checked_plan(task, case).err().map(|error| error.what);
            assert_eq!(what.as_deref(), expected, "{case:?}");
        }
    }
}
