//! An application that uses everything moves between two sites, by the steps of
//! `docs/second-site.md`.
//!
//! ```text
//!  mod              the beginning, the end, and the steps that change no role
//!  roles            switches and disasters
//!  checks           what both sites must have
//!  promises         what the application has done, and its chores at one site
//!  schemas, queue, access, configs     the requests and the model for each of these
//! ```

mod access;
mod checks;
mod configs;
mod promises;
mod queue;
mod roles;
mod schemas;

use std::collections::BTreeMap;

use walrus_metadata::link::{ACCESS, KEEP};
use walrus_types::TimestampMs;

use self::{promises::Promises, schemas::Ids};
use super::{
    link::{Link, Settings},
    site::{Offsets, Site, covers},
    troubles::Sites,
};
use crate::{
    clients,
    operator::act::sleep_ms,
    outcome::Failure,
    scenario::{
        Topic,
        application::{Application, Chore, Standby, Step},
        links::Side,
        workloads::Isolation,
    },
    scenes::ledger::Compaction,
};

const DAY_MS: i64 = 86_400_000;
const RETENTION: &str = "retention.ms";
const POLICY: &str = "cleanup.policy";
const FOR_EVER: &str = "-1";

/// The story while it is played.
struct Play<'a> {
    sites: &'a Sites,
    /// `events` and `prices`.
    topics: &'a [Topic; 2],
    /// The link of the site that clients write.
    active: Link,
    standby: Link,
    /// The site that keeps `events` for one day only.
    small: Option<&'a Site>,
    promises: Promises<'a>,
    ids: Ids,
}

impl Application {
    pub(super) async fn play(&self, sites: &Sites) -> Result<(), Failure> {
        let [origin, abroad] = match self.starts_at {
            Side::Main => [&sites.main, &sites.second],
            Side::Second => [&sites.second, &sites.main],
        };
        let topics = self.topics(origin);
        let mut play = Box::pin(self.begin(sites, [origin, abroad], &topics)).await?;
        for step in &self.steps {
            tracing::info!(?step, active = play.active.here.name, "the application takes a step");
            Box::pin(play.take(step)).await?;
        }
        Box::pin(play.work(&[Chore::Write, Chore::WorkQueue])).await?;
        Box::pin(play.check()).await?;
        play.standby.remove(&topics).await?;
        play.active.remove(&topics).await
    }

    fn topics(&self, origin: &Site) -> [Topic; 2] {
        let topic = |name: &str, policy: &str| {
            let config = [
                (RETENTION, FOR_EVER),
                (POLICY, policy),
                ("segment.ms", "2000"),
                ("min.cleanable.dirty.ratio", "0.01"),
            ];
            let config = config.map(|(key, value)| (key.to_owned(), value.to_owned()));
            Topic {
                name: name.to_owned(),
                partitions: self.partitions.get().into(),
                replicas: origin.cluster.plan.nodes.min(3).into(),
                config: BTreeMap::from(config),
            }
        };
        [topic("events", "delete"), topic("prices", "compact")]
    }

    /// Gives the application its past at the first site, and then links the sites.
    async fn begin<'a>(
        &self,
        sites: &'a Sites,
        [origin, abroad]: [&'a Site; 2],
        topics: &'a [Topic; 2],
    ) -> Result<Play<'a>, Failure> {
        let days_ago = |days: i64| TimestampMs(clients::now().0 - days * DAY_MS);
        let mut ids = Ids::default();
        let mut promises =
            Box::pin(Promises::begin(origin, topics, days_ago(10), &mut ids)).await?;

