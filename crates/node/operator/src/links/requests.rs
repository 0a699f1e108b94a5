//! The requests of operators: each is checked, described in a plan, and becomes one command.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::time::timeout;
use walrus_admin_api::{
    ApiError, Code,
    finding::count,
    link::{Compared, LinkAction, LinkPlan, LinkRequest, LinkStatus, SiteComparison},
    topic::listed,
};
use walrus_frontend::{api::manage, plan_lines::differences};
use walrus_host::random;
use walrus_kafka_client::{At, Client, Limits};
use walrus_link::settings::{self, Settings};
use walrus_links::{
    schemas,
    source::{Contact, Halt, Source},
    survey::{Survey, survey},
};
use walrus_metadata::{
    Chain, Command, Feature, LinkChange, Metadata, Topic, TopicStep,
    link::{ACCESS, REGISTRY, SiteRole, Stage},
};
use walrus_types::{Offset, limits::CHANGES_PER_COMMAND_MAX};

use super::{
    comparison::{self, Scope},
    groups, mismatches, release, status,
    uncopied_schemas::{self, Samples},
};
use crate::{
    Operator,
    refusals::{refusal, refused},
};

/// The settings of a link, by their names.
type Values = BTreeMap<String, String>;

/// A change of these settings may change which topics a link mirrors.
const SELECTING_SETTINGS: [&str; 3] = ["source", "source-config", "topics"];

/// The greatest number of differences between the sites that a plan names.
pub(super) const DIFFERENCES_MAX: usize = 20;

/// The wait for the source in a plan. `walrusctl` waits 15 s for the plan.
const CONTACT_MAX: Duration = Duration::from_secs(12);

/// Checks one request, and writes its plan meanwhile.
pub(super) struct Planner<'a> {
    pub operator: &'a Operator,
    pub metadata: &'a Metadata,
    pub request: &'a LinkRequest,
    pub plan: LinkPlan,
}

/// Checks the settings of a link, and returns them as they are stored.
pub(crate) fn checked(given: &Values) -> Result<Values, ApiError> {
    let bad_request = |why| ApiError::new(Code::BadRequest, why);
    let mut stored = Values::new();
    for (name, value) in given {
        if let Some(value) = settings::check(name, value).map_err(bad_request)? {
            stored.insert(name.clone(), value);
        }
    }
    let source = match stored.get("source") {
        Some(source) if stored.contains_key("topics") => source,
        _ => return Err(bad_request("a link needs a source and topics".into())),
    };
    // Creating a client checks the addresses, and opens no connection.
    Client::of_source(source, None, Limits::default()).map_err(bad_request)?;
    Ok(stored)
}

/// Plans a request, and carries it out unless it is a dry run or has to wait.
///
/// # Errors
/// The request is refused, or its outcome is unknown.
pub async fn change(operator: &Operator, request: &LinkRequest) -> Result<LinkPlan, ApiError> {
    let metadata = operator.current_metadata().await?;
    if !metadata.features().allows(Feature::Links) {
        return Err(needs_upgrade(format!("links need feature level {}", Feature::Links.since())));
    }
    if request.topics.len() > CHANGES_PER_COMMAND_MAX {
        return Err(refusal(format!(
            "a request can name {CHANGES_PER_COMMAND_MAX} topics at most"
        )));
    }
    if let LinkAction::Release { groups } = &request.action {
        return Box::pin(release::run(operator, &metadata, request, groups)).await;
    }
    if let LinkAction::Compare { settings } = &request.action {
        let plan = LinkPlan::default();
        let planner = Planner { operator, metadata: &metadata, request, plan };
        return Box::pin(planner.compare(settings)).await;
    }
    let is_repeated = |topic: &String| is_as_asked(&metadata, request, topic);
    let is_done = !request.topics.is_empty() && request.topics.iter().all(is_repeated);
    if is_done && !may_move_role(&metadata, request) {
        let effects = vec![
            "nothing changes, because all these topics are already in the \
             requested state"
                .into(),
        ];
        return Ok(LinkPlan { effects, is_done: !request.dry_run, ..LinkPlan::default() });
    }
    let mut planner = Planner { operator, metadata: &metadata, request, plan: LinkPlan::default() };
    let change = Box::pin(planner.change()).await?;
    let command = Command::Link(request.link.clone(), Box::new(change));
    let mut plan = planner.plan;
    if command.needs() > metadata.features().level() {
        return Err(needs_upgrade(format!("this needs feature level {}", command.needs())));
    }
    // The command is tried on a copy, so that a dry run meets the refusals of the metadata too.
    let reply = Metadata::clone(&metadata).apply(metadata.applied() + 1, &command);
    manage::accepted(reply).map_err(refused)?;
    if !request.dry_run && plan.waits_for.is_empty() {
        operator.frontend.carry_out(&command).await.map_err(refused)?;
        plan.is_done = true;
        if matches!(request.action, LinkAction::Promote { .. }) {
            // Only a comparison after the promotion shows that a group has left the source.
            groups::copy_offsets(operator, &request.link, &mut plan).await;
        }
    }
    Ok(plan)
}

