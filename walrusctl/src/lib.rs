//! `walrusctl`: drives a Walrus cluster from a shell or a script, over the nodes' admin ports.
//! Some commands also work on Kafka: `cli/reach.rs` lists them, and `target.rs` decides.
//!
//! Read next: `cli.rs` for the command line, `cmd/` for one file per noun, `consent.rs` for the
//! way of every change, `listing/` for what all lists share, `failure.rs` for errors and exit
//! statuses. The consoles run the same commands through `actions/`.

pub mod actions;
mod caller;
mod cause;
pub mod cli;
pub mod cmd;
mod consent;
mod definition;
pub mod failure;
pub mod follow;
pub mod help;
pub mod invocation;
mod journal;
mod lines;
mod listing;
pub mod man;
pub mod out;
pub mod pace;
pub mod progress;
pub mod tally;
mod target;
mod watch;

use walrus_deps as _;

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use walrus_admin_api::Endpoint;
use walrus_admin_client::{
    Client, Credentials,
    context::{Asked, Chosen, Config},
};

use crate::{
    cli::{Args, Command, Link, Playbook},
    cmd::{completions, context, history, login, observed, playbook, playbook_run, shell, tls},
    failure::{Exit, Failure},
    out::Console,
    target::{Flags, Target},
};

/// Endpoints, separated by commas; used when no flag names any.
const ENDPOINTS: &str = "WALRUS_ENDPOINTS";
/// Name of a context; used when neither a flag nor [`ENDPOINTS`] names the cluster.
const CONTEXT: &str = "WALRUS_CONTEXT";
/// A folder of `walrusctl tls init`; used when no flag names any.
const TLS_DIR: &str = "WALRUS_TLS_DIR";
/// A token of the admin API.
const TOKEN: &str = "WALRUS_TOKEN";

/// The variables that choose the cluster.
#[derive(Debug)]
struct Environment {
    endpoints: Option<String>,
    context: Option<String>,
    tls_dir: Option<String>,
    token: Option<String>,
}

impl Environment {
    fn read() -> Self {
        let set = |name| std::env::var(name).ok().filter(|value: &String| !value.is_empty());
        Self {
            endpoints: std::env::var(ENDPOINTS).ok(),
            context: std::env::var(CONTEXT).ok(),
            tls_dir: set(TLS_DIR),
            token: set(TOKEN),
        }
    }

    /// The chosen cluster, with the login that flags and variables add.
    fn with_login(&self, mut chosen: Chosen, tls_dir: Option<&Path>) -> Chosen {
        let tls_dir = tls_dir.map(|dir| dir.display().to_string()).or_else(|| self.tls_dir.clone());
        chosen.context.login = chosen.context.login.with_own(tls_dir, self.token.clone());
        chosen
    }

    /// Combines them with the flags, which come first.
    fn asked<'a>(&'a self, endpoints: &'a [Endpoint], context: Option<&'a str>) -> Asked<'a> {
        let env_endpoints = self.endpoints.as_deref();
        let env_context = self.context.as_deref();
        Asked { endpoints, context, env_endpoints, env_context }
    }
}

/// A client of a cluster, with its login.
fn client_of(target: Target, answer_max: Duration) -> Result<Client, Failure> {
    match target {
        Target::Walrus(Chosen { context, .. }) if context.kafka.is_some() => {
            Err(observed::only_walrus())
        }
        Target::Walrus(Chosen { context, .. }) => {
            let credentials = Credentials::for_cluster(&context.endpoints, &context.login)?;
            Ok(Client::new(context.endpoints, answer_max).with_credentials(credentials))
        }
        Target::Kafka(kafka, registry) => {
            let client = Client::observing(&kafka, answer_max).map_err(Failure::unusable_login)?;
            Ok(client.with_credentials(Credentials::load(&registry)?))
        }
    }
}

