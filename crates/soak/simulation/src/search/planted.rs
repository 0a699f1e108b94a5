//! Searches for planted bugs, to prove that the simulation finds such faults.

use std::{
    env, fmt,
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use walrus_types::{
    planted::{OF_DAMAGED_FILES, OF_SIMULATION},
    time::short_span,
};

use super::{child, source::Source, workers::Workers};
use crate::outcome::Rule;

/// The environment variable that enables a planted bug.
pub(super) const VARIABLE: &str = "WALRUS_PLANTED";

#[derive(Debug, Clone, Copy)]
pub(crate) struct Bug {
    pub(crate) name: &'static str,
    pub(crate) effect: &'static str,
}

/// The result of the search for one bug.
#[derive(Debug, Default)]
pub(crate) struct Hunt {
    found: Option<Found>,
    runs: u64,
    /// The seeds that also fail without the bug. They prove nothing about it.
    failing_anyway: Vec<u64>,
    took: Duration,
}

#[derive(Debug)]
struct Found {
    seed: u64,
    rule: Rule,
}

enum Trial {
    Passed,
    FailsAnyway(u64),
    Found(Found),
}

/// Rejects a `WALRUS_PLANTED` that would have no effect, because its runs would prove nothing.
pub(crate) fn check_variable() -> Result<()> {
    let Some(name) = env::var_os(VARIABLE) else { return Ok(()) };
    Bug::named(&name.to_string_lossy()).with_context(|| format!("{VARIABLE} is wrong"))?;
    check_build()
}

/// Rejects a build or an environment in which a search for planted bugs would prove nothing.
pub(crate) fn check_search() -> Result<()> {
    ensure!(
        env::var_os(VARIABLE).is_none(),
        "{VARIABLE} is set, so no run would be without a bug; unset it, and give the bug as an \
         argument"
    );
    check_build()
}

fn check_build() -> Result<()> {
    let has_bugs = cfg!(feature = "planted");
    ensure!(has_bugs, "this build has no planted bugs; build it with --features planted");
    Ok(())
}

impl Bug {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        OF_SIMULATION.into_iter().flatten().map(|&(name, effect)| Self { name, effect })
    }

    pub(crate) fn named(name: &str) -> Result<Self> {
        Self::all().find(|bug| bug.name == name).with_context(|| {
            format!("{name:?} is not a planted bug; `walrus-simulation planted --list` names them")
        })
    }

    /// Starts seeds from 1 on, until one finds the bug or `time` has passed.
    pub(crate) fn hunt(self, workers: &Workers, time: Duration) -> Result<Hunt> {
        let began = Instant::now();
        let is_found = AtomicBool::new(false);
        let is_due = |seed: &u64| *seed == 1 || began.elapsed() < time;
        let seeds =
            (1..=u64::MAX).take_while(|seed| is_due(seed) && !is_found.load(Ordering::Relaxed));
        let play = |seed: u64| -> Result<Trial> {
            let trial = self.try_seed(seed)?;
            is_found.fetch_or(matches!(trial, Trial::Found(_)), Ordering::Relaxed);
            Ok(trial)
        };
        let mut hunt = Hunt::default();
        workers.run(seeds, play, |trial| {
            hunt.add(trial);
            Ok(())
        })?;
        hunt.took = began.elapsed();
        Ok(hunt)
    }

    fn try_seed(self, seed: u64) -> Result<Trial> {
        let needs_damage = OF_DAMAGED_FILES.iter().any(|(name, _effect)| *name == self.name);
        let source = Source::of_seed(seed, needs_damage);
        let Some(failure) = child::play_with_bug(&source, self.name)?.failure else {
            return Ok(Trial::Passed);
        };
        if child::play(&source)?.failure.is_some() {
            return Ok(Trial::FailsAnyway(seed));
        }
        Ok(Trial::Found(Found { seed, rule: failure.rule }))
    }
}

impl Hunt {
    pub(crate) const fn is_found(&self) -> bool {
        self.found.is_some()
    }

    fn add(&mut self, trial: Trial) {
        self.runs += 1;
        match trial {
            Trial::Passed => {}
            Trial::FailsAnyway(seed) => self.failing_anyway.push(seed),
            // The lowest seed counts, so that the result does not depend on the number of workers.
            Trial::Found(found) => {
                if self.found.as_ref().is_none_or(|earlier| found.seed < earlier.seed) {
                    self.found = Some(found);
                }
            }
        }
    }
}

impl fmt::Display for Hunt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.found {
            Some(Found { seed, rule }) => write!(f, "found by seed {seed}, rule \"{rule}\"")?,
            None => write!(f, "NOT FOUND")?,
        }
        write!(f, " ({} seeds in {})", self.runs, short_span(self.took))?;
        if let Some(lowest) = self.failing_anyway.iter().min() {
            let count = self.failing_anyway.len();
            write!(f, "; seeds that also fail without the bug: {count}, such as {lowest}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_name_selects_one_bug_or_is_rejected() {
        let names: BTreeSet<_> = Bug::all().map(|bug| bug.name).collect();
        assert_eq!(names.len(), Bug::all().count());
        assert_eq!(Bug::named("ack-before-flush").unwrap().name, "ack-before-flush");
        assert!(Bug::named("ack-before").is_err());
    }

    #[test]
    fn a_bug_is_found_by_the_lowest_seed_that_passes_without_it() {
        let mut hunt = Hunt::default();
        hunt.add(Trial::Passed);
        hunt.add(Trial::FailsAnyway(2));
        assert!(!hunt.is_found());
        for seed in [4, 3, 5] {
            hunt.add(Trial::Found(Found { seed, rule: Rule::History }));
        }
        assert!(hunt.to_string().starts_with("found by seed 3,"), "{hunt}");
    }
}
