//! Who the client of a connection is, and for how long.

use std::{
    net::IpAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use walrus_admin_api::login::with_readable_name;
use walrus_config::{Login, Logins, SecurityConfig};
use walrus_login::{Mechanism, oauth::Bearer};
use walrus_security::{PrincipalRules, Requester, Role, Security, UserGroups, user};
use walrus_tls::{Certificate, folder};

use super::exchange::{Exchange, LoginError, Proof};

/// A login is accepted again after this time, so that it cannot keep the node busy.
const AGAIN_AFTER: Duration = Duration::from_secs(1);
/// The longest session of a token, whenever it expires.
const TOKEN_SESSION_MAX: Duration = Duration::from_secs(86_400);

/// What a login has proved.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    /// `User:` and the name.
    pub principal: Arc<str>,
    /// The subject of a certificate whose organisation gives a role, and that role.
    pub(super) role: Option<(Arc<str>, Role)>,
    /// Whether the user has a password in the cluster, which can be deleted.
    has_password: bool,
    /// What the token of the identity provider says, if the user has logged in with one.
    token: Option<Arc<Bearer>>,
}

impl Identity {
    /// A user whose password was checked for one request.
    pub fn of_user(name: &str) -> Self {
        Self::of_principal(&user(name))
    }

    /// Somebody of whom only this is known.
    pub fn of_principal(principal: &str) -> Self {
        Self { principal: principal.into(), role: None, has_password: false, token: None }
    }

    pub fn of_token(bearer: Arc<Bearer>) -> Self {
        let user = Self::of_user(&bearer.user);
        Self { token: Some(bearer), ..user }
    }

    /// A client that has not logged in.
    pub fn nobody() -> Self {
        Self::of_user("ANONYMOUS")
    }

    /// The owner of a certificate. `None` if it has no role and no rule matches its name.
    pub fn of_certificate(certificate: &Certificate, rules: &PrincipalRules) -> Option<Self> {
        let role = role_by(|name| {
            certificate.organisations.iter().any(|organisation| organisation == name)
        });
        // Rules that were written for clients must not lock the operators out.
        let whole = || role.map(|_| certificate.subject.clone());
        let name = rules.apply(&certificate.subject).or_else(whole)?;
        let role = role.map(|role| (certificate.subject.as_str().into(), role));
        Some(Self { role, ..Self::of_user(&name) })
    }

    /// The same for a listener whose certificates come from the CA of a Kafka cluster. That CA knows
    /// nothing of roles, so an organisation gives none.
    pub fn of_subject(certificate: &Certificate, rules: &PrincipalRules) -> Option<Self> {
        Some(Self::of_user(&rules.apply(&certificate.subject)?))
    }

    /// Whether the user can be deleted in the cluster.
    pub fn has_password(&self) -> bool {
        self.has_password
    }

    /// The role in its certificate, whatever the cluster has made of it.
    pub fn issued_role(&self) -> Option<Role> {
        self.role.as_ref().map(|(_, role)| *role)
    }

    pub const fn token(&self) -> Option<&Arc<Bearer>> {
        self.token.as_ref()
    }

    pub fn user_groups(&self) -> &UserGroups {
        let of_token = self.token.as_ref().and_then(|token| token.user_groups.as_ref());
        of_token.unwrap_or(UserGroups::NONE)
    }

    /// This user for the ACLs, with a client at `host`.
    pub fn requester(&self, host: IpAddr) -> Requester<'_> {
        Requester { principal: &self.principal, user_groups: self.user_groups(), host }
    }

    /// A name that people know, where a provider makes the principal an id. It decides nothing.
    pub fn readable_name(&self) -> Option<&str> {
        self.token.as_ref()?.readable_name.as_deref()
    }

    /// The user as the journal and messages name it.
    pub fn author(&self) -> String {
        with_readable_name(&self.principal, self.readable_name())
    }

    /// Whether no rule applies.
    pub fn is_administrator(&self, security: &Security) -> bool {
        matches!(&self.role, Some((subject, Role::Admin)) if is_still_administrator(security, subject))
    }

    /// Whether the user may have been deleted meanwhile.
    fn is_gone(&self, security: &Security) -> bool {
        let name = self.principal.strip_prefix("User:").unwrap_or(&self.principal);
        self.has_password && !security.has_password(name)
    }
}

fn role_by(has_organisation: impl Fn(&str) -> bool) -> Option<Role> {
    let roles = [
        (folder::ADMINS, Role::Admin),
        (folder::OPERATORS, Role::Operator),
        (folder::VIEWERS, Role::Viewer),
    ];
    roles.into_iter().find(|(name, _)| has_organisation(name)).map(|(_, role)| role)
}

/// The role that a certificate with this subject is issued with.
pub fn issued_role(subject: &str) -> Option<Role> {
    role_by(|name| subject.split([',', '+']).any(|part| part.strip_prefix("O=") == Some(name)))
}

fn is_still_administrator(security: &Security, subject: &str) -> bool {
    security.certificate_role(subject, Role::Admin) == Some(Role::Admin)
}

/// Whether a principal is the whole name of an administrator's certificate.
pub fn is_administrator(security: &Security, principal: &str) -> bool {
    let subject = principal.strip_prefix("User:").unwrap_or(principal);
    issued_role(subject) == Some(Role::Admin) && is_still_administrator(security, subject)
}

