//! Decides which smaller scenarios to try after a failure. It plays none: `shrinking.rs` does.
//!
//! Any change shifts all timing, so a smaller scenario may pass by chance. Each step is therefore
//! tried in several rounds, with another seed in each. A round tries all steps before the next one
//! begins, so that the events which the failure needs do not use up the runs.

use std::collections::VecDeque;

use crate::scenario::{
    Action, Event, Scenario,
    damage::{DamagePlan, Strike},
    scenes::Scene,
};

/// The number of seeds with which a step is tried.
const ROUNDS: u64 = 4;
const LASTS_MS_MIN: u64 = 1000;

#[derive(Debug)]
pub(crate) struct Shrinker {
    smallest: Scenario,
    /// What this round has not tried yet.
    steps: VecDeque<Step>,
    round: u64,
    /// One scenario for each run so far.
    tried: Vec<Scenario>,
    runs_max: usize,
}

/// A valid scenario that is one step smaller than the smallest one that has failed.
#[derive(Debug)]
pub(crate) struct Candidate {
    pub(crate) scenario: Scenario,
    step: Step,
}

#[derive(Debug)]
enum Step {
    RemoveEvents(Vec<Event>),
    RemoveStrike(Strike),
    RemoveWorkload(String),
    RemoveTopic(String),
    Shorten,
    RemoveBucket,
    RemoveRacks,
    RemoveNode,
}

impl Shrinker {
    pub(crate) fn new(failed: Scenario, runs_max: usize) -> Self {
        Self { steps: steps(&failed), smallest: failed, round: 0, tried: Vec::new(), runs_max }
    }

    pub(crate) fn smallest(&self) -> &Scenario {
        &self.smallest
    }

    pub(crate) fn runs(&self) -> usize {
        self.tried.len()
    }

    /// At most `count` scenarios to play at the same time. None means that shrinking has ended.
    pub(crate) fn candidates(&mut self, count: usize) -> Vec<Candidate> {
        let mut candidates = Vec::new();
        while candidates.len() < count && self.runs() < self.runs_max {
            let Some(step) = self.steps.pop_front() else {
                // The steps of the next round depend on the results of this one.
                if !candidates.is_empty() || self.round + 1 == ROUNDS {
                    break;
                }
                self.round += 1;
                self.steps = steps(&self.smallest);
                continue;
            };
            let Some(mut scenario) = step.apply(&self.smallest) else { continue };
            scenario.seed = scenario.seed.wrapping_add(self.round);
            if !self.tried.contains(&scenario) {
                self.tried.push(scenario.clone());
                candidates.push(Candidate { scenario, step });
            }
        }
        candidates
    }

    /// Takes those of the last candidates that have failed like the original, in their order.
    ///
    /// The first becomes the smallest scenario. The steps of all come next again: the others have not been
    /// tried together with the first, and some steps can be taken twice.
    pub(crate) fn keep(&mut self, failed: Vec<Candidate>) {
        for Candidate { scenario, step } in failed.into_iter().rev() {
            self.smallest = scenario;
            self.steps.push_front(step);
        }
    }
}

/// The steps of one round. Events go in halves first, then in quarters, and at last one by one.
fn steps(scenario: &Scenario) -> VecDeque<Step> {
    let mut steps = VecDeque::new();
    let mut size = scenario.events.len();
    while size > 0 {
        size = size.div_ceil(2);
        // Late events go first, because the failure may have come before them.
        steps.extend(scenario.events.rchunks(size).map(|part| Step::RemoveEvents(part.to_vec())));
        if size == 1 {
            break;
        }
    }
    for plan in damage_plans(&mut scenario.clone()) {
        steps.extend(plan.strikes.iter().cloned().map(Step::RemoveStrike));
    }
    let workloads = scenario.workloads.iter().rev();
    steps.extend(workloads.map(|workload| Step::RemoveWorkload(workload.name.clone())));
    steps.extend(scenario.topics.iter().map(|topic| Step::RemoveTopic(topic.name.clone())));
    steps.extend([Step::Shorten, Step::RemoveBucket, Step::RemoveRacks, Step::RemoveNode]);
    steps
}

fn damage_plans(scenario: &mut Scenario) -> impl Iterator<Item = &mut DamagePlan> {
    scenario.events.iter_mut().filter_map(|event| match &mut event.action {
        Action::Scene(Scene::DamageFiles { plan, .. }) => Some(plan),
        _ => None,
    })
}

