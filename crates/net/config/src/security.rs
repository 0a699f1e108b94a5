//! Section `security`: TLS, logins and rights of all ports.

use std::{fmt, path::PathBuf, str::FromStr};

use serde_json::Value;
use walrus_security::{Mechanism, PrincipalRules, one_spelling};

use super::{
    kafka_kind::KafkaKind,
    setting::{
        Conflict, MaybePlace, Section, Setting, Slot, Switch, ValueList, maybe, millis, parsed,
    },
};

/// Whether connections are encrypted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tls {
    Off,
    /// A port accepts both, for a running cluster that is being secured.
    Optional,
    Required,
}

impl fmt::Display for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Off => "off",
            Self::Optional => "optional",
            Self::Required => "required",
        })
    }
}

impl FromStr for Tls {
    type Err = ();

    fn from_str(given: &str) -> Result<Self, ()> {
        match given.to_ascii_lowercase().as_str() {
            "off" => Ok(Self::Off),
            "optional" => Ok(Self::Optional),
            "required" => Ok(Self::Required),
            _ => Err(()),
        }
    }
}

/// How clients can prove who they are.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Login {
    /// SCRAM-SHA-256 and SCRAM-SHA-512.
    Scram,
    ScramSha256,
    ScramSha512,
    /// PLAIN, which needs TLS or `security.plain-without-tls`.
    Plain,
    /// OAUTHBEARER, which needs TLS and the section `oauth`.
    OauthBearer,
    /// Clients may also connect without a login.
    None,
}

impl fmt::Display for Login {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Scram => "scram",
            Self::ScramSha256 => "scram-sha-256",
            Self::ScramSha512 => "scram-sha-512",
            Self::Plain => "plain",
            Self::OauthBearer => "oauthbearer",
            Self::None => "none",
        })
    }
}

impl FromStr for Login {
    type Err = ();

    fn from_str(given: &str) -> Result<Self, ()> {
        match given.to_ascii_lowercase().as_str() {
            "scram" => Ok(Self::Scram),
            "scram-sha-256" => Ok(Self::ScramSha256),
            "scram-sha-512" => Ok(Self::ScramSha512),
            "plain" => Ok(Self::Plain),
            "oauthbearer" => Ok(Self::OauthBearer),
            "none" => Ok(Self::None),
            _ => Err(()),
        }
    }
}

/// Whether clients are asked for a certificate, as Kafka's `ssl.client.auth`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum ClientAuth {
    None,
    #[default]
    Requested,
    Required,
}

impl fmt::Display for ClientAuth {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::None => "none",
            Self::Requested => "requested",
            Self::Required => "required",
        })
    }
}

impl FromStr for ClientAuth {
    type Err = ();

    fn from_str(given: &str) -> Result<Self, ()> {
        let all = [Self::None, Self::Requested, Self::Required];
        all.into_iter().find(|variant| variant.to_string().eq_ignore_ascii_case(given)).ok_or(())
    }
}

/// The logins of a listener.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Logins(pub Vec<Login>);

impl Logins {
    /// Whether a client must log in.
    pub fn are_required(&self) -> bool {
        !self.0.is_empty() && !self.0.contains(&Login::None)
    }

    /// Whether a client can log in.
    pub fn are_possible(&self) -> bool {
        self.0.iter().any(|login| *login != Login::None)
    }

    pub fn has(&self, login: Login) -> bool {
        self.0.contains(&login)
    }

    pub fn has_scram(&self, mechanism: Mechanism) -> bool {
        let only = match mechanism {
            Mechanism::ScramSha256 => Login::ScramSha256,
            Mechanism::ScramSha512 => Login::ScramSha512,
        };
        self.has(Login::Scram) || self.has(only)
    }

    pub fn has_any_scram(&self) -> bool {
        Mechanism::ALL.into_iter().any(|mechanism| self.has_scram(mechanism))
    }

    /// Whether a client can log in with a password.
    pub fn have_password(&self) -> bool {
        self.has(Login::Plain) || self.has_any_scram()
    }
}

