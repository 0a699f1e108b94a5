//! Searches for planted bugs, to prove that the simulation finds such faults.

use std::{
    collections::BTreeMap,
    env, fmt, fs,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;
use walrus_types::{
    planted::{OF_DAMAGED_FILES, OF_SECOND_SITE, OF_SIMULATION},
    time::short_span,
};

use super::{child, source::Source, workers::Workers};
use crate::{outcome::Rule, scenario::Scenario};

/// The environment variable that enables a planted bug.
pub(super) const VARIABLE: &str = "WALRUS_PLANTED";

/// The directory of this crate, with `planted.yaml` and the kept scenarios.
const DIRECTORY: &str = env!("CARGO_MANIFEST_DIR");

/// An entry of `planted.yaml`: a run that is known to find a bug.
#[derive(Debug, Deserialize)]
#[serde(untagged)]
enum Finder {
    Seed(u64),
    /// The name of a kept scenario.
    Scenario(String),
}

fn read_finders() -> Result<BTreeMap<String, Finder>> {
    let path = Path::new(DIRECTORY).join("planted.yaml");
    let cannot_read = || format!("cannot read {}", path.display());
    let text = fs::read_to_string(&path).with_context(cannot_read)?;
    serde_yaml::from_str(&text).with_context(cannot_read)
}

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
    /// The runs that also fail without the bug. They prove nothing about it.
    failing_anyway: Vec<Source>,
    took: Duration,
}

#[derive(Debug)]
struct Found {
    source: Source,
    rule: Rule,
}

enum Trial {
    Passed,
    FailsAnyway(Source),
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

    /// Plays the run that is known to find the bug. If it no longer does, plays seeds from 1 on, until
    /// one finds the bug or `time` has passed.
    pub(crate) fn hunt(self, workers: &Workers, time: Duration) -> Result<Hunt> {
        let began = Instant::now();
        let mut hunt = Hunt::default();
        if let Some(source) = self.finder()? {
            hunt.add(self.try_out(source)?);
        }
        let is_found = AtomicBool::new(hunt.is_found());
        let is_due = |seed: &u64| *seed == 1 || began.elapsed() < time;
        let seeds =
            (1..=u64::MAX).take_while(|seed| is_due(seed) && !is_found.load(Ordering::Relaxed));
        let needs_damage = self.is_among(&OF_DAMAGED_FILES);
        let needs_application = self.is_among(&OF_SECOND_SITE);
        let seeds =
            seeds.filter(|seed| !needs_application || Scenario::of_seed(*seed).has_application());
        let play = |seed: u64| -> Result<Trial> {
            let trial = self.try_out(Source::of_seed(seed, needs_damage))?;
            is_found.fetch_or(matches!(trial, Trial::Found(_)), Ordering::Relaxed);
            Ok(trial)
        };
        workers.run(seeds, play, |trial| {
            hunt.add(trial);
            Ok(())
        })?;
        hunt.took = began.elapsed();
        Ok(hunt)
    }

    fn is_among(self, bugs: &[(&str, &str)]) -> bool {
        bugs.iter().any(|(name, _effect)| *name == self.name)
    }

    fn finder(self) -> Result<Option<Source>> {
        let Some(finder) = read_finders()?.remove(self.name) else { return Ok(None) };
        Ok(Some(match finder {
            Finder::Seed(seed) => Source::of_seed(seed, self.is_among(&OF_DAMAGED_FILES)),
            Finder::Scenario(name) => {
                Source::File(Path::new(DIRECTORY).join(format!("scenarios/{name}.yaml")))
            }
        }))
    }

    fn try_out(self, source: Source) -> Result<Trial> {
        let Some(failure) = child::play_with_bug(&source, self.name)?.failure else {
            return Ok(Trial::Passed);
        };
        if child::play(&source)?.failure.is_some() {
            return Ok(Trial::FailsAnyway(source));
        }
        Ok(Trial::Found(Found { source, rule: failure.rule }))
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
            Trial::FailsAnyway(source) => self.failing_anyway.push(source),
            // The lowest seed counts, so that the result does not depend on the number of workers.
            Trial::Found(found) => {
                if self.found.as_ref().is_none_or(|earlier| found.source < earlier.source) {
                    self.found = Some(found);
                }
            }
        }
    }
}

impl fmt::Display for Hunt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.found {
            Some(Found { source, rule }) => write!(f, "found by {source}, rule \"{rule}\"")?,
            None => write!(f, "NOT FOUND")?,
        }
        write!(f, " ({} runs in {})", self.runs, short_span(self.took))?;
        if let Some(lowest) = self.failing_anyway.iter().min() {
            let count = self.failing_anyway.len();
            write!(f, "; runs that also fail without the bug: {count}, such as {lowest}")?;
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
    fn each_known_finder_is_a_run_for_a_planted_bug() {
        for name in read_finders().unwrap().keys() {
            let source = Bug::named(name).unwrap().finder().unwrap().unwrap();
            assert!(source.scenario().is_ok(), "{name}: {source}");
        }
    }

    #[test]
    fn each_bug_of_a_second_site_has_a_scenario_with_an_application() {
        for (name, _effect) in OF_SECOND_SITE {
            let source = Bug::named(name).unwrap().finder().unwrap().unwrap();
            assert!(source.scenario().unwrap().has_application(), "{name}");
        }
    }

    #[test]
    fn a_bug_is_found_by_the_lowest_seed_that_passes_without_it() {
        let mut hunt = Hunt::default();
        hunt.add(Trial::Passed);
        hunt.add(Trial::FailsAnyway(Source::Seed(2)));
        assert!(!hunt.is_found());
        for seed in [4, 3, 5] {
            hunt.add(Trial::Found(Found { source: Source::Seed(seed), rule: Rule::History }));
        }
        assert!(hunt.to_string().starts_with("found by seed 3,"), "{hunt}");
    }
}
