//! The plan of a demotion. It checks all that could keep the other site from taking over before the
//! writers are stopped, and it decides what each topic keeps.

use std::collections::BTreeMap;

use walrus_admin_api::{ApiError, finding::count, in_shell, topic::listed};
use walrus_config::topic::{TopicConfig, copied::Copied};
use walrus_link::{
    access,
    report::{Document, LinkReport},
    roles::{Retention, SourceRetention},
    schemas::{Summary, topic_of},
    settings::Patterns,
};
use walrus_links::{
    role,
    source::{Contact, Halt, Source},
    survey::{Survey, survey},
};
use walrus_metadata::{
    Demotions, Feature, LinkChange, Topic, TopicStep,
    link::{Demotion, SiteRole},
};
use walrus_types::Offset;

use super::{
    comparison::{Pair, source_configs, source_starts},
    groups, plans,
    requests::{Planner, is_as_asked},
};
use crate::refusals::refusal;

/// What is known about the other site.
struct OtherSite<'a> {
    contact: &'a Contact,
    survey: Survey<'a>,
    /// Its link to this cluster, if it reports one.
    back: Option<LinkReport>,
    /// By topic.
    configs: BTreeMap<String, Copied>,
    starts: BTreeMap<String, BTreeMap<i32, i64>>,
}