/// Who counts as a node at the peer port of a node with TLS.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum PeerTrust {
    /// The owner of a certificate of the nodes' CA for the name of nodes.
    #[default]
    Named,
    /// The owner of any certificate that the nodes trust, as at Kafka's inter-broker listener.
    Certificate,
    /// Everybody: the port has no TLS.
    Open,
}

impl fmt::Display for PeerTrust {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Named => "named",
            Self::Certificate => "certificate",
            Self::Open => "open",
        })
    }
}

impl FromStr for PeerTrust {
    type Err = ();

    fn from_str(given: &str) -> Result<Self, ()> {
        let all = [Self::Named, Self::Certificate, Self::Open];
        all.into_iter().find(|variant| variant.to_string().eq_ignore_ascii_case(given)).ok_or(())
    }
}

/// Whether rules are applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Rules {
    /// Applied if clients log in.
    #[default]
    Auto,
    Applied,
    /// Requests that would be denied are only logged.
    Logged,
    Off,
}

impl fmt::Display for Rules {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Auto => "auto",
            Self::Applied => "applied",
            Self::Logged => "logged",
            Self::Off => "off",
        })
    }
}

impl FromStr for Rules {
    type Err = ();

    fn from_str(given: &str) -> Result<Self, ()> {
        match given.to_ascii_lowercase().as_str() {
            "auto" => Ok(Self::Auto),
            "applied" => Ok(Self::Applied),
            "logged" => Ok(Self::Logged),
            "off" => Ok(Self::Off),
            _ => Err(()),
        }
    }
}

/// `security`: TLS, logins and rights.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct SecurityConfig {
    /// The folder of `walrusctl tls init`.
    pub tls_dir: Option<PathBuf>,
    /// `None`: required if there is a `tls_dir`.
    pub tls: Option<Tls>,
    /// Of every listener that has no other.
    pub login: Logins,
    /// Whether clients are asked for a certificate, on every listener that does not say so itself.
    pub client_auth: ClientAuth,
    pub rules: Rules,
    /// Principals that may do all, such as `User:admin`.
    pub super_users: Vec<String>,
    /// From the name in a certificate to the user.
    pub principal_rules: PrincipalRules,
    /// Whether everybody may use what no rule protects.
    pub allow_unprotected: bool,
    /// Clients have to log in again after this time; 0: never.
    pub login_max_ms: u64,
    /// The operator knows that other machines reach the node without a login.
    pub insecure: bool,
    /// The TLS of every listener that has no other; `None`: as `tls`.
    pub client_tls: Option<Tls>,
    /// Has a directory for each listener with certificates of its own.
    pub listener_tls_dir: Option<PathBuf>,
    pub peer_trust: PeerTrust,
    /// Has users that only this node knows.
    pub users_file: Option<PathBuf>,
    /// Whether PLAIN is accepted where others can read the password.
    pub plain_without_tls: bool,
}

impl SecurityConfig {
    /// Whether the ports use TLS.
    pub fn tls(&self) -> Tls {
        let default = if self.tls_dir.is_some() { Tls::Required } else { Tls::Off };
        self.tls.unwrap_or(default)
    }

    /// Whether the listeners for clients use TLS, unless they say so themselves.
    pub fn client_tls(&self) -> Tls {
        self.client_tls.unwrap_or(self.tls())
    }

    /// Whether the name in a certificate stands for one of the super users.
    pub fn is_super_user(&self, subject: &str) -> bool {
        let Some(name) = self.principal_rules.apply(subject) else { return false };
        let principal = walrus_security::user(&name);
        self.super_users.iter().any(|user| one_spelling(user) == one_spelling(&principal))
    }
}

/// Names with commas in them, separated by semicolons as Kafka does.
struct SuperUsers<'a>(&'a mut Vec<String>);

