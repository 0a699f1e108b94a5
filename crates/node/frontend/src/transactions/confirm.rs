//! Asks the coordinator before a batch opens a transaction in a partition (KIP-890). A batch that
//! the coordinator does not know of would never get a marker, and would stop `read_committed`
//! consumers for ever.

use std::{sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use walrus_broker::{
    Broker, ask,
    partition::{Partition, registry::Unavailable},
};
use walrus_replication::Permit;
use walrus_transactions::{Sender, TransactionError};
use walrus_types::marker::Producer;

use super::{
    messages::{ANSWER_MAX, Question, Serials},
    shard::Shard,
};
use crate::shards::{Shards, Unready};

/// How long a batch waits for a coordinator. After that the producer sends it again.
const PATIENCE: Duration = Duration::from_secs(1);
/// Pause before the coordinator is looked for again.
const PAUSE: Duration = Duration::from_millis(20);

/// Batches of one producer for partitions that this node leads.
#[derive(Debug, Clone, Copy)]
pub struct Confirmation<'a> {
    pub transactional_id: &'a str,
    pub producer: Producer,
    /// Whether the producer leaves it to the broker to add the partitions.
    pub add: bool,
    /// Each with the name of its topic.
    pub partitions: &'a [(Arc<str>, Arc<Partition>)],
}

/// Why a batch may not open a transaction.
#[derive(Debug, Clone, thiserror::Error)]
pub enum Unconfirmed {
    /// The batch can never be part of the transaction.
    #[error(transparent)]
    Refused(TransactionError),
    /// The same batch may succeed later.
    #[error("the transaction coordinator has not confirmed the transaction: {0}")]
    Unavailable(String),
    /// The same batch may succeed later.
    #[error("a marker was written while the transaction coordinator was asked")]
    Overtaken,
}

impl Shards<Shard> {
    /// Gives each partition a permit for the producer's transaction, unless it is open there.
    /// Returns the partitions without one, by their place in the list.
    pub async fn confirm(
        &self,
        broker: &Arc<Broker>,
        of: Confirmation<'_>,
    ) -> Vec<(usize, Unconfirmed)> {
        let mut unconfirmed = self.confirm_once(broker, of, 0..of.partitions.len()).await;
        // The marker of the previous transaction often arrives while the coordinator is asked.
        let is_overtaken = |(_, why): &mut (usize, _)| matches!(why, Unconfirmed::Overtaken);
        let again: Vec<usize> =
            unconfirmed.extract_if(.., is_overtaken).map(|(at, _)| at).collect();
        unconfirmed.extend(self.confirm_once(broker, of, again.into_iter()).await);
        unconfirmed
    }

    async fn confirm_once(
        &self,
        broker: &Arc<Broker>,
        of: Confirmation<'_>,
        places: impl Iterator<Item = usize>,
    ) -> Vec<(usize, Unconfirmed)> {
        let Confirmation { transactional_id, producer, add, partitions } = of;
        let mut asked = Vec::new();
        let mut named = Vec::new();
        for at in places {
            let (topic, partition) = &partitions[at];
            let log_end = partition.with_leader(|leader| {
                let is_open = leader.producers().transactions().is_open(producer);
                (!is_open).then(|| leader.cursors().log_end())
            });
            if let Some(log_end) = log_end {
                asked.push((at, log_end));
                named.push((topic.to_string(), partition.id().partition.0));
            }
        }
        if asked.is_empty() {
            return Vec::new();
        }
        let transactional_id = transactional_id.to_owned();
        let index = broker.metadata().applied();
        let question = Question { transactional_id, producer, partitions: named, add, index };
        let serials = match self.ask(broker, question).await {
            Ok(serials) => serials,
            Err(why) => return asked.into_iter().map(|(at, _)| (at, why.clone())).collect(),
        };
        let mut serials = serials.into_iter();
        let permit = |(at, asked_at): (usize, _)| {
            let Some(serial) = serials.next().flatten() else {
                return Some((at, Unconfirmed::Refused(TransactionError::NotInTransaction)));
            };
            let permit = Permit { producer, serial, asked_at };
            let is_valid = partitions[at].1.with_leader(|leader| leader.permit(permit));
            (!is_valid).then_some((at, Unconfirmed::Overtaken))
        };
        asked.into_iter().filter_map(permit).collect()
    }

    async fn ask(
        &self,
        broker: &Arc<Broker>,
        question: Question,
    ) -> Result<Vec<Option<i64>>, Unconfirmed> {
        let deadline = Instant::now() + PATIENCE;
        loop {
            // A restore or a recovery leaves no `__transaction_state`. A producer from before it only
            // repeats its batch and sends no FindCoordinator, so the topic has to be created here.
            let coordinator = Box::pin(self.coordinator(broker, &question.transactional_id)).await;
            let reply: Result<Serials, String> = match coordinator {
                Err(why) => Err(why.to_string()),
                Ok(None) => Err("there is no coordinator at the moment".into()),
                Ok(Some(node)) if node == broker.identity.node => {
                    self.confirm_here(broker, &question).await.map_err(|why| why.to_string())
                }
                Ok(Some(node)) => {
                    let asked = ask::node(broker, node, question.clone(), ANSWER_MAX);
                    asked.await.map_err(|why| why.to_string())
                }
            };
            let why = match reply {
                Ok(Ok(serials)) => return Ok(serials),
                Ok(Err(why @ (TransactionError::Concurrent | TransactionError::Busy))) => {
                    why.to_string()
                }
                Ok(Err(why)) => return Err(Unconfirmed::Refused(why)),
                Err(why) => why,
            };
            if Instant::now() >= deadline {
                return Err(Unconfirmed::Unavailable(why));
            }
            sleep(PAUSE).await;
        }
    }

    /// Answers the question of a leader.
    pub(super) async fn confirm_here(
        &self,
        broker: &Arc<Broker>,
        question: &Question,
    ) -> Result<Serials, Unready> {
        let Question { transactional_id, producer, partitions, add, index } = question;
        let applied = broker.raft.applied(*index).await;
        applied.map_err(|_behind| Unready::NotHere(Unavailable::NoLease))?;
        let shard = self.shard(broker, transactional_id).await?;
        let sender = Sender { transactional_id, producer: *producer, connection: None };
        // Every transaction without KIP-890 waits for this response, so only a rejection asks the
        // followers.
        let includes_all = |serials: &Vec<Option<i64>>| serials.iter().all(Option::is_some);
        let decided =
            shard.decide_with_lease(transactional_id, includes_all, |coordinator, at, out| {
                if !add {
                    return coordinator.verify(sender, partitions);
                }
                let serial = coordinator.add(sender, partitions, at, out)?;
                Ok(vec![Some(serial); partitions.len()])
            });
        decided.await
    }
}
