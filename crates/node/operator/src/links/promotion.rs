//! The checks and the last copies before a promotion.

use walrus_admin_api::{ApiError, LastResort, topic::listed};
use walrus_links::{
    schemas,
    source::{Halt, Source},
    survey::{Survey, survey},
    topics::{self, Scope},
};
use walrus_metadata::Topic;

use super::{groups, mismatches, plans, requests::Planner};
use crate::refusals::refusal;

impl Planner<'_> {
    pub(super) async fn promote(&mut self, source: &Source, quiet_ms: u64) -> Result<(), ApiError> {
        let topics = self.topics()?;
        if !self.request.dry_run {
            self.copy_last_changes(source, &topics).await;
        }
        let mut status = self.status().await?;
        for topic in &status.topics {
            let planned =
                plans::promote(&status, topic, &self.request.topics, quiet_ms, &mut self.plan);
            if let Err(why) = planned {
                let fail_over = LastResort::link_failover("to take a mirror as it is", "TOPIC");
                return Err(refusal(why).hint("walrusctl link status").with_last_resort(fail_over));
            }
        }
        if let Err(why) = self.describe_strays(source).await {
            self.plan.waits_for.push(format!("the list of the topics of the source: {why}"));
        }
        let begins = !self.request.dry_run && self.plan.waits_for.is_empty();
        if begins {
            groups::copy_offsets(self.operator, &source.name, &mut self.plan).await;
            status = self.status().await?;
        }
        self.describe_groups(&status);
        if begins {
            let names = &self.request.topics;
            groups::copy_configs(self.operator, source, &status, names, &mut self.plan).await;
        }
        Ok(())
    }

    /// Names the topics of the source that a pattern may seem to promote, but that are no mirrors,
    /// and those for which it still accepts records.
    async fn describe_strays(&mut self, source: &Source) -> Result<(), Halt> {
        let contact = source.contact(&self.operator.broker).await?;
        let Survey { mirrored, mut mismatched, mut writable } =
            survey(&self.operator.broker, source, &contact).await?;
        mismatched.retain(|found| !found.mismatch.is_part_of_switch());
        self.plan.effects.extend(mismatches::effects(&source.name, &mismatched));

        writable.retain(|name| self.request.topics.contains(name));
        if !writable.is_empty() {
            self.add_effect(format!(
                "the source still accepts records for {}, and after the promotion they do not come \
                 here; stop its producers for good, or with a link back run there first: walrusctl \
                 link demote TOPIC",
                listed(writable.into_iter(), "")
            ));
        }

        let names = mirrored.iter().map(|theirs| theirs.name.clone());
        let new = listed(names.filter(|name| self.metadata.topic_named(name).is_none()), "");
        if !new.is_empty() {
            self.add_effect(format!(
                "not promoted, because the link has not created them here yet: {new}"
            ));
        }
        Ok(())
    }

    /// Copies the configs, partitions and schemas that the source has got since the last round,
    /// because no round copies them after the promotion. The promotion waits for whatever fails.
    async fn copy_last_changes(&mut self, source: &Source, topics: &[&Topic]) {
        for ours in topics {
            if ours.mirrored_by() != Some(&source.name) {
                continue;
            }
            if let Err(why) = self.copy_topic(source, ours).await {
                self.plan.waits_for.push(format!("the configs of {}: {why}", ours.name));
            }
        }
        if let Err(why) = schemas::copy(&self.operator.links, source).await {
            self.plan.waits_for.push(why.to_string());
        }
    }

    async fn copy_topic(&self, source: &Source, ours: &Topic) -> Result<(), Halt> {
        let contact = source.contact(&self.operator.broker).await?;
        let theirs = contact.topic(ours)?;
        topics::copy_one(&self.operator.links, source, &contact, theirs, Scope::WithConfigs)
            .await?;
        Ok(())
    }
}
