//! What requests need from links, which a higher layer runs.

use std::sync::Arc;

use futures::future::BoxFuture;
use tokio::{task::JoinHandle, time::Instant};
use walrus_broker::partition::{Appended, Origin, Partition, Prepared};

use crate::codes::Refusal;

pub trait ServesLinks: Send + Sync {
    /// Refuses while the group works at the source of a link.
    fn admit(self: Arc<Self>, group: &str) -> BoxFuture<'_, Result<(), Refusal>>;

    /// Passes a batch for a mirror to its source. Batches go there in the order in which these calls end.
    fn forward(
        self: Arc<Self>,
        write: MirrorWrite,
    ) -> BoxFuture<'static, Result<Forwarded, Refusal>>;
}

#[derive(Debug)]
pub struct MirrorWrite {
    pub partition: Arc<Partition>,
    pub batch: Prepared,
    pub origin: Option<Origin>,
    /// The end of its wait for earlier batches, or for a promotion.
    pub until: Instant,
}

#[derive(Debug)]
pub enum Forwarded {
    Sent(JoinHandle<Result<Appended, Refusal>>),
    /// The partition takes the batch itself now.
    Promoted(Prepared),
}
