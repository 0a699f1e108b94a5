//! What a playbook will do and when, as text and as JSON.

mod load;

use std::time::Duration;

use serde::Serialize;

use self::load::{cluster, topic, workload};
use crate::{
    rounds::{Draws, Rounds},
    spec::{Expect, Playbook, Who},
    timeline::{Scheduled, Timeline},
    words::{bytes, span},
};

/// Rounds that are listed.
const ROUNDS_MAX: usize = 200;

/// A playbook with its timeline.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Explained {
    /// Seed of the timeline.
    pub seed: u64,
    /// Whether the seed was random, so that another run without `--seed` has another timeline.
    pub seed_is_drawn: bool,
    /// Length of all phases, without preparation and reading back.
    pub lasts_ms: u128,
    /// Phases and faults, by their times.
    pub timeline: Vec<Event>,
    /// The playbook with all defaults.
    pub playbook: Playbook,
}

/// A phase or a fault of the timeline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Event {
    pub at_ms: u128,
    /// The phase that begins, or to which the fault belongs.
    pub phase: String,
    /// The fault's name in the playbook; none for a phase.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault: Option<&'static str>,
    /// The description.
    pub what: String,
    /// How long it lasts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub lasts_ms: Option<u128>,
    /// Whether it is a random fault.
    pub is_random: bool,
}

impl Explained {
    #[must_use]
    pub fn new(playbook: Playbook, seed: u64, seed_is_drawn: bool) -> Self {
        if let Some(rounds) = &playbook.rounds {
            let lasts_ms = rounds.lasts.as_millis();
            let timeline = of_rounds(rounds, seed);
            return Self { seed, seed_is_drawn, lasts_ms, timeline, playbook };
        }
        let timeline = Timeline::new(&playbook, seed);
        let phases = timeline.phases.iter().map(|phase| Event {
            at_ms: phase.begins.as_millis(),
            phase: phase.name.clone(),
            fault: None,
            what: phase.name.clone(),
            lasts_ms: Some((phase.ends - phase.begins).as_millis()),
            is_random: false,
        });
        let faults = timeline.actions.iter().map(|scheduled| Event {
            at_ms: scheduled.at.as_millis(),
            phase: timeline.phases[scheduled.phase].name.clone(),
            fault: Some(scheduled.action.fault.name()),
            what: what(scheduled),
            lasts_ms: scheduled.lasts.map(|lasts| lasts.as_millis()),
            is_random: scheduled.is_random,
        });
        let mut events: Vec<Event> = phases.chain(faults).collect();
        events.sort_by_key(|event| event.at_ms);
        let lasts_ms = timeline.ends.as_millis();
        Self { seed, seed_is_drawn, lasts_ms, timeline: events, playbook }
    }

    /// The explanation as text.
    #[must_use]
    pub fn text(&self) -> String {
        let playbook = &self.playbook;
        let mut text = playbook.name.clone();
        if let Some(about) = &playbook.about {
            text += &format!(": {}", about.trim());
        }
        text += &format!("\n\nCluster  {}\n", cluster(&playbook.cluster));
        section(&mut text, "Topics", playbook.topics.iter().map(topic));
        section(&mut text, "Load", playbook.workloads.iter().map(workload));
        text += "\nTime      What happens\n";
        let mut is_random = false;
        for event in &self.timeline {
            is_random |= event.is_random;
            let at = clock(event.at_ms);
            let lasts = event.lasts_ms.map_or_else(String::new, |ms| {
                let lasts = span(Duration::from_millis(u64::try_from(ms).unwrap_or(u64::MAX)));
                format!(", for {lasts}")
            });
            let indent = if event.fault.is_some() { "  " } else { "" };
            let star = if event.is_random { " *" } else { "" };
            text += &format!("{at:<10}{indent}{}{lasts}{star}\n", event.what);
        }
        let end = match playbook.rounds {
            Some(_) => {
                "further rounds begin only for missing pairs; rounds that wait leave time for fewer"
            }
            None => "the load ends; new consumers read all topics",
        };
        text += &format!("{:<10}{end}\n", clock(self.lasts_ms));
        if is_random {
            let again = if self.seed_is_drawn { "; another run has another seed" } else { "" };
            text += &format!("\n* random, by seed {}{again}\n", self.seed);
        }
        section(&mut text, "Must hold", expectations(&playbook.expect).into_iter());
        text
    }
}

/// The rounds that fit into the run if none of them has to wait.
fn of_rounds(rounds: &Rounds, seed: u64) -> Vec<Event> {
    let mut events = Vec::new();
    let mut at = Duration::ZERO;
    for round in Draws::new(rounds, seed).take(ROUNDS_MAX) {
        let phase = format!("round {}", round.number);
        let lasts = round.lasts();
        let what = format!("{phase}: {}", round.words());
        let lasts_ms = Some(lasts.as_millis());
        events.push(Event {
            at_ms: at.as_millis(),
            phase,
            fault: None,
            what,
            lasts_ms,
            is_random: true,
        });
        at += lasts;
        if at >= rounds.lasts {
            break;
        }
    }
    events
}

fn what(scheduled: &Scheduled) -> String {
    scheduled
        .action
        .fault
        .in_words(&scheduled.action.on.as_ref().map(Who::to_string).unwrap_or_default())
}

fn section(text: &mut String, head: &str, lines: impl Iterator<Item = String>) {
    let lines: Vec<String> = lines.map(|line| format!("  {line}\n")).collect();
    if !lines.is_empty() {
        *text += &format!("\n{head}\n{}", lines.concat());
    }
}

/// `1:02:03`, with milliseconds unless they are 0.
fn clock(ms: u128) -> String {
    let hours = ms / 3_600_000;
    let minutes = ms / 60_000 % 60;
    let seconds = ms / 1_000 % 60;
    let part = if ms.is_multiple_of(1_000) { String::new() } else { format!(".{:03}", ms % 1_000) };
    if hours == 0 {
        format!("{minutes}:{seconds:02}{part}")
    } else {
        format!("{hours}:{minutes:02}:{seconds:02}{part}")
    }
}

fn expectations(expect: &Expect) -> Vec<String> {
    let mut lines = vec!["no acknowledged record is lost, duplicated or reordered".to_owned()];
    let mut add = |what: &str, value: Option<String>| {
        lines.extend(value.map(|value| format!("{what} {value}")));
    };
    add("the longest pause of a partition is at most", expect.longest_pause.map(span));
    add("99% of records are acknowledged within", expect.p99.map(span));
    let errors = expect.errors_per_million;
    add(
        "sends that fail or have an unknown outcome:",
        errors.map(|errors| format!("at most {errors} per million")),
    );
    add("the cluster is healthy again after each fault within", expect.recovery.map(span));
    add("nodes copy at most", expect.bytes_moved.map(bytes));
    add(
        "the number of acknowledged records is at least",
        expect.records.map(|records| records.to_string()),
    );
    add("all clients continue after the faults within", expect.progress.map(span));
    lines
}

#[cfg(test)]
mod tests;
