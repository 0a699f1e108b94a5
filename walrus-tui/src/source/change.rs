//! Requests for changes of the cluster, and the responses.

use walrus_admin_api::{
    ApiError, Code,
    edit::Edit,
    finding::count,
    operation::Operation,
    plan::{Impact, Plan, Wanted},
    playbook::PlaybookRun,
    preview::Preview,
};
use walrus_kafka_client::reset::Reset;
use walrus_types::{OperationId, PlanId, TimestampMs, size::Size};

use crate::draft::{Draft, Editable};

/// A change that is no operation of the controller, as the user has typed it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Task {
    Edit(Vec<Edit>),
    /// In a topic or partition, or wherever the group has offsets.
    Reset {
        group: String,
        to: String,
        place: Option<(String, Option<i32>)>,
    },
    /// The open transaction with this id.
    Abort(String),
    Write(NewRecord),
    /// An entry of the journal, or the last change.
    Undo(Option<u64>),
    /// A complete command that cannot be carried out. Its plan is this error.
    Invalid(ApiError),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewRecord {
    pub topic: String,
    pub partition: Option<i32>,
    pub key: Option<String>,
    pub value: String,
}

/// A [`Task`], fixed to what its plan has shown.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Work {
    /// With the plan that the user has confirmed.
    Edit(Vec<Edit>, Preview),
    Reset(Reset),
    Abort {
        id: String,
        started_ms: TimestampMs,
    },
    Write(NewRecord),
}

/// The plan of an operation or of a task, as the dialog shows it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    pub verb: &'static str,
    /// What the user types to confirm it.
    pub subject: String,
    pub preview: Preview,
    pub impact: Option<Impact>,
    /// The same with `walrusctl`.
    pub command: String,
    /// What carries it out; `None` if there is nothing to do.
    pub request: Option<ChangeRequest>,
}

impl Proposal {
    /// The numbers of the plan in one line.
    #[must_use]
    pub fn impact_in_words(&self) -> Option<String> {
        let impact = self.impact.as_ref()?;
        let Impact { leases_move, segments_roll, segments_copy, quorum, voters, .. } = impact;
        let copies = match segments_copy {
            0 => "0 B copied".to_owned(),
            number => format!("{} copied ({})", count(number, "segment"), Size(impact.bytes_copy)),
        };
        let clients =
            impact.clients.map(|number| format!(", {}", count(number, "client connection")));
        Some(format!(
            "{} moved, {} sealed, {copies}; quorum {quorum} of {}{}",
            count(leases_move, "leader"),
            count(segments_roll, "segment"),
            count(voters, "voter"),
            clients.unwrap_or_default()
        ))
    }
}

impl From<Plan> for Proposal {
    fn from(plan: Plan) -> Self {
        let request = plan.changes.then_some(ChangeRequest::Run { plan: plan.id, confirm: None });
        Self {
            verb: plan.wanted.verb(),
            preview: Preview::of_operation(&plan),
            impact: plan.wanted.has_impact().then_some(plan.impact),
            subject: plan.subject,
            command: plan.command,
            request,
        }
    }
}

/// A request to the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeRequest {
    /// Make a plan.
    Plan(Wanted),
    /// Carry out a plan.
    Run {
        plan: PlanId,
        /// The name that the user typed, if the plan requires it.
        confirm: Option<String>,
    },
    Cancel(OperationId),
    /// Stop a playbook run.
    Stop(u64),
    /// Make the plan of a task.
    Propose(Task),
    Do(Work),
    /// Get the YAML of an object, to edit it.
    Describe(Editable),
}

impl ChangeRequest {
    /// The response to report if no node could be reached.
    #[must_use]
    pub fn failed(&self, why: ApiError) -> ChangeResponse {
        match self {
            Self::Plan(_) => ChangeResponse::Planned(Err(why)),
            Self::Run { .. } | Self::Cancel(_) => ChangeResponse::Begun(Err(why)),
            Self::Propose(task) => ChangeResponse::Proposed(task.clone(), Err(why)),
            Self::Do(_) => ChangeResponse::Done(Err(why)),
            Self::Describe(_) => ChangeResponse::Described(Err(why)),
            Self::Stop(_) => ChangeResponse::Stopped(Err(why)),
        }
    }
}

/// The response to a [`ChangeRequest`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ChangeResponse {
    Planned(Result<Box<Plan>, ApiError>),
    /// The operation that was started or cancelled.
    Begun(Result<Box<Operation>, ApiError>),
    Stopped(Result<Box<PlaybookRun>, ApiError>),
    Proposed(Task, Result<Box<Proposal>, ApiError>),
    Described(Result<Box<Draft>, ApiError>),
    /// What was done, in a sentence.
    Done(Result<String, ApiError>),
}

/// The error for a request without a response.
#[must_use]
pub fn unreachable(why: String) -> ApiError {
    ApiError::new(Code::Unavailable, why)
        .hint("the outcome is unknown: check the screens Operations and Journal")
}