impl Slot for SuperUsers<'_> {
    fn put(&mut self, given: &str) -> Result<(), String> {
        let names = given.split(';').map(str::trim).filter(|name| !name.is_empty());
        let names: Vec<String> = names.map(str::to_owned).collect();
        let is_user =
            |name: &String| name.strip_prefix("User:").is_some_and(|rest| !rest.is_empty());
        if !names.iter().all(is_user) {
            return Err(self.allowed());
        }
        *self.0 = names;
        Ok(())
    }

    fn show(&self) -> Value {
        Value::from(self.0.join(";"))
    }

    fn allowed(&self) -> String {
        "a list of users like User:admin;User:CN=ops, separated by semicolons".into()
    }
}

impl Section for SecurityConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        let Self {
            tls_dir,
            tls,
            login,
            client_auth,
            rules,
            super_users,
            principal_rules,
            allow_unprotected,
            login_max_ms,
            insecure,
            client_tls,
            listener_tls_dir,
            peer_trust,
            users_file,
            plain_without_tls,
        } = self;
        let mut settings = ports(tls_dir, tls, login, client_auth);
        settings.push(
            Setting::new(
                "security.principal-rules",
                "How the name in a client certificate becomes the name of its user",
                "The default takes the whole name, such as CN=alice,O=Example. With \
                 RULE:^CN=([^,]+).*$/$1/,DEFAULT the user is alice.",
                parsed(principal_rules, "DEFAULT, or rules like RULE:^CN=([^,]+).*$/$1/L,DEFAULT, without look-around and \\p classes"),
            )
            .kafka("ssl.principal.mapping.rules", KafkaKind::String),
        );
        settings.extend(rights(rules, super_users, allow_unprotected, login_max_ms, insecure));
        settings.extend(as_in_kafka(
            client_tls,
            listener_tls_dir,
            peer_trust,
            users_file,
            plain_without_tls,
        ));
        settings
    }

    fn conflicts(&self) -> Vec<Conflict> {
        let tls = self.tls();
        let no_files = (self.tls_dir.is_none() && tls != Tls::Off).then(|| Conflict {
            key: "security.tls",
            why: format!("is {tls}, and there are no certificates: set security.tls-dir"),
        });
        let allows_plain = self.client_tls() == Tls::Required || self.plain_without_tls;
        let readable = (self.login.has(Login::Plain) && !allows_plain).then(|| Conflict {
            key: "security.login",
            why: "has plain, which sends passwords as they are: require TLS, or use scram".into(),
        });
        // Some clients refuse a session of less than a minute.
        let short = (1..60_000).contains(&self.login_max_ms).then(|| Conflict {
            key: "security.login-max-ms",
            why: "must be 0 or at least 60000: some clients reject shorter sessions".into(),
        });
        [no_files, readable, short].into_iter().flatten().collect()
    }
}

/// The settings that protect the ports.
fn ports<'a>(
    tls_dir: &'a mut Option<PathBuf>,
    tls: &'a mut Option<Tls>,
    login: &'a mut Logins,
    client_auth: &'a mut ClientAuth,
) -> Vec<Setting<'a>> {
    vec![
            Setting::new(
                "security.tls-dir",
                "Directory with the certificates of this node: every port uses TLS",
                "By default, no port is encrypted. walrusctl tls init makes the directory; \
                 certificates of another CA work under the same file names.",
                MaybePlace(tls_dir),
            )
            .flag("--tls-dir")
            .env("WALRUS_TLS_DIR"),
            Setting::new(
                "security.tls",
                "Whether connections must be encrypted: off, optional or required",
                "By default, TLS is required if security.tls-dir is set. With optional, each \
                 port accepts connections with and without TLS, so that a running cluster can be \
                 secured node by node and client by client.",
                maybe(tls, "off, optional or required"),
            )
            .flag("--tls"),
            Setting::new(
                "security.login",
                "How clients log in: scram, plain, oauthbearer; none in the list makes the login \
                 optional",
                "By default, clients do not log in. Use scram; plain is for clients without \
                 SCRAM, and oauthbearer is for tokens of an identity provider. plain and \
                 oauthbearer need TLS. Add none while you move the clients of a running cluster \
                 to logins.",
                ValueList {
                    at: &mut login.0,
                    allowed: "a list of scram, plain, oauthbearer and none; scram-sha-256 or scram-sha-512 for only one of them",
                },
            )
            .flag("--login")
            .env("WALRUS_LOGIN"),
            Setting::new(
                "security.client-auth",
                "Whether clients are asked for a certificate: none, requested or required",
                "With requested, a client logs in with a certificate or in another way. Use none if \
                 clients with passwords show old certificates. The admin port always requests one.",
                parsed(client_auth, "none, requested or required"),
            ),
        ]
}

