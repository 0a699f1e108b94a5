//! Actions by the admin API and by Kafka requests: adding and removing nodes, moving leaders,
//! sealing segments, retention.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use walrus_admin_api::{
    cluster::ClusterStatus,
    definition::SettingList,
    features::{ClusterFeatures, FinishRequest},
    plan::{Wanted, Which},
    raft::RaftStatus,
};
use walrus_kafka_client::{At, ConfigChange, Topic};
use walrus_playbook::timeline::choose;
use walrus_types::NodeId;

use super::underway::Act;
use crate::{
    admin::{carry_out, repeated, set, unpin},
    cluster::{Cluster, Member},
    error::{Error, Kind},
    local::Node,
    node_process::NodeProcess,
    setup,
    undo::Undo,
};

const REASON: &str = "a playbook";
const POLL_EVERY: Duration = Duration::from_millis(250);
/// How long to wait for an effect that the cluster causes by itself, like a leader change.
const EFFECT_MAX: Duration = Duration::from_secs(60);

/// A new node joins, and stays.
pub(super) async fn join(act: &Act<'_>) -> Result<NodeId, Error> {
    let cluster = &act.run.cluster;
    let place = cluster.place.as_ref().ok_or_else(|| {
        Error::new(Kind::Refused, "cannot add a node", "the runner did not start this cluster")
    })?;
    let mut place = place.lock().await;
    let status: ClusterStatus = cluster.admin()?.get("/v1/cluster").await?;
    let serving = status.members().find(|node| node.state.serves());
    let peer = serving.map(|node| node.addresses.peer.clone());
    let peer = peer
        .ok_or_else(|| Error::failed("cannot add a node", "no node of the cluster is running"))?;
    let (id, addresses) = place.one_more()?;
    let others = ["--join".to_owned(), peer];
    let mut node = Node::new(place.setup(id, addresses, others));
    node.spawn()?;
    node.ready().await?;
    cluster.add(setup::member(node, &place));
    act.took_effect(format!("{id} has joined the cluster"));
    Ok(id)
}

/// Drains nodes, and activates them at the end.
pub(super) async fn drain(act: &mut Act<'_>, members: &[Arc<Member>]) -> Result<(), Error> {
    let admin = act.run.cluster.admin()?;
    let endpoints: Vec<String> = admin.endpoints().iter().map(ToString::to_string).collect();
    let mut undos = Vec::new();
    let mut done = Ok(());
    for member in members {
        let node = member.id;
        let endpoints = endpoints.clone();
        undos.push((node, remember(act, Undo::Undrain { endpoints, node })?));
        let drained = act.unless_stopped(carry_out(admin, Wanted::Drain { node }, REASON)).await;
        match drained {
            Some(Ok(Some(operation))) => {
                act.took_effect(format!("{node} is drained: {}", operation.now));
            }
            Some(Ok(None)) => act.took_effect(format!("{node} was already drained")),
            Some(Err(why)) => done = Err(why),
            None => break,
        }
    }
    if done.is_ok() {
        act.hold().await;
    }
    for (node, undo) in undos {
        carry_out(admin, Wanted::Undrain { node }, REASON).await?;
        if let Some(undo) = undo {
            act.run.undos.done(undo);
        }
    }
    done
}

/// Drains and removes nodes. Local nodes are also stopped, and their data is deleted.
pub(super) async fn remove(act: &mut Act<'_>, members: &[Arc<Member>]) -> Result<(), Error> {
    for member in members {
        let mut processes = act.lock_processes(std::slice::from_ref(member)).await?;
        let id = member.id;
        let removed = carry_out(act.run.cluster.admin()?, Wanted::Remove { node: id }, REASON);
        let Some(removed) = act.unless_stopped(removed).await else { return Ok(()) };
        removed?;
        act.run.cluster.remove(id);
        if let NodeProcess::Local(node) = &mut *processes[0] {
            if node.has_ended().is_none() && node.pid().is_some() {
                node.signal(rustix::process::Signal::TERM)?;
                node.ended().await?;
            }
            drop(std::fs::remove_dir_all(&node.setup.data_dir));
        }
        act.took_effect(format!("{id} is no longer in the cluster"));
    }
    Ok(())
}

