//! Waits for what the cluster does by itself.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::error::Error;

/// How long the cluster may take for what it does by itself, like an upload or a failover.
const EFFECT_MAX: Duration = Duration::from_secs(60);
const POLL_EVERY: Duration = Duration::from_millis(250);

/// Repeats an attempt until it succeeds, and returns its last error after [`EFFECT_MAX`]. Every
/// error is retried, because a busy cluster closes connections and changes its controller without
/// any fault.
pub(super) async fn eventually<T>(
    mut attempt: impl AsyncFnMut() -> Result<T, Error>,
) -> Result<T, Error> {
    let began = Instant::now();
    loop {
        match attempt().await {
            Err(_) if began.elapsed() < EFFECT_MAX => sleep(POLL_EVERY).await,
            result => return result,
        }
    }
}
