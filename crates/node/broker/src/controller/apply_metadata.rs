//! Applies each change of the metadata to this broker's partitions and files.
//!
//! The metadata decides which segments exist; other files on disk are deleted. Changes that this
//! broker missed while it was down are found by [`sweep`] after the start.

use std::{collections::BTreeSet, sync::Arc};

use tracing::{debug, info, warn};
use walrus_host::spawn_blocking;
use walrus_metadata::{
    Chain, Difference, Metadata, NodeState, ReplicaId, Segment as Link, SegmentKey, Topic,
};
use walrus_storage::store::{Leftover, Removal, RemoveError};
use walrus_types::{NodeId, SegmentId, TopicPartition, planted};

use crate::{
    Broker, INTERNAL_TOPICS, gc,
    partition::{follower_events, roll},
};

/// Runs until the broker stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    let mut views = broker.raft.watch();
    let mut seen = views.borrow_and_update().clone();
    if !planted::is("seal-at-start-missed") {
        broker.replicas.catch_up(&seen);
    }
    look_at_nodes(&broker, &seen);
    name_internal_topics(&broker, &seen);
    let mut settings = broker.settings();
    loop {
        tokio::select! {
            changed = views.changed() => if changed.is_err() { return },
            () = broker.draining() => return,
        }
        let now = views.borrow_and_update().clone();
        let differences = now.diff(&seen);
        if differences.iter().any(|difference| matches!(difference, Difference::Node(_))) {
            look_at_nodes(&broker, &now);
        }
        if differences.iter().any(is_topic) {
            name_internal_topics(&broker, &now);
        }
        for node in restarted(&seen, &now, &differences) {
            // The broker is back: its replication stream need not wait for the next retry.
            broker.streams.reconnect(node);
        }
        let is_cut = differences.iter().any(|difference| has_new_cut(&seen, &now, difference));
        for difference in differences {
            carry(&broker, &seen, &now, difference);
        }
        // The defaults of topics also change with the configs of single nodes.
        let before = std::mem::replace(&mut settings, broker.settings());
        if before.topics != settings.topics {
            now.topics().for_each(|topic| set_limits(&broker, topic));
        }
        if is_cut && let Some(clients) = broker.clients() {
            clients.log_was_cut();
        }
        seen = now;
    }
}

const fn is_topic(difference: &Difference) -> bool {
    matches!(difference, Difference::TopicAdded(_) | Difference::TopicRemoved(_))
}

fn has_new_cut(old: &Metadata, new: &Metadata, difference: &Difference) -> bool {
    let Difference::Partition(id) = difference else { return false };
    let cuts = |metadata: &Metadata| metadata.partition(*id).map(|chain| chain.cuts());
    let known = cuts(old).unwrap_or_default();
    cuts(new).unwrap_or_default().iter().any(|cut| !known.contains(cut))
}

/// The store accepts batches of internal topics even on a full disk, so it has to know them.
fn name_internal_topics(broker: &Broker, now: &Metadata) {
    let known = INTERNAL_TOPICS.iter().filter_map(|name| now.topic_named(name));
    broker.store.set_internal_topics(known.map(|topic| topic.id));
}

fn carry(broker: &Arc<Broker>, old: &Metadata, new: &Metadata, difference: Difference) {
    match difference {
        Difference::TopicRemoved(topic) => remove_topic(broker, &topic),
        // A new topic may have been loaded and then changed before this task has seen it.
        Difference::TopicAdded(id) | Difference::TopicConfigs(id) => {
            if let Some(topic) = new.topic(id) {
                set_limits(broker, topic);
            }
        }
        Difference::ClusterConfigs => new.topics().for_each(|topic| set_limits(broker, topic)),
        Difference::Partition(id) => {
            let Some(chain) = new.partition(id) else { return };
            broker.replicas.follow(id, old.partition(id).map(|old| &**old), Some(chain));
            let old = old.partition(id);
            let gone = old.map(|old| gone_since(broker, new, id, old, chain)).unwrap_or_default();
            if !chain.all_unconfirmed().is_empty() {
                broker.unconfirmed.notify_one();
            }
            if planted::is("carried-batches-lost") {
                prune(broker, gone.clone());
            }
            let led = broker.partitions().loaded(id);
            if let Some(partition) = &led {
                partition.follow_log_start(chain);
            }
            match led.filter(|partition| chain.open().key.epoch > partition.marks().epoch) {
                Some(partition) => {
                    let broker = Arc::clone(broker);
                    let log_start = chain.log_start();
                    tokio::spawn(async move {
                        // First: a segment that was sealed empty may have uncommitted batches, which
                        // move to the next one.
                        roll::settle(&broker, &partition, partition.marks().epoch).await;
                        // The seal may have raised the high watermark, which limits the log start.
                        partition.move_log_start(log_start);
                        prune(&broker, gone);
                    });
                }
                None => prune(broker, gone),
            }
            if !chain.gaps().is_empty()
                && let Some(partition) = broker.partitions().loaded(id)
            {
                broker.obey_cuts(&partition);
            }
            if old.is_some_and(|old| chain.compaction_run() != old.compaction_run()) {
                let broker = Arc::clone(broker);
                spawn_blocking(move || remove_unused_revisions(&broker, id));
            }
        }
        Difference::Node(_) | Difference::Security | Difference::Operation(_) => {}
    }
}

