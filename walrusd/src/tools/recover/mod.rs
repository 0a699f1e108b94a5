//! `walrusd recover`: makes a stopped node the only voter of a cluster that has lost its majority,
//! or whose metadata is damaged or has gone back in time.
//! `walrus-metadata` decides, in `recovery.rs`. No segment changes before the next start.

mod bucket;
mod effects;
mod own;
mod plan;
mod survivor;

use std::{
    io::{self, Write as _},
    time::Duration,
};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use futures::future::join_all;
use tokio::time::timeout;
use walrus_broker::{TRANSACTIONS_TOPIC, clock::Clock};
use walrus_config::{Config, RecoverCommand};
use walrus_host::{fs, process};
use walrus_metadata::{Address, Command, Metadata, NodeState};
use walrus_storage::disk::Backend;
use walrus_types::NodeId;

use self::{effects::Disks, own::OwnMetadata, plan::RecoveryPlan, survivor::Survivor};
use super::{Out, folder::Folder};
use crate::data_dir::marks::Marks;

const CONNECT_MAX: Duration = Duration::from_secs(2);

/// Prints the plan to `out`, and carries it out when it is confirmed.
///
/// # Errors
/// The recovery is refused or not confirmed, or the directory cannot be read or written.
pub fn run(command: &RecoverCommand, config: &Config, out: &mut dyn io::Write) -> Result<()> {
    let folder = Folder::lock(config)?;
    let now = Clock::start().now();
    let metadata = OwnMetadata::read(&folder, config, now)?;
    let own = Survivor::of(&folder, &metadata, now)?;
    let me = own.replica;
    let cluster = own.cluster;
    if let Some(path) = &command.export {
        own.write(path)?;
        let next = "copy it to the survivor that recovers, and name it there with --with";
        return Ok(writeln!(
            process::stderr(),
            "{path:?} lists what {} has\n  next: {next}",
            me.node
        )?);
    }
    let all = with_others(own, command)?;
    let OwnMetadata { stored, is_damaged, .. } = metadata;
    let mut old = stored.metadata;
    // Partitions abort what was open at the cut, so no coordinator may commit it.
    if let Some(topic) = old.topic_named(TRANSACTIONS_TOPIC).map(|topic| topic.id) {
        old.apply(old.applied() + 1, &Command::DeleteTopics(vec![topic]));
    }
    let disks =
        all.iter().map(|survivor| (survivor.replica, survivor.segments.iter().copied().collect()));
    let recovery = old.recover(me, &disks.collect(), now)?;
    let cuts = Disks { me, store: &folder.store()?.store }.cuts(&old, &recovery);
    let mut plan = RecoveryPlan::of(&old, &all, &recovery, cuts);
    let runtime = walrus_host::local_runtime().build()?;
    if let Some(known) = old.bucket() {
        let restorable = if command.skip_bucket {
            Err(anyhow!("--skip-bucket is given"))
        } else {
            runtime.block_on(bucket::restorable(config, &known.url, cluster))
        };
        plan.compare(&known.url, restorable);
    }
    Out { output: command.output, out }.show(&plan)?;
    ensure!(
        !plan.removed.is_empty() || all.iter().any(|survivor| !survivor.problems.is_empty()),
        "no node of the cluster is lost, or it is recovered already\n  next: start the nodes"
    );
    runtime.block_on(check_stopped(&old, me.node))?;
    if command.dry_run {
        return Ok(());
    }
    confirm(me.node, command.confirm)?;
    folder.lock_alone()?;
    let disk = fs::disk(Backend::Blocking);
    let dir = folder.dir.join("raft_meta");
    let identity = walrus_raft::Identity { storage: me.storage, cluster };
    if is_damaged {
        disk.create_dir_all(&dir)?;
        if let Some(aside) = walrus_raft::set_aside(&disk, &dir)? {
            writeln!(process::stderr(), "the damaged metadata is kept in {}", aside.display())?;
        }
    }
    runtime.block_on(walrus_raft::recover(
        disk,
        &dir,
        identity,
        &recovery.metadata,
        stored.term,
    ))?;
    // This comes last: until then the node stays unproven, and the command can be repeated.
    let last = old.node(me.node).map(|node| node.broker_epoch).unwrap_or_default();
    Marks::start_over(&folder.dir, me, cluster, last)
        .context("cannot write the marks of the node")?;
    let next =
        "start it, then any other survivors as they are, then new nodes empty and with --join";
    Ok(writeln!(process::stderr(), "{} is recovered\n  next: {next}", me.node)?)
}

/// This survivor, then those of `--with`.
fn with_others(own: Survivor, command: &RecoverCommand) -> Result<Vec<Survivor>> {
    let mut all = vec![own];
    for path in &command.with {
        let other = Survivor::read(path)?;
        let ours = all[0].cluster;
        ensure!(other.cluster == ours, "{path:?} is of cluster {}, not of {ours}", other.cluster);
        if all.iter().all(|known| known.replica != other.replica) {
            all.push(other);
        }
    }
    let newer = all.iter().filter(|survivor| survivor.last_entry > all[0].last_entry);
    if let Some(newest) =
        newer.max_by_key(|survivor| survivor.last_entry).map(|survivor| survivor.replica.node)
    {
        bail!("{newest} has the newest metadata\n  next: run --export here, and recover {newest}");
    }
    Ok(all)
}

/// A node that runs may have a quorum, or records that the plan gives up.
async fn check_stopped(metadata: &Metadata, me: NodeId) -> Result<()> {
    let nodes = metadata.nodes().iter();
    let others = nodes.filter(|(id, node)| **id != me && node.state != NodeState::Removed);
    let running = others.map(async |(id, node)| {
        let Address { host, port } = &node.addresses.peer;
        let connected = timeout(CONNECT_MAX, walrus_tls::dial((host.as_str(), *port))).await;
        matches!(connected, Ok(Ok(_))).then(|| format!("{id} at {host}:{port}"))
    });
    let running: Vec<String> = join_all(running).await.into_iter().flatten().collect();
    ensure!(
        running.is_empty(),
        "other nodes still run: {}\n  next: if walrusctl cluster health says that the quorum is \
         lost, stop them, and keep their records with --export and --with",
        running.join(", ")
    );
    Ok(())
}

fn confirm(me: NodeId, mut given: Option<NodeId>) -> Result<()> {
    if given.is_none() && process::is_terminal(&io::stdin()) {
        write!(process::stderr(), "This cannot be undone. Type {} to recover {me}: ", me.0)?;
        given = io::stdin().lines().next().transpose()?.and_then(|line| line.trim().parse().ok());
    }
    let next = format!("to recover {me}, repeat the command with --confirm={}", me.0);
    ensure!(given == Some(me), "not confirmed, so nothing was changed\n  next: {next}");
    Ok(())
}
