//! A consumer group whose members read, commit, leave and crash.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::future::{try_join, try_join_all};
use tokio::time::{Instant, sleep};

use super::{
    copying::Copier,
    job::{Job, topic_named},
};
use crate::{
    clients::{
        consumer::Consumer,
        error::Error,
        membership::{Change, Membership},
        offsets::{EARLIEST, NO_EPOCH, Position, commit_offsets, committed_offsets, list_offset},
        records::Record,
        session::Session,
        witness::{Purpose, Reader},
    },
    cluster::POLL_EVERY,
    run::Phase,
    scenario::workloads::Grouping,
};

/// After one commit in this many, a member fetches the offsets of its group.
const VERIFY_EVERY: u64 = 5;

/// What the members know together.
#[derive(Default)]
struct Shared {
    /// By partition: the greatest offset whose commit was acknowledged.
    committed: RefCell<BTreeMap<i32, i64>>,
    /// Partitions and offsets of commits without a response. Such a request may arrive after a later
    /// one, and then lowers the offset of the group, as on Kafka.
    unanswered: RefCell<BTreeSet<(i32, i64)>>,
    is_done: Cell<bool>,
}

struct Member<'a> {
    job: &'a Job,
    habits: &'a Grouping,
    shared: &'a Shared,
    session: Session,
    membership: Membership<'a>,
    consumer: Consumer,
    reader: Reader,
    /// The consumer gets a partition of these as soon as its committed offset is known.
    owned: BTreeSet<i32>,
    committed_at: Instant,
}

impl Grouping {
    pub(super) async fn work(&self, job: &Job) -> Result<(), Error> {
        let shared = Shared::default();
        let seats = (0..self.members).map(|seat| self.occupy(job, &shared, seat));
        try_join(try_join_all(seats), self.await_end(job, &shared)).await?;
        Ok(())
    }

    async fn await_end(&self, job: &Job, shared: &Shared) -> Result<(), Error> {
        job.run.reached(Phase::Healed).await;
        if self.copy.is_none() {
            for (partition, end) in job.final_ends().await? {
                while shared.committed_in(partition) < end {
                    sleep(POLL_EVERY).await;
                }
            }
        }
        shared.is_done.set(true);
        Ok(())
    }

    /// Runs one member after the other.
    async fn occupy(&self, job: &Job, shared: &Shared, seat: u32) -> Result<(), Error> {
        let mut copier = None;
        if let Some(copy) = &self.copy {
            // Shrinking may have removed the topic.
            let Some(target) = topic_named(&job.run, &copy.to) else { return Ok(()) };
            copier = Some(Copier::new(job, copy, target, seat).await?);
        }
        while !shared.is_done.get() {
            Member::new(job, self, shared).live(&mut copier).await?;
        }
        match copier {
            Some(copier) => copier.finish().await,
            None => Ok(()),
        }
    }
}

impl Shared {
    fn committed_in(&self, partition: i32) -> i64 {
        self.committed.borrow().get(&partition).copied().unwrap_or(0)
    }
}

impl<'a> Member<'a> {
    fn new(job: &'a Job, habits: &'a Grouping, shared: &'a Shared) -> Self {
        let topic = &job.topic.name;
        let mut session = job.session();
        let purpose = Purpose::Member(&job.name);
        let reader = Reader::new(&session, topic, habits.fetching.isolation, purpose);
        Self {
            job,
            habits,
            shared,
            membership: Membership::new(&mut session, habits.protocol, &job.topic),
            session,
            consumer: Consumer::new(topic, habits.fetching.clone(), Some(reader.clone())),
            reader,
            owned: BTreeSet::new(),
            committed_at: Instant::now(),
        }
    }

    async fn live(mut self, copier: &mut Option<Copier>) -> Result<(), Error> {
        let born_at = Instant::now();
        let life_ms =
            self.habits.churn_ms.map(|ms| self.session.random.between(ms / 2, ms * 3 / 2));
        while !self.shared.is_done.get() {
            self.step(copier).await?;
            let is_old = life_ms.is_some_and(|ms| born_at.elapsed() >= Duration::from_millis(ms));
            if !is_old || self.job.has_reached(Phase::Healed) {
                continue;
            }
            if self.session.random.one_in(4) {
                self.lose();
                self.session.count("crashed members");
                return Ok(());
            }
            break;
        }
        self.reassign(BTreeSet::new()).await?;
        self.membership.leave(&mut self.session).await
    }

    async fn step(&mut self, copier: &mut Option<Copier>) -> Result<(), Error> {
        match self.membership.keep_up(&mut self.session, &self.owned).await? {
            Change::None => {}
            Change::Assigned(assigned) => self.reassign(assigned).await?,
            Change::Lost => self.lose(),
        }
        if let Err(why) = self.start_new_partitions().await {
            self.session.back_off(why).await?;
        }
        let records = self.consumer.poll(&mut self.session).await?;
        if let Some(copier) = copier {
            self.copy(copier, &records).await?;
        } else if self.committed_at.elapsed() >= Duration::from_millis(self.habits.commit_ms) {
            self.commit().await?;
        }
        if !self.consumer.is_catching_up() {
            self.session.pause(50, 250).await;
        }
        Ok(())
    }

