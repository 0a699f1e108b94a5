//! Starts and ends the tasks of links as the metadata changes.

use std::{
    collections::{BTreeMap, HashMap},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures::future::{BoxFuture, pending};
use tokio::{
    task::{AbortHandle, JoinSet, spawn_blocking},
    time::{Instant, sleep},
};
use tracing::error;
use walrus_broker::disk;
use walrus_frontend::{
    Refusal,
    linked::{Forwarded, MirrorWrite, ServesLinks},
};
use walrus_metadata::{Metadata, PartitionStep, link::Stage};
use walrus_types::{Epoch, TopicPartition};

use crate::{
    back, copy, forward, groups, schemas,
    source::{Halt, Source},
    state::Links,
    topics,
    worker::{Worker, decided_end},
};

/// The name under which released versions log these lines, and `log.filter` selects them.
const LOG_TARGET: &str = "walrus_operator::links::run";
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_secs(2);
/// For new topics and partitions, and committed offsets.
const ROUND_EVERY: Duration = Duration::from_secs(5);
/// The registry of the source is read for at most one part in these of the time.
const SCHEMAS_SHARE: u32 = 10;
const CONFIGS_EVERY: Duration = Duration::from_secs(30);

impl ServesLinks for Links {
    fn admit(self: Arc<Self>, group: &str) -> BoxFuture<'_, Result<(), Refusal>> {
        Box::pin(async move { groups::admit(&self, group).await })
    }

    fn forward(
        self: Arc<Self>,
        write: MirrorWrite,
    ) -> BoxFuture<'static, Result<Forwarded, Refusal>> {
        Box::pin(forward::begin(self, write))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Subject {
    Link(String),
    Partition(TopicPartition),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Job {
    Copy,
    SendBack,
    /// Changes the writer without the source.
    Switch,
    Watch,
    Rest,
}

/// A task is started again when this changes.
#[derive(Debug, Clone)]
struct Order {
    source: Arc<Source>,
    /// With the topic's name, and the epoch in which the partition was reopened.
    of_partition: Option<(Job, Stage, Arc<str>, Option<Epoch>)>,
}

/// Runs until the node stops.
pub async fn run(links: Arc<Links>) {
    let mut views = links.broker.raft.watch();
    let mut tasks = JoinSet::new();
    let mut running = BTreeMap::<Subject, (Order, AbortHandle)>::new();
    let mut subjects = HashMap::new();
    loop {
        let metadata = views.borrow_and_update().clone();
        let orders = orders(&links, &metadata);
        for (subject, (was, task)) in &running {
            if orders.get(subject).is_none_or(|it| {
                !Arc::ptr_eq(&it.source, &was.source) || it.of_partition != was.of_partition
            }) {
                task.abort();
            }
        }
        links.partitions.lock().retain(|id, _| orders.contains_key(&Subject::Partition(*id)));
        links.sources.lock().retain(|name, _| metadata.link(name).is_some());
        links.rounds.lock().retain(|name, _| metadata.link(name).is_some());
        // The next task of a subject begins after the last one has ended.
        for (subject, order) in orders {
            running.entry(subject).or_insert_with_key(|subject| {
                let task = tasks.spawn(work(Arc::clone(&links), subject.clone(), order.clone()));
                subjects.insert(task.id(), subject.clone());
                (order, task)
            });
        }
        drop(metadata);
        let first = tokio::select! {
            Some(ended) = tasks.join_next_with_id() => Some(ended),
            Ok(()) = views.changed() => None,
            () = links.broker.draining() => return tasks.shutdown().await,
        };
        sleep(PAUSE_MIN).await;
        for ended in first.into_iter().chain(std::iter::from_fn(|| tasks.try_join_next_with_id())) {
            let id = match ended {
                Err(why) if why.is_panic() => std::panic::resume_unwind(why.into_panic()),
                Err(aborted) => aborted.id(),
                Ok((id, ())) => id,
            };
            running.remove(&subjects.remove(&id).expect("each task has a subject"));
        }
    }
}

fn orders(links: &Links, metadata: &Metadata) -> BTreeMap<Subject, Order> {
    let mut orders = BTreeMap::new();
    for source in metadata.links().by_name.keys().filter_map(|name| links.source(metadata, name)) {
        let mut mirrors = 0;
        let mut led = 0;
        for (topic, linked) in metadata.topics_of_link(&source.name) {
            for (index, chain) in topic.partitions() {
                mirrors += u64::from(chain.is_mirror());
                let Some(one) = chain
                    .linked()
                    .filter(|_| chain.open().leader.node == links.broker.identity.node)
                else {
                    continue;
                };
                led += u64::from(one.is_mirror);
                let job = match (one.is_mirror, linked.stage, linked.is_reversed) {
                    (true, Stage::FailedOver, _) | (false, Stage::Mirror, false) => Job::Switch,
                    _ if one.stop.is_some() || source.settings.is_paused => Job::Rest,
                    (true, ..) => Job::Copy,
                    (false, _, true) => Job::SendBack,
                    (false, ..) => Job::Watch,
                };
                let of_partition = Some((job, linked.stage, Arc::clone(&topic.name), one.reopened));
                let id = TopicPartition { topic: topic.id, partition: *index };
                orders.insert(
                    Subject::Partition(id),
                    Order { source: Arc::clone(&source), of_partition },
                );
            }
        }
        let share = source.settings.rate.unwrap_or(0).div_ceil(mirrors.max(1)).saturating_mul(led);
        source.rate.store(share, Ordering::Relaxed);
        orders.insert(Subject::Link(source.name.clone()), Order { source, of_partition: None });
    }
    orders
}

async fn work(links: Arc<Links>, subject: Subject, Order { source, of_partition }: Order) {
    let (Subject::Partition(id), Some((job, stage, name, _))) = (subject, of_partition) else {
        return Box::pin(rounds(&links, &source)).await;
    };
    let shared = Arc::clone(links.partitions.lock().entry(id).or_default());
    let worker = Worker { links, source, id, name, stage, shared };
    let mut pause = PAUSE_MIN;
    let mut problem = None;
    loop {
        {
            let mut progress = worker.shared.progress.lock();
            progress.waited_until(worker.links.broker.clock.now());
            pause = if progress.route.take().is_some() {
                PAUSE_MIN
            } else {
                (pause * 2).min(PAUSE_MAX)
            };
            progress.only_watches = job == Job::Watch;
            progress.problem.set(&worker.source.name, &worker, problem.clone());
        }
        sleep(if problem.is_some() { pause } else { PAUSE_MIN }).await;
        problem = attempt(&worker, job).await.err();
    }
}

async fn attempt(worker: &Worker, job: Job) -> Result<(), Halt> {
    let is_mirror = worker.chain()?.is_mirror();
    let result = match job {
        Job::Copy if is_mirror => Box::pin(copy::run(worker)).await,
        Job::SendBack if !is_mirror => Box::pin(back::run(worker)).await,
        Job::Watch => Box::pin(copy::watch(worker)).await,
        Job::Switch if is_mirror != (worker.stage == Stage::Mirror) => {
            let partition = worker.partition().await?;
            let end =
                if is_mirror { Some(partition.marks().log_end) } else { decided_end(&partition) };
            worker
                .switch(
                    &partition,
                    end.ok_or_else(|| Halt::Other("it waits for an open transaction".into()))?,
                )
                .await
        }
        Job::Rest => {
            worker.partition().await?;
            pending().await
        }
        // The job is done, and the task ends in a moment.
        Job::Copy | Job::SendBack | Job::Switch => Ok(()),
    };
    if let Err(Halt::Stop(why)) = &result {
        error!(
            target: LOG_TARGET,
            link = worker.source.name, partition = %worker, %why, "a link stops a partition"
        );
        worker.propose(&*worker.partition().await?, PartitionStep::Stop(why.clone())).await?;
    }
    result
}

/// Copies what is not records.
async fn rounds(links: &Links, source: &Source) {
    let mut configs_at = Instant::now();
    let mut schemas_at = Instant::now();
    loop {
        let broker = Arc::clone(&links.broker);
        let is_short = spawn_blocking(move || {
            disk::space(&broker)
                .is_some_and(|it| it.free_bytes / 2 < broker.config.storage.disk_reserve_bytes)
        });
        links.is_disk_short.store(is_short.await.unwrap_or(true), Ordering::Relaxed);
        let mut round = links.rounds.lock().get(&source.name).cloned().unwrap_or_default();
        let mut problem = None;
        if source.settings.is_paused || !links.broker.controller.is_controller() {
            round.left_out.clear();
        } else {
            let with_configs = Instant::now() >= configs_at;
            match topics::copy(links, source, with_configs).await {
                Ok(left_out) if with_configs => {
                    (round.left_out, configs_at) = (left_out, Instant::now() + CONFIGS_EVERY);
                }
                other => problem = other.err(),
            }
            let began = Instant::now();
            if began >= schemas_at {
                match schemas::copy(links, source).await {
                    Ok(()) => schemas_at = began + began.elapsed() * SCHEMAS_SHARE,
                    Err(why) => problem = problem.or(Some(why)),
                }
            }
        }
        if !source.settings.is_paused {
            problem = problem.or(groups::copy_all(links, source, &mut round.groups).await.err());
        }
        round.problem.set(&source.name, &"topics and groups", problem);
        links.rounds.lock().insert(source.name.clone(), round);
        sleep(ROUND_EVERY).await;
    }
}
