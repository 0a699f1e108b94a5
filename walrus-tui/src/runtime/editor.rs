//! Runs the user's editor on a text.

use std::{fs::File, io, process::Command};

use walrus_admin_api::settings;

/// Returns the text as the user has saved it.
///
/// # Errors
/// The editor cannot be started or has failed, or the file cannot be used.
pub(super) fn edit(text: &str) -> io::Result<String> {
    let named = |name| std::env::var(name).ok().filter(|editor| !editor.trim().is_empty());
    let editor = named("VISUAL").or_else(|| named("EDITOR")).unwrap_or_else(|| "vi".to_owned());
    let directory = tempfile::tempdir()?;
    let path = directory.path().join("walrus.yaml");
    std::fs::write(&path, text)?;
    // The variable may have arguments, like `code --wait`, so a shell reads it.
    let script = format!("{editor} \"$1\"");
    let status = Command::new("sh").args(["-c", &script, "sh"]).arg(&path).status()?;
    if !status.success() {
        let why = format!("{editor} ended with {status}; EDITOR names the editor to use");
        return Err(io::Error::other(why));
    }
    settings::verbatim(File::open(&path)?)
}
