//! `walrusctl playbook run`.

use std::{
    io::{self, IsTerminal as _},
    path::{Path, PathBuf},
    time::{SystemTime, UNIX_EPOCH},
};

use serde::Serialize;
use walrus_admin_api::{Kind, plan::Danger, preview::Preview};
use walrus_admin_client::Client;
use walrus_playbook::{
    spec::{self, Target},
    verdict::{Outcome, RunVerdict},
};
use walrus_runner::{Done, Options, View};
use walrus_types::{TimestampMs, time::Utc};

use crate::{
    cli::{Chosen, PlaybookRun},
    cmd::playbook::{self, draw_seed},
    consent::{Prompt, Proposal},
    failure::{Exit, Failure},
    journal::Journal,
    out::Console,
};

/// Nodes of a local cluster if the playbook does not describe one.
const NODES: u32 = 3;

/// The result of a run.
#[derive(Debug, Serialize)]
struct PlaybookResult {
    /// The report folder.
    report: PathBuf,
    /// Whether the run was stopped early.
    stopped: bool,
    #[serde(flatten)]
    verdict: RunVerdict,
}

impl Kind for PlaybookResult {
    const KIND: &'static str = "PlaybookResult";
}

impl From<walrus_runner::Error> for Failure {
    fn from(error: walrus_runner::Error) -> Self {
        let exit = match error.kind {
            walrus_runner::Kind::Usage => Exit::Usage,
            walrus_runner::Kind::Refused => Exit::Refused,
            walrus_runner::Kind::Unreachable => Exit::Unreachable,
            walrus_runner::Kind::Interrupted => Exit::Interrupted,
            walrus_runner::Kind::Failed => Exit::Failed,
        };
        let failure = Self::new(exit, error.what, error.why);
        Self { next: error.next.map(Into::into), ..failure }
    }
}

/// Runs a playbook. `choose` returns the cluster of a context, or the one that the command line
/// selects.
///
/// # Errors
/// The run could not start, or its verdict is not a pass.
pub(crate) fn run(
    given: &PlaybookRun,
    choose: impl Fn(Option<&str>) -> Result<Client, Failure>,
    console: &Console,
) -> Result<(), Failure> {
    if !cfg!(target_os = "linux") {
        let what = "running a playbook needs Linux";
        let why =
            "the runner finds its processes in /proc, and the simulator uses the storage engine";
        let next = "run it on a Linux machine or in a container";
        return Err(Failure::new(Exit::Refused, what, why).next(next));
    }
    let mut playbook = read(&given.chosen, console)?;
    let seed = given.chosen.seed.or(playbook.seed).unwrap_or_else(draw_seed);
    if given.against.as_deref() == Some("sim") {
        if !may_begin(given, &playbook.name, None, console)? {
            return Ok(());
        }
        let again = |seed| again(given, seed) + " --seeds 1";
        return super::playbook_sim::run(playbook, given, seed, again, console);
    }
    for (flag, is_given) in [
        ("--seeds", given.seeds.is_some()),
        ("--for", given.duration.is_some() && playbook.rounds.is_none()),
        ("--leave-out", given.leave_out),
    ] {
        if is_given {
            let what = format!("{flag} has no effect here");
            return Err(Failure::new(Exit::Usage, what, "it needs --against sim"));
        }
    }
    playbook.cluster = target(playbook.cluster, given);
    if let Some(rounds) = &mut playbook.rounds {
        if let Some(duration) = given.duration {
            rounds.lasts = duration;
            rounds.limit = duration;
        }
        if !matches!(playbook.cluster, Target::Local(_)) {
            let what = "cannot run rounds on this cluster";
            let why = "each round starts its own nodes";
            return Err(
                Failure::new(Exit::Refused, what, why).next("leave out --against and --bootstrap")
            );
        }
    }
    let admin = match &playbook.cluster {
        Target::Existing(existing) => Some(choose(existing.context.as_deref())?),
        Target::Local(_) | Target::Kafka(_) => None,
    };
    if !may_begin(given, &playbook.name, admin.as_ref(), console)? {
        return Ok(());
    }
    let report = given.report.clone().unwrap_or_else(|| folder(&playbook.name));
    let own = std::env::current_exe();
    let own =
        own.map_err(|why| Failure::new(Exit::Failed, "cannot find the walrusctl program", why))?;
    let done = walrus_runner::run(Options {
        again: again(given, seed),
        playbook,
        seed,
        report,
        admin,
        first_port: given.first_port,
        cleanup: vec![own.display().to_string(), "playbook".into(), "__guard".into()],
        view: match (console.is_quiet(), io::stderr().is_terminal()) {
            (true, _) => View::Quiet,
            (false, true) => View::Live,
            (false, false) => View::Lines,
        },
    })?;
    show(done, console)
}

