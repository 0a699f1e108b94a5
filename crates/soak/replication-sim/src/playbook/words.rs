//! The text output of simulations.

use std::{fmt, time::Duration};

use walrus_playbook::words::span;

use super::{Broken, Parameters, Progress, Shrunk, SimulationResult};

impl Parameters {
    /// The flags of `walrus-sim playbook` that repeat the simulation.
    #[must_use]
    pub fn flags(&self) -> String {
        let Self { seed, chance, only, from, until, as_clients } = self;
        let mut flags = format!("--seed {seed}");
        if let Some(chance) = chance.filter(|chance| chance != seed) {
            flags += &format!(" --chance {chance}");
        }
        if let Some(only) = only {
            let numbers: Vec<String> = only.iter().map(usize::to_string).collect();
            flags += &format!(
                " --only {}",
                if only.is_empty() { "none".into() } else { numbers.join(",") }
            );
        }
        if !from.is_zero() {
            flags += &format!(" --from {}ms", from.as_millis());
        }
        if let Some(until) = until {
            flags += &format!(" --until {}ms", until.as_millis());
        }
        if *as_clients {
            flags += " --as-clients";
        }
        flags
    }
}

impl fmt::Display for Progress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seeds, simulated, faults, acked, took } = self;
        let simulated = span(*simulated);
        let took = span(Duration::from_secs(took.as_secs()));
        write!(
            f,
            "{seeds} seeds, {simulated} simulated in {took}, {faults} faults, {acked} records"
        )
    }
}

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(invariant) = &self.invariant {
            writeln!(f, "broken invariant: {}", invariant.trim())?;
        }
        for anomaly in &self.anomalies {
            write!(f, "clients saw: {}: {}", anomaly.kind.words(), anomaly.count)?;
            match anomaly.examples.first() {
                Some(first) => {
                    writeln!(f, "; in {}/{}: {}", first.topic, first.partition, first.what)?;
                }
                None => writeln!(f)?,
            }
        }
        Ok(())
    }
}

impl fmt::Display for SimulationResult {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for event in &self.happened {
            writeln!(f, "  {:>16}  {}", span(Duration::from_millis(event.at_ms)), event.what)?;
        }
        if let Some(broken) = &self.broken {
            let at = span(Duration::from_millis(broken.at_ms));
            write!(f, "  {at:>16}  the run fails\n{broken}")?;
        }
        Ok(())
    }
}

impl fmt::Display for Shrunk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { parameters, result, before, tries } = self;
        let matter = match result.happened.len() {
            0 => "no fault is needed".to_owned(),
            1 => "1 fault is needed".to_owned(),
            needed => format!("{needed} faults are needed"),
        };
        writeln!(f, "seed {} fails; {matter} of {before} ({tries} lists tried):", parameters.seed)?;
        result.fmt(f)
    }
}
