//! The transaction coordinator: runs the decisions of `walrus-transactions`.
//!
//! ```text
//!  producer ── InitProducerId, AddPartitionsToTxn, EndTxn ──> coordinator (shard.rs)
//!     │                                                        ▲            │
//!     │                                             confirm.rs │            │ markers.rs
//!     └─────── Produce, TxnOffsetCommit ────────────────> leader of a partition
//! ```
//!
//! The requests of clients are in `api/transactions/`, those between nodes in `messages.rs`.
//! After a cut of a log, `divided.rs` ends its open transactions with the help of `verdicts.rs`.

mod confirm;
pub(crate) mod divided;
mod logs;
mod markers;
mod messages;
mod shard;
pub mod verdicts;

use std::{sync::Arc, time::Duration};

use futures::FutureExt as _;
use tokio::time::{Instant, sleep};
use walrus_broker::{
    Broker,
    ask::{Reply, Request as _, Service},
};
use walrus_types::TimestampMs;

use self::messages::Message;
pub use self::{
    confirm::{Confirmation, Unconfirmed},
    markers::{MarkerFailure, write_here},
    shard::Shard,
};
use crate::{groups::Groups, shards::Shards};

/// How often the node looks for partitions that it has begun to lead.
const LOOK_EVERY: Duration = Duration::from_millis(200);
/// How often unused transactional ids are deleted, unless they expire sooner.
const EXPIRE_EVERY: Duration = Duration::from_secs(600);

/// The transactional ids that this node coordinates.
pub type Transactions = Shards<Shard>;

impl Transactions {
    /// Runs the coordinators until the node shuts down.
    pub async fn run(&self, broker: &Arc<Broker>, groups: &Groups) {
        let stop = async {
            tokio::select! {
                () = self.load_and_expire(broker) => {}
                () = broker.draining() => {}
            }
        };
        let run = |shard: Arc<Shard>| async move { shard.run(broker, groups).await }.boxed();
        self.drive(broker, &run, stop.boxed()).await;
    }

    /// Loads partitions without waiting for a request: their transactions have to end even if no
    /// producer is left.
    async fn load_and_expire(&self, broker: &Arc<Broker>) {
        let mut expired_at = Instant::now();
        loop {
            sleep(LOOK_EVERY).await;
            let expiration_ms = broker.settings().config.transactions.id_expiration_ms;
            let expire_every = EXPIRE_EVERY.min(Duration::from_millis(expiration_ms.into()));

            let shards = self.all_ready(broker).await;
            // The time of retention, so that a clock that jumps ahead deletes no ids.
            if let Some(now) = broker.time.retention()
                && expired_at.elapsed() >= expire_every
            {
                let quiet_since = TimestampMs(now.0.saturating_sub(expiration_ms.into()));
                let unfinished = shards.iter().filter(|shard| !shard.expire(quiet_since)).count();
                if unfinished == 0 {
                    expired_at = Instant::now();
                }
            }
        }
    }

    /// Aborts the open transactions that a cut may have taken records from. Shards that are not
    /// loaded do that when they are loaded.
    pub fn obey_cuts(&self) {
        for shard in self.loaded() {
            shard.obey_cuts();
        }
    }

    /// Serves a request of another node.
    pub async fn answer(&self, broker: &Arc<Broker>, groups: &Groups, request: &[u8]) -> Reply {
        match Service::Transaction.decode(request) {
            Ok(Message::Confirm(question)) => match self.confirm_here(broker, &question).await {
                Ok(serials) => question.reply(&serials),
                Err(why) => Reply::not_here(why),
            },
            Ok(Message::Markers(order)) => {
                order.reply(&markers::carry_out(broker, groups, &order.0).await.unwritten)
            }
            Ok(Message::MarkersWithEnds(order)) => {
                order.reply(&markers::carry_out(broker, groups, &order).await)
            }
            Ok(Message::Verdicts(inquiry)) => match self.verdicts_here(broker, &inquiry).await {
                Ok(verdicts) => inquiry.reply(&verdicts),
                Err(why) => Reply::not_here(why),
            },
            Err(why) => Reply::failed(format_args!("malformed: {why}")),
        }
    }
}
