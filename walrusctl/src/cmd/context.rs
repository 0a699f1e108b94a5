//! `walrusctl context`: named clusters, from a file. Sends no requests.

use std::{
    io::Write as _,
    path::{Path, PathBuf},
};

use serde::Serialize;
use serde_json::json;
use walrus_admin_api::Kind;
use walrus_admin_client::{
    Client,
    context::{self, Asked, Config, ConfigError, Kafka, NoContext, default_path},
};
use walrus_schema_client::Registry;

use super::{context_file, observed};
use crate::{
    cli::{Args, Context, KafkaFlags, NewContext, Reach},
    failure::{Exit, Failure},
    out::{Console, Flush, Table},
    target::{Flags, Target, no_brokers},
};

/// Result of `context list`.
#[derive(Debug, Serialize)]
struct ContextList {
    /// Path of the file; missing if neither `XDG_CONFIG_HOME` nor `HOME` is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    file: Option<String>,
    items: Vec<Shown>,
}

impl Kind for ContextList {
    const KIND: &'static str = "ContextList";
}

/// A context, as it is shown.
#[derive(Debug, Serialize)]
struct Shown {
    /// Missing if the endpoints come from a flag, a variable or the default.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    /// Whether commands use this context now.
    is_meant: bool,
    /// Empty for a Kafka cluster.
    endpoints: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    bootstrap: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    client_config: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    token_command: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    registry: Option<String>,
    production: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    colour: Option<String>,
}

impl Kind for Shown {
    const KIND: &'static str = "Context";
}

impl Shown {
    fn of(name: Option<&str>, is_meant: bool, context: &context::Context) -> Self {
        let kafka = context.kafka.clone().unwrap_or_default();
        Self {
            name: name.map(str::to_owned),
            is_meant,
            endpoints: context.endpoints.iter().map(ToString::to_string).collect(),
            bootstrap: kafka.bootstrap.iter().map(ToString::to_string).collect(),
            client_config: kafka.client_config.map(|path| path.display().to_string()),
            token_command: kafka.token_command,
            registry: context.login.registry.clone(),
            production: context.production,
            colour: context.colour.map(|colour| colour.to_string()),
        }
    }

    fn row(&self) -> Vec<String> {
        let addresses = if self.bootstrap.is_empty() {
            self.endpoints.join(" ")
        } else {
            format!("{} (Kafka)", self.bootstrap.join(" "))
        };
        vec![
            if self.is_meant { "*" } else { " " }.to_owned(),
            self.name.clone().unwrap_or_else(|| "-".to_owned()),
            addresses,
            if self.production { "yes" } else { "no" }.to_owned(),
            self.colour.clone().unwrap_or_else(|| "-".to_owned()),
        ]
    }
}

/// Runs a verb of `walrusctl context`.
///
/// # Errors
/// The file is not valid or cannot be written, or it has no such context.
pub(crate) fn run(
    verb: &Context,
    args: &Args,
    asked: Asked<'_>,
    console: &Console,
) -> Result<(), Failure> {
    let file = args.config.as_deref();
    let (path, config) = load(file, file.is_some() && !matches!(verb, Context::Add(_)))?;
    match verb {
        Context::Add(new) if config.contexts.contains_key(&new.name) => Err(Failure::new(
            Exit::Refused,
            "nothing was changed",
            format!("context {} exists already", new.name),
        )
        .next("choose another name, or edit the file")),
        Context::Add(new) => {
            let path = path.ok_or_else(no_place)?;
            add(
                &path,
                &section(new, args, console)?,
                config.contexts.is_empty().then_some(&new.name),
            )?;
            console.note(format_args!("added context {} to {}", new.name, path.display()));
            Ok(())
        }
        Context::List => {
            let meant = config.choose(asked).ok().and_then(|chosen| chosen.name);
            let items = config.contexts.iter().map(|(name, context)| {
                Shown::of(Some(name), meant.as_deref() == Some(name), context)
            });
            let list = ContextList {
                file: path.as_ref().map(|path| path.display().to_string()),
                items: items.collect(),
            };
            console.list(&list, |list| rows(&list.items))?;
            if list.items.is_empty() {
                let path = list.file.as_deref().unwrap_or("walrus/config.toml");
                console.note(format_args!("{path} has no contexts"));
            }
            Ok(())
        }
        Context::Show { name } => show(&config, name.as_deref(), args, asked, console),
        Context::Delete { name } => {
            config.named(name).map_err(not_chosen)?;
            delete(&path.ok_or_else(no_place)?, &config, name, console)
        }
        Context::Use { name } => {
            config.named(name).map_err(not_chosen)?;
            let path = path.ok_or_else(no_place)?;
            let failed = |why| Failure::new(Exit::Failed, "cannot change the current context", why);
            let text = context::read(&path).map_err(failed)?;
            let text = context::with_current(&path, &text, name).map_err(wrong)?;
            replace(&path, &text).map_err(failed)?;
            console.note(format_args!("the current context is now {name}"));
            Ok(())
        }
    }
}

