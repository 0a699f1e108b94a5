//! Asks all transaction coordinators what they know of the transactions at a cut.
//!
//! A partition knows producer ids only, so it cannot tell which coordinator to ask.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use futures::future::try_join_all;
use serde::{Deserialize, Serialize};
use tracing::info;
use walrus_broker::{Broker, TRANSACTIONS_TOPIC, ask, partition::registry::Unavailable};
use walrus_metadata::{CutCause, Feature, Metadata};
use walrus_replication::DividedTransaction;
use walrus_transactions::{Divided, State, TransactionOutcome};
use walrus_types::{Epoch, NodeId, ProducerId, TopicPartition};

use super::{messages::ANSWER_MAX, shard::Shard};
use crate::shards::{Shards, Unready};

/// Why the coordinators are asked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Purpose {
    /// To write the markers. A transaction that is still ongoing is aborted first.
    End,
    /// For the plan of a cut in these partitions. Nothing is changed.
    Plan(BTreeSet<TopicPartition>),
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Inquiry {
    divided: Vec<Divided>,
    purpose: Purpose,
    /// The metadata index of the node that asks.
    index: u64,
}

/// What coordinators know.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Verdicts {
    /// The partitions of `__transaction_state` that were searched.
    searched: Vec<i32>,
    /// Each with its transactional id.
    known: Vec<(Divided, String, TransactionOutcome)>,
    /// For a plan: the transactions that have not ended yet, and include one of its partitions.
    pub ongoing: Vec<Ongoing>,
}

/// A partition of a transaction whose markers are not written yet.
#[derive(Debug, Serialize, Deserialize)]
pub struct Ongoing {
    pub partition: TopicPartition,
    /// The partition's epoch when it was added. No earlier segment has records of the transaction.
    pub since: Epoch,
    pub transactional_id: String,
    pub producer: ProducerId,
    pub verdict: TransactionOutcome,
}

impl Verdicts {
    /// The transactional id and the outcome of an open transaction of a partition.
    pub fn of(
        &self,
        metadata: &Metadata,
        id: TopicPartition,
        open: &DividedTransaction,
    ) -> (Option<&str>, TransactionOutcome) {
        let asked = as_coordinators_know(metadata, id, open);
        match self.known.iter().find(|(divided, ..)| Some(*divided) == asked) {
            Some((_, transactional_id, verdict)) => (Some(transactional_id), *verdict),
            None => (None, TransactionOutcome::Unknown),
        }
    }
}

/// The transaction under the partition id that its coordinator has for it. `None` if it was written
/// to another topic or in another cluster, so that no coordinator here can know it.
pub(super) fn as_coordinators_know(
    metadata: &Metadata,
    id: TopicPartition,
    open: &DividedTransaction,
) -> Option<Divided> {
    // Older coordinators do not know the question.
    if !metadata.features().allows(Feature::Cuts) {
        return None;
    }
    let divided = |partition| Divided { partition, producer: open.producer, first: open.first };
    // The plan of an undelete asks about the deleted topic itself.
    let Some(topic) = metadata.topic(id.topic) else { return Some(divided(id)) };
    let mut cuts = topic.partition(id.partition)?.cuts();
    cuts.retain(|cut| open.first < cut.divides);
    let count = |cause: CutCause| cuts.iter().filter(|cut| cut.cause == cause).count();
    let written_to = match (count(CutCause::Link), count(CutCause::Fork)) {
        (0, 0) => id.topic,
        (0, 1) => topic.undeleted()?.id,
        _ => return None,
    };
    Some(divided(TopicPartition { topic: written_to, ..id }))
}

impl Shards<Shard> {
    /// Asks every coordinator about open transactions of partitions.
    ///
    /// # Errors
    /// A coordinator has not answered. It may be the one that knows a transaction.
    pub async fn verdicts(
        &self,
        broker: &Arc<Broker>,
        open: &[(TopicPartition, DividedTransaction)],
        purpose: Purpose,
    ) -> Result<Verdicts, String> {
        let metadata = broker.metadata();
        let divided =
            open.iter().filter_map(|(id, open)| as_coordinators_know(&metadata, *id, open));
        let inquiry = Inquiry { divided: divided.collect(), purpose, index: metadata.applied() };
        let mut all = Verdicts::default();
        let needs_nobody = inquiry.divided.is_empty() && inquiry.purpose == Purpose::End;
        if needs_nobody || !metadata.features().allows(Feature::Cuts) {
            return Ok(all);
        }
        let asked = coordinators(&metadata)
            .into_iter()
            .map(|(node, partitions)| self.ask_for_verdicts(broker, node, partitions, &inquiry));
        for answer in try_join_all(asked).await? {
            all.known.extend(answer.known);
            all.ongoing.extend(answer.ongoing);
        }
        Ok(all)
    }

