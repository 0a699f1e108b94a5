//! Sends changes to a cluster, and reads its records.

use std::{
    fs::File,
    time::{Duration, SystemTime},
};

use tokio::sync::oneshot;
use walrus_admin_api::{
    Endpoint,
    operation::{CancelRequest, Operation},
    plan::{Plan, RunRequest},
    playbook::{PlaybookRun, StopRequest},
};
use walrus_admin_client::{
    Client, Credentials, actor,
    bundle::{self, Contents},
};

use super::{
    ANSWER_MAX, records,
    tasks::{self, refused},
};
use crate::draft::Draft;
use crate::source::{
    ClusterAccess,
    change::{ChangeRequest, ChangeResponse, unreachable},
    latest::{Page, ReadError, Reading},
};

/// The configured admin ports of the cluster.
#[derive(Debug)]
pub(super) struct LiveAccess {
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) credentials: Credentials,
}

/// How far the history in a bundle goes back.
const BUNDLE_SPAN: Duration = Duration::from_secs(86_400);
/// Timeout for a change.
const ACT_MAX: Duration = Duration::from_secs(15);

impl LiveAccess {
    /// A client for the configured addresses, then for the advertised ones.
    fn client(&self, known: Vec<Endpoint>, answer_max: Duration) -> Client {
        let mut endpoints = self.endpoints.clone();
        endpoints.extend(known.into_iter().filter(|at| !self.endpoints.contains(at)));
        Client::new(endpoints, answer_max).with_credentials(self.credentials.clone())
    }

    /// The user of the login, because in the web console that is not the user of the process.
    fn actor(&self) -> String {
        self.credentials.login().map_or_else(actor, |(user, _)| user.clone())
    }

    async fn ask(&self, act: ChangeRequest, known: Vec<Endpoint>) -> ChangeResponse {
        let client = self.client(known, ACT_MAX);
        match act {
            ChangeRequest::Plan(wanted) => {
                let plan = client.send::<Plan>("/v1/plans", &wanted).await;
                ChangeResponse::Planned(plan.map(Box::new).map_err(refused))
            }
            ChangeRequest::Run { plan, confirm } => {
                let request = RunRequest { actor: self.actor(), reason: String::new(), confirm };
                let path = format!("/v1/plans/{plan}/run");
                let begun = client.send::<Operation>(&path, &request).await;
                ChangeResponse::Begun(begun.map(Box::new).map_err(refused))
            }
            ChangeRequest::Propose(task) => ChangeResponse::Proposed(
                task.clone(),
                tasks::propose(&client, task).await.map(Box::new),
            ),
            ChangeRequest::Do(work) => ChangeResponse::Done(tasks::carry_out(&client, work).await),
            ChangeRequest::Describe(editable) => {
                let definition = client.get("/v1/definition").await.map_err(refused);
                let draft = definition.and_then(|definition| Draft::of(editable, definition));
                ChangeResponse::Described(draft.map(Box::new))
            }
            ChangeRequest::Cancel(id) => {
                let request = CancelRequest { actor: self.actor() };
                let path = format!("/v1/operations/{id}/cancel");
                let told = client.send::<Operation>(&path, &request).await;
                ChangeResponse::Begun(told.map(Box::new).map_err(refused))
            }
            ChangeRequest::Stop(run) => {
                let request = StopRequest { actor: self.actor() };
                let path = format!("/v1/playbooks/{run}/stop");
                let told = client.send::<PlaybookRun>(&path, &request).await;
                if told.is_ok() {
                    tasks::note(&client, format!("stop playbook run {run}")).await;
                }
                ChangeResponse::Stopped(told.map(Box::new).map_err(refused))
            }
        }
    }
}

impl ClusterAccess for LiveAccess {
    fn act(&self, act: ChangeRequest, known: Vec<Endpoint>) -> ChangeResponse {
        match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime.block_on(self.ask(act, known)),
            Err(why) => act.failed(unreachable(why.to_string())),
        }
    }

    fn read(
        &self,
        reading: &Reading,
        known: Vec<Endpoint>,
        stop: oneshot::Receiver<()>,
    ) -> Option<Result<Page, ReadError>> {
        let runtime = match tokio::runtime::Builder::new_current_thread().enable_all().build() {
            Ok(runtime) => runtime,
            Err(why) => return Some(Err(ReadError { why: why.to_string(), next: None })),
        };
        let client = self.client(known, ANSWER_MAX);
        let read = runtime.block_on(async {
            tokio::select! {
                _ = stop => None,
                read = records::read(&client, reading) => Some(read),
            }
        });
        // Does not wait for a DNS lookup, which cannot be cancelled.
        runtime.shutdown_background();
        read
    }

    fn bundle(&self, file: &File, known: Vec<Endpoint>) -> Result<Contents, String> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let client = self.client(known, ACT_MAX);
        runtime.map_err(|why| why.to_string())?.block_on(async {
            let health = client.health().await.map_err(|why| why.to_string())?;
            let since = (SystemTime::now() - BUNDLE_SPAN).into();
            let written = bundle::write(file, &client, &health, since, |_, _| {}).await;
            written.map_err(|why| why.to_string())
        })
    }
}
