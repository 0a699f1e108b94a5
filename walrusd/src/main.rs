//! `walrusd`: loads the settings, then runs the node or a command.
//!
//! Read next: `crates/net/config` for the settings, `lib.rs` for what runs.

mod allocator;

use std::{
    collections::BTreeMap,
    io::{self, Write as _},
    path::Path,
    process::ExitCode,
};

use anyhow::Context as _;
use clap::Parser as _;
use walrus_admin_api::{printable, printable_lines, settings};
use walrus_config::{
    Args, Command, Config, ConfigCommand, ConfigError, import, keys, man_page, print,
};
use walrusd::{
    config_check, secrets,
    tools::{self, Integrity},
};

/// The exit status of `walrusd storage` when it has found damage.
const DAMAGED: u8 = 3;

/// The exit status of `walrusd config import` when it prints no settings.
const NOT_IMPORTED: u8 = 2;

/// The exit status of `walrusd config check` when a node would not start.
const NOT_ACCEPTED: u8 = 2;

/// The README's first command makes such a build, and nobody should judge Walrus' speed by it.
const NOT_OPTIMISED: &str = "this walrusd is not optimised; for real use and for any measurement, \
                             run: cargo run --release -p walrusd";

fn main() -> ExitCode {
    let args = Args::parse();
    match args.command {
        Some(Command::Man) => shown(man_page(&mut io::stdout().lock())),
        Some(Command::Config { command: ConfigCommand::Keys }) => {
            shown(keys(&mut io::stdout().lock()))
        }
        Some(Command::Config { command: ConfigCommand::Print { output } }) => {
            with_config(&args.flags, |config| {
                for warning in &config.warnings {
                    complain(warning);
                }
                shown(print(&config, output, &mut io::stdout().lock()))
            })
        }
        Some(Command::Config { command: ConfigCommand::Check }) => {
            with_config(&args.flags, |config| check_settings(&config))
        }
        Some(Command::Config {
            command: ConfigCommand::Import { redpanda: true, arguments, .. },
        }) => {
            let env = walrus_host::process::vars_os().collect();
            show_imported(import::redpanda::from_container(&arguments, &env))
        }
        Some(Command::Config {
            command: ConfigCommand::Import { file, variables, secrets_dir, .. },
        }) => import_settings(file.as_deref(), variables, secrets_dir.as_deref()),
        Some(Command::Storage { command, output }) => with_config(&args.flags, |config| {
            let out = &mut io::BufWriter::new(io::stdout().lock());
            match tools::run(&command, &config, output, out) {
                Ok(Integrity::Intact) => ExitCode::SUCCESS,
                Ok(Integrity::Damaged) => ExitCode::from(DAMAGED),
                Err(error) if error.downcast_ref().is_some_and(is_closed) => ExitCode::SUCCESS,
                Err(error) => ended(Err(error)),
            }
        }),
        Some(Command::Recover(command)) => with_config(&args.flags, |config| {
            ended(tools::recover::run(&command, &config, &mut io::stdout().lock()))
        }),
        None => with_config(&args.flags, |config| match config.check_for_start() {
            Ok(()) => ended(run_node(config)),
            Err(error) => refused(&error),
        }),
    }
}

fn run_node(mut config: Config) -> anyhow::Result<()> {
    if cfg!(debug_assertions) {
        config.warnings.push(NOT_OPTIMISED.to_owned());
    }
    if let Some(budget_bytes) = config.memory_budget {
        allocator::keep_within(budget_bytes)
            .context("cannot start the thread that frees memory")?;
    }
    walrusd::run(config)
}

fn check_settings(config: &Config) -> ExitCode {
    for warning in &config.warnings {
        complain(warning);
    }
    let problems = config_check::problems(config);
    for problem in &problems {
        complain(&format!("{problem:#}"));
    }
    if !problems.is_empty() {
        return ExitCode::from(NOT_ACCEPTED);
    }
    let verdict = "the settings are valid; data directories, addresses and ports were not tried";
    shown(writeln!(io::stdout(), "{verdict}"))
}

/// Translates a `server.properties`, the variables of the environment, or both.
fn import_settings(
    file: Option<&Path>,
    with_variables: bool,
    secrets_dir: Option<&Path>,
) -> ExitCode {
    let mut properties = String::new();
    if let Some(path) = file {
        match walrus_host::fs::File::open(path).and_then(settings::read_properties_from) {
            Ok(text) => properties = text,
            Err(error) => {
                complain(&format!(
                    "{path:?} cannot be read: {error}\n  next: name the server.properties of a \
                     Kafka broker"
                ));
                return ExitCode::from(NOT_IMPORTED);
            }
        }
    }
    let imported = if with_variables {
        let env = walrus_host::process::vars_os().collect();
        import::from_variables_with_secrets(&env, &properties, secrets_dir)
    } else {
        import::from_properties(&properties)
    };
    show_imported(imported)
}

fn show_imported(imported: Result<import::Imported, impl std::error::Error>) -> ExitCode {
    match imported {
        Ok(imported) => {
            if let Some(Err(error)) = imported.secrets.as_ref().map(secrets::write) {
                complain(&format!("{error:#}"));
                return ExitCode::from(NOT_IMPORTED);
            }
            let status = shown(io::stdout().write_all(imported.yaml.as_bytes()));
            for note in &imported.notes {
                complain(&printable(note));
            }
            status
        }
        Err(error) => {
            complain(&error.to_string());
            ExitCode::from(NOT_IMPORTED)
        }
    }
}

fn ended(result: anyhow::Result<()>) -> ExitCode {
    let Err(error) = result else { return ExitCode::SUCCESS };
    complain(&format!("{error:#}"));
    ExitCode::FAILURE
}

fn with_config(flags: &walrus_config::Flags, then: impl FnOnce(Config) -> ExitCode) -> ExitCode {
    let env: BTreeMap<_, _> = walrus_host::process::vars_os().collect();
    match Config::load(flags, &env) {
        Ok(config) => then(config),
        Err(error) => refused(&error),
    }
}

fn refused(error: &ConfigError) -> ExitCode {
    complain(&error.to_string());
    ExitCode::from(error.exit_code())
}

/// The exit status after output. A closed pipe is no error: the reader has seen enough.
fn shown(result: io::Result<()>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) if is_closed(&error) => ExitCode::SUCCESS,
        Err(error) => {
            complain(&format!("cannot write to standard output: {error}"));
            ExitCode::FAILURE
        }
    }
}

fn is_closed(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::BrokenPipe
}

fn complain(what: &str) {
    // If standard error is closed, the message is lost.
    drop(writeln!(io::stderr(), "walrusd: {}", printable_lines(what)));
}
