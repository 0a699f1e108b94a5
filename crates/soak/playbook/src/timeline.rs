//! The timeline of a run: all actions, random faults included, from a playbook and a seed. Runner,
//! simulator and `explain` share it. The target nodes are only known when an action begins:
//! [`choose`] then picks them with the action's own seed.

use std::{collections::BTreeSet, time::Duration};

use walrus_types::{NodeId, chance::Chance};

use crate::spec::{Action, Phase, Playbook, Random};

/// Shortest time between the beginnings of two random faults, which limits their number in a phase.
pub const RANDOM_GAP_MIN: Duration = Duration::from_secs(1);

/// The schedule of a run.
#[derive(Debug, Clone, PartialEq)]
pub struct Timeline {
    /// One after the other, without gaps.
    pub phases: Vec<Span>,
    /// Sorted by time, then by their order in the playbook.
    pub actions: Vec<Scheduled>,
    pub ends: Duration,
}

/// A phase. Times are since the run began.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Span {
    pub name: String,
    pub begins: Duration,
    pub ends: Duration,
}

/// An action with its time.
#[derive(Debug, Clone, PartialEq)]
pub struct Scheduled {
    /// Time since the run began.
    pub at: Duration,
    /// Index of its phase in [`Playbook::phases`].
    pub phase: usize,
    /// The action with the duration from the playbook.
    pub action: Action,
    /// The actual duration, which is shorter if the phase ends before.
    pub lasts: Option<Duration>,
    /// Seed of the choices when it begins, like those of [`choose`].
    pub seed: u64,
    /// Whether it is a random fault. It begins at `at`, or later if the previous random fault is
    /// still in progress.
    pub is_random: bool,
}

impl Timeline {
    /// Makes the timeline of a playbook. The same seed gives the same timeline in every version of
    /// Walrus.
    #[must_use]
    pub fn new(playbook: &Playbook, seed: u64) -> Self {
        let mut phases = Vec::new();
        let mut actions = Vec::new();
        let mut begins = Duration::ZERO;
        for (index, phase) in playbook.phases.iter().enumerate() {
            let ends = begins.saturating_add(phase.lasts);
            // Each phase has its own generator, so that a change in one phase does not affect the
            // others.
            let mut draws = draws(seed, index);
            let mut planned = planned(phase, &mut draws);
            planned.sort_by_key(|(at, ..)| *at);
            for (at, action, is_random) in planned {
                let left = phase.lasts.saturating_sub(at);
                let lasts = action.lasts.map(|lasts| lasts.min(left));
                let at = begins.saturating_add(at);
                let seed = draws.draw();
                actions.push(Scheduled { at, phase: index, action, lasts, seed, is_random });
            }
            phases.push(Span { name: phase.name.clone(), begins, ends });
            begins = ends;
        }
        Self { phases, actions, ends: begins }
    }
}

/// The actions of a phase: time since the phase began, the action, and whether it is random.
fn planned(phase: &Phase, draws: &mut Chance) -> Vec<(Duration, Action, bool)> {
    let steps = phase.steps.iter().filter(|step| step.at < phase.lasts);
    let mut planned: Vec<_> = steps.map(|step| (step.at, step.action.clone(), false)).collect();
    if let Some(random) = &phase.random {
        add_random(random, phase.lasts, draws, &mut planned);
    }
    planned
}

/// Adds random faults until another one would not fit into the phase.
fn add_random(
    random: &Random,
    phase: Duration,
    draws: &mut Chance,
    planned: &mut Vec<(Duration, Action, bool)>,
) {
    let (least, most) = random.quiet;
    let mut at = Duration::ZERO;
    loop {
        at = at.saturating_add(between(least, most, draws));
        let fits = |action: &&Action| {
            at.saturating_add(action.lasts.unwrap_or_default().max(RANDOM_GAP_MIN)) <= phase
        };
        let fitting: Vec<&Action> = random.any_of.iter().filter(fits).collect();
        let Some(action) = fitting.get(draws.index(fitting.len())) else { return };
        planned.push((at, (*action).clone(), true));
        at = at.saturating_add(action.lasts.unwrap_or_default().max(RANDOM_GAP_MIN));
    }
}

/// Chooses `count` of these nodes, or all if there are fewer. The same seed gives the same nodes.
#[must_use]
pub fn choose(nodes: &[NodeId], count: usize, seed: u64) -> Vec<NodeId> {
    let mut draws = Chance::seeded(seed);
    let mut left: Vec<usize> = (0..nodes.len()).collect();
    let mut chosen = BTreeSet::new();
    while chosen.len() < count && !left.is_empty() {
        let index = draws.index(left.len());
        chosen.insert(left.swap_remove(index));
    }
    chosen.into_iter().map(|index| nodes[index]).collect()
}

/// The random generator of a phase.
fn draws(seed: u64, phase: usize) -> Chance {
    Chance::seeded(seed ^ Chance::seeded(u64::try_from(phase).unwrap_or(u64::MAX)).draw())
}

