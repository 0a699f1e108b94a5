//! The sum of the runs of a search.

use std::{collections::BTreeMap, time::Duration};

use walrus_types::{rare::Branch, time::short_span};

use super::{report::table, source::Source};
use crate::outcome::{Failure, Outcome};

#[derive(Debug, Default)]
pub(crate) struct Totals {
    pub(crate) first_failed: Option<Failed>,
    pub(crate) is_interrupted: bool,
    /// The real time of the search.
    pub(crate) took: Duration,
    /// The processor time for playing each run once.
    pub(crate) cpu: Option<Duration>,
    runs: u64,
    simulated: Duration,
    broken_rules: BTreeMap<String, u64>,
    events: BTreeMap<String, u64>,
    counts: BTreeMap<String, u64>,
    /// The number of runs that have reached each branch.
    rare: BTreeMap<String, u64>,
}

#[derive(Debug)]
pub(crate) struct Failed {
    pub(crate) source: Source,
    pub(crate) failure: Failure,
}

impl Totals {
    pub(crate) fn add(&mut self, source: Source, outcome: Outcome) {
        let Outcome { failure, hash: _, simulated_ms, events, counts, rare } = outcome;
        self.runs += 1;
        self.simulated += Duration::from_millis(simulated_ms);
        for (name, times) in events {
            *self.events.entry(name).or_default() += times;
        }
        for (name, times) in counts {
            *self.counts.entry(name).or_default() += times;
        }
        for name in rare.into_keys() {
            *self.rare.entry(name).or_default() += 1;
        }
        if let Some(failure) = failure {
            *self.broken_rules.entry(failure.rule.to_string()).or_default() += 1;
            self.first_failed.get_or_insert(Failed { source, failure });
        }
    }

    pub(crate) fn progress(&self) -> String {
        let simulated = short_span(self.simulated);
        format!("{} of {} runs failed, {simulated} simulated", self.failed(), self.runs)
    }

    pub(crate) fn report(&self) -> String {
        let mut lines = table("events that took effect", &self.events);
        lines.extend(table("counts", &self.counts));
        lines.extend(table("rare branches, by the runs that reached them", &self.rare));
        let is_unreached = |branch: &&Branch| !self.rare.contains_key(branch.name());
        let unreached: Vec<_> = Branch::ALL.iter().filter(is_unreached).collect();
        let share = format!("{} of {}", unreached.len(), Branch::ALL.len());
        lines.push(format!("rare branches that no run has reached: {share}"));
        for branch in unreached {
            lines.push(format!("  {}: {}", branch.name(), branch.description()));
        }
        lines.extend(table("broken rules", &self.broken_rules));
        lines.push(format!(
            "simulated {} in {}",
            short_span(self.simulated),
            short_span(self.took)
        ));
        if let Some(cpu) = self.cpu.filter(|cpu| !cpu.is_zero()) {
            let speed = self.simulated.div_duration_f64(cpu);
            lines.push(format!("{speed:.1} simulated seconds for each second of CPU"));
        }
        lines.join("\n")
    }

    /// The last line of a search.
    pub(crate) fn verdict(&self) -> String {
        let runs = self.runs;
        match &self.first_failed {
            None if self.is_interrupted => {
                format!("INTERRUPTED: {runs} runs have ended, and passed")
            }
            None => format!("passed: {runs} of {runs} runs"),
            Some(first) => {
                format!("FAILED: {} of {runs} runs, first {}", self.failed(), first.source)
            }
        }
    }

    fn failed(&self) -> u64 {
        self.broken_rules.values().sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::outcome::Rule;

    #[test]
    fn the_report_describes_only_the_branches_that_no_run_has_reached() {
        let mut totals = Totals::default();
        let rare = [(Branch::ALL[0].name().to_owned(), 5)].into();
        totals.add(Source::Seed(1), Outcome { rare, ..Outcome::default() });
        totals.add(Source::Seed(2), Outcome::default());
        let report = totals.report();
        assert!(!report.contains(Branch::ALL[0].description()), "{report}");
        assert!(report.contains(Branch::ALL[1].description()), "{report}");
    }

    #[test]
    fn a_later_pass_does_not_hide_a_failure() {
        let mut totals = Totals::default();
        let failure = Some(Rule::History.broken("a record is lost"));
        totals.add(Source::Seed(1), Outcome { failure, ..Outcome::default() });
        totals.add(Source::Seed(2), Outcome::default());
        assert_eq!(totals.verdict(), "FAILED: 1 of 2 runs, first seed 1");
    }
}
