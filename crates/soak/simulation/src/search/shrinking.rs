//! Plays the candidates of the shrinker, and keeps the smallest one that fails in a file.

use std::{fs, path::Path};

use anyhow::{Context as _, Result, ensure};

use super::{
    child, file,
    report::{self, note},
    shrinker::{Candidate, Shrinker},
    source::Source,
    workers::Workers,
};
use crate::{
    outcome::{Failure, Rule},
    scenario::Scenario,
};

#[derive(Debug)]
pub(crate) struct Shrinking<'a> {
    pub(crate) source: &'a Source,
    pub(crate) failure: &'a Failure,
    pub(crate) runs_max: usize,
    /// The directory for the result.
    pub(crate) keep: &'a Path,
}

impl Shrinking<'_> {
    /// Returns the text that shows the result. The file always has the smallest scenario so far, so
    /// an interruption loses nothing.
    pub(crate) fn run(&self, workers: &Workers) -> Result<String> {
        ensure!(
            self.failure.rule != Rule::RunRepeats,
            "its runs do not repeat; compare the logs of two runs instead"
        );
        let original = self.source.scenario()?;
        let path = self.keep.join(self.source.shrunken_name());
        let mut failure = self.failure.clone();
        self.save(&path, &original, &failure)?;
        let runs_max = self.runs_max;
        note(&format!(
            "shrinking {} into {}, in at most {runs_max} runs",
            self.source,
            path.display()
        ));
        let before = size(&original);
        let mut shrinker = Shrinker::new(original, runs_max);
        loop {
            let candidates = shrinker.candidates(workers.count());
            if candidates.is_empty() {
                break;
            }
            let failures = self.play_all(&candidates, workers)?;
            let mut failed = Vec::new();
            for (candidate, found) in candidates.into_iter().zip(failures) {
                let Some(found) = found else { continue };
                if failed.is_empty() {
                    self.save(&path, &candidate.scenario, &found)?;
                    note(&format!(
                        "  after {} runs: {}",
                        shrinker.runs(),
                        size(&candidate.scenario)
                    ));
                    failure = found;
                }
                failed.push(candidate);
            }
            shrinker.keep(failed);
        }
        let smallest = shrinker.smallest();
        Ok(format!(
            "{}\nbefore shrinking: {before}\nafter {} runs: {}\n{}",
            file::to_yaml(smallest)?,
            shrinker.runs(),
            size(smallest),
            report::failure(&Source::File(path), &failure)
        ))
    }

    /// The failure of each candidate, if it is like the original one.
    fn play_all(
        &self,
        candidates: &[Candidate],
        workers: &Workers,
    ) -> Result<Vec<Option<Failure>>> {
        let mut failures = vec![None; candidates.len()];
        workers.run(
            candidates.iter().enumerate(),
            |(index, candidate)| Ok((index, play(&candidate.scenario)?)),
            |(index, found)| {
                failures[index] = found.filter(|found| found.is_like(self.failure));
                Ok(())
            },
        )?;
        Ok(failures)
    }

    fn save(&self, path: &Path, scenario: &Scenario, failure: &Failure) -> Result<()> {
        let yaml = file::to_yaml(scenario)?;
        let text = format!("# This scenario has broken the rule \"{}\".\n{yaml}", failure.rule);
        fs::create_dir_all(self.keep).and_then(|()| fs::write(path, text)).with_context(|| {
            format!("cannot write {}; choose another directory with --keep", path.display())
        })
    }
}

fn play(scenario: &Scenario) -> Result<Option<Failure>> {
    let temporary = tempfile::NamedTempFile::new().context("cannot create a temporary file")?;
    fs::write(temporary.path(), file::to_yaml(scenario)?)
        .context("cannot write a temporary file")?;
    Ok(child::play(&Source::File(temporary.path().to_owned()))?.failure)
}

fn size(scenario: &Scenario) -> String {
    format!(
        "events {}, workloads {}, topics {}, nodes {}, {} ms",
        scenario.events.len(),
        scenario.workloads.len(),
        scenario.topics.len(),
        scenario.cluster.nodes,
        scenario.lasts_ms
    )
}
