//! The program as its users run it. A run of a debug build is slow, so there are few, and they have
//! the short scenarios of `--damage`. `.ci/full` repeats ordinary seeds.

use std::{
    fs,
    process::{Child, Command, Stdio},
    sync::OnceLock,
    thread,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};
use serde_yaml::Value;

const PROGRAM: &str = env!("CARGO_BIN_EXE_walrus-simulation");
const SEED: &str = "6";
const OTHER_SEED: &str = "7";

/// The standard output of a command that succeeds.
fn passes(arguments: &[&str]) -> Result<String> {
    let output = Command::new(PROGRAM).args(arguments).output()?;
    let text = String::from_utf8(output.stdout)?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{arguments:?}: {}\n{text}\n{errors}", output.status);
    Ok(text)
}

fn hash(output: &str) -> Result<&str> {
    let last = output.lines().next_back().context("there is no output")?;
    Ok(last.split_once(": passed, hash ").with_context(|| format!("no hash in {last:?}"))?.1)
}

/// The output of [`SEED`], with which several tests compare theirs.
fn first_run() -> Result<&'static str> {
    static OUTPUT: OnceLock<Result<String>> = OnceLock::new();
    match OUTPUT.get_or_init(|| passes(&["run", "--no-shrink", "--damage", "--seed", SEED])) {
        Ok(output) => Ok(output.as_str()),
        Err(error) => bail!("{error:#}"),
    }
}

#[test]
fn a_seed_gives_one_hash_in_two_processes_with_and_without_logs() -> Result<()> {
    let with_logs = passes(&["run", "--no-shrink", "--damage", "--seed", SEED, "--logs"])?;
    assert!(with_logs.contains(" INFO ") && !first_run()?.contains(" INFO "));
    assert_eq!(hash(&with_logs)?, hash(first_run()?)?);
    Ok(())
}

#[test]
fn another_seed_gives_another_hash() -> Result<()> {
    let other = passes(&["run", "--no-shrink", "--damage", "--seed", OTHER_SEED])?;
    assert_ne!(hash(&other)?, hash(first_run()?)?);
    Ok(())
}

#[test]
fn the_scenario_file_of_a_seed_gives_the_same_run() -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    fs::write(file.path(), passes(&["show", "--damage", "--seed", SEED])?)?;
    let from_file = passes(&["run", "--no-shrink", &file.path().to_string_lossy()])?;
    assert_eq!(from_file, first_run()?);
    Ok(())
}

fn is_rejected(arguments: &[&str], message: &str) -> Result<()> {
    let output = Command::new(PROGRAM).args(arguments).output()?;
    let errors = String::from_utf8(output.stderr)?;
    ensure!(output.status.code() == Some(2), "{arguments:?}: {}: {errors}", output.status);
    ensure!(errors.contains(message), "{arguments:?} does not say {message:?}: {errors}");
    Ok(())
}

#[test]
fn a_bad_file_exits_with_2_and_names_its_mistake() -> Result<()> {
    let good = passes(&["show", "--seed", SEED])?;
    let mut renamed: Value = serde_yaml::from_str(&good)?;
    for topic in renamed["topics"].as_sequence_mut().context("it has topics")? {
        topic["name"] = format!("old-{}", topic["name"].as_str().context("it has a name")?).into();
    }
    let cases = [
        (Vec::new(), "it is empty"),
        (b"\xff\xfes\0e\0".to_vec(), "save it as UTF-8"),
        (format!("colour: red\n{good}").into_bytes(), "unknown field `colour`"),
        (serde_yaml::to_string(&renamed)?.into_bytes(), "unknown topic"),
    ];
    let file = tempfile::NamedTempFile::new()?;
    for (bytes, message) in cases {
        fs::write(file.path(), bytes)?;
        for command in ["run", "search"] {
            is_rejected(&[command, &file.path().to_string_lossy()], message)?;
        }
    }
    Ok(())
}

