//! Who a client is: by a certificate, or with SASL by a password or a token.
//!
//! [`Session`] is what a connection has proved. Every wrong password and unknown user gets the same
//! response. `api/sasl.rs` has Kafka's requests.

mod exchange;
mod file_users;
mod provider;
mod roles;
mod session;

use std::sync::Arc;

use walrus_host::{random, spawn_blocking};
use walrus_login::{Credential, Mechanism, Secret, credential};
use walrus_metadata::{Feature, Metadata};
use walrus_security::{Change, Security};
use walrus_tls::Acceptor;
use walrus_types::{ClusterId, TimestampMs};

pub use self::{
    exchange::{Exchange, LoginError, Proof, Step, check_password},
    file_users::FileUsers,
    provider::Provider,
    roles::{Grant, RoleSource, Roles},
    session::{Identity, Session, is_administrator, issued_role},
};
use crate::codes::Refusal;

/// What one listener has of its own.
#[derive(Debug, Clone)]
pub struct Gate {
    /// Its certificates in `security.listener-tls-dir`.
    pub tls: Option<Arc<Acceptor>>,
    pub users: Arc<FileUsers>,
}

/// The users of the cluster when a message of a login arrives.
#[derive(Debug, Clone)]
pub struct Users {
    pub security: Arc<Security>,
    /// Those that only this node knows, at the listener of the login.
    pub of_file: Arc<FileUsers>,
    /// Makes up credentials for users who do not exist.
    pub cluster: ClusterId,
    /// Has the users who log in with a token.
    pub provider: Arc<Provider>,
    pub now: TimestampMs,
}

impl Users {
    /// The credential of a user for SCRAM, and what a login with it proves. A password in the
    /// cluster replaces that of the file, so that it can be changed while the node runs.
    fn scram(&self, user: &str, mechanism: Mechanism) -> Option<(Credential, Proof)> {
        if let Some(stored) = self.security.credential(user, mechanism) {
            return Some((stored.clone(), Proof::Password(user.to_owned())));
        }
        let stored = self.of_file.scram.get(&(user.to_owned(), mechanism))?;
        Some((stored.clone(), Proof::FilePassword(user.to_owned())))
    }

    /// The same for a password that the client sends as it is.
    fn plain(&self, user: &str) -> Option<(Mechanism, Credential, Proof)> {
        if !self.of_file.plain.is_empty() {
            let stored = self.of_file.plain.get(user)?.clone();
            return Some((file_users::FOR_PLAIN, stored, Proof::FilePassword(user.to_owned())));
        }
        let mut all = Vec::new();
        for mechanism in Mechanism::ALL {
            all.extend(
                self.scram(user, mechanism).map(|(stored, proof)| (mechanism, stored, proof)),
            );
        }
        all.into_iter().min_by_key(|(.., proof)| matches!(proof, Proof::FilePassword(_)))
    }
}

/// Rejects one change that a user group cannot have, so that the others of its request are made.
///
/// # Errors
/// The cluster has older nodes, or the change is a password.
pub fn check_user_group(metadata: &Metadata, change: &Change) -> Result<(), Refusal> {
    if change.gives_to_user_group() && !metadata.features().allows(Feature::UserGroups) {
        return Err(Refusal::invalid(
            "ACLs and roles for user groups need a finished upgrade to feature level 5: see \
             walrusctl cluster features",
        ));
    }
    if let Change::SetCredential { user, .. } = change
        && metadata.security().is_user_group(user)
    {
        return Err(Refusal::invalid(format!(
            "{user} names a user group, which has no password: its members log in at the identity \
             provider"
        )));
    }
    Ok(())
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
