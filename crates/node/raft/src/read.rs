//! Reads that see every command that was acknowledged before they began, at whatever node. The leader
//! has a majority confirm that it leads, and writes nothing.

use std::{sync::Arc, time::Duration};

use openraft::{ReadPolicy, async_runtime::WatchReceiver as _};
use tokio::time::{Instant, sleep, timeout};
use walrus_metadata::{Command, Feature, Metadata};

use crate::{
    message::{Request, Response},
    node::MetadataNode,
    propose::RETRY_AFTER,
    quorum::Quorum,
};

/// An election fits into it.
const READ_MAX: Duration = Duration::from_secs(5);
/// A leader that is silent for this time may have been replaced, unless answers take that long.
const ATTEMPT_MIN: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("this node cannot catch up with the metadata quorum; try again, or use another node")]
pub struct NotCurrent;

impl MetadataNode {
    /// The metadata with all that was acknowledged before this call. Calls that wait share a request.
    pub async fn current(&self) -> Result<Arc<Metadata>, NotCurrent> {
        let called = Instant::now();
        let quorum = self.quorum();
        let read = Box::pin(async {
            let mut last = self.last_read.lock().await;
            while last.is_none_or(|began| began <= called) {
                let began = Instant::now();
                if let Some(index) = quorum.read_index().await {
                    self.applied(index).await.ok()?;
                    *last = Some(began);
                    // This read began after the call, even if the clock shows the same time.
                    break;
                }
                sleep(RETRY_AFTER).await;
            }
            Some(self.state())
        });
        timeout(READ_MAX, quorum.proposer.stops.unless(read))
            .await
            .ok()
            .flatten()
            .flatten()
            .ok_or(NotCurrent)
    }

    /// As [`MetadataNode::current`], but at every feature level. A change is computed from this
    /// metadata, because an older view could find that there is nothing to do.
    pub async fn current_for_change(&self) -> Result<Arc<Metadata>, NotCurrent> {
        if self.state().features().allows(Feature::Settings) {
            return self.current().await;
        }
        // A leader below level 3 does not know `ReadIndex`. An empty command serves as well, because
        // this node applies all earlier commands before it.
        let empty = Command::SetConfigs(Vec::new());
        match timeout(READ_MAX, Box::pin(self.propose(&empty))).await {
            Ok(Ok(_)) => Ok(self.state()),
            Ok(Err(_)) | Err(_) => Err(NotCurrent),
        }
    }
}

impl Quorum {
    fn attempt_max(&self) -> Duration {
        ATTEMPT_MIN.max(2 * self.proposer.elections.patience())
    }

    pub(crate) async fn read_index_here(&self) -> Option<u64> {
        Some(
            timeout(self.attempt_max(), self.raft.ensure_linearizable(ReadPolicy::ReadIndex))
                .await
                .ok()?
                .ok()?
                .index(),
        )
    }

    async fn read_index(&self) -> Option<u64> {
        let leader = self.leader()?;
        let peer = self
            .raft
            .metrics()
            .borrow_watched()
            .membership_config
            .membership()
            .get_node(&leader)
            .cloned();
        let Some(to) = self.proposer.other(Some((leader, peer?))) else {
            return self.read_index_here().await;
        };
        let response =
            self.proposer.ask(to, &Request::ReadIndex, Instant::now() + self.attempt_max()).await?;
        if let Ok(Response::ReadIndex(index)) = response { Some(index) } else { None }
    }
}
