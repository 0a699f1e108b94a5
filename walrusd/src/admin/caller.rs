//! Who sends a request to the admin port, and what that person or program may do.
//!
//! | proof | role |
//! |---|---|
//! | a client certificate | by its organisation unless that is revoked, or that of the user |
//! | `Authorization: Bearer TOKEN` | that of the token |
//! | `Authorization: Basic` | that of the user |
//! | none, if the port needs no TLS | administrator, as before there were logins |

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use axum::{
    extract::connect_info::Connected,
    http::{HeaderMap, header},
    serve::IncomingStream,
};
use parking_lot::Mutex;
use walrus_admin_api::{ApiError, Code};
use walrus_config::Tls;
use walrus_frontend::login::{self, Identity, Users};
use walrus_metadata::security::{Role, Security, user};
use walrus_operator::Operator;

use super::{listener::Bounded, sources::Sources};

/// A password that was right is accepted again for this time, because checking it takes long.
const REMEMBERED: Duration = Duration::from_secs(30);
/// Passwords that are remembered.
const REMEMBERED_MAX: usize = 1024;

/// The other end of a connection.
#[derive(Debug, Clone)]
pub(super) struct Caller {
    pub(super) address: SocketAddr,
    /// The address of this node that it connected to.
    pub(super) local: SocketAddr,
    pub(super) is_encrypted: bool,
    /// What its certificate proves.
    pub(super) certificate: Option<Identity>,
}

impl Connected<IncomingStream<'_, Bounded>> for Caller {
    fn connect_info(stream: IncomingStream<'_, Bounded>) -> Self {
        stream.remote_addr().clone()
    }
}

/// Who sends a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Who {
    /// The user or token; `None` without a login.
    name: Option<String>,
    pub(super) role: Role,
}

impl Who {
    /// The name that is recorded: the proved one, else the one that the request claims.
    pub(super) fn actor(&self, claimed: String) -> String {
        self.name.clone().unwrap_or(claimed)
    }

    /// The proved name, if there is one.
    pub(super) fn name(&self) -> Option<&str> {
        self.name.as_deref()
    }

    /// Checks the role.
    ///
    /// # Errors
    /// The role is too small.
    pub(super) fn need(&self, role: Role) -> Result<(), ApiError> {
        if self.role >= role {
            return Ok(());
        }
        let who = self.name.as_deref().unwrap_or("this client");
        let why = format!("{who} has the role {}, and this needs {role}", self.role);
        let next = match who.strip_prefix(TOKEN) {
            Some(name) => format!("walrusctl token create {name} --role {role}"),
            None => format!("walrusctl user role {} {role}", name_of(who)),
        };
        Err(ApiError::new(Code::NoRight, why)
            .hint(format!("an administrator can change it: {next}")))
    }
}

/// The program that has sent a request: `curl` for the `User-Agent` `curl/8.5.0`.
pub(super) fn program(headers: &HeaderMap) -> Option<&str> {
    let agent = headers.get(header::USER_AGENT)?.to_str().ok()?;
    let name = agent.split(['/', ' ']).next()?;
    (1..=PROGRAM_BYTES_MAX).contains(&name.len()).then_some(name)
}

/// A longer name of a program could push the address out of a journal entry.
const PROGRAM_BYTES_MAX: usize = 64;

/// What stands before the name of a token.
const TOKEN: &str = "token ";

fn name_of(principal: &str) -> &str {
    principal.strip_prefix("User:").unwrap_or(principal)
}

fn starting() -> ApiError {
    let why = "the node is starting and knows no users yet: only certificates are accepted";
    ApiError::new(Code::Starting, why).hint("try again in a moment")
}

fn no_role(principal: &str) -> ApiError {
    let name = name_of(principal);
    ApiError::new(Code::NoRight, format!("{principal} has no role in the admin API"))
        .hint(format!("an administrator can give one: walrusctl user role {name} viewer"))
}

/// Passwords that were right a moment ago, by the digest of the header.
#[derive(Debug, Default)]
pub(super) struct Remembered {
    right: Mutex<BTreeMap<[u8; 32], Known>>,
    attempts: Mutex<super::attempts::Attempts>,
}

/// When the password was checked, with the users of that moment.
type Known = (Instant, Arc<Security>, String);

