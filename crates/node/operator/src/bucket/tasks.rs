//! The tasks of this node, with their progress and results.

use std::{collections::VecDeque, sync::Arc};

use parking_lot::Mutex;
use walrus_admin_api::{
    ApiError, Code,
    bucket::{BucketTask, RestorePlan},
    cut::PlannedCut,
};
use walrus_broker::bucket::BucketFailure;
use walrus_bucket::BucketError;
use walrus_host::random;
use walrus_metadata::BucketRefusal;
use walrus_raft::ProposeError;

/// The tasks that a node remembers. It refuses new ones while as many are running.
const TASKS_MAX: usize = 16;
const NOTES_MAX: usize = 100;

#[derive(Debug, Default)]
pub struct BucketTasks {
    all: Mutex<VecDeque<Task>>,
    /// Tasks run one after the other.
    pub turn: tokio::sync::Mutex<()>,
}

impl BucketTasks {
    pub fn add(&self) -> Result<Task, ApiError> {
        let mut all = self.all.lock();
        if all.len() == TASKS_MAX {
            let busy = || ApiError::new(Code::Busy, "too many tasks wait for the bucket");
            let ended = all.iter().position(|task| task.0.lock().ended).ok_or_else(busy)?;
            all.remove(ended);
        }
        let id = random::any();
        let step = "waiting for other tasks".into();
        let task = Task(Arc::new(Mutex::new(BucketTask { id, step, ..BucketTask::default() })));
        all.push_back(task.clone());
        Ok(task)
    }

    pub fn get(&self, id: u32) -> Option<BucketTask> {
        self.all.lock().iter().find(|task| task.0.lock().id == id).map(Task::shown)
    }
}

/// Clones share the task.
#[derive(Debug, Clone, Default)]
pub struct Task(Arc<Mutex<BucketTask>>);

impl Task {
    pub fn shown(&self) -> BucketTask {
        self.0.lock().clone()
    }

    /// Begins a step of `total` parts.
    pub fn step(&self, step: &str, total: usize) {
        let mut task = self.0.lock();
        (task.step, task.done, task.total) = (step.into(), 0, total as u64);
    }

    pub fn advance(&self) {
        self.advance_by(1);
    }

    /// A step may find more parts than it began with.
    pub fn advance_by(&self, parts: usize) {
        let mut task = self.0.lock();
        task.done += parts as u64;
        task.total = task.total.max(task.done);
    }

    pub fn note(&self, note: impl Into<String>) {
        let notes = &mut self.0.lock().notes;
        match notes.len() {
            ..NOTES_MAX => notes.push(note.into()),
            NOTES_MAX => notes.push("further findings are not listed".into()),
            _ => {}
        }
    }

    pub fn set_plan(&self, plan: RestorePlan) {
        self.0.lock().plan = Some(plan);
    }

    pub fn set_cuts(&self, cuts: Vec<PlannedCut>) {
        self.0.lock().cuts = cuts;
    }

    pub fn set_skip_to(&self, to: walrus_types::Offset) {
        self.0.lock().skip_to = Some(to);
    }

    pub fn end(&self, result: Result<(), Failed>) {
        let mut task = self.0.lock();
        (task.ended, task.error) = (true, result.err().map(|Failed(why)| why));
    }
}

/// Why a task has failed.
#[derive(Debug)]
pub struct Failed(pub ApiError);

impl Failed {
    pub fn new(code: Code, why: impl Into<String>, next: &str) -> Self {
        Self(ApiError::new(code, why).hint(next))
    }

    /// Adds a step that can lose data, with what it loses.
    #[must_use]
    pub fn last_resort(self, step: &str, loses: &str) -> Self {
        Self(self.0.last_resort(step, loses))
    }
}

impl From<BucketFailure> for Failed {
    fn from(why: BucketFailure) -> Self {
        let text = why.to_string();
        match why {
            BucketFailure::NoBucket => Self::new(Code::Refused, text, "walrusctl bucket add URL"),
            BucketFailure::Refused(BucketRefusal::HasTopics { .. }) => {
                Self::new(Code::Refused, text, "start empty nodes with walrusd --await-restore")
            }
            BucketFailure::Propose(ProposeError::Unknown) => Self::new(
                Code::Unknown,
                text,
                "see whether it has happened: walrusctl bucket status, walrusctl topic list",
            ),
            BucketFailure::Store(BucketError::Setup(_) | BucketError::Refused { .. })
            | BucketFailure::Damaged { .. }
            | BucketFailure::TakenOver(_)
            | BucketFailure::NoClaim
            | BucketFailure::Ahead
            | BucketFailure::Propose(ProposeError::NotFinalised { .. })
            | BucketFailure::Refused(_) => Self(ApiError::new(Code::Refused, text)),
            BucketFailure::Store(BucketError::NotFound(_)) => Self::new(
                Code::Unavailable,
                text,
                "see what else is missing: walrusctl bucket verify",
            ),
            BucketFailure::Store(BucketError::Failed(_)) => Self::new(
                Code::Unavailable,
                text,
                "check that the store runs, and that the nodes reach its endpoint",
            ),
            BucketFailure::Local(_) | BucketFailure::Propose(_) => Self::new(
                Code::Unavailable,
                text,
                "see what the cluster lacks: walrusctl cluster health",
            ),
        }
    }
}

impl From<BucketError> for Failed {
    fn from(why: BucketError) -> Self {
        BucketFailure::from(why).into()
    }
}
