//! The last steps of a world, to understand why a seed failed.

use std::collections::VecDeque;

/// The number of steps that are kept.
const LINES_MAX: usize = 60;

/// What to do with the steps of a world.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Steps {
    /// Ignore them, because formatting them takes most of the time. A seed that fails is simulated
    /// again.
    Ignored,
    /// Keep the last ones.
    Kept,
    /// Also print all of them.
    Printed,
}

#[derive(Debug)]
pub(crate) struct Trace {
    lines: VecDeque<String>,
    steps: Steps,
}

impl Trace {
    pub(crate) const fn new(steps: Steps) -> Self {
        Self { lines: VecDeque::new(), steps }
    }

    #[expect(clippy::print_stdout, reason = "the user has asked for a trace")]
    pub(crate) fn note(&mut self, line: impl FnOnce() -> String) {
        if self.steps == Steps::Ignored {
            return;
        }
        let line = line();
        if self.steps == Steps::Printed {
            println!("{line}");
        }
        if self.lines.len() == LINES_MAX {
            self.lines.pop_front();
        }
        self.lines.push_back(line);
    }

    pub(crate) fn lines(self) -> Vec<String> {
        self.lines.into()
    }
}
