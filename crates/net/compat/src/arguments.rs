//! Parses command lines, and words their mistakes.

use clap::{
    Parser,
    error::{ContextKind, ErrorKind},
};

use crate::failure::{Failure, Result};

/// Parses a command line. After `--help` or `--version` the program ends here.
pub(crate) fn parse<T: Parser>(words: &[String]) -> Result<T> {
    T::try_parse_from(words).map_err(|error| {
        if !error.use_stderr() {
            error.exit();
        }
        let tool = words.first().map_or("", String::as_str);
        Failure::new(mistake(&error)).next(format!("see what Walrus supports: {tool} --help"))
    })
}

fn mistake(error: &clap::Error) -> String {
    let named = error.get(ContextKind::InvalidArg).map(ToString::to_string);
    let command = error.get(ContextKind::InvalidSubcommand).map(ToString::to_string);
    match (error.kind(), named, command) {
        (ErrorKind::UnknownArgument, Some(flag), _) if flag.starts_with('-') => {
            format!("the option {flag} is not supported: Walrus has only a part of this tool")
        }
        (ErrorKind::InvalidSubcommand, _, Some(command)) => {
            format!("the command {command} is not supported: Walrus has only a part of this tool")
        }
        (ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand, ..) => "a command is required".into(),
        _ => {
            // The usage and the tips follow after an empty line.
            let rendered = error.to_string();
            let cause = rendered.split("\n\n").next().unwrap_or_default();
            cause.trim_start_matches("error: ").split_whitespace().collect::<Vec<_>>().join(" ")
        }
    }
}

/// Parses the value of a flag like `--config NAME=VALUE`.
pub(crate) fn pair(given: &str) -> Result<(String, String), String> {
    match given.split_once('=') {
        Some((name, value)) if !name.is_empty() => Ok((name.trim().to_owned(), value.to_owned())),
        _ => Err("it must have the form NAME=VALUE".into()),
    }
}

/// rpk also accepts a colon between name and value.
pub(crate) fn pair_or_colon(given: &str) -> Result<(String, String), String> {
    match given.split_once([':', '=']) {
        Some((name, value)) => pair(&format!("{name}={value}")),
        None => pair(given),
    }
}
