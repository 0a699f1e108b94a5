//! Contexts: named clusters in a file that `walrusctl` and `walrus-tui` share. Flags and
//! environment variables come in as parameters.
//!
//! ```toml
//! current = "staging"
//! theme = "true"              # auto, none, sixteen, true
//!
//! [contexts.staging]
//! endpoints = ["n1:7071", "n2:7071"]
//!
//! [contexts.prod-eu]
//! endpoints = ["10.0.0.1:7071", "10.0.0.2:7071"]
//! production = true           # walrus-tui starts read-only
//! colour = "red"              # or "#c02020"
//! restart-command = "ssh {host} sudo systemctl restart walrusd"
//! ca = "/etc/walrus/ca.pem"   # the nodes use TLS; or tls-dir, for its administrator
//! user = "ops"                # or certificate and key, token-file, exec
//! password-file = "/home/ops/.walrus-password"
//!
//! [contexts.old]              # a cluster that is asked with Kafka's protocol
//! bootstrap = ["kafka1:9093"]
//! client-config = "/home/ops/client.properties"
//! token-command = "print-token --region eu"
//!
//! [keys]
//! sort = ["o", "f2"]
//! ```

mod colour;
mod file;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use thiserror::Error;

pub use self::{
    colour::{Colour, NotAColour},
    file::{parse, with_current},
};
pub use walrus_admin_api::settings::read;
use walrus_admin_api::{Endpoint, NotAnEndpoint, settings};

use crate::credentials::LoginSettings;

/// The default admin port of a node.
pub const DEFAULT_ENDPOINT: &str = "127.0.0.1:7071";

/// The contents of the file.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Config {
    pub contexts: BTreeMap<String, Context>,
    /// The context that is used if none is named.
    pub current: Option<String>,
    /// Key bindings of `walrus-tui`, by action.
    pub keys: BTreeMap<String, Vec<String>>,
    pub theme: Option<Theme>,
}

/// A named cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Context {
    /// Admin ports of its nodes; at least one, unless `kafka` is set.
    pub endpoints: Vec<Endpoint>,
    /// Set if the cluster is asked with Kafka's protocol.
    pub kafka: Option<Kafka>,
    /// `walrus-tui` starts read-only in production contexts.
    pub production: bool,
    /// The colour of the header in `walrus-tui`.
    pub colour: Option<Colour>,
    /// The shell command with which a rolling restart restarts one node.
    pub restart_command: Option<String>,
    /// How to log in.
    pub login: LoginSettings,
}

/// How to reach a cluster through its client ports alone.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Kafka {
    /// At least one.
    pub bootstrap: Vec<Endpoint>,
    /// The properties of a client, for TLS and login.
    pub client_config: Option<PathBuf>,
    /// A shell command that prints a token for OAUTHBEARER.
    pub token_command: Option<String>,
}

impl Context {
    /// Its admin ports, or its bootstrap addresses.
    pub fn addresses(&self) -> &[Endpoint] {
        self.kafka.as_ref().map_or(&self.endpoints, |kafka| &kafka.bootstrap)
    }
}

/// The colours that a terminal supports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Theme {
    /// Detected from the terminal.
    Auto,
    /// No colours.
    None,
    /// The sixteen basic colours.
    Sixteen,
    /// 24-bit colours.
    True,
}

/// An error in the file.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error("{}: {why}", path.display())]
    Unread { path: PathBuf, why: String },
    /// An unknown key or an invalid value.
    #[error("{}:{line}: {key}: {why}", path.display())]
    Wrong {
        path: PathBuf,
        /// Counted from 1.
        line: usize,
        /// The full name of the key; `not TOML` for a syntax error.
        key: String,
        why: String,
    },
}

/// What names a cluster. The first field that is set wins.
#[derive(Debug, Clone, Copy, Default)]
pub struct Asked<'a> {
    /// `--endpoint`.
    pub endpoints: &'a [Endpoint],
    /// `--context`.
    pub context: Option<&'a str>,
    /// `WALRUS_ENDPOINTS`, separated by commas.
    pub env_endpoints: Option<&'a str>,
    /// `WALRUS_CONTEXT`.
    pub env_context: Option<&'a str>,
}

/// The selected cluster.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Chosen {
    /// Missing if the cluster was selected by endpoints, or by default.
    pub name: Option<String>,
    pub context: Context,
}

/// Why no cluster is selected.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum NoContext {
    /// No context has that name.
    #[error("there is no context {name:?}{}", there_are(known))]
    Unknown {
        name: String,
        /// The names in the file.
        known: Vec<String>,
    },
    /// `WALRUS_ENDPOINTS` has an invalid endpoint.
    #[error(transparent)]
    Endpoint(#[from] NotAnEndpoint),
    /// `WALRUS_ENDPOINTS` has no endpoint.
    #[error("WALRUS_ENDPOINTS contains no endpoint: {given:?}")]
    Nothing { given: String },
}

fn there_are(known: &[String]) -> String {
    match known {
        [] => "; the file has no contexts".to_owned(),
        known => format!("; known contexts: {}", known.join(", ")),
    }
}