fn set_limits(broker: &Broker, topic: &Topic) {
    for (index, _) in topic.partitions() {
        let partition = TopicPartition { topic: topic.id, partition: *index };
        if let Some(partition) = broker.partitions().loaded(partition) {
            broker.obey_configs(&partition);
        }
    }
}

/// The segments whose files this broker does not need any more.
fn gone_since(
    broker: &Broker,
    metadata: &Metadata,
    id: TopicPartition,
    old: &Chain,
    new: &Chain,
) -> Vec<(SegmentId, Gone)> {
    let of = |keys: Vec<SegmentKey>| keys.into_iter().map(move |key| key.of(id));
    // Internal topics are compacted by writing a new segment: their old segments are never needed
    // again.
    let is_internal = metadata.topic(id.topic).is_some_and(|topic| topic.name.starts_with("__"));
    let pruned = of(new.dropped_since(old)).map(|segment| {
        let is_kept = !is_internal && is_expired(new, segment);
        (segment, if is_kept { Gone::Kept } else { Gone::ForGood })
    });
    let spare = of(held_by_others(broker, old, new)).map(|segment| (segment, Gone::ForGood));
    pruned.chain(spare).collect()
}

/// Brokers with a new broker epoch.
fn restarted<'a>(
    old: &'a Metadata,
    new: &'a Metadata,
    differences: &'a [Difference],
) -> impl Iterator<Item = NodeId> + 'a {
    differences.iter().filter_map(move |difference| {
        let Difference::Node(id) = difference else { return None };
        let broker_epoch = |metadata: &Metadata| metadata.node(*id).map(|node| node.broker_epoch);
        (broker_epoch(new) != broker_epoch(old)).then_some(*id)
    })
}

/// What happens to the files of a removed segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Gone {
    /// Kept for a while: retention removed the segment.
    Kept,
    /// Deleted at once.
    ForGood,
}

/// Whether retention has removed a segment that is not in the chain. Compacted ones are never kept:
/// a deleted key must not stay on disk.
fn is_expired(chain: &Chain, segment: SegmentId) -> bool {
    let is_replaced = chain.segment_at(segment.base).is_some_and(|link| link.key().revision > 0);
    // Retention may have deleted the replacement too, before this broker has seen it.
    segment.revision == 0 && !is_replaced && segment.base >= chain.cleaned().to
}

/// Whether a running compaction may still put this segment into the chain.
pub(crate) fn is_upcoming(chain: &Chain, segment: SegmentId) -> bool {
    segment.revision > 0 && segment.revision >= chain.compaction_run()
}

/// Deletes what failed runs of the compaction have left. Blocks on the disk.
fn remove_unused_revisions(broker: &Arc<Broker>, id: TopicPartition) {
    let on_disk = broker.store.segments_on_disk(id).unwrap_or_else(|why| {
        warn!(partition = %id, %why, "cannot list segments on disk; unused ones stay until the next start");
        Vec::new()
    });
    let metadata = broker.metadata();
    let Some(chain) = metadata.partition(id) else { return };
    let is_unused = |segment: &SegmentId| {
        segment.revision > 0 && !is_upcoming(chain, *segment) && !chain.contains((*segment).into())
    };
    prune(
        broker,
        on_disk.into_iter().filter(is_unused).map(|segment| (segment, Gone::ForGood)).collect(),
    );
}

