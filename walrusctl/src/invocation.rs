//! From the words of the command line to the exit status: help, tips for mistakes, and `--watch`.

use std::{ffi::OsString, process::ExitCode};

use clap::{
    ArgMatches, Command, CommandFactory as _, FromArgMatches as _,
    error::{ContextKind, ContextValue, ErrorKind},
};
use walrus_admin_api::printable;

use crate::{
    cli::{Args, Output, command_tip, flag_tip},
    cmd::completions::similar,
    failure::{Exit, Failure},
    help,
    out::{Console, Screen},
    watch,
};

/// Runs a command line. Its first word is the name of the program.
pub fn run(words: &[OsString]) -> ExitCode {
    // These tools have command lines of their own, in which the global options mean other things.
    if let [_program, command, tool @ ..] = words
        && command == "compat"
    {
        return walrus_compat::run(&texts(tool));
    }
    let mut root = help::short();
    let matches = match root.try_get_matches_from_mut(words) {
        Ok(matches) => matches,
        Err(error) => return help_or_mistake(error, &texts(words)),
    };
    let args = parsed(&matches);
    let listing = args.list_flags.0.clone();
    let interval = listing.watch;
    let width = Screen::of_stdout().map(|screen| screen.columns);
    let console = Console::new(args.output, args.quiet).with_listing(listing, width);
    let mut ended = match interval {
        Some(interval) => {
            watch::run(interval, &console, |console| crate::run(parsed(&matches), console))
        }
        None => crate::run(args, &console),
    };
    if let Err(failure) = &mut ended
        && failure.exit == Exit::NotFound
    {
        similar::suggest(failure, &root, &matches, &texts(words));
    }
    exit_status(ended, &console)
}

fn parsed(matches: &ArgMatches) -> Args {
    Args::from_arg_matches(matches).unwrap_or_else(|error| error.exit())
}

fn texts(words: &[OsString]) -> Vec<String> {
    words.iter().map(|word| word.to_string_lossy().into_owned()).collect()
}

fn exit_status(ended: Result<(), Failure>, console: &Console) -> ExitCode {
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(failure) => {
            console.failed(&failure);
            failure.exit.into()
        }
    }
}

fn help_or_mistake(error: clap::Error, words: &[String]) -> ExitCode {
    let root = Args::command();
    if let [help, name] = Line::read(&root, words).rest.as_slice()
        && help == "help"
        && let Some(text) = help::topic(name)
    {
        let console = Console::new(Output::Table, false);
        return exit_status(console.write(text.as_bytes()), &console);
    }
    with_tip(error, words).exit()
}

/// Replaces clap's guess by a tip, if the words are a habit from another tool.
pub fn with_tip(mut error: clap::Error, words: &[String]) -> clap::Error {
    let root = Args::command();
    let Line { path, command, rest } = Line::read(&root, words);
    let tip = match (error.kind(), error.get(ContextKind::InvalidArg).cloned()) {
        (ErrorKind::UnknownArgument, Some(ContextValue::String(given))) => {
            let Some(flag) = given.strip_prefix("--") else { return error };
            // Clap advises to pass the flag as a value, which nobody has meant.
            error.remove(ContextKind::Suggested);
            flag_tip(&path, command, flag.split('=').next().unwrap_or(flag))
        }
        (ErrorKind::InvalidSubcommand, _) => command_tip(&root, &path, &rest),
        _ => None,
    };
    if let Some(tip) = tip {
        error.remove(ContextKind::SuggestedArg);
        error.remove(ContextKind::SuggestedSubcommand);
        error.remove(ContextKind::Usage);
        let tips = vec![printable(&tip).into_owned().into()];
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(tips));
    }
    error
}

/// As much of a wrong command line as can be understood.
#[derive(Debug)]
struct Line<'a> {
    /// The names of the commands, like `topic alter`.
    path: String,
    /// The last of these commands.
    command: &'a Command,
    /// The words after it, up to the first flag that is not global.
    rest: Vec<String>,
}

impl<'a> Line<'a> {
    fn read(root: &'a Command, words: &[String]) -> Self {
        let mut names = Vec::new();
        let mut command = root;
        let mut rest = Vec::new();
        let mut words = words.iter().skip(1);
        while let Some(word) = words.next() {
            if word.starts_with('-') {
                match global_flag(root, word) {
                    Some(flag) if flag.get_action().takes_values() => drop(words.next()),
                    Some(_) => {}
                    // These have their value in the same word.
                    None if word.contains('=') || !word.starts_with("--") => {}
                    None => break,
                }
            } else if rest.is_empty()
                && let Some(below) = command.find_subcommand(word)
            {
                names.push(below.get_name());
                command = below;
            } else {
                rest.push(word.clone());
            }
        }
        Self { path: names.join(" "), command, rest }
    }
}

fn global_flag<'a>(root: &'a Command, word: &str) -> Option<&'a clap::Arg> {
    root.get_arguments().find(|flag| {
        let is_long = flag.get_long().is_some_and(|long| word == format!("--{long}"));
        is_long || flag.get_short().is_some_and(|short| word == format!("-{short}"))
    })
}