fn needs_upgrade(what: String) -> ApiError {
    ApiError::new(Code::OlderNodes, what)
        .hint("finish the upgrade first: walrusctl cluster features")
}

/// Whether a request whose topics are as it asks may still give the link another role.
fn may_move_role(metadata: &Metadata, request: &LinkRequest) -> bool {
    let Some(link) = metadata.link(&request.link) else { return false };
    if !Settings::of(&link.settings).has_role() || !metadata.features().allows(Feature::SecondSite)
    {
        return false;
    }
    if request.action == LinkAction::Demote {
        return link.role.is_none_or(|role| role == SiteRole::Active);
    }
    link.role.is_some_and(|role| role != SiteRole::Active) && !metadata.has_mirrors(&request.link)
}

/// Whether a topic has completed the promotion or the demotion that `request` asks for.
pub(super) fn is_as_asked(metadata: &Metadata, request: &LinkRequest, name: &str) -> bool {
    let stage = match request.action {
        LinkAction::Promote { .. } => Stage::Promoted,
        LinkAction::Demote => Stage::Mirror,
        _ => return false,
    };
    let Some(topic) = metadata.topic_named(name) else { return false };
    let keeps_records = topic.linked().is_some_and(|linked| {
        linked.demotion.keeps_retention || !linked.demotion.source_starts.is_empty()
    });
    if request.follows_source && keeps_records {
        return false;
    }
    topic.linked().is_some_and(|linked| linked.link == request.link && linked.stage == stage)
        && topic.partitions().iter().all(|(_, chain)| chain.is_mirror() == (stage == Stage::Mirror))
}

impl<'a> Planner<'a> {
    /// The change of the metadata that the request asks for.
    async fn change(&mut self) -> Result<LinkChange, ApiError> {
        let request = self.request;
        let at = self.operator.broker.clock.now();
        // Every action but the creation needs a link that exists.
        let source = self.source();
        match &request.action {
            LinkAction::Create { settings } => self.create(settings).await,
            LinkAction::Alter { settings } => {
                source?;
                self.alter(settings).await
            }
            LinkAction::Delete => source.map(|_| self.delete()),
            LinkAction::Rewind { partition, offset, end } => {
                self.rewind(&*source?, *partition, *offset..*end).await
            }
            LinkAction::Promote { quiet_ms } => {
                Box::pin(self.promote(&*source?, *quiet_ms)).await?;
                let what = "clients write it here, after all records of the source";
                Ok(self.step(TopicStep::Promote { at }, what))
            }
            LinkAction::Failover => {
                self.fail_over(&*source?).await?;
                Ok(self.step(TopicStep::Failover, "clients write it here, without the source"))
            }
            LinkAction::Reverse => {
                self.reverse(&*source?).await?;
                let what = "its records and committed offsets go back to the source";
                Ok(self.step(TopicStep::Reverse, what))
            }
            LinkAction::Demote => Box::pin(self.demote(&*source?)).await,
            LinkAction::Retry => {
                source?;
                Ok(self.step(TopicStep::Retry, "the link tries it again"))
            }
            LinkAction::Verified { is_equal } => {
                source?;
                let step = TopicStep::Verified { at, is_equal: *is_equal };
                Ok(self.step(step, "it was compared with its source"))
            }
            LinkAction::Release { .. } | LinkAction::Compare { .. } => {
                unreachable!("these change no metadata")
            }
        }
    }

    /// A step for all topics of the request. The plan says `what` it means for each.
    pub(super) fn step(&mut self, step: TopicStep, what: &str) -> LinkChange {
        let topics = &self.request.topics;
        for topic in topics {
            if !is_as_asked(self.metadata, self.request, topic) {
                self.plan.changes.push(format!("{topic}: {what}"));
            }
        }
        LinkChange::Topics(topics.clone(), step)
    }

