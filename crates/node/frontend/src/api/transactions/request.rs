//! What the requests of transactional producers share: the way to the coordinator, and the error
//! codes of older versions.

use std::sync::Arc;

use walrus_metadata::{Command, Feature, ProducerIdBlock, Reply as Answer};
use walrus_transactions::{At, Connection, Coordinator, Effect, TransactionError};
use walrus_types::ProducerId;
use walrus_wire::kafka_protocol::error::ResponseError;

use crate::{
    api::{Head, quirks::Library},
    codes::Refusal,
    frontend::Frontend,
    net::client::Client,
};

/// Checks that every node knows transactions. The error makes the client stop and show it.
pub fn check_available(frontend: &Frontend, library: Library) -> Result<(), Refusal> {
    if frontend.broker.metadata().features().allows(Feature::Transactions) {
        return Ok(());
    }
    let why = "transactions begin when the upgrade of the cluster is finished: run walrusctl cluster \
               upgrade finish, or remove transactional.id from the producer";
    Err(Refusal::new(library.fatal_for_transactions(), why))
}

/// Why a request to a coordinator has failed.
pub(super) enum Undecided {
    Refused(Refusal),
    /// It may be a delayed one. The connection is closed without a response.
    OldConnection,
}

impl From<Refusal> for Undecided {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

/// The connection by which the coordinator recognises delayed requests.
pub(super) fn connection(client: &Client) -> Connection {
    Connection { number: client.connection.number(), opened_at: client.connection.opened_at() }
}

/// Runs a request on the coordinator of `id`. It gets an unused producer id if it asks for one.
/// Versions before `fenced_since` have no code of their own for a fenced producer.
pub(super) async fn decide<T>(
    frontend: &Arc<Frontend>,
    head: &Head,
    fenced_since: i16,
    id: &str,
    mut request: impl FnMut(
        &mut Coordinator,
        Option<ProducerId>,
        At,
        &mut Vec<Effect>,
    ) -> Result<T, TransactionError>,
) -> Result<T, Undecided> {
    let shard = frontend
        .transactions
        .shard(&frontend.broker, id)
        .await
        .map_err(|why| Refusal::from(&why))?;
    let mut unused = None;
    let error = loop {
        let decided =
            shard.decide(id, |coordinator, at, out| request(coordinator, unused, at, out));
        match decided.await.map_err(|why| Refusal::from(&why))? {
            Ok(done) => return Ok(done),
            Err(error @ TransactionError::NeedsProducerId) if unused.is_none() => {
                let id = producer_id(frontend).await;
                unused = Some(id.map_err(|_no_quorum| Refusal::from(&error))?);
            }
            Err(TransactionError::OldConnection) => return Err(Undecided::OldConnection),
            Err(error) => break error,
        }
    };
    let refusal = Refusal::from(&error);
    if error == TransactionError::Fenced && head.version < fenced_since {
        return Err(Refusal { code: ResponseError::InvalidProducerEpoch, ..refusal }.into());
    }
    Err(refusal.into())
}

/// Replaces `TRANSACTION_ABORTABLE` in versions that do not know it.
pub fn abortable_since(since: i16, version: i16, refusal: Refusal) -> Refusal {
    let is_unknown = refusal.code == ResponseError::TransactionAbortable && version < since;
    if is_unknown { Refusal { code: ResponseError::InvalidTxnState, ..refusal } } else { refusal }
}

/// A producer id that nobody has.
pub(super) async fn producer_id(frontend: &Frontend) -> Result<ProducerId, Refusal> {
    frontend.producer_ids.drop_below(frontend.broker.metadata().links().shared_ids).await;
    frontend.producer_ids.next(block(frontend)).await
}

async fn block(frontend: &Frontend) -> Result<ProducerIdBlock, Refusal> {
    match frontend.broker.raft.propose(&Command::ProducerIds).await? {
        Answer::ProducerIds(block) => Ok(block?),
        other => Err(Refusal::unexpected(&other)),
    }
}
