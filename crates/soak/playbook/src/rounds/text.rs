//! Writes a round as a playbook of its own.

use std::time::Duration;

use serde_yaml::{Mapping, Value};

use super::{Event, Round};
use crate::{
    language::{VERSION, WORKLOADS, plain},
    spec::{BUCKET_FOLDER, Playbook},
};

/// A phase is this much longer than its fault, so that its end does not shorten the fault.
const MARGIN: Duration = Duration::from_secs(1);
/// The keys of consumers that may take a record long after they have fetched it.
const HOLDS_BACK: [&str; 3] = ["group", "queue", "lag"];

impl<'r> Round<'r> {
    /// Its features, settings and events in a sentence.
    #[must_use]
    pub fn words(&self) -> String {
        let features = self.features.iter().chain(&self.settings);
        let features: Vec<&str> = features.map(|feature| feature.name.as_str()).collect();
        let events: Vec<&str> = self.all_events().map(|event| event.name.as_str()).collect();
        format!("{}; events: {}", features.join(", "), events.join(", "))
    }

    /// The shortest time that its phases take.
    #[must_use]
    pub fn lasts(&self) -> Duration {
        let event = |event| self.event_lasts(event) + self.rounds.between;
        self.all_events().map(event).sum::<Duration>() + 2 * self.rounds.calm
    }

    /// The playbook of this round. `whole` is the playbook with the rounds.
    #[must_use]
    pub fn text(&self, whole: &Playbook) -> String {
        let mut root = mapping([
            ("playbook", VERSION.into()),
            ("name", format!("{}, round {}", whole.name, self.number).into()),
            ("about", self.words().into()),
            ("seed", self.seed.into()),
        ]);
        if self.all_events().any(|event| event.action.fault.bucket().is_needed()) {
            root.insert("cluster".into(), mapping([("bucket", BUCKET_FOLDER.into())]).into());
        }
        merge(&mut root, &self.rounds.base);
        for feature in self.features.iter().chain(&self.settings) {
            merge(&mut root, &feature.adds);
        }
        let phases = self.phases();
        if let Some(Value::Mapping(workloads)) = root.get_mut("workloads") {
            workloads.retain(|_, workload| is_workload(workload));
            self.restart_consumers(workloads, &phases);
        }
        root.insert("phases".into(), phases.into());
        let text = serde_yaml::to_string(&root).expect("a playbook has only plain data");
        // Variables were replaced before.
        text.replace("${", "$${")
    }

    pub(super) fn all_events(&self) -> impl Iterator<Item = &'r Event> {
        self.rounds.first.iter().chain(self.events.iter().copied())
    }

    /// Keeps the consumers that hold fetched records back out of the phases that replace the
    /// cluster. They would take records of the old log afterwards, and a history cannot tell these
    /// from records that the new log must not have.
    fn restart_consumers(&self, workloads: &mut Mapping, phases: &Mapping) {
        let mut other_phases = phases.clone();
        for event in self.all_events().filter(|event| event.action.fault.replaces_cluster()) {
            other_phases.shift_remove(&event.name);
        }
        if other_phases.len() == phases.len() {
            return;
        }
        let names = Value::Sequence(other_phases.into_keys().collect());
        for workload in workloads.values_mut().filter_map(Value::as_mapping_mut) {
            if holds_records_back(workload) {
                workload.insert("phases".into(), names.clone());
            }
        }
    }

    fn quiet(&self) -> Option<Duration> {
        self.features.iter().chain(&self.settings).filter_map(|feature| feature.quiet).max()
    }

    fn event_lasts(&self, event: &Event) -> Duration {
        self.quiet().unwrap_or_default() + event.action.lasts.unwrap_or_default() + MARGIN
    }

    /// The phase of an event has its name.
    fn phases(&self) -> Mapping {
        let load = |lasts| mapping([("lasts", span(lasts)), ("until", "progress".into())]).into();
        let mut phases = mapping([("before the events", load(self.rounds.calm))]);
        let events: Vec<&Event> = self.all_events().collect();
        for (at, event) in events.iter().enumerate() {
            let mut step = mapping([("at", span(self.quiet().unwrap_or_default()))]);
            step.extend(event.step.clone());
            let mut phase =
                mapping([("lasts", span(self.event_lasts(event))), ("until", "healthy".into())]);
            if self.quiet().is_some() {
                phase.insert("quiet".into(), true.into());
            }
            phase.insert("steps".into(), vec![step].into());
            phases.insert(event.name.clone().into(), phase.into());
            let calm = if at + 1 == events.len() { self.rounds.calm } else { Duration::ZERO };
            phases.insert(format!("after {}", event.name).into(), load(self.rounds.between + calm));
        }
        phases
    }
}

/// Whether an entry of `workloads` says what its clients do. Otherwise it only changes a workload of
/// another feature.
pub(crate) fn is_workload(entry: &Value) -> bool {
    let mut keys = entry.as_mapping().into_iter().flat_map(Mapping::keys).filter_map(Value::as_str);
    keys.any(|key| WORKLOADS.iter().any(|verb| plain(verb.name) == plain(key)))
}

fn holds_records_back(workload: &Mapping) -> bool {
    let mut keys = workload.keys().filter_map(Value::as_str);
    keys.any(|key| HOLDS_BACK.contains(&plain(key).as_str()))
}

/// Adds `more`, key by key. Its values replace the known ones.
fn merge(known: &mut Mapping, more: &Mapping) {
    for (key, value) in more {
        match (known.get_mut(key), value) {
            (Some(Value::Mapping(known)), Value::Mapping(more)) => merge(known, more),
            _ => {
                known.insert(key.clone(), value.clone());
            }
        }
    }
}

fn mapping<const N: usize>(entries: [(&str, Value); N]) -> Mapping {
    entries.into_iter().map(|(key, value)| (key.into(), value)).collect()
}

fn span(time: Duration) -> Value {
    match time.subsec_millis() {
        0 => format!("{}s", time.as_secs()).into(),
        _ => format!("{}ms", time.as_millis()).into(),
    }
}
