//! What all faults and operations need while they are played: their count, and ways to wait.

use std::{rc::Rc, sync::Arc, time::Duration};

use serde::Serialize;
use tokio::time::{Instant, sleep};
use walrus_metadata::Metadata;

use crate::{
    cluster::POLL_EVERY,
    node::Node,
    outcome::{Failure, Rule},
    run::Run,
};

/// A wait may last for the time of the scenario and this much more. That covers the longest fault,
/// and the growing pauses with which a node retries what has failed during it.
const PATIENCE: Duration = Duration::from_secs(180);

/// A fault or an operation that is being played.
pub(crate) struct Act<'a> {
    pub(crate) run: &'a Run,
    /// As in the YAML of the scenario.
    kind: String,
}

impl<'a> Act<'a> {
    pub(crate) fn new(run: &'a Run, event: &impl Serialize) -> Self {
        let fields = serde_json::to_value(event).expect("an event is plain data");
        let kind = fields["kind"].as_str().expect("an event has a kind").to_owned();
        Self { run, kind }
    }

    /// Counts the event, and logs the nodes that it has hit.
    pub(crate) fn took_effect(&self, nodes: &[Rc<Node>]) {
        let names: Vec<_> = nodes.iter().map(|node| node.name()).collect();
        tracing::info!(kind = %self.kind, nodes = %names.join(","), "an event takes effect");
        self.run.happened(&self.kind);
    }

    pub(crate) fn took_effect_on(&self, node: &Rc<Node>) {
        self.took_effect(std::slice::from_ref(node));
    }

    /// Counts an event that has no effect, so that a kind which never has one is noticed.
    pub(crate) fn skip(&self, why: &str) {
        tracing::info!(kind = %self.kind, why, "an event is skipped");
        self.run.count(&format!("skipped {}", self.kind), 1);
    }
}

pub(crate) async fn sleep_ms(millis: u64) {
    sleep(Duration::from_millis(millis)).await;
}

/// The time after which an event gives up a wait.
pub(crate) fn wait_max(run: &Run) -> Duration {
    Duration::from_millis(run.scenario.lasts_ms) + PATIENCE
}

/// Repeats an attempt until it succeeds. If it still fails long after all faults, `rule` is broken.
/// `wanted` completes the sentence "waited in vain until".
pub(crate) async fn eventually<T>(
    run: &Run,
    rule: Rule,
    wanted: &str,
    mut attempt: impl AsyncFnMut() -> Result<T, String>,
) -> Result<T, Failure> {
    let limit = wait_max(run);
    let began = Instant::now();
    loop {
        let why = match Box::pin(attempt()).await {
            Ok(result) => return Ok(result),
            Err(why) => why,
        };
        if began.elapsed() >= limit {
            return Err(rule.broken(format!("waited {limit:?} in vain until {wanted}: {why}")));
        }
        tracing::debug!(wanted, %why, "an event waits");
        sleep(POLL_EVERY).await;
    }
}

/// The newest metadata, for an attempt of [`eventually`].
pub(crate) async fn metadata(run: &Run) -> Result<Arc<Metadata>, String> {
    run.cluster.metadata().await.ok_or_else(|| "no node serves".to_owned())
}

/// Waits for metadata that `shows` what is wanted, and returns it.
pub(crate) async fn metadata_where(
    run: &Run,
    wanted: &str,
    shows: impl Fn(&Metadata) -> bool,
) -> Result<Arc<Metadata>, Failure> {
    let attempt = async || {
        let metadata = metadata(run).await?;
        if shows(&metadata) {
            return Ok(metadata);
        }
        Err(format!("version {} of the metadata does not show it", metadata.applied()))
    };
    eventually(run, Rule::OperationsEnd, wanted, attempt).await
}

/// The newest metadata, as soon as a node serves.
pub(crate) async fn some_metadata(run: &Run) -> Result<Arc<Metadata>, Failure> {
    eventually(run, Rule::Recovery, "a node serves", async || metadata(run).await).await
}
