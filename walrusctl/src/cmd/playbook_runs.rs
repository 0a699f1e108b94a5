//! `walrusctl playbook list` and `stop`: playbook runs that report to the cluster.

use walrus_admin_api::{
    playbook::{PlaybookList, PlaybookRun, RunState, StopRequest},
    printable,
};
use walrus_admin_client::{Client, actor};

use crate::{
    consent::confirm,
    failure::{Exit, Failure},
    out::{Console, Flush, clock, table},
};

/// Lists the runs that a node knows.
///
/// # Errors
/// No node responds.
pub(super) async fn list(client: &Client, console: &Console) -> Result<(), Failure> {
    let runs: PlaybookList = client.get("/v1/playbooks").await?;
    console.show(&runs, |runs| text(&runs.items))
}

/// Stops a run; without a number, the only one that is running.
///
/// # Errors
/// The run does not exist or has ended, or the user declined.
pub(super) async fn stop(
    client: &Client,
    console: &Console,
    run: Option<u64>,
    yes: bool,
) -> Result<(), Failure> {
    let runs: PlaybookList = client.get("/v1/playbooks").await?;
    let run = match run {
        Some(run) => run,
        None => only(&runs.items)?,
    };
    let known = runs.items.iter().find(|known| known.run == run);
    if let Some(known) = known.filter(|known| known.state.is_open()) {
        let PlaybookRun { name, runner, .. } = known;
        console.note(format_args!(
            "run {run} of playbook {}, started by {}, will undo its faults and end with a verdict \
             on the part that was run",
            printable(name),
            printable(runner),
        ));
    }
    confirm(console, yes, "Stop it?")?;
    let request = StopRequest { actor: actor() };
    let told: PlaybookRun = client.send(&format!("/v1/playbooks/{run}/stop"), &request).await?;
    console.show(&told, |told| format!("run {} is stopping\n", told.run))
}

fn only(runs: &[PlaybookRun]) -> Result<u64, Failure> {
    let goes_on = |run: &&PlaybookRun| run.state == RunState::Running;
    let open: Vec<u64> = runs.iter().filter(goes_on).map(|run| run.run).collect();
    match open[..] {
        [run] => Ok(run),
        [] => Err(Failure::new(Exit::NotFound, "nothing was stopped", "no playbook is running")),
        _ => {
            let why = format!("{} playbooks are running", open.len());
            let failure = Failure::new(Exit::Usage, "nothing was stopped", why);
            Err(failure.next(format!("choose one: walrusctl playbook stop {}", open[0])))
        }
    }
}

fn text(runs: &[PlaybookRun]) -> String {
    if runs.is_empty() {
        return "no runs\n".to_owned();
    }
    let head = [
        ("RUN", Flush::Right),
        ("PLAYBOOK", Flush::Left),
        ("STARTED", Flush::Left),
        ("STATE", Flush::Left),
        ("VERDICT", Flush::Left),
        ("PHASE", Flush::Left),
        ("ACKED", Flush::Right),
        ("FAULTS", Flush::Right),
        ("REPORT", Flush::Left),
    ];
    let row = |run: &PlaybookRun| {
        vec![
            run.run.to_string(),
            run.name.clone(),
            clock(run.began_at_ms),
            run.state.name().to_owned(),
            run.verdict.words().to_owned(),
            run.phase.clone(),
            run.total.acked.to_string(),
            run.faults_total.to_string(),
            run.report.clone(),
        ]
    };
    table(&head, &runs.iter().map(row).collect::<Vec<_>>())
}
