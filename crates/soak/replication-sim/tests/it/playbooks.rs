//! Simulated playbooks: the same file as for real nodes, and bugs that it must find.

use std::{collections::BTreeSet, path::Path, time::Duration};

use walrus_playbook::{parse, spec::Playbook};
use walrus_replication_sim::playbook::{Parameters, SimulationPlan, SimulationResult, play};
use walrus_testing::{planted_bugs, seeds};

/// Faults of most kinds, in three minutes.
const MIXED: &str = "
playbook: 1
about: Most faults of the simulator
cluster: {nodes: 4}
topics:
  orders: {partitions: 4, replication-factor: 3, config: {min.insync.replicas: 2}}
  clicks: {partitions: 2, replication-factor: 3}
workloads:
  orders: {produce: orders, clients: 2}
  clicks: {produce: clicks}
  readers: {consume: orders, group: readers, clients: 2, churn: 20s}
  watchers: {consume: clicks}
phases:
  faults:
    lasts: 3m
    random:
      quiet: 1s to 4s
      any-of:
        - {kill: random, for: 3s}
        - {kill: leader of orders/0, for: 3s}
        - {restart: random}
        - {pause: random, for: 6s}
        - {isolate: controller, for: 5s}
        - {isolate: leader of orders/1, for: 5s}
        - {cut: random, for: 5s}
        - {delay: random, by: 50ms, for: 5s}
        - {reset: random, every: 500ms, for: 5s}
        - {loss: random, share: 5%, for: 5s}
        - {slow-disk: random, by: 50ms, for: 5s}
        - {failing-disk: random, for: 3s}
        - {drain: random, for: 8s}
        - {rollover: 5/s}
        - {transfer-controller: }
        - {move-leaders: orders}
";

fn read(text: &str) -> Playbook {
    let given = |_: &Path| Ok(text.to_owned());
    parse::parse(Path::new("mixed.yaml"), &parse::Variables::new(), &given)
        .unwrap_or_else(|mistakes| panic!("{mistakes}"))
}

fn mixed() -> SimulationPlan {
    SimulationPlan::new(&read(MIXED), false).expect("the simulator plays all of it")
}

fn seed(seed: u64) -> Parameters {
    Parameters { seed, ..Parameters::default() }
}

fn held(result: &SimulationResult, parameters: &Parameters) {
    assert!(result.broken.is_none(), "{}\n{result}", parameters.flags());
}

#[test]
#[ignore = "takes minutes: .ci/full runs it"]
fn every_invariant_holds_under_every_playbook() {
    let plan = mixed();
    let mut kinds = BTreeSet::new();
    let mut seen = (0, 0, 0);
    for parameters in (1..=6).map(seed) {
        let result = play(&plan, &parameters, false);
        held(&result, &parameters);
        let first = |what: &str| what.split(' ').next().unwrap().to_owned();
        kinds.extend(result.happened.iter().map(|event| first(&event.what)));
        let clients = result.seen;
        seen = (seen.0 + clients.acked, seen.1 + clients.read, seen.2 + clients.commits);
    }
    println!("{kinds:?}, {seen:?}");
    assert!(kinds.len() >= 8, "{kinds:?}");
    assert!(seen.0 > 1_000 && seen.1 > 1_000 && seen.2 > 20, "{seen:?}");
}

/// A zone is lost while segments roll, after a failover has placed some of them anew.
const ZONES: &str = "
playbook: 1
about: 30 nodes lose a zone
cluster: {nodes: 30, racks: [a, b, c]}
topics:
  orders: {partitions: 12, replication-factor: 3, config: {min.insync.replicas: 2}}
workloads:
  orders: {produce: orders}
phases:
  faults:
    lasts: 22s
    steps:
      - {at: 1s, kill: leader of orders/0, for: 4s}
      - {at: 6s, rollover: 20/s, for: 4s}
      - {at: WHEN, FAULT, for: 10s}
";
/// An election, a lease, a forced seal, and the times between the batches of a producer.
const FAILOVER_MS_MAX: u64 = 4_000;

