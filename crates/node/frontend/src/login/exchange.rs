//! The messages of one login.

use std::sync::Arc;

use tokio::sync::Semaphore;
use walrus_host::{PerProcess, random, spawn_blocking};
use walrus_login::{
    Mechanism, Secret, credential,
    oauth::{Bearer, Presented, TokenError},
    plain,
    scram::{Challenge, Opening, ScramError},
};
use walrus_types::ClusterId;

use super::Users;

/// The cause in the log. The client is not told.
const NO_USER: &str = "there is no such user";
/// Passwords that are checked at once. Each takes milliseconds of a processor, and nobody who is
/// logged in may wait for that.
static CHECKS: PerProcess<Semaphore> = PerProcess::new(|| Semaphore::new(2));

/// Why a login fails. The text is for the client: it is the same for a wrong password and an unknown
/// user.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LoginError {
    /// The client sends a message of a login that it has not begun.
    #[error("no login was begun")]
    State,
    #[error("login failed: user or password is wrong")]
    Credentials {
        /// Empty if it is not known.
        user: String,
        why: String,
    },
    #[error("login failed: the connection is not encrypted, and others could read the password")]
    Readable,
    /// A client can renew its login, but not become somebody else.
    #[error("login failed: a connection belongs to one user, open another for another user")]
    OtherUser,
    #[error("login failed: this listener accepts no passwords")]
    NoPasswords,
    /// RFC 7628 has one more round before this error. Not every client library takes part in it, and
    /// those that do not could not say why.
    #[error("login failed: {0}")]
    Token(#[from] TokenError),
}

impl LoginError {
    /// The user who was named, if that is known.
    pub fn user(&self) -> &str {
        match self {
            Self::Credentials { user, .. } => user,
            Self::State | Self::Readable | Self::OtherUser | Self::NoPasswords | Self::Token(_) => {
                ""
            }
        }
    }

    /// The cause, for the log.
    pub fn cause(&self) -> String {
        match self {
            Self::State => "no login was begun".into(),
            Self::Readable => "the client sent a password without TLS".into(),
            Self::Credentials { why, .. } => why.clone(),
            Self::OtherUser => "the client tried to log in again as another user".into(),
            Self::NoPasswords => "the listener accepts no passwords".into(),
            Self::Token(why) => why.to_string(),
        }
    }
}

impl From<ScramError> for LoginError {
    fn from(why: ScramError) -> Self {
        Self::Credentials { user: String::new(), why: why.to_string() }
    }
}

/// A login that was begun.
#[derive(Debug)]
pub enum Exchange {
    Plain,
    OauthBearer,
    /// Before the first message.
    Scram(Mechanism),
    /// Before the last message, with the name of the user.
    Challenged(Mechanism, Box<Challenge>, Named),
}

/// The user of an exchange, who may not exist.
#[derive(Debug)]
pub struct Named {
    user: String,
    /// What the exchange proves if it succeeds; `None` if there is no such user.
    proof: Option<Proof>,
}

/// What a client has proved.
#[derive(Debug)]
pub enum Proof {
    /// It knows the password that the cluster has for this user.
    Password(String),
    /// It knows the password in `security.users-file`.
    FilePassword(String),
    Token(Arc<Bearer>),
}

/// What follows a message of the client.
pub enum Step {
    Answer(Exchange, Vec<u8>),
    /// The user is logged in.
    Done(Proof, Vec<u8>),
}

impl Exchange {
    /// The name of its mechanism in SaslHandshake.
    pub const fn name(&self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::OauthBearer => "OAUTHBEARER",
            Self::Scram(mechanism) | Self::Challenged(mechanism, ..) => mechanism.name(),
        }
    }

    /// Processes a message of the client.
    ///
    /// # Errors
    /// [`LoginError`].
    pub async fn advance(self, users: &Users, message: &[u8]) -> Result<Step, LoginError> {
        match self {
            Self::Plain => {
                let malformed = || LoginError::from(ScramError::Malformed);
                let (user, password) = plain::read(message).ok_or_else(malformed)?;
                Ok(Step::Done(check_password(users, user, password).await?, Vec::new()))
            }
            Self::OauthBearer => {
                let bearer = users.provider.check(Presented::Sasl(message), users.now).await?;
                Ok(Step::Done(Proof::Token(Arc::new(bearer)), Vec::new()))
            }
            Self::Scram(mechanism) => {
                let opening = Opening::read(mechanism, message)?;
                let (stored, proof) = users.scram(opening.user(), mechanism).unzip();
                let named = Named { user: opening.user().to_owned(), proof };
                let stored = stored.unwrap_or_else(|| {
                    let ClusterId(secret) = users.cluster;
                    credential::of_nobody(mechanism, opening.user(), secret.as_bytes())
                });
                let nonce = random::uuid().simple().to_string();
                let (answer, challenge) = opening.challenge(stored, &nonce);
                Ok(Step::Answer(Self::Challenged(mechanism, Box::new(challenge), named), answer))
            }
            Self::Challenged(_, challenge, Named { user, proof }) => {
                match (challenge.finish(message), proof) {
                    (Ok((_, answer)), Some(proof)) => Ok(Step::Done(proof, answer)),
                    (_, None) => Err(LoginError::Credentials { user, why: NO_USER.to_owned() }),
                    (Err(why), _) => Err(LoginError::Credentials { user, why: why.to_string() }),
                }
            }
        }
    }
}

/// Checks a password that the client has sent as it is.
///
/// # Errors
/// [`LoginError`].
pub async fn check_password(
    users: &Users,
    user: &str,
    password: Secret,
) -> Result<Proof, LoginError> {
    let (mechanism, stored, proof) = match users.plain(user) {
        Some((mechanism, stored, proof)) => (mechanism, stored, Some(proof)),
        None => {
            let mechanism = Mechanism::ScramSha256;
            let ClusterId(secret) = users.cluster;
            (mechanism, credential::of_nobody(mechanism, user, secret.as_bytes()), None)
        }
    };
    let _turn = CHECKS.acquire().await.expect("the semaphore is never closed");
    let matches =
        spawn_blocking(move || credential::matches(mechanism, &stored, password.expose()));
    let why = match (matches.await, proof) {
        (Ok(true), Some(proof)) => return Ok(proof),
        (Ok(false), Some(_)) => "the password is wrong".to_owned(),
        (Ok(_), None) => NO_USER.to_owned(),
        (Err(why), _) => why.to_string(),
    };
    Err(LoginError::Credentials { user: user.to_owned(), why })
}