/// The login of a connection.
#[derive(Debug)]
pub struct Session {
    logins: Logins,
    is_encrypted: bool,
    /// Whether PLAIN is offered although others can read the password.
    plain_without_tls: bool,
    identity: Identity,
    /// Whether the client has logged in with SASL or a certificate.
    is_known: bool,
    exchange: Option<Exchange>,
    /// Messages come without Kafka's header.
    is_raw: bool,
    since: Option<Instant>,
    expires: Option<Instant>,
    /// The users when this one was checked last.
    seen: Option<Arc<Security>>,
}

impl Session {
    /// A new connection. `shown` is who the client is by its certificate.
    pub fn new(logins: Logins, is_encrypted: bool, shown: Option<Identity>) -> Self {
        Self {
            logins,
            is_encrypted,
            plain_without_tls: false,
            is_known: shown.is_some(),
            identity: shown.unwrap_or_else(Identity::nobody),
            exchange: None,
            is_raw: false,
            since: None,
            expires: None,
            seen: None,
        }
    }

    /// A new connection without TLS.
    pub fn readable(logins: Logins, security: &SecurityConfig) -> Self {
        Self { plain_without_tls: security.plain_without_tls, ..Self::new(logins, false, None) }
    }

    pub fn identity(&self) -> &Identity {
        &self.identity
    }

    /// Whether the client has logged in.
    pub fn has_login(&self) -> bool {
        self.is_known
    }

    /// Whether the client can send requests other than those of a login.
    pub fn is_open(&self) -> bool {
        let has_expired = self.expires.is_some_and(|at| at <= Instant::now());
        !has_expired && (self.is_known || !self.logins.are_required())
    }

    /// Whether the next frame is a message without Kafka's header.
    pub fn expects_raw(&self) -> bool {
        self.is_raw && self.exchange.is_some()
    }

    pub fn is_encrypted(&self) -> bool {
        self.is_encrypted
    }

    /// The logins that the client can begin. A token is never accepted where others can read it, and
    /// a password only with `security.plain-without-tls`.
    pub fn offers(&self) -> Vec<Exchange> {
        let mut all = Vec::new();
        for mechanism in Mechanism::ALL {
            if self.logins.has_scram(mechanism) {
                all.push(Exchange::Scram(mechanism));
            }
        }
        if self.logins.has(Login::Plain) && (self.is_encrypted || self.plain_without_tls) {
            all.push(Exchange::Plain);
        }
        if self.logins.has(Login::OauthBearer) && self.is_encrypted {
            all.push(Exchange::OauthBearer);
        }
        all
    }

    /// False on a listener that is for tokens only.
    pub fn accepts_passwords(&self) -> bool {
        !self.logins.are_required() || self.logins.have_password()
    }

    /// Whether a login may begin now.
    pub fn may_begin(&self) -> bool {
        self.since.is_none_or(|since| self.expires.is_some() && since.elapsed() >= AGAIN_AFTER)
    }

    pub fn begin(&mut self, exchange: Exchange, is_raw: bool) {
        (self.exchange, self.is_raw) = (Some(exchange), is_raw);
    }

    pub fn exchange(&mut self) -> Option<Exchange> {
        self.exchange.take()
    }

    pub fn goes_on(&mut self, exchange: Exchange) {
        self.exchange = Some(exchange);
    }

    /// The client has proved who it is. The session ends after `session_max`, or with its token.
    ///
    /// # Errors
    /// It was another user before.
    pub fn finish(
        &mut self,
        proof: &Proof,
        session_max: Option<Duration>,
    ) -> Result<(), LoginError> {
        let (identity, valid) = match proof {
            Proof::Password(name) => {
                (Identity { has_password: true, ..Identity::of_user(name) }, session_max)
            }
            Proof::FilePassword(name) => (Identity::of_user(name), session_max),
            Proof::Token(bearer) => {
                let valid = session_max.unwrap_or(TOKEN_SESSION_MAX).min(bearer.valid);
                (Identity::of_token(Arc::clone(bearer)), Some(valid))
            }
        };
        if self.since.is_some() && identity.principal != self.identity.principal {
            return Err(LoginError::OtherUser);
        }
        let now = Instant::now();
        self.expires = valid.map(|valid| now + valid);
        // The user may have been deleted during the exchange.
        self.seen = None;
        (self.identity, self.is_known, self.since) = (identity, true, Some(now));
        Ok(())
    }

    /// How long the login is valid, as SaslAuthenticate returns it; 0: for ever.
    pub fn lifetime_ms(&self) -> u64 {
        let left = self.expires.map(|at| at.saturating_duration_since(Instant::now()));
        left.map_or(0, |left| u64::try_from(left.as_millis()).unwrap_or(u64::MAX).max(1))
    }

    /// Whether the user was deleted. Looks only if users have changed.
    pub fn is_deleted(&mut self, security: &Arc<Security>) -> bool {
        if self.seen.as_ref().is_some_and(|seen| Arc::ptr_eq(seen, security)) {
            return false;
        }
        self.seen = Some(Arc::clone(security));
        self.identity.is_gone(security)
    }
}
