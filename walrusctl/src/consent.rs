//! The confirmation prompt before a change.

use std::{fmt::Display, io};

use crate::{
    failure::{Exit, Failure},
    out::Console,
};

/// Asks for confirmation, unless `yes` is set. The default answer is no.
///
/// # Errors
/// The user declined, or there is no terminal to ask on.
pub fn confirm(console: &Console, yes: bool, question: impl Display) -> Result<(), Failure> {
    if yes {
        return Ok(());
    }
    if !console.can_ask() {
        return Err(nobody("--yes"));
    }
    console.ask(format_args!("{question} [y/N] "));
    match answer()?.to_lowercase().as_str() {
        "y" | "yes" => Ok(()),
        _ => Err(declined()),
    }
}

/// Asks the user to type `name`, unless `given` has it.
///
/// # Errors
/// The name is a different one, or there is no terminal to ask on.
pub fn confirm_name(
    console: &Console,
    given: Option<&str>,
    name: &str,
    question: impl Display,
) -> Result<(), Failure> {
    let typed = match given {
        Some(given) => given.to_owned(),
        None if !console.can_ask() => return Err(nobody(&format!("--confirm={name}"))),
        None => {
            console.ask(format_args!("{question}\nType {name} to continue: "));
            answer()?
        }
    };
    if typed == name {
        return Ok(());
    }
    let why = format!("confirmed was {typed:?}, expected {name}");
    Err(Failure::new(Exit::Usage, "nothing was changed", why))
}

fn nobody(flag: &str) -> Failure {
    let why = "the change needs confirmation, and there is no terminal to ask on";
    Failure::new(Exit::Usage, "nothing was changed", why)
        .next(format!("check the plan with --dry-run, then add {flag}"))
}

fn declined() -> Failure {
    Failure::new(Exit::Failed, "nothing was changed", "the answer was not yes")
}

fn answer() -> Result<String, Failure> {
    let mut line = String::new();
    let read = io::stdin().read_line(&mut line);
    read.map_err(|why| Failure::new(Exit::Failed, "the answer cannot be read", why))?;
    Ok(line.trim().to_owned())
}
