//! Who sends a request to the admin port, and what that person or program may do.
//!
//! | proof | role |
//! |---|---|
//! | a client certificate | by its organisation unless that is revoked, or that of the user |
//! | `Authorization: Bearer TOKEN` | that of the token |
//! | the same with a token of the identity provider | the greatest of the user and its user groups |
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
use walrus_admin_api::{ApiError, Code, in_shell, login::LoginKind};
use walrus_config::Tls;
use walrus_frontend::login::{self, Identity, LoginError, Users};
use walrus_login::oauth::{self, Presented, TokenError};
use walrus_metadata::security::{Role, Security};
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
    pub(super) login: LoginKind,
    /// The user or token.
    pub(super) identity: Identity,
    pub(super) role: Option<Role>,
}

impl Who {
    fn of_user(operator: &Operator, login: LoginKind, identity: Identity) -> Self {
        let metadata = operator.broker.metadata();
        let grant = operator.frontend.roles(metadata.security()).grant(&identity);
        Self { login, identity, role: grant.map(|grant| grant.role) }
    }

    /// The name that is recorded: the proved one, else the one that the request claims.
    pub(super) fn actor(&self, claimed: String) -> String {
        self.name().unwrap_or(claimed)
    }

    /// The proved name, if there is one.
    pub(super) fn name(&self) -> Option<String> {
        (self.login != LoginKind::None).then(|| self.identity.author())
    }

    pub(super) fn is_admin(&self) -> bool {
        self.role == Some(Role::Admin)
    }