#[test]
fn the_loss_of_a_zone_stops_no_partition_for_longer_than_a_failover() {
    seeds::each(9, |number| {
        let pick = |of: [&'static str; 3], by: u64| of[usize::try_from(by % 3).unwrap()];
        let how = pick(["kill", "isolate", "pause"], number / 3);
        let zone = pick(["a", "b", "c"], number);
        let when = format!("{}ms", 8_000 + number % 1_999 * 733 % 1_999);
        let text = ZONES.replace("WHEN", &when).replace("FAULT", &format!("{how}: rack {zone}"));
        let result = play(&SimulationPlan::new(&read(&text), false).unwrap(), &seed(number), false);
        held(&result, &seed(number));
        let pause = result.longest_pause_ms;
        let forced = result.counts.forced;
        println!("{how} {zone}: longest pause {pause} ms, {forced} forced seals");
        assert!(pause <= FAILOVER_MS_MAX && forced > 0, "{pause} ms\n{result}");
    });
}

#[test]
fn a_recorded_run_replays_identically() {
    let plan = mixed();
    let parameters = Parameters { until: Some(Duration::from_secs(seeds::sample(180))), ..seed(7) };
    let once = || {
        let result = play(&plan, &parameters, false);
        held(&result, &parameters);
        (result.happened, result.counts, result.seen)
    };
    assert_eq!(once(), once());
}

#[test]
fn only_the_requested_faults_happen() {
    let only = Some(BTreeSet::from([2, 5]));
    let until = Some(Duration::from_secs(60));
    let parameters = Parameters { only, from: Duration::from_secs(5), until, ..seed(3) };
    let result = play(&mixed(), &parameters, false);
    held(&result, &parameters);
    let numbers: Vec<usize> = result.happened.iter().map(|event| event.number).collect();
    assert_eq!(numbers, [2, 5]);
}

/// Lines of a playbook that the simulator does not support, and their messages.
#[test]
fn an_unsupported_playbook_step_is_refused_by_name() {
    let cases = [
        ("  jobs: {text: jobs}", "", "workload jobs: the text protocol is not simulated"),
        (
            "",
            "{throttle: random, to: 1MiB/s, for: 5s}",
            "fault throttle: bandwidth is not simulated",
        ),
        ("", "{clock: random, by: 1h, for: 5s}", "fault clock: wall clocks are not simulated"),
    ];
    for (load, fault, expected) in cases {
        let mut text = MIXED.replace("phases:", &format!("{load}\nphases:"));
        if !fault.is_empty() {
            text += &format!("        - {fault}\n");
        }
        let playbook = read(&text);
        let refused = SimulationPlan::new(&playbook, false).expect_err(expected);
        assert_eq!(refused.what, [expected]);
        assert_eq!(SimulationPlan::new(&playbook, true).unwrap().left_out(), [expected]);
    }
}

// Planted bugs, and the number of seeds within which a playbook must find each: with the invariants of
// the cluster, and then only by what clients see.
planted_bugs!(
    search = catch,
    [
        ("ack-before-flush", 40),
        ("fence-one-too-few", 40),
        ("table-forgotten", 40),
        ("uncommitted-served", 40),
        ("old-offset-committed", 40),
        ("flush-skipped", 40),
        ("released-before-flush", 40),
        ("control-record-lost", 40),
    ]
);

#[cfg(feature = "planted")]
fn catch(bug: String, seeds_max: u64) {
    let plan = mixed();
    let first_failure = |as_clients| {
        (1..=seeds_max).find_map(|seed| {
            let parameters = Parameters { seed, as_clients, ..Parameters::default() };
            let broken = play(&plan, &parameters, false).broken?;
            Some(format!("seed {seed}: {}", broken.to_string().trim()))
        })
    };
    let by_invariants = first_failure(false).expect("no seed has caught the bug");
    let by_clients = first_failure(true).unwrap_or_else(|| "no seed".to_owned());
    println!("{bug} caught by {by_invariants}; by clients alone: {by_clients}");
}
