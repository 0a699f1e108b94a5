//! What the repository publishes of playbooks is what the code says: the library, the JSON Schema, the
//! tables of the manual. `WALRUS_DOCS=write cargo test -p walrus-playbook --test published` renews the
//! tables.

#![expect(clippy::unwrap_used, reason = "a file that is missing fails the test")]

use std::{collections::BTreeSet, fs, path::PathBuf};

use walrus_checker::verdict::Kind as Anomaly;
use walrus_playbook::{
    counts::{OF_CLUSTER, OF_WORKLOAD},
    language::{
        CLUSTER, COMMANDS, EXPECT, FAULTS, FEATURE, Key, Kind, PHASE, PLAYBOOK, RANDOM, ROUNDS,
        TOPIC, Verb, WORKLOADS, Without,
    },
    parse::load,
    schema,
    spec::{Phase, Playbook},
    template::TEMPLATE,
    timeline::Timeline,
    words::span,
};
use walrus_testing::docs;

/// Names that users of earlier versions know, and those that the manual promises.
const NAMES: &str = "cuts disk-full everything everything-upgrade failover groups logs lost-majority \
                     lost-replicas membership multi-topic overload partitions recovery resilience restore rolling-upgrade rollover \
                     rollover-storm several-disks smoke soak soak-8h stress tiering zones";

fn repository() -> PathBuf {
    docs::checkout()
}

fn library() -> Vec<(String, PathBuf)> {
    let folder = fs::read_dir(repository().join("playbooks")).unwrap();
    let files = folder.map(|entry| entry.unwrap().path());
    let playbooks = files.filter(|path| path.extension().is_some_and(|ending| ending == "yaml"));
    let name = |path: &PathBuf| path.file_stem().unwrap().to_str().unwrap().to_owned();
    let mut library: Vec<_> = playbooks.map(|path| (name(&path), path)).collect();
    library.sort();
    library
}

fn actions(phase: &Phase) -> impl Iterator<Item = &'static str> {
    let random = phase.random.iter().flat_map(|random| &random.any_of);
    phase.steps.iter().map(|step| &step.action).chain(random).map(|action| action.fault.name())
}

#[test]
fn every_playbook_of_the_library_is_valid_and_names_its_schema() {
    let mut names = Vec::new();
    let mut faults = BTreeSet::new();
    for (name, path) in library() {
        let playbook = load(&path, &[].into()).unwrap_or_else(|mistakes| panic!("{mistakes}"));
        assert_eq!(playbook.name, name);
        assert!(playbook.about.is_some(), "{name} says what it shows");
        faults.extend(playbook.phases.iter().flat_map(actions));
        let text = fs::read_to_string(&path).unwrap();
        assert_eq!(text.lines().next(), TEMPLATE.lines().next(), "{name}");
        names.push(name);
    }
    assert_eq!(names.join(" "), NAMES);
    let known: BTreeSet<&str> = FAULTS.iter().map(|verb| verb.name).collect();
    assert_eq!(faults, known, "the library shows every fault");
}

#[test]
fn smoke_takes_two_minutes_and_the_long_soak_eight_hours_with_hundreds_of_faults() {
    let read = |name: &str| -> Playbook {
        load(&repository().join(format!("playbooks/{name}.yaml")), &[].into()).unwrap()
    };
    assert_eq!(Timeline::new(&read("smoke"), 1).ends.as_secs(), 120);
    let soak = Timeline::new(&read("soak-8h"), 1);
    assert_eq!(soak.ends.as_secs(), 8 * 3600);
    assert!(soak.actions.len() > 200, "{}", soak.actions.len());
}

#[test]
fn the_schema_is_the_one_of_the_code() {
    let published = fs::read_to_string(repository().join("playbooks/schema.json")).unwrap();
    let next = "write it again: walrusctl playbook schema >playbooks/schema.json";
    assert!(published == schema::text(), "{next}");
}

#[test]
fn the_docs_have_every_word_of_playbooks() {
    let tables = [
        ("library", library_table()),
        ("keys of a playbook", keys(PLAYBOOK)),
        ("keys of cluster", keys(CLUSTER)),
        ("commands of a node", keys(COMMANDS)),
        ("keys of a topic", keys(TOPIC)),
        ("workloads", verbs(WORKLOADS)),
        ("keys of a phase", keys(PHASE)),
        ("keys of random", keys(RANDOM)),
        ("faults", verbs(FAULTS)),
        ("keys of expect", keys(EXPECT)),
        ("keys of rounds", keys(ROUNDS)),
        ("keys of a feature", keys(FEATURE)),
        ("counts", counts()),
        ("anomalies", anomalies()),
    ];
    docs::check("playbooks.md", &tables);
}

fn keys(keys: &[Key]) -> String {
    let row = |key: &Key| {
        let without = match key.without {
            Without::Refused => "must be given".to_owned(),
            Without::Value(value) => format!("`{value}`"),
            Without::Else(text) => text.to_owned(),
        };
        format!("| `{}` | {} | {} | {without} |\n", key.name, key.about, expected(key.kind))
    };
    let head = "| key | meaning | value | default |\n|---|---|---|---|\n";
    head.to_owned() + &keys.iter().map(row).collect::<String>()
}

fn verbs(verbs: &[Verb]) -> String {
    let option = |key: &Key| match key.without {
        Without::Refused if key.name == "for" => "**`for`**".to_owned(),
        Without::Refused => format!("**`{}`**: {}", key.name, key.about),
        Without::Value(value) => format!("`{}`: {} (`{value}`)", key.name, key.about),
        Without::Else(_) => format!("`{}`: {}", key.name, key.about),
    };
    let row = |verb: &Verb| {
        let options: Vec<String> = verb.keys.iter().map(option).collect();
        let value = match verb.kind {
            Kind::Who => "nodes",
            Kind::Topic => "topic",
            kind => expected(kind),
        };
        format!("| `{}` | {value} | {} | {} |\n", verb.name, verb.about, options.join("<br>"))
    };
    let head = "| key | value | what it does | options |\n|---|---|---|---|\n";
    head.to_owned() + &verbs.iter().map(row).collect::<String>()
}

fn anomalies() -> String {
    let row = |kind: Anomaly| format!("| `{}` | {} |\n", kind.code(), kind.words());
    "| anomaly | meaning |\n|---|---|\n".to_owned() + &Anomaly::ALL.map(row).concat()
}

fn counts() -> String {
    let of_workload =
        OF_WORKLOAD.map(|(name, what)| format!("| `{name} of WORKLOAD` | {what} |\n"));
    let of_cluster = OF_CLUSTER.map(|(name, metric)| format!("| `{name}` | `{metric}` |\n"));
    "| count | what it counts |\n|---|---|\n".to_owned()
        + &of_workload.concat()
        + &of_cluster.concat()
}

fn library_table() -> String {
    let row = |(name, path): (String, PathBuf)| {
        let playbook = load(&path, &[].into()).unwrap_or_else(|mistakes| panic!("{mistakes}"));
        let ends = Timeline::new(&playbook, 0).ends;
        let takes = span(playbook.rounds.map_or(ends, |rounds| rounds.lasts));
        let about = playbook.about.unwrap_or_default();
        format!("| `{name}` | {about} | {takes} |\n")
    };
    let head = "| playbook | what it shows | takes |\n|---|---|---|\n";
    head.to_owned() + &library().into_iter().map(row).collect::<String>()
}

/// Nodes and mappings have a part of the page of their own.
fn expected(kind: Kind) -> &'static str {
    match kind {
        Kind::Who => "nodes",
        kind => kind.expected(),
    }
}