    /// Checks the role.
    ///
    /// # Errors
    /// The role is too small.
    pub(super) fn need(&self, role: Role) -> Result<(), ApiError> {
        if self.role >= Some(role) {
            return Ok(());
        }
        let who = self.identity.author();
        let why = match self.role {
            Some(own) => format!("{who} has the role {own}, and this needs {role}"),
            None => format!("{who} has no role in the admin API"),
        };
        let principal = &*self.identity.principal;
        let name = principal.strip_prefix("User:").or_else(|| principal.strip_prefix(TOKEN));
        let name = in_shell(name.unwrap_or(principal));
        let hint = match self.login {
            LoginKind::Provider => format!(
                "walrusctl whoami shows your user groups; an administrator can give one of them \
                 the role: walrusctl user role Group:NAME {role}"
            ),
            LoginKind::AdminToken => {
                format!(
                    "an administrator can change it: walrusctl token create {name} --role {role}"
                )
            }
            _ => format!("an administrator can give the role: walrusctl user role {name} {role}"),
        };
        Err(ApiError::new(Code::NoRight, why).hint(hint))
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

const PORT: &str = "admin port";

/// What stands before the name of a token.
const TOKEN: &str = "token ";

fn starting() -> ApiError {
    let why = "the node is starting and knows no users yet: only certificates are accepted";
    ApiError::new(Code::Starting, why).hint("try again in a moment")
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
        address: IpAddr,
        port: &str,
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

/// The user of a token of the identity provider. A rejected token is logged, without the token.
///
/// # Errors
/// [`TokenError`].
pub(super) async fn of_provider_token(
    operator: &Operator,
    address: IpAddr,
    port: &str,
    token: &str,
) -> Result<Identity, TokenError> {
    let Users { provider, now, .. } = operator.frontend.users();
    match Box::pin(provider.check(Presented::Header(token), now)).await {
        Ok(bearer) => Ok(Identity::of_token(Arc::new(bearer))),
        Err(why) => {
            operator.frontend.login_failed(address, None, port, &LoginError::Token(why.clone()));
            Err(why)
        }
    }
}

/// Finds out who sends a request. That user may have no role.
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
    let login = LoginKind::Certificate;
    let by_certificate = caller.certificate.clone().map(|identity| match &operator {
        Some(operator) => Who::of_user(operator, login, identity),
        None => Who { login, role: identity.issued_role(), identity },
    });
    if let Some(who @ Who { role: Some(_), .. }) = by_certificate {
        return Ok(who);
    }
    let given = headers.get(header::AUTHORIZATION).and_then(|given| given.to_str().ok());
    if let Some(given) = given {
        let who = match &operator {
            Some(operator) => of_header(operator, remembered, caller, given).await,
            None => Err(starting()),
        };
        // A proxy in front of an open port passes on logins that are its own.
        if tls != Tls::Off || who.as_ref().is_ok_and(|who| who.role.is_some()) {
            return who;
        }
    }
    if tls != Tls::Required {
        let identity = Identity::nobody();
        return Ok(Who { login: LoginKind::None, identity, role: Some(Role::Admin) });
    }
    by_certificate.ok_or_else(|| no_login(operator.as_deref()))
}

fn no_login(operator: Option<&Operator>) -> ApiError {
    let has_provider =
        operator.is_some_and(|operator| operator.broker.config.oauth.client_id.is_some());
    let hint = if has_provider {
        "walrusctl login"
    } else {
        "walrusctl --tls-dir DIR, with the directory of tls init, which has admin.pem (a node's has \
         not); a context with a login; or Authorization: Bearer TOKEN"
    };
    ApiError::new(Code::NotLoggedIn, "this port needs a login").hint(hint)
}

fn invalid_login() -> ApiError {
    ApiError::new(Code::NotLoggedIn, "the login is not valid, or has expired")
        .hint("check user and password, or make a new token: walrusctl token create NAME")
}

async fn of_header(
    operator: &Operator,
    remembered: &Remembered,
    caller: &Caller,
    given: &str,
) -> Result<Who, ApiError> {
    let (scheme, secret) = given.split_once(' ').ok_or_else(invalid_login)?;
    let secret = secret.trim();
    if scheme.eq_ignore_ascii_case("basic") {
        let users = operator.frontend.users();
        let name = remembered.user(operator, users, caller.address.ip(), PORT, secret).await;
        let identity = Identity::of_user(&name.ok_or_else(invalid_login)?);
        return Ok(Who::of_user(operator, LoginKind::Password, identity));
    }
    if !scheme.eq_ignore_ascii_case("bearer") {
        return Err(invalid_login());
    }
    if oauth::is_jwt(secret) {
        of_jwt(operator, caller, secret).await
    } else {
        of_admin_token(operator, secret)
    }
}

fn of_admin_token(operator: &Operator, secret: &str) -> Result<Who, ApiError> {
    let metadata = operator.broker.metadata();
    let digest = login::token_digest(secret);
    let now = operator.broker.clock.now();
    let mut tokens = metadata.security().tokens().iter();
    let found =
        tokens.find(|(_, token)| login::is_equal(&token.digest, &digest) && token.expires_at > now);
    let (name, token) = found.ok_or_else(invalid_login)?;
    let identity = Identity::of_principal(&format!("{TOKEN}{name}"));
    Ok(Who { login: LoginKind::AdminToken, identity, role: Some(token.role) })
}

async fn of_jwt(operator: &Operator, caller: &Caller, token: &str) -> Result<Who, ApiError> {
    if operator.broker.config.oauth.key_set.is_none() {
        let why = "this is a token of an identity provider, and the node has none";
        return Err(ApiError::new(Code::NotLoggedIn, why)
            .hint("set oauth.key-set, oauth.issuer and oauth.audience on every node"));
    }
    if !caller.is_encrypted {
        let why = "a token of the identity provider is accepted only with TLS";
        return Err(ApiError::new(Code::NotLoggedIn, why).hint("use https://"));
    }
    match of_provider_token(operator, caller.address.ip(), PORT, token).await {
        Ok(identity) => Ok(Who::of_user(operator, LoginKind::Provider, identity)),
        // The token may be right, so the client keeps it and tries another node.
        Err(why @ TokenError::NoKeySet) => Err(ApiError::new(Code::Unavailable, why.to_string())
            .hint("check the identity provider; certificates and passwords work without it")),
        Err(why @ TokenError::Expired) => {
            Err(ApiError::new(Code::NotLoggedIn, why.to_string()).hint("walrusctl login"))
        }
        Err(why) => Err(ApiError::new(Code::NotLoggedIn, why.to_string())
            .hint("compare the node's oauth settings with the client at the identity provider")),
    }
}