impl Planner<'_> {
    pub(super) async fn demote(&mut self, source: &Source) -> Result<LinkChange, ApiError> {
        let broker = &self.operator.broker;
        let contact = self.contact(source).await?;
        let mut pairs = Vec::new();
        for ours in self.topics()? {
            let theirs = contact.topic(ours).map_err(|why| not_at_source(&ours.name, &why))?;
            pairs.push(Pair { ours, theirs });
        }
        let other = OtherSite {
            contact: &contact,
            survey: survey(broker, source, &contact).await?,
            back: contact.link_back(broker).await?,
            configs: source_configs(&contact, &pairs).await?,
            starts: source_starts(&contact, &pairs).await?,
        };
        let mut topics = Vec::new();
        for pair in &pairs {
            check_takeover(pair, &other)?;
            topics.push((pair.theirs.name.clone(), self.demotion(source, pair.ours, &other)?));
        }
        self.wait_for_source(source, &other).await;
        self.describe_switch(&other);
        let status = self.status().await?;
        self.add_comparison(self.compared(source, &status).await?);
        groups::describe_differences(&status, &self.request.topics, &mut self.plan);

        let is_of_walrus = other.configs.values().any(|copied| copied.is_of_walrus);
        let source_drops_markers = is_of_walrus && !contact.keeps_markers().await?;
        let at = broker.clock.now();
        let what = "it becomes a mirror, and producers cannot write it here";
        let of_older_level = self.step(TopicStep::Demote { at, source_drops_markers }, what);
        if !self.metadata.features().allows(Feature::SecondSite) {
            return Ok(of_older_level);
        }
        let role = self.next_role(source, &other);
        if role == Some(SiteRole::Standby) && source.settings.access != access::Copied::default() {
            self.describe_overwriting(source).await?;
        }
        Ok(LinkChange::Demote(Demotions { topics, at, source_drops_markers, role }))
    }

    /// Decides what a topic keeps, and says so in the plan.
    fn demotion(
        &mut self,
        source: &Source,
        ours: &Topic,
        other: &OtherSite<'_>,
    ) -> Result<Demotion, ApiError> {
        let name = &*ours.name;
        let earlier = if ours.mirrored_by().is_some() { ours.linked() } else { None };
        // A repeated demotion must not take for old what the source has deleted since the first.
        if let Some(earlier) = earlier
            && (!self.request.follows_source || is_as_asked(self.metadata, self.request, name))
        {
            return Ok(earlier.demotion.clone());
        }
        let is_mirror_there = other.survey.mirrored_from_here.contains(name);
        let owns_configs = earlier.map_or(is_mirror_there, |earlier| earlier.demotion.owns_configs);
        let mut demotion = Demotion { owns_configs, ..Demotion::default() };
        let mut at_stake = Vec::new();

        let older = note_later_starts(ours, &other.starts[name], &mut demotion);
        if older > 0 {
            let offsets = count(older, "older offset");
            at_stake.push(format!("{offsets} that the source does not have"));
        }
        let defaults = &self.operator.broker.settings().topics;
        let [here, mut there] = [ours.configs(), &other.configs[name].configs]
            .map(|set| retention(&defaults.with(set)));
        let origin = other.origin_of_retention(name);
        // A failover would end the switch without a last copy of the configs.
        if origin == SourceRetention::TakesOurs && there.may_delete_more_than(here) {
            let what = format!("the source has yet to copy the retention of {name}, within 30 s");
            self.plan.waits_for.push(what);
        }
        // The setting `keep` does not cover the cleanup policy, so the promotion copies ours.
        if other.follows_policy_of(name) {
            there = Retention { compacts: here.compacts, deletes: here.deletes, ..there };
        }
        demotion.keeps_retention = here.stays(there, origin);
        if demotion.keeps_retention {
            at_stake.push("its own retention and cleanup policy".to_owned());
        }

        // With `keep`, no mirror of the link follows the deletions of its source anyway.
        let is_kept_by_link = source.settings.keeps && here.compacts == there.compacts;
        if at_stake.is_empty() || is_kept_by_link {
            return Ok(Demotion { keeps_retention: false, ..demotion });
        }
        let at_stake = at_stake.join(", and ");
        if self.request.follows_source {
            self.add_effect(format!("{name} loses {at_stake}"));
            return Ok(Demotion { owns_configs, ..Demotion::default() });
        }
        if !self.metadata.features().allows(Feature::SecondSite) {
            let what = format!(
                "{name} would lose {at_stake}, and keeping that needs feature level 5; no topic was demoted"
            );
            return Err(refusal(what)
                .hint("finish the upgrade first: walrusctl cluster features")
                .last_resort(
                    "repeat the command with --follow-source",
                    "the records that only this site keeps",
                ));
        }
        let keeps_for_good = demotion.keeps_retention || source.settings.keeps;
        let until = if keeps_for_good { "" } else { ", until the source deletes any newer record" };
        self.add_effect(format!(
            "{name} keeps {at_stake}{until}; with --follow-source it would not"
        ));
        Ok(demotion)
    }

    /// Makes the demotion wait for what the other site does by itself within seconds.
    async fn wait_for_source(&mut self, source: &Source, other: &OtherSite<'_>) {
        let Some(back) = &other.back else { return };
        let topics = &self.request.topics;
        let is_written_here = |name: &&String| {
            self.metadata.topic_named(name).is_some_and(|topic| topic.mirrored_by().is_none())
        };
        let owns_any =
            topics.iter().filter(is_written_here).any(|name| back.own_configs.contains(name));
        let owns_role = back.role == Some(SiteRole::HandingOver) && source.settings.has_role();
        if owns_any || owns_role {
            let state = if back.is_paused { ", and is paused" } else { "" };
            let link = &back.name;
            self.plan.waits_for.push(format!(
                "link {link} at the source has not noticed the last promotion here yet{state}"
            ));
        }
        let mut written_here = topics.iter().filter(is_written_here);
        if written_here.any(|name| other.survey.mirrored_from_here.contains(name)) {
            match other.contact.problem_of_link_back(&self.operator.broker).await {
                Ok(None) => {}
                Ok(Some(why)) => self.plan.waits_for.push(format!(
                    "the source could not take over, because its link {} fails: {why}",
                    back.name
                )),
                Err(why) => self.plan.waits_for.push(why.to_string()),
            }
        }
        if let Err(why) = self.wait_for_schemas(back, other.contact).await {
            self.add_effect(format!("whether the source has all schemas is not known: {why}"));
        }
    }

    /// A subject that the other site cannot copy would keep it from promoting the topic.
    async fn wait_for_schemas(&mut self, back: &LinkReport, contact: &Contact) -> Result<(), Halt> {
        let is_copying = back.role == Some(SiteRole::Standby) && !back.is_paused;
        if !is_copying {
            return Ok(());
        }
        let Some(patterns) = back.subjects.clone().map(Patterns) else { return Ok(()) };
        let Some(theirs) = contact.document::<Summary>(Document::Schemas).await? else {
            return Ok(());
        };
        let ours = Summary::of(self.metadata.schemas());
        let is_missing = |subject: &&String| {
            !theirs.has_versions_of(&ours, subject)
                && patterns.matches(subject)
                && topic_of(subject)
                    .is_some_and(|topic| self.request.topics.iter().any(|name| name == topic))
        };
        if let Some(subject) = ours.0.keys().find(is_missing) {
            self.plan.waits_for.push(format!(
                "the source has yet to copy the subject {subject}; if that lasts, walrusctl link \
                 status there says why, and what to do"
            ));
        }
        Ok(())
    }

    /// Says which site accepts writes afterwards.
    fn describe_switch(&mut self, other: &OtherSite<'_>) {
        let names = self.request.topics.iter();
        let mirrors = names.filter(|name| other.survey.mirrored_from_here.contains(*name));
        let mirrors = listed(mirrors.cloned(), "");
        if !mirrors.is_empty() {
            self.add_effect(format!(
                "the source mirrors {mirrors} from here, so no site accepts such records until you run \
                 walrusctl link promote there; to go back, run it here"
            ));
            self.plan.if_unfinished = Some(
                "once the demotion has begun, no site accepts writes: to continue, run walrusctl \
                 link promote at the other site; to go back, run it here"
                    .to_owned(),
            );
        }
        if let Some(back) = other.back.as_ref().filter(|back| back.is_paused) {
            let link = &back.name;
            self.add_effect(format!(
                "the source cannot be promoted until you run there: walrusctl link resume {link}"
            ));
        }
        self.add_effect(
            "open transactions end first; once the source accepts writes, its configs and its \
             further deletions apply here",
        );
    }

    /// The new role of the link, if the demotion changes it.
    fn next_role(&mut self, source: &Source, other: &OtherSite<'_>) -> Option<SiteRole> {
        let is_still_written = |name: &&String| {
            let topic = self.metadata.topic_named(name);
            topic.is_some_and(|topic| topic.mirrored_by().is_none())
                && !self.request.topics.contains(name)
        };
        let still_written = other.survey.mirrored_from_here.iter().filter(is_still_written).count();
        let sites = role::sites(self.metadata, source, &other.survey, other.back.as_ref());
        let role = sites.after_demotion(still_written);
        if role.is_some() && source.settings.has_role() {
            let shared = plans::shared(&source.settings);
            self.plan.changes.push(format!("{shared}: they follow the source from now on"));
        }
        role
    }
}