/// Segments whose replica moved from this broker to others since `old`.
fn held_by_others(broker: &Broker, old: &Chain, new: &Chain) -> Vec<SegmentKey> {
    let me = broker.replica_id();
    let mut regrouped = new.regrouped_since(old);
    // A segment that was open in `old` has no members there. Below feature level 4 a narrow seal
    // leaves this broker out, although what it stores of the segment may still be needed.
    regrouped.retain(|key| old.is_member(*key, me) && !new.is_member(*key, me));
    regrouped
}

/// Reacts to brokers that joined, left, were fenced or came back.
fn look_at_nodes(broker: &Arc<Broker>, now: &Metadata) {
    let me = broker.leader();
    let fenced = now.node(me.node).is_some_and(|node| {
        node.broker_epoch > me.broker_epoch
            || (node.broker_epoch == me.broker_epoch && !node.state.serves())
    });
    if fenced {
        broker.lease.set_fenced("the metadata");
    }
    broker.racks().follow(now, me.node);
    broker.streams.set_peers(follower_events::peers(now, me.node));
    for partition in broker.partitions().all() {
        broker.look_at_members(&partition);
    }
}

fn remove_topic(broker: &Arc<Broker>, topic: &Topic) {
    info!(topic = %topic.name, id = %topic.id, "topic deleted");
    broker.forget_topic(topic);
    broker.replicas.forget_topic(topic.id);
    let store = broker.store.clone();
    let id = topic.id;
    spawn_blocking(move || {
        if let Err(why) = store.remove_topic(id) {
            warn!(%id, %why, "cannot remove the files of a deleted topic now; will retry");
        }
    });
}

fn prune(broker: &Arc<Broker>, segments: Vec<(SegmentId, Gone)>) {
    if segments.is_empty() {
        return;
    }
    let broker = Arc::clone(broker);
    spawn_blocking(move || {
        let keeps = gc::keeps_pruned(&broker);
        for (segment, how) in segments {
            // This broker may have become a replica of it again.
            let Some(_going) = broker.replicas.begin_removal(segment) else { continue };
            let pruned = if keeps && how == Gone::Kept {
                broker.store.prune_and_retain(segment, broker.clock.now())
            } else {
                broker.store.prune(segment)
            };
            match pruned {
                Ok(()) => debug!(%segment, "segment pruned"),
                Err(why) => warn!(%segment, %why, "cannot remove a pruned segment now; will retry"),
            }
        }
    });
}

/// Retries to delete files that could not be deleted before. Blocks on the disk.
pub(crate) fn remove_leftovers(broker: &Broker) {
    for Leftover { what, why, .. } in broker.store.stats().deletions.leftovers {
        // Read again for each file: newer metadata may need the segment.
        let metadata = broker.metadata();
        let removed = match what {
            Removal::Segment(id) if is_wanted(broker, &metadata, id) => continue,
            Removal::Segment(id) => {
                let Some(_going) = broker.replicas.begin_removal(id) else { continue };
                broker.store.prune(id)
            }
            Removal::Partition(id) if metadata.partition(id).is_some() => continue,
            Removal::Partition(id) => broker.store.remove_partition(id),
            Removal::Topic(id) if metadata.topic(id).is_some() => continue,
            Removal::Topic(id) => broker.store.remove_topic(id),
        };
        match removed {
            Ok(()) => info!(?what, "removed files that could not be removed earlier"),
            Err(again) => debug!(?what, before = why, %again, "files still cannot be removed"),
        }
    }
}

fn is_wanted(broker: &Broker, metadata: &Metadata, id: SegmentId) -> bool {
    let topic = metadata.topic(id.partition.topic);
    let chain = metadata.partition(id.partition);
    topic.zip(chain).is_some_and(|(topic, chain)| {
        let kept = kept(metadata, topic, chain, broker.replica_id());
        kept.into_iter().any(|key| key.of(id.partition) == id)
    })
}

/// Deletes files that the metadata does not know. Blocks on the disk.
pub(crate) fn sweep(broker: &Broker) {
    let topics = match broker.store.topics_on_disk() {
        Ok(topics) => topics,
        Err(why) => {
            warn!(%why, "cannot list topics on disk: files of deleted topics stay until the next start");
            return;
        }
    };
    for id in topics {
        // Read again for each: a topic that was created meanwhile must not be deleted.
        let metadata = broker.metadata();
        let removed = match metadata.topic(id) {
            None => {
                walrus_types::rare::Branch::StartRemovesTopic.reached();
                info!(%id, "removing the remaining files of a deleted topic");
                broker.store.remove_topic(id)
            }
            Some(topic) => sweep_topic(broker, &metadata, topic),
        };
        if let Err(why) = removed {
            warn!(%id, %why, "cannot remove unused files from disk; they stay until the next start");
        }
    }
}

