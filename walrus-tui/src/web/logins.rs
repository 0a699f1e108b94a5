//! The sessions of users who have logged in, with a password or at the identity provider.
//!
//! Records, plans and changes go to the cluster with the login of their visitor, who so has exactly
//! the permissions of that user, and none of the program's own login.
//!
//! What every viewer may see is loaded once for all, so that more visitors cause no more requests. The
//! shared hub borrows the login that the cluster has accepted last. No request of a visitor then
//! reaches the cluster while they only look, so this file asks the cluster whether they still may.

use std::{
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use walrus_admin_api::{Code, login::Whoami};
use walrus_admin_client::{ClientError, Credentials, Lender};
use walrus_login::Secret;
use walrus_sso::{Session as Tokens, SsoError};

use super::{
    attempts::Attempts,
    hub::{Feed, Hub},
    visitor::{Visitor, is_secret, new_secret},
};
use crate::{app::Target, source::live::Cluster};

/// The sessions of one console.
const SESSIONS_MAX: usize = 2_000;
/// The sessions of one user; a further one ends the oldest.
const SESSIONS_PER_USER_MAX: usize = 16;
/// A session ends after this time without a request, and after `SESSION_MAX` in any case.
const IDLE_MAX: Duration = Duration::from_secs(3_600);
const SESSION_MAX: Duration = Duration::from_secs(12 * 3_600);
/// A session is checked again after this time if its token is new, or if a user or a role has changed.
const CHECK_IN_DOUBT: Duration = Duration::from_secs(10);
/// Without such a reason it is checked after this time, because the settings of a node can change too.
const CHECK_EVERY: Duration = Duration::from_secs(300);
const NAME_BYTES_MAX: usize = 1_024;

#[derive(Debug, thiserror::Error)]
pub(super) enum LoginError {
    #[error("The user or the password is wrong.")]
    Wrong,
    #[error("The cluster does not accept the token of the identity provider: {0}.")]
    Token(String),
    /// A node before 0.5.0 does not say who the user is.
    #[error("This user has no role in the admin API. The console needs at least the role viewer.")]
    NoRole(Option<Box<Whoami>>),
    #[error("There were too many failed logins. Try again in a minute.")]
    TooManyAttempts,
    #[error("{SESSIONS_MAX} sessions are open, which is the limit of one console.")]
    TooManySessions,
    #[error("The cluster could not check the login: {0}")]
    Unchecked(String),
    #[error("Single sign-on has failed, because {0}.")]
    Provider(#[from] SsoError),
    #[error("This cluster offers no single sign-on: its nodes have no oauth.client-id.")]
    NoProvider,
    #[error("This login was not begun in this browser, or has taken too long. Begin it again.")]
    NotBegun,
}

impl LoginError {
    /// Other failures must not lock out the colleagues who share the address.
    const fn may_be_a_guess(&self) -> bool {
        !matches!(
            self,
            Self::Unchecked(_) | Self::NoRole(_) | Self::Provider(SsoError::Unreachable { .. })
        )
    }
}

pub(super) struct Logins {
    /// Without a login.
    cluster: Cluster,
    target: Target,
    lender: Lender,
    /// The oldest first.
    sessions: Mutex<Vec<Session>>,
    attempts: Mutex<Attempts>,
}

/// What a visitor has proved.
#[derive(Clone)]
struct Login {
    cluster: Cluster,
    /// The tokens stay here, and the browser has only the cookie. `None` with a password.
    tokens: Option<Arc<Tokens>>,
}

struct Session {
    cookie: Secret,
    principal: String,
    login: Login,
    visitor: Arc<Visitor>,
    began: Instant,
    used_at: Instant,
    /// When the cluster was asked last, and what was true when it last accepted the login.
    asked_at: Instant,
    accepted: Circumstances,
}

/// If these change, the cluster may decide differently.
#[derive(PartialEq, Eq)]
struct Circumstances {
    token: Option<Secret>,
    doubts: u64,
}

/// Whom the cluster has accepted.
struct Accepted {
    principal: String,
    shown_name: String,
}

impl Login {
    /// The access token, which is renewed first if it is due.
    fn token(&self) -> Result<Option<Secret>, SsoError> {
        self.tokens.as_ref().map(|tokens| tokens.token()).transpose()
    }

    /// Asks the cluster whether this login may look at it.
    fn check(&self) -> Result<Accepted, LoginError> {
        let asked = self.cluster.get::<Whoami>("/v1/whoami");
        let why = match asked.map_err(|why| LoginError::Unchecked(why.to_string()))? {
            Ok(whoami) if whoami.role.is_none() => {
                return Err(LoginError::NoRole(Some(Box::new(whoami))));
            }
            Ok(whoami) => {
                let shown_name = whoami.shown_name().to_owned();
                return Ok(Accepted { principal: whoami.user.unwrap_or_default(), shown_name });
            }
            Err(why) => why,
        };
        match (&why, self.cluster.credentials.login()) {
            // An older node checks password and role before it looks for the route.
            (_, Some((user, _))) if why.lacks_route() => {
                Ok(Accepted { principal: format!("User:{user}"), shown_name: user.clone() })
            }
            (ClientError::Refused { error, .. }, password) if error.code == Code::NotLoggedIn => {
                let of_token = || LoginError::Token(error.message.clone());
                Err(password.map_or_else(of_token, |_| LoginError::Wrong))
            }
            (ClientError::Refused { error, .. }, _) if error.code == Code::NoRight => {
                Err(LoginError::NoRole(None))
            }
            _ => Err(LoginError::Unchecked(why.to_string())),
        }
    }

    /// Whether this is an earlier password of the user of `newer`.
    fn is_replaced_by(&self, newer: &Self) -> bool {
        match (self.cluster.credentials.login(), newer.cluster.credentials.login()) {
            (Some((user, old)), Some((other, new))) => {
                user == other && !is_secret(old, new.expose())
            }
            _ => false,
        }
    }
}

impl Logins {
    /// `cluster` must have no login.
    pub(super) fn new(cluster: Cluster, target: Target) -> Self {
        assert!(!cluster.credentials.has_login(), "no visitor may get the login of the program");
        let lender = Lender::default();
        Self { cluster, target, lender, sessions: Mutex::default(), attempts: Mutex::default() }
    }

    /// Begins a session, and returns its cookie.
    pub(super) fn with_password(
        &self,
        user: &str,
        password: Secret,
        from: IpAddr,
    ) -> Result<Secret, LoginError> {
        if user.is_empty() || user.len().max(password.expose().len()) > NAME_BYTES_MAX {
            return Err(LoginError::Wrong);
        }
        self.attempt(from, user, || {
            let cluster = self.cluster_with(|nobody| nobody.with_password(user, password));
            Ok(Login { cluster, tokens: None })
        })
    }

    /// The same with the tokens that `redeem` gets for a code. `state` names this login.
    pub(super) fn with_tokens(
        &self,
        state: &str,
        from: IpAddr,
        redeem: impl FnOnce() -> Result<Tokens, LoginError>,
    ) -> Result<Secret, LoginError> {
        self.attempt(from, state, || {
            let tokens = Arc::new(redeem()?);
            let cluster = self.cluster_with(|nobody| nobody.with_session(Arc::clone(&tokens)));
            Ok(Login { cluster, tokens: Some(tokens) })
        })
    }

    fn cluster_with(&self, add_login: impl FnOnce(Credentials) -> Credentials) -> Cluster {
        Cluster { credentials: add_login(self.cluster.credentials.clone()), ..self.cluster.clone() }
    }

    fn attempt(
        &self,
        from: IpAddr,
        name: &str,
        prove: impl FnOnce() -> Result<Login, LoginError>,
    ) -> Result<Secret, LoginError> {
        if !self.attempts.lock().admit(Instant::now(), from, name) {
            return Err(LoginError::TooManyAttempts);
        }
        match prove().and_then(|login| Ok((login.check()?, login))) {
            Ok((accepted, login)) => {
                self.attempts.lock().succeeded(from, name);
                self.begin(accepted, login)
            }
            Err(why) if !why.may_be_a_guess() => {
                self.attempts.lock().take_back(from, name);
                Err(why)
            }
            Err(why) => Err(why),
        }
    }

    fn begin(&self, accepted: Accepted, login: Login) -> Result<Secret, LoginError> {
        let Accepted { principal, shown_name } = accepted;
        let token = login.token()?;
        let mut sessions = self.sessions.lock();
        sessions.retain(|session| !session.login.is_replaced_by(&login));
        let is_of_user = |session: &Session| session.principal == principal;
        if sessions.iter().filter(|session| is_of_user(session)).count() >= SESSIONS_PER_USER_MAX
            && let Some(oldest) = sessions.iter().position(is_of_user)
        {
            sessions.remove(oldest);
        }
        if sessions.len() >= SESSIONS_MAX {
            return Err(LoginError::TooManySessions);
        }

        login.cluster.credentials.lend(&self.lender);
        let hub = match sessions.first() {
            Some(session) => Arc::clone(&session.visitor.hub),
            None => self.start_hub()?,
        };
        let accepted = Circumstances { token, doubts: hub.doubts() };
        let visitor = Visitor::of_user(shown_name, hub, login.cluster.clone(), self.target.clone());
        let cookie = new_secret();
        let now = Instant::now();
        sessions.push(Session {
            cookie: cookie.clone(),
            principal,
            login,
            visitor: Arc::new(visitor),
            began: now,
            used_at: now,
            asked_at: now,
            accepted,
        });
        Ok(cookie)
    }

    /// The hub ends with the last session. It only looks: nothing is ever changed with a borrowed login.
    fn start_hub(&self) -> Result<Arc<Hub>, LoginError> {
        let cluster = self.cluster_with(|nobody| nobody.borrowing(self.lender.clone()));
        let started = Hub::start(Feed::Live(cluster));
        Ok(started.map_err(|why| LoginError::Unchecked(why.to_string()))?.hub)
    }

    /// The visitor of a session that still holds.
    ///
    /// # Errors
    /// Its token has expired, and the provider cannot renew it now. The session stays.
    pub(super) fn visitor(&self, cookie: &str) -> Result<Option<Arc<Visitor>>, LoginError> {
        let found = self.with_session(cookie, |session| {
            session.used_at = Instant::now();
            (session.login.clone(), Arc::clone(&session.visitor))
        });
        let Some((login, visitor)) = found else { return Ok(None) };
        let token = match login.token() {
            Ok(token) => token,
            Err(SsoError::Ended(_)) => {
                self.end(cookie);
                return Ok(None);
            }
            Err(why) => return Err(why.into()),
        };

        let present = Circumstances { token, doubts: visitor.hub.doubts() };
        if self.with_session(cookie, |session| session.takes_check(&present)) != Some(true) {
            return Ok(Some(visitor));
        }
        match login.check() {
            Ok(_) => {
                self.with_session(cookie, |session| {
                    session.accepted = present;
                    login.cluster.credentials.lend(&self.lender);
                });
            }
            // While the cluster is down the session stays, because that is when the console is needed.
            Err(LoginError::Unchecked(_)) => {}
            Err(_) => {
                self.end(cookie);
                return Ok(None);
            }
        }
        Ok(Some(visitor))
    }

    fn with_session<T>(&self, cookie: &str, act: impl FnOnce(&mut Session) -> T) -> Option<T> {
        self.sessions.lock().iter_mut().find(|session| is_secret(&session.cookie, cookie)).map(act)
    }

    pub(super) fn log_out(&self, cookie: &str) {
        let tokens = self.with_session(cookie, |session| session.login.tokens.clone());
        self.end(cookie);
        if let Some(tokens) = tokens.flatten() {
            // Nobody else has these tokens, so they are gone even if the provider does not respond.
            drop(tokens.revoke());
        }
    }

    pub(super) fn end_expired(&self) {
        self.end_sessions(|session| {
            session.used_at.elapsed() >= IDLE_MAX || session.began.elapsed() >= SESSION_MAX
        });
        for session in self.sessions.lock().iter() {
            session.visitor.drop_idle();
        }
    }

    fn end(&self, cookie: &str) {
        self.end_sessions(|session| is_secret(&session.cookie, cookie));
    }

    /// The login of a session that has ended is never used again, so the hub gets another.
    fn end_sessions(&self, ends: impl Fn(&Session) -> bool) {
        let mut sessions = self.sessions.lock();
        let before = sessions.len();
        sessions.retain(|session| !ends(session));
        if sessions.len() < before {
            let active = sessions.iter().max_by_key(|session| session.used_at);
            let cluster = active.map_or(&self.cluster, |session| &session.login.cluster);
            cluster.credentials.lend(&self.lender);
        }
    }
}

impl Session {
    /// Whether the caller should ask the cluster now. Of several tabs, only one does.
    fn takes_check(&mut self, present: &Circumstances) -> bool {
        let pause = if *present == self.accepted { CHECK_EVERY } else { CHECK_IN_DOUBT };
        let is_due = self.asked_at.elapsed() >= pause;
        if is_due {
            self.asked_at = Instant::now();
        }
        is_due
    }
}
