//! Applies each change of the metadata to this broker's partitions and files.
//!
//! `removals.rs` deals with the files that a change has made unnecessary.

use std::{collections::BTreeSet, sync::Arc};

use tracing::info;
use walrus_host::spawn_blocking;
use walrus_metadata::{Difference, Metadata, Topic};
use walrus_types::{NodeId, TopicPartition, planted};

use super::removals::{self, gone_since, prune, remove_unused_revisions};
use crate::{
    Broker, INTERNAL_TOPICS,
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
            let gone = old.map(|old| gone_since(broker, id, old, chain)).unwrap_or_default();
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
    removals::remove_topic(broker, topic.id);
    let bucket = Arc::clone(&broker.bucket);
    // A fork or a topic that was brought back reads objects with the ids of their earlier owners.
    let mut owners = BTreeSet::from([topic.id]);
    for (_, chain) in topic.partitions() {
        owners.extend(chain.inherited().iter().map(|inherited| inherited.topic));
    }
    spawn_blocking(move || owners.into_iter().for_each(|owner| bucket.reader.forget_topic(owner)));
}
