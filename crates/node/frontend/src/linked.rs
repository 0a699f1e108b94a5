//! What requests of clients need from links.
//!
//! Links run in a higher layer, so the frontend reaches them through a trait.

use std::sync::Arc;

use futures::future::BoxFuture;
use tokio::{task::JoinHandle, time::Instant};
use walrus_broker::partition::{Appended, Origin, Partition, Prepared};

use crate::codes::Refusal;

/// The links of a cluster, as the handlers of requests use them.
pub trait ServesLinks: Send + Sync {
    /// Checks that a member may join the group here, which it may not while the group works at the
    /// source of a link.
    fn admit(self: Arc<Self>, group: &str) -> BoxFuture<'_, Result<(), Refusal>>;

    /// Why the last round of a link has failed on this node.
    fn problem(&self, link: &str) -> Option<String>;

    /// Sends a batch for a mirror to the source of its link. Batches are sent in the order in which
    /// these calls return.
    fn forward(
        self: Arc<Self>,
        write: MirrorWrite,
    ) -> BoxFuture<'static, Result<Forwarded, Refusal>>;
}

/// A batch that a producer has sent to a mirror.
#[derive(Debug)]
pub struct MirrorWrite {
    /// The partition of the mirror, which this node leads.
    pub partition: Arc<Partition>,
    /// The batch, which has passed the checks of this node.
    pub batch: Prepared,
    /// Where the batch comes from, if its producer has no idempotence.
    pub origin: Option<Origin>,
    /// The deadline of the wait for earlier batches, or for a promotion.
    pub until: Instant,
}

/// What [`ServesLinks::forward`] has done with a batch.
#[derive(Debug)]
pub enum Forwarded {
    /// The batch is on its way. The task returns the response of the source.
    Sent(JoinHandle<Result<Appended, Refusal>>),
    /// The mirror was promoted meanwhile, so the caller appends the batch here.
    Promoted(Prepared),
}