impl Step {
    /// `None` if the step changes nothing, or if its result is not valid.
    fn apply(&self, scenario: &Scenario) -> Option<Scenario> {
        let mut smaller = scenario.clone();
        match self {
            Self::RemoveEvents(events) => smaller.events.retain(|event| !events.contains(event)),
            Self::RemoveStrike(strike) => {
                for plan in damage_plans(&mut smaller) {
                    plan.strikes.retain(|other| other != strike);
                }
            }
            Self::RemoveWorkload(name) => {
                smaller.workloads.retain(|workload| workload.name != *name);
            }
            Self::RemoveTopic(name) => smaller.topics.retain(|topic| topic.name != *name),
            Self::Shorten => {
                // The clients work until the last event in any case.
                let last_ms = scenario.events.iter().map(|event| event.at_ms).max().unwrap_or(0);
                let half_ms = (scenario.lasts_ms / 2).max(last_ms).max(LASTS_MS_MIN);
                smaller.lasts_ms = half_ms.min(scenario.lasts_ms);
            }
            Self::RemoveBucket => smaller.cluster.bucket = false,
            Self::RemoveRacks => smaller.cluster.racks.clear(),
            // A quorum of two nodes survives no fault, so it would fail for reasons of its own.
            Self::RemoveNode if scenario.cluster.nodes <= 3 => smaller.cluster.nodes = 1,
            Self::RemoveNode => smaller.cluster.nodes -= 1,
        }
        if smaller == *scenario || smaller.check().is_err() {
            return None;
        }
        Some(smaller)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A scenario that has something for every step to remove.
    fn large() -> Scenario {
        let is_large = |drawn: &Scenario| drawn.events.len() >= 6 && drawn.topics.len() == 2;
        let mut scenario = (0..1000).map(Scenario::of_seed).find(is_large).unwrap();
        scenario.cluster.nodes = 6;
        scenario.cluster.bucket = true;
        scenario.cluster.racks = vec!["a".to_owned(), "b".to_owned()];
        for topic in &mut scenario.topics {
            topic.replicas = 1;
            topic.config.clear();
        }
        scenario
    }

    fn shrink(failed: Scenario, runs_max: usize, fails: impl Fn(&Scenario) -> bool) -> Shrinker {
        let mut shrinker = Shrinker::new(failed, runs_max);
        loop {
            let mut candidates = shrinker.candidates(2);
            if candidates.is_empty() {
                return shrinker;
            }
            candidates.retain(|candidate| fails(&candidate.scenario));
            shrinker.keep(candidates);
        }
    }

    #[test]
    fn only_the_events_that_the_failure_needs_stay() {
        let scenario = large();
        let needed = [scenario.events[1].clone(), scenario.events[4].clone()];
        let fails = |tried: &Scenario| needed.iter().all(|event| tried.events.contains(event));
        assert_eq!(shrink(scenario, 200, fails).smallest().events, needed);
    }

    #[test]
    fn a_failure_that_needs_nothing_leaves_one_node_and_one_topic() {
        let shrinker = shrink(large(), 200, |_| true);
        let Scenario { lasts_ms, cluster, topics, workloads, events, .. } = shrinker.smallest();
        assert!(events.is_empty() && workloads.is_empty() && cluster.racks.is_empty());
        assert_eq!((*lasts_ms, cluster.nodes, cluster.bucket, topics.len()), (1000, 1, false, 1));
    }

    #[test]
    fn topics_keep_their_nodes_and_their_bucket() {
        let mut scenario = large();
        for topic in &mut scenario.topics {
            topic.replicas = 3;
            topic.config.insert("remote.storage.enable".to_owned(), "true".to_owned());
        }
        let shrinker = shrink(scenario, 200, |_| true);
        assert_eq!(shrinker.smallest().cluster.nodes, 3);
        assert!(shrinker.smallest().cluster.bucket);
    }

    #[test]
    fn a_step_that_passes_with_one_seed_is_tried_with_others() {
        let scenario = large();
        let first_seed = scenario.seed;
        let shrinker = shrink(scenario, 1000, |tried| tried.seed != first_seed);
        assert!(shrinker.smallest().events.is_empty());
        assert_ne!(shrinker.smallest().seed, first_seed);
    }

    #[test]
    fn the_runs_are_limited_and_a_scenario_that_passes_is_never_kept() {
        let shrinker = shrink(large(), 7, |_| false);
        assert_eq!(shrinker.runs(), 7);
        assert_eq!(*shrinker.smallest(), large());
    }
}
