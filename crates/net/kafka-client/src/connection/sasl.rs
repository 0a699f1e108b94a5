//! Logs in on a connection, and logs in again before the session ends.
//!
//! A node closes a connection on which a request arrives after the end of the session. So the first
//! request in the last part of a session waits for a new login. An idle connection needs none.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::{Mutex, MutexGuard},
    time::Instant,
};
use walrus_host::random;
use walrus_login::scram::ClientExchange;
use walrus_wire::kafka_protocol::{
    error::ResponseError,
    messages::{SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest},
    protocol::StrBytes,
};

use super::{Closed, Connection};
use crate::{error::Error, login::Login, versions::Ask};

/// Nodes reject a login that follows another one sooner than this.
const RENEW_AFTER_MIN: Duration = Duration::from_secs(1);
/// A session that lasts longer is renewed after this time.
const RENEW_AFTER_MAX: Duration = Duration::from_secs(86_400);

/// A login that ends.
#[derive(Debug)]
pub(super) struct Session {
    login: Login,
    /// The lock is held while a request is queued, because a node accepts no other request between
    /// those of a login.
    state: Mutex<State>,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum State {
    RenewAt(Instant),
    /// A login has begun. If the lock is free, its caller has stopped waiting.
    Renewing,
    Endless,
}

impl State {
    /// The last quarter of a session is left for the requests that wait at the node.
    fn after_login(last: &SaslAuthenticateResponse) -> Self {
        match u64::try_from(last.session_lifetime_ms) {
            Ok(0) | Err(_) => Self::Endless,
            Ok(lifetime_ms) => {
                let after = Duration::from_millis(lifetime_ms / 4 * 3);
                Self::RenewAt(Instant::now() + after.clamp(RENEW_AFTER_MIN, RENEW_AFTER_MAX))
            }
        }
    }
}

impl Connection {
    /// Logs in for the first time.
    pub(super) async fn log_in(
        self: &Arc<Self>,
        login: &Login,
        within: Duration,
    ) -> Result<(), Error> {
        let state = Exchange { connection: self, login, within }.run().await?;
        if matches!(state, State::RenewAt(_)) {
            let _first =
                self.session.set(Session { login: login.clone(), state: Mutex::new(state) });
        }
        Ok(())
    }

    /// Logs in again if it is time. No other login begins until the caller drops the result.
    ///
    /// A failure closes the connection. The next one then reports what is wrong with the login.
    pub(super) async fn keep_session<'a>(
        self: &Arc<Self>,
        session: &'a Session,
        within: Duration,
    ) -> Result<MutexGuard<'a, State>, Error> {
        let mut state = session.state.lock().await;
        match *state {
            State::RenewAt(at) if at <= Instant::now() => {}
            State::RenewAt(_) | State::Endless => return Ok(state),
            State::Renewing => return Err(self.close(Closed::Login("it was interrupted".into()))),
        }
        *state = State::Renewing;
        let exchange = Exchange { connection: self, login: &session.login, within };
        let renewed = Box::pin(exchange.run()).await;
        *state = renewed.map_err(|why| self.close(Closed::Login(why.to_string())))?;
        Ok(state)
    }
}

/// The requests of one login.
struct Exchange<'a> {
    connection: &'a Arc<Connection>,
    login: &'a Login,
    within: Duration,
}

impl Exchange<'_> {
    async fn run(&self) -> Result<State, Error> {
        let mechanism = StrBytes::from_static_str(self.login.mechanism());
        let response = self.ask(&SaslHandshakeRequest::default().with_mechanism(mechanism)).await?;
        Error::check(response.error_code, None, || self.about())?;
        let last = match self.login {
            Login::Plain(user, password) => {
                self.send(format!("\0{user}\0{}", password.expose()).into()).await?
            }
            Login::Scram(mechanism, user, password) => {
                let nonce = random::uuid().simple().to_string();
                let (first, scram) =
                    ClientExchange::begin(*mechanism, user, password.clone(), &nonce);
                let challenge = self.send(first).await?.auth_bytes;
                let (proof, expected) = scram.prove(&challenge).map_err(|why| self.failed(&why))?;
                let last = self.send(proof).await?;
                expected.check(&last.auth_bytes).map_err(|why| self.failed(&why))?;
                last
            }
            Login::Token { source, extensions } => {
                let token = source.token().await.map_err(|why| self.failed(&why))?;
                let mut message = format!("n,,\x01auth=Bearer {}\x01", token.expose().trim());
                for (name, value) in extensions {
                    message.extend([name.as_str(), "=", value.as_str(), "\x01"]);
                }
                message.push('\x01');
                let last = self.send(message.into()).await?;
                if !last.auth_bytes.is_empty() {
                    return Err(self.failed(&String::from_utf8_lossy(&last.auth_bytes)));
                }
                last
            }
        };
        Ok(State::after_login(&last))
    }

    async fn send(&self, message: Vec<u8>) -> Result<SaslAuthenticateResponse, Error> {
        let request = SaslAuthenticateRequest::default().with_auth_bytes(message.into());
        let response = self.ask(&request).await?;
        Error::check(response.error_code, response.error_message.as_deref(), || self.about())?;
        Ok(response)
    }

    async fn ask<R: Ask>(&self, request: &R) -> Result<R::Response, Error> {
        let version = self.connection.version::<R>()?;
        self.connection.enqueue(version, request, self.within).await?.response().await
    }

    fn about(&self) -> String {
        format!("login of {} at {}", self.login.user(), self.connection.address)
    }

    fn failed(&self, why: &impl ToString) -> Error {
        Error::Refused {
            about: self.about(),
            code: ResponseError::SaslAuthenticationFailed,
            message: Some(why.to_string()),
        }
    }
}
