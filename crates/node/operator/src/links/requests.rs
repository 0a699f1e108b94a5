//! The requests of operators: each is checked, described in a plan, and becomes one command.

use std::collections::BTreeMap;

use walrus_admin_api::{
    ApiError, Code,
    finding::count,
    link::{LinkAction, LinkPlan, LinkRequest, LinkStatus},
    topic::listed,
};
use walrus_frontend::{api::manage, plan_lines::differences};
use walrus_kafka_client::{At, Client, Limits};
use walrus_link::settings::{self, Settings};
use walrus_links::{
    schemas,
    source::{Halt, Source},
    topics,
};
use walrus_metadata::{
    Command, Feature, LinkChange, Metadata, PartitionStep, Topic, TopicStep, link::REGISTRY,
};
use walrus_types::{Offset, PartitionIndex, TopicPartition, limits::CHANGES_PER_COMMAND_MAX};

use super::{plans, status};
use crate::{
    Operator,
    refusals::{refusal, refused},
};

type Values = BTreeMap<String, String>;

/// The settings as they are stored.
pub(crate) fn checked(given: &Values) -> Result<Values, ApiError> {
    let mut stored = Values::new();
    let wrong = |why| ApiError::new(Code::BadRequest, why);
    for (name, value) in given {
        stored.extend(
            settings::check(name, value).map_err(wrong)?.map(|value| (name.clone(), value)),
        );
    }
    let source = stored.get("source").filter(|_| stored.contains_key("topics"));
    Client::of_source(
        source.ok_or_else(|| wrong("a link needs a source and topics".into()))?,
        None,
        Limits::default(),
    )
    .map_err(wrong)?;
    Ok(stored)
}

struct Asked<'a> {
    operator: &'a Operator,
    metadata: &'a Metadata,
    request: &'a LinkRequest,
    plan: LinkPlan,
}

/// # Errors
/// The request is refused, or its outcome is unknown.
pub async fn change(operator: &Operator, request: &LinkRequest) -> Result<LinkPlan, ApiError> {
    let metadata = operator.current_metadata().await?;
    if !metadata.features().allows(Feature::Links) {
        let what = format!("links need feature level {}", Feature::Links.since());
        return Err(ApiError::new(Code::OlderNodes, what)
            .hint("finish the upgrade first: walrusctl cluster features"));
    }
    if request.topics.len() > CHANGES_PER_COMMAND_MAX {
        return Err(refusal(format!(
            "a request can name {CHANGES_PER_COMMAND_MAX} topics at most"
        )));
    }
    let mut asked = Asked { operator, metadata: &metadata, request, plan: LinkPlan::default() };
    let change = Box::pin(asked.change()).await?;
    let command = Command::Link(request.link.clone(), Box::new(change));
    let mut plan = asked.plan;
    manage::accepted(Metadata::clone(&metadata).apply(metadata.applied() + 1, &command))
        .map_err(refused)?;
    if !request.dry_run && plan.waits_for.is_empty() {
        operator.frontend.carry_out(&command).await.map_err(refused)?;
        plan.is_done = true;
    }
    Ok(plan)
}

impl<'a> Asked<'a> {
    async fn change(&mut self) -> Result<LinkChange, ApiError> {
        let LinkRequest { link, action, topics, .. } = self.request;
        let at = self.operator.broker.clock.now();
        let source = self.operator.links.source(self.metadata, link);
        let source = source.ok_or_else(|| {
            ApiError::new(Code::NotFound, format!("there is no link {link:?}"))
                .hint("walrusctl link status")
        });
        let (step, what) = match (action, source) {
            (LinkAction::Create { settings }, _) | (LinkAction::Alter { settings }, Ok(_)) => {
                return self.set(settings).await;
            }
            (_, Err(why)) => return Err(why),
            (LinkAction::Delete, _) => {
                self.plan.changes.push(format!("delete link {link}"));
                self.plan.effects.push("its topics stay; their source is not watched, no offsets are copied, and they cannot be reversed".into());
                return Ok(LinkChange::Delete);
            }
            (LinkAction::Rewind { partition, offset, end }, Ok(source)) => {
                return self.rewind(&source, *partition, *offset..*end).await;
            }
            (LinkAction::Promote { quiet_ms }, Ok(source)) => {
                self.promote(&source, *quiet_ms).await?;
                (
                    TopicStep::Promote { at },
                    "clients write it here, after all records of the source",
                )
            }
            (LinkAction::Failover, _) => {
                plans::failover(self.status().await?.topics.iter(), &mut self.plan);
                (TopicStep::Failover, "clients write it here, without the source")
            }
            (LinkAction::Reverse, Ok(source)) => {
                self.reverse(&source).await?;
                (TopicStep::Reverse, "its records and committed offsets go back to the source")
            }
            (LinkAction::Demote, Ok(source)) => (
                TopicStep::Demote { at, source_drops_markers: self.demote(&source).await? },
                "it becomes a mirror, and producers cannot write it here",
            ),
            (LinkAction::Retry, _) => (TopicStep::Retry, "the link tries it again"),
            (LinkAction::Verified { is_equal }, _) => {
                (TopicStep::Verified { at, is_equal: *is_equal }, "it was compared with its source")
            }
        };
        self.plan.changes.extend(topics.iter().map(|topic| format!("{topic}: {what}")));
        Ok(LinkChange::Topics(topics.clone(), step))
    }

