//! The sessions of users who have logged in.
//!
//! The cluster checks each password, and each request for a user goes there with that password. So a
//! visitor has exactly the permissions of that user, and none of the program's own login.

use std::{
    collections::VecDeque,
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use walrus_admin_api::Code;
use walrus_admin_client::ClientError;
use walrus_login::Secret;

use super::{
    hub::{Feed, Hub},
    visitor::{Visitor, is_secret, new_secret},
};
use crate::{app::Target, source::live::Cluster};

/// The users who are logged in at once. Each has a connection to the cluster.
const USERS_MAX: usize = 32;
/// The sessions of one user; a further one ends the oldest.
const SESSIONS_PER_USER_MAX: usize = 16;
/// A session ends after this time without a request, and after `SESSION_MAX` in any case.
const IDLE_MAX: Duration = Duration::from_secs(3_600);
const SESSION_MAX: Duration = Duration::from_secs(12 * 3_600);
/// The cluster is asked this often whether the password and the role of a session still hold.
const CHECK_EVERY: Duration = Duration::from_secs(10);
/// Within this time, the failed logins of a user from one address, those from one address, and
/// all together are limited.
const ATTEMPTS_SPAN: Duration = Duration::from_secs(60);
const ATTEMPTS_PER_USER_MAX: usize = 5;
const ATTEMPTS_PER_ADDRESS_MAX: usize = 20;
const ATTEMPTS_MAX: usize = 1_000;
const NAME_BYTES_MAX: usize = 1_024;

#[derive(Debug, thiserror::Error)]
pub(super) enum LoginError {
    #[error("The user or the password is wrong.")]
    Wrong,
    #[error("This user has no role in the admin API. The console needs at least the role viewer.")]
    NoRole,
    #[error("There were too many failed logins. Try again in a minute.")]
    TooManyAttempts,
    #[error("{USERS_MAX} users are logged in, which is the limit of one console.")]
    TooManyUsers,
    #[error("The cluster could not check the password: {0}")]
    Unchecked(String),
}

pub(super) struct Logins {
    cluster: Cluster,
    target: Target,
    accounts: Mutex<Vec<Account>>,
    attempts: Mutex<Attempts>,
}

/// A user with one password, and the sessions that share its hub.
struct Account {
    user: String,
    password: Secret,
    hub: Arc<Hub>,
    checked_at: Instant,
    sessions: Vec<Session>,
}

struct Session {
    cookie: Secret,
    visitor: Arc<Visitor>,
    began: Instant,
    used_at: Instant,
}

/// The logins that have failed recently or are being checked, oldest first.
#[derive(Debug, Default)]
struct Attempts(VecDeque<(Instant, IpAddr, String)>);

impl Attempts {
    /// Counts an attempt before it is checked, so that many at once do not pass the limit together.
    fn admit(&mut self, now: Instant, from: IpAddr, user: &str) -> bool {
        self.0.retain(|(at, ..)| now.duration_since(*at) < ATTEMPTS_SPAN);
        let of_address = || self.0.iter().filter(|(_, address, _)| *address == from);
        let is_admitted = self.0.len() < ATTEMPTS_MAX
            && of_address().count() < ATTEMPTS_PER_ADDRESS_MAX
            && of_address().filter(|(.., name)| name == user).count() < ATTEMPTS_PER_USER_MAX;
        if is_admitted {
            self.0.push_back((now, from, user.to_owned()));
        }
        is_admitted
    }

    /// An attempt that the cluster has not checked says nothing about the password.
    fn take_back(&mut self, from: IpAddr, user: &str) {
        if let Some(at) =
            self.0.iter().rposition(|(_, address, name)| (*address, name.as_str()) == (from, user))
        {
            self.0.remove(at);
        }
    }

    fn succeeded(&mut self, from: IpAddr, user: &str) {
        self.0.retain(|(_, address, name)| (*address, name.as_str()) != (from, user));
    }
}

impl Logins {
    pub(super) fn new(cluster: Cluster, target: Target) -> Self {
        Self { cluster, target, accounts: Mutex::default(), attempts: Mutex::default() }
    }

    /// Begins a session, and returns its cookie.
    pub(super) fn log_in(
        &self,
        user: &str,
        password: Secret,
        from: IpAddr,
    ) -> Result<Secret, LoginError> {
        if user.is_empty() || user.len().max(password.expose().len()) > NAME_BYTES_MAX {
            return Err(LoginError::Wrong);
        }
        if !self.attempts.lock().admit(Instant::now(), from, user) {
            return Err(LoginError::TooManyAttempts);
        }
        let checked = self.check(user, &password);
        if let Err(LoginError::Unchecked(_)) = checked {
            self.attempts.lock().take_back(from, user);
        }
        let cluster = checked?;
        self.attempts.lock().succeeded(from, user);
        let mut accounts = self.accounts.lock();
        // The password has been changed, so the sessions of the old one end.
        accounts
            .retain(|other| other.user != user || is_secret(&other.password, password.expose()));
        let now = Instant::now();
        let at = match accounts.iter().position(|account| account.user == user) {
            Some(at) => at,
            None if accounts.len() >= USERS_MAX => return Err(LoginError::TooManyUsers),
            None => {
                let hub = Hub::start(Feed::Live(cluster))
                    .map_err(|why| LoginError::Unchecked(why.to_string()))?;
                accounts.push(Account {
                    user: user.to_owned(),
                    password,
                    hub,
                    checked_at: now,
                    sessions: Vec::new(),
                });
                accounts.len() - 1
            }
        };
        let Account { hub, sessions, .. } = &mut accounts[at];
        if sessions.len() == SESSIONS_PER_USER_MAX {
            sessions.remove(0);
        }
        let cookie = new_secret();
        let visitor =
            Arc::new(Visitor::new(Some(user.to_owned()), Arc::clone(hub), self.target.clone()));
        sessions.push(Session { cookie: cookie.clone(), visitor, began: now, used_at: now });
        Ok(cookie)
    }

    /// Asks the cluster, and returns it with the login of the user.
    fn check(&self, user: &str, password: &Secret) -> Result<Cluster, LoginError> {
        let credentials = self.cluster.credentials.of_user(user, password.clone());
        let credentials = credentials.map_err(|why| LoginError::Unchecked(why.to_string()))?;
        let cluster =
            Cluster { endpoints: self.cluster.endpoints.clone(), credentials, observing: None };
        match cluster.check_login() {
            Ok(Ok(())) => Ok(cluster),
            Ok(Err(ClientError::Refused { error, .. })) if error.code == Code::NotLoggedIn => {
                Err(LoginError::Wrong)
            }
            Ok(Err(ClientError::Refused { error, .. })) if error.code == Code::NoRight => {
                Err(LoginError::NoRole)
            }
            Ok(Err(why)) => Err(LoginError::Unchecked(why.to_string())),
            Err(why) => Err(LoginError::Unchecked(why.to_string())),
        }
    }

    /// The visitor of a session that still holds.
    pub(super) fn visitor(&self, cookie: &str) -> Option<Arc<Visitor>> {
        let now = Instant::now();
        let mut accounts = self.accounts.lock();
        let has_session = |session: &Session| is_secret(&session.cookie, cookie);
        let account =
            accounts.iter_mut().find(|account| account.sessions.iter().any(has_session))?;
        let session = account.sessions.iter_mut().find(|session| has_session(session))?;
        session.used_at = now;
        let visitor = Arc::clone(&session.visitor);
        if now.duration_since(account.checked_at) < CHECK_EVERY {
            return Some(visitor);
        }
        account.checked_at = now;
        let user = account.user.clone();
        let password = account.password.clone();
        drop(accounts);
        // While the cluster is down the session stays, because that is when the console is needed.
        if let Err(LoginError::Wrong | LoginError::NoRole) = self.check(&user, &password) {
            self.accounts.lock().retain(|account| !Arc::ptr_eq(&account.hub, &visitor.hub));
            return None;
        }
        Some(visitor)
    }

    pub(super) fn log_out(&self, cookie: &str) {
        self.end_sessions(|session| is_secret(&session.cookie, cookie));
    }

    pub(super) fn end_expired(&self) {
        self.end_sessions(|session| {
            session.used_at.elapsed() >= IDLE_MAX || session.began.elapsed() >= SESSION_MAX
        });
    }

    /// The password and the hub of a user go with the last session.
    fn end_sessions(&self, ends: impl Fn(&Session) -> bool) {
        self.accounts.lock().retain_mut(|account| {
            account.sessions.retain(|session| !ends(session));
            !account.sessions.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_logins_are_limited_for_a_minute_and_do_not_lock_out_other_addresses() {
        let began = Instant::now();
        let [guesser, owner] = [[10, 0, 0, 1], [10, 0, 0, 2]].map(IpAddr::from);
        let mut attempts = Attempts::default();
        let mut admitted = |from, user: &dyn Fn(usize) -> String, after| {
            (0..50).filter(|number| attempts.admit(began + after, from, &user(*number))).count()
        };
        let alice = |_| "alice".to_owned();
        assert_eq!(admitted(guesser, &alice, Duration::ZERO), 5);
        assert_eq!(admitted(guesser, &|number| number.to_string(), Duration::ZERO), 15);
        assert_eq!(admitted(owner, &alice, Duration::ZERO), 5);
        assert_eq!(admitted(guesser, &alice, ATTEMPTS_SPAN), 5);
    }
}
