//! The identity provider as logins see it: its current keys, and what its tokens must say.

use std::time::Duration;

use parking_lot::RwLock;
use tokio::sync::Notify;
use walrus_config::OauthConfig;
use walrus_login::oauth::{self, Bearer, Expected, KeySet, TokenError};
use walrus_types::TimestampMs;

/// Checks tokens. The node reads the keys in the background, so no login waits for the network.
#[derive(Debug)]
pub struct Provider {
    config: OauthConfig,
    keys: RwLock<KeySet>,
    problem: RwLock<Option<String>>,
    refresh: Notify,
}

impl Provider {
    /// Without keys: it accepts no token yet.
    pub fn new(config: OauthConfig) -> Self {
        Self { config, keys: RwLock::default(), problem: RwLock::default(), refresh: Notify::new() }
    }

    /// Replaces the keys. Returns whether they have changed.
    pub fn set_keys(&self, keys: &KeySet) -> bool {
        std::mem::replace(&mut *self.keys.write(), keys.clone()) != *keys
    }

    /// Why the last read of the keys has failed.
    pub fn problem(&self) -> Option<String> {
        self.problem.read().clone()
    }

    /// Reports the outcome of a read of the keys. Returns the problem of the one before.
    pub fn set_problem(&self, problem: Option<String>) -> Option<String> {
        std::mem::replace(&mut self.problem.write(), problem)
    }

    /// Asks for the keys to be read again soon.
    pub fn request_refresh(&self) {
        self.refresh.notify_one();
    }

    /// Waits for [`Provider::request_refresh`].
    pub async fn refresh_requested(&self) {
        self.refresh.notified().await;
    }

    /// Checks the OAUTHBEARER message of a client.
    pub(super) fn check(&self, message: &[u8], now: TimestampMs) -> Result<Bearer, TokenError> {
        let expected = Expected {
            issuer: self.config.issuer.as_deref().ok_or(TokenError::Issuer)?,
            audiences: &self.config.audience,
            user_claim: &self.config.user_claim,
            clock_skew: Duration::from_millis(self.config.clock_skew_ms),
        };
        let now = Duration::from_millis(u64::try_from(now.0).unwrap_or(0));
        let checked = oauth::check(message, &self.keys.read(), expected, now);
        if checked == Err(TokenError::UnknownKey) {
            self.request_refresh();
        }
        checked
    }
}
