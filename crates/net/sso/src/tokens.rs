//! The tokens of one login, and when to renew them.

use std::time::{Duration, SystemTime};

use oauth2::{AccessToken, RefreshToken, TokenResponse as _, basic::BasicTokenResponse};
use serde::{Deserialize, Serialize};
use walrus_login::{Secret, oauth};
use walrus_types::TimestampMs;

use crate::SsoError;

/// The life of a token whose provider does not state it.
const ASSUMED_LIFE: Duration = Duration::from_secs(60);

/// The types of the tokens never print their values.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Tokens {
    pub(crate) access: AccessToken,
    pub(crate) refresh: Option<RefreshToken>,
    /// Both are times of this machine's clock, which may differ from the provider's.
    received_at: TimestampMs,
    expires_at: TimestampMs,
}

/// How much is left of the life of an access token.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Age {
    Fresh,
    /// It still works, and should be renewed.
    Due,
    Expired,
}

impl Tokens {
    /// `earlier` is the refresh token that was sent. It stays valid if the response has no new one.
    pub(crate) fn of(
        response: &BasicTokenResponse,
        earlier: Option<&RefreshToken>,
    ) -> Result<Self, SsoError> {
        if !oauth::is_jwt(response.access_token().secret()) {
            return Err(SsoError::Opaque);
        }
        let received_at = now();
        let life = response.expires_in().unwrap_or(ASSUMED_LIFE);
        let life_ms = i64::try_from(life.as_millis()).unwrap_or(i64::MAX);
        Ok(Self {
            access: response.access_token().clone(),
            refresh: response.refresh_token().or(earlier).cloned(),
            received_at,
            expires_at: TimestampMs(received_at.0.saturating_add(life_ms)),
        })
    }

    pub fn access_token(&self) -> Secret {
        Secret::new(self.access.secret().clone())
    }

    /// Whether the login can outlast this access token.
    pub const fn are_renewable(&self) -> bool {
        self.refresh.is_some()
    }

    /// A token is due for the last third of its life. A Kafka connection logs in again after three
    /// quarters, and so gets a new one.
    pub(crate) fn age(&self, now: TimestampMs) -> Age {
        let life_ms = self.expires_at.0.saturating_sub(self.received_at.0);
        let left_ms = self.expires_at.0.saturating_sub(now.0);
        if left_ms <= 0 {
            Age::Expired
        } else if left_ms <= life_ms / 3 || now < self.received_at {
            // After the clock was set back, the age is unknown.
            Age::Due
        } else {
            Age::Fresh
        }
    }
}

pub(crate) fn now() -> TimestampMs {
    SystemTime::now().into()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tokens(access: &str) -> Result<Tokens, SsoError> {
        let response =
            serde_json::json!({"access_token": access, "token_type": "Bearer", "expires_in": 30});
        let earlier = RefreshToken::new("refresh-secret".into());
        Tokens::of(&serde_json::from_value(response).unwrap(), Some(&earlier))
    }

    #[test]
    fn a_token_is_renewed_in_the_last_third_of_its_life_or_if_the_clock_went_back() {
        let tokens = tokens("a.b.c").unwrap();
        for (after_ms, expected) in [
            (0, Age::Fresh),
            (19_999, Age::Fresh),
            (20_000, Age::Due),
            (30_000, Age::Expired),
            (-1, Age::Due),
        ] {
            assert_eq!(tokens.age(TimestampMs(tokens.received_at.0 + after_ms)), expected);
        }
    }

    #[test]
    fn the_earlier_refresh_token_stays_and_no_token_is_printed() {
        let tokens = tokens("access.secret.c").unwrap();
        assert!(tokens.are_renewable());
        assert!(!format!("{tokens:?}").contains("secret"), "{tokens:?}");
    }

    #[test]
    fn an_opaque_access_token_is_rejected_at_the_login() {
        assert_eq!(tokens("ya29.opaque").unwrap_err(), SsoError::Opaque);
    }
}
