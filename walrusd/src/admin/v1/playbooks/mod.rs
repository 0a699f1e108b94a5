//! Playbook runs. Runners report them to every node; operators list and stop them.
//!
//! `runs.rs` decides which runs are kept. Their last state survives a restart in `playbooks.json`
//! (`file.rs`).

mod file;
mod runs;

use std::sync::Arc;

use axum::{
    Extension,
    extract::{Path, rejection::PathRejection},
    http::Uri,
};
use parking_lot::Mutex;
use tokio::sync::OnceCell;
use walrus_admin_api::{
    ApiError, Code,
    event::{Seen, playbook::reported},
    playbook::{PlaybookList, PlaybookRun, StopRequest, StopWanted},
};
use walrus_broker::node_events;
use walrus_host::spawn_blocking;
use walrus_operator::Operator;

use self::{file::RunsFile, runs::Runs};
use super::answer::{Answer, Live, Reply, Sent, parameters};
use crate::{admin::caller::Who, data_dir};

type Named = Result<Path<u64>, PathRejection>;

/// The runs that this node knows. Read from the file at the first request.
#[derive(Debug, Clone, Default)]
pub(super) struct Playbooks(Arc<OnceCell<RunStore>>);

#[derive(Debug)]
struct RunStore {
    runs: Mutex<Runs>,
    file: Arc<RunsFile>,
}

impl Playbooks {
    async fn kept(&self, operator: &Operator) -> &RunStore {
        let read = async || {
            let dir = data_dir::folder_of(
                &operator.broker.config.node.data_dir,
                operator.broker.identity.node,
            );
            let file = Arc::new(RunsFile::in_dir(&dir));
            let reads = Arc::clone(&file);
            let known = spawn_blocking(move || reads.read()).await;
            let runs = Runs::known(known.unwrap_or_default(), operator.broker.clock.uptime());
            RunStore { runs: Mutex::new(runs), file }
        };
        self.0.get_or_init(read).await
    }
}

impl RunStore {
    /// Writes the runs to the file, in the background. A run that is lost this way is reported
    /// again.
    fn save(&self) {
        let runs = self.runs.lock().all();
        let file = Arc::clone(&self.file);
        drop(spawn_blocking(move || file.write(&runs)));
    }
}

fn number(named: Named) -> Result<u64, ApiError> {
    let Path(run) = named.map_err(|why| ApiError::new(Code::BadRequest, why.body_text()))?;
    Ok(run)
}

/// Takes a runner's report. The response says whether an operator wants the run to stop.
pub(super) async fn report(
    Live(operator): Live,
    Extension(playbooks): Extension<Playbooks>,
    named: Named,
    Sent(run): Sent<PlaybookRun>,
) -> Answer<PlaybookRun> {
    let number = number(named)?;
    if run.run != number {
        let why = format!("the path has run {number}, but the body has run {}", run.run);
        return Err(ApiError::new(Code::BadRequest, why).into());
    }
    let kept = playbooks.kept(&operator).await;
    let now = (operator.broker.clock.uptime(), operator.broker.clock.now());
    let taken = kept.runs.lock().report(run, now)?;
    let seen = Seen { version: 0, at_ms: now.1 };
    let events = reported(seen, taken.before.as_ref(), &taken.run);
    if !events.is_empty() {
        node_events::add(&operator.broker, events);
    }
    if taken.is_other_state() {
        kept.save();
    }
    Ok(Reply(taken.run))
}

pub(super) async fn list(
    Live(operator): Live,
    Extension(playbooks): Extension<Playbooks>,
    uri: Uri,
) -> Answer<PlaybookList> {
    parameters(&uri, &[])?;
    let kept = playbooks.kept(&operator).await;
    let items = kept.runs.lock().list(operator.broker.clock.uptime());
    Ok(Reply(PlaybookList { answered_by: operator.broker.identity.node, items }))
}

/// Requests that a run stops. Its runner receives this with its next report.
pub(super) async fn stop(
    Live(operator): Live,
    Extension(playbooks): Extension<Playbooks>,
    named: Named,
    Extension(who): Extension<Who>,
    Sent(request): Sent<StopRequest>,
) -> Answer<PlaybookRun> {
    let number = number(named)?;
    let kept = playbooks.kept(&operator).await;
    let wanted = StopWanted { actor: who.actor(request.actor), at_ms: operator.broker.clock.now() };
    Ok(Reply(kept.runs.lock().stop(number, wanted, operator.broker.clock.uptime())?))
}