impl OtherSite<'_> {
    fn origin_of_retention(&self, topic: &str) -> SourceRetention {
        // An older source does not say whether its link has `keep`.
        let Some(back) = &self.back else { return SourceRetention::ForTheTopic };
        if back.keeps {
            return SourceRetention::ForItsSite;
        }
        let takes_ours = self.follows_policy_of(topic);
        if takes_ours { SourceRetention::TakesOurs } else { SourceRetention::ForTheTopic }
    }

    /// Whether the other site takes the cleanup policy that a topic has here.
    fn follows_policy_of(&self, topic: &str) -> bool {
        let follows = self
            .back
            .as_ref()
            .is_some_and(|back| !back.is_paused && !back.own_retention.contains(topic));
        follows && self.survey.mirrored_from_here.contains(topic)
    }
}

/// Records in `demotion` where the source begins later than we do. Returns the number of offsets
/// that only we have.
fn note_later_starts(ours: &Topic, starts: &BTreeMap<i32, i64>, demotion: &mut Demotion) -> u64 {
    let mut older = 0;
    for (index, chain) in ours.partitions() {
        let Some(start) = starts.get(&index.0).copied().map(Offset) else { continue };
        if start > chain.log_start() {
            older += start.since(chain.log_start());
            demotion.source_starts.insert(*index, start);
        }
    }
    older
}

const fn retention(config: &TopicConfig) -> Retention {
    Retention {
        compacts: config.cleanup.compact,
        deletes: config.cleanup.delete,
        ms: config.retention_ms,
        bytes: config.retention_bytes,
    }
}

/// Checks that the source gets the records of a topic, and can be promoted: a Walrus can mirror
/// them, and a Kafka needs the way back.
fn check_takeover(Pair { ours, theirs }: &Pair<'_>, other: &OtherSite<'_>) -> Result<(), ApiError> {
    let name = &theirs.name;
    let is_reversed = ours.linked().is_some_and(|linked| linked.is_reversed);
    if !other.configs[name].is_of_walrus && !is_reversed && !ours.has_mirror() {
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
        let hint =
            format!("at the source: walrusctl topic add-partitions {name} --to {partitions}");
        return Err(refusal(what).hint(hint));
    }
    let blocked = other.back.as_ref().and_then(|back| back.blocked.get(name));
    if ours.mirrored_by().is_none()
        && let Some(why) = blocked
    {
        let what = format!(
            "the source could not promote {name}, because {why} there; no topic was demoted, and \
             this site still accepts writes"
        );
        return Err(refusal(what).hint("at the source, walrusctl link status says what to do"));
    }
    Ok(())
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