#[test]
fn a_command_that_would_run_nothing_exits_with_2() -> Result<()> {
    let empty = tempfile::tempdir()?;
    is_rejected(&["search", &empty.path().to_string_lossy()], "has no .yaml file")?;
    is_rejected(&["run", &empty.path().join("missing.yaml").to_string_lossy()], "cannot read")?;
    is_rejected(&["search", "--seeds", "9..1"], "such as 1..100")?;
    is_rejected(&["search", "--for", "10"], "with a unit")?;
    is_rejected(&["run"], "--seed")
}

/// Starts a search of one run that lasts for a simulated day, and waits for the process of the run.
fn start_long_search(file: &tempfile::NamedTempFile) -> Result<(Child, Pid)> {
    let mut scenario: Value = serde_yaml::from_str(&passes(&["show", "--seed", SEED])?)?;
    scenario["lasts-ms"] = 86_400_000.into();
    fs::write(file.path(), serde_yaml::to_string(&scenario)?)?;
    let mut command = Command::new(PROGRAM);
    command.args(["search", "--no-shrink"]).arg(file.path()).stdout(Stdio::piped());
    let mut search = command.spawn()?;
    let parent = search.id();
    let Some(run) = wait_for(|| child_of(parent)) else {
        search.kill()?;
        bail!("the search has started no run, and ends with {}", search.wait()?);
    };
    Ok((search, run))
}

fn wait_for<T>(look: impl Fn() -> Option<T>) -> Option<T> {
    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(30) {
        if let Some(found) = look() {
            return Some(found);
        }
        thread::sleep(Duration::from_millis(20));
    }
    None
}

/// The parent of a process, unless the process has ended.
fn parent_of(process: Pid) -> Option<u32> {
    let stat = fs::read_to_string(format!("/proc/{}/stat", process.as_raw_nonzero())).ok()?;
    let mut fields = stat.rsplit_once(')')?.1.split_whitespace();
    if fields.next()? == "Z" { None } else { fields.next()?.parse().ok() }
}

fn child_of(parent: u32) -> Option<Pid> {
    let entries = fs::read_dir("/proc").ok()?.flatten();
    let ids = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
    ids.filter_map(Pid::from_raw).find(|process| parent_of(*process) == Some(parent))
}

#[test]
fn a_run_that_is_killed_fails_the_search() -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    let (search, run) = start_long_search(&file)?;
    kill_process(run, Signal::KILL)?;
    let output = search.wait_with_output()?;
    let text = String::from_utf8(output.stdout)?;
    assert_eq!(output.status.code(), Some(1), "{text}");
    assert!(text.contains("ended without an outcome (signal: 9"), "{text}");
    Ok(())
}

#[test]
fn an_interrupted_search_prints_its_summary_and_counts_no_failure() -> Result<()> {
    for (signal, reaches_run) in [(Signal::INT, true), (Signal::TERM, false)] {
        let file = tempfile::NamedTempFile::new()?;
        let (search, run) = start_long_search(&file)?;
        if reaches_run {
            kill_process(run, signal)?;
        }
        kill_process(Pid::from_child(&search), signal)?;
        let output = search.wait_with_output()?;
        let text = String::from_utf8(output.stdout)?;
        assert_eq!(output.status.code(), Some(130), "{text}");
        assert!(text.contains("rare branches that no run has reached"), "{text}");
        assert!(text.contains("INTERRUPTED: 0 runs"), "{text}");
    }
    Ok(())
}

#[test]
fn a_run_ends_with_its_search() -> Result<()> {
    let file = tempfile::NamedTempFile::new()?;
    let (mut search, run) = start_long_search(&file)?;
    search.kill()?;
    search.wait()?;
    if wait_for(|| parent_of(run).is_none().then_some(())).is_none() {
        kill_process(run, Signal::KILL)?;
        bail!("the run has outlived its search");
    }
    Ok(())
}
