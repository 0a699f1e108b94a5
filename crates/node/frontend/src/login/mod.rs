//! Who a client is: by a certificate, or with SASL by a password or a token.
//!
//! [`Session`] is what a connection has proved. Every wrong password and unknown user gets the same
//! response. `api/sasl.rs` has Kafka's requests.

mod exchange;
mod provider;
mod session;

use std::sync::Arc;

use walrus_host::{random, spawn_blocking};
use walrus_login::{Mechanism, Secret, credential};
use walrus_security::{Change, Security};
use walrus_types::{ClusterId, TimestampMs};

pub use self::{
    exchange::{Exchange, LoginError, Proof, Step, check_password},
    provider::Provider,
    session::{Identity, Session, is_administrator, issued_role, role_of},
};

/// The users of the cluster when a message of a login arrives.
#[derive(Debug, Clone)]
pub struct Users {
    pub security: Arc<Security>,
    /// Makes up credentials for users who do not exist.
    pub cluster: ClusterId,
    /// Has the users who log in with a token.
    pub provider: Arc<Provider>,
    pub now: TimestampMs,
}

/// The digest of a token, which is all that the cluster stores of it.
pub fn token_digest(token: &str) -> [u8; 32] {
    credential::token_digest(token)
}

/// Compares two digests in constant time.
pub fn is_equal(one: &[u8; 32], other: &[u8; 32]) -> bool {
    credential::is_equal(one, other)
}

/// User and password of an HTTP header `Authorization: Basic`.
pub fn basic(encoded: &str) -> Option<(String, Secret)> {
    walrus_login::plain::basic(encoded)
}

/// A new random secret: 32 bytes as hexadecimal digits.
pub fn new_secret() -> String {
    let bytes: [u8; 32] = random::any();
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The changes that set a password, for both mechanisms.
///
/// # Errors
/// The calculation was aborted, because the node stops.
pub async fn new_credentials(
    user: &str,
    password: String,
) -> Result<Vec<Change>, tokio::task::JoinError> {
    let user = user.to_owned();
    let password = Secret::new(password);
    let made = spawn_blocking(move || {
        let credential_for = |mechanism| {
            let salt: [u8; credential::SALT_BYTES] = random::any();
            let iterations = credential::ITERATIONS_DEFAULT;
            let credential =
                credential::of_password(mechanism, password.expose(), salt.to_vec(), iterations);
            Change::SetCredential { user: user.clone(), mechanism, credential }
        };
        Mechanism::ALL.map(credential_for).to_vec()
    });
    made.await
}

/// Whether [`new_credentials`] with this password would change nothing for the user's logins.
///
/// # Errors
/// The calculation was aborted, because the node stops.
pub async fn has_password(
    security: Arc<Security>,
    user: String,
    password: String,
) -> Result<bool, tokio::task::JoinError> {
    let password = Secret::new(password);
    let compared = spawn_blocking(move || {
        Mechanism::ALL.into_iter().all(|mechanism| {
            let stored = security.credential(&user, mechanism);
            stored.is_some_and(|stored| credential::matches(mechanism, stored, password.expose()))
        })
    });
    compared.await
}
