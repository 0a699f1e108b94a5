//! The checks before a demotion.

use walrus_admin_api::{ApiError, in_shell, topic::listed};
use walrus_links::{
    source::{Contact, Halt, Source},
    topics,
};
use walrus_metadata::link::WRITER_CONFIG;

use super::requests::Planner;
use crate::refusals::refusal;

impl Planner<'_> {
    /// Checks that the source gets the records of each topic: a Walrus can mirror them, and a Kafka
    /// needs the way back. Returns whether compaction at the source removes markers at once.
    pub(super) async fn demote(&mut self, source: &Source) -> Result<bool, ApiError> {
        let contact = source.contact(&self.operator.broker).await?;
        let mut is_of_walrus = false;
        for ours in self.topics()? {
            let name = &ours.name;
            let theirs = contact.topic(ours).map_err(|why| not_at_source(name, &why))?;
            is_of_walrus = topics::configs(&contact, &theirs.name).await?.is_of_walrus;
            let is_reversed = ours.linked().is_some_and(|linked| linked.is_reversed);
            if !is_of_walrus && !is_reversed && !ours.has_mirror() {
                return Err(refusal(format!("the source does not get the records of {name}"))
                    .hint(format!("walrusctl link reverse {name}")));
            }
            let partitions = ours.partitions().len();
            // Such a mirror could neither follow its source nor be rewound.
            if theirs.partitions.len() < partitions {
                let what = format!(
                    "{name} has {partitions} partitions here, and only {} at the source",
                    theirs.partitions.len()
                );
                let hint = format!(
                    "at the source: walrusctl topic add-partitions {name} --to {partitions}"
                );
                return Err(refusal(what).hint(hint));
            }
        }
        self.describe_mirrors_at_source(&contact).await?;
        self.add_effect(
            "open transactions end first; the configs and log start offsets of the source apply \
             afterwards",
        );
        Ok(is_of_walrus && !contact.keeps_markers().await?)
    }

    /// Names the topics of a demotion that the source does not write either.
    async fn describe_mirrors_at_source(&mut self, contact: &Contact) -> Result<(), Halt> {
        let names: Vec<&str> = self.request.topics.iter().map(String::as_str).collect();
        let mut writers = contact.client.config_of_topics(WRITER_CONFIG, &names).await?;
        let cluster = self.operator.broker.identity.cluster.to_string();
        writers.retain(|_, writer| *writer == cluster);
        if !writers.is_empty() {
            self.add_effect(format!(
                "the source mirrors {} from here, so no site accepts such records until you run \
                 walrusctl link promote there",
                listed(writers.into_keys(), "")
            ));
        }
        Ok(())
    }
}

/// Rejects the demotion of a topic that the source cannot take over.
fn not_at_source(name: &str, why: &Halt) -> ApiError {
    let topic = in_shell(name);
    let error = refusal(format!("{name}: {why}; no topic was demoted"));
    if matches!(why, Halt::Recreated) {
        let step = format!(
            "if that is an old mirror, run there: walrusctl topic delete {topic}, and then \
             walrusctl link retry {topic}"
        );
        let loses = format!("all records of {name} at the source");
        return error.hint("name only the other topics").last_resort(step, loses);
    }
    error.hint(format!(
        "repeat the command when walrusctl link status at the source shows {name}, which takes \
         seconds for a new topic; or name only the other topics"
    ))
}
