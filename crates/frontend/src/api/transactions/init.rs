//! InitProducerId: ids for idempotent producers. Transactional ids are rejected.
//!
//! A producer that sends its current id and epoch (version 3 and later) gets a new id, as in Kafka:
//! the broker raises epochs only for transactional ids, and an idempotent producer raises its epoch
//! by itself.

use std::sync::Arc;

use walrus_metadata::{Command, ProducerIdBlock, Reply as Answer};
use walrus_wire::kafka_protocol::messages::{
    InitProducerIdRequest, InitProducerIdResponse, ProducerId as WireProducerId,
};

use super::{Head, find_coordinator::no_transactions};
use crate::{
    codes::Refusal,
    frontend::Frontend,
    net::{client::Client, replies::Reply},
};

/// "No id" and "no epoch" in the Kafka protocol.
const NONE: (i64, i16) = (-1, -1);

/// Returns a unique producer id.
pub async fn begin(
    frontend: &Arc<Frontend>,
    client: &Client,
    head: Head,
    request: InitProducerIdRequest,
) -> Reply {
    let checked = check(&request, client.connection.software().as_deref());
    let id = match checked.and_then(|()| head.access.producer_id()) {
        Ok(()) => frontend.producer_ids.next(block(frontend)).await,
        Err(refusal) => Err(refusal),
    };
    head.ready(&match id {
        Ok(id) => InitProducerIdResponse::default()
            .with_producer_id(WireProducerId(id.0))
            .with_producer_epoch(0),
        Err(refusal) => InitProducerIdResponse::default()
            .with_error_code(refusal.code.code())
            .with_producer_epoch(-1),
    })
}

fn check(request: &InitProducerIdRequest, software: Option<&str>) -> Result<(), Refusal> {
    match &request.transactional_id {
        Some(id) if id.is_empty() => {
            return Err(Refusal::invalid(
                "the transactional id is empty: remove it, or give it a name",
            ));
        }
        Some(_) => return Err(no_transactions(software)),
        None => {}
    }
    let given = (request.producer_id.0, request.producer_epoch);
    if (given.0 == NONE.0) != (given.1 == NONE.1) {
        return Err(Refusal::invalid("producer id and epoch must both be set, or both be -1"));
    }
    Ok(())
}

async fn block(frontend: &Frontend) -> Result<ProducerIdBlock, Refusal> {
    match frontend.raft.propose(&Command::ProducerIds).await? {
        Answer::ProducerIds(block) => Ok(block?),
        other => Err(Refusal::unexpected(&other)),
    }
}

#[cfg(test)]
mod tests {
    use walrus_wire::kafka_protocol::{messages::TransactionalId, protocol::StrBytes};

    use super::*;

    #[test]
    fn only_idempotent_producers_get_an_id() {
        let named = Some(TransactionalId(StrBytes::from_static_str("t")));
        let empty = Some(TransactionalId::default());
        for (transactional_id, id, epoch, sound) in [
            (None, -1, -1, true),
            (None, 7, 3, true),
            (None, 7, -1, false),
            (None, -1, 3, false),
            (named, -1, -1, false),
            (empty, -1, -1, false),
        ] {
            let request = InitProducerIdRequest::default()
                .with_transactional_id(transactional_id.clone())
                .with_producer_id(WireProducerId(id))
                .with_producer_epoch(epoch);
            assert_eq!(check(&request, None).is_ok(), sound, "{transactional_id:?} {id} {epoch}");
        }
    }
}