/// A client of the cluster that a command line selects. Nothing is connected yet.
fn client_for(
    args: &mut Args,
    environment: &Environment,
    console: &Console,
) -> Result<Client, Failure> {
    let config = context::config(args.config.as_deref())?.1;
    let asked = environment.asked(&args.endpoints, args.context.as_deref());
    let chosen = config.choose(asked).map_err(context::not_chosen)?;
    let chosen = environment.with_login(chosen, args.tls_dir.as_deref());
    if let Some(command) = &chosen.context.restart_command {
        console.restart_command.get_or_init(|| command.clone());
    }
    let Args { endpoints, context, tls_dir, kafka, command, .. } = args;
    let flags =
        Flags { endpoints, context: context.as_deref(), tls_dir: tls_dir.as_deref(), kafka };
    if let Command::Link { verb: Link::Assess(assess) } = command {
        flags.complete(assess, &chosen)?;
        // The command has its own connection to the source. Only `--compare` uses this client.
        let walrus = match chosen.context.kafka {
            None => chosen,
            Some(_) if assess.compare => return Err(observed::nothing_to_compare_with()),
            Some(_) => Config::default().choose(Asked::default()).map_err(context::not_chosen)?,
        };
        return client_of(Target::Walrus(walrus), args.answer_timeout);
    }
    let target = flags.target(chosen, command.reach())?;
    if matches!(target, Target::Walrus(_)) {
        return client_of(target, args.answer_timeout);
    }
    if !command.works_on_kafka() && !matches!(command, Command::Version { .. }) {
        return Err(observed::only_walrus());
    }
    // `--watch` keeps its observer, which needs two rounds to measure a rate.
    if let Some(client) = console.observing.client.get() {
        return Ok(client.clone());
    }
    console.observing.flags.get_or_init(|| flags.words(args.config.as_deref()));
    let client = client_of(target, args.answer_timeout)?;
    observed::warn_of_properties(&client, console);
    Ok(console.observing.client.get_or_init(|| client).clone())
}

/// Runs the command of the command line.
///
/// # Errors
/// The command failed; the exit status follows from the failure.
pub fn run(mut args: Args, console: &Console) -> Result<(), Failure> {
    match &args.command {
        Command::Man { dir } => return man::write(dir.as_deref(), console),
        Command::Completions { shell } => return completions::script(*shell, console),
        Command::Version { client: true } => return cmd::version::of_client(console),
        Command::Consume(_) | Command::Shell(_) if console.is_yaml() => {
            let failure = Failure::new(Exit::Usage, "-o yaml", "records are shown as text or JSON");
            return Err(failure.next("use -o json"));
        }
        Command::Complete(asked) => return completions::complete(asked, console),
        Command::Playbook { verb: Playbook::Run(_) | Playbook::List | Playbook::Stop { .. } } => {}
        Command::Apply(apply) if apply.check => {
            return cmd::definition::check(&apply.files, console);
        }
        Command::History { verb } => return history::run(verb, console),
        Command::Playbook { verb } => return playbook::run(verb, console),
        _ => {}
    }
    let mut environment = Environment::read();
    if let Command::Node { verb: cli::Node::MayStop(_) } = args.command {
        // The folder of a node has no login, and the probe needs none.
        environment.tls_dir = None;
    }
    let asked = environment.asked(&args.endpoints, args.context.as_deref());
    if let Command::Tls { verb } = &args.command
        && !matches!(verb, cli::Tls::Revoke { .. } | cli::Tls::Revoked)
    {
        let dir = args.tls_dir.clone().or_else(|| environment.tls_dir.clone().map(PathBuf::from));
        return tls::run(verb, dir.as_deref(), console);
    }
    if let Command::Context { verb } = &args.command {
        return context::run(verb, &args, asked, console);
    }
    if let Command::Playbook { verb: Playbook::Run(run) } = &args.command {
        let choose = |named: Option<&str>| {
            let config = context::config(args.config.as_deref())?.1;
            let chosen = named.map_or_else(|| config.choose(asked), |name| config.named(name));
            let chosen = chosen.map_err(context::not_chosen)?;
            let chosen = environment.with_login(chosen, args.tls_dir.as_deref());
            client_of(Target::Walrus(chosen), args.answer_timeout)
        };
        return playbook_run::run(run, choose, console);
    }
    if matches!(args.command, Command::Login(_) | Command::Logout) {
        let config = context::config(args.config.as_deref())?.1;
        let chosen = config.choose(asked).map_err(context::not_chosen)?;
        return login::run(&args, environment.with_login(chosen, args.tls_dir.as_deref()), console);
    }
    let client = client_for(&mut args, &environment, console)?;
    if console.can_ask() {
        actions::allow_planning_again(&client, console);
    }
    // One thread is enough: it sends a few requests and waits.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|why| Failure::new(Exit::Failed, "cannot start", why))?;
    if let Command::Shell(shell) = &args.command {
        return shell::run(shell, &client, console, &runtime);
    }
    let ended = runtime.block_on(async {
        // These handle SIGINT themselves: they write what they have read before they end.
        let ends_itself = matches!(args.command, Command::Produce(_) | Command::Consume(_));
        // With `--bootstrap`, the admin port may belong to another cluster.
        let asks_admin_port = client.observer().is_none() && args.kafka.addresses.is_empty();
        tokio::select! {
            ran = cmd::run(args.command, &client, console) => match ran {
                Err(failure) if asks_admin_port => Err(cause::added(failure, &client).await),
                done => done,
            },
            _ = tokio::signal::ctrl_c(), if !ends_itself => Err(Failure::interrupted(console.under_way())),
        }
    });
    // Does not wait for a DNS lookup that hangs.
    runtime.shutdown_background();
    ended
}
