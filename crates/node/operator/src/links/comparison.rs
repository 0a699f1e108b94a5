//! The one comparison of two sites, for plans, `link compare`, `link verify`, health and the console.
//!
//! It reads no record. A part that cannot be read is named as not compared, and never counts as
//! equal.

use std::collections::{BTreeMap, BTreeSet};

use walrus_admin_api::{
    finding::count,
    link::{Compared, LinkStatus, SiteComparison, SiteDifference},
    topic::listed,
};
use walrus_broker::{Broker, INTERNAL_TOPICS};
use walrus_config::topic::{
    TopicConfig,
    copied::{Copied, is_copied},
    entry,
    validation::is_about_schemas,
};
use walrus_kafka_client::{At, Config};
use walrus_link::{
    access::{self, Access},
    report::Document,
    schemas::{Summary, topic_of},
    topics::SourceWriter,
};
use walrus_links::source::{Contact, Halt, Source};
use walrus_metadata::{Metadata, Topic, link::WRITER_CONFIG, schemas::DIVERGED};
use walrus_types::Offset;

use super::inventories::{
    Inventory, of_admins, of_ends, of_quotas, of_rules, of_subject, of_users, offsets,
};

/// The greatest number of differences of one kind that are listed.
const OF_KIND_MAX: usize = 200;

/// A topic that both sites have.
pub(super) struct Pair<'a> {
    pub ours: &'a Topic,
    pub theirs: &'a walrus_kafka_client::Topic,
}

/// What is compared.
#[derive(Debug, Clone, Copy)]
pub(super) struct Scope<'a> {
    /// `None` stands for all topics of the link.
    pub topics: Option<&'a [String]>,
    /// The access that is read of a source that is not Walrus. Each denial fills its log.
    pub of_kafka: access::Copied,
}

struct Comparing<'a> {
    broker: &'a Broker,
    metadata: &'a Metadata,
    result: SiteComparison,
    /// By the name of the kind.
    listed: BTreeMap<&'static str, usize>,
}

impl<'a> Scope<'a> {
    /// All that an operator can ask for.
    pub(super) const fn of(topics: Option<&'a [String]>) -> Self {
        let of_kafka = access::Copied { acls: true, quotas: true, users: false, admins: false };
        Self { topics, of_kafka }
    }
}

/// `status` has our ends of the partitions and the offsets of groups.
///
/// # Errors
/// The source does not respond.
pub(super) async fn of(
    broker: &Broker,
    source: &Source,
    status: &LinkStatus,
    scope: Scope<'_>,
) -> Result<SiteComparison, Halt> {
    let contact = source.contact(broker).await?;
    let metadata = broker.metadata();
    let link = source.name.clone();
    let result = SiteComparison { link, at_ms: broker.clock.now(), ..SiteComparison::default() };
    let mut comparing = Comparing { broker, metadata: &metadata, result, listed: BTreeMap::new() };

    let pairs = comparing.topics(source, &contact, scope);
    let of_starts = comparing.starts(&contact, &pairs).await;
    comparing.note("the first offsets of partitions", of_starts);
    let of_ends = comparing.ends(&contact, &pairs, status).await;
    comparing.note("the last offsets of partitions", of_ends);
    let of_groups = comparing.groups(source, status, scope);
    comparing.note("the offsets of groups", of_groups);
    let of_configs = comparing.configs(&contact, &pairs).await;
    comparing.note("the configs of topics", of_configs);
    let of_schemas = comparing.schemas(&contact).await;
    comparing.note("schemas", of_schemas);
    let of_access = comparing.access(source, &contact, scope).await;
    comparing.note("ACLs, quotas and users", of_access);
    Ok(comparing.result)
}

