//! Polls an operation until it ends, while nodes stop and start.

use std::time::{Duration, Instant};

use walrus_admin_client::ClientError;

use crate::failure::{Exit, Failure};

/// Time between two requests.
pub const POLL_EVERY: Duration = Duration::from_millis(200);

/// A deadline.
#[derive(Debug, Clone, Copy)]
pub struct Deadline {
    begun: Instant,
    timeout: Duration,
}

impl Deadline {
    /// Starts now and ends after `timeout`.
    pub fn after(timeout: Duration) -> Self {
        Self { begun: Instant::now(), timeout }
    }

    /// Whether the timeout has passed.
    pub fn is_past(self) -> bool {
        self.begun.elapsed() >= self.timeout
    }

    /// The whole timeout, for messages.
    pub const fn timeout(self) -> Duration {
        self.timeout
    }
}

/// Repeats `ask` until `ends` returns a result. Temporary errors are retried.
///
/// # Errors
/// A permanent error; or, after the timeout, [`Exit::Running`] with the text that `left` makes of
/// the last response.
pub async fn follow<T, E, F: Future<Output = Result<T, ClientError>>>(
    until: Deadline,
    mut ask: impl FnMut() -> F,
    mut ends: impl FnMut(&T) -> Option<E>,
    left: impl Fn(Option<&T>) -> String,
) -> Result<E, Failure> {
    let mut last = None;
    loop {
        let trouble = match ask().await {
            Ok(answer) => {
                if let Some(end) = ends(&answer) {
                    return Ok(end);
                }
                last = Some(answer);
                None
            }
            Err(why) if why.is_passing() => Some(why),
            Err(why) => return Err(why.into()),
        };
        if until.is_past() {
            let mut what = left(last.as_ref());
            if let Some(why) = trouble {
                what += &format!(" (no node responds now: {why})");
            }
            let after = format!("not finished after {:?}", until.timeout());
            return Err(Failure::new(Exit::Running, after, what));
        }
        tokio::time::sleep(POLL_EVERY).await;
    }
}
