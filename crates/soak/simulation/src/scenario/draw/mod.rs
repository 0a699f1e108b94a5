//! Draws a scenario from a seed.
//!
//! Each seed uses only some kinds of faults and features. If every run had all of them, each would
//! be too rare to meet itself again, and some would hide others.

mod application;
mod damage;
mod dice;
mod faults;
mod links;
mod operations;
mod scenes;
mod stories;
mod workloads;

use std::collections::BTreeMap;

use walrus_types::chance::Chance;

use self::dice::pick;
use super::{
    Action, ClusterPlan, Event, Scenario, Topic,
    faults::Fault,
    operations::{Operation, Target},
    scenes::Scene,
    triggers::{Moment, Trigger},
};

/// Each node has these. They shorten waits of minutes to what a run can see.
const SETTINGS: [(&str, &str); 10] = [
    ("storage.wal-ring-bytes", "64MiB"),
    ("storage.hot-tail-bytes", "16MiB"),
    ("segments.check-ms", "500"),
    ("topics.auto-create", "false"),
    ("groups.initial-delay-ms", "0"),
    ("groups.consumer-session-ms", "10000"),
    ("groups.consumer-heartbeat-ms", "1000"),
    ("groups.dead-letter-auto-create", "true"),
    ("bucket.cache-bytes", "128MiB"),
    ("bucket.sample-ms", "10000"),
];

/// The seed picks one value of each of these settings.
const DRAWN_SETTINGS: [(&str, &[&str]); 11] = [
    ("groups.offsets-partitions", &["1", "2", "3"]),
    ("transactions.partitions", &["1", "2", "3"]),
    ("groups.spent-records-max", &["100", "100000"]),
    ("transactions.spent-records-max", &["100", "100000"]),
    ("segments.pruned-keep-ms", &["0", "5000", "86400000"]),
    ("failover.lease-ms", &["1000", "1000", "2000"]),
    ("repair.delay-ms", &["2000", "10000", "600000"]),
    ("repair.mib-per-second", &["1", "64", "64"]),
    ("storage.direct-writes", &["true", "true", "false"]),
    ("bucket.tail-ms", &["500", "2000", "10000"]),
    ("bucket.snapshot-ms", &["1000", "5000", "60000"]),
];

impl Scenario {
    pub(crate) fn of_seed(seed: u64) -> Self {
        // Neighbouring seeds of this generator would share most of their numbers with the machines.
        let random = &mut Chance::seeded(!Chance::seeded(seed).draw());
        let cluster = draw_cluster(random);
        let names = &["orders", "payments"][..=random.index(2)];
        let topics: Vec<_> = names.iter().map(|name| draw_topic(random, name, &cluster)).collect();
        let mut scenario = Self {
            seed,
            lasts_ms: 1000 * random.between(15, 45),
            cluster,
            topics,
            workloads: Vec::new(),
            events: Vec::new(),
        };
        scenario.workloads = workloads::draw(random, &scenario);
        scenario.events = draw_events(random, &scenario);
        // These are the last draws, so that the rest of a seed's scenario does not depend on them.
        let connections = random.between(1, 3).to_string();
        scenario.cluster.settings.insert("raft.replication-connections".to_owned(), connections);
        let threads = pick(random, &["1", "2"]);
        scenario.cluster.settings.insert("compaction.threads".to_owned(), threads.to_owned());
        let damage = damage::draw_events(&scenario);
        scenario.events.extend(damage);
        application::add_to(&mut scenario);
        scenario.events.sort_by_key(|event| event.at_ms);
        scenario
    }

    /// A scenario that has only the scene `damage-files`, with any kind of damage.
    pub(crate) fn of_damage_seed(seed: u64) -> Self {
        let random = &mut Chance::seeded(!Chance::seeded(seed).draw());
        let cluster =
            ClusterPlan { nodes: 1, racks: Vec::new(), bucket: false, ..draw_cluster(random) };
        let topic = Topic {
            name: "orders".to_owned(),
            partitions: 1,
            replicas: 1,
            config: BTreeMap::new(),
        };
        let scene = damage::draw_scene(seed, random);
        let event = Event { at_ms: 0, trigger: None, action: Action::Scene(scene) };
        Self {
            seed,
            lasts_ms: 1000,
            cluster,
            topics: vec![topic],
            workloads: Vec::new(),
            events: vec![event],
        }
    }
}