/// The configs of each topic at the source, as a mirror would take them.
pub(super) async fn source_configs(
    contact: &Contact,
    pairs: &[Pair<'_>],
) -> Result<BTreeMap<String, Copied>, Halt> {
    let names: Vec<&str> = pairs.iter().map(|pair| pair.theirs.name.as_str()).collect();
    let mut copied = BTreeMap::new();
    for (name, configs) in contact.client.all_topic_configs(&names).await? {
        copied.insert(name, Copied::of(configs.iter().filter_map(Config::parts)));
    }
    Ok(copied)
}

/// The log start offsets at the source, by topic and partition.
pub(super) async fn source_starts(
    contact: &Contact,
    pairs: &[Pair<'_>],
) -> Result<BTreeMap<String, BTreeMap<i32, i64>>, Halt> {
    let topics: Vec<_> = pairs.iter().map(|pair| pair.theirs).collect();
    Ok(contact.client.offsets_of_topics(&topics, At::Beginning).await?)
}

impl<'a> Comparing<'a> {
    /// Compares which topics exist, and returns those that both sites have.
    fn topics(&mut self, source: &Source, contact: &'a Contact, scope: Scope<'_>) -> Vec<Pair<'a>> {
        let metadata = self.metadata;
        let mut names: BTreeSet<&str> = contact.topics.keys().map(String::as_str).collect();
        names.extend(metadata.topics().map(|topic| &*topic.name));
        let named: Option<BTreeSet<&str>> =
            scope.topics.map(|topics| topics.iter().map(String::as_str).collect());
        let mut pairs = Vec::new();
        for name in names {
            let ours = metadata.topic_named(name);
            let theirs = contact.topics.get(name);
            let linked = ours.and_then(|ours| ours.linked());
            let is_of_link = linked.is_some_and(|linked| linked.link == source.name)
                || (source.settings.topics.matches(name) && !INTERNAL_TOPICS.contains(&name));
            if !named.as_ref().map_or(is_of_link, |named| named.contains(name)) {
                continue;
            }
            let mut here = ours.map(|ours| count(ours.partitions().len(), "partition"));
            let there = theirs.map(|theirs| count(theirs.partitions.len(), "partition"));
            if let Some((ours, theirs)) = ours.zip(theirs) {
                if contact.topic(ours).is_ok() {
                    pairs.push(Pair { ours, theirs });
                } else {
                    here = Some("another topic with this name".to_owned());
                }
            }
            self.add(Compared::Topic, name.to_owned(), Some(name), [here, there]);
        }
        pairs
    }

    async fn starts(&mut self, contact: &Contact, pairs: &[Pair<'_>]) -> Result<(), Halt> {
        let starts = source_starts(contact, pairs).await?;
        for Pair { ours, theirs } in pairs {
            for (index, chain) in ours.partitions() {
                let Some(source_start) = starts[&theirs.name].get(&index.0) else { continue };
                let sides = [
                    offsets(chain.log_start(), Offset(*source_start), "older"),
                    offsets(Offset(*source_start), chain.log_start(), "older"),
                ];
                self.add(
                    Compared::Records,
                    format!("{}/{index}", ours.name),
                    Some(&ours.name),
                    sides,
                );
            }
        }
        Ok(())
    }

    /// Asks the source for its ends, because those in `status` are old if the link does not work.
    async fn ends(
        &mut self,
        contact: &Contact,
        pairs: &[Pair<'_>],
        status: &LinkStatus,
    ) -> Result<(), Halt> {
        let topics: Vec<_> = pairs.iter().map(|pair| pair.theirs).collect();
        let source_ends = contact.client.offsets_of_topics(&topics, At::End).await?;
        let names: Vec<&str> = topics.iter().map(|topic| topic.name.as_str()).collect();
        let writers = contact.client.config_of_topics(WRITER_CONFIG, &names).await?;
        let cluster = self.broker.identity.cluster.to_string();
        let mut reported = BTreeMap::new();
        for topic in &status.topics {
            for partition in &topic.partitions {
                reported.insert((topic.sum.topic.as_str(), partition.partition), partition);
            }
        }
        let mut unknown = Vec::new();
        for name in names {
            let writer = SourceWriter::of(writers.get(name).map(String::as_str), &cluster);
            for (index, source_end) in &source_ends[name] {
                let partition = format!("{name}/{index}");
                let ours = reported.get(&(name, *index)).copied();
                let Some((sides, is_lag)) = of_ends(ours, Offset(*source_end), writer) else {
                    unknown.push(partition);
                    continue;
                };
                if let Some(added) = self.add(Compared::Records, partition, Some(name), sides) {
                    added.is_lag = is_lag;
                }
            }
        }
        if unknown.is_empty() {
            return Ok(());
        }
        Err(Halt::Other(format!("this link does not watch {}", listed(unknown.into_iter(), ""))))
    }

    /// Fails if the link has not been able to compare all groups.
    fn groups(
        &mut self,
        source: &Source,
        status: &LinkStatus,
        scope: Scope<'_>,
    ) -> Result<(), Halt> {
        for group in &status.groups {
            for difference in
                group.differences.iter().filter(|difference| difference.needs_operator())
            {
                let topic = &difference.topic;
                if scope.topics.is_some_and(|topics| !topics.contains(topic)) {
                    continue;
                }
                let name = format!("of group {} in {topic}/{}", group.group, difference.partition);
                let here = difference.here.map(|offset| format!("{offset} ({})", difference.why()));
                let source = difference.source.map(|offset| offset.to_string());
                self.add(Compared::Offset, name, Some(topic), [here, source]);
            }
        }
        if source.settings.is_paused {
            return Err(Halt::Other("the link is paused".to_owned()));
        }
        status.problem.clone().map_or(Ok(()), |why| Err(Halt::Other(why)))
    }

    /// Compares the values that are in force, whether a topic sets them or inherits them.
    async fn configs(&mut self, contact: &Contact, pairs: &[Pair<'_>]) -> Result<(), Halt> {
        let at_source = source_configs(contact, pairs).await?;
        let settings = self.broker.settings();
        for Pair { ours, theirs } in pairs {
            let Copied { configs, validation, .. } = &at_source[&theirs.name];
            let mut with_validation = configs.clone();
            with_validation.extend(validation.clone());
            let sets = [ours.configs(), &with_validation];
            let in_force: [TopicConfig; 2] = sets.map(|set| settings.topics.with(set));
            let names: BTreeSet<&String> = sets.iter().flat_map(|set| set.keys()).collect();
            for name in names.into_iter().filter(|name| is_copied(name) || is_about_schemas(name)) {
                let Some(config) = entry(name) else { continue };
                let sides = in_force.each_ref().map(|values| Some(config.default(values)));
                self.add(
                    Compared::Config,
                    format!("{name} of {}", ours.name),
                    Some(&ours.name),
                    sides,
                );
            }
        }
        Ok(())
    }

    async fn schemas(&mut self, contact: &Contact) -> Result<(), Halt> {
        let Some(theirs) = contact.document::<Summary>(Document::Schemas).await? else {
            return Err(Halt::Other("only Walrus 0.5 and later shows them to a link".to_owned()));
        };
        let ours = Summary::of(self.metadata.schemas());
        for id in ours.collisions(&theirs) {
            let sides = ["one schema", "another schema"].map(|what| Some(what.to_owned()));
            self.add(Compared::Schema, format!("id {id}"), None, sides);
        }
        let names: BTreeSet<&String> = ours.0.keys().chain(theirs.0.keys()).collect();
        for name in names {
            if ours.0.get(name) != theirs.0.get(name) {
                let inventories = [&ours, &theirs].map(|summary| of_subject(summary, name));
                let mut local = BTreeSet::new();
                if name.ends_with(DIVERGED) {
                    local.extend(inventories.iter().flat_map(Inventory::keys).cloned());
                }
                self.add_all(Compared::Schema, topic_of(name), &inventories, &local);
            }
        }
        Ok(())
    }

    async fn access(
        &mut self,
        source: &Source,
        contact: &Contact,
        scope: Scope<'_>,
    ) -> Result<(), Halt> {
        let theirs = walrus_links::access::read(contact, Document::Access, scope.of_kafka).await?;
        self.result.not_compared.extend(theirs.left_out.into_iter().take(OF_KIND_MAX));
        let sites = [Access::of(self.metadata), theirs.access];
        let is_complete = !sites[1].is_from_kafka;
        let copied = source.settings.access;
        let has_own_admins = copied != access::Copied::default() && !copied.admins;
        let super_users = &self.broker.settings().config.security.super_users;
        let local = if has_own_admins { of_admins(&sites, super_users) } else { BTreeSet::new() };
        for (kind, is_read, inventory) in [
            (Compared::User, is_complete, of_users as fn(&Access) -> Inventory),
            (Compared::Acl, is_complete || scope.of_kafka.acls, of_rules),
            (Compared::Quota, is_complete || scope.of_kafka.quotas, of_quotas),
        ] {
            if is_read {
                self.add_all(kind, None, &sites.each_ref().map(inventory), &local);
            } else {
                self.result.not_compared.push(format!("each {}", kind.name()));
            }
        }
        Ok(())
    }

    /// `local` has the names that may differ on purpose.
    fn add_all(
        &mut self,
        kind: Compared,
        topic: Option<&str>,
        inventories: &[Inventory; 2],
        local: &BTreeSet<String>,
    ) {
        let names: BTreeSet<&String> = inventories.iter().flat_map(Inventory::keys).collect();
        for name in names {
            let sides = inventories.each_ref().map(|inventory| inventory.get(name).cloned());
            if let Some(added) = self.add(kind, name.clone(), topic, sides) {
                added.is_local = local.contains(name);
            }
        }
    }

    /// Counts a difference, if the value here is not that at the source. Returns it if it is listed.
    fn add(
        &mut self,
        kind: Compared,
        name: String,
        topic: Option<&str>,
        [here, source]: [Option<String>; 2],
    ) -> Option<&mut SiteDifference> {
        if here == source {
            return None;
        }
        self.result.total += 1;
        let listed = self.listed.entry(kind.name()).or_default();
        if *listed == OF_KIND_MAX {
            return None;
        }
        *listed += 1;
        let topic = topic.map(str::to_owned);
        let difference =
            SiteDifference { kind: kind.into(), name, topic, here, source, ..Default::default() };
        self.result.differences.push(difference);
        self.result.differences.last_mut()
    }

    fn note(&mut self, part: &str, result: Result<(), Halt>) {
        if let Err(why) = result {
            self.result.not_compared.push(format!("{part}: {why}"));
        }
    }
}
