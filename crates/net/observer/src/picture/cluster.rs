//! The snapshot, the brokers, the metadata quorum, and what could not be seen.

use std::{collections::BTreeMap, sync::Arc};

use walrus_admin_api::{
    cluster::MetadataQuorum,
    finding::count,
    node::{Addresses, Holding, Node, NodeState},
    observed::{
        Fact, Gap, LogDir, NO_LEADER, NO_MINIMUM, Observed, ObservedBroker, ObservedQuorum,
    },
    snapshot::{NodeEntry, PartitionEntry, Snapshot, TopicEntry},
    topic::listed,
};
use walrus_kafka_client::{Topic, survey::LogDirectory};
use walrus_types::{BrokerEpoch, Epoch, NodeId, Offset, PartitionIndex, StorageId, TimestampMs};

use super::topics::keeps;
use crate::facts::{Cause, Facts, Seen, Unseen};

/// Voters fetch from their leader twice a second. One that has not for this long is down.
const VOTER_SILENT_MS: i64 = 10_000;

/// The brokers that run, and those that have a replica. `before` knows the addresses of these.
pub(super) fn brokers(facts: &Facts, before: Option<&Observed>) -> Vec<ObservedBroker> {
    let unlisted = |id: i32| {
        let known = before.and_then(|before| before.broker(NodeId(id)));
        ObservedBroker {
            node: NodeId(id),
            is_listed: false,
            address: known.and_then(|known| known.address.clone()),
            rack: known.and_then(|known| known.rack.clone()),
            silent: None,
            leads: 0,
            replicas: 0,
            log_dirs: Vec::new(),
        }
    };
    let mut brokers = BTreeMap::new();
    for broker in &facts.brokers {
        let directories = facts.directories.get(&broker.id).and_then(|seen| seen.as_ref().ok());
        let running = ObservedBroker {
            is_listed: true,
            address: Some(format!("{}:{}", broker.host, broker.port)),
            rack: broker.rack.clone(),
            silent: facts.silent.get(&broker.id).cloned(),
            log_dirs: directories.into_iter().flatten().map(log_dir).collect(),
            ..unlisted(broker.id)
        };
        brokers.insert(broker.id, running);
    }
    for partition in facts.topics.iter().flat_map(|topic| &topic.partitions) {
        for id in &partition.replicas {
            let broker = brokers.entry(*id).or_insert_with(|| unlisted(*id));
            broker.replicas += 1;
            broker.leads += u64::from(partition.leader == Some(*id));
        }
    }
    brokers.into_values().collect()
}

fn log_dir(directory: &LogDirectory) -> LogDir {
    LogDir {
        path: directory.path.clone(),
        bytes: directory.replicas.iter().map(|replica| replica.bytes).fold(0, u64::saturating_add),
        total_bytes: directory.total_bytes,
        free_bytes: directory.free_bytes,
        error: directory.error.as_ref().map(ToString::to_string),
    }
}

pub(super) fn quorum(facts: &Facts) -> Option<ObservedQuorum> {
    let quorum = match facts.quorum.get(&())? {
        Ok(quorum) => quorum,
        // The brokers respond, so it is the controller that does not.
        Err(Unseen { cause: Cause::Failed, .. }) => return Some(ObservedQuorum::default()),
        Err(_) => return None,
    };
    // The times are by the clock of the leader, which reports its own time for itself.
    let leader = quorum.voters.iter().find(|voter| voter.id == quorum.leader);
    let leader_ms = leader.map_or(-1, |leader| leader.last_fetch_ms);
    let mut silent = Vec::new();
    for voter in quorum.voters.iter().filter(|voter| voter.id != quorum.leader) {
        if leader_ms > 0 && leader_ms.saturating_sub(voter.last_fetch_ms) > VOTER_SILENT_MS {
            silent.push(NodeId(voter.id));
        }
    }
    Some(ObservedQuorum {
        leader: (quorum.leader >= 0).then_some(NodeId(quorum.leader)),
        voters: quorum.voters.iter().map(|voter| NodeId(voter.id)).collect(),
        silent,
    })
}

