//! What the handlers of the admin port read. The node adds its parts as it starts.

use std::sync::{Arc, OnceLock, Weak};

use walrus_broker::counters::Metrics;
use walrus_operator::{Operator, State, metrics::Facts};

use super::{BootstrapSignal, Health, hangs::Hangs};

/// The state of the handlers. Clones share it.
#[derive(Clone)]
pub(super) struct Sources {
    pub(super) health: Health,
    pub(super) hangs: Hangs,
    pub(super) metrics: Metrics,
    /// Set when the node has opened its log and metadata.
    pub(super) facts: Arc<OnceLock<Arc<dyn Facts>>>,
    /// Set when the node serves clients.
    pub(super) operator: Arc<OnceLock<Weak<Operator>>>,
    pub(super) bootstrap: BootstrapSignal,
}

impl Sources {
    /// The state of the process, and once that is ready, whether the node has the quorum.
    pub(super) fn state(&self) -> State {
        if let Some(problem) = self.hangs.problem() {
            return State::Failed(problem);
        }
        match (self.health.state(), self.operator.get().and_then(Weak::upgrade)) {
            (State::Ready, Some(operator)) => operator.state(),
            (state, _) => state,
        }
    }
}
