//! The state of links: of this node for health, metrics and the console, and of all nodes together.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use walrus_admin_api::{
    ApiError,
    finding::{Finding, FindingCode},
    link::{
        LinkGroup, LinkList, LinkPartition, LinkState, LinkStatus, LinkSum, LinkTopic,
        SiteComparison,
    },
};
use walrus_broker::ask::{self, ANSWER_MAX};
use walrus_diagnosis::health::{
    link_groups,
    links::{self, FAILING_MS_MAX},
};
use walrus_link::{roles::RoleTrouble, settings::Settings, topics::should_source_follow};
use walrus_links::state::Round;
use walrus_metadata::{
    Feature, Metadata, Topic,
    link::{Link, LinkedTopic, SiteRole, Stage},
};
use walrus_types::TopicPartition;

use super::{mismatches, partition::LedPartition};
use crate::Operator;

/// The greatest number of topics in the stats of a node, and of findings in its part of a link.
const LISTED_MAX: usize = 100;

/// Asks a node for its part of each link.
#[derive(Debug, Default)]
pub(crate) struct GetLinkStatus;

/// One node's part of a link.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Part {
    link: String,
    /// The partitions that the node leads, by the name of their topic.
    topics: BTreeMap<String, Vec<LinkPartition>>,
    /// The groups that the node coordinates.
    groups: Vec<LinkGroup>,
    findings: Vec<Finding>,
    /// Only the controller has one.
    #[serde(default)]
    comparison: Option<SiteComparison>,
    #[serde(default)]
    problem: Option<String>,
}

/// This node's part of each link.
pub(crate) fn here(operator: &Operator) -> Vec<Part> {
    let metadata = operator.broker.metadata();
    let mut parts = Vec::new();
    for (name, link) in &metadata.links().by_name {
        parts.push(part_here(operator, &metadata, name, &Settings::of(&link.settings)));
    }
    parts
}

fn part_here(operator: &Operator, metadata: &Metadata, link: &str, settings: &Settings) -> Part {
    let round = operator.links.rounds.lock().get(link).cloned().unwrap_or_default();
    let linked_topics = metadata.topics_of_link(link);
    let mut topics = BTreeMap::new();
    let mut findings = Vec::new();
    for (topic, linked) in &linked_topics {
        let partitions = led_partitions(operator, topic, linked, settings);
        if let Some(finding) = gravest_finding(link, &topic.name, &partitions) {
            let is_late = finding.known_code() == Some(FindingCode::SourceWrittenAfterCut);
            if is_late && should_source_follow(linked) {
                findings.push(finding.next(links::fail_back(&topic.name)));
            } else {
                findings.push(finding);
            }
        }
        if !partitions.is_empty() {
            topics.insert(topic.name.to_string(), partitions);
        }
    }
    // After a failover of all topics it is no fault that the source cannot be reached.
    let needs_source = linked_topics.is_empty()
        || linked_topics.iter().any(|(_, linked)| linked.stage != Stage::FailedOver);
    if needs_source && let Some(finding) = lasting_failure(link, &round) {
        findings.push(finding);
    }
    findings.extend(round.mismatched.iter().map(|found| mismatches::finding(link, found)));
    findings.extend(round.left_out.iter().map(|what| links::left_out(link, what)));
    findings.extend(links::access_left_out(link, &round.access_left_out));
    let conflicts = round.conflicts.iter().take(LISTED_MAX);
    findings.extend(conflicts.map(|(subject, why)| links::schema_conflict(link, subject, why)));
    findings.extend(round.role_trouble.map(|trouble| match trouble {
        RoleTrouble::BothActive => links::same_role(link, true),
        RoleTrouble::NoneActive => links::same_role(link, false),
        RoleTrouble::NeedsConsent => {
            let mirror = linked_topics.iter().find(|(topic, _)| topic.mirrored_by().is_some());
            links::role_needs_consent(link, mirror.map_or(link, |(topic, _)| &topic.name))
        }
    }));
    let review = operator.links.reviews.lock().get(link).cloned().unwrap_or_default();
    // The review may be older than a promotion or a new registry.
    let has_mirrors = metadata.has_mirrors(link);
    let is_current = |finding: &Finding| match settings.registry {
        Some(_) => finding.code == FindingCode::LinkSchemaConflict,
        None => has_mirrors,
    };
    findings.extend(review.of_schemas.into_iter().filter(is_current));
    if has_mirrors {
        findings.extend(review.of_standby);
    }
    let groups = round.groups.statuses();
    findings.extend(groups.iter().filter_map(|group| link_groups::of_group(link, group)));
    findings.sort_by_key(|finding| Reverse(finding.severity));
    findings.truncate(LISTED_MAX);
    let problem = round.problem.why().map(ToString::to_string);
    Part { link: link.to_owned(), topics, groups, findings, comparison: review.comparison, problem }
}

/// The partitions of a topic for which this node has a task.
fn led_partitions(
    operator: &Operator,
    topic: &Arc<Topic>,
    linked: &LinkedTopic,
    settings: &Settings,
) -> Vec<LinkPartition> {
    let mut partitions = Vec::new();
    for (index, chain) in topic.partitions() {
        let id = TopicPartition { topic: topic.id, partition: *index };
        let Some(state) = operator.links.partitions.lock().get(&id).cloned() else { continue };
        let progress = state.progress.lock();
        let led = LedPartition { id, topic, linked, chain, settings, progress: &progress };
        partitions.push(led.status(&operator.broker));
    }
    partitions
}

