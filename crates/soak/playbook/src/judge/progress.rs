//! Judges whether all clients continued after the faults, and whether health said so if they did not.

use super::story::Story;
use crate::{
    run::Progress,
    spec::{Playbook, Until},
    verdict::{Finding, Invariant, Outcome, Unit},
};

/// The invariants of progress and of health, and a finding for each that was violated.
pub(super) fn judged(playbook: &Playbook, story: &Story) -> (Vec<Invariant>, Vec<Finding>) {
    if !playbook.phases.iter().any(|phase| phase.until == Some(Until::Progress)) {
        return (Vec::new(), Vec::new());
    }
    let stalls = || story.progress.iter().filter(|(_, progress)| !progress.stalled.is_empty());
    let unnoticed = || stalls().filter(|(_, progress)| progress.health_was_ok);
    let invariant = |what: &str, broken: usize| {
        let outcome = match (broken, story.progress.len()) {
            (1.., _) => Outcome::Fail,
            (0, 0) => Outcome::NotProven,
            (0, _) => Outcome::Pass,
        };
        let exercised = story.progress.len() as u64;
        let broken = broken as u64;
        Invariant { what: what.to_owned(), outcome, exercised, broken, wanted: true }
    };
    let invariants = vec![
        invariant("every client continues after the faults", stalls().count()),
        invariant("health is not OK while a client cannot continue", unnoticed().count()),
    ];
    let finding = |code: &str, what: &str, next: &str, (t, progress): &(u64, Progress)| Finding {
        outcome: Outcome::Fail,
        code: code.to_owned(),
        what: format!(
            "{what} for {}, from {} after the start{}: {}",
            Unit::Ms.words(t.saturating_sub(progress.since)),
            Unit::Ms.words(progress.since),
            story.meanwhile(progress.since),
            progress.stalled.join("; ")
        ),
        next: next.to_owned(),
        examples: Vec::new(),
    };
    let stalled = stalls().next().map(|first| {
        let next = "read the errors of these clients in the directory clients, and the log of \
                    the partition's leader";
        finding("stalled", "clients did not continue", next, first)
    });
    let unnoticed = unnoticed().next().map(|first| {
        let next = "find the cause in the logs of the nodes; health needs a finding for it";
        finding("false-health", "health was OK while clients did not continue", next, first)
    });
    (invariants, stalled.into_iter().chain(unnoticed).collect())
}
