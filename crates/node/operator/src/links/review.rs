//! The controller's look at both clusters of each link as a whole: their comparison, and what a
//! failover would lose. Health and `link status` show the results.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use walrus_admin_api::ApiError;
use walrus_diagnosis::health::standby;
use walrus_links::source::Source;
use walrus_metadata::Metadata;

use super::{
    comparison::{self, Scope},
    status,
    uncopied_schemas::{self, Samples},
};
use crate::Operator;

const REVIEW_EVERY: Duration = Duration::from_secs(5);
const COMPARE_EVERY: Duration = Duration::from_secs(30);
/// Reviews begin at least this many times their duration apart, to spare large clusters.
const SPACING: u32 = 10;
const PAUSE_MAX: Duration = Duration::from_secs(60);

/// What the next comparison of a link needs.
#[derive(Default)]
struct Comparer {
    /// When the last comparison was made, and the [`outline`] of the link at that time.
    compared: Option<(Instant, String)>,
    samples: Samples,
}

/// Runs until the node stops. A comparison may wait long for its source, and what health says about
/// a failover matters most at that time, so there are two loops.
pub(crate) async fn run(operator: Arc<Operator>) {
    let judging = async {
        loop {
            let began = Instant::now();
            Box::pin(judge_failovers(&operator)).await;
            pause_after(began).await;
        }
    };
    let comparing = async {
        let mut comparers = BTreeMap::new();
        loop {
            let began = Instant::now();
            Box::pin(compare_all(&operator, &mut comparers)).await;
            pause_after(began).await;
        }
    };
    tokio::select! {
        biased;
        () = operator.broker.draining() => {}
        () = judging => {}
        () = comparing => {}
    }
}

async fn pause_after(began: Instant) {
    sleep((began.elapsed() * SPACING).clamp(REVIEW_EVERY, PAUSE_MAX)).await;
}

async fn judge_failovers(operator: &Operator) {
    let metadata = operator.broker.metadata();
    let is_controller = operator.broker.controller.is_controller();
    operator.links.reviews.lock().retain(|name, _| is_controller && metadata.link(name).is_some());
    if !is_controller || metadata.links().by_name.is_empty() {
        return;
    }
    let statuses = status::list(operator).await.map(|list| list.items).unwrap_or_default();
    let mut reviews = operator.links.reviews.lock();
    // Without a status nothing is known about a failover, and the old answer must not stay.
    for review in reviews.values_mut() {
        review.of_standby = None;
    }
    for status in &statuses {
        reviews.entry(status.link.clone()).or_default().of_standby = standby::finding(status);
    }
}

async fn compare_all(operator: &Operator, comparers: &mut BTreeMap<String, Comparer>) {
    let metadata = operator.broker.metadata();
    let is_controller = operator.broker.controller.is_controller();
    comparers.retain(|name, _| is_controller && metadata.link(name).is_some());
    if !is_controller {
        return;
    }
    for name in metadata.links().by_name.keys() {
        let Some(source) = operator.links.source(&metadata, name) else { continue };
        let comparer = comparers.entry(name.clone()).or_default();
        let outline = outline(&metadata, name);
        if comparer.is_due(&outline) && !source.settings.is_paused {
            // The rounds of the link report a source that fails. The last comparison stays.
            drop(comparer.compare(operator, &source, outline).await);
        }
    }
}

impl Comparer {
    fn is_due(&self, outline: &str) -> bool {
        self.compared.as_ref().is_none_or(|(at, outline_then)| {
            at.elapsed() >= COMPARE_EVERY || outline_then != outline
        })
    }

    async fn compare(
        &mut self,
        operator: &Operator,
        source: &Source,
        outline: String,
    ) -> Result<(), ApiError> {
        let broker = &operator.broker;
        let contact = source.contact(broker).await?;
        let statuses = status::list(operator).await?.items;
        let Some(status) = statuses.iter().find(|status| status.link == source.name) else {
            return Ok(());
        };
        let scope = Scope { topics: None, of_kafka: source.settings.access };
        let comparison = comparison::of(broker, source, status, scope).await?;
        let reviews = &operator.links.reviews;
        reviews.lock().entry(source.name.clone()).or_default().comparison = Some(comparison);
        self.compared = Some((Instant::now(), outline));

        let mirrors = status.topics.iter().filter(|topic| topic.has_mirror());
        let topics: Vec<_> =
            mirrors.filter_map(|topic| contact.topics.get(&topic.sum.topic)).collect();
        let findings =
            uncopied_schemas::findings(broker, source, &contact, &topics, &mut self.samples)
                .await?;
        reviews.lock().entry(source.name.clone()).or_default().of_schemas = findings;
        Ok(())
    }
}

/// What makes a comparison out of date as soon as it changes.
fn outline(metadata: &Metadata, link: &str) -> String {
    let topics = metadata.topics_of_link(link);
    let mirrors = topics.iter().filter(|(topic, _)| topic.has_mirror()).count();
    format!("{mirrors} of {}, {:?}", topics.len(), metadata.link(link))
}