/// Shows the plan in a dry run, and else puts the reason into the journal of `cluster`.
///
/// The runner has a runtime and a progress display of its own, so it starts after this has returned.
fn may_begin(
    given: &PlaybookRun,
    name: &str,
    cluster: Option<&Client>,
    console: &Console,
) -> Result<bool, Failure> {
    let preview = Preview::new(Danger::Severe, format!("run the playbook {name}"))
        .effect("it writes records and causes faults: walrusctl playbook explain lists its steps")
        .unknown("whether the cluster responds, and allows these faults");
    let no_journal =
        Journal::Missing("this run does not use the admin port of an existing cluster");
    let journal = cluster.map_or(no_journal, Journal::Automatic);
    let proposal = Proposal::new(&given.consent, journal, preview).prompt(Prompt::Nothing);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|why| Failure::new(Exit::Failed, "cannot start", why))?;
    let begun = runtime.block_on(proposal.carry_out(console, async || Ok(())))?;
    Ok(begun.is_some())
}

/// Shows the verdict and maps it to an exit status.
fn show(
    Done { verdict, page, was_stopped, report }: Done,
    console: &Console,
) -> Result<(), Failure> {
    let run = PlaybookResult { report, stopped: was_stopped, verdict };
    console.show(&run, |run| {
        let report = run.report.join("report.html");
        format!("{}\n\nreport: {}\n", page.trim_end(), report.display())
    })?;
    let first = run.verdict.findings.first().map_or("", |first| &first.what);
    match run.verdict.outcome {
        Outcome::Pass => Ok(()),
        Outcome::Fail => Err(Failure::new(Exit::Failed, "the run failed", first)),
        Outcome::NotProven => Err(Failure::new(Exit::NotProven, "not proven", first)),
    }
}

/// Reads a playbook, or the `playbook.json` of an earlier run.
fn read(chosen: &Chosen, console: &Console) -> Result<spec::Playbook, Failure> {
    if chosen.file.extension().is_none_or(|kind| kind != "json") {
        return playbook::read(chosen, console);
    }
    let failed = |why: &dyn std::fmt::Display| {
        let what = format!("cannot read {}", chosen.file.display());
        Failure::new(Exit::Usage, what, why)
    };
    let text = walrus_admin_api::settings::read(&chosen.file).map_err(|why| failed(&why))?;
    if let Some(name) = chosen.variables.variables().keys().next() {
        return Err(failed(&format_args!(
            "a playbook.json has no variables, so --set {name} cannot be used"
        )));
    }
    serde_json::from_str(&text).map_err(|why| failed(&why))
}

/// The cluster to run against: from the command line, otherwise from the playbook.
fn target(own: Target, given: &PlaybookRun) -> Target {
    let commands = match &own {
        Target::Existing(existing) => existing.commands.clone(),
        Target::Kafka(kafka) => kafka.commands.clone(),
        Target::Local(_) => Default::default(),
    };
    if !given.bootstrap.is_empty() {
        let bootstrap = given.bootstrap.iter().map(ToString::to_string).collect();
        return Target::Kafka(spec::Kafka { bootstrap, commands });
    }
    match (given.against.as_deref(), own) {
        (None, own) | (Some("local"), own @ Target::Local(_)) => own,
        (Some("local"), _) => Target::Local(spec::Local::new(NODES)),
        (Some(context), _) => {
            Target::Existing(spec::Existing { context: Some(context.to_owned()), commands })
        }
    }
}

/// The default report folder of a run that starts now.
fn folder(name: &str) -> PathBuf {
    let plain = |c: char| if c.is_ascii_alphanumeric() { c } else { '-' };
    let name: String = name.chars().take(60).map(plain).collect();
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let now = TimestampMs(i64::try_from(since.as_millis()).unwrap_or(0));
    let Utc { year, month, day, hour, minute, second } = now.into();
    let at = format!("{year:04}{month:02}{day:02}-{hour:02}{minute:02}{second:02}");
    Path::new("playbook-runs").join(format!("{name}-{at}"))
}

/// The command line that repeats the run.
fn again(given: &PlaybookRun, seed: u64) -> String {
    let file = quoted(&given.chosen.file.display());
    let mut line = format!("walrusctl playbook run {file} --seed {seed}");
    for (name, value) in given.chosen.variables.variables() {
        line += &format!(" --set {}", quoted(&format_args!("{name}={value}")));
    }
    if let Some(against) = &given.against {
        line += &format!(" --against {}", quoted(against));
    }
    if let (Some(lasts), false) = (given.duration, given.against.as_deref() == Some("sim")) {
        line += &format!(" --for {}s", lasts.as_secs().max(1));
    }
    if given.leave_out {
        line += " --leave-out";
    }
    if !given.bootstrap.is_empty() {
        let bootstrap: Vec<String> = given.bootstrap.iter().map(ToString::to_string).collect();
        line += &format!(" --bootstrap {}", bootstrap.join(","));
    }
    line
}

/// Quotes an argument for a shell, if it needs quotes.
fn quoted(text: &dyn std::fmt::Display) -> String {
    let text = text.to_string();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:=,@%+".contains(c);
    if !text.is_empty() && text.chars().all(is_plain) {
        return text;
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_line_is_quoted_where_a_shell_would_change_it() {
        for (text, expected) in [
            ("playbooks/smoke.yaml", "playbooks/smoke.yaml"),
            ("my file", "'my file'"),
            ("it's", r"'it'\''s'"),
            ("$HOME", "'$HOME'"),
            ("", "''"),
        ] {
            assert_eq!(quoted(&text), expected);
        }
    }
}
