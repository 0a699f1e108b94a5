//! Starts and ends the tasks of links as the metadata changes.
//!
//! The metadata is turned into an order for each link, and for each linked partition that this node
//! leads. A task whose order has changed is aborted, and another one is started.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::Duration,
};

use futures::future::{BoxFuture, pending};
use tokio::{
    task::{self, AbortHandle, JoinError, JoinSet},
    time::sleep,
};
use tracing::error;
use walrus_frontend::{
    Refusal,
    linked::{Forwarded, MirrorWrite, ServesLinks},
};
use walrus_link::{bounds, settings::Settings};
use walrus_metadata::{
    Metadata, PartitionStep,
    link::{LinkedPartition, LinkedTopic, Stage, Stop},
};
use walrus_types::{Epoch, TopicPartition};

use crate::{
    back, copy, forward, groups, rounds,
    source::{Halt, Source},
    state::Links,
    watch,
    worker::{Worker, decided_end},
};

/// The name under which released versions log these lines, and `log.filter` selects them.
const LOG_TARGET: &str = "walrus_operator::links::run";
/// The pause after a failed attempt doubles between these bounds.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(2);

impl ServesLinks for Links {
    fn admit(self: Arc<Self>, group: &str) -> BoxFuture<'_, Result<(), Refusal>> {
        Box::pin(async move { groups::admit(&self, group).await })
    }

    fn problem(&self, link: &str) -> Option<String> {
        self.rounds.lock().get(link)?.problem.why().map(ToString::to_string)
    }

    fn forward(
        self: Arc<Self>,
        write: MirrorWrite,
    ) -> BoxFuture<'static, Result<Forwarded, Refusal>> {
        Box::pin(forward::begin(self, write))
    }
}

/// What a task works on. A subject has at most one task at a time.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Link(String),
    Partition(TopicPartition),
}

/// What the task of a partition does.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Job {
    /// Copies the source into the mirror, and promotes the mirror if the stage asks for that.
    Copy,
    /// Sends the records of clients to the source, and demotes the partition if the stage asks.
    SendBack,
    /// Changes the writer without the source.
    Switch,
    /// Looks for records that are written at the source after the cut.
    Watch,
    /// Does nothing, because the partition has stopped or the link is paused.
    Rest,
}

/// Everything that a task depends on. The task is started again when this changes.
#[derive(Debug, Clone)]
struct Order {
    source: Arc<Source>,
    /// `None` for the task of the link itself.
    partition: Option<PartitionOrder>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct PartitionOrder {
    id: TopicPartition,
    topic_name: Arc<str>,
    job: Job,
    stage: Stage,
    /// A skip or a rewind changes this epoch, and voids what a task knows about the log.
    reopened: Option<Epoch>,
}

/// The tasks that have not been joined yet.
#[derive(Default)]
struct Tasks {
    set: JoinSet<()>,
    running: BTreeMap<Subject, (Order, AbortHandle)>,
    subjects: HashMap<task::Id, Subject>,
}

/// Runs until the node stops.
pub async fn run(links: Arc<Links>) {
    let mut views = links.broker.raft.watch();
    let mut tasks = Tasks::default();
    loop {
        let metadata = views.borrow_and_update().clone();
        let orders = orders(&links, &metadata);
        tasks.abort_outdated(&orders);
        links.partitions.lock().retain(|id, _| orders.contains_key(&Subject::Partition(*id)));
        links.sources.lock().retain(|name, _| metadata.link(name).is_some());
        links.rounds.lock().retain(|name, _| metadata.link(name).is_some());
        links.promotion_comparisons.lock().retain(|name, _| metadata.link(name).is_some());
        tasks.start_missing(&links, orders);
        drop(metadata);

        tokio::select! {
            Some(ended) = tasks.set.join_next_with_id() => tasks.forget(ended),
            Ok(()) = views.changed() => {}
            () = links.broker.draining() => return tasks.set.shutdown().await,
        }
        // Changes come in bursts, and one pass over the metadata serves a whole burst.
        sleep(PAUSE_MIN).await;
        while let Some(ended) = tasks.set.try_join_next_with_id() {
            tasks.forget(ended);
        }
    }
}

impl Tasks {
    fn abort_outdated(&self, orders: &BTreeMap<Subject, Order>) {
        for (subject, (order, task)) in &self.running {
            let is_current = orders.get(subject).is_some_and(|current| {
                Arc::ptr_eq(&current.source, &order.source) && current.partition == order.partition
            });
            if !is_current {
                task.abort();
            }
        }
    }

    /// An aborted task counts as running until it is joined, so its successor never overlaps it.
    fn start_missing(&mut self, links: &Arc<Links>, orders: BTreeMap<Subject, Order>) {
        for (subject, order) in orders {
            if self.running.contains_key(&subject) {
                continue;
            }
            let task = self.set.spawn(work(Arc::clone(links), order.clone()));
            self.subjects.insert(task.id(), subject.clone());
            self.running.insert(subject, (order, task));
        }
    }

