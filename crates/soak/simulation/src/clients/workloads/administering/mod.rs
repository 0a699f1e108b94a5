//! Makes changes with Kafka's admin requests, one at a time, and repeats each until it is
//! acknowledged. After the faults, the describing requests must show all of them.
//!
//! An attempt without a response may take effect at any later time. So each change has an object
//! with a new name, and an object is removed only if a single attempt has made it.

mod requests;

use std::time::Duration;

use walrus_wire::kafka_protocol::error::ResponseError;

use self::requests::{Object, Subject};
use super::job::Job;
use crate::{
    clients::{error::Error, session::Session},
    outcome::Rule,
    run::Phase,
};

const SUBJECTS: [Subject; 8] = [
    Subject::Partitions,
    Subject::Offset,
    Subject::Quota,
    Subject::Queue,
    Subject::TopicConfig,
    Subject::Group,
    Subject::User,
    Subject::GroupConfig,
];
/// Some objects are topics, and even an idle partition slows a run down.
const OBJECTS_MAX: usize = 20;
/// After the faults, a node may still have old metadata for this long.
const STALE_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Present,
    Absent,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    AcknowledgedAtOnce,
    /// An earlier attempt may still take effect.
    AcknowledgedLater,
    Unknown,
}

struct Administrator<'a> {
    job: &'a Job,
    session: Session,
}

pub(super) async fn work(job: &Job) -> Result<(), Error> {
    // The groups have their offsets in this topic.
    job.create_topic(&job.name, 1, &[]).await?;
    let mut administrator = Administrator { job, session: job.session() };
    let first = administrator.session.random.index(SUBJECTS.len());
    let mut acknowledged = Vec::new();
    for number in 0..OBJECTS_MAX {
        let mut object = Object {
            subject: SUBJECTS[(first + number) % SUBJECTS.len()],
            name: format!("{}-{number}", job.name),
            topic: job.name.clone(),
            set_through: None,
        };
        match Box::pin(administrator.change(&mut object)).await? {
            Some(state) => acknowledged.push((object, state)),
            None => job.run.count("administrator: unknown outcomes", 1),
        }
        if job.has_reached(Phase::Healed) {
            break;
        }
        administrator.session.pause(500, 3_000).await;
    }
    job.run.reached(Phase::Healed).await;
    for (object, state) in &acknowledged {
        Box::pin(administrator.verify(object, *state)).await?;
    }
    Ok(())
}

impl Administrator<'_> {
    /// Makes an object, and perhaps removes it. Returns its last state, if that is known.
    async fn change(&mut self, object: &mut Object) -> Result<Option<State>, Error> {
        if matches!(object.subject, Subject::Partitions | Subject::TopicConfig) {
            self.job.create_topic(&object.name, 1, &[]).await?;
        }
        let made = self.repeat(object, State::Present).await?;
        if made == Outcome::Unknown {
            return Ok(None);
        }
        let may_remove = made == Outcome::AcknowledgedAtOnce && object.subject.is_removable();
        if !may_remove || self.session.random.one_in(2) {
            return Ok(Some(State::Present));
        }
        self.session.pause(0, 1_000).await;
        match self.repeat(object, State::Absent).await? {
            Outcome::AcknowledgedAtOnce | Outcome::AcknowledgedLater => Ok(Some(State::Absent)),
            Outcome::Unknown => Ok(None),
        }
    }

    async fn repeat(&mut self, object: &mut Object, state: State) -> Result<Outcome, Error> {
        let mut outcome = Outcome::AcknowledgedAtOnce;
        loop {
            let result = match state {
                State::Present => object.make(&mut self.session).await,
                State::Absent => object.remove(&mut self.session).await,
            };
            match result {
                Ok(()) => return Ok(outcome),
                Err(why) if finds_nothing_to_do(&why) => return Ok(Outcome::Unknown),
                Err(why) => self.back_off(why).await?,
            }
            outcome = Outcome::AcknowledgedLater;
        }
    }

    async fn verify(&mut self, object: &Object, state: State) -> Result<(), Error> {
        let Job { run, name, .. } = self.job;
        // A clock that jumps lets the offsets of a group without members expire.
        let expires = matches!(object.subject, Subject::Offset | Subject::Group | Subject::Queue);
        if expires && state == State::Present && run.has_happened("clock-jump") {
            return Ok(());
        }
        let mut wrong_since = None;
        loop {
            let is_shown = match object.is_shown(&mut self.session).await {
                Ok(is_shown) => is_shown,
                Err(why) if is_not_found(&why) => false,
                Err(why) => {
                    self.back_off(why).await?;
                    continue;
                }
            };
            if is_shown == (state == State::Present) {
                run.count("administrator: changes verified", 1);
                return Ok(());
            }
            let what = format!("{object:?} was acknowledged as {state:?}, but is not shown so");
            if run.now() > *wrong_since.get_or_insert(run.now()) + STALE_MAX {
                run.fail(Rule::OperationsEnd.broken(format!("{name}: {what}")));
                return Ok(());
            }
            self.back_off(Error::Excused(what)).await?;
        }
    }

    /// Allows any error code. One that outlasts the faults keeps the workload from ending.
    async fn back_off(&mut self, why: Error) -> Result<(), Error> {
        if matches!(why, Error::Invalid(_)) {
            return Err(why);
        }
        self.session.back_off(Error::Excused(why.to_string())).await
    }
}

/// Whether an earlier attempt may have made the change. A node with old metadata can respond in the
/// same way, so this is no acknowledgement.
const fn finds_nothing_to_do(why: &Error) -> bool {
    matches!(
        why.code(),
        Some(
            ResponseError::InvalidPartitions
                | ResponseError::GroupIdNotFound
                | ResponseError::ResourceNotFound
        )
    )
}

const fn is_not_found(why: &Error) -> bool {
    matches!(
        why.code(),
        Some(
            ResponseError::UnknownTopicOrPartition
                | ResponseError::GroupIdNotFound
                | ResponseError::ResourceNotFound
        )
    )
}
