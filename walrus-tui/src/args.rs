//! The command line.

use std::{
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    time::Duration,
};

use clap::{Parser, Subcommand, ValueEnum};
use ipnet::IpNet;
use walrus_admin_api::{
    Endpoint,
    finding::{Object, ObjectKind},
};
use walrus_types::units;

use crate::{app::past::Speed, input::keymap::Key, public_url::PublicUrl, screen::Screen};

/// Watch and operate a Walrus cluster, or a Kafka cluster, in a terminal or in a browser
#[derive(Debug, Clone, Parser)]
#[command(
    name = "walrus-tui",
    version,
    after_help = "Examples:\n  \
        walrus-tui                                   use the current context, or 127.0.0.1:7071\n  \
        walrus-tui --endpoint n1:7071 --endpoint n2:7071\n  \
        walrus-tui --bootstrap kafka1:9092           look at a Kafka cluster\n  \
        walrus-tui --context prod-eu --record bad-night.rec\n  \
        walrus-tui replay bad-night.rec --speed 4    space pauses, [ ] step, t goes to a time\n  \
        walrus-tui --at 03:12                        show last night, without a recording\n  \
        walrus-tui --web                             serve the console to a browser, and print its URL\n  \
        walrus-tui --demo                            show a simulated cluster\n  \
        walrus-tui --once --screen leases -o json    for scripts\n\n\
        Environment:\n  \
        WALRUS_ENDPOINTS  endpoints, separated by commas, if neither --endpoint nor --context is \
        given\n  \
        WALRUS_CONTEXT    the context, if WALRUS_ENDPOINTS is not set either\n  \
        WALRUS_TLS_DIR    as --tls-dir\n  \
        WALRUS_TOKEN      a token of walrusctl token create, to log in with\n  \
        XDG_CONFIG_HOME   directory of walrus/config.toml, which has the contexts [default: \
        ~/.config]\n  \
        XDG_STATE_HOME    directory of walrus/logins, for walrusctl login [default: \
        ~/.local/state]\n  \
        VISUAL, EDITOR    the editor of the key e [default: vi]\n  \
        NO_COLOR          no colours"
)]
pub struct Args {
    /// Admin port of any node; may be repeated, the next one is used when a node is down
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    pub endpoint: Vec<Endpoint>,
    /// Look at a Kafka cluster through this broker, with Kafka's protocol; may be repeated
    #[arg(long, visible_alias = "bootstrap-server", value_name = "HOST:PORT", value_delimiter = ',',
          conflicts_with_all = ["endpoint", "context", "demo", "tls_dir", "at"])]
    pub bootstrap: Vec<Endpoint>,
    /// With --bootstrap: the properties file of a Kafka client, for TLS and login
    #[arg(long, value_name = "FILE", requires = "bootstrap")]
    pub client_config: Option<PathBuf>,
    /// With --client-config: a shell command that prints a token for OAUTHBEARER
    #[arg(long, value_name = "LINE", requires = "client_config")]
    pub token_command: Option<String>,
    /// Use the cluster of this context
    #[arg(long, value_name = "NAME", conflicts_with_all = ["endpoint", "demo"])]
    pub context: Option<String>,
    /// Connect with TLS as the administrator, using this directory from walrusctl tls init
    #[arg(long, value_name = "DIR", conflicts_with = "demo")]
    pub tls_dir: Option<String>,
    /// Show a simulated cluster, without any connection
    #[arg(long, conflicts_with = "endpoint")]
    pub demo: bool,
    /// Seed of the simulated cluster
    #[arg(long, default_value_t = 7, requires = "demo")]
    pub seed: u64,
    /// Partitions of the simulated cluster
    #[arg(long, default_value_t = 48, requires = "demo", value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub partitions: u32,
    /// Nodes of the simulated cluster
    #[arg(long, default_value_t = 3, requires = "demo", value_parser = clap::value_parser!(u32).range(1..=100))]
    pub nodes: u32,
    /// Record the cluster to a new file; walrus-tui replay plays it
    #[arg(long, value_name = "FILE")]
    pub record: Option<PathBuf>,
    /// Show the cluster at a time in the last 24 hours: 03:12 (UTC), 03:12+01:00, or 2h for two
    /// hours ago
    #[arg(long, value_name = "TIME", allow_hyphen_values = true, conflicts_with_all = ["demo", "record", "cast"], value_parser = units::past_flag)]
    pub at: Option<walrus_types::TimestampMs>,
    /// Length of a cast of the simulated cluster
    #[arg(long = "for", value_name = "SECONDS", default_value = "20s", requires = "cast", value_parser = seconds)]
    pub lasts: Duration,
    /// With --demo --once: keys to press before the screen is written, separated by spaces, like
    /// ": d r a i n space n 2 enter"
    #[arg(long, value_name = "KEYS", requires = "demo", requires = "once", value_parser = keys)]
    pub press: Option<std::sync::Arc<[Key]>>,
    /// What to show, and how.
    #[command(flatten)]
    pub view: View,
    /// The web console.
    #[command(flatten)]
    pub web: Web,
    /// For tests: panic after the first frame
    #[arg(long, hide = true)]
    pub test_panic: bool,
    /// Anything else than the console.
    #[command(subcommand)]
    pub command: Option<Command>,
}