        let of_both = Settings::from([(ACCESS.to_owned(), "acls,quotas,users".to_owned())]);
        let mut of_standby = of_both.clone();
        match self.standby {
            Standby::Full => {}
            Standby::Late => {
                of_standby.insert("from".to_owned(), days_ago(3).0.to_string());
                for witness in [&mut promises.events, &mut promises.prices] {
                    let ends = origin.ends(witness.topic, Isolation::Uncommitted).await?;
                    witness.release(abroad, &ends);
                }
            }
            Standby::Small => {
                of_standby.insert(KEEP.to_owned(), "true".to_owned());
            }
        }
        let standby = Link::create_with_registry([abroad, origin], topics, &of_standby).await?;
        sleep_ms(self.link_back_after_ms).await;
        let active = Link::create_with_registry([origin, abroad], topics, &of_both).await?;
        for topic in topics {
            standby.catch_up(topic, None).await?;
        }
        let small = (self.standby == Standby::Small).then_some(abroad);
        let mut play = Play { sites, topics, active, standby, small, promises, ids };
        if let Some(small) = small {
            play.shorten_retention(small).await?;
        }
        Box::pin(play.work(&[Chore::Write])).await?;
        Ok(play)
    }
}

impl Play<'_> {
    async fn take(&mut self, step: &Step) -> Result<(), Failure> {
        match step {
            Step::Work { chores } => Box::pin(self.work(chores)).await,
            Step::Check => Box::pin(self.check()).await,
            Step::StopCompacting => self.stop_compacting().await,
            Step::StartCompacting => {
                self.promises.prices.ledger.compaction = Compaction::All;
                configs::set(&self.active.here, self.promises.prices.topic, POLICY, "compact").await
            }
            Step::DeleteRecords => Box::pin(self.delete_records()).await,
            Step::Switch { pause_ms } => Box::pin(self.switch(*pause_ms)).await,
            Step::AbandonSwitch { pause_ms } => Box::pin(self.abandon_switch(*pause_ms)).await,
            Step::Disaster(disaster) => Box::pin(self.survive(disaster)).await,
        }
    }

    async fn work(&mut self, chores: &[Chore]) -> Result<(), Failure> {
        self.promises.work(&self.active, chores, &mut self.ids).await
    }

    /// Lets the standby delete the old records, which are all that `events` has so far.
    async fn shorten_retention(&mut self, small: &Site) -> Result<(), Failure> {
        let events = self.promises.events.topic;
        let ends = small.ends(events, Isolation::Uncommitted).await?;
        self.promises.events.release(small, &ends);
        configs::set(small, events, RETENTION, &DAY_MS.to_string()).await?;
        self.await_starts(&ends).await
    }

    async fn stop_compacting(&mut self) -> Result<(), Failure> {
        let site = &self.active.here;
        let prices = &mut self.promises.prices;
        configs::set(site, prices.topic, POLICY, "delete").await?;
        if matches!(prices.ledger.compaction, Compaction::All) {
            let ends = site.ends(prices.topic, Isolation::Uncommitted).await?;
            prices.ledger.compaction = Compaction::Before(ends);
        }
        site.run.happened("links: compaction stopped");
        Ok(())
    }

    /// A standby follows the deletion, unless the sites have retentions of their own.
    async fn delete_records(&mut self) -> Result<(), Failure> {
        let site = &self.active.here;
        let events = self.promises.events.topic;
        // A mirror may skip or stop if records are deleted before it has them.
        self.standby.catch_up(events, None).await?;
        let starts = site.starts(events).await?;
        let mut deleted = self.promises.queue.finished.clone();
        deleted.retain(|partition, offset| *offset > starts[partition]);
        self.promises.events.release(site, &deleted);
        for (partition, offset) in &deleted {
            let attempt = async || {
                let kafka = site.cluster.kafka();
                let deleting = kafka.delete_records(&events.name, *partition, *offset);
                Box::pin(deleting).await.map_err(|why| why.to_string())
            };
            site.until(&format!("has deleted records of {}", events.name), attempt).await?;
            site.run.happened("links: records deleted");
        }
        if self.small.is_some() {
            return Ok(());
        }
        self.promises.events.release(&self.standby.here, &deleted);
        self.await_starts(&deleted).await
    }

    /// Waits until the standby has deleted the records of `events` before these offsets.
    async fn await_starts(&self, wanted: &Offsets) -> Result<(), Failure> {
        let events = self.promises.events.topic;
        let attempt = async || {
            let starts = self.standby.here.starts(events).await.map_err(|failure| failure.what)?;
            if covers(&starts, wanted) { Ok(()) } else { Err(format!("it starts at {starts:?}")) }
        };
        self.standby.until(&format!("{} starts at {wanted:?}", events.name), attempt).await
    }
}
