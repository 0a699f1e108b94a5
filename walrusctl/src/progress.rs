//! A progress line: redrawn on a terminal, otherwise repeated every few seconds.

use std::{
    io::{self, IsTerminal as _},
    time::{Duration, Instant},
};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use walrus_admin_api::printable;

use crate::out::Console;

/// Shortest time between two lines where standard error is not a terminal.
const REPEAT: Duration = Duration::from_secs(5);

/// The progress line; dropping it clears it.
#[derive(Debug)]
pub struct Progress<'a> {
    console: &'a Console,
    /// `None` where standard error is not a terminal.
    bar: Option<ProgressBar>,
    what: String,
    total: u64,
    said: Option<(Instant, String)>,
}

impl<'a> Progress<'a> {
    /// Shows 0 of `total`.
    pub fn new(console: &'a Console, what: impl Into<String>, total: u64) -> Self {
        let bar = (!console.is_quiet() && io::stderr().is_terminal()).then(|| {
            let bar = ProgressBar::with_draw_target(Some(total), ProgressDrawTarget::stderr());
            let style = ProgressStyle::with_template(
                "{spinner} {prefix} [{bar:30}] {pos}/{len} {msg} {elapsed}",
            );
            bar.set_style(style.expect("the template is a constant").progress_chars("=> "));
            bar.enable_steady_tick(Duration::from_millis(100));
            bar
        });
        let what: String = what.into();
        let what = printable(&what).into_owned();
        if let Some(bar) = &bar {
            bar.set_prefix(what.clone());
        }
        Self { console, bar, what, total, said: None }
    }

    /// Updates the line. `total` grows if `done` exceeds it.
    pub fn at(&mut self, done: u64, detail: &str) {
        self.total = self.total.max(done);
        let total = self.total;
        let detail = printable(detail);
        if let Some(bar) = &self.bar {
            bar.set_length(total);
            bar.set_position(done);
            bar.set_message(detail.into_owned());
            return;
        }
        let gap = if detail.is_empty() { "" } else { ": " };
        let line = format!("{}: {done} of {total}{gap}{detail}", self.what);
        let is_new =
            self.said.as_ref().is_none_or(|(at, said)| *said != line && at.elapsed() >= REPEAT);
        if is_new {
            self.console.note(&line);
            self.said = Some((Instant::now(), line));
        }
    }
}

impl Drop for Progress<'_> {
    fn drop(&mut self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}

/// A progress line for work of which only the remainder is known. It appears with the first update,
/// whose remainder becomes the total. Dropping it clears it.
#[derive(Debug)]
pub struct Countdown<'a> {
    console: &'a Console,
    what: &'static str,
    line: Option<Progress<'a>>,
}

impl<'a> Countdown<'a> {
    /// Shows nothing yet.
    pub const fn new(console: &'a Console, what: &'static str) -> Self {
        Self { console, what, line: None }
    }

    /// Updates the line with the amount that is `left`.
    pub fn at(&mut self, left: u64, detail: &str) {
        let line = self.line.get_or_insert_with(|| Progress::new(self.console, self.what, left));
        let done = line.total.saturating_sub(left);
        line.at(done, detail);
    }
}
