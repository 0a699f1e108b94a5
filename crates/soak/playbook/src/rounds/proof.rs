//! Makes one verdict of those on the rounds, with the pairs of feature and event that were reached.

use super::{Round, Rounds, coverage::Coverage};
use crate::{
    judge::not_proven,
    run::{How, RunEntry},
    verdict::{Budget, Finding, Invariant, Outcome, Pair, RoundVerdict, RunVerdict, Unit},
};

/// Pairs that a finding names.
const NAMED_MAX: usize = 6;

/// The verdict on all rounds so far.
#[derive(Debug)]
pub struct Proof(RunVerdict);

impl Proof {
    #[must_use]
    pub fn new(rounds: &Rounds) -> Self {
        let mut pairs = Vec::new();
        for feature in &rounds.features {
            for event in rounds.first.iter().chain(&rounds.events) {
                pairs.push(Pair {
                    feature: feature.name.clone(),
                    event: event.name.clone(),
                    reached: 0,
                    excluded: !feature.allows(event),
                });
            }
        }
        Self(RunVerdict { pairs, ..RunVerdict::empty(Outcome::Pass) })
    }

    /// Adds a round with its run log. `folder` has its report, and `playbook` is its text. Returns
    /// the pairs that it has reached.
    pub fn add<'r>(
        &mut self,
        round: &Round<'r>,
        verdict: &RunVerdict,
        log: &[RunEntry],
        (folder, playbook): (String, String),
    ) -> Vec<(&'r str, &'r str)> {
        let Coverage { reached, unseen } = Coverage::of(round, log);
        for pair in &mut self.0.pairs {
            if reached.contains(&(&pair.feature, &pair.event)) {
                pair.reached += 1;
            }
        }
        self.merge(round.number, verdict);
        self.0.rounds.push(RoundVerdict {
            number: round.number,
            outcome: verdict.outcome,
            what: round.words(),
            codes: verdict.findings.iter().map(|finding| finding.code.clone()).collect(),
            unseen,
            folder,
            playbook: (verdict.outcome == Outcome::Fail).then_some(playbook),
        });
        reached
    }

    /// Adds the findings, counts, invariants and budgets of the round with this number.
    fn merge(&mut self, number: u32, verdict: &RunVerdict) {
        let all = &mut self.0;
        for finding in &verdict.findings {
            let what = format!("round {number}: {}", finding.what);
            all.findings.push(Finding { what, ..finding.clone() });
        }
        all.seen.add(&verdict.seen);
        for invariant in &verdict.invariants {
            match all.invariants.iter_mut().find(|known| known.what == invariant.what) {
                Some(known) => add_up(known, invariant),
                None => all.invariants.push(invariant.clone()),
            }
        }
        for budget in &verdict.budgets {
            match all.budgets.iter_mut().find(|known| known.name == budget.name) {
                Some(known) => keep_worst(known, budget),
                None => all.budgets.push(budget.clone()),
            }
        }
    }

    /// Whether only further rounds can decide the verdict: pairs are missing, and none has failed.
    #[must_use]
    pub fn needs_more(&self) -> bool {
        let has_failed = self.0.rounds.iter().any(|round| round.outcome == Outcome::Fail);
        !has_failed && self.0.pairs.iter().any(Pair::is_missing)
    }

    /// The verdict on a run that has ended like this; `None`: it continues.
    #[must_use]
    pub fn verdict(&self, how: Option<&How>) -> RunVerdict {
        let mut verdict = self.0.clone();
        verdict.findings.extend(early_end(how, verdict.rounds.len()));
        verdict.findings.extend(missing_pairs(&verdict.pairs));
        verdict.findings.sort_by_key(|finding| std::cmp::Reverse(finding.outcome));
        verdict.outcome = verdict.findings.first().map_or(Outcome::Pass, |first| first.outcome);
        verdict
    }
}

/// The finding for a run that has not finished, after this number of rounds with a verdict.
fn early_end(how: Option<&How>, rounds: usize) -> Option<Finding> {
    let again = "run the playbook again until it ends";
    match how {
        Some(How::Finished) => None,
        Some(How::Stopped) => {
            Some(not_proven("stopped", format!("the run was stopped in round {rounds}"), again))
        }
        Some(How::Broken(why)) => {
            let what = format!("round {} has no verdict: {why}", rounds + 1);
            Some(not_proven("broken", what, "fix the cause and run the playbook again"))
        }
        None => {
            Some(not_proven("cut-off", format!("the run log ends after round {rounds}"), again))
        }
    }
}

/// The finding for the pairs that no round has reached.
fn missing_pairs(pairs: &[Pair]) -> Option<Finding> {
    let mut missing = Vec::new();
    for pair in pairs.iter().filter(|pair| pair.is_missing()) {
        missing.push(format!("{} with {}", pair.feature, pair.event));
    }
    if missing.is_empty() {
        return None;
    }
    let possible = pairs.iter().filter(|pair| !pair.excluded).count();
    let named = missing[..missing.len().min(NAMED_MAX)].join(", ");
    let more = if missing.len() > NAMED_MAX { ", and more" } else { "" };
    let what = format!(
        "pairs of feature and event were never reached: {} of {possible}; {named}{more}",
        missing.len()
    );
    let next = "run the playbook for longer with --for; `unseen` of each round in report.json \
                names the counts that were missing";
    Some(not_proven("pair-not-reached", what, next))
}

fn add_up(known: &mut Invariant, other: &Invariant) {
    known.outcome = known.outcome.max(other.outcome);
    known.exercised += other.exercised;
    known.broken += other.broken;
    known.wanted |= other.wanted;
}

/// Each round has the budgets, so the verdict shows the worst value.
fn keep_worst(known: &mut Budget, other: &Budget) {
    known.outcome = known.outcome.max(other.outcome);
    known.measured = match (known.unit, known.measured, other.measured) {
        (Unit::Records, Some(one), Some(other)) => Some(one.min(other)),
        (_, one, other) => one.max(other),
    };
}
