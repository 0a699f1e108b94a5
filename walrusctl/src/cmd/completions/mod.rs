//! `walrusctl completions`: scripts for the shells, which call `walrusctl __complete` at each Tab.
//!
//! Clap completes commands and flags, `names.rs` completes names that come from the cluster. A
//! failure completes nothing, because an error message would appear in the user's command line.

mod brokers;
pub(crate) mod names;
pub(crate) mod similar;
mod typed;
pub(crate) mod values;

use std::{
    ffi::{OsStr, OsString},
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use clap::{Arg, Command, CommandFactory as _};
use clap_complete::engine::{self, ArgValueCompleter, CompletionCandidate};
use tokio::{runtime::Runtime, time::Instant};
use walrus_admin_client::Client;

pub(super) use self::names::NAMES_MAX;
use self::{names::Kind, typed::Typed, values::Words};
use super::context;
use crate::{
    Environment,
    cli::{Args, Complete, KafkaFlags, Reach, Shells},
    client_of,
    failure::Failure,
    out::Console,
    target::Flags,
};

/// Writes the completion script of a shell.
///
/// # Errors
/// Standard output is closed.
pub(crate) fn script(shell: Shells, console: &Console) -> Result<(), Failure> {
    let script = match shell {
        Shells::Bash => include_str!("walrusctl.bash"),
        Shells::Zsh => include_str!("walrusctl.zsh"),
        Shells::Fish => include_str!("walrusctl.fish"),
    };
    console.write(script.as_bytes())
}

/// Writes the candidates for the word at the cursor, one per line, in the format of the shell's
/// script.
///
/// # Errors
/// Standard output is closed.
pub(crate) fn complete(asked: &Complete, console: &Console) -> Result<(), Failure> {
    let given: Vec<String> =
        asked.words.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    let (typed, replaced) = match (asked.shell, given.as_slice()) {
        (Shells::Bash, [line, replaced]) => (Typed::read(line), replaced.as_str()),
        // Fish passes the last word with its quotes.
        (Shells::Fish, [.., last]) => (Typed::read(last), ""),
        (Shells::Zsh, [.., last]) => (Typed::plain(last), ""),
        (_, _) => return Ok(()),
    };
    let words = match (asked.shell, given.split_last()) {
        (Shells::Zsh | Shells::Fish, Some((_, before))) => [before, &typed.words].concat(),
        (_, _) => typed.words.clone(),
    };
    let mut text = String::new();
    for candidate in candidates(&words) {
        let name = candidate.get_value().to_string_lossy();
        let about = candidate.get_help().map(ToString::to_string).unwrap_or_default();
        let about = about.lines().next().unwrap_or_default();
        text += &match asked.shell {
            Shells::Bash => typed.replacement(&name, replaced),
            Shells::Zsh => {
                let name = name.replace('\\', "\\\\").replace(':', "\\:");
                if about.is_empty() { name } else { format!("{name}:{about}") }
            }
            Shells::Fish => format!("{name}\t{about}"),
        };
        text.push('\n');
    }
    console.write(text.as_bytes())
}

/// The candidates for the last word.
fn candidates(words: &[String]) -> Vec<CompletionCandidate> {
    let Some((last, before)) = words.split_last() else { return Vec::new() };
    let Some(cluster) = Cluster::of(before, NAMES_MAX) else { return Vec::new() };
    let cluster = Arc::new(cluster);
    let mut command = Args::command()
        .mut_args(|arg| with_completer(arg, "", "", &cluster))
        .mut_subcommands(|noun| {
            let name = noun.get_name().to_owned();
            with_completers(noun, &name, &cluster)
        });
    let given = words.iter().map(OsString::from).collect();
    let here = std::env::current_dir().ok();
    let found = engine::complete(&mut command, given, before.len(), here.as_deref());
    let mut found = found.unwrap_or_default();
    let is_flag = |candidate: &CompletionCandidate| {
        candidate.get_value().as_encoded_bytes().starts_with(b"-")
    };
    // Global flags fit everywhere, so they are offered only after a dash or if nothing else fits.
    if last.is_empty() && !found.iter().all(is_flag) {
        found.retain(|candidate| !is_flag(candidate));
    }
    // A DNS lookup that hangs must not delay the exit.
    drop(command);
    if let Some(cluster) = Arc::into_inner(cluster) {
        cluster.runtime.shutdown_background();
    }
    found
}

/// Adds the completers to a noun, or to one of its verbs.
fn with_completers(command: Command, noun: &str, cluster: &Arc<Cluster>) -> Command {
    let verb = command.get_name().to_owned();
    command
        .mut_args(|arg| with_completer(arg, noun, &verb, cluster))
        .mut_subcommands(|below| with_completers(below, noun, cluster))
}

/// Adds a completer if the argument takes a name from the cluster, or one of some usual words.
fn with_completer(arg: Arg, noun: &str, verb: &str, cluster: &Arc<Cluster>) -> Arg {
    let cluster = Arc::clone(cluster);
    // A new topic cannot have the name of an existing one.
    if verb == "create" && arg.is_positional() {
        return arg;
    }
    let completer = if arg.get_id() == "context" || (noun == "context" && arg.get_id() == "name") {
        ArgValueCompleter::new(move |typed: &OsStr| cluster.contexts(typed))
    } else if arg.get_long() == Some("partition") {
        ArgValueCompleter::new(move |typed: &OsStr| cluster.partitions(typed))
    } else if let Some(words) = Words::of(noun, &arg) {
        ArgValueCompleter::new(move |typed: &OsStr| words.candidates(&typed.to_string_lossy()))
    } else if let Some(kind) = Kind::of(noun, &arg) {
        ArgValueCompleter::new(move |typed: &OsStr| cluster.names(kind, typed))
    } else {
        return arg;
    };
    arg.add(completer)
}

/// The cluster that a command line selects.
struct Cluster {
    runtime: Runtime,
    /// `None` if the given context does not exist.
    client: Option<Client>,
    contexts: Vec<String>,
    /// The topic that `produce` or `consume` names.
    topic: Option<String>,
}

impl Cluster {
    fn of(words: &[String], answer_max: Duration) -> Option<Self> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().ok()?;
        let file = flag(words, "--config").last();
        let config =
            context::config(file.map(Path::new)).map_or_else(|_| Default::default(), |read| read.1);
        let endpoints: Vec<_> =
            flag(words, "--endpoint").filter_map(|endpoint| endpoint.parse().ok()).collect();
        let environment = Environment::read();
        let context = flag(words, "--context").last();
        let tls_dir = flag(words, "--tls-dir").last().map(Path::new);
        let flags = Flags { endpoints: &endpoints, context, tls_dir, kafka: &kafka_flags(words) };
        let chosen = config.choose(environment.asked(&endpoints, context)).ok();
        let chosen = chosen.map(|chosen| environment.with_login(chosen, tls_dir));
        let target = chosen.and_then(|chosen| flags.target(chosen, Reach::ClientPort).ok());
        let client = target.and_then(|target| client_of(target, answer_max).ok());
        Some(Self {
            runtime,
            client,
            contexts: config.contexts.keys().cloned().collect(),
            topic: topic_in(words),
        })
    }

    fn names(&self, kind: Kind, typed: &OsStr) -> Vec<CompletionCandidate> {
        match (&self.client, typed.to_str()) {
            (Some(client), Some(typed)) => {
                self.runtime.block_on(kind.names(client, typed, Instant::now() + NAMES_MAX))
            }
            _ => Vec::new(),
        }
    }

    /// The numbers of the partitions of the topic on the command line.
    fn partitions(&self, typed: &OsStr) -> Vec<CompletionCandidate> {
        let Some(topic) = &self.topic else { return Vec::new() };
        let start = format!("{topic}/{}", typed.to_string_lossy());
        let mut numbers = Vec::new();
        for partition in self.names(Kind::Partition, OsStr::new(&start)) {
            let name = partition.get_value().to_string_lossy();
            let number = name.rsplit('/').next().unwrap_or_default();
            numbers.push(CompletionCandidate::new(number).help(partition.get_help().cloned()));
        }
        numbers
    }

    fn contexts(&self, typed: &OsStr) -> Vec<CompletionCandidate> {
        let typed = typed.to_string_lossy();
        let fitting = self.contexts.iter().filter(|name| name.starts_with(&*typed));
        fitting.map(CompletionCandidate::new).collect()
    }
}

