//! Answers a request of the schema registry's REST API, from whichever port.

use std::{sync::Arc, time::Duration};

use tokio::{sync::Semaphore, task::spawn_blocking, time::timeout};
use walrus_frontend::schema_edits::frozen;
use walrus_metadata::{Command, Feature, Metadata, Reply, schemas::SchemaRefusal};
use walrus_raft::ProposeError;
use walrus_registry::{Code, Error, Outcome, Registry, Request, Rights};

use crate::Operator;

/// Requests that are parsed at once.
static DECISIONS: Semaphore = Semaphore::const_new(2);
const REQUEST_MAX: Duration = Duration::from_secs(20);

pub type SharedRights = Arc<dyn Rights + Send + Sync>;

/// Answers a request, and returns the body of the response.
pub async fn respond(
    operator: &Operator,
    request: Request,
    rights: SharedRights,
) -> Result<String, Error> {
    let request = Arc::new(request);
    // A schema that this node knows by its id needs no round trip to the metadata quorum.
    if request.is_by_id()
        && let Ok((Outcome::Json(known), _)) =
            decide(operator.broker.metadata(), &request, &rights).await
    {
        return Ok(known.to_string());
    }
    let response = timeout(REQUEST_MAX, Box::pin(up_to_date(operator, &request, &rights))).await;
    response.map_err(|_elapsed| {
        Code::Timeout.because("the registry is busy, and a change may still be made; try again")
    })?
}

/// Answers from the current metadata. A change is decided again if another one came first.
async fn up_to_date(
    operator: &Operator,
    request: &Arc<Request>,
    rights: &SharedRights,
) -> Result<String, Error> {
    let broker = &operator.broker;
    // Older nodes do not know the request, and there are no schemas yet.
    if broker.metadata().features().allows(Feature::Schemas) {
        broker.raft.current().await.map_err(|why| Code::Unavailable.because(why))?;
    }
    if operator.frontend.awaits_restore(&broker.metadata()) {
        return Err(Code::Unavailable.because("the cluster waits for walrusctl cluster restore"));
    }
    let mut may_ask_source = request.is_by_id();
    loop {
        let (changes, response, seen) = match decide(broker.metadata(), request, rights).await {
            Ok((Outcome::Json(json), _)) => return Ok(json.to_string()),
            Ok((Outcome::Text(text), _)) => return Ok(text),
            Ok((Outcome::Change(changes, response), seen)) => (changes, response, seen),
            Err(why) if why.code == Code::NoSchema && may_ask_source => {
                // The source of a link may have the schema. It is asked only once.
                may_ask_source = false;
                walrus_links::schemas::fetch(&operator.links, request)
                    .await
                    .map_err(|why| Code::Unavailable.because(why))?;
                continue;
            }
            Err(why) => return Err(why),
        };
        let command = Command::Schemas(Some(seen), changes);
        let reply = broker.raft.propose(&command).await.map_err(not_proposed)?;
        match (reply, response) {
            (Reply::SchemasChanged(Ok(())), Some(response)) => return Ok(response.to_string()),
            (Reply::SchemasChanged(Ok(()) | Err(SchemaRefusal::Stale)), _) => {}
            (Reply::SchemasChanged(Err(why)), _) => return Err(why.into()),
            (other, _) => {
                return Err(Code::Internal.because(format!("unexpected reply: {other:?}")));
            }
        }
    }
}

/// Decides a request. Also returns the revision of the schemas that the decision is based on.
async fn decide(
    metadata: Arc<Metadata>,
    request: &Arc<Request>,
    rights: &SharedRights,
) -> Result<(Outcome, u64), Error> {
    let is_quick = request.is_quick();
    let request = Arc::clone(request);
    let rights = Arc::clone(rights);
    let decide = move || {
        let registry =
            Registry { state: metadata.schemas(), rights: &*rights, frozen: &|| frozen(&metadata) };
        Ok((registry.decide(&request)?, registry.state.revision()))
    };
    if is_quick {
        return decide();
    }
    // The thread keeps the permit if the client goes away.
    let permit = DECISIONS.acquire().await;
    let decided = spawn_blocking(move || {
        let _permit = permit;
        decide()
    });
    decided.await.map_err(|why| Code::Internal.because(why))?
}

fn not_proposed(why: ProposeError) -> Error {
    let code = match why {
        ProposeError::TooLarge { .. } => Code::TooLarge,
        ProposeError::NotFinalised { .. } => Code::NotPermitted,
        ProposeError::NotLeader { .. } | ProposeError::Full => Code::Unavailable,
        ProposeError::Unknown | ProposeError::Stopped(_) => Code::Timeout,
    };
    code.because(why)
}
