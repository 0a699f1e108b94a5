//! The steps in which a site gives up its topics: switches and disasters.

use std::mem::swap;

use walrus_admin_api::link::LinkAction;

use super::{Play, promises::Promises};
use crate::{
    operator::act::sleep_ms,
    outcome::Failure,
    scenario::{
        application::{Chore, Disaster, Outage},
        workloads::Isolation,
    },
    scenes::links::site::Offsets,
};

/// For `events` and for `prices`: the offsets up to which both sites have the same records, with the
/// same outcomes.
type EqualEnds = [Offsets; 2];

impl Play<'_> {
    pub(super) async fn switch(&mut self, pause_ms: u64) -> Result<(), Failure> {
        self.demote(pause_ms).await?;
        swap(&mut self.active, &mut self.standby);
        self.promote().await?;
        self.active.here.run.happened("links: switch of an application");
        Ok(())
    }

    pub(super) async fn abandon_switch(&mut self, pause_ms: u64) -> Result<(), Failure> {
        self.demote(pause_ms).await?;
        self.promote().await?;
        self.active.here.run.happened("links: switch abandoned");
        Ok(())
    }

    async fn demote(&mut self, pause_ms: u64) -> Result<(), Failure> {
        self.promises.events.leave(&self.active.here).await?;
        // The demotion waits for the standby, whose link may name a node that was replaced.
        self.standby
            .until("it names its source", async || self.standby.follow_source().await)
            .await?;
        self.active.demote(self.topics).await?;
        sleep_ms(pause_ms).await;
        Ok(())
    }

    async fn promote(&mut self) -> Result<(), Failure> {
        self.active.promote(self.topics).await?;
        for topic in self.topics {
            self.active.cuts(topic).await?;
        }
        Box::pin(self.check_active()).await
    }

    /// The standby has everything before the last records, so a failover may lose only those.
    pub(super) async fn survive(&mut self, disaster: &Disaster) -> Result<(), Failure> {
        let sites = self.sites;
        let run = &sites.main.run;
        Box::pin(self.check()).await?;
        let last = disaster.last_schema.map_or(Chore::Write, |schema| Chore::WriteWith { schema });
        self.ids.begin_outage();
        Box::pin(self.work(&[last])).await?;
        self.promises.events.leave(&self.active.here).await?;

        let parted = sites.part();
        let mut down = Vec::new();
        if disaster.outage == Outage::Down && !self.active.here.is_main() {
            down = sites.cut_power(None);
        }
        self.promises.queue.may_be_held = true;
        let mut left_behind = self.promises.left_behind(run);
        swap(&mut self.active, &mut self.standby);
        let equal_ends = Box::pin(self.fail_over()).await?;
        Box::pin(self.check_active()).await?;
        Box::pin(self.work(&disaster.at_new_site)).await?;
        drop(down);
        Box::pin(left_behind.work(&self.standby, &disaster.at_old_site, &mut self.ids)).await?;
        drop(parted);
        let cuts = self.active.cuts(self.promises.events.topic).await?;
        self.promises.queue.take_over(&left_behind.queue, &cuts);

        Box::pin(self.fail_back(left_behind, &equal_ends)).await?;
        run.happened("links: disaster of an application");
        Box::pin(self.check()).await
    }

    async fn fail_over(&mut self) -> Result<EqualEnds, Failure> {
        let site = &self.active.here;
        let [events, prices] = self.topics;
        let stable_ends = [
            site.ends(events, Isolation::Committed).await?,
            site.ends(prices, Isolation::Committed).await?,
        ];
        self.active.change(&LinkAction::Failover, self.topics).await?;
        for (witness, stable_ends) in self.promises.witnesses().into_iter().zip(&stable_ends) {
            let cuts = self.active.cuts(witness.topic).await?;
            witness.fail_over(&site.run, stable_ends, &cuts)?;
            // The group's last commit may be lost, so only its next one is known again.
            witness.commits.clear();
        }
        Ok(stable_ends)
    }

    /// `walrusctl link rewind` saves what a rewind removes. Here those records are only read, which
    /// shows that the old site has kept all that the failover has lost.
    async fn fail_back(
        &mut self,
        mut left_behind: Promises<'_>,
        equal_ends: &EqualEnds,
    ) -> Result<(), Failure> {
        let link = &self.standby;
        let site = &link.here;
        Box::pin(left_behind.read_back(site, &self.ids)).await?;
        let mut old_ends = Vec::new();
        for topic in self.topics {
            old_ends.push(site.ends(topic, Isolation::Uncommitted).await?);
        }
        link.demote(self.topics).await?;

        for (index, witness) in self.promises.witnesses().into_iter().enumerate() {
            let topic = witness.topic;
            let mut rewinds = equal_ends[index].clone();
            rewinds.retain(|partition, equal_end| *equal_end < old_ends[index][partition]);
            for (partition, offset) in &mut rewinds {
                if let Some(save_from) = link.plan_rewind(topic, *partition, *offset).await? {
                    *offset = save_from;
                    let source_start = link.source.starts(topic).await?[partition];
                    witness.release(site, &Offsets::from([(*partition, source_start)]));
                    site.run.count("links: rewinds that save older records", 1);
                }
            }
            link.rewind(topic, &rewinds).await?;
        }
        Ok(())
    }
}