    async fn reassign(&mut self, assigned: BTreeSet<i32>) -> Result<(), Error> {
        if self.habits.copy.is_none() && !self.owned.is_subset(&assigned) {
            self.commit().await?;
        }
        for partition in self.owned.difference(&assigned) {
            self.consumer.stop(*partition);
        }
        if !assigned.is_subset(&self.owned) {
            self.session.count("rebalances");
        }
        self.owned = assigned;
        Ok(())
    }

    fn lose(&mut self) {
        for partition in self.consumer.positions().into_keys() {
            self.reader.lost(partition);
            self.consumer.stop(partition);
        }
        self.owned.clear();
    }

    async fn start_new_partitions(&mut self) -> Result<(), Error> {
        let started = self.consumer.positions();
        let mut new: Vec<i32> = self.owned.iter().copied().collect();
        new.retain(|partition| !started.contains_key(partition));
        if new.is_empty() {
            return Ok(());
        }
        let committed = self.fetch_committed(&new).await?;
        let topic = &self.job.topic.name;
        let isolation = self.habits.fetching.isolation;
        for partition in new {
            let position = match committed.get(&partition) {
                Some(position) => *position,
                None => Position::at(
                    list_offset(&mut self.session, topic, partition, isolation, EARLIEST).await?,
                ),
            };
            self.consumer.seek(partition, position);
        }
        Ok(())
    }

    async fn fetch_committed(
        &mut self,
        partitions: &[i32],
    ) -> Result<BTreeMap<i32, Position>, Error> {
        let job = self.job;
        let asked = job.run.micros();
        let committed =
            committed_offsets(&mut self.session, &job.name, &job.topic.name, partitions).await?;
        let unanswered = self.shared.unanswered.borrow();
        for partition in partitions {
            let offset = committed.get(partition).map(|position| position.offset);
            let may_be_late = offset.is_some_and(|at| unanswered.contains(&(*partition, at)));
            self.reader.fetched(*partition, offset, if may_be_late { None } else { Some(asked) });
        }
        Ok(committed)
    }

    /// Commits once. After an error, the next commit or the next owner makes up for it.
    async fn commit(&mut self) -> Result<(), Error> {
        self.committed_at = Instant::now();
        let positions = self.positions_to_commit();
        if positions.is_empty() {
            return Ok(());
        }
        let job = self.job;
        let asked = job.run.micros();
        let committer = &self.membership.committer;
        let sent = commit_offsets(&mut self.session, committer, &job.topic.name, &positions).await;
        match sent {
            Ok(()) => self.note_committed(&positions, asked),
            Err(why) if why.is_outdated_member() => {
                job.run.note_trouble(&job.name, why);
                return Ok(());
            }
            Err(why) => {
                if matches!(why, Error::Unanswered(_)) {
                    let each = positions.iter().map(|(partition, at)| (*partition, at.offset));
                    self.shared.unanswered.borrow_mut().extend(each);
                }
                return self.session.tolerate(why);
            }
        }
        if self.session.random.one_in(VERIFY_EVERY) {
            let partitions: Vec<i32> = positions.into_keys().collect();
            if let Err(why) = self.fetch_committed(&partitions).await {
                self.session.tolerate(why)?;
            }
        }
        Ok(())
    }

    async fn copy(&mut self, copier: &mut Copier, records: &[Record]) -> Result<(), Error> {
        if records.is_empty() {
            return Ok(());
        }
        let positions = self.positions_to_commit();
        let asked = self.job.run.micros();
        if copier.copy(records, &self.reader, &self.membership.committer, &positions).await? {
            self.note_committed(&positions, asked);
            self.job.run.count("copied records", records.len() as u64);
        } else {
            // The next step starts them again at the offsets of the group.
            for partition in positions.into_keys() {
                self.consumer.stop(partition);
            }
        }
        Ok(())
    }

    fn positions_to_commit(&self) -> BTreeMap<i32, Position> {
        let mut positions = self.consumer.positions();
        if !self.habits.commits_epochs {
            for position in positions.values_mut() {
                position.epoch = NO_EPOCH;
            }
        }
        positions
    }

    fn note_committed(&self, positions: &BTreeMap<i32, Position>, asked: u64) {
        for (partition, position) in positions {
            self.reader.committed(*partition, position.offset, asked);
            let greatest = self.shared.committed_in(*partition).max(position.offset);
            self.shared.committed.borrow_mut().insert(*partition, greatest);
        }
    }
}
