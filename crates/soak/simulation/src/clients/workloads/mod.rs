//! The clients of a scenario. Each works through the phases of a run, whichever others there are.

mod administering;
mod consuming;
mod copying;
mod drafts;
mod grouping;
mod inspecting;
mod job;
mod letters;
mod producing;
mod queueing;
mod text;
mod transacting;

use std::rc::Rc;

use walrus_checker::entry::Entry;

use self::job::{Job, topic_named};
use crate::{
    outcome::{Failure, Rule},
    run::Run,
    scenario::{
        Action, Event, Scenario, Topic,
        faults::Fault,
        workloads::{Kind, Workload},
    },
};

/// The default of `delete.retention.ms`.
const TOMBSTONE_MS: u64 = 86_400_000;

/// The phase in which a workload ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    /// It ends in `Phase::Healed`.
    Writes,
    /// It ends in `Phase::Written`.
    Reads,
}

impl Workload {
    pub(crate) const fn role(&self) -> Role {
        match &self.kind {
            Kind::Producer(_) | Kind::Transactions(_) | Kind::Text(_) => Role::Writes,
            Kind::Group(group) if group.copy.is_some() => Role::Writes,
            Kind::Consumer(_)
            | Kind::Group(_)
            | Kind::Queue(_)
            | Kind::Inspector(_)
            | Kind::DeadLetters(_)
            | Kind::Administrator(_) => Role::Reads,
        }
    }

    pub(crate) async fn work(self, run: Rc<Run>) -> Result<(), Failure> {
        // Shrinking may have removed the topic.
        let Some(topic) = topic_named(&run, &self.topic).cloned() else { return Ok(()) };
        let job = Job { run, name: self.name, topic };
        let worked = match &self.kind {
            Kind::Producer(habits) => Box::pin(habits.work(&job)).await,
            Kind::Transactions(habits) => Box::pin(habits.work(&job)).await,
            Kind::Consumer(habits) => Box::pin(habits.work(&job)).await,
            Kind::Group(habits) => Box::pin(habits.work(&job)).await,
            Kind::Queue(habits) => Box::pin(habits.work(&job)).await,
            Kind::Text(_) => Box::pin(text::work(&job)).await,
            Kind::Inspector(_) => Box::pin(inspecting::work(&job)).await,
            Kind::DeadLetters(_) => Box::pin(letters::work(&job)).await,
            Kind::Administrator(_) => Box::pin(administering::work(&job)).await,
        };
        worked.map_err(|why| Rule::Protocol.broken(format!("{}: {why}", job.name)))
    }

    fn has_transactions_in(&self, topic: &str) -> bool {
        match &self.kind {
            Kind::Transactions(_) => self.topic == topic,
            Kind::Group(group) => group.copy.as_ref().is_some_and(|copy| copy.to == topic),
            Kind::Producer(_)
            | Kind::Consumer(_)
            | Kind::Queue(_)
            | Kind::Text(_)
            | Kind::Inspector(_)
            | Kind::DeadLetters(_)
            | Kind::Administrator(_) => false,
        }
    }
}

/// Declares to the checker which records the topics of the scenario may lack.
pub(crate) fn describe_topics(run: &Rc<Run>) {
    let workloads = &run.scenario.workloads;
    for topic in &run.scenario.topics {
        let name = &topic.name;
        run.history.record_first(Entry::Retained { t: 0, topic: name.clone() });
        let tombstone_ms = tombstone_ms(&run.scenario, topic);
        if topic.is_compacted() || workloads.iter().any(|each| each.has_transactions_in(name)) {
            run.history.record_first(Entry::Sparse { t: 0, topic: name.clone(), tombstone_ms });
        }
    }
}

/// The least time for which a tombstone stays, if the topic is compacted.
fn tombstone_ms(scenario: &Scenario, topic: &Topic) -> Option<u64> {
    if !topic.is_compacted() {
        return None;
    }
    // Nodes measure that time by their wall clocks, so a wrong one shortens it.
    let is_jump = |event: &Event| matches!(event.action, Action::Fault(Fault::ClockJump { .. }));
    if scenario.events.iter().any(is_jump) {
        return Some(0);
    }
    let given = topic.config.get("delete.retention.ms").and_then(|ms| ms.parse().ok());
    Some(given.unwrap_or(TOMBSTONE_MS))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::scenario::workloads::Acks;

    #[test]
    fn about_one_seed_in_five_has_each_occasional_client() {
        let kinds: [fn(&Kind) -> bool; 5] = [
            |kind| matches!(kind, Kind::Text(_)),
            |kind| matches!(kind, Kind::Inspector(_)),
            |kind| matches!(kind, Kind::DeadLetters(_)),
            |kind| matches!(kind, Kind::Administrator(_)),
            |kind| matches!(kind, Kind::Producer(habits) if habits.acks != Acks::All),
        ];
        let scenarios: Vec<Scenario> = (0..500).map(Scenario::of_seed).collect();
        for is_wanted in kinds {
            let workloads = scenarios.iter().flat_map(|scenario| &scenario.workloads);
            let count = workloads.filter(|workload| is_wanted(&workload.kind)).count();
            assert!((60..=140).contains(&count), "{count} of 500");
        }
    }

    #[test]
    fn drawn_workloads_write_to_each_topic_and_read_back_from_yaml() {
        for seed in 0..200 {
            let Scenario { topics, workloads, .. } = Scenario::of_seed(seed);
            let names: BTreeSet<&str> = workloads.iter().map(|each| each.name.as_str()).collect();
            assert_eq!(names.len(), workloads.len(), "seed {seed}");
            assert!((2..=11).contains(&workloads.len()), "seed {seed}");
            for topic in &topics {
                let writes =
                    |each: &Workload| each.role() == Role::Writes && each.topic == topic.name;
                assert!(workloads.iter().any(writes), "seed {seed}");
            }
            let yaml = serde_yaml::to_string(&workloads).unwrap();
            assert_eq!(serde_yaml::from_str::<Vec<Workload>>(&yaml).unwrap(), workloads, "{yaml}");
        }
    }
}