/// Adds a new node for each, then removes them.
pub(super) async fn replace(act: &mut Act<'_>, members: &[Arc<Member>]) -> Result<(), Error> {
    for _ in members {
        join(act).await?;
    }
    remove(act, members).await
}

/// Seals all open segments and opens new ones.
pub(super) async fn rollover(act: &mut Act<'_>, per_second: u32) -> Result<(), Error> {
    let admin = act.run.cluster.admin()?;
    let per_minute = per_second.saturating_mul(60);
    let wanted = Wanted::Rollover { which: Which::All, per_minute };
    let until = act.until;
    let mut rolled = 0;
    // Repeated if the action has a duration.
    loop {
        let Some(operation) = act.unless_stopped(carry_out(admin, wanted.clone(), REASON)).await
        else {
            break;
        };
        rolled += operation?.map_or(0, |operation| operation.done);
        if until.is_none_or(|until| Instant::now() >= until) {
            break;
        }
        sleep(POLL_EVERY).await;
    }
    if rolled > 0 {
        act.took_effect(format!("{rolled} segments were sealed and replaced"));
    }
    Ok(())
}

/// Raises the feature level to the newest one.
pub(super) async fn finish_upgrade(act: &Act<'_>) -> Result<(), Error> {
    let admin = act.run.cluster.admin()?;
    let request = FinishRequest::default();
    let finish = async || admin.send("/v1/cluster/upgrade/finish", &request).await;
    let ClusterFeatures { finalized, newest, .. } = repeated(finish).await?;
    if finalized == newest {
        act.took_effect(format!("the cluster uses feature level {finalized}"));
    }
    Ok(())
}

/// Makes another voter the controller.
pub(super) async fn transfer_controller(act: &mut Act<'_>) -> Result<(), Error> {
    let cluster = &act.run.cluster;
    let status: RaftStatus = cluster.admin()?.get("/v1/raft").await?;
    let voters =
        status.members.iter().filter(|member| member.votes && Some(member.node) != status.leader);
    let voters: Vec<NodeId> = voters.map(|voter| voter.node).collect();
    let to = choose(&voters, 1, act.seed).into_iter().next();
    let to = to.ok_or_else(|| {
        Error::failed("cannot move the controller", "the metadata quorum has no other voter")
    })?;
    carry_out(cluster.admin()?, Wanted::TransferRaft { to }, REASON).await?;
    act.took_effect(format!("{} is the controller", cluster.controller().await?));
    Ok(())
}

/// Moves the leader of each partition to another replica.
pub(super) async fn move_leaders(act: &mut Act<'_>, topic: &str) -> Result<(), Error> {
    let kafka = &act.run.cluster.kafka;
    let before = leaders(&kafka.topic(topic).await?);
    let mut replicas = BTreeMap::new();
    let described = kafka.topic(topic).await?;
    // A longer list has further replicas, which must not raise the replication factor.
    let factor = described.replication_factor().unwrap_or(0);
    for partition in described.partitions {
        let mut nodes = partition.replicas;
        nodes.truncate(factor);
        // The next in-sync replica comes first and becomes the preferred leader.
        let next = nodes
            .iter()
            .position(|id| Some(*id) != partition.leader && partition.in_sync.contains(id));
        if let Some(next) = next {
            nodes.rotate_left(next);
            replicas.insert(partition.index, nodes);
        }
    }
    if replicas.is_empty() {
        let why = "no partition has another in-sync replica";
        return Err(Error::failed(format_args!("cannot move the leaders of {topic}"), why));
    }
    kafka.reassign(topic, &replicas).await?;
    let partitions: Vec<i32> = replicas.keys().copied().collect();
    kafka.elect_leaders(topic, &partitions).await?;
    let began = Instant::now();
    while began.elapsed() < EFFECT_MAX {
        let now = leaders(&kafka.topic(topic).await?);
        let moved = now.iter().filter(|(index, leader)| before.get(index) != Some(*leader)).count();
        if moved == replicas.len() {
            let mut effect = format!("{moved} partitions of {topic} have a new leader");
            // Later steps may expect the balance. Older clusters have no pins, and reject the request.
            if let Ok(admin) = act.run.cluster.admin()
                && let Err(why) = unpin(admin, topic).await
            {
                effect += &format!("; no pin was released: {why}");
            }
            act.took_effect(effect);
            return Ok(());
        }
        sleep(POLL_EVERY).await;
    }
    Err(Error::failed(format_args!("the leaders of {topic} did not move"), "the reason is unknown"))
}

