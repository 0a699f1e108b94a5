//! Asks a cluster with Kafka's protocol, and makes the documents that a Walrus node would.
//!
//! A thread asks in rounds, within a budget of requests. Questions are answered from the result of
//! the last round, so that neither many users nor slow brokers change what the other side sees.
//!
//! `round` sends the requests, and fills the `facts`. `picture` is pure: it makes documents of the
//! facts and the time, with the rules of `walrus_diagnosis`. `routes.rs` finds the document for a
//! path of the admin API.

mod facts;
mod focus;
mod picture;
mod round;
mod routes;
mod watching;

use std::sync::{Arc, OnceLock};

use tokio::sync::watch;
use walrus_admin_api::{ApiError, Code};
use walrus_kafka_client::Client;

use self::{focus::Focus, picture::Picture, routes::Route};

/// Why a question has no answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Unanswered {
    /// No broker responds.
    Unreachable(String),
    Refused(ApiError),
}

impl From<ApiError> for Unanswered {
    fn from(error: ApiError) -> Self {
        Self::Refused(error)
    }
}

/// The answer to a question that Kafka's protocol cannot answer.
pub fn only_walrus() -> Unanswered {
    let why = "only a Walrus cluster has this, and this cluster is asked with Kafka's protocol";
    ApiError::new(Code::Refused, why)
        .hint("for a Walrus cluster, give its admin port: --endpoint")
        .into()
}

/// The result of the last round; `None` until the first Metadata request has ended.
type Latest = Option<Result<Arc<Picture>, Unanswered>>;

/// Watches one cluster. It begins with the first question, and ends with the last clone.
#[derive(Debug, Clone)]
pub struct Observer(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    kafka: Client,
    focus: Focus,
    latest: OnceLock<watch::Receiver<Latest>>,
}

impl Observer {
    pub fn new(kafka: Client) -> Self {
        Self(Arc::new(Shared { kafka, focus: Focus::default(), latest: OnceLock::new() }))
    }

    /// A client with the same login and with connections of its own, for records and changes.
    pub fn kafka(&self) -> Client {
        self.0.kafka.apart()
    }

    /// The groups whose offsets have not been asked for yet. Kafka before 3.0 answers for one group
    /// at a time, so the budget spreads them over several rounds.
    pub fn unmeasured_groups(&self) -> usize {
        match self.0.latest.get().map(|latest| latest.borrow().clone()) {
            Some(Some(Ok(picture))) => picture.unmeasured_groups,
            _ => 0,
        }
    }

    /// The JSON document for the path and the query of a GET request. It waits only for the first
    /// round, in which each request has a time limit.
    ///
    /// # Errors
    /// [`Unanswered`].
    pub async fn answer(&self, path: &str) -> Result<Vec<u8>, Unanswered> {
        let route = Route::parse(path)?;
        if let Some(group) = route.group() {
            self.0.focus.add(group);
        }
        let start = || watching::start(&self.0.kafka, self.0.focus.clone());
        let mut latest = self.0.latest.get_or_init(start).clone();
        let is_enough = |latest: &Latest| match latest {
            None => false,
            Some(Ok(picture)) => picture.is_complete() || route == Route::Snapshot,
            Some(Err(_)) => true,
        };
        let found = latest.wait_for(is_enough).await.ok().and_then(|found| found.clone());
        let ended = || ApiError::new(Code::Internal, "the observer has stopped");
        let picture = found.ok_or_else(ended)??;
        // A thread that has failed would otherwise leave its last picture for ever.
        if latest.has_changed().is_err() {
            return Err(ended().into());
        }
        Ok(route.document(&picture)?)
    }
}