/// `--token-command` is left out, because a Tab must not run what the user has not entered yet.
fn kafka_flags(words: &[String]) -> KafkaFlags {
    let lists = flag(words, "--bootstrap").chain(flag(words, "--bootstrap-server"));
    let addresses = lists.flat_map(|list| list.split(','));
    let files = flag(words, "--client-config").chain(flag(words, "--command-config"));
    KafkaFlags {
        addresses: addresses.filter_map(|address| address.parse().ok()).collect(),
        client_config: files.last().map(PathBuf::from),
        token_command: None,
    }
}

/// The word after `produce` or `consume`.
fn topic_in(words: &[String]) -> Option<String> {
    let command = words.iter().position(|word| word == "produce" || word == "consume")?;
    words.get(command + 1).cloned()
}

/// The values of a flag, as `--flag VALUE` or `--flag=VALUE`.
fn flag<'a>(words: &'a [String], name: &str) -> impl Iterator<Item = &'a str> {
    words.iter().enumerate().filter_map(move |(at, word)| match word.strip_prefix(name)? {
        "" => words.get(at + 1).map(String::as_str),
        value => value.strip_prefix('='),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn the_cluster_is_that_of_the_flags_before_the_cursor() {
        let line = words("walrusctl --endpoint a:1 --endpoint=b:2 --endpointless x --endpoint");
        assert_eq!(flag(&line, "--endpoint").collect::<Vec<_>>(), ["a:1", "b:2"]);
    }

    #[test]
    fn flags_are_offered_where_one_begins_and_where_nothing_else_fits() {
        for (line, has, lacks) in [
            ("walrusctl ", "cluster", "--endpoint"),
            ("walrusctl -", "--endpoint", "cluster"),
            ("walrusctl gc status ", "--endpoint", "status"),
            ("walrusctl --output ", "json", "cluster"),
            ("walrusctl --output=j", "--output=json", "--output=table"),
            ("walrusctl completions ", "fish", "__complete"),
            ("walrusctl ", "node", "__complete"),
            ("walrusctl ", "version", "bootstrap"),
            ("walrusctl group reset g --to ", "earliest", "beginning"),
            ("walrusctl consume t --from ", "beginning", "--follow"),
            ("walrusctl acl allow ann read,", "read,write", "read,read"),
            (
                "walrusctl topic alter t --set cleanup.policy=c",
                "cleanup.policy=compact",
                "cleanup.policy=delete",
            ),
        ] {
            let found = candidates(&words(line));
            let names: Vec<_> =
                found.iter().map(|candidate| candidate.get_value().to_string_lossy()).collect();
            assert!(names.iter().any(|name| name == has), "{line:?}: {names:?}");
            assert!(names.iter().all(|name| name != lacks), "{line:?}: {names:?}");
        }
    }
}
