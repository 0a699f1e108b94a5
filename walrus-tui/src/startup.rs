//! Builds the console from the command line, the environment and the configuration file.

use std::path::{Path, PathBuf};

use walrus_admin_client::context::{
    self, Asked, Chosen, Config, ConfigError, Context, Kafka, NoContext, default_path,
};

use crate::{
    app::{App, Location, Target},
    args::{Args, ColorsArg, Output, View},
    input::keymap::{Keymap, KeysError},
    place,
    screen::Screen,
    source::simulated::{Simulated, Size},
    theme::{Colors, Theme},
};

/// Why the command line or the configuration file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StartupError {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("[keys] in the configuration file: {0}")]
    Keys(#[from] KeysError),
    #[error(transparent)]
    Context(#[from] NoContext),
    #[error("{0:?} is not a partition: use TOPIC/PARTITION, like orders/0")]
    NotAPartition(String),
    #[error("--of needs --screen timeline or --screen instances")]
    NoScreenOfObject,
    #[error("--tls-dir is for a Walrus cluster; this context gets TLS from its client-config")]
    TlsDirForKafka,
}

/// An environment variable that is not empty.
fn set(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Reads the configuration file. A file that `--config` names must exist.
///
/// # Errors
/// The file is not valid; the message has the line.
pub fn config(view: &View) -> Result<Config, StartupError> {
    let named = view.config.clone();
    let must_exist = named.is_some();
    let variable = |name| set(name).map(PathBuf::from);
    let xdg = variable("XDG_CONFIG_HOME");
    let home = variable("HOME");
    let Some(path) = named.or_else(|| default_path(xdg.as_deref(), home.as_deref())) else {
        return Ok(Config::default());
    };
    Ok(context::load(Path::new(&path), must_exist)?)
}

/// The keymap, with the `[keys]` of the configuration file.
///
/// # Errors
/// An unknown action or key, or a key with two actions.
pub fn keys(config: &Config) -> Result<Keymap, StartupError> {
    let named = config.keys.iter().map(|(name, keys)| (name.as_str(), keys.as_slice()));
    Ok(Keymap::with(named)?)
}

/// Chooses the cluster.
///
/// # Errors
/// The context does not exist, or an endpoint is not valid.
pub fn chosen(args: &Args, config: &Config) -> Result<Chosen, StartupError> {
    if !args.bootstrap.is_empty() {
        let kafka = Some(Kafka {
            bootstrap: args.bootstrap.clone(),
            client_config: args.client_config.clone(),
            token_command: args.token_command.clone(),
        });
        return Ok(Chosen { name: None, context: Context { kafka, ..Context::default() } });
    }
    let endpoints = set("WALRUS_ENDPOINTS");
    let context = set("WALRUS_CONTEXT");
    let asked = Asked {
        endpoints: &args.endpoint,
        context: args.context.as_deref(),
        env_endpoints: endpoints.as_deref(),
        env_context: context.as_deref(),
    };
    let mut chosen = config.choose(asked)?;
    // The login of a Walrus cluster in the environment is not meant for a Kafka cluster.
    if chosen.context.kafka.is_some() {
        return if args.tls_dir.is_some() { Err(StartupError::TlsDirForKafka) } else { Ok(chosen) };
    }
    let tls_dir = args.tls_dir.clone().or_else(|| set("WALRUS_TLS_DIR"));
    chosen.context.login = chosen.context.login.with_own(tls_dir, set("WALRUS_TOKEN"));
    Ok(chosen)
}

/// Creates the console with its theme, keys and first screen.
///
/// # Errors
/// The keys or the partition are not valid.
pub fn app(view: &View, config: &Config) -> Result<App, StartupError> {
    let mut app = App::new(theme(view, config));
    app.keys = keys(config)?;
    match (&view.partition, &view.group) {
        (Some(given), _) => {
            let name = place::partition(given);
            let name = name.ok_or_else(|| StartupError::NotAPartition(given.clone()))?;
            app.places = vec![Location::Screen(Screen::Topics), Location::Partition(name)];
        }
        (None, Some(group)) => {
            app.places = vec![Location::Screen(Screen::Groups), Location::Group(group.clone())];
        }
        (None, None) if view.of.is_some() => {
            let place = match view.screen {
                Screen::Timeline => Location::timeline(view.of.clone()),
                Screen::Instances => Location::instances(view.of.clone()),
                _ => return Err(StartupError::NoScreenOfObject),
            };
            app.places = vec![Location::Screen(place.screen()), place];
            app.places.dedup();
        }
        (None, None) => app.places = vec![Location::Screen(view.screen)],
    }
    Ok(app)
}

/// Connects the console to the chosen cluster.
pub fn send(app: &mut App, chosen: &Chosen, config: &Config) {
    app.target = Target::to(chosen);
    app.guard = app.target.guard();
    app.contexts = config.contexts.keys().cloned().collect();
}

/// Creates the simulated cluster of `--demo`.
#[must_use]
pub fn simulated(args: &Args) -> Simulated {
    let size = Size { nodes: args.nodes as usize, partitions: args.partitions as usize };
    Simulated::new(args.seed, size)
}

/// Flags take precedence over the environment, and that over the configuration file.
fn theme(view: &View, config: &Config) -> Theme {
    let is_dumb = set("TERM").is_none_or(|term| term == "dumb");
    let is_picture = view.cast.is_some() || (view.once && view.output == Output::Svg);
    let of_terminal = || match set("COLORTERM").as_deref() {
        Some("truecolor" | "24bit") => Colors::True,
        _ => Colors::Sixteen,
    };
    let colors = match (view.colors, config.theme) {
        (ColorsArg::None, _) => Colors::None,
        (ColorsArg::Sixteen, _) => Colors::Sixteen,
        (ColorsArg::True, _) => Colors::True,
        (ColorsArg::Auto, _) if is_picture => Colors::True,
        (ColorsArg::Auto, _) if set("NO_COLOR").is_some() || is_dumb => Colors::None,
        (ColorsArg::Auto, Some(context::Theme::None)) => Colors::None,
        (ColorsArg::Auto, Some(context::Theme::Sixteen)) => Colors::Sixteen,
        (ColorsArg::Auto, Some(context::Theme::True)) => Colors::True,
        (ColorsArg::Auto, Some(context::Theme::Auto) | None) => of_terminal(),
    };
    let locale = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter().find_map(set).unwrap_or_default();
    let is_utf8 = locale.to_lowercase().replace('-', "").contains("utf8");
    let is_written = view.once || view.cast.is_some();
    Theme { colors, ascii: view.ascii || !(is_utf8 || is_written) }
}
