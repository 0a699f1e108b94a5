//! The batches of a deleted topic leave the drives (`docs/retention.md`).

use std::{collections::BTreeSet, path::Path, time::Duration};

use tokio::time::{Instant, sleep};

use crate::{
    census::{self, Mark},
    cluster::Cluster,
    node::DATA,
    operator::act::eventually,
    outcome::{Failure, Rule},
    run::Run,
};

/// The manual promises 15 s for a quiet node, and two minutes for a busy one.
const ERASED_MAX: Duration = Duration::from_secs(120);
const LOOK_EVERY: Duration = Duration::from_secs(4);

/// The records that the files of some topics have. Markers are left out: other topics have the same.
pub(crate) struct Batches(BTreeSet<Mark>);

impl Batches {
    pub(crate) async fn of(run: &Run, cluster: &Cluster, topics: &[&str]) -> Result<Self, Failure> {
        let attempt = async || cluster.metadata().await.ok_or_else(|| "none does".to_owned());
        let metadata = eventually(run, Rule::Recovery, "a node serves", attempt).await?;
        let topics = topics.iter().filter_map(|name| metadata.topic_named(name));
        let directories: Vec<String> = topics.map(|topic| topic.id.0.to_string()).collect();
        let is_wanted = |path: &Path| {
            path.iter().any(|part| directories.iter().any(|name| part == name.as_str()))
        };
        let mut marks = BTreeSet::new();
        for node in cluster.nodes() {
            for found in census::in_files(&node, is_wanted) {
                marks.extend(found.marks.into_iter().filter(|mark| !mark.is_marker));
            }
        }
        Ok(Self(marks))
    }

    pub(crate) async fn leave_the_drives(
        &self,
        run: &Run,
        cluster: &Cluster,
    ) -> Result<(), Failure> {
        let until = Instant::now() + ERASED_MAX;
        loop {
            sleep(LOOK_EVERY).await;
            let Some(place) = self.left(cluster) else { break };
            if Instant::now() >= until {
                let what = format!("{ERASED_MAX:?} after the deletion of its topic, {place}");
                return Err(Rule::Erasure.broken(what));
            }
        }
        run.count("erased records", self.0.len() as u64);
        Ok(())
    }

    /// Names a record that a drive still has.
    fn left(&self, cluster: &Cluster) -> Option<String> {
        for node in cluster.nodes() {
            // A node no longer touches a further drive that was removed.
            let is_in_use = |path: &Path| path.starts_with(DATA);
            for found in census::in_files(&node, is_in_use) {
                if let Some(mark) = found.marks.iter().find(|mark| self.0.contains(mark)) {
                    let path = found.place.path.display();
                    return Some(format!("{} has offset {} in {path}", node.id, mark.offset));
                }
            }
        }
        None
    }
}

/// Deletes the topics of the scenario at the end of a run.
pub(crate) async fn finish(run: &Run) -> Result<(), Failure> {
    let topics: Vec<&str> = run.scenario.topics.iter().map(|topic| topic.name.as_str()).collect();
    let batches = Batches::of(run, &run.cluster, &topics).await?;
    for topic in topics {
        let attempt = async || run.cluster.try_delete(topic).await;
        eventually(run, Rule::OperationsEnd, &format!("{topic} is deleted"), attempt).await?;
    }
    batches.leave_the_drives(run, &run.cluster).await
}
