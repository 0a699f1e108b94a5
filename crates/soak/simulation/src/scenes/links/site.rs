//! One of the two clusters, as a Kafka client sees it. Each method outlasts the faults.

use std::{collections::BTreeMap, rc::Rc, sync::Arc};

use tokio::time::timeout;
use walrus_admin_client::Client;
use walrus_metadata::Metadata;

use crate::{
    clients::{Error, Record, Session, bounds, committed_offsets, known_bounds, read_all},
    cluster::Cluster,
    operator::act::{eventually, wait_max},
    outcome::{Failure, Rule},
    run::Run,
    scenario::{Topic, workloads::Isolation},
};

/// An offset for each partition that has one.
pub(super) type Offsets = BTreeMap<i32, i64>;

#[derive(Clone)]
pub(super) struct Site {
    pub(super) run: Rc<Run>,
    pub(super) cluster: Rc<Cluster>,
    pub(super) name: String,
}

impl Site {
    pub(super) fn new(run: &Rc<Run>, cluster: &Rc<Cluster>) -> Self {
        let name = format!("cluster-{}", cluster.number);
        Self { run: Rc::clone(run), cluster: Rc::clone(cluster), name }
    }

    pub(super) fn is_main(&self) -> bool {
        Rc::ptr_eq(&self.cluster, &self.run.cluster)
    }

    pub(super) fn session(&self) -> Session {
        Session::new(&self.run, &self.cluster, &self.client_name())
    }

    /// Each request begins at another node, so that one which is cut off cannot answer them all.
    pub(super) fn admin(&self) -> Client {
        let usual = self.cluster.admin();
        let mut endpoints = usual.endpoints().to_vec();
        let first = self.run.world.new_random().index(endpoints.len());
        endpoints.rotate_left(first);
        Client::new(endpoints, usual.answer_max())
    }

    /// The newest metadata, for an attempt that is repeated.
    pub(super) async fn metadata(&self) -> Result<Arc<Metadata>, String> {
        self.cluster.metadata().await.ok_or_else(|| format!("no node of {} serves", self.name))
    }

    /// Repeats an attempt until it succeeds. `wanted` says what the site then does or has.
    pub(super) async fn until<T>(
        &self,
        wanted: &str,
        attempt: impl AsyncFnMut() -> Result<T, String>,
    ) -> Result<T, Failure> {
        let wanted = format!("{} {wanted}", self.name);
        Box::pin(eventually(&self.run, Rule::OperationsEnd, &wanted, attempt)).await
    }

    fn client_name(&self) -> String {
        format!("the scene of links at {}", self.name)
    }

    /// Gives the work of a client its time limit. `what` completes the sentence "cannot".
    pub(super) async fn in_time<T>(
        &self,
        what: &str,
        work: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Failure> {
        let limit = wait_max(&self.run);
        let client = self.client_name();
        let Ok(ended) = timeout(limit, work).await else {
            let why = self.run.troubles.borrow().get(&client).cloned().unwrap_or_default();
            let what = format!("{client} cannot {what} within {limit:?}: {why}");
            return Err(Rule::Recovery.broken(what));
        };
        ended.map_err(|why| Rule::Protocol.broken(format!("{client} cannot {what}: {why}")))
    }

    /// The high watermarks, or the last stable offsets.
    pub(super) async fn ends(
        &self,
        topic: &Topic,
        isolation: Isolation,
    ) -> Result<Offsets, Failure> {
        let mut session = self.session();
        let asking = session.persist(async |session| ends_once(session, topic, isolation).await);
        self.in_time(&format!("list the offsets of {}", topic.name), Box::pin(asking)).await
    }

    /// The log start offsets.
    pub(super) async fn starts(&self, topic: &Topic) -> Result<Offsets, Failure> {
        let mut session = self.session();
        let mut starts = Offsets::new();
        for partition in 0..topic.partitions {
            let asking = known_bounds(&mut session, &topic.name, partition, Isolation::Uncommitted);
            let what = format!("list the offsets of {}", topic.name);
            starts.insert(partition, self.in_time(&what, Box::pin(asking)).await?.start);
        }
        Ok(starts)
    }

    /// Makes one attempt to see that each partition has reached its `wanted` offset.
    pub(super) async fn has_reached(
        &self,
        topic: &Topic,
        isolation: Isolation,
        wanted: &Offsets,
    ) -> Result<(), String> {
        let ends = Box::pin(ends_once(&mut self.session(), topic, isolation)).await;
        let ends = ends.map_err(|why| why.to_string())?;
        if covers(&ends, wanted) {
            return Ok(());
        }
        Err(format!("{isolation:?} reads end at {ends:?}, and not at {wanted:?}"))
    }

    pub(super) async fn records(
        &self,
        topic: &Topic,
        partition: i32,
        isolation: Isolation,
    ) -> Result<Vec<Record>, Failure> {
        let mut session = self.session();
        let reading = read_all(&mut session, &topic.name, partition, isolation);
        self.in_time(&format!("read {}/{partition}", topic.name), Box::pin(reading)).await
    }

    pub(super) async fn commits(&self, group: &str, topic: &Topic) -> Result<Offsets, Failure> {
        let mut session = self.session();
        let asking = session.persist(async |session| commits_once(session, group, topic).await);
        self.in_time(&format!("fetch the offsets of {group}"), Box::pin(asking)).await
    }

    /// Makes one attempt to see that a group has at least the `wanted` offsets.
    pub(super) async fn has_commits(
        &self,
        group: &str,
        topic: &Topic,
        wanted: &Offsets,
    ) -> Result<(), String> {
        let commits = Box::pin(commits_once(&mut self.session(), group, topic)).await;
        let commits = commits.map_err(|why| why.to_string())?;
        if covers(&commits, wanted) {
            return Ok(());
        }
        Err(format!("it has {commits:?}, and not {wanted:?}"))
    }

    pub(super) async fn create(&self, topic: &Topic) -> Result<(), Failure> {
        let attempt = async || self.cluster.try_create(topic).await;
        self.until(&format!("has created {}", topic.name), attempt).await
    }

    pub(super) async fn delete(&self, topic: &Topic) -> Result<(), Failure> {
        let attempt = async || self.cluster.try_delete(&topic.name).await;
        self.until(&format!("has deleted {}", topic.name), attempt).await
    }
}

/// Whether each offset of `lower` has one in `upper` that is at least as great.
pub(super) fn covers(upper: &Offsets, lower: &Offsets) -> bool {
    lower.iter().all(|(partition, offset)| upper.get(partition) >= Some(offset))
}

async fn ends_once(
    session: &mut Session,
    topic: &Topic,
    isolation: Isolation,
) -> Result<Offsets, Error> {
    let mut ends = Offsets::new();
    for partition in 0..topic.partitions {
        ends.insert(partition, bounds(session, &topic.name, partition, isolation).await?.end);
    }
    Ok(ends)
}

async fn commits_once(session: &mut Session, group: &str, topic: &Topic) -> Result<Offsets, Error> {
    let partitions = Vec::from_iter(0..topic.partitions);
    let positions = committed_offsets(session, group, &topic.name, &partitions).await?;
    Ok(positions.into_iter().map(|(partition, position)| (partition, position.offset)).collect())
}