/// A topic gets one finding, because its partitions usually share a cause.
fn gravest_finding(link: &str, topic: &str, partitions: &[LinkPartition]) -> Option<Finding> {
    partitions
        .iter()
        .filter(|partition| partition.state >= LinkState::Paused || partition.lag_ms > 0)
        .filter_map(|partition| links::of_partition(link, topic, partition))
        .max_by_key(|finding| finding.severity)
}

/// The finding for rounds that have failed for longer than a restart at the source takes.
fn lasting_failure(link: &str, round: &Round) -> Option<Finding> {
    let why = round.problem.why()?;
    if round.problem.for_ms() < FAILING_MS_MAX {
        return None;
    }
    Some(links::failing(link, &format!("link {link} cannot copy topics or offsets: {why}")))
}

fn sum(link: &str, topic: &str, partitions: &[LinkPartition]) -> LinkSum {
    // The sum begins with the least grave state, which that of any partition replaces.
    let mut sum = LinkSum {
        link: link.to_owned(),
        topic: topic.to_owned(),
        state: LinkState::Promoted,
        lag: Some(0),
        lag_ms: 0,
    };
    for partition in partitions {
        sum.add(partition.state, partition.lag, partition.lag_ms);
    }
    sum
}

/// The topics of this node that need the most attention.
pub(crate) fn sums(operator: &Operator) -> Vec<LinkSum> {
    let mut sums = Vec::new();
    for part in here(operator) {
        for (topic, partitions) in &part.topics {
            sums.push(sum(&part.link, topic, partitions));
        }
    }
    sums.sort_by_key(|sum| Reverse((sum.state, sum.lag_ms)));
    sums.truncate(LISTED_MAX);
    sums
}

/// The findings of this node about all links.
pub(crate) fn findings(operator: &Operator) -> impl Iterator<Item = Finding> {
    here(operator).into_iter().flat_map(|part| part.findings)
}

/// Asks every node for its parts, and joins them.
///
/// # Errors
/// There is no metadata quorum.
pub async fn list(operator: &Operator) -> Result<LinkList, ApiError> {
    let metadata = operator.current_metadata().await?;
    if metadata.links().by_name.is_empty() {
        return Ok(LinkList::default());
    }
    let others = ask::others(&operator.broker, GetLinkStatus, ANSWER_MAX).await;
    let parts: Vec<Part> = others.received.into_iter().flatten().chain(here(operator)).collect();
    let mut items = Vec::new();
    for (name, link) in &metadata.links().by_name {
        let of_link: Vec<&Part> = parts.iter().filter(|part| part.link == *name).collect();
        items.push(joined_link(&metadata, name, link, &of_link));
    }
    Ok(LinkList { items, missing: others.missing })
}

fn joined_link(metadata: &Metadata, name: &str, link: &Link, parts: &[&Part]) -> LinkStatus {
    // The keys sort the entries, and remove what several nodes report.
    let mut groups = BTreeMap::new();
    let mut findings = BTreeMap::new();
    for part in parts {
        for group in &part.groups {
            groups.insert(&group.group, group.clone());
        }
        for finding in &part.findings {
            findings.insert((Reverse(finding.severity), &finding.message), finding.clone());
        }
    }
    let topics = metadata.topics_of_link(name).into_iter();
    let has_role =
        Settings::of(&link.settings).has_role() && metadata.features().allows(Feature::SecondSite);
    let comparisons = parts.iter().filter_map(|part| part.comparison.as_ref());
    LinkStatus {
        role: has_role.then(|| link.role.map_or("undecided", SiteRole::word).to_owned()),
        comparison: comparisons.max_by_key(|comparison| comparison.at_ms).cloned(),
        problem: parts.iter().find_map(|part| part.problem.clone()),
        link: name.to_owned(),
        settings: link.settings.clone(),
        cluster: link.cluster.clone(),
        topics: topics.map(|(topic, linked)| joined_topic(topic, linked, parts)).collect(),
        groups: groups.into_values().collect(),
        findings: findings.into_values().collect(),
    }
}

/// A partition that no node has reported is listed with the state `unknown`.
fn joined_topic(topic: &Topic, linked: &LinkedTopic, parts: &[&Part]) -> LinkTopic {
    let mut reported = BTreeMap::new();
    for partition in parts.iter().filter_map(|part| part.topics.get(&*topic.name)).flatten() {
        reported.insert(partition.partition, partition);
    }
    let mut partitions = Vec::new();
    for (index, chain) in topic.partitions() {
        if chain.linked().is_none() {
            continue;
        }
        partitions.push(match reported.remove(&index.0) {
            Some(partition) => partition.clone(),
            None => LinkPartition {
                partition: index.0,
                is_mirror: chain.is_mirror(),
                cut: chain.link_cut(),
                ..LinkPartition::default()
            },
        });
    }
    let (verified_at_ms, is_equal) = linked.verified.unzip();
    let mut sum = sum(&linked.link, &topic.name, &partitions);
    // No partition here watches a topic or a partition that the source has got after the cut.
    let is_about_late_records = |finding: &Finding| {
        finding.subject == *topic.name
            && finding.known_code() == Some(FindingCode::SourceWrittenAfterCut)
    };
    if parts.iter().flat_map(|part| &part.findings).any(is_about_late_records) {
        sum.state = LinkState::SourceWrittenAfterCut;
    }
    LinkTopic { sum, verified_at_ms, is_equal, partitions }
}
