//! Output: results go to standard output, everything else to standard error.

mod lists;
mod observing;
mod screen;

use std::{
    fmt::Display,
    io::{self, IsTerminal as _, Write as _},
    sync::{Arc, Mutex, OnceLock, PoisonError},
};

use serde::Serialize;
use walrus_admin_api::{Document, Kind, preview::Preview, printable, printable_lines};
use walrus_types::{TimestampMs, time::Utc};

use self::observing::Observing;
pub use self::screen::{Held, Screen};
pub use crate::listing::{Flush, Origin, Table, table};
use crate::{
    caller::{Caller, PlanAgain},
    cli::{Listing, Output},
    failure::{Exit, Failure},
};

/// Writes results, notes and errors in the format of the command line.
#[derive(Debug)]
pub struct Console {
    output: Output,
    quiet: bool,
    /// The operation that continues in the cluster if this program is interrupted now.
    under_way: Mutex<Option<String>>,
    /// The console that runs this command in place of a terminal.
    pub(crate) caller: Option<Caller>,
    /// It is not set if the command reads a file, which may be a pipe that can be read only once.
    pub(crate) plan_again: OnceLock<PlanAgain>,
    /// The `restart-command` of the context.
    pub(crate) restart_command: OnceLock<String>,
    pub(crate) observing: Arc<Observing>,
    listing: Option<Listing>,
    /// The width to which lists are fitted.
    width: Option<usize>,
    /// During a watch, the output collects here, so that it replaces the screen at once.
    held: Option<Mutex<Held>>,
}

impl Console {
    pub fn new(output: Output, quiet: bool) -> Self {
        Self {
            output,
            quiet,
            under_way: Mutex::new(None),
            listing: None,
            width: None,
            held: None,
            caller: None,
            plan_again: OnceLock::new(),
            restart_command: OnceLock::new(),
            observing: Arc::default(),
        }
    }

    /// The name under which operations are recorded.
    pub(crate) fn actor(&self) -> String {
        match &self.caller {
            Some(caller) => caller.actor.clone(),
            None => walrus_admin_client::actor(),
        }
    }

    /// Whether `--quiet` suppresses notes.
    pub const fn is_quiet(&self) -> bool {
        self.quiet
    }

    /// Whether results are the JSON documents, either as JSON or as YAML.
    pub const fn is_json(&self) -> bool {
        matches!(self.output, Output::Json | Output::Yaml)
    }

    /// Whether a confirmation prompt can be shown and answered.
    pub fn can_ask(&self) -> bool {
        self.caller.is_some() || (io::stdin().is_terminal() && io::stderr().is_terminal())
    }

    /// Writes a result: as a JSON document, or as the text that `text` makes of it.
    ///
    /// # Errors
    /// Standard output is closed or fails.
    pub fn show<T: Kind + Serialize>(
        &self,
        answer: &T,
        text: impl FnOnce(&T) -> String,
    ) -> Result<(), Failure> {
        let shown = match self.output {
            Output::Table | Output::Wide => {
                printable_lines(&self.observing.with_flags(text(answer))).into_owned()
            }
            Output::Json | Output::Yaml => self.document(&Document::of(answer)),
        };
        self.write(shown.as_bytes())
    }

    /// Whether the documents are written as YAML.
    pub const fn is_yaml(&self) -> bool {
        matches!(self.output, Output::Yaml)
    }

    fn document(&self, document: &impl Serialize) -> String {
        if self.is_yaml() {
            return yaml(document);
        }
        serde_json::to_string_pretty(document).expect("results are plain data") + "\n"
    }

    /// Formats one document of a stream. In JSON it takes one line.
    pub fn streamed(&self, document: &impl Serialize) -> String {
        if self.is_yaml() {
            return yaml(document);
        }
        serde_json::to_string(document).expect("results are plain data") + "\n"
    }

    /// Writes to standard output.
    ///
    /// # Errors
    /// Standard output is closed or fails.
    pub fn write(&self, bytes: &[u8]) -> Result<(), Failure> {
        if let Some(caller) = &self.caller {
            caller.write(&String::from_utf8_lossy(bytes));
            return Ok(());
        }
        if let Some(held) = &self.held {
            held.lock().unwrap_or_else(PoisonError::into_inner).results.extend(bytes);
            return Ok(());
        }
        let mut out = io::stdout().lock();
        out.write_all(bytes).and_then(|()| out.flush()).map_err(|why| {
            let exit =
                if why.kind() == io::ErrorKind::BrokenPipe { Exit::Pipe } else { Exit::Failed };
            Failure::new(exit, "cannot write to standard output", why)
        })
    }

    /// Writes a note to standard error, unless `--quiet` is given.
    pub fn note(&self, what: impl Display) {
        if !self.quiet || self.caller.is_some() {
            self.error(what);
        }
    }

    /// Writes one line of an error that has several. [`Self::failed`] writes the last one.
    pub fn error(&self, what: impl Display) {
        let text = self.observing.with_flags(what.to_string());
        let line = format!("{}\n", printable_lines(&text));
        match &self.caller {
            Some(caller) => caller.write(&line),
            None => self.complain(&line),
        }
    }

    /// Writes a question, without a line end.
    pub fn ask(&self, what: impl Display) {
        self.complain(&printable_lines(&what.to_string()));
    }

    /// Sets the operation that continues in the cluster if this program is interrupted.
    pub fn goes_on(&self, what: impl Into<String>) {
        *self.under_way.lock().unwrap_or_else(PoisonError::into_inner) = Some(what.into());
    }