/// The segments of a partition that stay on this disk: all except those with enough replicas on
/// other brokers.
///
/// Only replicas on active brokers count. When a broker drains or is fenced, a copy that this
/// broker reported before a restart may become a replica at any moment, and the other broker then
/// deletes its own.
fn kept(metadata: &Metadata, topic: &Topic, chain: &Chain, me: ReplicaId) -> Vec<SegmentKey> {
    let stays = |member: &&ReplicaId| {
        let node = metadata.node(member.node);
        node.is_some_and(|node| node.storage == member.storage && node.state == NodeState::Active)
    };
    let is_kept = |link: &Link<'_>| match link {
        Link::Open(_) => true,
        Link::Sealed(key, sealed) => {
            let others = sealed.replicas.iter().filter(stays).count();
            link.is_local()
                && (others < usize::from(topic.factor_of(chain)) || chain.is_member(*key, me))
        }
    };
    chain.chain().filter(is_kept).map(|link| link.key()).collect()
}

fn sweep_topic(broker: &Broker, metadata: &Metadata, topic: &Topic) -> Result<(), RemoveError> {
    for (index, chain) in topic.partitions() {
        let id = TopicPartition { topic: topic.id, partition: *index };
        let kept = kept(metadata, topic, chain, broker.replica_id()).into_iter();
        let kept: BTreeSet<SegmentId> = kept.map(|key| key.of(id)).collect();
        let newest = chain.open().key.epoch;
        let on_disk = broker.store.segments_on_disk(id);
        let unread = |source| RemoveError::Io { what: topic.name.to_string(), source };
        let on_disk = on_disk.map_err(unread)?;
        for segment in on_disk {
            // A segment that was opened after the metadata was read has a greater epoch.
            if segment.epoch <= newest && !kept.contains(&segment) && !is_upcoming(chain, segment) {
                let Some(_going) = broker.replicas.begin_removal(segment) else { continue };
                walrus_types::rare::Branch::StartRemovesSegment.reached();
                info!(%segment, "removing a segment that this node no longer stores");
                // Retention removed it while this broker was down.
                let is_pruned = segment.base < chain.log_start()
                    && is_expired(chain, segment)
                    && !topic.name.starts_with("__");
                let removed = if is_pruned && gc::keeps_pruned(broker) {
                    broker.store.prune_and_retain(segment, broker.clock.now())
                } else {
                    broker.store.prune(segment)
                };
                removed?;
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use walrus_metadata::{Command, NodeChange, SetNodeState};

    use super::*;
    use crate::controller::fake::{self, partition, seal};

    fn drain(node: i32) -> Command {
        let node = NodeId(node);
        Command::SetNodeState(SetNodeState { node, expected: None, change: NodeChange::Drain })
    }

    #[test]
    fn a_copy_reported_in_an_earlier_broker_epoch_of_a_leaving_node_is_kept() {
        for (what, nodes, change, sweeps, expected) in [
            ("all stay", 3, None, 4, false),
            ("all stay, and this one is of them", 3, None, 3, true),
            ("one drains", 3, Some(drain(2)), 4, true),
            ("one is fenced", 3, Some(fake::fence(2, 1)), 4, true),
            ("the only one drains", 1, Some(drain(1)), 4, true),
            ("another one drains", 3, Some(drain(5)), 4, false),
        ] {
            let members: Vec<i32> = (1..=nodes).collect();
            let mut metadata = fake::cluster(5, 0);
            fake::add_topic(&mut metadata, partition(0).topic, &members, 1);
            let first = metadata.partition(partition(0)).unwrap().open().key;
            seal(&mut metadata, &members, &members);
            if let Some(change) = change {
                fake::apply(&mut metadata, &change);
            }
            let topic = metadata.topic(partition(0).topic).unwrap();
            let chain = metadata.partition(partition(0)).unwrap();
            let kept = kept(&metadata, topic, chain, fake::member(sweeps));
            assert_eq!(kept.contains(&first), expected, "{what}");
            assert!(kept.contains(&chain.open().key), "{what}: what is open is left alone");
        }
    }
}
