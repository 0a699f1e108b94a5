//! Writes the console as an asciicast (version 2). Times are simulated, so the same command always
//! writes the same file.

use std::{cell::RefCell, io, rc::Rc, time::Duration};

use ratatui::{
    Terminal, TerminalOptions, Viewport,
    backend::{Backend as _, CrosstermBackend},
    layout::Rect,
};
use walrus_types::UptimeMs;

use crate::{
    app::{App, Message},
    source::{
        Update,
        replay::Replay,
        simulated::{STEP_MS, Simulated},
    },
    ui::frame,
};

/// Maximum number of frames, because a recording may be long.
const FRAMES_MAX: usize = 20_000;
/// Timestamp in the header, constant so that the file is reproducible.
const BEGAN: u64 = 1_767_268_800;

/// Why a frame was not added.
#[derive(Debug, thiserror::Error)]
pub enum CastError {
    #[error("the cast would have more than {FRAMES_MAX} frames: use a higher --speed")]
    TooLong,
    #[error("cannot draw a frame: {0}")]
    Draw(#[from] io::Error),
}

/// A buffer with the bytes that the terminal receives.
#[derive(Debug, Clone, Default)]
struct Sent(Rc<RefCell<Vec<u8>>>);

impl io::Write for Sent {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().extend(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// An asciicast that is being written.
#[derive(Debug)]
pub struct Cast {
    terminal: Terminal<CrosstermBackend<Sent>>,
    sent: Sent,
    written: String,
    frames: usize,
}

impl Cast {
    /// Starts a cast with this terminal size.
    ///
    /// # Errors
    /// The terminal backend failed.
    pub fn new((columns, rows): (u16, u16)) -> io::Result<Self> {
        // Standard output is not a terminal here, but the player of the cast supports colours.
        crossterm::style::force_color_output(true);
        let options = TerminalOptions { viewport: Viewport::Fixed(Rect::new(0, 0, columns, rows)) };
        let sent = Sent::default();
        let terminal = Terminal::with_options(CrosstermBackend::new(sent.clone()), options)?;
        let head = serde_json::json!({
            "version": 2, "width": columns, "height": rows, "timestamp": BEGAN,
            "env": { "TERM": "xterm-256color" },
        });
        Ok(Self { terminal, sent, written: format!("{head}\n"), frames: 0 })
    }

    /// Adds a frame at `ms`.
    ///
    /// # Errors
    /// The terminal backend failed, or there are more than [`FRAMES_MAX`] frames.
    pub fn draw(&mut self, app: &mut App, ms: u64) -> Result<(), CastError> {
        if self.frames == FRAMES_MAX {
            return Err(CastError::TooLong);
        }
        let drawn = self.terminal.draw(|frame| {
            frame::draw(app, frame.buffer_mut());
        });
        drawn?;
        self.terminal.backend_mut().flush()?;
        let bytes = std::mem::take(&mut *self.sent.0.borrow_mut());
        let mut text = String::from_utf8_lossy(&bytes).into_owned();
        if self.frames == 0 {
            text.insert_str(0, "\x1b[2J\x1b[?25l");
        }
        self.frames += 1;
        let text = serde_json::Value::from(text);
        let seconds = ms / 1_000;
        let rest = ms % 1_000;
        self.written += &format!("[{seconds}.{rest:03}, \"o\", {text}]\n");
        Ok(())
    }

    /// The asciicast file.
    #[must_use]
    pub fn written(&self) -> &str {
        &self.written
    }
}

/// Records the simulated cluster for this time.
pub fn demo(
    app: &mut App,
    simulated: &mut Simulated,
    lasts: Duration,
) -> impl FnMut(&mut Cast) -> Result<(), CastError> {
    move |cast| {
        let mut ms = 0;
        while Duration::from_millis(ms) <= lasts {
            simulated.step();
            let now = UptimeMs(ms);
            drop(app.update(Message::Update(Update::Snapshot(simulated.shared())), now));
            for detail in app.details() {
                drop(app.update(Message::Update(simulated.tell(&detail)), now));
            }
            cast.draw(app, ms)?;
            ms += STEP_MS;
        }
        Ok(())
    }
}

/// Records a replay from start to end.
pub fn replay<R: io::Read>(
    app: &mut App,
    recording: &mut Replay<R>,
) -> impl FnMut(&mut Cast) -> Result<(), CastError> {
    move |cast| {
        super::read(app, recording);
        let mut ms = 0;
        loop {
            drop(app.update(Message::Tick, UptimeMs(ms)));
            cast.draw(app, ms)?;
            if app.is_held() {
                return Ok(());
            }
            ms += app.stays_ms();
        }
    }
}
