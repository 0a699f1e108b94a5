//! The identity provider as logins see it: its current keys, and what its tokens must say.

use std::time::Duration;

use parking_lot::RwLock;
use tokio::{sync::Notify, time::timeout};
use walrus_config::OauthConfig;
use walrus_login::oauth::{self, Bearer, Expected, KeySet, Presented, TokenError};
use walrus_types::TimestampMs;

/// How long a token with an unknown key waits for the next read. A login has ten seconds.
const READ_MAX: Duration = Duration::from_secs(8);

/// Checks tokens. The node reads the keys in the background.
#[derive(Debug)]
pub struct Provider {
    config: OauthConfig,
    keys: RwLock<KeySet>,
    problem: RwLock<Option<String>>,
    refresh: Notify,
    read: Notify,
}

impl Provider {
    /// Without keys: it accepts no token yet.
    pub fn new(config: OauthConfig) -> Self {
        Self {
            config,
            keys: RwLock::default(),
            problem: RwLock::default(),
            refresh: Notify::new(),
            read: Notify::new(),
        }
    }

    /// Replaces the keys. Returns whether they have changed.
    pub fn set_keys(&self, keys: &KeySet) -> bool {
        std::mem::replace(&mut *self.keys.write(), keys.clone()) != *keys
    }

    /// Why the last read of the keys has failed.
    pub fn problem(&self) -> Option<String> {
        self.problem.read().clone()
    }

    /// Reports the outcome of a read, after its keys are set. Returns the problem of the one before.
    pub fn set_problem(&self, problem: Option<String>) -> Option<String> {
        let earlier = std::mem::replace(&mut *self.problem.write(), problem);
        self.read.notify_waiters();
        earlier
    }

    /// Asks for the keys to be read again soon.
    pub fn request_refresh(&self) {
        self.refresh.notify_one();
    }

    /// Waits for [`Provider::request_refresh`].
    pub async fn refresh_requested(&self) {
        self.refresh.notified().await;
    }

    /// Checks the token of a client.
    ///
    /// # Errors
    /// [`TokenError`].
    pub async fn check(
        &self,
        presented: Presented<'_>,
        now: TimestampMs,
    ) -> Result<Bearer, TokenError> {
        let read = self.read.notified();
        let began = std::time::Instant::now();
        match self.check_now(presented, now) {
            Err(TokenError::UnknownKey) => self.request_refresh(),
            decided => return decided,
        }
        let is_current = timeout(READ_MAX, read).await.is_ok() && self.problem().is_none();
        let waited_ms = i64::try_from(began.elapsed().as_millis()).unwrap_or(i64::MAX);
        match self.check_now(presented, TimestampMs(now.0.saturating_add(waited_ms))) {
            Err(TokenError::UnknownKey) if !is_current => Err(TokenError::NoKeySet),
            decided => decided,
        }
    }

    fn check_now(&self, presented: Presented<'_>, now: TimestampMs) -> Result<Bearer, TokenError> {
        let expected = Expected {
            issuer: self.config.issuer.as_deref().ok_or(TokenError::Issuer)?,
            audiences: &self.config.audience,
            user_claim: &self.config.user_claim,
            groups_claim: self.config.groups_claim.as_deref(),
            clock_skew: Duration::from_millis(self.config.clock_skew_ms),
        };
        let now = Duration::from_millis(u64::try_from(now.0).unwrap_or(0));
        oauth::check(presented, &self.keys.read(), expected, now)
    }
}