    async fn ask_for_verdicts(
        &self,
        broker: &Arc<Broker>,
        node: NodeId,
        partitions: Vec<i32>,
        inquiry: &Inquiry,
    ) -> Result<Verdicts, String> {
        let answer = if node == broker.identity.node {
            self.verdicts_here(broker, inquiry).await.map_err(|why| why.to_string())
        } else {
            let asked = ask::node(broker, node, inquiry.clone(), ANSWER_MAX);
            asked.await.map_err(|why| why.to_string())
        };
        let why = match answer {
            Ok(answer) if answer.searched == partitions => return Ok(answer),
            Ok(_) => "its partitions are moving".to_owned(),
            Err(why) => why,
        };
        Err(format!("the coordinator of {TRANSACTIONS_TOPIC} on {node} does not answer: {why}"))
    }

    /// Answers for the coordinators of this node.
    pub(super) async fn verdicts_here(
        &self,
        broker: &Arc<Broker>,
        inquiry: &Inquiry,
    ) -> Result<Verdicts, Unready> {
        let applied = broker.raft.applied(inquiry.index).await;
        applied.map_err(|_behind| Unready::NotHere(Unavailable::NoLease))?;
        let mut answer = Verdicts::default();
        for shard in self.all(broker).await? {
            answer.searched.push(shard.index());
            for divided in &inquiry.divided {
                if let Some((id, verdict)) = verdict(&shard, *divided, &inquiry.purpose).await? {
                    answer.known.push((*divided, id, verdict));
                }
            }
            if let Purpose::Plan(partitions) = &inquiry.purpose {
                answer.ongoing.extend(ongoing_in(&shard, partitions)?);
            }
        }
        Ok(answer)
    }
}

/// Returns only what is committed in the coordinator's log, so that its successor says the same.
async fn verdict(
    shard: &Shard,
    divided: Divided,
    purpose: &Purpose,
) -> Result<Option<(String, TransactionOutcome)>, Unready> {
    let found = shard.look(|coordinator| coordinator.id_of(divided).map(str::to_owned))?;
    let Some(id) = found else { return Ok(None) };
    let decided = shard.decide(&id, |coordinator, at, out| {
        let verdict = coordinator.verdict(&id, divided);
        if verdict == TransactionOutcome::Ongoing && *purpose == Purpose::End {
            coordinator.abort(&id, at, out);
            info!(transactional_id = id, "a transaction is aborted: one of its partitions was cut");
        }
        Ok(verdict)
    });
    let verdict = decided.await?.unwrap_or(TransactionOutcome::Unknown);
    Ok(Some((id, verdict)))
}

fn ongoing_in(
    shard: &Shard,
    partitions: &BTreeSet<TopicPartition>,
) -> Result<Vec<Ongoing>, Unready> {
    shard.look(|coordinator| {
        let mut found = Vec::new();
        for (id, transaction) in coordinator.list() {
            let verdict = match transaction.state {
                State::Ongoing => TransactionOutcome::Ongoing,
                State::Prepare(ending) => TransactionOutcome::Decided(ending),
                State::Empty | State::Complete(_) => continue,
            };
            for (&partition, &since) in transaction.history.partitions() {
                if partitions.contains(&partition) {
                    let producer = transaction.producer.id;
                    found.push(Ongoing {
                        partition,
                        since,
                        transactional_id: id.to_owned(),
                        producer,
                        verdict,
                    });
                }
            }
        }
        found
    })
}

/// The nodes that lead partitions of `__transaction_state`, each with these partitions.
pub fn coordinators(metadata: &Metadata) -> BTreeMap<NodeId, Vec<i32>> {
    let mut nodes = BTreeMap::<_, Vec<_>>::new();
    if let Some(topic) = metadata.topic_named(TRANSACTIONS_TOPIC) {
        for (index, chain) in topic.partitions() {
            nodes.entry(chain.open().leader.node).or_default().push(index.0);
        }
    }
    nodes
}