/// Shows the context with this name, or the one that commands use.
fn show(
    config: &Config,
    name: Option<&str>,
    args: &Args,
    asked: Asked<'_>,
    console: &Console,
) -> Result<(), Failure> {
    let meant = config.choose(asked);
    let shown = match name {
        Some(name) => {
            let is_meant = meant.is_ok_and(|meant| meant.name.as_deref() == Some(name));
            Shown::of(Some(name), is_meant, &config.named(name).map_err(not_chosen)?.context)
        }
        None => {
            let meant = meant.map_err(not_chosen)?;
            let flags = Flags {
                endpoints: asked.endpoints,
                context: asked.context,
                tls_dir: args.tls_dir.as_deref(),
                kafka: &args.kafka,
            };
            match flags.target(meant.clone(), Reach::EitherPort)? {
                Target::Kafka(kafka, login) if meant.context.kafka.as_ref() != Some(&kafka) => {
                    let kafka = Some(kafka);
                    Shown::of(None, true, &context::Context { kafka, login, ..Default::default() })
                }
                _ => Shown::of(meant.name.as_deref(), true, &meant.context),
            }
        }
    };
    console.show(&shown, |shown| {
        let mut text = rows(std::slice::from_ref(shown)).to_string();
        for (key, value) in [
            ("client-config", &shown.client_config),
            ("token-command", &shown.token_command),
            ("registry", &shown.registry),
        ] {
            if let Some(value) = value {
                text += &format!("{key}: {value}\n");
            }
        }
        text
    })
}

fn delete(path: &Path, config: &Config, name: &str, console: &Console) -> Result<(), Failure> {
    let failed = |why| Failure::new(Exit::Failed, format!("cannot change {}", path.display()), why);
    let text = context::read(path).map_err(failed)?;
    let Some(text) = context_file::without(path, &text, name) else {
        let why = format!("context {name} is not a section [contexts.NAME] of its own");
        let failure = Failure::new(Exit::Failed, "nothing was changed", why);
        return Err(failure.next(format!("edit {}", path.display())));
    };
    replace(path, &text).map_err(failed)?;
    console.note(format_args!("deleted context {name} from {}", path.display()));
    if config.current.as_deref() == Some(name) {
        console.note("no context is the current one now; next: walrusctl context use NAME");
    }
    Ok(())
}

/// A new context as TOML, whose strings and lists are those of JSON.
fn section(new: &NewContext, args: &Args, console: &Console) -> Result<String, Failure> {
    let mut text = format!("\n[contexts.{}]\n", json!(new.name));
    let KafkaFlags { addresses, client_config, token_command } = &args.kafka;
    if !addresses.is_empty() {
        text += &kafka_lines(new, args, console)?;
    } else if client_config.is_some() || token_command.is_some() {
        return Err(no_brokers());
    } else if args.endpoints.is_empty() {
        let why = "add --endpoint HOST:ADMINPORT, or for Kafka --bootstrap HOST:PORT";
        return Err(Failure::new(Exit::Usage, "a context needs an endpoint", why));
    } else {
        let endpoints: Vec<String> = args.endpoints.iter().map(ToString::to_string).collect();
        text += &format!("endpoints = {}\n", json!(endpoints));
    }
    if let Some(url) = &new.registry {
        Registry::at(url, new.registry_config.as_deref())
            .map_err(|why| Failure::new(Exit::Usage, "the registry cannot be used", why))?;
        text += &format!("registry = {}\n", json!(url));
    }
    if new.production {
        text += "production = true\n";
    }
    if let Some(user) = &new.user {
        text += &format!("user = {}\n", json!(user));
    }
    for (key, path) in [
        ("tls-dir", args.tls_dir.as_deref()),
        ("client-config", client_config.as_deref()),
        ("registry-config", new.registry_config.as_deref()),
        ("ca", new.ca.as_deref()),
        ("password-file", new.password_file.as_deref()),
        ("token-file", new.token_file.as_deref()),
    ] {
        let Some(path) = path else { continue };
        // Commands run in other folders too.
        let found = path
            .metadata()
            .and_then(|_| std::path::absolute(path))
            .map_err(|why| Failure::new(Exit::Usage, path.display(), why))?;
        text += &format!("{key} = {}\n", json!(found.to_string_lossy()));
    }
    Ok(text)
}

