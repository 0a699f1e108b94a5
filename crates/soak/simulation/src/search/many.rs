//! Runs one seed or file after another, until one fails, all have passed, or a signal comes.

use std::{
    fmt, fs,
    ops::RangeInclusive,
    path::PathBuf,
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use anyhow::Result;
use walrus_types::time::short_span;

use super::{
    child,
    interrupt::{self, Interrupted},
    report::note,
    source::Source,
    totals::Totals,
    workers::Workers,
};
use crate::outcome::Failure;

const PROGRESS_EVERY: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct Search {
    pub(crate) work: Work,
    /// The seeds draw only damage to files.
    pub(crate) only_damage: bool,
    pub(crate) twice: bool,
    pub(crate) keep_going: bool,
}

#[derive(Debug)]
pub(crate) enum Work {
    /// Runs start for this time. Each is played to its end, so that one which hangs is found.
    NewSeeds {
        first: u64,
        time: Duration,
    },
    Seeds(RangeInclusive<u64>),
    Files(Vec<PathBuf>),
}

impl Search {
    /// Calls `failed` for each failure as soon as it is known.
    pub(crate) fn run(
        &self,
        workers: &Workers,
        mut failed: impl FnMut(&Source, &Failure) -> Result<()>,
    ) -> Result<Totals> {
        let began = Instant::now();
        let is_over = AtomicBool::new(false);
        let goes_on = || !is_over.load(Ordering::Relaxed) && !interrupt::has_come();
        let sources = self.work.sources(began, self.only_damage).take_while(|_| goes_on());
        let play = |source: Source| -> Result<_> {
            let played = if self.twice { child::play_twice(&source) } else { child::play(&source) };
            let outcome = match played {
                Err(error) if error.is::<Interrupted>() => return Ok(None),
                played => played?,
            };
            if outcome.failure.is_some() && !self.keep_going {
                is_over.store(true, Ordering::Relaxed);
            }
            Ok(Some((source, outcome)))
        };
        let mut totals = Totals::default();
        let mut noted = began;
        workers.run(sources, play, |played| {
            let Some((source, outcome)) = played else { return Ok(()) };
            if let Some(failure) = &outcome.failure {
                failed(&source, failure)?;
            }
            totals.add(source, outcome);
            if noted.elapsed() >= PROGRESS_EVERY {
                noted = Instant::now();
                note(&format!("after {}: {}", short_span(began.elapsed()), totals.progress()));
            }
            Ok(())
        })?;
        totals.took = began.elapsed();
        totals.is_interrupted = interrupt::has_come();
        // The processor time would include the runs that the interruption has ended.
        if !totals.is_interrupted {
            let plays: u32 = if self.twice { 2 } else { 1 };
            totals.cpu = cpu_of_children().map(|cpu| cpu / plays);
        }
        Ok(totals)
    }
}

impl Work {
    fn sources(
        &self,
        began: Instant,
        only_damage: bool,
    ) -> Box<dyn Iterator<Item = Source> + Send + '_> {
        let source = move |seed| Source::of_seed(seed, only_damage);
        match self {
            &Self::NewSeeds { first, time } => {
                let is_due = move |seed: &u64| *seed == first || began.elapsed() < time;
                Box::new((first..=u64::MAX).take_while(is_due).map(source))
            }
            Self::Seeds(seeds) => Box::new(seeds.clone().map(source)),
            Self::Files(files) => Box::new(files.iter().cloned().map(Source::File)),
        }
    }
}

impl fmt::Display for Work {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NewSeeds { first, time } => {
                write!(f, "seeds from {first} on for {}", short_span(*time))
            }
            Self::Seeds(seeds) => write!(f, "seeds {} to {}", seeds.start(), seeds.end()),
            Self::Files(files) => write!(f, "scenario files ({})", files.len()),
        }
    }
}

/// The user and system time of all children that have ended. The file has the numbers of
/// `getrusage`, which would need unsafe code.
fn cpu_of_children() -> Option<Duration> {
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    // The name of the program is field 2 and may have spaces. The times are fields 16 and 17.
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace().skip(13);
    let user: u64 = fields.next()?.parse().ok()?;
    let system: u64 = fields.next()?.parse().ok()?;
    let ticks_per_second = rustix::param::clock_ticks_per_second();
    Some(Duration::from_millis(((user + system) * 1000).checked_div(ticks_per_second)?))
}
