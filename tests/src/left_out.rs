//! A test that checks less than its name says never passes in silence.

use std::{
    env, fs,
    io::{self, Write as _},
    thread,
};

use anyhow::{Result, ensure};

/// A file that gets a line for each test that was left out.
const LIST: &str = "WALRUS_TESTS_LEFT_OUT";

/// The machine lacks something that the test needs.
///
/// # Errors
/// In CI, which installs all of that.
pub fn cannot_run(why: &str) -> Result<()> {
    ensure!(env::var_os("CI").is_none_or(|ci| ci != "true"), "CI runs every test, but {why}");
    not_reached(why)
}

/// Reports that the machine was too busy to set up what the test is about. It writes to standard
/// error directly, because the output of `eprintln!` is hidden for a test that passes.
///
/// # Errors
/// That cannot be written.
pub fn not_reached(why: &str) -> Result<()> {
    let line = format!("left out: {}: {why}\n", thread::current().name().unwrap_or("a test"));
    io::stderr().write_all(line.as_bytes())?;
    if let Some(path) = env::var_os(LIST).filter(|path| !path.is_empty()) {
        fs::File::options().create(true).append(true).open(path)?.write_all(line.as_bytes())?;
    }
    Ok(())
}