    /// The operation that continues in the cluster.
    pub fn under_way(&self) -> Option<String> {
        self.under_way.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Writes the error of a command.
    pub fn failed(&self, failure: &Failure) {
        let next =
            failure.next_text().map(|next| self.observing.with_flags(next.to_owned()).into());
        let failure = Failure { next, ..failure.clone() };
        match (failure.exit, self.output) {
            // A closed pipe is no error to report, and the health check has shown its findings
            // already.
            (Exit::Pipe | Exit::Unhealthy, _) => {}
            (_, Output::Table | Output::Wide) if failure.message.is_empty() => {
                self.complain(&format!("{}\n", failure.to_string().trim_start()));
            }
            (_, Output::Table | Output::Wide) => self.complain(&format!("walrusctl: {failure}\n")),
            (_, Output::Json | Output::Yaml) => self.complain(&self.streamed(&failure.to_json())),
        }
    }

    fn complain(&self, what: &str) {
        if let Some(held) = &self.held {
            held.lock().unwrap_or_else(PoisonError::into_inner).messages += what;
            return;
        }
        // If standard error is closed, nothing can report that.
        drop(io::stderr().write_all(what.as_bytes()));
    }
}

/// A document with the shape and the order of fields that it has in JSON. Serialized directly, an
/// enum would become a tag of YAML.
fn tree(document: &impl Serialize) -> serde_yaml::Value {
    let json = serde_json::to_string(document).expect("results are plain data");
    serde_json::from_str(&json).expect("it was written as JSON")
}

/// Each document begins with a separator, because some commands write several.
fn yaml(document: &impl Serialize) -> String {
    format!("---\n{}", serde_yaml::to_string(&tree(document)).expect("results are plain data"))
}

/// Formats a number of bytes, like `1.4 MiB`.
pub fn bytes(number: u64) -> String {
    walrus_types::size::Size(number).to_string()
}

/// Formats a duration with its two largest units, like `3 h 12 min`.
pub fn age(ms: u64) -> String {
    let ms = if ms < 1_000 { ms } else { ms - ms % 1_000 };
    walrus_types::time::short_span(std::time::Duration::from_millis(ms))
}

/// Formats a time by RFC 3339, in UTC.
pub fn clock(at: TimestampMs) -> String {
    let Utc { year, month, day, hour, minute, second } = at.into();
    format!("{year:04}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}Z")
}

/// Joins items with commas.
pub fn list(items: impl IntoIterator<Item = impl Display>) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(",")
}

/// Formats the plan of a change.
pub fn plan(preview: &Preview) -> String {
    let refusals: Vec<String> = preview.refusals.iter().map(ToString::to_string).collect();
    sections(&[
        ("Changes", &preview.changes),
        ("Effects", &preview.effects),
        ("Warnings", &preview.warnings),
        ("Not known", &preview.unknowns),
        ("Rejected", &refusals),
    ])
}

/// The lists that have lines, each under its title.
pub fn sections(all: &[(&str, &[String])]) -> String {
    let mut text = String::new();
    for (title, lines) in all {
        if !lines.is_empty() {
            text += &format!("{title}:\n");
        }
        for line in *lines {
            text += &format!("  {}\n", printable(line));
        }
    }
    if text.is_empty() { "nothing to change\n".to_owned() } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_moment_is_told_in_utc() {
        for (ms, expected) in [
            (0, "1970-01-01T00:00:00Z"),
            (-1, "1969-12-31T23:59:59Z"),
            (951_782_400_000, "2000-02-29T00:00:00Z"),
            (951_868_799_999, "2000-02-29T23:59:59Z"),
            (4_107_542_400_000, "2100-03-01T00:00:00Z"),
            (1_767_268_800_000, "2026-01-01T12:00:00Z"),
        ] {
            assert_eq!(clock(TimestampMs(ms)), expected);
        }
    }

    #[test]
    fn a_table_is_as_wide_as_its_cells() {
        let head = [("ID", Flush::Left), ("COUNT", Flush::Right), ("LAST", Flush::Left)];
        let rows =
            [vec!["n1".into(), "7".into(), "x".into()], vec!["node".into(), "1000000".into()]];
        let expected = "ID      COUNT  LAST\nn1          7  x\nnode  1000000  -\n";
        assert_eq!(table(&head, &rows), expected);
        let rows = [vec!["a\nb".into(), "1".into(), "\u{1b}[2J\u{202e}".into()]];
        let expected = "ID    COUNT  LAST\na\\nb      1  \\u{1b}[2J\\u{202e}\n";
        assert_eq!(table(&head, &rows), expected);
    }

    #[test]
    fn a_time_has_its_two_greatest_units() {
        for (ms, expected) in [
            (0, "0 s"),
            (999, "999 ms"),
            (1_999, "1 s"),
            (127_000, "2 min 7 s"),
            (3_600_000, "1 h"),
            (11_520_000, "3 h 12 min"),
            (7 * 86_400_000 - 1, "6 d 23 h"),
        ] {
            assert_eq!(age(ms), expected);
        }
    }

    #[test]
    fn bytes_have_three_digits_or_so() {
        for (number, expected) in [
            (0, "0 B"),
            (1023, "1023 B"),
            (1024, "1.0 KiB"),
            (1_536_000, "1.4 MiB"),
            (500 << 30, "500 GiB"),
            (u64::MAX, "16383 PiB"),
        ] {
            assert_eq!(bytes(number), expected);
        }
    }
}