    /// Frees the subject of a task that has ended, and passes its panic on.
    fn forget(&mut self, ended: Result<(task::Id, ()), JoinError>) {
        let id = match ended {
            Ok((id, ())) => id,
            Err(why) if why.is_panic() => std::panic::resume_unwind(why.into_panic()),
            Err(aborted) => aborted.id(),
        };
        let subject = self.subjects.remove(&id).expect("each task has a subject");
        self.running.remove(&subject);
    }
}

/// The tasks that this node must have. Also gives each source this node's share of its rate.
fn orders(links: &Links, metadata: &Metadata) -> BTreeMap<Subject, Order> {
    let mut orders = BTreeMap::new();
    for source in links.all_sources(metadata) {
        let mut mirrors = 0;
        let mut mirrors_led = 0;
        for (topic, linked_topic) in metadata.topics_of_link(&source.name) {
            for (index, chain) in topic.partitions() {
                let Some(linked) = chain.linked() else { continue };
                mirrors += u64::from(linked.is_mirror);
                if chain.open().leader.node != links.broker.identity.node {
                    continue;
                }
                mirrors_led += u64::from(linked.is_mirror);
                let id = TopicPartition { topic: topic.id, partition: *index };
                let partition = PartitionOrder {
                    id,
                    topic_name: Arc::clone(&topic.name),
                    job: Job::of(linked_topic, linked, &source.settings),
                    stage: linked_topic.stage,
                    reopened: linked.reopened,
                };
                let order = Order { source: Arc::clone(&source), partition: Some(partition) };
                orders.insert(Subject::Partition(id), order);
            }
        }
        let rate_per_mirror = source.settings.rate.unwrap_or(0).div_ceil(mirrors.max(1));
        source.throttle.set_rate(rate_per_mirror.saturating_mul(mirrors_led));
        orders.insert(Subject::Link(source.name.clone()), Order { source, partition: None });
    }
    orders
}

impl Job {
    fn of(topic: &LinkedTopic, partition: &LinkedPartition, settings: &Settings) -> Self {
        let fails_over = partition.is_mirror && topic.stage == Stage::FailedOver;
        let demotes = !partition.is_mirror && topic.stage == Stage::Mirror && !topic.is_reversed;
        // These two need no source, so neither a stop nor a pause holds them up.
        if fails_over || demotes {
            return Self::Switch;
        }
        if partition.stop.is_some() || settings.is_paused {
            return Self::Rest;
        }
        if partition.is_mirror {
            return Self::Copy;
        }
        if topic.is_reversed { Self::SendBack } else { Self::Watch }
    }
}

/// Carries out an order until the task is aborted.
async fn work(links: Arc<Links>, Order { source, partition }: Order) {
    let Some(PartitionOrder { id, topic_name, job, stage, .. }) = partition else {
        return Box::pin(rounds::run(&links, &source)).await;
    };
    let state = Arc::clone(links.partitions.lock().entry(id).or_default());
    let worker = Worker { links, source, id, topic_name, stage, state };
    let mut backoff = PAUSE_MIN;
    let mut problem = None;
    loop {
        let has_failed = problem.is_some();
        let had_contact = end_attempt(&worker, job, problem);
        backoff = if had_contact { PAUSE_MIN } else { (backoff * 2).min(PAUSE_MAX) };
        worker.links.retries.wait(if has_failed { backoff } else { PAUSE_MIN }).await;
        problem = attempt(&worker, job).await.err();
    }
}

/// Records how the last attempt ended, which may be that of an earlier task. Removes the route, so
/// that nothing is forwarded until the source is compared again. Returns whether there was one.
fn end_attempt(worker: &Worker, job: Job, problem: Option<Halt>) -> bool {
    let mut progress = worker.state.progress.lock();
    progress.waited_until(worker.links.broker.clock.now());
    let had_route = progress.route.take().is_some();
    progress.only_watches = job == Job::Watch;
    progress.problem.set(&worker.source.name, worker, problem);
    had_route
}

/// Works on the job until it is done or fails. Stops the partition if only an operator can help.
async fn attempt(worker: &Worker, job: Job) -> Result<(), Halt> {
    let began_in = worker.chain()?.open().key.epoch;
    let is_mirror = worker.chain()?.is_mirror();
    let should_be_mirror = worker.stage == Stage::Mirror;
    let result = match job {
        Job::Copy if is_mirror => Box::pin(copy::run(worker)).await,
        Job::SendBack if !is_mirror => Box::pin(back::run(worker)).await,
        Job::Switch if is_mirror && !should_be_mirror => fail_over(worker).await,
        Job::Switch if !is_mirror && should_be_mirror => demote(worker).await,
        // The writer has changed, so the job is done, and this task is about to be aborted.
        Job::Copy | Job::SendBack | Job::Switch => Ok(()),
        Job::Watch => Box::pin(watch::run(worker)).await,
        Job::Rest => {
            // The status shows the offsets of a partition only while it is loaded.
            worker.partition().await?;
            pending().await
        }
    };
    match result {
        Err(Halt::Stop(why)) => stop(worker, began_in, why).await,
        other => other,
    }
}

/// Stops the partition, and returns the reason as the error. `Ok` means that the reason is outdated.
async fn stop(worker: &Worker, began_in: Epoch, why: Stop) -> Result<(), Halt> {
    // The partition is loaded before the check. A later rewind then leaves it in its old epoch, for
    // which the metadata rejects the step.
    let partition = worker.partition().await?;
    let chain = worker.chain()?;
    if !bounds::stop_holds(&chain, began_in) {
        return Ok(());
    }
    error!(
        target: LOG_TARGET,
        link = worker.source.name, partition = %worker, %why, "a link stops a partition"
    );
    worker.propose(&partition, PartitionStep::Stop(why.clone())).await?;
    Err(Halt::Stop(why))
}

/// Gives the mirror to clients as it is. Its open transactions are aborted after the cut.
async fn fail_over(worker: &Worker) -> Result<(), Halt> {
    let partition = worker.partition().await?;
    let end = partition.marks().log_end;
    worker.switch(&partition, end).await
}

/// Gives the partition to the link, once the transactions of its clients have ended.
async fn demote(worker: &Worker) -> Result<(), Halt> {
    let partition = worker.partition().await?;
    let Some(end) = decided_end(&partition) else {
        return Err(Halt::Other("it waits for an open transaction".into()));
    };
    worker.switch(&partition, end).await
}
