//! What the two sites must have, and what their comparison must say.

use std::collections::BTreeSet;

use walrus_admin_api::link::{Compared, LinkAction};

use super::{DAY_MS, FOR_EVER, POLICY, Play, RETENTION, configs, schemas};
use crate::{
    outcome::Failure,
    scenes::{
        ledger::Compaction,
        links::{link::Link, site::Site},
    },
};

impl Play<'_> {
    /// Judges the site that has just taken over. No link changes it any more.
    pub(super) async fn check_active(&mut self) -> Result<(), Failure> {
        await_role(&self.active, "active").await?;
        self.await_settings(&self.active).await?;
        self.promises.read_back(&self.active.here, &self.ids).await
    }

    /// Waits until the standby has everything, and judges both sites.
    pub(super) async fn check(&mut self) -> Result<(), Failure> {
        Box::pin(self.check_active()).await?;
        let standby = &self.standby;
        await_role(standby, "standby").await?;
        for witness in self.promises.witnesses() {
            standby.catch_up(witness.topic, None).await?;
            if !witness.commits.is_empty() {
                witness.await_commits(standby).await?;
            }
        }
        self.await_settings(standby).await?;
        self.promises.queue.await_copy(standby).await?;

        let attempt = async || self.compare().await;
        standby.until("it finds only the true differences", attempt).await?;
        standby.here.run.count("links: comparisons of the sites", 1);
        self.ids.end_outage();
        Box::pin(self.promises.read_back(&standby.here, &self.ids)).await?;
        for site in [&self.active.here, &standby.here] {
            self.ids.check_all(site).await?;
        }
        schemas::check_read_only(&standby.here).await
    }

    /// Waits until the site of this link has the configs and the access that it was last given.
    async fn await_settings(&self, link: &Link) -> Result<(), Failure> {
        let [events, prices] = self.topics;
        let is_small = self.small.is_some_and(|small| small.name == link.here.name);
        let retention = if is_small { DAY_MS.to_string() } else { FOR_EVER.to_owned() };
        let policy = match self.promises.prices.ledger.compaction {
            Compaction::All => "compact",
            Compaction::Before(_) => "delete",
        };
        let message_bytes = self.promises.message_bytes.to_string();
        let attempt = async || {
            let metadata = link.here.metadata().await?;
            configs::has(&metadata, events, RETENTION, &retention)?;
            configs::has(&metadata, events, configs::MESSAGE_BYTES, &message_bytes)?;
            configs::has(&metadata, prices, POLICY, policy)?;
            self.promises.users.are_in(&metadata)
        };
        let wanted = format!("{} has the last configs and access", link.here.name);
        link.until(&wanted, attempt).await
    }

    /// Makes one attempt to get a comparison that lists exactly the true differences.
    async fn compare(&self) -> Result<(), String> {
        // The active site copies the diverged versions of schemas.
        self.active.follow_source().await?;
        let action = LinkAction::Compare { settings: [].into() };
        let plan = self.standby.send(&action, &[]).await.map_err(|why| why.to_string())?;
        let comparison = plan.comparison.ok_or("the plan has no comparison")?;
        if let Some(what) = comparison.not_compared.first() {
            return Err(format!("it has not compared {what}"));
        }
        let mut missing = self.true_differences().await.map_err(|failure| failure.what)?;
        for found in &comparison.differences {
            // The offsets of groups are compared directly.
            let is_true = missing.remove(&format!("{} {}", found.kind, found.name));
            if !is_true && found.kind != Compared::Offset {
                return Err(format!("it lists {found}"));
            }
        }
        match missing.first() {
            Some(difference) => Err(format!("it does not list {difference}")),
            None => Ok(()),
        }
    }

    /// The kind and the name of each difference that lasts.
    async fn true_differences(&self) -> Result<BTreeSet<String>, Failure> {
        let [here, source]: [&Site; 2] = [&self.standby.here, &self.standby.source];
        let mut differences = BTreeSet::new();
        for topic in self.topics {
            let source_starts = source.starts(topic).await?;
            for (partition, start) in here.starts(topic).await? {
                if start != source_starts[&partition] {
                    differences.insert(format!("records {}/{partition}", topic.name));
                }
            }
        }
        if self.small.is_some() {
            differences.insert(format!("config {RETENTION} of {}", self.topics[0].name));
        }
        Ok(differences)
    }
}

async fn await_role(link: &Link, wanted: &str) -> Result<(), Failure> {
    let attempt = async || {
        let role = link.status().await?.role;
        if role.as_deref() == Some(wanted) { Ok(()) } else { Err(format!("it is {role:?}")) }
    };
    link.until(&format!("its role is {wanted}"), attempt).await
}
