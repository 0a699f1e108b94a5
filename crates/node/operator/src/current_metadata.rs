//! Lets a node catch up with the controller before it answers an operator.

use std::sync::Arc;

use tokio::time::timeout;
use walrus_admin_api::{ApiError, Code};
use walrus_broker::ask::{self, ANSWER_MAX, AskError};
use walrus_metadata::{Feature, Metadata};

use crate::{Operator, unavailable::Unavailable};

/// Asks a node for the version of its metadata.
#[derive(Debug, Default)]
pub(crate) struct GetMetadataVersion;

impl Operator {
    /// The metadata, with all that was changed through other nodes before this call.
    ///
    /// # Errors
    /// The controller does not respond, or this node does not catch up.
    pub async fn current_metadata(&self) -> Result<Arc<Metadata>, ApiError> {
        self.need_quorum()?;
        let own = self.broker.metadata();
        let is_controller = self.controller() == Some(self.broker.identity.node);
        // An older controller does not know the question.
        if is_controller || !own.features().allows(Feature::Settings) {
            return Ok(own);
        }
        self.catch_up().await.map_err(|why| {
            let what = format!("the metadata of this node may be outdated: {why}");
            ApiError::new(Code::Unavailable, what).hint("try again in a moment")
        })
    }

    async fn catch_up(&self) -> Result<Arc<Metadata>, Unavailable> {
        let version = match ask::controller(&self.broker, GetMetadataVersion, ANSWER_MAX).await {
            Err(AskError::NoController) => {
                return Err(Unavailable::because("a controller is being elected"));
            }
            response => response?,
        };
        timeout(ANSWER_MAX, self.broker.raft.applied(version))
            .await
            .map_err(|_elapsed| Unavailable::because("it lags behind the controller"))?
            .map_err(Unavailable::because)
    }
}
