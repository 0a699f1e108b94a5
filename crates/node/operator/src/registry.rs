//! Answers a request of the schema registry's REST API, from whichever port.

use std::{sync::Arc, time::Duration};

use serde_json::{Value, json};
use tokio::time::timeout;
use walrus_admin_api::schema::TopicIds;
use walrus_frontend::{
    compilations::{self, NotCompiled},
    schema_edits::frozen,
};
use walrus_metadata::{
    Command, Feature, Metadata, Reply,
    schemas::{RANGED_ID_MIN, SchemaRefusal},
};
use walrus_raft::ProposeError;
use walrus_registry::{Code, Error, Outcome, Registry, Request, Rights};

use crate::Operator;

/// The longest time that a request may take.
const REQUEST_MAX: Duration = Duration::from_secs(20);

/// The permissions of a client, in a form that can move to another thread.
pub type SharedRights = Arc<dyn Rights + Send + Sync>;

/// The response to a request that has succeeded.
#[derive(Debug)]
pub enum Response {
    Json {
        document: Value,
        /// The rules of the request's schema that validation cannot check, as one sentence each.
        warnings: Vec<String>,
    },
    /// The text of a schema.
    Text(String),
    Empty,
}

impl Response {
    fn json(document: Value) -> Self {
        if document.is_null() { Self::Empty } else { Self::Json { document, warnings: Vec::new() } }
    }
}

/// What the registry has decided about a request.
struct Decision {
    outcome: Outcome,
    /// The revision of the schemas that the outcome is based on.
    revision: u64,
    /// See [`Registry::is_settled`].
    is_settled: bool,
}

/// Answers a request.
pub async fn respond(
    operator: &Operator,
    request: Request,
    rights: SharedRights,
) -> Result<Response, Error> {
    let response =
        timeout(REQUEST_MAX, Box::pin(answer(operator, Arc::new(request), rights))).await;
    response.map_err(|_elapsed| {
        Code::Timeout.because("the registry is busy, and a change may still be made; try again")
    })?
}

/// A schema that this node knows by its id needs no round trip to the metadata quorum, unless a
/// newer state may have the subject of the request in another context.
async fn answer(
    operator: &Operator,
    request: Arc<Request>,
    rights: SharedRights,
) -> Result<Response, Error> {
    let metadata = operator.broker.metadata();
    if let Some(topic) = request.topic() {
        return Ok(Response::json(json!(ids_of_topic(operator, topic).await)));
    }
    let has_contexts = metadata.schemas().last_ids().iter().any(|(context, _)| !context.is_empty());
    let mut without_quorum = None;
    if request.is_by_id()
        && let Ok(Decision { outcome: Outcome::Json(known), is_settled, .. }) =
            decide(metadata, &request, &rights).await
    {
        if is_settled {
            return Ok(Response::json(known));
        }
        // Consumers of a cluster that does not use contexts must not stop with the quorum.
        if !has_contexts {
            without_quorum = Some(Response::json(known));
        }
    }
    match up_to_date(operator, &request, &rights).await {
        Err(why) if why.code == Code::Unavailable => without_quorum.ok_or(why),
        response => response,
    }
}

async fn ids_of_topic(operator: &Operator, topic: &str) -> TopicIds {
    let has_foreign_ids = crate::links::uncopied_schemas::may_be_in(operator, topic).await;
    TopicIds { foreign_below: if has_foreign_ids { RANGED_ID_MIN } else { 0 } }
}

/// Answers from the current metadata. A change is decided again if another one came first.
async fn up_to_date(
    operator: &Operator,
    request: &Arc<Request>,
    rights: &SharedRights,
) -> Result<Response, Error> {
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
        let decided = decide(broker.metadata(), request, rights).await;
        let Decision { outcome, revision, .. } = match decided {
            Ok(decision) => decision,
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
        let (changes, response) = match outcome {
            Outcome::Json(document) => return Ok(Response::json(document)),
            Outcome::Warned(document, warnings) => {
                return Ok(Response::Json { document, warnings });
            }
            Outcome::Text(text) => return Ok(Response::Text(text)),
            Outcome::Change(changes, response) => (changes, response),
        };
        let command = Command::Schemas(Some(revision), changes);
        let reply = broker.raft.propose(&command).await.map_err(not_proposed)?;
        match (reply, response) {
            (Reply::SchemasChanged(Ok(())), Some(response)) => return Ok(Response::json(response)),
            (Reply::SchemasChanged(Ok(()) | Err(SchemaRefusal::Stale)), _) => {}
            (Reply::SchemasChanged(Err(why)), _) => return Err(why.into()),
            (other, _) => {
                return Err(Code::Internal.because(format!("unexpected reply: {other:?}")));
            }
        }
    }
}

/// Decides a request. One that needs parsing runs on a thread that may block.
async fn decide(
    metadata: Arc<Metadata>,
    request: &Arc<Request>,
    rights: &SharedRights,
) -> Result<Decision, Error> {
    let is_quick = request.is_quick();
    let request = Arc::clone(request);
    let rights = Arc::clone(rights);
    let decide = move || {
        let registry =
            Registry { state: metadata.schemas(), rights: &*rights, frozen: &|| frozen(&metadata) };
        let outcome = registry.decide(&request)?;
        let is_settled = registry.is_settled(&request);
        Ok(Decision { outcome, revision: registry.state.revision(), is_settled })
    };
    if is_quick {
        return decide();
    }
    compilations::run(decide).await.map_err(|why| match why {
        NotCompiled::Busy => Code::Unavailable.because(why),
        NotCompiled::Failed(_) => Code::Internal.because(why),
    })?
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