impl Remembered {
    /// The user of `Authorization: Basic`, if the password is right. A wrong one is logged.
    pub(super) async fn user(
        &self,
        operator: &Operator,
        users: Users,
        (address, port): (IpAddr, &str),
        encoded: &str,
    ) -> Option<String> {
        let digest = login::token_digest(encoded);
        if let Some((at, seen, name)) = self.right.lock().get(&digest)
            && at.elapsed() < REMEMBERED
            && Arc::ptr_eq(seen, &users.security)
        {
            return Some(name.clone());
        }
        let (name, password) = login::basic(encoded)?;
        let wait = self.attempts.lock().take_turn(address, &name, Instant::now());
        if !wait.is_zero() {
            tokio::time::sleep(wait).await;
        }
        if let Err(why) = login::check_password(&users, &name, password).await {
            self.attempts.lock().failed(address, &name, Instant::now());
            operator.frontend.login_failed(address, None, port, &why);
            return None;
        }
        self.attempts.lock().succeeded(address, &name);
        let mut all = self.right.lock();
        all.retain(|_, (at, ..)| at.elapsed() < REMEMBERED);
        if all.len() < REMEMBERED_MAX {
            all.insert(digest, (Instant::now(), users.security, name.clone()));
        }
        Some(name)
    }
}

/// Finds out who sends a request.
///
/// # Errors
/// There is no valid login, and the port needs one.
pub(super) async fn identify(
    sources: &Sources,
    tls: Tls,
    remembered: &Remembered,
    caller: &Caller,
    headers: &HeaderMap,
) -> Result<Who, ApiError> {
    let operator = sources.operator.get().and_then(Weak::upgrade);
    if let Some(identity) = &caller.certificate {
        let role = match operator.as_ref().map(|operator| &operator.broker) {
            Some(broker) => identity.role(&broker.config.security, broker.metadata().security()),
            None => identity.issued_role(),
        };
        if let Some(role) = role {
            return Ok(Who { name: Some(identity.principal.to_string()), role });
        }
    }
    let given = headers.get(header::AUTHORIZATION).and_then(|given| given.to_str().ok());
    if let Some(given) = given {
        let who = match &operator {
            Some(operator) => of_header(operator, remembered, caller.address.ip(), given).await,
            None => Err(starting()),
        };
        // A proxy in front of an open port passes on logins that are its own.
        if who.is_ok() || tls != Tls::Off {
            return who;
        }
    }
    if tls != Tls::Required {
        return Ok(Who { name: None, role: Role::Admin });
    }
    if let Some(identity) = &caller.certificate {
        return Err(no_role(&identity.principal));
    }
    Err(ApiError::new(Code::NotLoggedIn, "this port needs a login").hint(
        "walrusctl --tls-dir DIR, with the directory of tls init, which has admin.pem (a node's has not); \
         a context with a login; or Authorization: Bearer TOKEN",
    ))
}

async fn of_header(
    operator: &Operator,
    remembered: &Remembered,
    address: IpAddr,
    given: &str,
) -> Result<Who, ApiError> {
    let refused = || {
        ApiError::new(Code::NotLoggedIn, "the login is not valid, or has expired")
            .hint("check user and password, or make a new token: walrusctl token create NAME")
    };

    let metadata = operator.broker.metadata();
    let security = metadata.security();
    let (scheme, secret) = given.split_once(' ').ok_or_else(refused)?;
    if scheme.eq_ignore_ascii_case("bearer") {
        let digest = login::token_digest(secret.trim());
        let now = operator.broker.clock.now();
        let valid = |(_, token): &(&String, &walrus_metadata::security::Token)| {
            login::is_equal(&token.digest, &digest) && token.expires_at > now
        };
        let (name, token) = security.tokens().iter().find(valid).ok_or_else(refused)?;
        return Ok(Who { name: Some(format!("{TOKEN}{name}")), role: token.role });
    }
    if !scheme.eq_ignore_ascii_case("basic") {
        return Err(refused());
    }
    let users = operator.frontend.users();
    let name = remembered.user(operator, users, (address, "admin port"), secret.trim()).await;
    let principal = user(&name.ok_or_else(refused)?);
    let role = login::role_of(&operator.broker.config.security, security, &principal)
        .ok_or_else(|| no_role(&principal))?;
    Ok(Who { name: Some(principal), role })
}