    /// The plan of a comparison has nothing else.
    async fn compare(mut self, given: &Values) -> Result<LinkPlan, ApiError> {
        let (source, status) = if given.is_empty() {
            (self.source()?, self.whole_status().await?)
        } else {
            let settings = Settings::of(&checked(given)?);
            (Arc::new(Source::new(&self.request.link, settings)), LinkStatus::default())
        };
        let broker = &self.operator.broker;
        self.contact(&source).await?;
        self.plan.comparison =
            Some(comparison::of(broker, &source, &status, Scope::of(None)).await?);
        Ok(self.plan)
    }

    /// Compares the sites for the topics of the request, as `status` has them.
    pub(super) async fn compared(
        &self,
        source: &Source,
        status: &LinkStatus,
    ) -> Result<SiteComparison, Halt> {
        let scope = Scope::of(Some(&self.request.topics));
        Box::pin(comparison::of(&self.operator.broker, source, status, scope)).await
    }

    /// Puts a comparison into the plan of a switch. That has its own words for lag and for groups.
    pub(super) fn add_comparison(&mut self, comparison: SiteComparison) {
        let mut shown = comparison.clone();
        shown.retain(|found| found.counts() && found.kind != Compared::Offset);
        self.plan.effects.extend(shown.sentences(DIFFERENCES_MAX));
        self.plan.comparison = Some(comparison);
    }

    /// Says what the groups find when clients write the topics of the request here.
    pub(super) fn describe_groups(&mut self, status: &LinkStatus) {
        let topics = &self.request.topics;
        groups::describe_differences(status, topics, &mut self.plan);
        groups::describe_dead_letters(self.metadata, status, topics, &mut self.plan);
    }

    /// Contacts the source, and gives up before the caller does. Otherwise the caller would blame
    /// this cluster for a source that is frozen.
    pub(super) async fn contact(&self, source: &Source) -> Result<Arc<Contact>, ApiError> {
        let contacted = timeout(CONTACT_MAX, source.contact_now(&self.operator.broker)).await;
        let silent = |_elapsed| {
            refusal(format!("the source of link {} does not respond", source.name))
                .hint("walrusctl link status")
        };
        Ok(contacted.map_err(silent)??)
    }

    pub(super) fn add_effect(&mut self, sentence: impl Into<String>) {
        self.plan.effects.push(sentence.into());
    }

    fn source(&self) -> Result<Arc<Source>, ApiError> {
        let link = &self.request.link;
        self.operator.links.source(self.metadata, link).ok_or_else(|| {
            ApiError::new(Code::NotFound, format!("there is no link {link:?}"))
                .hint("walrusctl link status")
        })
    }

