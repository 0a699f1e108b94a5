//! The forms of rpk's output.

use std::fmt::Display;

use crate::output::joined;

/// A report with a title, as rpk prints it.
pub(super) fn section(title: &str, body: &str) -> String {
    format!("{title}\n{}\n{body}", "=".repeat(title.len()))
}

/// Titles are printed only if there are several sections.
pub(super) fn sections(parts: &[(&str, String)]) -> String {
    match parts {
        [(_, body)] => body.clone(),
        _ => joined(parts.iter().map(|(title, body)| section(title, body)), "\n"),
    }
}

/// A list like `[0 1 2]`.
pub(super) fn list(items: impl IntoIterator<Item = impl Display>) -> String {
    format!("[{}]", joined(items, " "))
}
