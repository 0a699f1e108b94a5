//! One round of requests. Brokers are asked side by side, and each about many things at once.
//!
//! No request is repeated within a round, and none changes anything. A group is asked for at the
//! broker that has listed it, because FindCoordinator would make Kafka create its offsets topic.

mod budget;
mod cluster;
mod groups;
mod logs;
mod records;
mod transactions;

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
};

use walrus_kafka_client::{Client, Error, Overview, Topic, survey::Each};

use self::budget::Budget;
pub(crate) use self::records::MARKERS_MAX;
use crate::facts::{Facts, Moment, Seen, Unseen};

/// Sends the requests, and remembers for the rest of a round which brokers do not respond.
#[derive(Debug)]
pub(crate) struct Asker {
    client: Client,
    budget: Budget,
    requests: Cell<u32>,
    silent: RefCell<BTreeMap<i32, String>>,
}

impl Asker {
    pub(crate) fn new(client: Client) -> Self {
        Self { client, budget: Budget::new(), requests: Cell::new(0), silent: RefCell::default() }
    }

    /// The number of requests in this round.
    pub(crate) fn requests(&self) -> u32 {
        self.requests.get()
    }

    /// Asks for the metadata, on which all the rest depends.
    pub(crate) async fn begin_round(&self) -> Result<(Overview, Vec<Topic>), Error> {
        self.silent.take();
        self.requests.set(1);
        self.budget.take().await;
        self.client.overview_with_topics().await
    }

    /// Asks for the rest. Returns the time at which the offsets of the partitions were known.
    pub(crate) async fn finish_round(
        &self,
        facts: &mut Facts,
        focus: &[String],
        clock: impl Fn() -> Moment,
    ) -> Moment {
        facts.round = clock().uptime;
        // The commits come before the ends, so that no commit seems to be beyond the end.
        groups::ask(self, facts, focus).await;
        logs::ask(self, facts).await;
        let measured = clock();
        records::ask(self, facts, focus).await;
        transactions::ask(self, facts).await;
        cluster::ask(self, facts).await;
        facts.silent = self.silent.take();
        measured
    }

    /// Sends a request that any broker can answer. `permission` is what it needs.
    async fn ask_any<T>(
        &self,
        permission: &str,
        request: impl Future<Output = Result<T, Error>>,
    ) -> Seen<T> {
        self.send(request).await.map_err(|why| Unseen::of(&why, permission))
    }

    /// Sends a request to one broker, unless that has been silent in this round.
    async fn ask<T>(
        &self,
        node: i32,
        permission: &str,
        request: impl Future<Output = Result<T, Error>>,
    ) -> Seen<T> {
        if let Some(why) = self.silent.borrow().get(&node) {
            return Err(Unseen::failed(why));
        }
        self.send(request).await.map_err(|why| {
            // A lost connection is not silence, because a proxy may close it at one kind of request.
            if matches!(why, Error::Connect { .. } | Error::Node { .. } | Error::NoAnswer { .. }) {
                self.silent.borrow_mut().insert(node, why.to_string());
            }
            Unseen::of(&why, permission)
        })
    }

    async fn send<T>(&self, request: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        self.requests.set(self.requests.get().saturating_add(1));
        self.budget.take().await;
        Box::pin(request).await
    }
}

/// A result for each thing that was asked for, and for nothing else.
fn for_each<K: Ord, V>(
    asked: impl IntoIterator<Item = K>,
    response: Seen<Each<K, V>>,
    permission: &str,
) -> Vec<(K, Seen<V>)> {
    let mut results = match response {
        Ok(each) => BTreeMap::from_iter(each),
        Err(why) => return asked.into_iter().map(|key| (key, Err(why.clone()))).collect(),
    };
    let mut all = Vec::new();
    for key in asked {
        let seen = match results.remove(&key) {
            Some(result) => result.map_err(|why| Unseen::of(&why, permission)),
            None => Err(Unseen::failed("it is missing in the response of the broker")),
        };
        all.push((key, seen));
    }
    all
}

fn owned(names: &[&str]) -> Vec<String> {
    names.iter().map(|name| (*name).to_owned()).collect()
}