/// One entry for each kind of fact that is missing, wholly or in part.
pub(super) fn gaps(facts: &Facts) -> Vec<Gap> {
    let mut gaps = Vec::new();
    let directories = || facts.directories.iter().map(|(_, seen)| seen);
    if !facts.failed_topics.is_empty() {
        let topics = listed(facts.failed_topics.iter().cloned(), "");
        gaps.push(Gap { fact: Fact::Topics, why: format!("Metadata has an error for {topics}") });
    } else if !facts.hidden_topics.is_empty() {
        let topics = count(facts.hidden_topics.len(), "topic");
        let why = format!("needs the permission Describe on the topic ({topics})");
        gaps.push(Gap { fact: Fact::Topics, why });
    } else if let Some(unseen) = directories().find_map(|seen| seen.as_ref().err()) {
        let why = format!("only the log directories show whether some are hidden: {}", unseen.why);
        gaps.push(Gap { fact: Fact::Topics, why });
    }
    gaps.extend(gap(Fact::Configs, "topic", facts.configs.iter().map(|(_, seen)| seen)));
    gaps.extend(gap(Fact::Offsets, "partition", facts.logs.values()));
    gaps.extend(gap(Fact::Sizes, "broker", directories()));
    gaps.extend(gap(Fact::Groups, "broker", facts.lists.iter().map(|(_, seen)| seen)));
    gaps.extend(gap(Fact::Members, "group", facts.members.iter().map(|(_, seen)| seen)));
    gaps.extend(gap(Fact::Commits, "group", facts.commits.iter().map(|(_, seen)| seen)));
    // These two are asked for only when needed, so an error of an earlier round says nothing now.
    for (fact, kept) in [(Fact::Records, &facts.reads), (Fact::Transactions, &facts.producers)] {
        let current = kept.iter().filter(|(topic, seen)| {
            let has_failed =
                matches!(seen, Err(Unseen { cause: Cause::Failed | Cause::Closed, .. }));
            !has_failed || kept.asked_at(*topic) == Some(facts.round)
        });
        gaps.extend(gap(fact, "topic", current.map(|(_, seen)| seen)));
    }
    // A cluster with ZooKeeper does not support the request, and has no quorum to describe.
    if let Some(Err(unseen)) = facts.quorum.get(&())
        && unseen.cause != Cause::Unsupported
    {
        gaps.push(Gap { fact: Fact::Quorum, why: unseen.why.to_string() });
    }
    gaps
}

/// The first reason, with the number of things that lack the fact.
fn gap<'a, T: 'a>(fact: Fact, noun: &str, all: impl Iterator<Item = &'a Seen<T>>) -> Option<Gap> {
    let mut missing = all.filter_map(|seen| seen.as_ref().err());
    let first = missing.next()?;
    let why = match (first.cause, missing.count()) {
        (Cause::Failed | Cause::Closed, 0) => first.why.to_string(),
        // An error names its own subject, and the others may have other errors.
        (Cause::Failed | Cause::Closed, more) => {
            format!("{}; and {}", first.why, count(more, &format!("further {noun}")))
        }
        (_, more) => format!("{} ({})", first.why, count(1 + more, noun)),
    };
    Some(Gap { fact, why })
}

/// The fields that only a Walrus node knows are zero or empty. `observed` marks them as such.
pub(super) fn snapshot(
    facts: &Facts,
    observed: &Observed,
    version: u64,
    now: TimestampMs,
) -> Snapshot {
    let quorum = observed.quorum.as_ref();
    Snapshot {
        cluster: facts.cluster.clone(),
        name: None,
        answered_by: facts.controller.map_or(NO_LEADER, NodeId),
        metadata_version: version,
        since: None,
        gone: Vec::new(),
        at_ms: now,
        group: MetadataQuorum {
            leader: quorum.and_then(|quorum| quorum.leader),
            term: 0,
            voters: quorum.map_or(0, |quorum| quorum.voters.len() as u64),
            voters_wanted: None,
            quorum: quorum.map_or(0, |quorum| quorum.majority() as u64),
            silent_ms: None,
        },
        nodes: observed.brokers.iter().map(node).collect(),
        topics: facts.topics.iter().map(|topic| Arc::new(topic_entry(facts, topic))).collect(),
        operations: None,
        health: None,
        every_ms: None,
        observed: None,
    }
}

fn node(broker: &ObservedBroker) -> NodeEntry {
    let node = Node {
        node: broker.node,
        state: if broker.is_listed { NodeState::Active } else { NodeState::Fenced },
        drains: false,
        leaders_drained: false,
        unproven: false,
        storage: StorageId(uuid::Uuid::nil()),
        incarnation: BrokerEpoch(0),
        rack: broker.rack.clone(),
        addresses: Addresses {
            client: broker.address.clone().unwrap_or_default(),
            listeners: BTreeMap::new(),
            peer: String::new(),
            admin: String::new(),
        },
        raft: None,
        holding: Holding { leads: broker.leads, open: broker.replicas, ..Holding::default() },
        fences: 0,
        fenced_because: None,
        stale_ms: None,
    };
    NodeEntry { node, vitals: None, vitals_age_ms: None, silent: broker.silent.clone() }
}

fn topic_entry(facts: &Facts, topic: &Topic) -> TopicEntry {
    let minimum =
        facts.config(&topic.name, "min.insync.replicas").and_then(|text| text.parse().ok());
    let nodes = |ids: &[i32]| ids.iter().copied().map(NodeId).collect();
    let partitions = topic.partitions.iter().map(|partition| PartitionEntry {
        partition: PartitionIndex(partition.index),
        epoch: Epoch(partition.leader_epoch),
        base: Offset(0),
        leader: partition.leader.map_or(NO_LEADER, NodeId),
        leader_serves: partition.leader.is_some(),
        members: nodes(&partition.replicas),
        in_sync: Some(nodes(&partition.in_sync)),
        pinned: Vec::new(),
        write_quorum: minimum.unwrap_or(NO_MINIMUM),
        log_start: Offset(0),
        segments: 0,
        sealed_bytes: 0,
        oldest_ms: None,
        reason: String::new(),
    });
    TopicEntry {
        topic: topic.name.clone(),
        replicas_target: u8::try_from(topic.replication_factor().unwrap_or(0)).unwrap_or(u8::MAX),
        keeps: keeps(facts, &topic.name),
        partitions: partitions.collect(),
    }
}