/// The lines of a Kafka cluster. Its properties are read now, so that a mistake shows at once.
fn kafka_lines(new: &NewContext, args: &Args, console: &Console) -> Result<String, Failure> {
    let files = [&args.tls_dir, &new.ca, &new.password_file, &new.token_file];
    if !args.endpoints.is_empty() || files.iter().any(|file| file.is_some()) {
        let why = "a context with --bootstrap has no admin port, and no login for one";
        return Err(Failure::new(Exit::Usage, "nothing was changed", why)
            .next("give only --bootstrap, and TLS and login with --client-config FILE"));
    }
    let KafkaFlags { addresses, client_config, token_command } = args.kafka.clone();
    let kafka = Kafka { bootstrap: addresses, client_config, token_command };
    let client = Client::observing(&kafka, args.answer_timeout)
        .map_err(|why| Failure::new(Exit::Usage, "the login cannot be used", why))?;
    observed::warn_of_properties(&client, console);
    let bootstrap: Vec<String> = kafka.bootstrap.iter().map(ToString::to_string).collect();
    let mut text = format!("bootstrap = {}\n", json!(bootstrap));
    if let Some(line) = &kafka.token_command {
        text += &format!("token-command = {}\n", json!(line));
    }
    Ok(text)
}

/// Appends a section to the file, which need not exist.
fn add(path: &Path, section: &str, current: Option<&str>) -> Result<(), Failure> {
    let failed = |why| Failure::new(Exit::Failed, format!("cannot write {}", path.display()), why);
    if let Some(directory) = path.parent() {
        std::fs::create_dir_all(directory).map_err(failed)?;
    }
    std::fs::File::options().create(true).append(true).open(path).map_err(failed)?;
    let mut text = context::read(path).map_err(failed)? + section;
    if let Some(name) = current {
        text = context::with_current(path, &text, name).map_err(wrong)?;
    }
    context::parse(path, &text).map_err(wrong)?;
    replace(path, &text).map_err(failed)
}

fn rows(items: &[Shown]) -> Table {
    let head = [
        ("", Flush::Left),
        ("NAME", Flush::Left),
        ("ENDPOINTS", Flush::Left),
        ("PRODUCTION", Flush::Left),
        ("COLOUR", Flush::Left),
    ];
    let rows: Vec<Vec<String>> = items.iter().map(Shown::row).collect();
    Table::new(&head, rows)
}

/// Reads the file of contexts. A file that `--config` names must exist.
pub(crate) fn config(named: Option<&Path>) -> Result<(Option<PathBuf>, Config), Failure> {
    load(named, named.is_some())
}

fn load(named: Option<&Path>, must_exist: bool) -> Result<(Option<PathBuf>, Config), Failure> {
    let variable = |name| std::env::var_os(name).filter(|set| !set.is_empty()).map(PathBuf::from);
    let xdg = variable("XDG_CONFIG_HOME");
    let home = variable("HOME");
    let path = named.map(Path::to_owned);
    let Some(path) = path.or_else(|| default_path(xdg.as_deref(), home.as_deref())) else {
        return Ok((None, Config::default()));
    };
    let config = context::load(&path, must_exist).map_err(wrong)?;
    Ok((Some(path), config))
}

/// A mistake in the file counts as wrong usage.
fn wrong(why: ConfigError) -> Failure {
    Failure::new(Exit::Usage, "cannot use the file of contexts", why)
}

pub(crate) fn not_chosen(why: NoContext) -> Failure {
    match &why {
        NoContext::Unknown { .. } => Failure::new(Exit::NotFound, "no context", why),
        NoContext::Endpoint(_) | NoContext::Nothing { .. } => {
            Failure::new(Exit::Usage, "no endpoint", why)
        }
    }
}

fn no_place() -> Failure {
    Failure::new(Exit::Usage, "no file of contexts", "use --config, or set HOME")
}

/// Writes a new file and renames it over the old one, so that a crash leaves one of them complete.
fn replace(path: &Path, text: &str) -> std::io::Result<()> {
    // The file may be a symbolic link, which has to stay one.
    let path = path.canonicalize()?;
    let beside = path.with_extension("toml.new");
    let mut file = std::fs::File::create(&beside)?;
    file.set_permissions(std::fs::metadata(&path)?.permissions())?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    std::fs::rename(&beside, &path)
}
