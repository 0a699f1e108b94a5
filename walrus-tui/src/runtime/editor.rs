//! Runs the user's editor on a text.

use std::{
    fs::{File, Permissions},
    io,
    os::unix::fs::PermissionsExt as _,
    process::Command,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::Duration,
};

use walrus_admin_api::settings;

/// The time for a signal that has ended the editor to arrive at the console too.
const SIGNAL_DELAY: Duration = Duration::from_millis(100);

static IS_OPEN: AtomicBool = AtomicBool::new(false);

/// Whether an editor has the terminal, so that Ctrl-C is meant for it.
pub fn is_open() -> bool {
    IS_OPEN.load(Ordering::Relaxed)
}

/// Returns the text as the user has saved it.
///
/// # Errors
/// The editor cannot be started or has failed, or the file cannot be used.
pub(super) fn edit(text: &str) -> io::Result<String> {
    let named = |name| std::env::var(name).ok().filter(|editor| !editor.trim().is_empty());
    let editor = named("VISUAL").or_else(|| named("EDITOR")).unwrap_or_else(|| "vi".to_owned());
    let directory =
        tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir()?;
    let path = directory.path().join("walrus.yaml");
    std::fs::write(&path, text)?;
    // The variable may have arguments, like `code --wait`, so a shell reads it. The shell has to
    // outlive a Ctrl-C that the editor handles.
    let script = format!("trap : INT QUIT; {editor} \"$1\"");
    IS_OPEN.store(true, Ordering::Relaxed);
    let status = Command::new("sh").args(["-c", &script, "sh"]).arg(&path).status();
    thread::sleep(SIGNAL_DELAY);
    IS_OPEN.store(false, Ordering::Relaxed);
    let status = status?;
    if !status.success() {
        let why = format!("{editor} ended with {status}; EDITOR names the editor to use");
        return Err(io::Error::other(why));
    }
    settings::verbatim(File::open(&path)?)
}