/// Flags of the console and of replays.
#[derive(Debug, Clone, clap::Args)]
pub struct View {
    /// File with contexts, keys and colours [default: walrus/config.toml in $XDG_CONFIG_HOME or
    /// ~/.config]
    #[arg(long, global = true, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// Write one screen to standard output and exit
    #[arg(long, global = true)]
    pub once: bool,
    /// First screen
    #[arg(long, global = true, value_enum, ignore_case = true, default_value_t = Screen::Overview)]
    pub screen: Screen,
    /// Start with the segments of this partition
    #[arg(long, global = true, value_name = "TOPIC/PARTITION", conflicts_with = "screen")]
    pub partition: Option<String>,
    /// Start with this consumer group
    #[arg(long, global = true, value_name = "GROUP", conflicts_with_all = ["screen", "partition"])]
    pub group: Option<String>,
    /// With --screen timeline or instances: the object, like group:billing or node:n1
    #[arg(long, global = true, value_name = "KIND:NAME", conflicts_with_all = ["partition", "group"], value_parser = object)]
    pub of: Option<Object>,
    /// Output format of --once
    #[arg(short, long, global = true, value_enum, ignore_case = true, default_value_t = Output::Text)]
    pub output: Output,
    /// Size of the screen for --once and --cast
    #[arg(long, global = true, value_name = "COLUMNSxROWS", default_value = "120x40", value_parser = size)]
    pub size: (u16, u16),
    /// Write an asciicast of --demo or of a recording to this file
    #[arg(long, global = true, value_name = "FILE", conflicts_with = "once")]
    pub cast: Option<PathBuf>,
    /// Use only ASCII characters
    #[arg(long, global = true)]
    pub ascii: bool,
    /// Colours of the terminal; auto uses NO_COLOR, the configuration file, TERM and COLORTERM
    #[arg(long, visible_alias = "color", global = true, value_enum, ignore_case = true, default_value_t = ColorsArg::Auto)]
    pub colors: ColorsArg,
}

/// Flags of the web console.
#[derive(Debug, Clone, clap::Args)]
#[command(next_help_heading = "In a browser")]
pub struct Web {
    /// Serve the console as a web application, and print its URL; the port 0 takes a free one
    /// [default: 127.0.0.1:7070]
    #[arg(long = "web", id = "web", global = true, value_name = "ADDRESS", num_args = 0..=1, default_missing_value = "127.0.0.1:7070", value_parser = listen_address, conflicts_with_all = ["once", "cast"])]
    pub address: Option<SocketAddr>,
    /// Certificate for HTTPS, as PEM. With it each visitor logs in as a user of the cluster
    #[arg(long, global = true, value_name = "FILE", requires_all = ["web", "web_key"])]
    pub web_certificate: Option<PathBuf>,
    /// Private key of that certificate
    #[arg(long, global = true, value_name = "FILE", requires = "web_certificate")]
    pub web_key: Option<PathBuf>,
    /// Additional host name of the console; may be repeated. IP addresses, localhost and the names
    /// in the certificate always work
    #[arg(long, global = true, value_name = "NAME", requires = "web", value_parser = host_name)]
    pub web_host: Vec<String>,
    /// The address under which a reverse proxy serves the console, like
    /// `https://tools.example.org/walrus`. With it each visitor logs in, and the proxy may end TLS
    #[arg(long, global = true, value_name = "URL", requires = "web")]
    pub web_url: Option<PublicUrl>,
    /// Address or network of a proxy whose X-Forwarded-For names the visitor, like 10.0.0.0/8; may
    /// be repeated
    #[arg(long, global = true, value_name = "NETWORK", value_delimiter = ',', requires = "web", value_parser = network)]
    pub web_trusted_proxy: Vec<IpNet>,
    /// The console's own client at the identity provider [default: the nodes' oauth.client-id]
    #[arg(long, global = true, value_name = "ID", requires = "web")]
    pub web_client_id: Option<String>,
    /// File with the secret of that client, if it has one [env: WALRUS_WEB_CLIENT_SECRET has the
    /// secret itself]
    #[arg(long, global = true, value_name = "FILE", requires = "web_client_id")]
    pub web_client_secret_file: Option<PathBuf>,
    /// Accept the token in the URL instead of a login, on any address. Anyone with the token gets
    /// the permissions of this program. Meant for a container whose port is
    /// published on loopback
    #[arg(long, global = true, requires = "web")]
    pub web_allow_token: bool,
}

