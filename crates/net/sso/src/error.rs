//! Why there is no token.

use std::path::PathBuf;

use walrus_admin_api::{ApiError, Code};

/// No text has a token, a code or the body of a response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SsoError {
    #[error("the identity provider at {host} cannot be used now: {why}")]
    Unreachable { host: String, why: String },
    #[error("the identity provider has rejected the request: {0}")]
    Rejected(String),
    /// The provider does not renew the token, as after a logout or for a disabled user.
    #[error("the login at the identity provider has ended: {0}")]
    Ended(String),
    /// The provider and the settings of the nodes do not fit together.
    #[error("the identity provider does not work with these settings: {0}")]
    Unfit(String),
    #[error("the identity provider has issued an opaque access token, which no node can check")]
    Opaque,
    #[error("cannot use the stored login {}: {why}", path.display())]
    File { path: PathBuf, why: String },
    #[error("the stored login {} is damaged", path.display())]
    Damaged { path: PathBuf },
    #[error("other users of this machine can read the stored login {}", path.display())]
    Exposed { path: PathBuf },
    #[error("another program is renewing the login, and has not released {}", path.display())]
    Locked { path: PathBuf },
}

impl From<SsoError> for ApiError {
    fn from(error: SsoError) -> Self {
        let (code, hint) = match &error {
            SsoError::Unreachable { .. } => (
                Code::Unavailable,
                "try again later; certificates and passwords work without the identity provider",
            ),
            SsoError::Locked { .. } => (
                Code::Unavailable,
                "continue or end any walrusctl or walrus-tui that is stopped, and try again",
            ),
            SsoError::Ended(_) | SsoError::Damaged { .. } => (Code::NotLoggedIn, "walrusctl login"),
            SsoError::Exposed { .. } => {
                (Code::NotLoggedIn, "walrusctl logout, then walrusctl login")
            }
            SsoError::File { .. } => (
                Code::NotLoggedIn,
                "make its directory writable, or set XDG_STATE_HOME to another and log in again",
            ),
            SsoError::Rejected(_) | SsoError::Unfit(_) => (
                Code::NotLoggedIn,
                "if you should have access, an administrator has to compare the nodes' oauth \
                 settings with the client at the identity provider",
            ),
            SsoError::Opaque => (
                Code::NotLoggedIn,
                "let the provider issue access tokens as JWTs, or put a provider that does, such \
                 as Keycloak, in front of it",
            ),
        };
        Self::new(code, error.to_string()).hint(hint)
    }
}
