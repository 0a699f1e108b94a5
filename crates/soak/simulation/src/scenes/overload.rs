//! The scene `overload`: slow machines give a slow cluster, which recovers by itself.

use std::{rc::Rc, time::Duration};

use tokio::time::{Instant, sleep};
use walrus_machines::{CPU_PERIOD, DriveFaults, Link};

use super::{
    careless,
    site::{Site, is_ready, own_plan},
    witness::{in_time, producer_at, session_at},
};
use crate::{
    clients::{Guarantee, bounds},
    layers::Layer,
    node::Node,
    operator::act::Act,
    outcome::{Failure, Rule},
    run::Run,
    scenario::{
        scenes::{Habit, Script, Strain},
        workloads::Isolation,
    },
};

/// The time in which the nodes have to adapt to a strain, or to get over a fault under it.
const ADAPTS_WITHIN: Duration = Duration::from_secs(40);
/// Then they have to serve without a break for this long.
const STEADY: Duration = Duration::from_secs(10);
const LOOK_EVERY: Duration = Duration::from_millis(250);
/// The load after a fault may be this many times the load before it.
const LOAD_FACTOR_MAX: u64 = 2;

pub(super) async fn play(
    run: &Rc<Run>,
    act: &Act<'_>,
    script: &Script,
    strain: Strain,
) -> Result<(), Failure> {
    let mut plan = own_plan(run, script);
    // A lease that is set does not stretch.
    plan.settings.remove("failover.lease-ms");
    if matches!(strain, Strain::CarelessClient { .. }) {
        plan.settings.insert("memory.limit-bytes".to_owned(), careless::BUDGET_BYTES.to_string());
        // One node gets all groups, and so runs out of memory soon.
        plan.settings.insert("groups.offsets-partitions".to_owned(), "1".to_owned());
    }
    let site = Site::own(run, plan, script).await?;
    site.calm().await?;
    act.took_effect(&[]);
    match strain {
        Strain::Delays { round_trip_ms, flush_ms } => {
            delays(&site, round_trip_ms, flush_ms).await?;
        }
        Strain::CpuLimit { headroom, pause_ms } => cpu_limit(&site, headroom, pause_ms).await?,
        Strain::CarelessClient { habit, headroom } => {
            let steady = careless::Steady::start(&site, habit).await?;
            let nodes = site.cluster.nodes();
            if let Some(headroom) = headroom {
                limit(&nodes, Some(headroom * busiest(&nodes).await.max(1)));
            }
            careless::play(&site, steady, habit).await?;
            limit(&nodes, None);
            if habit == Habit::InventGroups {
                // Health warns until an operator deletes the groups.
                site.retire();
                return Ok(());
            }
        }
    }
    site.close().await
}

async fn delays(site: &Site, round_trip_ms: u64, flush_ms: u64) -> Result<(), Failure> {
    let mut nodes = site.cluster.nodes();
    let mut layers = Vec::new();
    for node in &nodes {
        // The delay is added to the write and to the flush.
        let delay = Duration::from_millis(flush_ms / 2);
        let faults = DriveFaults { delay, ..DriveFaults::default() };
        layers.push(Layer::Drive { machine: node.machine.clone(), faults });
        for other in nodes.iter().filter(|other| other.id != node.id) {
            let link = Link::Slow(Duration::from_millis(round_trip_ms / 2));
            let from = node.machine.address();
            layers.push(Layer::Link { from, to: other.machine.address(), link });
        }
    }
    let _slow = site.run.layers.lay(layers);
    serves_steadily(site, &nodes, "with these delays").await?;

    // After a reset, each leader has to ask its followers where their logs end.
    for node in &nodes {
        for other in nodes.iter().filter(|other| other.id > node.id) {
            site.run.world.reset_connections(node.machine.address(), other.machine.address());
        }
    }
    serves_steadily(site, &nodes, "after a reset of the connections").await?;

    let Some(controller) = controller_among(&nodes).await else {
        return Err(Rule::SlowIsNotDead.broken("the controller is lost again"));
    };
    let _down = nodes.remove(controller).kill();
    serves_steadily(site, &nodes, "after the death of the controller").await
}

async fn cpu_limit(site: &Site, headroom: u64, pause_ms: u64) -> Result<(), Failure> {
    // One question of a lag exporter loads a partition.
    let mut exporter = session_at(site);
    for partition in 0..site.topic.partitions {
        let asking = bounds(&mut exporter, &site.topic.name, partition, Isolation::Uncommitted);
        // A partition that has just moved stays unloaded, which only makes the scene easier.
        drop(in_time(site, "a question for the end", asking).await?);
    }
    sleep(STEADY).await;
    let nodes = site.cluster.nodes();
    let before = busiest(&nodes).await;
    limit(&nodes, Some(headroom * before.max(1)));
    let paused: Vec<_> = nodes.iter().map(Node::pause).collect();
    sleep(Duration::from_millis(pause_ms)).await;
    drop(paused);

    serves_steadily(site, &nodes, "after the pause").await?;
    let until = Instant::now() + ADAPTS_WITHIN;
    loop {
        let after = busiest(&nodes).await;
        if after <= LOAD_FACTOR_MAX * before {
            break;
        }
        if Instant::now() >= until {
            let what = format!("a node does work {after} in each period, and {before} before");
            return Err(Rule::LoadReturns.broken(what));
        }
    }
    site.run.count("loads that returned after a pause", 1);
    limit(&nodes, None);
    Ok(())
}

fn limit(nodes: &[Rc<Node>], work_each_period: Option<u64>) {
    for process in nodes.iter().filter_map(|node| node.process()) {
        process.limit_work(work_each_period);
    }
}

/// The greatest work that a node does in a period, on average.
async fn busiest(nodes: &[Rc<Node>]) -> u64 {
    const PERIODS: u32 = 50;
    let processes: Vec<_> = nodes.iter().filter_map(|node| node.process()).collect();
    let before: Vec<u64> = processes.iter().map(walrus_machines::Process::work).collect();
    sleep(CPU_PERIOD * PERIODS).await;
    let done = processes.iter().zip(before).map(|(process, before)| process.work() - before);
    done.max().unwrap_or(0) / u64::from(PERIODS)
}

async fn controller_among(nodes: &[Rc<Node>]) -> Option<usize> {
    for (position, node) in nodes.iter().enumerate() {
        let look =
            node.inspect(|operator| async move { operator.broker.controller.is_controller() });
        if look.await == Some(true) {
            return Some(position);
        }
    }
    None
}

/// Waits until one of the nodes is the controller and all serve, and then has a new client write.
async fn serves_steadily(site: &Site, nodes: &[Rc<Node>], when: &str) -> Result<(), Failure> {
    let until = Instant::now() + ADAPTS_WITHIN;
    let mut good_since = Instant::now();
    while good_since.elapsed() < STEADY {
        let mut trouble = controller_among(nodes).await.is_none().then_some("no controller exists");
        for node in nodes {
            if !is_ready(node).await {
                trouble = trouble.or(Some("a node rejects new clients"));
            }
        }
        if let Some(trouble) = trouble {
            good_since = Instant::now();
            if good_since >= until {
                let what = format!("{trouble} {when}, for more than {ADAPTS_WITHIN:?}");
                return Err(Rule::SlowIsNotDead.broken(what));
            }
        }
        sleep(LOOK_EVERY).await;
    }
    let mut producer = producer_at(site, Guarantee::Plain).await?;
    in_time(site, "the write of a new client", producer.send(0, None, Some(b"slow"))).await??;
    site.run.count("writes to a slow cluster", 1);
    Ok(())
}