/// The settings with which a node is protected in the ways of a Kafka broker.
fn as_in_kafka<'a>(
    client_tls: &'a mut Option<Tls>,
    listener_tls_dir: &'a mut Option<PathBuf>,
    peer_trust: &'a mut PeerTrust,
    users_file: &'a mut Option<PathBuf>,
    plain_without_tls: &'a mut bool,
) -> Vec<Setting<'a>> {
    vec![
        Setting::new(
            "security.client-tls",
            "Whether connections of clients must be encrypted: off, optional or required; unset: \
             security.tls",
            "Set it to off to protect only the admin port and the peer port with TLS.",
            maybe(client_tls, "off, optional or required"),
        ),
        Setting::new(
            "security.listener-tls-dir",
            "Directory with NAME/server.pem, server.key and ca.pem for each listener with TLS; the \
             first listener is called client",
            "By default, listeners use security.tls-dir. Set it for the certificates of a Kafka \
             cluster: they are checked as Java checks them, give no role, and do not replace a \
             login.",
            MaybePlace(listener_tls_dir),
        ),
        Setting::new(
            "security.peer-trust",
            "Who counts as a node if this one has TLS: named, certificate or open",
            "With named, a node has a certificate of node-ca.pem for node.walrus. With \
             certificate, the name does not matter; but if ACLs apply and this node's own \
             certificate is that of a super user, only super users count. With open, the peer \
             port has no TLS and accepts everybody.",
            parsed(peer_trust, "named, certificate or open"),
        ),
        Setting::new(
            "security.users-file",
            "File with users and passwords that this node reads at its start",
            "By default, all users are stored in the cluster. Use a file for users that must \
             exist before the first client connects.",
            MaybePlace(users_file),
        ),
        Setting::new(
            "security.plain-without-tls",
            "Whether the login plain is accepted on connections without TLS",
            "Off, because everybody on the way can read such a password. Turn it on only for \
             clients that use SASL_PLAINTEXT with PLAIN in a network that you trust.",
            Switch(plain_without_tls),
        ),
    ]
}

