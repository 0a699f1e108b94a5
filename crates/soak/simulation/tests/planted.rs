//! The program rejects runs that would prove nothing about a planted bug.

use std::process::Command;

use anyhow::{Result, ensure};

/// The standard error of a command that is rejected.
fn rejected(arguments: &[&str], bug: Option<&str>) -> Result<String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_walrus-simulation"));
    command.args(arguments).env_remove("WALRUS_PLANTED");
    if let Some(bug) = bug {
        command.env("WALRUS_PLANTED", bug);
    }
    let output = command.output()?;
    ensure!(output.status.code() == Some(2), "{arguments:?}: {}", output.status);
    Ok(String::from_utf8(output.stderr)?)
}

#[test]
fn an_unknown_planted_bug_is_rejected() -> Result<()> {
    for errors in [
        rejected(&["run", "--seed", "1"], Some("typo"))?,
        rejected(&["search", "--seeds", "1"], Some("typo"))?,
        rejected(&["planted", "typo"], None)?,
    ] {
        ensure!(errors.contains("is not a planted bug"), "{errors}");
    }
    Ok(())
}

#[cfg(not(feature = "planted"))]
#[test]
fn a_build_without_planted_bugs_does_not_search_for_them() -> Result<()> {
    for errors in [
        rejected(&["planted"], None)?,
        rejected(&["run", "--seed", "1"], Some("ack-before-flush"))?,
    ] {
        ensure!(errors.contains("--features planted"), "{errors}");
    }
    Ok(())
}
