//! One run in a process of its own.

use std::{
    fs::File,
    io::{Read as _, Seek as _, SeekFrom},
    os::unix::process::CommandExt as _,
    process::{self, Child, Command, ExitStatus, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use rustix::process::{Pid, Signal, getppid, set_parent_process_death_signal};

use super::{
    interrupt::{self, Interrupted},
    planted,
    source::Source,
};
use crate::outcome::{Outcome, Rule};

/// Unlike the path of the program, this stays the same program if it is rebuilt during a search.
const THIS_PROGRAM: &str = "/proc/self/exe";
const REAL_TIME_MAX: Duration = Duration::from_secs(600);
const LOOK_EVERY: Duration = Duration::from_millis(20);
/// A signal for a group of processes may end a child before it reaches the parent.
const SIGNAL_LAG_MAX: Duration = Duration::from_millis(500);
const OUTPUT_BYTES_MAX: u64 = 4 << 20;
const ERROR_BYTES_MAX: u64 = 8 << 10;

/// Plays a scenario in a child process. A child that ends without an outcome has failed; an error
/// means that it could not be started or observed, or is [`Interrupted`].
pub(crate) fn play(source: &Source) -> Result<Outcome> {
    play_in(Command::new(THIS_PROGRAM), source)
}

/// Like [`play`], with the planted bug of this name.
pub(crate) fn play_with_bug(source: &Source, bug: &str) -> Result<Outcome> {
    let mut command = Command::new(THIS_PROGRAM);
    command.env(planted::VARIABLE, bug);
    play_in(command, source)
}

fn play_in(mut command: Command, source: &Source) -> Result<Outcome> {
    // A pipe would block a child that writes more than its parent has read.
    let mut output = tempfile::tempfile().context("cannot create a temporary file")?;
    let mut errors = tempfile::tempfile().context("cannot create a temporary file")?;
    command.arg0("walrus-simulation");
    command.args(["run", "--json", "--no-shrink", "--parent"]).arg(process::id().to_string());
    match source {
        Source::Seed(seed) => command.arg("--seed").arg(seed.to_string()),
        Source::DamageSeed(seed) => command.args(["--damage", "--seed"]).arg(seed.to_string()),
        Source::File(path) => command.arg("--").arg(path),
    };
    command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(errors.try_clone()?);
    let mut child = command.spawn().context("cannot start a process for a run")?;
    let status = wait(&mut child).context("cannot wait for the process of a run")?;
    if status.is_some_and(interrupt::has_killed) && !interrupt::has_come() {
        thread::sleep(SIGNAL_LAG_MAX);
    }
    if status.is_none_or(interrupt::has_killed) && interrupt::has_come() {
        return Err(Interrupted.into());
    }
    Ok(judge(status, &tail(&mut output, OUTPUT_BYTES_MAX)?, &tail(&mut errors, ERROR_BYTES_MAX)?))
}

/// Plays a scenario in two processes. It fails if their outcomes differ.
pub(crate) fn play_twice(source: &Source) -> Result<Outcome> {
    let first = play(source)?;
    let second = play(source)?;
    for outcome in [&first, &second] {
        // The real clock or a signal has ended such a run, so it cannot be expected to repeat.
        let rule = outcome.failure.as_ref().map(|failure| failure.rule);
        if matches!(rule, Some(Rule::RunEnds | Rule::TimePasses)) {
            return Ok(outcome.clone());
        }
    }
    if first == second {
        return Ok(first);
    }
    let what = format!("two processes differ in {}", first.differences(&second).join("\n"));
    Ok(Outcome { failure: Some(Rule::RunRepeats.broken(what)), ..first })
}

/// Has the system kill this process when the thread that started it ends, for whatever reason.
pub(crate) fn end_with(parent: i32) -> Result<()> {
    set_parent_process_death_signal(Some(Signal::KILL))
        .context("cannot arrange to end with the parent process")?;
    ensure!(Pid::as_raw(getppid()) == parent, "the parent process {parent} has ended");
    Ok(())
}

/// `None` means that the child was killed, because it took too long or the search is interrupted.
fn wait(child: &mut Child) -> Result<Option<ExitStatus>> {
    let began = Instant::now();
    while began.elapsed() < REAL_TIME_MAX {
        if let Some(status) = child.try_wait()? {
            return Ok(Some(status));
        }
        if interrupt::has_come() {
            break;
        }
        thread::sleep(LOOK_EVERY);
    }
    child.kill()?;
    child.wait()?;
    Ok(None)
}

fn tail(file: &mut File, bytes_max: u64) -> Result<String> {
    let start = file.metadata()?.len().saturating_sub(bytes_max);
    file.seek(SeekFrom::Start(start))?;
    let mut bytes = Vec::new();
    file.read_to_end(&mut bytes).context("cannot read the output of a run")?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn judge(status: Option<ExitStatus>, output: &str, errors: &str) -> Outcome {
    let last = output.lines().next_back().unwrap_or_default();
    let mut what = match (status, serde_json::from_str::<Outcome>(last)) {
        (Some(status), Ok(outcome)) if status.success() || outcome.failure.is_some() => {
            return outcome;
        }
        (Some(status), Ok(_)) => format!("its process failed after the run ({status})"),
        (Some(status), Err(_)) => format!("its process ended without an outcome ({status})"),
        (None, _) => format!("its process was killed after {REAL_TIME_MAX:?} of real time"),
    };
    if !errors.trim().is_empty() {
        what = format!("{what}\nits standard error ends with:\n{}", errors.trim());
    }
    Outcome { failure: Some(Rule::RunEnds.broken(what)), ..Outcome::default() }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt as _;

    use super::*;

    #[test]
    fn a_child_passes_only_with_an_outcome_and_a_clean_exit() {
        let passed = format!("events\n{}\n", serde_json::to_string(&Outcome::default()).unwrap());
        let clean = Some(ExitStatus::from_raw(0));
        let aborted = Some(ExitStatus::from_raw(6));
        assert_eq!(judge(clean, &passed, "").failure, None);
        let cases = [(clean, ""), (aborted, ""), (aborted, passed.as_str()), (None, "events\n")];
        for (status, output) in cases {
            let failure = judge(status, output, "stack overflow\n").failure.unwrap();
            assert_eq!(failure.rule, Rule::RunEnds);
            assert!(failure.what.ends_with("stack overflow"), "{failure}");
        }
    }
}