fn leaders(topic: &Topic) -> BTreeMap<i32, Option<i32>> {
    topic.partitions.iter().map(|partition| (partition.index, partition.leader)).collect()
}

/// Lowers the retention of a topic until the action ends.
pub(super) async fn retention(act: &mut Act<'_>, topic: &str, bytes: u64) -> Result<(), Error> {
    const NAME: &str = "retention.bytes";
    let cluster = &act.run.cluster;
    let configs = cluster.kafka.topic_configs(topic).await?;
    let was = configs.into_iter().find(|config| config.name == NAME && config.is_set);
    let was = was.and_then(|config| config.value);
    let change = |value| ConfigChange { name: NAME.to_owned(), value };
    let undo = remember(
        act,
        Undo::Config {
            bootstrap: cluster.bootstrap.clone(),
            topic: topic.to_owned(),
            name: NAME.to_owned(),
            value: was.clone(),
        },
    )?;
    let before = starts(cluster, topic).await?;
    cluster.kafka.alter_topic(topic, &[change(Some(bytes.to_string()))], false).await?;
    let effect = async {
        loop {
            // Errors are ignored: nodes may be down.
            let now = starts(cluster, topic).await.unwrap_or_default();
            let deleted: i64 =
                now.iter().map(|(at, now)| now - before.get(at).unwrap_or(now)).sum();
            if deleted > 0 {
                return format!("{deleted} records of {topic} were deleted by retention");
            }
            sleep(POLL_EVERY).await;
        }
    };
    act.hold_and_watch(effect).await;
    cluster.kafka.alter_topic(topic, &[change(was)], false).await?;
    if let Some(undo) = undo {
        act.run.undos.done(undo);
    }
    Ok(())
}

/// Sets a setting of the cluster for the time of the action.
pub(super) async fn configure(act: &mut Act<'_>, key: &str, value: &str) -> Result<(), Error> {
    let admin = act.run.cluster.admin()?;
    set(admin, key, Some(value)).await?;
    let effect = async {
        loop {
            let all = admin.get::<SettingList>("/v1/settings").await.map(|list| list.items);
            let mut values = all
                .iter()
                .flatten()
                .filter(|setting| setting.key == key || setting.kafka_name.as_deref() == Some(key));
            if let (Some(only), None) = (values.next(), values.next())
                && only.source == "cluster"
            {
                return format!("{key} is {} on all nodes that run", only.value);
            }
            sleep(POLL_EVERY).await;
        }
    };
    act.hold_and_watch(effect).await;
    set(admin, key, None).await
}

/// Saves how to undo an action. Local nodes do not need this: they end with the run.
fn remember(act: &Act<'_>, undo: Undo) -> Result<Option<u32>, Error> {
    if act.run.cluster.place.is_some() {
        return Ok(None);
    }
    act.run.undos.add(undo).map(Some)
}

async fn starts(cluster: &Cluster, topic: &str) -> Result<BTreeMap<i32, i64>, Error> {
    let partitions = cluster.kafka.topic(topic).await?.partitions;
    let partitions: Vec<i32> = partitions.iter().map(|partition| partition.index).collect();
    Ok(cluster.kafka.offsets(topic, &partitions, At::Beginning).await?)
}