    fn topics(&self) -> Result<Vec<&'a Topic>, ApiError> {
        let missing = |name| ApiError::new(Code::NotFound, format!("there is no topic {name:?}"));
        self.request
            .topics
            .iter()
            .map(|name| {
                self.metadata.topic_named(name).map(AsRef::as_ref).ok_or_else(|| missing(name))
            })
            .collect()
    }

    /// With the topics of the request only.
    async fn status(&self) -> Result<LinkStatus, ApiError> {
        let found = status::list(self.operator)
            .await?
            .items
            .into_iter()
            .find(|it| it.link == self.request.link);
        let mut status = found.ok_or_else(|| refusal("the link was deleted meanwhile"))?;
        status.topics.retain(|it| self.request.topics.contains(&it.sum.topic));
        Ok(status)
    }

    async fn set(&mut self, given: &Values) -> Result<LinkChange, ApiError> {
        let name = &self.request.link;
        let is_new = matches!(self.request.action, LinkAction::Create { .. });
        let old = self.metadata.link(name).map(|it| it.settings.clone()).unwrap_or_default();
        let settings =
            checked(&old.clone().into_iter().filter(|_| !is_new).chain(given.clone()).collect())?;
        if is_new && !old.is_empty() && old != settings {
            return Err(refusal(format!("link {name} exists, with other settings"))
                .hint("walrusctl link alter"));
        }
        self.plan.changes = differences(&format!("link {name}"), &old, &settings);
        if ["source", "source-config", "topics"]
            .iter()
            .any(|key| old.get(*key) != settings.get(*key))
        {
            let source = Source::new(name, Settings::of(&settings));
            let contact = source.contact(&self.operator.broker).await?;
            let (chosen, left_out) = topics::chosen(self.metadata, &source, &contact);
            let names =
                listed(chosen.iter().map(|it| it.name.clone()), "none has a matching name yet");
            self.plan.effects.push(format!(
                "it mirrors {} of cluster {}: {names}",
                count(chosen.len(), "topic"),
                contact.cluster
            ));
            self.plan.effects.extend(left_out.iter().map(|what| format!("it leaves out {what}")));
        }
        if settings.get(REGISTRY).is_some_and(|it| old.get(REGISTRY) != Some(it)) {
            self.plan
                .effects
                .push(schemas::effect(&Source::new(name, Settings::of(&settings))).await?);
        }
        if Settings::of(&old).keeps && !Settings::of(&settings).keeps {
            self.plan
                .effects
                .push("the mirrors delete all records that the source has deleted".into());
        }
        Ok(LinkChange::Set { settings, random: rand::random() })
    }

    async fn promote(&mut self, source: &Source, quiet_ms: u64) -> Result<(), ApiError> {
        let failover = |why: String| {
            refusal(why)
                .hint("walrusctl link status; walrusctl link failover takes a mirror as it is")
        };
        for ours in self
            .topics()?
            .into_iter()
            .filter(|it| it.mirrored_by() == Some(&source.name) && !self.request.dry_run)
        {
            let last = async {
                let contact = source.contact(&self.operator.broker).await?;
                topics::copy_one(
                    &self.operator.links,
                    (source, &contact),
                    contact.topic(ours)?,
                    true,
                )
                .await
            };
            self.plan
                .waits_for
                .extend(last.await.err().map(|why| format!("the configs of {}: {why}", ours.name)));
        }
        if !self.request.dry_run {
            self.plan.waits_for.extend(
                schemas::copy(&self.operator.links, source).await.err().map(|why| why.to_string()),
            );
        }
        let status = self.status().await?;
        status
            .topics
            .iter()
            .try_for_each(|topic| {
                plans::promote(&status, topic, &self.request.topics, quiet_ms, &mut self.plan)
            })
            .map_err(failover)
    }

    async fn reverse(&mut self, source: &Source) -> Result<(), ApiError> {
        let contact = source.contact(&self.operator.broker).await?;
        for ours in self
            .topics()?
            .into_iter()
            .filter(|it| !it.has_mirror() && it.linked().is_some_and(|it| !it.is_reversed))
        {
            let indexes: Vec<i32> =
                contact.topic(ours)?.partitions.iter().map(|it| it.index).collect();
            let ends =
                contact.client.offsets(&ours.name, &indexes, At::End).await.map_err(Halt::from)?;
            for (index, chain) in ours.partitions() {
                let why = match chain.link_cut().zip(ends.get(&index.0)) {
                    None => "it was added after the promotion".to_owned(),
                    Some((cut, end)) if cut.0 != *end => {
                        format!("it was promoted at offset {cut}, and the source ends at {end}")
                    }
                    Some((cut, _)) if cut < chain.log_start() => {
                        format!("its records from offset {cut} on are deleted here")
                    }
                    Some(_) => continue,
                };
                return Err(refusal(format!(
                    "{}/{index} cannot go back with the same offsets: {why}",
                    ours.name
                )));
            }
        }
        self.plan.effects.push("nobody else may write these topics at the source; retention and compaction here wait for the link".into());
        Ok(())
    }

    /// Returns whether the source is Walrus.
    async fn demote(&mut self, source: &Source) -> Result<bool, ApiError> {
        let contact = source.contact(&self.operator.broker).await?;
        let mut is_of_walrus = false;
        for ours in self.topics()? {
            let theirs =
                contact.topic(ours).map_err(|why| refusal(format!("{}: {why}", ours.name)))?;
            is_of_walrus = topics::configs(&contact, &theirs.name).await?.is_of_walrus;
            if !is_of_walrus && ours.linked().is_none_or(|it| !it.is_reversed) && !ours.has_mirror()
            {
                return Err(refusal(format!(
                    "the source does not get the records of {}",
                    ours.name
                ))
                .hint(format!("walrusctl link reverse {}", ours.name)));
            }
        }
        self.plan.effects.push("open transactions end first; the configs and log start offsets of the source apply afterwards".into());
        Ok(is_of_walrus)
    }

    async fn rewind(
        &mut self,
        source: &Source,
        index: i32,
        diverged: std::ops::Range<Offset>,
    ) -> Result<LinkChange, ApiError> {
        let [ours] = self.topics()?[..] else { return Err(refusal("name one topic")) };
        let id = TopicPartition { topic: ours.id, partition: PartitionIndex(index) };
        let broker = &self.operator.broker;
        let status = self.status().await?;
        let is_same = status
            .topics
            .iter()
            .flat_map(|it| &it.partitions)
            .any(|it| it.partition == index && it.end == Some(diverged.end));
        let chain = ours.partition(id.partition).filter(|_| is_same);
        let chain = chain.ok_or_else(|| {
            ApiError::new(Code::Changed, "the mirror has grown since it was compared")
                .hint("walrusctl link pause")
        })?;
        // Compaction may have removed older records for the diverged ones.
        let is_compacted = broker.topic_by_id(ours.id).is_some_and(|it| it.config.cleanup.compact);
        let from =
            if is_compacted { chain.log_start().min(diverged.start) } else { diverged.start };
        let end = chain.rewound_end(from);
        let contact = source.contact(broker).await?;
        let start = contact
            .client
            .offset(&contact.topic(ours)?.name, index, At::Beginning)
            .await
            .map_err(Halt::from)?;
        if source.settings.keeps && start > end {
            return Err(refusal(format!(
                "{}/{index} would be copied again from offset {end}, and the source begins at {start}",
                ours.name
            )));
        }
        self.plan.changes.push(format!(
            "{}/{index}: remove the records from offset {} on, and copy again from {end}",
            ours.name, diverged.start
        ));
        let step = PartitionStep::Rewind { diverged: diverged.start, from, at: broker.clock.now() };
        Ok(LinkChange::Partition(id, chain.open().key.epoch, step))
    }
}
