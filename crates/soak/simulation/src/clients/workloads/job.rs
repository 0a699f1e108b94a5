//! What every workload needs of its run.

use std::{collections::BTreeMap, rc::Rc};

use crate::{
    clients::{error::Error, reading::stable_end, session::Session},
    run::{Phase, Run},
    scenario::Topic,
};

/// A workload in its run.
pub(super) struct Job {
    pub(super) run: Rc<Run>,
    pub(super) name: String,
    pub(super) topic: Topic,
}

impl Job {
    pub(super) fn session(&self) -> Session {
        Session::new(&self.run, &self.run.cluster, &self.name)
    }

    pub(super) fn has_reached(&self, phase: Phase) -> bool {
        self.run.phase() >= phase
    }

    /// The end of each partition, after all writers and their transactions have ended.
    pub(super) async fn final_ends(&self) -> Result<BTreeMap<i32, i64>, Error> {
        self.run.reached(Phase::Written).await;
        let mut session = self.session();
        let mut ends = BTreeMap::new();
        for partition in 0..self.topic.partitions {
            ends.insert(partition, stable_end(&mut session, &self.topic.name, partition).await?);
        }
        Ok(ends)
    }
}

pub(super) fn topic_named<'a>(run: &'a Run, name: &str) -> Option<&'a Topic> {
    run.scenario.topics.iter().find(|topic| topic.name == name)
}
