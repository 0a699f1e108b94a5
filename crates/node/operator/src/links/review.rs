//! The controller's look at both clusters of each link as a whole: their comparison, and what a
//! failover would lose. Health and `link status` show the results.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::time::{Instant, sleep};
use walrus_admin_api::link::LinkStatus;
use walrus_diagnosis::health::standby;
use walrus_links::{
    source::{Halt, Source},
    state::Review,
};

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

/// What the next review of a link needs.
#[derive(Default)]
struct Reviewer {
    review: Review,
    /// When the last comparison was made, and the [`outline`] of the link at that time.
    compared: Option<(Instant, String)>,
    samples: Samples,
}

/// Runs until the node stops.
pub(crate) async fn run(operator: Arc<Operator>) {
    let mut reviewers = BTreeMap::new();
    loop {
        let began = Instant::now();
        let reviewing = async {
            Box::pin(review_all(&operator, &mut reviewers)).await;
            let reviews = reviewers.iter().map(|(name, of)| (name.clone(), of.review.clone()));
            *operator.links.reviews.lock() = reviews.collect();
            sleep((began.elapsed() * SPACING).clamp(REVIEW_EVERY, PAUSE_MAX)).await;
        };
        tokio::select! {
            () = reviewing => {}
            () = operator.broker.draining() => return,
        }
    }
}

async fn review_all(operator: &Operator, reviewers: &mut BTreeMap<String, Reviewer>) {
    let metadata = operator.broker.metadata();
    let is_controller = operator.broker.controller.is_controller();
    reviewers.retain(|name, _| is_controller && metadata.link(name).is_some());
    if !is_controller || metadata.links().by_name.is_empty() {
        return;
    }
    let mut statuses = status::list(operator).await.map(|list| list.items).unwrap_or_default();
    // Without a status nothing is known about a failover, and the old answer must not stay.
    for reviewer in reviewers.values_mut() {
        reviewer.review.of_standby = None;
    }
    for status in &mut statuses {
        let Some(source) = operator.links.source(&metadata, &status.link) else { continue };
        let reviewer = reviewers.entry(status.link.clone()).or_default();
        if reviewer.is_due(status) && !source.settings.is_paused {
            // The rounds of the link report a source that fails. The last comparison stays.
            drop(reviewer.compare(operator, &source, status).await);
        }
        status.comparison.clone_from(&reviewer.review.comparison);
        reviewer.review.of_standby = standby::finding(status);
    }
}

impl Reviewer {
    fn is_due(&self, status: &LinkStatus) -> bool {
        self.compared.as_ref().is_none_or(|(at, outline_then)| {
            at.elapsed() >= COMPARE_EVERY || *outline_then != outline(status)
        })
    }

    async fn compare(
        &mut self,
        operator: &Operator,
        source: &Source,
        status: &LinkStatus,
    ) -> Result<(), Halt> {
        let broker = &operator.broker;
        let scope = Scope { topics: None, of_kafka: source.settings.access };
        self.review.comparison = Some(comparison::of(broker, source, status, scope).await?);
        self.compared = Some((Instant::now(), outline(status)));

        let contact = source.contact(broker).await?;
        let mirrors = status.topics.iter().filter(|topic| topic.has_mirror());
        let topics: Vec<_> =
            mirrors.filter_map(|topic| contact.topics.get(&topic.sum.topic)).collect();
        self.review.of_schemas =
            uncopied_schemas::findings(broker, source, &contact, &topics, &mut self.samples)
                .await?;
        Ok(())
    }
}

/// What makes a comparison out of date as soon as it changes.
fn outline(status: &LinkStatus) -> String {
    let mirrors = status.topics.iter().filter(|topic| topic.has_mirror()).count();
    format!("{mirrors} of {}, {:?}, {:?}", status.topics.len(), status.role, status.settings)
}
