//! All that the application has done and may rely on, and the chores that add to it.

use walrus_types::TimestampMs;

use super::{
    access::Users,
    configs::{self, MESSAGE_BYTES},
    queue::Queue,
    schemas::Ids,
};
use crate::{
    operator::act::sleep_ms,
    outcome::Failure,
    run::Run,
    scenario::{Topic, application::Chore},
    scenes::links::{link::Link, site::Site, witness::Witness},
};

const FIRST_MESSAGE_BYTES: u64 = 100_000;

pub(super) struct Promises<'a> {
    pub(super) events: Witness<'a>,
    pub(super) prices: Witness<'a>,
    pub(super) queue: Queue,
    pub(super) users: Users,
    /// The value of `max.message.bytes` of `events`.
    pub(super) message_bytes: u64,
    /// The schema with which the application writes.
    schema: u8,
}

impl<'a> Promises<'a> {
    /// Creates the topics with records of this time, which the queue finishes, and one user.
    pub(super) async fn begin(
        site: &Site,
        [events, prices]: &'a [Topic; 2],
        timestamp: TimestampMs,
        ids: &mut Ids,
    ) -> Result<Self, Failure> {
        let mut promises = Self {
            events: Witness::new(&site.run, events),
            prices: Witness::new(&site.run, prices),
            queue: Queue::create(site).await?,
            users: Users::default(),
            message_bytes: FIRST_MESSAGE_BYTES,
            schema: 0,
        };
        let schema = promises.schema;
        for witness in promises.witnesses() {
            site.create(witness.topic).await?;
            witness.schema_id = Some(ids.register(site, witness.topic, schema).await?);
            witness.write_history(site, timestamp).await?;
        }
        promises.change_config(site).await?;
        promises.users.grant(site, 0).await?;
        let records = promises.events.read_back(site).await?;
        Box::pin(promises.queue.work(site, None, events, &records)).await?;
        Ok(promises)
    }

    pub(super) const fn witnesses(&mut self) -> [&mut Witness<'a>; 2] {
        [&mut self.events, &mut self.prices]
    }

    /// What the clients that stay at the old site of a failover may rely on.
    pub(super) fn left_behind(&self, run: &Run) -> Self {
        Self {
            events: self.events.left_behind(run),
            prices: self.prices.left_behind(run),
            queue: self.queue.clone(),
            users: self.users.clone(),
            ..*self
        }
    }

    /// Does the chores at the site of this link.
    pub(super) async fn work(
        &mut self,
        link: &Link,
        chores: &[Chore],
        ids: &mut Ids,
    ) -> Result<(), Failure> {
        let site = &link.here;
        for chore in chores {
            tracing::info!(?chore, site = site.name, "the application has a chore");
            match *chore {
                Chore::Write => Box::pin(self.write(site, ids)).await?,
                Chore::WriteWith { schema } => {
                    self.schema = schema;
                    Box::pin(self.write(site, ids)).await?;
                }
                Chore::WorkQueue => {
                    let records = self.events.read_back(site).await?;
                    let topic = self.events.topic;
                    Box::pin(self.queue.work(site, Some(link), topic, &records)).await?;
                }
                Chore::Grant { user } => self.users.grant(site, user).await?,
                Chore::Revoke { user } => self.users.revoke(site, user).await?,
                Chore::ChangeConfig => self.change_config(site).await?,
                Chore::Pause { for_ms } => sleep_ms(for_ms).await,
            }
        }
        Ok(())
    }

    /// The site has each record that it must keep, and decodes it as its writer meant.
    pub(super) async fn read_back(&mut self, site: &Site, ids: &Ids) -> Result<(), Failure> {
        for witness in self.witnesses() {
            let records = witness.read_back(site).await?;
            ids.check_records(site, &records).await?;
        }
        Ok(())
    }

    async fn write(&mut self, site: &Site, ids: &mut Ids) -> Result<(), Failure> {
        let schema = self.schema;
        for witness in self.witnesses() {
            witness.schema_id = Some(ids.register(site, witness.topic, schema).await?);
            witness.work(site).await?;
        }
        Ok(())
    }

    /// The value follows from the time, so no site has had it before.
    async fn change_config(&mut self, site: &Site) -> Result<(), Failure> {
        self.message_bytes = FIRST_MESSAGE_BYTES + site.run.micros() / 1000;
        let value = self.message_bytes.to_string();
        configs::set(site, self.events.topic, MESSAGE_BYTES, &value).await
    }
}
