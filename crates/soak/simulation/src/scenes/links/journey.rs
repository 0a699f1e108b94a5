//! A topic goes to the other cluster by a promotion or a failover, and perhaps back.
//!
//! The steps are those of `docs/second-site.md`.

use std::{collections::BTreeMap, slice::from_ref};

use walrus_admin_api::link::{LinkAction, LinkPlan};

use super::{
    compare,
    link::Link,
    site::{Offsets, covers},
    troubles::Sites,
    witness::{GROUP, Witness},
};
use crate::{
    outcome::{Failure, Rule},
    scenario::{
        Topic,
        links::{Journey, Side, Trip},
        workloads::Isolation,
    },
};

/// One trip of the topic.
struct Leg<'a> {
    sites: &'a Sites,
    topic: &'a Topic,
    /// The link of the destination.
    link: &'a Link,
    /// The link of the cluster that the topic leaves.
    back: Option<&'a Link>,
}

impl Journey {
    pub(super) async fn play(&self, sites: &Sites) -> Result<(), Failure> {
        let [origin, abroad] = match self.starts_at {
            Side::Main => [&sites.main, &sites.second],
            Side::Second => [&sites.second, &sites.main],
        };
        let config = [("retention.ms", "-1"), ("segment.ms", "2000")];
        let topics = [Topic {
            name: "travelling".to_owned(),
            partitions: self.partitions,
            replicas: origin.cluster.plan.nodes.min(3).into(),
            config: BTreeMap::from(config.map(|(key, value)| (key.to_owned(), value.to_owned()))),
        }];
        let topic = &topics[0];
        origin.create(topic).await?;
        let mut witness = Witness::new(&origin.run, topic);
        witness.work(origin).await?;
        let link = Link::create([abroad, origin], &topics).await?;
        let mut back = None;
        if self.links_back {
            back = Some(Link::create([origin, abroad], &topics).await?);
        }

        let leg = Leg { sites, topic, link: &link, back: back.as_ref() };
        Box::pin(leg.travel(self.out, &mut witness)).await?;
        if let Some(trip) = self.home
            && let Some(back) = &back
        {
            let leg = Leg { sites, topic, link: back, back: Some(&link) };
            Box::pin(leg.travel(trip, &mut witness)).await?;
        }

        link.remove(&topics).await?;
        match &back {
            Some(back) => back.remove(&topics).await,
            None => origin.delete(topic).await,
        }
    }
}

impl Leg<'_> {
    async fn travel(&self, trip: Trip, witness: &mut Witness<'_>) -> Result<(), Failure> {
        let Self { topic, link, .. } = *self;
        link.catch_up(topic, None).await?;
        if trip == Trip::Promotion {
            Box::pin(self.promote(witness)).await?;
        } else {
            Box::pin(self.fail_over(trip, witness)).await?;
        }
        witness.work(&link.here).await?;
        witness.read_back(&link.here).await?;
        if let Some(back) = self.back {
            back.catch_up(topic, None).await?;
            compare::topic(back, topic).await?;
            witness.read_back(&back.here).await?;
        }
        let run = &link.here.run;
        let to = if link.here.is_main() { "main" } else { "second" };
        run.count(&format!("links: trips to the {to} cluster"), 1);
        Ok(())
    }

    async fn promote(&self, witness: &mut Witness<'_>) -> Result<(), Failure> {
        let Self { topic, link, .. } = *self;
        let run = &link.here.run;
        witness.work(&link.source).await?;
        witness.leave(&link.source).await?;
        if let Some(back) = self.back {
            back.demote(from_ref(topic)).await?;
        }
        link.promote(from_ref(topic)).await?;
        let cuts = link.cuts(topic).await?;
        let ends = link.source.ends(topic, Isolation::Uncommitted).await?;
        // A source that is not demoted may still get the repetition of a marker.
        if !covers(&ends, &cuts) || (self.back.is_some() && cuts != ends) {
            let what = format!("{} is promoted at {cuts:?}", topic.name);
            return Err(Rule::History.broken(format!("{what}, but its source ends at {ends:?}")));
        }
        compare::topic(link, topic).await?;
        witness.read_back(&link.here).await?;
        witness.await_commits(link).await?;
        self.check_commits(witness, &witness.commits, &cuts).await?;
        run.happened("links: promotion");
        Ok(())
    }

    async fn fail_over(&self, trip: Trip, witness: &mut Witness<'_>) -> Result<(), Failure> {
        let Self { sites, topic, link, .. } = *self;
        let run = &link.here.run;
        witness.await_commits(link).await?;
        let copied_commits = witness.commits.clone();
        witness.work(&link.source).await?;
        witness.leave(&link.source).await?;

        let parted = sites.part();
        let mut down = Vec::new();
        if trip == Trip::FailoverWhileCutOff {
            witness.work(&link.source).await?;
        } else if !link.source.is_main() {
            down = sites.cut_power(None);
        }
        let stable_ends = link.here.ends(topic, Isolation::Committed).await?;
        let ends = link.here.ends(topic, Isolation::Uncommitted).await?;
        let plan = link.change(&LinkAction::Failover, from_ref(topic)).await?;
        let cuts = link.cuts(topic).await?;
        let planned = planned_ends(&plan, topic);
        if !covers(&cuts, &planned) || !covers(&cuts, &ends) {
            return Err(Rule::History.broken(format!(
                "{} has failed over at {cuts:?}, but its mirror ended at {ends:?}, and the plan \
                 has promised {planned:?}",
                topic.name
            )));
        }
        run.count("links: cuts compared with their plan", planned.len() as u64);
        witness.fail_over(run, &stable_ends, &cuts)?;
        witness.read_back(&link.here).await?;
        self.check_commits(witness, &copied_commits, &cuts).await?;
        witness.work(&link.here).await?;
        run.happened("links: failover");
        drop(down);
        drop(parted);

        if let Some(back) = self.back {
            back.demote(from_ref(topic)).await?;
            // Outcomes may differ from the first transaction on that was open in the mirror.
            back.rewind(topic, &stable_ends).await?;
            run.happened("links: failback");
        }
        Ok(())
    }

    /// The group skips no record at the destination, and repeats none before the offsets `least`.
    async fn check_commits(
        &self,
        witness: &Witness<'_>,
        least: &Offsets,
        cuts: &Offsets,
    ) -> Result<(), Failure> {
        let site = &self.link.here;
        let found = site.commits(GROUP, self.topic).await?;
        let highest = &witness.highest_commits;
        let is_in_range = covers(&found, least) && covers(cuts, &found);
        if !covers(highest, &found) || (witness.are_commits_ordered && !is_in_range) {
            return Err(Rule::History.broken(format!(
                "{GROUP} has the offsets {found:?} at {}; it needs {least:?} at least, has \
                 committed {highest:?} at most, and the cuts are {cuts:?}",
                site.name
            )));
        }
        site.run.count("links: commits compared", found.len() as u64);
        Ok(())
    }
}

/// The ends that the plan of a failover names. It has none for a partition whose leader has not
/// reached the source, or that an earlier attempt has failed over.
fn planned_ends(plan: &LinkPlan, topic: &Topic) -> Offsets {
    let mut ends = Offsets::new();
    for partition in 0..topic.partitions {
        let start = format!("{}/{partition} ends at offset ", topic.name);
        for effect in &plan.effects {
            if let Some(rest) = effect.strip_prefix(&start)
                && let Some((number, _)) = rest.split_once(':')
                && let Ok(end) = number.parse()
            {
                ends.insert(partition, end);
            }
        }
    }
    ends
}
