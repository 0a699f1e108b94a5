//! Waits for what the cluster does by itself.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use walrus_types::time::short_span;

use crate::error::Error;

/// How long the cluster may take for what it does by itself, like an upload or a failover.
const EFFECT_MAX: Duration = Duration::from_secs(60);
/// The longest operation or task of the bucket. A phase with `until` waits for its actions, so
/// without this limit an operation that never ends would keep the run from ending.
const ATTEMPT_MAX: Duration = Duration::from_secs(600);
const POLL_EVERY: Duration = Duration::from_millis(250);

/// Repeats an attempt until it succeeds, and returns its last error after [`EFFECT_MAX`]. Every
/// error is retried, because a busy cluster closes connections and changes its controller without
/// any fault.
pub(super) async fn eventually<T>(
    mut attempt: impl AsyncFnMut() -> Result<T, Error>,
) -> Result<T, Error> {
    let began = Instant::now();
    loop {
        match in_time(Box::pin(attempt())).await {
            Err(_) if began.elapsed() < EFFECT_MAX => sleep(POLL_EVERY).await,
            result => return result,
        }
    }
}

/// Fails an attempt that takes longer than [`ATTEMPT_MAX`].
pub(super) async fn in_time<T>(
    attempt: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    within(ATTEMPT_MAX, attempt).await
}

async fn within<T>(
    limit: Duration,
    attempt: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    match timeout(limit, attempt).await {
        Ok(result) => result,
        Err(_elapsed) => {
            let why = format!("it still runs after {}", short_span(limit));
            Err(Error::failed("an operation or a task of the bucket does not end", why))
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test]
    async fn an_operation_that_never_ends_is_an_error() {
        let limit = Duration::from_millis(1);
        assert_eq!(within(limit, ready(Ok(7))).await, Ok(7));
        let error = within::<()>(limit, pending()).await.unwrap_err();
        assert_eq!(error.why, "it still runs after 1 ms");
    }
}
