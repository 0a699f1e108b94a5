//! Makes one verdict of those on the rounds, with the pairs of feature and event that were reached.

use std::collections::BTreeMap;

use super::{Evidence, Round, Rounds};
use crate::{
    judge::not_proven,
    run::{How, RunEntry},
    verdict::{Budget, Finding, Outcome, Pair, RoundVerdict, Unit, Verdict},
};

/// Pairs that a finding names.
const NAMED_MAX: usize = 6;

/// The verdict on all rounds so far.
#[derive(Debug)]
pub struct Proof(Verdict);

impl Proof {
    #[must_use]
    pub fn new(rounds: &Rounds) -> Self {
        let pairs = rounds.features.iter().flat_map(|feature| {
            rounds.first.iter().chain(&rounds.events).map(|event| Pair {
                feature: feature.name.clone(),
                event: event.name.clone(),
                reached: 0,
                excluded: !feature.allows(event),
            })
        });
        Self(Verdict { pairs: pairs.collect(), ..Verdict::empty(Outcome::Pass) })
    }

    /// Adds a round with its run log. `folder` has its report, and `playbook` is its text. Returns
    /// the pairs that it has reached.
    pub fn add<'r>(
        &mut self,
        round: &Round<'r>,
        verdict: &Verdict,
        log: &[RunEntry],
        (folder, playbook): (String, String),
    ) -> Vec<(&'r str, &'r str)> {
        let all = &mut self.0;
        let number = round.number;
        let mut unseen = Vec::new();
        let mut reached = Vec::new();
        for event in round.all_events() {
            let Some(window) = Window::of(&event.name, log) else { continue };
            for feature in &round.features {
                match feature.shown_by.iter().find(|evidence| !window.shows(evidence, log)) {
                    Some(evidence) => unseen.push(format!("{}: no {evidence}", event.name)),
                    None => reached.push((&*feature.name, &*event.name)),
                }
            }
        }
        for pair in &mut all.pairs {
            pair.reached += u32::from(reached.contains(&(&pair.feature, &pair.event)));
        }
        all.findings.extend(verdict.findings.iter().map(|finding| Finding {
            what: format!("round {number}: {}", finding.what),
            ..finding.clone()
        }));
        all.seen.add(&verdict.seen);
        for invariant in &verdict.invariants {
            let Some(known) = all.invariants.iter_mut().find(|it| it.what == invariant.what) else {
                all.invariants.push(invariant.clone());
                continue;
            };
            known.outcome = known.outcome.max(invariant.outcome);
            known.exercised += invariant.exercised;
            known.broken += invariant.broken;
            known.wanted |= invariant.wanted;
        }
        for budget in &verdict.budgets {
            match all.budgets.iter_mut().find(|known| known.name == budget.name) {
                Some(known) => keep_worst(known, budget),
                None => all.budgets.push(budget.clone()),
            }
        }
        all.rounds.push(RoundVerdict {
            number,
            outcome: verdict.outcome,
            what: round.words(),
            codes: verdict.findings.iter().map(|finding| finding.code.clone()).collect(),
            unseen,
            folder,
            playbook: (verdict.outcome == Outcome::Fail).then_some(playbook),
        });
        reached
    }

    /// Whether only further rounds can decide the verdict: pairs are missing, and none has failed.
    #[must_use]
    pub fn needs_more(&self) -> bool {
        let has_failed = self.0.rounds.iter().any(|round| round.outcome == Outcome::Fail);
        !has_failed && self.0.pairs.iter().any(Pair::is_missing)
    }

    /// The verdict on a run that has ended like this; `None`: it goes on.
    #[must_use]
    pub fn verdict(&self, how: Option<&How>) -> Verdict {
        let mut verdict = self.0.clone();
        let rounds = verdict.rounds.len();
        let again = "run the playbook again until it ends";
        verdict.findings.extend(match how {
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
        });
        let missing = verdict.pairs.iter().filter(|pair| pair.is_missing());
        let missing: Vec<String> =
            missing.map(|pair| format!("{} with {}", pair.feature, pair.event)).collect();
        if !missing.is_empty() {
            let more = if missing.len() > NAMED_MAX { ", and more" } else { "" };
            let what = format!(
                "pairs of feature and event were never reached: {} of {}; {}{more}",
                missing.len(),
                verdict.pairs.iter().filter(|pair| !pair.excluded).count(),
                missing[..missing.len().min(NAMED_MAX)].join(", ")
            );
            let next = "run the playbook for longer with --for; `unseen` of each round in report.json \
                        names the counts that were missing";
            verdict.findings.push(not_proven("pair-not-reached", what, next));
        }
        verdict.findings.sort_by_key(|finding| std::cmp::Reverse(finding.outcome));
        verdict.outcome = verdict.findings.first().map_or(Outcome::Pass, |first| first.outcome);
        verdict
    }
}

/// Each round has the budgets, so the verdict shows the worst value.
fn keep_worst(known: &mut Budget, other: &Budget) {
    known.outcome = known.outcome.max(other.outcome);
    known.measured = match (known.unit, known.measured, other.measured) {
        (Unit::Records, Some(one), Some(other)) => Some(one.min(other)),
        (_, one, other) => one.max(other),
    };
}

/// When an event began and took effect, and when the next one began.
#[derive(Debug, Clone, Copy)]
struct Window {
    began: u64,
    took: u64,
    next: u64,
}

impl Window {
    /// `None` if the event of this phase had no effect, or has failed.
    fn of(phase: &str, log: &[RunEntry]) -> Option<Self> {
        let is_phase =
            |entry: &RunEntry| matches!(entry, RunEntry::Phase { name, .. } if name == phase);
        let rest = &log[log.iter().position(is_phase)? + 1..];
        let mut own = None;
        let mut took = None;
        let mut next = u64::MAX;
        let mut is_over = false;
        for entry in rest {
            match (entry, own) {
                (RunEntry::Phase { .. }, _) => is_over = true,
                (RunEntry::Began { t, id, .. }, None) if !is_over => own = Some((*t, *id)),
                (RunEntry::Began { t, .. }, _) => next = next.min(*t),
                (RunEntry::Took { t, id, .. }, Some((_, own))) if *id == own => took = Some(*t),
                (RunEntry::Failed { id, .. }, Some((_, own))) if *id == own => return None,
                _ => {}
            }
        }
        Some(Self { began: own?.0, took: took?, next })
    }

    /// Whether a count rose before the event, and again between its effect and the next event.
    fn shows(self, evidence: &Evidence, log: &[RunEntry]) -> bool {
        let mut before = false;
        let mut after = false;
        let mut known = &BTreeMap::new();
        for entry in log {
            let t = match (entry, &evidence.workload) {
                (RunEntry::Sample { t, workload, sample }, Some(wanted))
                    if workload == wanted && sample.count(&evidence.count) > 0 =>
                {
                    *t
                }
                (RunEntry::Reached { t, counts }, None) => {
                    let value = |of: &BTreeMap<String, u64>| of.get(&evidence.count).copied();
                    if value(counts) <= value(std::mem::replace(&mut known, counts)).or(Some(0)) {
                        continue;
                    }
                    *t
                }
                _ => continue,
            };
            before |= t <= self.began;
            after |= self.took < t && t <= self.next;
        }
        before && after
    }
}
