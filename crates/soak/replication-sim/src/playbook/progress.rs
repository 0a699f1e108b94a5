//! Shows the progress of a search: one line that changes on a terminal, a line now and then in a pipe.

use std::{
    io::{self, IsTerminal as _, Write},
    ops::ControlFlow,
    time::Duration,
};

use super::Progress;

/// The time between two lines in a pipe.
const LINE_EVERY: Duration = Duration::from_secs(10);

/// Writes the progress of a search.
#[derive(Debug)]
pub struct ProgressLine<W> {
    out: W,
    is_terminal: bool,
    /// When the next line is written to a pipe.
    due: Duration,
}

impl ProgressLine<io::Stderr> {
    /// Writes to standard error.
    #[must_use]
    pub fn stderr() -> Self {
        Self { is_terminal: io::stderr().is_terminal(), out: io::stderr(), due: LINE_EVERY }
    }
}

impl<W: Write> ProgressLine<W> {
    /// Ends the search if nobody reads any more.
    pub fn show(&mut self, progress: &Progress) -> ControlFlow<()> {
        let written = if self.is_terminal {
            write!(self.out, "\r{progress}\x1b[K")
        } else if progress.took >= self.due {
            self.due = progress.took + LINE_EVERY;
            writeln!(self.out, "{progress}")
        } else {
            Ok(())
        };
        if written.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    }

    /// Clears the line of a terminal.
    pub fn end(mut self) {
        if self.is_terminal {
            drop(write!(self.out, "\r\x1b[K"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pipe_gets_a_plain_line_every_ten_seconds() {
        let mut out = Vec::new();
        let mut line = ProgressLine { out: &mut out, is_terminal: false, due: LINE_EVERY };
        for seeds in 1..=25 {
            let progress =
                Progress { seeds, took: Duration::from_secs(seeds), ..Progress::default() };
            assert!(line.show(&progress).is_continue());
        }
        line.end();
        let text = String::from_utf8(out).unwrap();
        let seeds: Vec<&str> = text.lines().filter_map(|line| line.split(',').next()).collect();
        assert_eq!(seeds, ["10 seeds", "20 seeds"], "{text}");
    }
}
