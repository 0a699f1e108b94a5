//! Promotes mirrors of a link: clients write them here, after all records of the source.
//!
//! The operation starts the promotion as `POST /v1/links` does, and then follows the partitions
//! until each has changed its writer. It begins only when the source is idle and all is copied. An
//! operation that waited for that could promote long after its operator has given up.

use std::sync::Arc;

use walrus_admin_api::{
    ApiError, Code, LastResort,
    link::{LinkAction, LinkPlan, LinkRequest},
};
use walrus_metadata::{Metadata, Operation, Steer, Topic, Work, link::Stage, security::Role};
use walrus_types::{TimestampMs, TopicId};

use crate::{
    Operator,
    links::requests::change,
    operations::{
        Look,
        kind::{Action, Inquiry, Planner, Runner},
        node_change::Facts,
        plan::{Judged, Known, refused, whole},
        progress::{Next, Progress, counted, failed, steered},
    },
};

/// What an operator asks for.
pub(super) struct Request {
    pub link: String,
    pub topics: Vec<String>,
    pub quiet_ms: u64,
    /// What the link says about the promotion. The inquiry sets it.
    pub planned: Option<Result<LinkPlan, ApiError>>,
}

impl Request {
    fn of_link(&self) -> LinkRequest {
        let action = LinkAction::Promote { quiet_ms: self.quiet_ms };
        LinkRequest::new(self.link.clone(), action, self.topics.clone())
    }
}

impl Planner for Request {
    fn inquire<'a>(&'a mut self, operator: &'a Arc<Operator>, _look: &'a Look) -> Inquiry<'a> {
        Box::pin(async move {
            if self.topics.is_empty() {
                return Err(ApiError::new(Code::BadRequest, "name the topics to promote"));
            }
            let dry_run = LinkRequest { dry_run: true, ..self.of_link() };
            self.planned = Some(change(operator, &dry_run).await);
            Ok(Vec::new())
        })
    }

    fn plan(&self, known: Known<'_>) -> Result<Judged, ApiError> {
        let plan = match self.planned.clone().expect("the inquiry has asked the link") {
            Ok(plan) => plan,
            Err(why) if why.code == Code::NotFound => return Err(why),
            Err(why) => return Ok(Judged { refusals: vec![why], ..Judged::default() }),
        };
        let mut topics = Vec::new();
        let mut mirrors = 0;
        for name in &self.topics {
            let Some(topic) = known.facts.metadata.topic_named(name) else { continue };
            // The operation could not tell this failover from one that interrupts it.
            if stage_of(topic) == Some(Stage::FailedOver) {
                let what = format!("{name} has failed over already");
                return Ok(refused(Code::Refused, what, "walrusctl link status"));
            }
            topics.push(topic.id);
            mirrors += topic.partitions().iter().filter(|(_, chain)| chain.is_mirror()).count();
        }
        let mut judged = Judged {
            changes: true,
            work: Some(Work::Steer(Steer::Promote { link: self.link.clone(), topics })),
            segments: whole(mirrors),
            ..Judged::default()
        };
        if let Err(why) = check_ready(&plan) {
            judged.refusals.push(why);
        }
        judged.effects = [plan.changes, plan.effects].concat();
        Ok(judged)
    }

    fn begin<'a>(&'a self, operator: &'a Arc<Operator>) -> Action<'a> {
        Box::pin(async move {
            let request = self.of_link();
            check_ready(&change(operator, &request).await?)
        })
    }
}

/// Rejects a promotion that has to wait. `walrusctl` tries again after this code.
fn check_ready(plan: &LinkPlan) -> Result<(), ApiError> {
    let Some(first) = plan.waits_for.first() else { return Ok(()) };
    let error = ApiError::new(Code::Lags, format!("the promotion has to wait: {first}"));
    Err(error.hint("try again later; walrusctl link promote waits by itself"))
}

fn stage_of(topic: &Topic) -> Option<Stage> {
    topic.linked().map(|linked| linked.stage)
}

/// The operation, as the metadata records it.
pub(super) struct Running<'a> {
    pub link: &'a str,
    pub topics: &'a [TopicId],
}

impl Runner for Running<'_> {
    fn verb(&self) -> &'static str {
        "promote"
    }

    fn subject(&self, _metadata: &Metadata) -> String {
        self.link.to_owned()
    }

    fn progress(&self, operation: &Operation, facts: Facts<'_>, now: TimestampMs) -> Progress {
        let mut left = 0;
        for id in self.topics {
            // A topic that was deleted meanwhile has no partition to wait for.
            let Some(topic) = facts.metadata.topic(*id) else { continue };
            let name = &topic.name;
            if stage_of(topic) == Some(Stage::Mirror) {
                return failed(operation.segments, format!("{name} was demoted meanwhile"));
            }
            if stage_of(topic) == Some(Stage::FailedOver) {
                let why = format!("{name} has failed over, and may lack records of the source");
                return failed(operation.segments, why);
            }
            for (index, chain) in topic.partitions() {
                if !chain.is_mirror() {
                    continue;
                }
                if chain.linked().is_some_and(|linked| linked.stop.is_some()) {
                    let why = format!("{name}/{index} has stopped: walrusctl link status");
                    return failed(operation.segments, why);
                }
                left += 1;
            }
        }
        let what = format!("the link still writes {}", counted(left, "partition"));
        steered(operation, now, left, what, Next::Wait)
    }

    fn role_to_cancel(&self) -> Result<Role, ApiError> {
        let error = ApiError::new(Code::Refused, "a promotion that has begun cannot be cancelled");
        let error = error.hint("wait for its end; walrusctl link demote then takes it back");
        Err(error.with_last_resort(LastResort::link_failover("to end it at once", "TOPIC")))
    }
}