/// The subcommands.
#[derive(Debug, Clone, Subcommand)]
pub enum Command {
    /// Play a recording of --record, or a file of walrusctl bundle
    Replay(Replay),
    /// Write the table of keys, with the keys of the configuration file
    Keys,
    /// Write the man page to standard output, or to a directory
    Man {
        /// Directory for the man pages
        #[arg(long)]
        dir: Option<PathBuf>,
    },
}

/// `walrus-tui replay`.
#[derive(Debug, Clone, clap::Args)]
pub struct Replay {
    /// Recording
    pub file: PathBuf,
    /// Speed, from 0.25 to 256 times the original
    #[arg(long, value_name = "N", default_value = "1")]
    pub speed: Speed,
    /// With --once or --web: time to show, like 12:03:07, or +90s after the start [default: the end]
    #[arg(long, value_name = "TIME")]
    pub at: Option<String>,
}

/// Output format of `--once`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// Text without colours
    Text,
    /// The data of the screen
    Json,
    /// An image with colours
    Svg,
}

/// Colours of the terminal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ColorsArg {
    /// As the environment says
    Auto,
    /// No colours
    None,
    /// The 16 standard colours
    Sixteen,
    /// 24-bit colours
    True,
}

/// Parses key names, separated by spaces.
fn keys(given: &str) -> Result<std::sync::Arc<[Key]>, String> {
    let named = |name| Key::of(name).ok_or_else(|| format!("{name:?} is not the name of a key"));
    given.split_whitespace().map(named).collect()
}

/// Parses `127.0.0.1:7070`, `localhost:7070`, or a port of loopback.
fn listen_address(given: &str) -> Result<SocketAddr, String> {
    let lower = given.to_lowercase();
    match lower.strip_prefix("localhost:").unwrap_or(given).parse() {
        Ok(port) => Ok(SocketAddr::from(([127, 0, 0, 1], port))),
        Err(_) => given.parse().map_err(|_other| {
            "use an IP address with a port, like 127.0.0.1:7070; a command such as replay comes before --web".to_owned()
        }),
    }
}

fn network(given: &str) -> Result<IpNet, &'static str> {
    let address = given.parse::<IpAddr>().map(IpNet::from);
    address
        .or_else(|_| given.parse())
        .map_err(|_neither| "use an IP address, or a network like 10.0.0.0/8")
}

fn object(given: &str) -> Result<Object, &'static str> {
    let (kind, name) = given.split_once(':').ok_or("use KIND:NAME, like group:billing")?;
    Ok(kind.parse::<ObjectKind>()?.named(name))
}

fn host_name(given: &str) -> Result<String, String> {
    let is_name = !given.is_empty()
        && given.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_'));
    is_name
        .then(|| given.to_owned())
        .ok_or_else(|| "use a name without scheme and port, like console.example.org".to_owned())
}

fn size(given: &str) -> Result<(u16, u16), String> {
    let parsed = given
        .split_once('x')
        .and_then(|(columns, rows)| Some((columns.parse().ok()?, rows.parse().ok()?)));
    match parsed {
        Some((columns @ 1..=1000, rows @ 1..=1000)) => Ok((columns, rows)),
        _ => Err("use columns and rows from 1 to 1000, like 120x40".to_owned()),
    }
}

/// Parses `20s`, `2m`, or a number of seconds.
fn seconds(given: &str) -> Result<Duration, String> {
    match units::millis_or_seconds(given) {
        Some(ms @ 1_000..=3_600_000) => Ok(Duration::from_millis(ms)),
        _ => Err("use a duration from 1s to 60m".to_owned()),
    }
}
