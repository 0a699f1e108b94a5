//! Runs the rounds of a playbook, each as a run of its own in a subdirectory. The run log of the whole
//! has the entries of all of them.

use std::{collections::BTreeMap, fs, path::Path, time::Duration};

use tokio::sync::watch;
use walrus_playbook::{
    parse,
    rounds::{Draws, Proof, Round, Rounds},
    run::{Begun, How, RunEntry},
    verdict::Outcome,
};

use crate::{
    error::{Error, Kind},
    judge,
    log::{Log, now_ms},
    programs,
    run::{Done, Options, folder, single, write_json},
};

/// The playbook of a round, in its directory.
const PLAYBOOK: &str = "playbook.yaml";

/// Runs rounds while another one fits into the time, and at least one.
pub(crate) async fn run(
    options: &Options,
    rounds: &Rounds,
    stop: &watch::Sender<bool>,
) -> Result<Done, Error> {
    let report = folder(&options.report)?;
    write_json(&report.join(walrus_report::PLAYBOOK), &options.playbook)?;
    let mut combined =
        CombinedLog::new(options, Log::create(&report.join(walrus_report::RUN_LOG))?);
    let rounds = &mut rounds.clone();
    for note in programs::fit(rounds) {
        options.view.note(&note);
        combined.log.note(note);
    }
    let mut proof = Proof::new(rounds);
    let mut how = How::Finished;
    let mut draws = Draws::new(rounds, options.seed);
    while let Some(round) = draws.next() {
        let would_end_at = combined.log.began().elapsed() + round.lasts();
        if round.number > 1 && would_end_at > time_allowed(rounds, &proof) {
            break;
        }
        options.view.note(&format!("\nround {}: {}", round.number, round.words()));
        let text = round.text(&options.playbook);
        let done = match run_round(options, &round, &text, &report, stop).await {
            Ok(done) => done,
            Err(why) if round.number == 1 => return Err(why),
            Err(why) => {
                let is_stopped = why.kind == Kind::Interrupted;
                how = if is_stopped { How::Stopped } else { How::Broken(why.to_string()) };
                break;
            }
        };
        let log: Vec<RunEntry> = judge::entries(&done.report)?.collect();
        options.view.note(&result_text(round.number, &done, &text));
        let folder = done.report.display().to_string();
        let reached = proof.add(&round, &done.verdict, &log, (folder, text));
        draws.learn(&round, &reached);
        combined.add(round.number, log);
        // A run that is killed later still has a verdict for its report.
        write_json(&report.join(walrus_report::VERDICT), &proof.verdict(None))?;
        if done.was_stopped || *stop.borrow() {
            how = How::Stopped;
            break;
        }
    }
    let verdict = proof.verdict(Some(&how));
    let was_stopped = how == How::Stopped;
    combined.log.write(&RunEntry::Over { t: combined.log.now(), how });
    write_json(&report.join(walrus_report::VERDICT), &verdict)?;
    let page = judge::report(&report)?.text;
    Ok(Done { verdict, page, was_stopped, report })
}

/// How long the whole run may take. It gets more time while pairs of features are untested.
fn time_allowed(rounds: &Rounds, proof: &Proof) -> Duration {
    if proof.needs_more() { rounds.limit.max(rounds.lasts) } else { rounds.lasts }
}

/// Runs a round from its file, as a user who repeats it does.
async fn run_round(
    whole: &Options,
    round: &Round<'_>,
    text: &str,
    folder: &Path,
    stop: &watch::Sender<bool>,
) -> Result<Done, Error> {
    let report = folder.join(format!("round-{:03}", round.number));
    let path = report.join(PLAYBOOK);
    let what = format!("cannot write {}", path.display());
    let written = fs::create_dir_all(&report).and_then(|()| fs::write(&path, text));
    written.map_err(|why| Error::failed(what, why))?;
    let playbook = parse::load(&path, &parse::Variables::new()).map_err(|mistakes| {
        let what = format!("the features of round {} do not fit together", round.number);
        Error::new(Kind::Usage, what, mistakes).next("keep them apart with `not-with`")
    })?;
    let options = Options {
        playbook,
        seed: round.seed,
        again: repeat_command(&report),
        report,
        ..whole.clone()
    };
    // A round that fails stops only itself.
    let own = watch::Sender::new(false);
    let mut stopped = stop.subscribe();
    let forward = async {
        // The wait cannot fail, because the caller has the sender.
        drop(stopped.wait_for(|stop| *stop).await);
        own.send_replace(true);
        std::future::pending().await
    };
    tokio::select! {
        done = Box::pin(single(options, own.clone())) => done,
        never = forward => never,
    }
}

/// The command that repeats the round in this directory.
fn repeat_command(folder: &Path) -> String {
    format!("walrusctl playbook run {}", folder.join(PLAYBOOK).display())
}

/// The verdict on a round, and its playbook if it has failed.
fn result_text(number: u32, done: &Done, playbook: &str) -> String {
    let Done { verdict, report, .. } = done;
    let findings: String =
        verdict.findings.iter().map(|finding| format!("\n  {}", finding.what)).collect();
    match verdict.outcome {
        Outcome::Pass => format!("round {number} has passed"),
        Outcome::NotProven => format!("round {number} is not proven:{findings}"),
        Outcome::Fail => {
            format!(
                "round {number} has failed:{findings}\n\n# {}\n{playbook}",
                repeat_command(report)
            )
        }
    }
}

/// The run log of all rounds.
#[derive(Debug)]
struct CombinedLog {
    log: Log,
    /// The line that describes the run, which is written when the versions of the nodes are known.
    begun: Option<Begun>,
    /// When the whole run began.
    at_ms: i64,
    /// The numbers of actions that earlier rounds have used.
    actions: u32,
    /// The counts of earlier rounds.
    counts: BTreeMap<String, u64>,
}

impl CombinedLog {
    fn new(options: &Options, log: Log) -> Self {
        let at_ms = now_ms();
        let begun = Begun {
            at_ms,
            run: at_ms.unsigned_abs(),
            seed: options.seed,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            nodes: BTreeMap::new(),
            again: options.again.clone(),
            playbook: options.playbook.clone(),
        };
        Self { log, begun: Some(begun), at_ms, actions: 0, counts: BTreeMap::new() }
    }

    /// Appends the entries of a round. Their times, action numbers and counts continue those of the
    /// earlier rounds.
    fn add(&mut self, number: u32, entries: Vec<RunEntry>) {
        let mut later_ms = 0;
        let actions = self.actions;
        let before = self.counts.clone();
        for entry in entries {
            let entry = match entry.later(later_ms, actions) {
                RunEntry::Begun(round) => {
                    later_ms = u64::try_from(round.at_ms - self.at_ms).unwrap_or(0);
                    let Some(begun) = self.begun.take() else { continue };
                    RunEntry::Begun(Box::new(Begun { nodes: round.nodes, ..begun }))
                }
                RunEntry::Over { .. } => continue,
                RunEntry::Phase { t, name } => {
                    RunEntry::Phase { t, name: format!("round {number}: {name}") }
                }
                RunEntry::Reached { t, counts } => {
                    for (name, count) in counts {
                        let count = count + before.get(&name).unwrap_or(&0);
                        self.counts.insert(name, count);
                    }
                    RunEntry::Reached { t, counts: self.counts.clone() }
                }
                entry @ RunEntry::Began { id, .. } => {
                    self.actions = self.actions.max(id);
                    entry
                }
                entry => entry,
            };
            self.log.write(&entry);
        }
    }
}
