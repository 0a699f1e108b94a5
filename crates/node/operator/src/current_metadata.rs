//! Lets a node catch up with the metadata quorum before it answers an operator.

use std::sync::Arc;

use walrus_admin_api::{ApiError, Code};
use walrus_metadata::{Feature, Metadata};

use crate::Operator;

/// Asks a node for the version of its metadata. Nodes of version 0.3 use the response, and the
/// stop gate only needs to know that there is one.
#[derive(Debug, Default)]
pub(crate) struct GetMetadataVersion;

impl Operator {
    /// The metadata for a response, with all that was changed through other nodes before this call.
    /// Below feature level 3 it may be older, because catching up would write to the metadata log.
    ///
    /// # Errors
    /// As [`Operator::metadata_for_change`].
    pub async fn current_metadata(&self) -> Result<Arc<Metadata>, ApiError> {
        let own = self.broker.metadata();
        if own.features().allows(Feature::Settings) {
            return self.metadata_for_change().await;
        }
        self.need_quorum()?;
        Ok(own)
    }

    /// The metadata from which a change is computed. It has all that was acknowledged before this
    /// call, at every feature level.
    ///
    /// # Errors
    /// There is no metadata quorum, or this node does not catch up with it.
    pub async fn metadata_for_change(&self) -> Result<Arc<Metadata>, ApiError> {
        self.need_quorum()?;
        let current = self.broker.raft.current_for_change().await;
        current.map_err(|why| ApiError::new(Code::Unavailable, why.to_string()))
    }
}
