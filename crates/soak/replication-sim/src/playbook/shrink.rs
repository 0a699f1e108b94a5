//! Finds the few faults that a failure needs. It leaves out faults, half of them at first, and
//! keeps every list that still fails (delta debugging, Zeller and Hildebrandt, "Simplifying and
//! Isolating Failure-Inducing Input", 2002).

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use super::{Found, Parameters, SimulationPlan, SimulationResult, play, play_with};
use crate::trace::Steps;

/// Without some faults messages arrive at other times. So each list of faults is tried with this
/// many seeds for the delays.
const CHANCES: u64 = 4;
/// How much of the playbook is kept before the first fault and after the failure.
const MARGIN: Duration = Duration::from_secs(15);

/// A failure with fewer faults.
#[derive(Debug, Clone)]
pub struct Shrunk {
    /// The parameters that repeat it.
    pub parameters: Parameters,
    /// The result, with the last steps.
    pub result: SimulationResult,
    /// How many faults there were before.
    pub before: usize,
    /// How many simulations this took.
    pub tries: u64,
}

struct Shrinking<'a> {
    plan: &'a SimulationPlan,
    kind: String,
    until: Instant,
    tries: u64,
}

impl Shrinking<'_> {
    /// Looks for the same kind of failure with these faults, starting at `from`.
    fn fails(
        &mut self,
        parameters: &Parameters,
        only: &[usize],
        from: Duration,
    ) -> Option<(Parameters, SimulationResult)> {
        let only = Some(only.iter().copied().collect::<BTreeSet<_>>());
        let mine = parameters.chance.unwrap_or(parameters.seed);
        for chance in std::iter::once(mine).chain(1..CHANCES) {
            if Instant::now() >= self.until {
                return None;
            }
            self.tries += 1;
            let chance = Some(chance);
            let only = only.clone();
            let parameters = Parameters { chance, only, from, ..parameters.clone() };
            let result = play(self.plan, &parameters, false);
            if result.broken.as_ref().is_some_and(|broken| broken.kind() == self.kind) {
                return Some((parameters, result));
            }
        }
        None
    }
}

/// Leaves out every fault that a failure does not need. Takes at most `time`.
#[must_use]
pub fn shrink(plan: &SimulationPlan, found: &Found, time: Duration) -> Shrunk {
    let broken = found.result.broken.as_ref();
    let kind = broken.map(super::Broken::kind).unwrap_or_default();
    let at = Duration::from_millis(broken.map_or(0, |broken| broken.at_ms));
    let mut shrinking = Shrinking { plan, kind, until: Instant::now() + time, tries: 0 };
    let before = found.result.happened.len();
    let mut parameters = found.parameters.clone();
    let mut result = found.result.clone();
    let mut left: Vec<usize> = result.happened.iter().map(|event| event.number).collect();
    // Faults after the failure are not needed.
    let short = Parameters { until: Some(at + MARGIN), ..parameters.clone() };
    if let Some((shorter, again)) = shrinking.fails(&short, &left, parameters.from) {
        parameters = shorter;
        result = again;
    }
    let mut parts = 2;
    while !left.is_empty() {
        let size = left.len().div_ceil(parts);
        let without = |at: usize| -> Vec<usize> {
            let from = at * size;
            let upto = (at + 1) * size;
            let all = left.iter().enumerate();
            all.filter(|(at, _)| !(from..upto).contains(at)).map(|(_, number)| *number).collect()
        };
        let fewer = (0..left.len().div_ceil(size)).rev().find_map(|at| {
            let fewer = without(at);
            shrinking.fails(&parameters, &fewer, parameters.from).map(|failed| (fewer, failed))
        });
        match fewer {
            Some((fewer, failed)) => {
                (parameters, result) = failed;
                left = fewer;
                parts = parts.saturating_sub(1).max(2);
            }
            None if size > 1 => parts = (parts * 2).min(left.len()),
            None => break,
        }
    }
    // Starts shortly before the first fault.
    let first = result.happened.first().map(|event| Duration::from_millis(event.at_ms));
    let from = first.unwrap_or(at).saturating_sub(MARGIN);
    if from > parameters.from
        && let Some((later, again)) = shrinking.fails(&parameters, &left, from)
    {
        parameters = later;
        result = again;
    }
    // Repeats it once, to keep the last steps.
    if result.broken.is_some() {
        result = play_with(plan, &parameters, Steps::Kept);
    }
    Shrunk { parameters, result, before, tries: shrinking.tries }
}
