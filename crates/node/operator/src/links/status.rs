//! The state of links: of this node for health, metrics and the console, and of all nodes together.

use std::{cmp::Reverse, collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};
use walrus_admin_api::{
    ApiError,
    finding::Finding,
    link::{LinkGroup, LinkList, LinkPartition, LinkState, LinkStatus, LinkSum, LinkTopic},
};
use walrus_broker::ask::{self, ANSWER_MAX};
use walrus_diagnosis::health::links::{self, FAILING_MS_MAX};
use walrus_link::settings::Settings;
use walrus_links::{
    source::Halt,
    state::{Progress, elapsed_ms},
};
use walrus_metadata::{
    Chain, Metadata, Topic,
    link::{LinkedTopic, Stage, Stop},
};
use walrus_types::TopicPartition;

use crate::Operator;

/// Topics in the stats of a node, and findings in its status.
const LISTED_MAX: usize = 100;
const TRANSACTIONS_MAX: usize = 10;

/// Asks a node for its part of each link.
#[derive(Debug, Default)]
pub(crate) struct GetLinkStatus;

/// One node's part of a link.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Part {
    link: String,
    topics: BTreeMap<String, Vec<LinkPartition>>,
    groups: Vec<LinkGroup>,
    findings: Vec<Finding>,
}

pub(crate) fn here(operator: &Operator) -> Vec<Part> {
    let metadata = operator.broker.metadata();
    let each = metadata.links().by_name.iter();
    each.map(|(name, link)| part(operator, &metadata, name, Settings::of(&link.settings).is_paused))
        .collect()
}

fn part(operator: &Operator, metadata: &Metadata, link: &str, is_paused: bool) -> Part {
    let round = operator.links.rounds.lock().get(link).cloned().unwrap_or_default();
    let mut part = Part { link: link.to_owned(), ..Part::default() };
    let topics = metadata.topics_of_link(link);
    for (topic, linked) in &topics {
        let led = topic.partitions().iter().filter_map(|(index, chain)| {
            let id = TopicPartition { topic: topic.id, partition: *index };
            let shared = operator.links.partitions.lock().get(&id).cloned()?;
            let progress = shared.progress.lock();
            let (state, problem) = state(linked, chain, &progress, is_paused);
            Some(LinkPartition {
                state,
                problem,
                ..figures(operator, (topic, id), chain, &progress)
            })
        });
        let led: Vec<_> = led.collect();
        let unusual = led.iter().filter(|it| it.state >= LinkState::Paused || it.lag_ms > 0);
        let found = unusual.filter_map(|one| links::of_partition(link, &topic.name, one));
        part.findings.extend(found.max_by_key(|it| it.severity));
        part.topics.extend((!led.is_empty()).then(|| (topic.name.to_string(), led)));
    }
    let is_needed = topics.is_empty() || topics.iter().any(|(_, it)| it.stage != Stage::FailedOver);
    let lasting =
        round.problem.0.iter().filter(|_| is_needed && round.problem.for_ms() >= FAILING_MS_MAX);
    part.findings.extend(lasting.map(|(why, _)| {
        links::failing(link, &format!("link {link} cannot copy topics or offsets: {why}"))
    }));
    part.findings.extend(round.left_out.iter().map(|what| links::left_out(link, what)));
    part.findings.extend(
        round
            .groups
            .iter()
            .filter(|it| it.works_at == "both")
            .map(|it| links::group_at_both(link, &it.group)),
    );
    part.findings.sort_by_key(|it| Reverse(it.severity));
    part.findings.truncate(LISTED_MAX);
    Part { groups: round.groups, ..part }
}

fn state(
    topic: &LinkedTopic,
    chain: &Chain,
    progress: &Progress,
    is_paused: bool,
) -> (LinkState, Option<String>) {
    let usual = match (chain.is_mirror(), topic.stage) {
        (true, Stage::Mirror) => LinkState::Copying,
        (true, _) => LinkState::Promoting,
        (false, Stage::Mirror) => LinkState::Demoting,
        (false, _) if topic.is_reversed => LinkState::Reversed,
        (false, Stage::Promoted) => LinkState::Promoted,
        (false, Stage::FailedOver) => LinkState::FailedOver,
    };
    let one = chain.linked();
    let is_watched = usual <= LinkState::FailedOver;
    let past_cut =
        chain.link_cut().zip(progress.source_end).filter(|_| is_watched && progress.has_foreign);
    let (state, why) =
        match (one.and_then(|it| it.stop.as_ref()), progress.problem.0.as_ref().map(|it| &it.0)) {
            (Some(why @ (Stop::Diverged(_) | Stop::MarkerLost(_))), _) => {
                (LinkState::Diverged, why.to_string())
            }
            (Some(why), _) => (LinkState::Stopped, why.to_string()),
            _ if let Some((cut, end)) = past_cut => (
                LinkState::SourceWrittenAfterCut,
                format!(
                    "the source has records at offsets {cut} to {} that are not here",
                    end.plus(-1)
                ),
            ),
            _ if usual == LinkState::FailedOver => return (usual, None),
            (_, Some(Halt::Gone | Halt::Recreated)) if is_watched => return (usual, None),
            _ if is_paused => return (LinkState::Paused, None),
            (_, Some(why @ Halt::Gone)) => (LinkState::SourceGone, why.to_string()),
            (_, Some(why @ Halt::Recreated)) => (LinkState::SourceRecreated, why.to_string()),
            (_, Some(why)) => (LinkState::Failing, why.to_string()),
            _ if usual == LinkState::Copying && one.is_some_and(|it| it.is_stale) => (
                LinkState::Stale,
                "compaction at the source may have removed tombstones before they were copied"
                    .to_owned(),
            ),
            _ if (progress.route.is_none() || progress.only_watches)
                && matches!(usual, LinkState::Copying | LinkState::Reversed) =>
            {
                return (LinkState::Unknown, None);
            }
            _ => return (usual, None),
        };
    (state, Some(why))
}

