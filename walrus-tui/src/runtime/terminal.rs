//! The terminal: switches it to the console's mode, draws, and always restores it.

use std::{
    io::{self, BufWriter, Stdout, Write as _},
    sync::atomic::{AtomicBool, Ordering},
};

use crossterm::{
    clipboard::CopyToClipboard,
    cursor,
    event::{DisableBracketedPaste, DisableMouseCapture, EnableBracketedPaste, EnableMouseCapture},
    execute, queue,
    style::ResetColor,
    terminal::{
        BeginSynchronizedUpdate, Clear, ClearType, EndSynchronizedUpdate, EnterAlternateScreen,
        LeaveAlternateScreen, disable_raw_mode, enable_raw_mode,
    },
};
use ratatui::{Terminal, buffer::Buffer};

use super::Terse;

/// Exit status after a panic.
const PANICKED: i32 = 101;

/// Whether the terminal must be restored.
static TAKEN: AtomicBool = AtomicBool::new(false);

/// The terminal in the console's mode.
pub(super) struct Screen {
    terminal: Terminal<Terse<BufWriter<Stdout>>>,
}

impl Screen {
    /// Switches the terminal to the console's mode. A panic restores it before the message is
    /// printed.
    pub(super) fn enter() -> io::Result<Self> {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |panic| {
            restore();
            before(panic);
            // Without one of its threads the console would show outdated data.
            std::process::exit(PANICKED);
        }));
        take()?;
        Ok(Self { terminal: terminal()? })
    }

    /// Takes the terminal again after another program has used it.
    pub(super) fn resume(&mut self, has_mouse: bool) -> io::Result<()> {
        take()?;
        self.mouse(has_mouse)?;
        // A new terminal knows nothing of the screen, and so it draws all of it.
        execute!(io::stdout(), Clear(ClearType::All))?;
        self.terminal = terminal()?;
        Ok(())
    }

    /// Draws a frame, as one atomic update if the terminal supports that.
    pub(super) fn draw(&mut self, picture: impl FnOnce(&mut Buffer)) -> io::Result<()> {
        queue!(self.terminal.backend_mut(), BeginSynchronizedUpdate)?;
        self.terminal.draw(|frame| picture(frame.buffer_mut()))?;
        queue!(self.terminal.backend_mut(), EndSynchronizedUpdate)?;
        self.terminal.backend_mut().flush()
    }
}

impl Screen {
    /// Number of columns and rows.
    pub(super) fn size(&self) -> io::Result<(u16, u16)> {
        self.terminal.size().map(|size| (size.width, size.height))
    }

    /// Enables or disables the mouse.
    pub(super) fn mouse(&mut self, takes: bool) -> io::Result<()> {
        match takes {
            true => execute!(io::stdout(), EnableMouseCapture),
            false => execute!(io::stdout(), DisableMouseCapture),
        }
    }

    /// Copies a text to the clipboard through the terminal (OSC 52).
    pub(super) fn copy(&mut self, text: &str) -> io::Result<()> {
        execute!(io::stdout(), CopyToClipboard::to_clipboard_from(text))
    }
}

fn take() -> io::Result<()> {
    TAKEN.store(true, Ordering::SeqCst);
    enable_raw_mode()?;
    execute!(io::stdout(), EnterAlternateScreen, EnableBracketedPaste, cursor::Hide)
}

fn terminal() -> io::Result<Terminal<Terse<BufWriter<Stdout>>>> {
    Terminal::new(Terse::new(BufWriter::with_capacity(64 << 10, io::stdout())))
}

impl Drop for Screen {
    fn drop(&mut self) {
        restore();
    }
}

/// Restores the terminal. Further calls do nothing.
pub fn restore() {
    if !TAKEN.swap(false, Ordering::SeqCst) {
        return;
    }
    // Continues after errors, to restore as much as possible.
    drop(execute!(
        io::stdout(),
        EndSynchronizedUpdate,
        DisableMouseCapture,
        DisableBracketedPaste,
        ResetColor,
        LeaveAlternateScreen,
        cursor::Show
    ));
    drop(disable_raw_mode());
}
