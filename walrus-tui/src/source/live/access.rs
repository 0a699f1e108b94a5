//! Sends changes to a cluster, and reads its records.

use std::{
    fs::File,
    time::{Duration, SystemTime},
};

use tokio::sync::oneshot;
use walrus_admin_api::{ApiError, Code, Endpoint};
use walrus_admin_client::{
    Client, Credentials, actor,
    bundle::{self, Contents},
};
use walrus_kafka_client::Config;
use walrusctl::{
    actions::Operator,
    failure::{Exit, Failure},
};

use super::{ANSWER_MAX, client_ports::ClientPorts, records};
use crate::draft::{Draft, Editable};
use crate::source::{
    ClusterAccess,
    change::{ChangeRequest, ChangeResponse, Job, Proposal, Work, unreachable},
    latest::{Page, ReadError, Reading},
};

/// The configured admin ports of the cluster.
#[derive(Debug)]
pub(super) struct LiveAccess {
    pub(super) endpoints: Vec<Endpoint>,
    pub(super) credentials: Credentials,
    /// The client of a Kafka cluster, which takes their place.
    pub(super) observing: Option<Client>,
    pub(super) client_ports: ClientPorts,
}

/// How far the history in a bundle goes back.
const BUNDLE_SPAN: Duration = Duration::from_secs(86_400);
/// Timeout for a change.
const ACT_MAX: Duration = Duration::from_secs(15);

impl LiveAccess {
    /// A client for the configured addresses, then for the advertised ones.
    fn client(&self, known: Vec<Endpoint>, answer_max: Duration) -> Client {
        if let Some(client) = &self.observing {
            return client.clone();
        }
        let mut endpoints = self.endpoints.clone();
        endpoints.extend(known.into_iter().filter(|at| !self.endpoints.contains(at)));
        Client::new(endpoints, answer_max).with_credentials(self.credentials.clone())
    }

    /// The user of the login, because in the web console that is not the user of the process.
    fn actor(&self) -> String {
        self.credentials.login().map_or_else(actor, |(user, _)| user.clone())
    }

    fn propose(
        &self,
        client: Client,
        job: &Job,
        restart_command: Option<String>,
    ) -> Result<Proposal, Failure> {
        let operator = Operator { client, name: self.actor(), restart_command };
        let (plan, waiting) = job.clone().plan(operator)?;
        let proposal = Proposal::new(job, plan.preview, waiting.map(Work::Command));
        Ok(Proposal {
            subject: plan.subject.filter(|name| !name.is_empty()).unwrap_or(proposal.subject),
            notes: plan.notes,
            details: plan.details,
            impact: plan.impact,
            ..proposal
        })
    }
}

fn describe(client: &Client, editable: Editable) -> Result<Draft, ApiError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|why| unreachable(why.to_string()))?;
    let definition = runtime.block_on(client.get("/v1/definition"));
    Draft::of(editable, definition.map_err(|why| as_error(why.into(), Code::Refused))?)
}

/// Failures that have no exit status of their own, although nothing was changed for certain.
const REJECTIONS: [&str; 4] =
    ["bad_request", "invalid_config", "invalid_record", "message_too_large"];

/// `otherwise` is the code of a failure that does not say whether the cluster has rejected it.
fn as_error(failure: Failure, otherwise: Code) -> ApiError {
    let code = match failure.exit {
        Exit::Usage => Code::BadRequest,
        Exit::NotFound => Code::NotFound,
        Exit::Forbidden => Code::NoRight,
        Exit::Refused => Code::Refused,
        Exit::Unreachable | Exit::Running => Code::Unavailable,
        _ if REJECTIONS.contains(&failure.code.as_str()) => Code::Refused,
        _ => otherwise,
    };
    ApiError {
        code,
        message: failure.message,
        hint: failure.next.map(|next| next.text().to_owned()),
        last_resorts: failure.last_resorts,
    }
}

impl ClusterAccess for LiveAccess {
    fn act(&self, act: ChangeRequest, known: Vec<Endpoint>) -> ChangeResponse {
        let client = self.client(known, ACT_MAX);
        match act {
            ChangeRequest::Propose { job, restart_command } => {
                let plan = self.propose(client, &job, restart_command);
                let plan = plan.map(Box::new).map_err(|why| as_error(why, Code::Refused));
                ChangeResponse::Proposed(job, plan)
            }
            ChangeRequest::Do(Work::Command(waiting)) => {
                ChangeResponse::Done(waiting.confirm().map_err(|why| as_error(why, Code::Unknown)))
            }
            ChangeRequest::Do(Work::Demo(_)) => {
                act.failed(ApiError::new(Code::Refused, "this is a plan of the demo"))
            }
            ChangeRequest::Describe(editable) => {
                ChangeResponse::Described(describe(&client, editable).map(Box::new))
            }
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
                read = records::read(&client, &self.client_ports, reading) => Some(read),
            }
        });
        // Does not wait for a DNS lookup, which cannot be cancelled.
        runtime.shutdown_background();
        read
    }

    fn configs(&self, topic: &str, known: Vec<Endpoint>) -> Result<Vec<Config>, ReadError> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        let runtime = runtime.map_err(|why| ReadError { why: why.to_string(), next: None })?;
        let read = runtime.block_on(records::configs(&self.client(known, ANSWER_MAX), topic));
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