impl Config {
    /// Selects the cluster: flags before environment variables before the file. The default is
    /// [`DEFAULT_ENDPOINT`].
    ///
    /// # Errors
    /// The named context does not exist, or an endpoint is invalid.
    pub fn choose(&self, asked: Asked<'_>) -> Result<Chosen, NoContext> {
        let set = |text: Option<&'_ str>| {
            text.map(settings::value).filter(|text| !text.is_empty()).map(str::to_owned)
        };
        let of = |endpoints: Vec<Endpoint>| Chosen {
            name: None,
            context: Context { endpoints, ..Context::default() },
        };
        if !asked.endpoints.is_empty() {
            return Ok(of(asked.endpoints.to_vec()));
        }
        if let Some(name) = asked.context {
            return self.named(name);
        }
        if let Some(given) = set(asked.env_endpoints) {
            let each = given.split(',').map(str::trim).filter(|endpoint| !endpoint.is_empty());
            let endpoints: Vec<Endpoint> = each.map(str::parse).collect::<Result<_, _>>()?;
            if endpoints.is_empty() {
                return Err(NoContext::Nothing { given });
            }
            return Ok(of(endpoints));
        }
        match set(asked.env_context).or_else(|| self.current.clone()) {
            Some(name) => self.named(&name),
            None => Ok(of(vec![DEFAULT_ENDPOINT.parse()?])),
        }
    }

    /// Finds a context by name.
    ///
    /// # Errors
    /// The context does not exist.
    pub fn named(&self, name: &str) -> Result<Chosen, NoContext> {
        let context = self.contexts.get(name).cloned().ok_or_else(|| NoContext::Unknown {
            name: name.to_owned(),
            known: self.contexts.keys().cloned().collect(),
        })?;
        Ok(Chosen { name: Some(name.to_owned()), context })
    }
}

/// The default path of the file: `$XDG_CONFIG_HOME/walrus/config.toml` or
/// `~/.config/walrus/config.toml`. `None` if neither variable is set.
#[must_use]
pub fn default_path(xdg_config_home: Option<&Path>, home: Option<&Path>) -> Option<PathBuf> {
    // The XDG specification ignores relative paths.
    let xdg = xdg_config_home.filter(|path| path.is_absolute()).map(Path::to_owned);
    let folder = xdg.or_else(|| home.map(|home| home.join(".config")))?;
    Some(folder.join("walrus").join("config.toml"))
}

/// Reads the file. A missing file counts as empty, unless it `must_exist`.
///
/// # Errors
/// The file cannot be read or has an error.
pub fn load(path: &Path, must_exist: bool) -> Result<Config, ConfigError> {
    match read(path) {
        Ok(text) => parse(path, &text),
        Err(why) if why.kind() == std::io::ErrorKind::NotFound && !must_exist => {
            Ok(Config::default())
        }
        Err(why) => Err(ConfigError::Unread { path: path.to_owned(), why: why.to_string() }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn config() -> Config {
        let text = "current = \"c\"\n[contexts.a]\nendpoints = [\"a:1\"]\n\
                    [contexts.b]\nendpoints = [\"b:1\"]\nproduction = true\n\
                    [contexts.c]\nendpoints = [\"c:1\"]\n";
        parse(Path::new("f"), text).unwrap()
    }

    #[test]
    fn flags_stand_above_the_environment_and_that_above_the_file() {
        let flag: [Endpoint; 1] = ["flag:1".parse().unwrap()];
        let nothing = Asked::default();
        let cases = [
            (Asked { endpoints: &flag, context: Some("a"), ..nothing }, "flag:1"),
            (Asked { context: Some("a"), env_endpoints: Some("env:1"), ..nothing }, "a:1"),
            (
                Asked { env_endpoints: Some("e:1, f:2,"), env_context: Some("b"), ..nothing },
                "e:1 f:2",
            ),
            (Asked { env_endpoints: Some(" "), env_context: Some("b"), ..nothing }, "b:1"),
            (Asked { env_context: Some(""), ..nothing }, "c:1"),
            (nothing, "c:1"),
        ];
        for (asked, expected) in cases {
            let chosen = config().choose(asked).unwrap();
            let shown: Vec<String> =
                chosen.context.endpoints.iter().map(ToString::to_string).collect();
            assert_eq!(shown.join(" "), expected, "{asked:?}");
        }
        let without = Config::default().choose(nothing).unwrap();
        assert_eq!(without.context.endpoints[0].to_string(), DEFAULT_ENDPOINT);
        assert!(config().named("b").unwrap().context.production);
        for wrong in [",", "b", "b:2 c:3"] {
            let asked = Asked { env_endpoints: Some(wrong), ..nothing };
            config().choose(asked).unwrap_err();
        }
        let why = config().named("d").unwrap_err().to_string();
        assert_eq!(why, "there is no context \"d\"; known contexts: a, b, c");
    }

    #[test]
    fn the_file_is_where_the_system_keeps_such_files() {
        let path = |xdg: Option<&str>, home: Option<&str>| {
            default_path(xdg.map(Path::new), home.map(Path::new))
                .map(|path| path.display().to_string())
        };
        let expected = |at: &str| Some(at.to_owned());
        assert_eq!(path(Some("/x"), Some("/h")), expected("/x/walrus/config.toml"));
        assert_eq!(path(Some("x"), Some("/h")), expected("/h/.config/walrus/config.toml"));
        assert_eq!(path(None, Some("/h")), expected("/h/.config/walrus/config.toml"));
        assert_eq!(path(None, None), None);
    }
}
