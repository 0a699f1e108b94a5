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

    /// Creates a topic with as many replicas as that of the workload, and repeats that until it
    /// exists. It has no retention, because a jump of a clock would then delete records.
    pub(super) async fn create_topic(
        &self,
        name: &str,
        partitions: i32,
        configs: &[(&str, &str)],
    ) -> Result<(), Error> {
        let mut config = BTreeMap::from([("retention.ms".to_owned(), "-1".to_owned())]);
        config.extend(configs.iter().map(|&(key, value)| (key.to_owned(), value.to_owned())));
        let topic =
            Topic { name: name.to_owned(), partitions, replicas: self.topic.replicas, config };
        let mut session = self.session();
        while let Err(why) = Box::pin(self.run.cluster.try_create(&topic)).await {
            session.back_off(Error::Excused(why)).await?;
        }
        Ok(())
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
