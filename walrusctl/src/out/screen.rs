//! The terminal of standard output, and output that waits to be drawn on it.

use std::{
    io,
    sync::{Arc, Mutex, PoisonError},
};

use super::Console;

/// The size of a terminal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Screen {
    pub columns: usize,
    pub rows: usize,
}

impl Screen {
    /// `None` for a pipe or a file, and for a terminal that does not know its size.
    pub fn of_stdout() -> Option<Self> {
        let size = rustix::termios::tcgetwinsize(io::stdout()).ok()?;
        if size.ws_col == 0 || size.ws_row == 0 {
            return None;
        }
        Some(Self { columns: size.ws_col.into(), rows: size.ws_row.into() })
    }
}

/// The output of one list.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Held {
    /// What belongs on standard output.
    pub results: Vec<u8>,
    /// What belongs on standard error.
    pub messages: String,
}

impl Console {
    /// A console with the same flags that collects its output.
    pub(crate) fn holding(&self) -> Self {
        Self {
            listing: self.listing.clone(),
            // The user may have resized the window.
            width: Screen::of_stdout().map(|screen| screen.columns),
            observing: Arc::clone(&self.observing),
            held: Some(Mutex::default()),
            ..Self::new(self.output, self.quiet)
        }
    }

    pub(crate) fn into_held(self) -> Held {
        self.held.unwrap_or_default().into_inner().unwrap_or_else(PoisonError::into_inner)
    }
}
