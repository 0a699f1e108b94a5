//! The failure that ends a run.

use tokio::sync::watch;

use crate::outcome::Failure;

/// The first failure of a run. Any thread may report one.
#[derive(Debug, Clone)]
pub(crate) struct FirstFailure(watch::Sender<Option<Failure>>);

impl FirstFailure {
    pub(crate) fn none() -> Self {
        Self(watch::Sender::new(None))
    }

    pub(crate) fn report(&self, failure: Failure) {
        tracing::error!("{failure}");
        self.0.send_modify(|first| {
            first.get_or_insert(failure);
        });
    }

    pub(crate) async fn wait(&self) -> Failure {
        let mut failure = self.0.subscribe();
        let first = failure.wait_for(Option::is_some).await.ok().and_then(|first| first.clone());
        first.expect("the sender is still here")
    }
}