    /// The topics that the request names.
    pub(super) fn topics(&self) -> Result<Vec<&'a Topic>, ApiError> {
        let mut topics: Vec<&Topic> = Vec::new();
        for name in &self.request.topics {
            let Some(topic) = self.metadata.topic_named(name) else {
                return Err(ApiError::new(Code::NotFound, format!("there is no topic {name:?}")));
            };
            topics.push(topic);
        }
        Ok(topics)
    }

    /// The status of the link, with only the topics that the request names.
    pub(super) async fn status(&self) -> Result<LinkStatus, ApiError> {
        Ok(self.of_request(self.whole_status().await?))
    }

    /// Leaves out the topics that the request does not name.
    pub(super) fn of_request(&self, mut status: LinkStatus) -> LinkStatus {
        status.topics.retain(|topic| self.request.topics.contains(&topic.sum.topic));
        status
    }

    pub(super) async fn whole_status(&self) -> Result<LinkStatus, ApiError> {
        let links = status::list(self.operator).await?.items;
        let found = links.into_iter().find(|status| status.link == self.request.link);
        found.ok_or_else(|| refusal("the link was deleted meanwhile"))
    }

    /// Empty if the link does not exist.
    fn stored_settings(&self) -> Values {
        self.metadata.link(&self.request.link).map(|link| link.settings.clone()).unwrap_or_default()
    }

    /// Creating a link again with the same settings succeeds, so that a request can be repeated.
    async fn create(&mut self, given: &Values) -> Result<LinkChange, ApiError> {
        let old = self.stored_settings();
        let new = checked(given)?;
        if !old.is_empty() && old != new {
            return Err(refusal(format!("link {} exists, with other settings", self.request.link))
                .hint("walrusctl link alter"));
        }
        self.set(&old, new).await
    }

    /// The settings that are not given stay.
    async fn alter(&mut self, given: &Values) -> Result<LinkChange, ApiError> {
        let old = self.stored_settings();
        let mut merged = old.clone();
        merged.extend(given.clone());
        let new = checked(&merged)?;
        self.set(&old, new).await
    }

    /// Plans new settings. A new source or registry is contacted, so a mistake fails the request.
    async fn set(&mut self, old: &Values, new: Values) -> Result<LinkChange, ApiError> {
        let name = &self.request.link;
        self.plan.changes = differences(&format!("link {name}"), old, &new);
        let source = Source::new(name, Settings::of(&new));
        let differs = |setting: &str| old.get(setting) != new.get(setting);
        if SELECTING_SETTINGS.into_iter().any(differs) {
            self.describe_selection(&source).await?;
        }
        if new.contains_key(REGISTRY) && differs(REGISTRY) {
            let subjects = count(schemas::subject_count(&source).await?, "subject");
            self.add_effect(format!(
                "it copies the schemas of {subjects} while this cluster is the standby; none can \
                 be registered here then, until its last topic is promoted"
            ));
        }
        if new.contains_key(ACCESS) && differs(ACCESS) {
            self.describe_access(&source).await?;
        }
        if new.contains_key("from") && differs("from") {
            self.add_effect(
                "new mirrors lack older records: a compacted topic may lack keys, and a group that \
                 has not read those records cannot continue here",
            );
        }
        if Settings::of(old).keeps && !source.settings.keeps {
            self.add_effect("the mirrors delete all records that the source has deleted");
        }
        Ok(LinkChange::Set { settings: new, random: random::any() })
    }

    /// Says in the plan which topics of the source become mirrors, and which do not.
    async fn describe_selection(&mut self, source: &Source) -> Result<(), ApiError> {
        let contact = source.contact(&self.operator.broker).await?;
        let Survey { mirrored, mismatched, .. } =
            survey(&self.operator.broker, source, &contact).await?;
        let number = count(mirrored.len(), "topic");
        let names = mirrored.iter().map(|topic| topic.name.clone());
        let names = listed(names, "none has a matching name yet");
        self.add_effect(format!("it mirrors {number} of cluster {}: {names}", contact.cluster));
        self.plan.effects.extend(mismatches::effects(&source.name, &mismatched));
        for warning in contact.client.warnings() {
            self.add_effect(format!("in the file of source-config, {warning}"));
        }
        // Health reports it later, if the records cannot be read now.
        let broker = &self.operator.broker;
        let found =
            uncopied_schemas::findings(broker, source, &contact, &mirrored, &mut Samples::new())
                .await;
        for finding in found.unwrap_or_default() {
            let next = finding.next.as_deref().unwrap_or_default();
            self.add_effect(format!("{}; next: {next}", finding.one_line()));
        }
        Ok(())
    }

    fn delete(&mut self) -> LinkChange {
        self.plan.changes.push(format!("delete link {}", self.request.link));
        self.add_effect(
            "its topics stay; their source is not watched, no offsets are copied, and they cannot \
             be reversed",
        );
        LinkChange::Delete
    }

    /// Checks that each partition can go back to the source with the same offsets.
    async fn reverse(&mut self, source: &Source) -> Result<(), ApiError> {
        let contact = source.contact(&self.operator.broker).await?;
        contact.check_way_back().await?;
        for ours in self.topics()? {
            // The metadata decides about a topic that is not promoted, or is reversed already.
            if ours.has_mirror() || ours.linked().is_none_or(|linked| linked.is_reversed) {
                continue;
            }
            let theirs = contact.topic(ours)?;
            let indexes: Vec<i32> =
                theirs.partitions.iter().map(|partition| partition.index).collect();
            let ends =
                contact.client.offsets(&ours.name, &indexes, At::End).await.map_err(Halt::from)?;
            for (index, chain) in ours.partitions() {
                let source_end = ends.get(&index.0).copied().map(Offset);
                if let Some(why) = obstacle_to_reverse(chain, source_end) {
                    return Err(refusal(format!(
                        "{}/{index} cannot go back with the same offsets: {why}",
                        ours.name
                    )));
                }
            }
        }
        self.add_effect(
            "nobody else may write these topics at the source; retention and compaction here wait \
             for the link",
        );
        Ok(())
    }
}

/// Why the records after the cut of a partition cannot get the same offsets at the source.
fn obstacle_to_reverse(chain: &Chain, source_end: Option<Offset>) -> Option<String> {
    let Some((cut, source_end)) = chain.link_cut().zip(source_end) else {
        return Some("it was added after the promotion".to_owned());
    };
    if cut != source_end {
        return Some(format!(
            "it was promoted at offset {cut}, and the source ends at {source_end}"
        ));
    }
    if cut < chain.log_start() {
        return Some(format!("its records from offset {cut} on are deleted here"));
    }
    None
}