fn figures(
    operator: &Operator,
    (topic, id): (&Arc<Topic>, TopicPartition),
    chain: &Chain,
    progress: &Progress,
) -> LinkPartition {
    let loaded = operator.broker.partitions().loaded(id);
    let now = operator.broker.clock.now();
    let end = loaded.as_ref().map(|it| it.high_watermark_seen());
    let is_mirror = chain.is_mirror();
    let age =
        |at: walrus_types::TimestampMs| u64::try_from(now.0.saturating_sub(at.0)).unwrap_or(0);
    let both = end.zip(progress.source_end).filter(|_| progress.route.is_some());
    let copies = is_mirror || topic.linked().is_some_and(|it| it.is_reversed);
    let lag = if copies { both.map(|(ours, theirs)| ours.0.abs_diff(theirs.0)) } else { Some(0) };
    let is_behind = copies && (progress.behind.is_some() || progress.route.is_none());
    let newest = progress.newest.filter(|at| at.0 > 0);
    let catch_up = |(since, was): (_, u64)| {
        elapsed_ms(since).saturating_mul(lag?).checked_div(was.checked_sub(lag?)?)
    };
    let overtaken = |at| {
        Some(
            u64::try_from(operator.broker.view(topic).config.retention_ms)
                .ok()?
                .saturating_sub(age(at)),
        )
    };
    let open = loaded.map(|it| {
        it.with_leader(|it| {
            it.producers()
                .transactions()
                .open()
                .keys()
                .take(TRANSACTIONS_MAX)
                .map(|id| id.0)
                .collect()
        })
    });
    LinkPartition {
        partition: id.partition.0,
        is_mirror,
        end,
        source_end: progress.source_end,
        cut: chain.link_cut(),
        lag,
        lag_ms: progress.complete_at.max(newest).filter(|_| is_behind).map_or(0, age),
        catch_up_ms: progress.behind.and_then(catch_up),
        overtaken_in_ms: newest.filter(|_| is_mirror && is_behind).and_then(overtaken),
        quiet_ms: progress.written_at.map_or(0, elapsed_ms),
        failing_ms: progress.problem.for_ms(),
        open_transactions: open.unwrap_or_default(),
        ..LinkPartition::default()
    }
}

fn sum(link: &str, topic: &str, partitions: &[LinkPartition]) -> LinkSum {
    let mut sum = LinkSum {
        link: link.to_owned(),
        topic: topic.to_owned(),
        state: LinkState::Promoted,
        lag: Some(0),
        lag_ms: 0,
    };
    for one in partitions {
        sum.add(one.state, one.lag, one.lag_ms);
    }
    sum
}

/// The topics of this node that need the most attention.
pub(crate) fn sums(operator: &Operator) -> Vec<LinkSum> {
    let parts = here(operator);
    let mut all: Vec<_> = parts
        .iter()
        .flat_map(|part| part.topics.iter().map(|(name, led)| sum(&part.link, name, led)))
        .collect();
    all.sort_by_key(|it| Reverse((it.state, it.lag_ms)));
    all.truncate(LISTED_MAX);
    all
}

pub(crate) fn findings(operator: &Operator) -> impl Iterator<Item = Finding> {
    here(operator).into_iter().flat_map(|part| part.findings)
}

/// Asks every node now.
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
    let items = metadata.links().by_name.iter().map(|(name, link)| {
        let parts = || parts.iter().filter(|part| part.link == *name);
        let topics = metadata.topics_of_link(name).into_iter().map(|(topic, linked)| {
            let reported: BTreeMap<_, _> = parts()
                .filter_map(|it| it.topics.get(&*topic.name))
                .flatten()
                .map(|it| (it.partition, it))
                .collect();
            let each = topic.partitions().iter().filter(|(_, chain)| chain.linked().is_some()).map(
                |(index, chain)| {
                    let unknown = LinkPartition {
                        partition: index.0,
                        is_mirror: chain.is_mirror(),
                        cut: chain.link_cut(),
                        ..LinkPartition::default()
                    };
                    reported.get(&index.0).copied().cloned().unwrap_or(unknown)
                },
            );
            let partitions = each.collect::<Vec<_>>();
            let (verified_at_ms, is_equal) = linked.verified.unzip();
            LinkTopic {
                sum: sum(name, &topic.name, &partitions),
                verified_at_ms,
                is_equal,
                partitions,
            }
        });
        let groups: BTreeMap<_, _> =
            parts().flat_map(|it| &it.groups).map(|it| (&it.group, it.clone())).collect();
        let findings: BTreeMap<_, _> = parts()
            .flat_map(|it| &it.findings)
            .map(|it| ((Reverse(it.severity), &it.message), it.clone()))
            .collect();
        LinkStatus {
            link: name.clone(),
            settings: link.settings.clone(),
            cluster: link.cluster.clone(),
            topics: topics.collect(),
            groups: groups.into_values().collect(),
            findings: findings.into_values().collect(),
        }
    });
    Ok(LinkList { items: items.collect(), missing: others.missing })
}
