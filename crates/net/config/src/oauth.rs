//! Section `oauth`: which tokens of an identity provider log a client in.

use std::{fmt, path::PathBuf, str::FromStr};

use walrus_types::Endpoint;

use super::setting::{MaybePlace, Section, Setting, ValueList, maybe, millis, parsed};

/// Where the public keys of the identity provider are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum KeySetSource {
    File(PathBuf),
    Https {
        /// As it was written: with or without a port.
        host: String,
        endpoint: Endpoint,
        /// With the query.
        path: String,
    },
}

impl fmt::Display for KeySetSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(path) => path.display().fmt(f),
            Self::Https { host, path, .. } => write!(f, "https://{host}{path}"),
        }
    }
}

impl FromStr for KeySetSource {
    type Err = ();

    fn from_str(given: &str) -> Result<Self, ()> {
        let (scheme, rest) = given.split_once("://").unwrap_or(("file", given));
        if scheme.eq_ignore_ascii_case("file") {
            return Ok(Self::File(rest.into()));
        }
        // Without TLS, whoever is on the way could add a key and log in as anybody.
        if !scheme.eq_ignore_ascii_case("https") || !rest.bytes().all(|b| b.is_ascii_graphic()) {
            return Err(());
        }
        let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
        let endpoint = host.parse().or_else(|_no_port| format!("{host}:443").parse());
        Ok(Self::Https {
            host: host.into(),
            endpoint: endpoint.map_err(drop)?,
            path: format!("/{path}"),
        })
    }
}

/// `oauth`: the identity provider for `--login oauthbearer`.
#[derive(Debug, Clone)]
pub struct OauthConfig {
    pub key_set: Option<KeySetSource>,
    /// The authorities of the key set's server; `None`: those of the operating system.
    pub ca: Option<PathBuf>,
    pub issuer: Option<String>,
    pub audience: Vec<String>,
    pub user_claim: String,
    pub groups_claim: Option<String>,
    /// The client with which people log in at the provider.
    pub client_id: Option<String>,
    pub scopes: Vec<String>,
    pub clock_skew_ms: u64,
    pub refresh_ms: u64,
}

impl Default for OauthConfig {
    fn default() -> Self {
        Self {
            key_set: None,
            ca: None,
            issuer: None,
            audience: Vec::new(),
            user_claim: "sub".into(),
            groups_claim: None,
            client_id: None,
            scopes: vec!["openid".into()],
            clock_skew_ms: 30_000,
            refresh_ms: 3_600_000,
        }
    }
}

impl OauthConfig {
    /// The unset settings without which no token can be checked.
    pub(super) fn missing(&self) -> impl Iterator<Item = &'static str> {
        let needed = [
            ("oauth.key-set", self.key_set.is_none()),
            ("oauth.issuer", self.issuer.is_none()),
            ("oauth.audience", self.audience.is_empty()),
        ];
        needed.into_iter().filter_map(|(key, is_unset)| is_unset.then_some(key))
    }
}

impl Section for OauthConfig {
    fn settings(&mut self) -> Vec<Setting<'_>> {
        vec![
            Setting::new(
                "oauth.key-set",
                "File or https URL with the public keys of the identity provider (JWKS)",
                "The login oauthbearer needs it. An OpenID provider names the URL in jwks_uri.",
                maybe(&mut self.key_set, "a path, or a URL that begins with https://"),
            ),
            Setting::new(
                "oauth.ca",
                "File with the CA certificates that the identity provider is checked against",
                "By default, the CAs of the operating system are used. Set it for a private CA. \
                 walrusctl login and the web console get these certificates from the node.",
                MaybePlace(&mut self.ca),
            ),
            Setting::new(
                "oauth.issuer",
                "The issuer (iss) that a token must have",
                "The login oauthbearer needs it. It is compared exactly: a slash at its end counts.",
                maybe(&mut self.issuer, "a text"),
            ),
            Setting::new(
                "oauth.audience",
                "The audiences (aud) of which a token must have one",
                "The login oauthbearer needs it, so that tokens for other services log nobody in.",
                ValueList { at: &mut self.audience, allowed: "a list of texts" },
            ),
            Setting::new(
                "oauth.user-claim",
                "The claim of a token that has the name of the user",
                "Every provider sets sub. Choose only a claim that users cannot change themselves.",
                parsed(&mut self.user_claim, "the name of a claim"),
            ),
            Setting::new(
                "oauth.groups-claim",
                "The claim of a token that has the user groups, like groups or realm_access.roles",
                "Without it, ACLs and roles for `Group:NAME` apply to nobody.",
                maybe(&mut self.groups_claim, "the name of a claim"),
            ),
            Setting::new(
                "oauth.client-id",
                "The public client with which walrusctl login and the web console log people in",
                "Without it, neither offers a login at the identity provider.",
                maybe(&mut self.client_id, "a text"),
            ),
            Setting::new(
                "oauth.scopes",
                "The scopes that these logins request",
                "Some providers need offline_access before they renew a token.",
                ValueList { at: &mut self.scopes, allowed: "a list of texts" },
            ),
            Setting::new(
                "oauth.clock-skew-ms",
                "How much the clocks of node and identity provider may differ, in milliseconds",
                "The default is Kafka's. A token is accepted for this time after its expiry.",
                millis(&mut self.clock_skew_ms, 0..=600_000),
            ),
            Setting::new(
                "oauth.refresh-ms",
                "Interval at which oauth.key-set is read again, in milliseconds",
                "A key that the provider has withdrawn is accepted for up to this time. A token with \
                 a new key makes the node read the set sooner, and so does SIGHUP.",
                millis(&mut self.refresh_ms, 10_000..=86_400_000),
            ),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_set_comes_from_a_file_or_over_tls() {
        for (given, expected) in [
            ("keys.json", Ok("keys.json")),
            ("file:///etc/keys.json", Ok("/etc/keys.json")),
            ("HTTPS://id.example.org/keys?a=1", Ok("id.example.org:443 /keys?a=1")),
            ("https://[::1]:8443", Ok("[::1]:8443 /")),
            ("http://id.example.org/keys", Err(&())),
            ("https://user@id.example.org/keys", Err(&())),
            ("https://id.example.org/a b", Err(&())),
        ] {
            let found = given.parse().map(|source| match source {
                KeySetSource::File(path) => path.display().to_string(),
                KeySetSource::Https { endpoint, path, .. } => format!("{endpoint} {path}"),
            });
            assert_eq!(found.as_deref(), expected, "{given}");
        }
    }
}
