//! Finds out whether all clients continue, and what health says if they do not.

use std::{collections::BTreeMap, time::Duration};

use walrus_playbook::{
    run::{Progress, RunEntry, Sample},
    spec::{Does, PROGRESS_MAX, Phase, Playbook, Workload},
};

use crate::{error::Error, shared::Run};

/// A wait for every client to handle a record that was made after the wait began.
#[derive(Debug)]
pub struct Wait<'p> {
    /// The workloads that run, and for consumers the lag that they may keep.
    workloads: Vec<(&'p Workload, u64)>,
    since: u64,
    allowed_ms: u64,
    /// `None` until health is asked.
    health_was_ok: Option<bool>,
}

impl<'p> Wait<'p> {
    /// Begins at `since`. In the last phase consumers with a lag have to reach that time too.
    pub fn new(playbook: &'p Playbook, phase: &Phase, since: u64) -> Self {
        let ms = |time: Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        let running = || playbook.workloads.iter().filter(|workload| workload.runs_in(&phase.name));
        let is_written = |topic: &str| {
            running().any(|workload| workload.does.writes().is_some_and(|(to, _)| to == topic))
        };
        let lag = |workload: &'p Workload| match &workload.does {
            Does::Produce(_) => Some((workload, 0)),
            Does::Consume(load) if is_written(&load.topic) => {
                Some((workload, load.lag.map_or(0, ms)))
            }
            Does::Consume(_) | Does::Text(_) | Does::Churn(_) => None,
        };
        let mut workloads: Vec<_> = running().filter_map(lag).collect();
        let mut allowed_ms = ms(playbook.expect.progress.unwrap_or(PROGRESS_MAX));
        if playbook.phases.last().is_some_and(|last| last.name == phase.name) {
            allowed_ms +=
                workloads.iter_mut().map(|(_, lag)| std::mem::take(lag)).max().unwrap_or(0);
        }
        Self { workloads, since, allowed_ms, health_was_ok: None }
    }

    /// Whether the wait is over. Its result goes to the run log.
    ///
    /// # Errors
    /// The time is over, and a client has not gone on.
    pub async fn is_over(&mut self, run: &Run) -> Result<bool, Error> {
        let t = run.log.now();
        let stalled = self.stalled(&run.log.state().last);
        let waited = t - self.since;
        if !stalled.is_empty() && waited < self.allowed_ms {
            if waited >= self.allowed_ms / 2 {
                let is_ok = run.cluster.is_ok().await;
                self.health_was_ok = Some(is_ok && self.health_was_ok != Some(false));
            }
            return Ok(false);
        }
        let names = stalled.join("; ");
        let health_was_ok = self.health_was_ok == Some(true);
        let progress = Progress { since: self.since, stalled, health_was_ok };
        run.log.write(&RunEntry::Progress { t, progress });
        if names.is_empty() {
            Ok(true)
        } else {
            Err(Error::failed("clients do not continue", names))
        }
    }

    /// The workloads that have not gone on, by their last samples.
    fn stalled(&self, last: &BTreeMap<String, Sample>) -> Vec<String> {
        let stalled = |(Workload { name, .. }, lag): &(&Workload, u64)| match last
            .get(name)
            .and_then(|sample| sample.slowest)
        {
            Some(slowest) if slowest.made_ms + lag >= self.since => None,
            Some(slowest) => Some(format!("{name} in partition {}", slowest.partition)),
            None => Some(format!("{name} in all partitions")),
        };
        self.workloads.iter().filter_map(stalled).collect()
    }
}

#[cfg(test)]
mod tests {
    use walrus_playbook::{parse::parse, run::Slowest};

    use super::*;

    const PLAYBOOK: &str = "
playbook: 1
topics: {a: {}, unwritten: {}}
workloads:
  writers: {produce: a}
  late: {consume: a, lag: 5s}
  idle: {consume: unwritten}
  gone: {consume: a, phases: other}
phases: {other: {lasts: 1s}, first: {lasts: 1s}, last: {lasts: 1s}}
";

    #[test]
    fn a_client_goes_on_when_its_slowest_partition_has_a_new_record() {
        let read = |_: &std::path::Path| Ok(PLAYBOOK.to_owned());
        let playbook = parse("p.yaml".as_ref(), &[].into(), &read).unwrap();
        for (phase, writers, late, expected) in [
            (1, Some(10_000), Some(5_000), ""),
            (1, Some(9_999), Some(5_000), "writers in partition 2"),
            (1, None, Some(4_999), "writers in all partitions; late in partition 2"),
            (2, Some(10_000), Some(9_999), "late in partition 2"),
            (2, Some(10_000), Some(10_000), ""),
        ] {
            let sample = |made_ms: Option<u64>| Sample {
                slowest: made_ms.map(|made_ms| Slowest { partition: 2, made_ms }),
                ..Sample::default()
            };
            let last = [("writers".into(), sample(writers)), ("late".into(), sample(late))];
            let wait = Wait::new(&playbook, &playbook.phases[phase], 10_000);
            assert_eq!(wait.stalled(&last.into()).join("; "), expected);
        }
    }
}
