//! Drains a disk: its node moves all segments to its other disks.
//!
//! The node does the work, and remembers the drain in its own list of disks. The operation starts
//! the drain as `POST /v1/disks` does, and then follows what the node reports.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use walrus_admin_api::{
    ApiError, Code,
    disk::{DiskChange, DiskRequest, DiskState, NodeDisk, NodeDisks},
};
use walrus_metadata::{Metadata, NodeState, Operation, Outcome, Steer, security::Role};
use walrus_types::{NodeId, TimestampMs};

use crate::{
    Operator,
    disks::{self, REPORT_MAX},
    operations::{
        Look,
        kind::{Action, Inquiry, Planner, Runner, Step},
        node_change::Facts,
        plan::{Judged, Known, planned},
        progress::{Next, Progress, counted, failed, moving},
    },
};

/// What an operator asks for.
pub(super) struct Request {
    node: NodeId,
    path: String,
    /// What the node would do, or why it rejects the drain. The inquiry sets it.
    effect: Option<Result<String, ApiError>>,
    /// The number of segments on the disk. The inquiry sets it.
    segments: u64,
}

impl Request {
    pub(super) fn new(node: NodeId, path: &str) -> Self {
        // Without repeated and final slashes, two drains of one disk are the same work.
        let path: PathBuf = Path::new(path).components().collect();
        Self { node, path: path.display().to_string(), effect: None, segments: 0 }
    }
}

impl Planner for Request {
    fn inquire<'a>(&'a mut self, operator: &'a Arc<Operator>, _look: &'a Look) -> Inquiry<'a> {
        Box::pin(async move {
            let drain = request(self.node, &self.path, DiskChange::Drain);
            let dry_run = disks::change(operator, DiskRequest { dry_run: true, ..drain }).await;
            self.effect = Some(dry_run.map(|changed| changed.effect));
            let report = disks::of_node(operator, self.node, REPORT_MAX).await;
            self.segments = find(&report, &self.path).and_then(|disk| disk.segments).unwrap_or(0);
            Ok(Vec::new())
        })
    }

    fn plan(&self, _known: Known<'_>) -> Result<Judged, ApiError> {
        let effect = match self.effect.clone().expect("the inquiry has asked the node") {
            Ok(effect) => effect,
            Err(why) if why.code == Code::NotFound => return Err(why),
            Err(why) => return Ok(Judged { refusals: vec![why], ..Judged::default() }),
        };
        let work = Steer::DrainDisk { node: self.node, path: self.path.clone() };
        let mut judged = planned(work, self.segments, effect);
        let segments = counted(self.segments, "segment");
        judged.effects.push(format!("the disk has {segments}, and gets no new ones"));
        Ok(judged)
    }

    fn begin<'a>(&'a self, operator: &'a Arc<Operator>) -> Action<'a> {
        Box::pin(async move {
            disks::change(operator, request(self.node, &self.path, DiskChange::Drain)).await?;
            Ok(())
        })
    }
}

/// The operation, as the metadata records it.
pub(super) struct Running<'a> {
    pub node: NodeId,
    pub path: &'a str,
}

