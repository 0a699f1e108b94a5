//! UnregisterBroker, version 0: removes a node from the cluster permanently, under the same
//! conditions as `walrusctl node remove`. The leader of the metadata quorum then removes it from
//! the voters.

use std::sync::Arc;

use walrus_types::NodeId;
use walrus_wire::kafka_protocol::messages::{UnregisterBrokerRequest, UnregisterBrokerResponse};

use crate::{Frontend, api::Head, codes::Refusal, net::replies::Reply};

/// Removes the node, or returns why it cannot be removed.
pub(crate) async fn begin(
    frontend: &Arc<Frontend>,
    head: Head,
    request: &UnregisterBrokerRequest,
) -> Reply {
    let removed = match frontend.operators() {
        Ok(operators) => operators.unregister(NodeId(request.broker_id.0)).await,
        Err(why) => Err(why),
    };
    let response = match removed.map_err(|why| Refusal::from(&why)) {
        Ok(()) => UnregisterBrokerResponse::default().with_error_message(None),
        Err(refusal) => UnregisterBrokerResponse::default()
            .with_error_code(refusal.code.code())
            .with_error_message(refusal.words()),
    };
    head.ready(&response)
}
