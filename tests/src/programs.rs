//! The programs of this checkout.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    process::{Command, Stdio},
    sync::{Mutex, PoisonError},
};

use anyhow::{Result, bail};
use serde_json::Value;
use walrus_testing::process;

/// A command for a program of this checkout, to be run with [`process::run`].
///
/// # Errors
/// When the program cannot be built.
pub fn command(name: &str) -> Result<Command> {
    Ok(process::command(program(name)?))
}

/// A program of this checkout: where its name in capitals says (`WALRUSD`), or built once in the
/// profile of the test.
///
/// # Errors
/// When it cannot be built.
pub fn program(name: &str) -> Result<PathBuf> {
    static BUILT: Mutex<BTreeMap<String, PathBuf>> = Mutex::new(BTreeMap::new());
    // Whoever panicked has put in nothing.
    let mut built = BUILT.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(path) = built.get(name) {
        return Ok(path.clone());
    }
    let path = build(name)?;
    built.insert(name.to_owned(), path.clone());
    Ok(path)
}

fn build(name: &str) -> Result<PathBuf> {
    if let Some(path) = std::env::var_os(name.to_uppercase().replace('-', "_")) {
        return Ok(path.into());
    }
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    // Cargo describes the test's package in these. Build scripts watch them, so cargo
    // would build their crates, and all that uses those, again for each package that has such a test.
    for (variable, _) in std::env::vars_os() {
        let is = |start| variable.to_string_lossy().starts_with(start);
        if is("CARGO_PKG_") || is("CARGO_MANIFEST_") {
            cargo.env_remove(&variable);
        }
    }
    cargo.args(["build", "--quiet", "--locked", "--package", name, "--bin", name]);
    cargo.arg("--message-format=json-render-diagnostics");
    if !cfg!(debug_assertions) {
        cargo.arg("--release");
    }
    let output = cargo.current_dir(env!("CARGO_MANIFEST_DIR")).stderr(Stdio::inherit()).output()?;
    if !output.status.success() {
        bail!("{name} cannot be built");
    }
    // Only cargo knows the layout of its directories, which differs between its versions.
    for line in String::from_utf8(output.stdout)?.lines() {
        let message: Value = serde_json::from_str(line)?;
        if let Some(path) = message["executable"].as_str() {
            return Ok(path.into());
        }
    }
    bail!("cargo has built {name}, but does not say where it is")
}
