//! The groups of a link in plans and in metrics.

use walrus_admin_api::{
    event::Severity,
    link::{Agreement, LinkGroup, LinkPlan, LinkStatus, WorksAt},
};
use walrus_broker::node_events;
use walrus_config::group::DEAD_LETTER_TOPIC;
use walrus_links::{
    groups::{compare_everywhere, copy_last_configs},
    source::Source,
};
use walrus_metadata::Metadata;

use crate::{Operator, metrics::LinkGroupFacts};

/// The greatest number of sentences about groups in one plan.
const SENTENCES_MAX: usize = 50;

/// Adds to a plan how the groups that read these topics differ between the two clusters.
pub(super) fn describe_differences(link: &LinkStatus, topics: &[String], plan: &mut LinkPlan) {
    let mut sentences = Vec::new();
    for group in link.groups.iter().filter(|group| reads_any(group, topics)) {
        sentences.extend(differences(group, topics));
    }
    let others = sentences.len().saturating_sub(SENTENCES_MAX);
    sentences.truncate(SENTENCES_MAX);
    plan.effects.extend(sentences);
    if others > 0 {
        plan.effects.push(format!("walrusctl link status shows {others} more about groups"));
    }
}

/// Adds to a plan which queues cannot write their dead letters when clients write these topics here.
pub(super) fn describe_dead_letters(
    metadata: &Metadata,
    link: &LinkStatus,
    topics: &[String],
    plan: &mut LinkPlan,
) {
    let mut sentences = Vec::new();
    for group in link.groups.iter().filter(|group| reads_any(group, topics)) {
        let name = &group.group;
        let configs = metadata.group_configs().get(name);
        let Some(letters) = configs.and_then(|configs| configs.get(DEAD_LETTER_TOPIC)) else {
            continue;
        };
        let why = match metadata.topic_named(letters) {
            _ if letters.is_empty() || topics.contains(letters) => continue,
            Some(topic) if topic.mirrored_by().is_none() => continue,
            Some(_) => "stays a mirror",
            None => "does not exist here",
        };
        sentences.push(format!(
            "the dead letter topic {letters} of group {name} {why}: records that the group gives \
             up wait until it can be written"
        ));
    }
    plan.effects.extend(sentences.into_iter().take(SENTENCES_MAX));
}

/// Copies the offsets of all groups for a promotion. A failure does not hold the promotion up,
/// because a group that was not compared is compared when it joins, or waits.
pub(super) async fn copy_offsets(operator: &Operator, link: &str, plan: &mut LinkPlan) {
    let Err(why) = Box::pin(compare_everywhere(&operator.links, link)).await else { return };
    let sentence = format!(
        "the promotion could not compare all groups of link {link} ({why}), so some may have \
         newer offsets at the source; keep the source running until they have joined here"
    );
    if !plan.effects.contains(&sentence) {
        // An operation shows only the plan from before it began.
        node_events::add_own(&operator.broker, Severity::Warn, sentence.clone());
        plan.effects.push(sentence);
    }
}

/// Copies the configs of the groups that move with these topics. The promotion waits if that fails.
pub(super) async fn copy_configs(
    operator: &Operator,
    source: &Source,
    link: &LinkStatus,
    topics: &[String],
    plan: &mut LinkPlan,
) {
    let metadata = operator.broker.metadata();
    let is_mirror = |name: &&String| {
        metadata.topic_named(name).is_some_and(|topic| topic.mirrored_by().is_some())
    };
    let mirrors: Vec<String> = topics.iter().filter(is_mirror).cloned().collect();
    let is_promoted = |name: &String| {
        let topic = metadata.topic_named(name);
        topic.is_some_and(|topic| topic.linked().is_some() && topic.mirrored_by().is_none())
    };
    let mut names = Vec::new();
    for group in &link.groups {
        let has_moved = group.offsets == Agreement::Moved || group.works_at == WorksAt::Here;
        // Since the promotion of its first topic, the configs of a group are decided here.
        let reads_promoted = group.topics.iter().any(is_promoted);
        if !has_moved && !reads_promoted && reads_any(group, &mirrors) {
            names.push(group.group.as_str());
        }
    }
    if !names.is_empty()
        && let Err(why) = copy_last_configs(&operator.links, source, &names).await
    {
        plan.waits_for.push(format!("the configs of groups: {why}"));
    }
}

/// Counts the groups that this node coordinates, for each link.
pub(crate) fn facts(operator: &Operator) -> Vec<LinkGroupFacts> {
    let mut all = Vec::new();
    let metadata = operator.broker.metadata();
    for link in metadata.links().by_name.keys() {
        let mut facts = LinkGroupFacts { link: link.clone(), differing: 0, waiting: 0 };
        for group in operator.links.groups_of(link).statuses() {
            facts.differing += u64::from(group.offsets == Agreement::Differs);
            facts.waiting += u64::from(group.waiting_ms.is_some());
        }
        all.push(facts);
    }
    all
}

fn reads_any(group: &LinkGroup, topics: &[String]) -> bool {
    let differing = group.differences.iter().map(|difference| &difference.topic);
    group.topics.iter().chain(differing).any(|topic| topics.contains(topic))
}

/// The sentences about one group.
fn differences(group: &LinkGroup, topics: &[String]) -> Vec<String> {
    let name = &group.group;
    let mut sentences = Vec::new();
    if let Some(problem) = &group.problem {
        sentences.push(format!("group {name} may have newer offsets at the source: {problem}"));
    }
    for difference in &group.differences {
        if topics.contains(&difference.topic) {
            sentences.push(format!("group {name}: {difference}"));
        }
    }
    if group.differing > group.differences.len() as u64 {
        sentences.push(format!("group {name} differs in {} partitions in all", group.differing));
    }
    for config in &group.configs {
        sentences.push(format!("the configs of group {name}: {config}"));
    }
    sentences
}
