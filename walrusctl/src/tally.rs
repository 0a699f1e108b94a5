//! A line on the terminal that counts records while they are read or written.

use std::{
    io::{self, IsTerminal as _},
    time::{Duration, Instant},
};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use walrus_admin_api::finding;

use crate::out::{Console, bytes};

/// Formats a count, like `1 record`.
pub fn records(count: u64) -> String {
    finding::count(count, "record")
}

/// The line; empty where standard error is not a terminal.
#[derive(Debug)]
pub struct Tally {
    bar: Option<ProgressBar>,
    began: Instant,
}

impl Tally {
    /// Starts to count. `is_wanted` is false where something else uses the terminal.
    pub fn new(console: &Console, is_wanted: bool) -> Self {
        let is_shown = is_wanted && !console.is_quiet() && io::stderr().is_terminal();
        let bar = is_shown.then(|| {
            let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
            let style = ProgressStyle::with_template("{spinner} {msg} {elapsed}");
            bar.set_style(style.expect("the template is a constant"));
            bar.enable_steady_tick(Duration::from_millis(100));
            bar
        });
        Self { bar, began: Instant::now() }
    }

    /// Updates the line with the total of records and bytes.
    pub fn at(&self, count: u64, moved: u64) {
        if let Some(bar) = &self.bar {
            let ms = u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX).max(1);
            let rate = count.saturating_mul(1_000) / ms;
            bar.set_message(format!("{}, {}, {rate} records/s", records(count), bytes(moved)));
        }
    }
}

impl Drop for Tally {
    fn drop(&mut self) {
        if let Some(bar) = &self.bar {
            bar.finish_and_clear();
        }
    }
}