fn draw_cluster(random: &mut Chance) -> ClusterPlan {
    let nodes = pick(random, &[1, 3, 3, 3, 3, 3, 4, 4, 5, 6]);
    let racks: &[&str] = if nodes >= 3 && random.one_in(2) { &["a", "b", "c"] } else { &[] };
    let drawn = DRAWN_SETTINGS.map(|(key, values)| (key, pick(random, values)));
    let settings = SETTINGS.into_iter().chain(drawn);
    ClusterPlan {
        nodes,
        racks: racks.iter().copied().map(str::to_owned).collect(),
        workers: pick(random, &[1, 1, 2]),
        wal_ring_kib: pick(random, &[8 << 10, 16 << 10]),
        metadata_ring_kib: pick(random, &[None, None, Some(128), Some(256)]),
        bucket: random.one_in(3),
        settings: settings.map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
    }
}

fn draw_topic(random: &mut Chance, name: &str, cluster: &ClusterPlan) -> Topic {
    let mut config = BTreeMap::from([("retention.ms", "-1")]);
    match random.below(4) {
        0 => config.extend([("segment.bytes", "4096")]),
        1 => config.extend([("segment.ms", "2000")]),
        2 => config.extend([("segment.bytes", "32768"), ("segment.ms", "5000")]),
        _ => {}
    }
    if cluster.bucket && random.one_in(2) {
        config.extend([("remote.storage.enable", "true"), ("local.retention.ms", "1")]);
    } else if random.one_in(3) {
        config.extend([("cleanup.policy", "compact"), ("min.cleanable.dirty.ratio", "0.01")]);
        config.insert("delete.retention.ms", pick(random, &["10000", "86400000"]));
        config.entry("segment.ms").or_insert("2000");
    }
    if random.one_in(2) {
        config.insert("walrus.rollover.leader", pick(random, &["rotate", "keep"]));
    }
    let replicas = pick(random, &[2, 3, 3, 3]).min(i16::from(cluster.nodes));
    if replicas == 3 && random.one_in(3) {
        config.insert("min.insync.replicas", "2");
    }
    Topic {
        name: name.to_owned(),
        partitions: pick(random, &[1, 2, 3]),
        replicas,
        config: config.into_iter().map(|(key, value)| (key.into(), value.into())).collect(),
    }
}

fn draw_events(random: &mut Chance, scenario: &Scenario) -> Vec<Event> {
    let faults = Fault::draw_some(random, scenario).into_iter().map(Action::Fault);
    let operations = Operation::draw_some(random, scenario).into_iter().map(Action::Operation);
    let scenes = Scene::draw_some(random, scenario).into_iter().map(Action::Scene);
    let mut events: Vec<Event> = Vec::new();
    for action in faults.chain(operations).chain(scenes) {
        // Most faults of real clusters are found by a second one during the recovery from a first.
        let at_ms = if !events.is_empty() && random.one_in(2) {
            let gap_max = pick(random, &[20, 500, 3000]);
            events[random.index(events.len())].at_ms + random.below(gap_max)
        } else {
            random.below(scenario.lasts_ms)
        };
        let mut event = Event { at_ms, trigger: None, action };
        if random.one_in(2) {
            add_trigger(random, scenario, &events, &mut event);
        }
        events.push(event);
    }
    events.sort_by_key(|event| event.at_ms);
    events
}

/// Lets a fault of a process or a link wait for a moment that is likely to come.
fn add_trigger(random: &mut Chance, scenario: &Scenario, earlier: &[Event], event: &mut Event) {
    let Action::Fault(fault) = &mut event.action else { return };
    let Some(target) = fault.sudden_target() else { return };
    let is_single = !matches!(target, Target::All | Target::Majority { .. } | Target::Rack { .. });
    let mut moments = vec![Moment::Sealed, Moment::Sealed, Moment::SegmentChanged];
    // Only another fault causes the other moments, so the wait begins together with one.
    let causes: Vec<_> = earlier.iter().filter(|other| other.trigger.is_none()).collect();
    if !causes.is_empty() {
        moments.extend([Moment::Registered, Moment::Registered]);
        if scenario.cluster.nodes > 1 {
            moments.extend([Moment::Fenced, Moment::Fenced, Moment::NewController]);
        }
    }
    let on = pick(random, &moments);
    if matches!(on, Moment::Sealed | Moment::SegmentChanged) {
        // The wait must not make the run longer.
        event.at_ms = event.at_ms.min(scenario.lasts_ms.saturating_sub(Trigger::WAIT_MAX_MS));
    } else {
        event.at_ms = pick(random, &causes).at_ms;
    }
    let after_ms_max = pick(random, &[0, 3, 20]);
    let after_ms = random.below(after_ms_max + 1);
    event.trigger = Some(Trigger { on, after_ms, aims: is_single && random.one_in(2) });
}