/// The settings about what users may do.
fn rights<'a>(
    rules: &'a mut Rules,
    super_users: &'a mut Vec<String>,
    allow_unprotected: &'a mut bool,
    login_max_ms: &'a mut u64,
    insecure: &'a mut bool,
) -> Vec<Setting<'a>> {
    vec![
        Setting::new(
            "security.rules",
            "Whether rules (ACLs) are applied: auto, applied, logged or off",
            "With auto, ACLs are applied if security.login requires a login, and logged if only \
             some clients or listeners have a login. With logged, nothing is denied, and the log \
             shows what would be denied. Use logged before you apply ACLs to a running cluster.",
            parsed(rules, "auto, applied, logged or off"),
        ),
        Setting::new(
            "security.super-users",
            "Users who may do everything, separated by semicolons",
            "By default, only administrator certificates bypass ACLs. Name a user here as \
             User:NAME, for example for a tool that knows only passwords.",
            SuperUsers(super_users),
        )
        .kafka("super.users", KafkaKind::String),
        Setting::new(
            "security.allow-unprotected",
            "Whether every user may use topics and groups that no rule names",
            "Off, so that a forgotten ACL does not expose a topic or group.",
            Switch(allow_unprotected),
        )
        .kafka("allow.everyone.if.no.acl.found", KafkaKind::Boolean),
        Setting::new(
            "security.login-max-ms",
            "Clients have to log in again after this time, in milliseconds; 0: never",
            "0, as in Kafka. Set it if deleted users or changed passwords must end sessions; \
                 clients that cannot log in again reconnect.",
            millis(login_max_ms, 0..=86_400_000),
        )
        .kafka("connections.max.reauth.ms", KafkaKind::Long),
        Setting::new(
            "security.insecure",
            "Do not warn when other machines can reach this node without TLS and login",
            "Off, so the node warns about each unprotected port. This setting changes only the \
             warnings.",
            Switch(insecure),
        )
        .flag("--insecure"),
    ]
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::{Config, Flags};

    #[test]
    fn what_is_not_set_follows_from_the_rest() {
        for (given, tls, rules) in [
            ("{}", Tls::Off, Rules::Off),
            ("{tls-dir: d}", Tls::Required, Rules::Off),
            ("{tls-dir: d, login: scram}", Tls::Required, Rules::Applied),
            ("{tls-dir: d, tls: Optional, login: 'scram,none'}", Tls::Optional, Rules::Logged),
            ("{login: scram, rules: logged}", Tls::Off, Rules::Logged),
            ("{}\nlisteners: {a: {bind: 'h:1', login: scram}}", Tls::Off, Rules::Logged),
            (
                "{login: scram}\nlisteners: {a: {bind: 'h:1', login: none}}",
                Tls::Off,
                Rules::Applied,
            ),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            walrus_host::fs::write(file.path(), format!("security: {given}\n")).unwrap();
            let flags = Flags { config: Some(file.path().into()), ..Flags::default() };
            let config = Config::load(&flags, &BTreeMap::new()).unwrap();
            assert_eq!((config.security.tls(), config.rules()), (tls, rules), "{given}");
        }
    }

    #[test]
    fn a_listener_that_cannot_be_as_secure_as_it_says_stops_the_start() {
        let oauth = "oauth: {key-set: k, issuer: i, audience: a}";
        let bearer = "security: {tls-dir: d, login: oauthbearer}";
        for (given, expected) in [
            ("listeners: {a: {bind: 'h:1', tls: required}}", Some("set security.tls-dir")),
            ("listeners: {a: {bind: 'h:1', client-auth: required}}", Some("require TLS")),
            ("listeners: {a: {bind: 'h:1', login: plain}}", Some("only over TLS")),
            (&format!("security: {{login: oauthbearer}}\n{oauth}"), Some("only over TLS")),
            (&format!("{bearer}\noauth: {{key-set: k, issuer: i}}"), Some("oauth.audience")),
            (&format!("{bearer}\n{oauth}"), None),
        ] {
            let file = tempfile::NamedTempFile::new().unwrap();
            walrus_host::fs::write(file.path(), given).unwrap();
            let flags = Flags { config: Some(file.path().into()), ..Flags::default() };
            let why = Config::load(&flags, &BTreeMap::new()).err().map(|why| why.to_string());
            assert_eq!(why.is_some(), expected.is_some(), "{given}: {why:?}");
            assert!(why.unwrap_or_default().contains(expected.unwrap_or("")), "{given}");
        }
    }

    #[test]
    fn contradictions_are_named() {
        let login = |all: &[Login]| Logins(all.to_vec());
        let dir = || Some(PathBuf::from("d"));
        let plain = SecurityConfig::default;
        for (config, expected) in [
            (SecurityConfig { tls: Some(Tls::Required), ..plain() }, "set security.tls-dir"),
            (SecurityConfig { login: login(&[Login::Plain]), ..plain() }, "require TLS"),
            (SecurityConfig { login_max_ms: 5_000, ..plain() }, "at least 60000"),
            (SecurityConfig { tls_dir: dir(), login: login(&[Login::Plain]), ..plain() }, ""),
        ] {
            let found = config.conflicts();
            let why = found.first().map_or("", |conflict| conflict.why.as_str());
            assert!(why.contains(expected) && why.is_empty() == expected.is_empty(), "{why}");
        }
    }
}