/// A random duration, both ends included: in whole seconds if both ends are, else in milliseconds.
fn between(least: Duration, most: Duration, draws: &mut Chance) -> Duration {
    let is_whole = [least, most].iter().all(|end| end.subsec_nanos() == 0);
    let unit = Duration::from_millis(if is_whole { 1_000 } else { 1 });
    let range = most.saturating_sub(least).as_millis() / unit.as_millis();
    let more = draws.below(u64::try_from(range).unwrap_or(u64::MAX).saturating_add(1));
    least.saturating_add(unit.saturating_mul(u32::try_from(more).unwrap_or(u32::MAX)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spec::{Expect, Fault, Local, Step, Target, Who};

    const fn secs(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    fn action(fault: Fault, lasts: Option<u64>) -> Action {
        Action { fault, on: Some(Who::Random(1)), lasts: lasts.map(secs) }
    }

    fn playbook(phases: Vec<Phase>) -> Playbook {
        let local = Local::new(3);
        Playbook {
            name: "test".into(),
            about: None,
            seed: None,
            cluster: Target::Local(local),
            topics: vec![],
            workloads: vec![],
            phases,
            expect: Expect::default(),
            rounds: None,
        }
    }

    fn phase(lasts: u64, steps: Vec<(u64, Action)>, random: Option<Random>) -> Phase {
        let steps = steps.into_iter().map(|(at, action)| Step { at: secs(at), action }).collect();
        Phase {
            name: format!("{lasts} s"),
            lasts: secs(lasts),
            steps,
            random,
            quiet: false,
            until: None,
        }
    }

    fn storm(lasts: u64) -> Phase {
        let any_of = vec![
            action(Fault::Kill, Some(10)),
            action(Fault::Pause, Some(20)),
            action(Fault::Restart, None),
        ];
        phase(lasts, vec![], Some(Random { quiet: (secs(5), secs(15)), any_of }))
    }

    #[test]
    fn steps_count_from_the_beginning_of_their_phase_and_end_with_it() {
        let kill = || action(Fault::Kill, Some(30));
        let steps = vec![(9, kill()), (2, action(Fault::Restart, None)), (70, kill())];
        let timeline =
            Timeline::new(&playbook(vec![phase(60, vec![], None), phase(20, steps, None)]), 1);
        let seen: Vec<_> = timeline
            .actions
            .iter()
            .map(|scheduled| (scheduled.at, scheduled.phase, scheduled.lasts))
            .collect();
        assert_eq!(seen, [(secs(62), 1, None), (secs(69), 1, Some(secs(11)))]);
        assert_eq!(timeline.ends, secs(80));
    }

    #[test]
    fn random_faults_follow_each_other_with_quiet_between_them_and_end_in_their_phase() {
        for seed in 0..200 {
            let timeline = Timeline::new(&playbook(vec![storm(100), storm(600)]), seed);
            assert!(timeline.actions.len() > 10);
            for span in &timeline.phases {
                let mut free = span.begins;
                for scheduled in timeline
                    .actions
                    .iter()
                    .filter(|scheduled| (span.begins..span.ends).contains(&scheduled.at))
                {
                    let quiet = scheduled.at - free;
                    assert!(quiet >= secs(5) && quiet <= secs(16), "{quiet:?}, seed {seed}");
                    free = scheduled.at + scheduled.lasts.unwrap_or_default();
                    assert!(free <= span.ends);
                    assert_eq!(scheduled.lasts, scheduled.action.lasts);
                }
            }
        }
    }

    #[test]
    fn the_same_seed_gives_the_same_timeline_and_a_phase_does_not_depend_on_the_others() {
        let both = Timeline::new(&playbook(vec![storm(300), storm(300)]), 7);
        assert_eq!(both, Timeline::new(&playbook(vec![storm(300), storm(300)]), 7));
        assert_ne!(both, Timeline::new(&playbook(vec![storm(300), storm(300)]), 8));
        let changed = Timeline::new(&playbook(vec![phase(300, vec![], None), storm(300)]), 7);
        let second = |all: &Timeline| -> Vec<_> {
            all.actions.iter().filter(|scheduled| scheduled.phase == 1).cloned().collect()
        };
        assert_eq!(second(&both), second(&changed));
    }

    #[test]
    fn faults_without_quiet_or_length_are_bounded() {
        let any_of = vec![action(Fault::Restart, None)];
        let random = Random { quiet: (secs(0), secs(0)), any_of };
        let timeline = Timeline::new(&playbook(vec![phase(10, vec![], Some(random))]), 1);
        assert_eq!(timeline.actions.len(), 10);
    }

    #[test]
    fn chosen_nodes_are_different_and_each_is_chosen_at_times() {
        let nodes = [1, 2, 3, 4, 5].map(NodeId);
        let mut seen = BTreeSet::new();
        for seed in 0..100 {
            let chosen = choose(&nodes, 2, seed);
            assert_eq!(chosen, choose(&nodes, 2, seed));
            assert!(chosen.len() == 2 && chosen[0] < chosen[1], "{chosen:?}");
            seen.extend(chosen);
        }
        assert_eq!(seen.len(), 5);
        assert_eq!(choose(&nodes, 9, 1), nodes);
        assert_eq!(choose(&[], 1, 1), []);
    }
}