impl Runner for Running<'_> {
    fn verb(&self) -> &'static str {
        "drain_disk"
    }

    fn subject(&self, _metadata: &Metadata) -> String {
        format!("{}:{}", self.node, self.path)
    }

    fn progress(&self, operation: &Operation, facts: Facts<'_>, _now: TimestampMs) -> Progress {
        let Self { node, path } = *self;
        let total = operation.segments;
        if facts.metadata.node(node).is_none_or(|known| known.state == NodeState::Removed) {
            return failed(total, format!("{node} was removed during the drain"));
        }
        let report = facts.disks.iter().find(|report| report.node == node);
        let disk = report.and_then(|report| find(report, path));
        let left = disk.and_then(|disk| disk.segments).unwrap_or(total);
        let mut blockers = Vec::new();
        let silent = report.and_then(|report| report.silent.as_ref());
        if let Some(why) = silent {
            let error = ApiError::new(Code::Unavailable, format!("{node} does not respond: {why}"));
            blockers.push(error.hint("the drain continues when the node runs"));
        } else if let Some(why) = disk.and_then(|disk| disk.problem.as_ref()) {
            blockers.push(ApiError::new(Code::Refused, why).hint("walrusctl disk list"));
        }
        // A report may be older than the operation, so only the step ends it, with a new report.
        let is_draining = disk.is_some_and(|disk| disk.state == DiskState::Draining);
        // A step that waits for a silent node would delay all other operations.
        let next = if is_draining || silent.is_some() { Next::Wait } else { Next::OwnStep };
        moving(total, left, format!("{path} has {}", counted(left, "segment")), blockers, next)
    }

    fn step<'a>(&'a self, operator: &'a Operator, _look: &'a Look) -> Step<'a> {
        Box::pin(async move {
            let report = disks::of_node(operator, self.node, REPORT_MAX).await;
            Ok(outcome(&report, self.path))
        })
    }

    /// Only an administrator may end a drain with `disk add`.
    fn role_to_cancel(&self) -> Result<Role, ApiError> {
        Ok(Role::Admin)
    }

    fn stop<'a>(&'a self, operator: &'a Arc<Operator>) -> Action<'a> {
        Box::pin(async move {
            end_drain(operator, self.node, self.path).await.map_err(|why| {
                let what =
                    format!("the operation is not cancelled, and the disk may still drain: {why}");
                ApiError::new(why.code, what).hint("see walrusctl disk list, then try again")
            })
        })
    }
}

/// How the operation ends, if a report from after its start shows that.
fn outcome(report: &NodeDisks, path: &str) -> Option<Outcome> {
    if report.silent.is_some() {
        return None;
    }
    // The removal of a drained disk ends the operation first, so this disk may have had segments.
    let Some(disk) = find(report, path) else {
        let why = "the node does not have the disk any more, and has not reported it as drained";
        return Some(Outcome::Failed { why: why.to_owned() });
    };
    match disk.state {
        DiskState::Draining => None,
        DiskState::Drained => Some(Outcome::Done),
        DiskState::Online | DiskState::Full => {
            Some(Outcome::Cancelled { by: "walrusctl disk add".to_owned() })
        }
        DiskState::Failed => {
            Some(Outcome::Failed { why: "the disk has failed: walrusctl disk list".to_owned() })
        }
    }
}

/// Lets the disk take segments again.
async fn end_drain(operator: &Arc<Operator>, node: NodeId, path: &str) -> Result<(), ApiError> {
    let report = disks::of_node(operator, node, REPORT_MAX).await;
    if let Some(why) = &report.silent {
        return Err(ApiError::new(Code::Unavailable, why));
    }
    // For a failed disk the same request restarts the node, and for a removed one it adds the disk.
    let state = find(&report, path).map(|disk| disk.state);
    if matches!(state, Some(DiskState::Draining | DiskState::Drained)) {
        disks::change(operator, request(node, path, DiskChange::Add)).await?;
    }
    Ok(())
}

fn request(node: NodeId, path: &str, change: DiskChange) -> DiskRequest {
    DiskRequest { node, path: path.to_owned(), change, accept_data_loss: false, dry_run: false }
}

fn find<'a>(report: &'a NodeDisks, path: &str) -> Option<&'a NodeDisk> {
    report.disks.iter().find(|disk| Path::new(&disk.path) == Path::new(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_report_of_the_node_ends_the_drain_of_its_disk() {
        let report = |state| NodeDisks {
            node: NodeId(1),
            disks: vec![NodeDisk { path: "/a".to_owned(), state, ..NodeDisk::default() }],
            silent: None,
        };
        assert_eq!(outcome(&report(DiskState::Draining), "/a/"), None);
        assert_eq!(outcome(&report(DiskState::Drained), "/a"), Some(Outcome::Done));
        assert!(matches!(
            outcome(&report(DiskState::Online), "/a"),
            Some(Outcome::Cancelled { .. })
        ));
        assert!(matches!(outcome(&report(DiskState::Failed), "/a"), Some(Outcome::Failed { .. })));
        assert!(matches!(outcome(&report(DiskState::Drained), "/b"), Some(Outcome::Failed { .. })));

        let silent = Some("it is down".to_owned());
        assert_eq!(outcome(&NodeDisks { node: NodeId(1), disks: Vec::new(), silent }, "/a"), None);
    }
}
