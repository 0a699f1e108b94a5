//! A terminal backend that sends few bytes, for slow SSH connections.
//!
//! In addition to ratatui's backend, it sends only the changed attributes of a style, in one
//! sequence; omits invisible attributes of spaces; erases runs of spaces; and uses the shorter
//! sequence for cursor moves. After characters whose width depends on the terminal, it sets the
//! cursor position explicitly.

use std::io::{self, Write};

use ratatui::{
    backend::{Backend, ClearType, CrosstermBackend, WindowSize},
    buffer::Cell,
    layout::{Position, Size},
    style::{Color, Modifier},
};

/// Minimum number of spaces for which erasing is shorter than writing.
const ERASED_MIN: u16 = 6;

/// The backend; `W` is the output to the terminal.
#[derive(Debug)]
pub struct Terse<W: Write> {
    inner: CrosstermBackend<W>,
    /// Whether the cursor is hidden, so that this is sent only once.
    is_hidden: bool,
    /// Buffer for one frame.
    bytes: Vec<u8>,
}

impl<W: Write> Terse<W> {
    pub const fn new(out: W) -> Self {
        Self { inner: CrosstermBackend::new(out), is_hidden: false, bytes: Vec::new() }
    }
}

impl<W: Write> Write for Terse<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        Write::write(&mut self.inner, bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Write::flush(&mut self.inner)
    }
}

impl<W: Write> Backend for Terse<W> {
    type Error = io::Error;

    fn draw<'a, I>(&mut self, content: I) -> io::Result<()>
    where
        I: Iterator<Item = (u16, u16, &'a Cell)>,
    {
        let mut pen = Pen::default();
        self.bytes.clear();
        for (x, y, cell) in content {
            pen.put(&mut self.bytes, (x, y), cell);
        }
        pen.blanks(&mut self.bytes);
        pen.restyle(&mut self.bytes, Look::default());
        self.inner.write_all(&self.bytes)
    }

    fn hide_cursor(&mut self) -> io::Result<()> {
        if std::mem::replace(&mut self.is_hidden, true) {
            return Ok(());
        }
        self.inner.hide_cursor()
    }

    fn show_cursor(&mut self) -> io::Result<()> {
        self.is_hidden = false;
        self.inner.show_cursor()
    }

    fn get_cursor_position(&mut self) -> io::Result<Position> {
        self.inner.get_cursor_position()
    }

    fn set_cursor_position<P: Into<Position>>(&mut self, position: P) -> io::Result<()> {
        self.inner.set_cursor_position(position)
    }

    fn clear(&mut self) -> io::Result<()> {
        self.inner.clear()
    }

    fn clear_region(&mut self, region: ClearType) -> io::Result<()> {
        self.inner.clear_region(region)
    }

    fn size(&self) -> io::Result<Size> {
        self.inner.size()
    }

    fn window_size(&mut self) -> io::Result<WindowSize> {
        self.inner.window_size()
    }

    fn flush(&mut self) -> io::Result<()> {
        Backend::flush(&mut self.inner)
    }
}

/// The style of a cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Look {
    ink: Color,
    paper: Color,
    modifier: Modifier,
}

impl Default for Look {
    fn default() -> Self {
        Self { ink: Color::Reset, paper: Color::Reset, modifier: Modifier::empty() }
    }
}

/// The state of the terminal while a frame is written. Each frame starts with the default style.
#[derive(Debug, Default)]
struct Pen {
    look: Look,
    /// Position of the cursor, and whether it is certain.
    at: Option<((u16, u16), bool)>,
    /// Pending spaces with the default style: position and count.
    blanks: Option<((u16, u16), u16)>,
}

impl Pen {
    fn put(&mut self, out: &mut Vec<u8>, at: (u16, u16), cell: &Cell) {
        let mut look = Look { ink: cell.fg, paper: cell.bg, modifier: cell.modifier };
        let is_blank = cell.symbol() == " ";
        if is_blank && look.paper == Color::Reset && look.modifier.difference(UNSEEN).is_empty() {
            let next = self.blanks.map(|((x, y), count)| ((x, y), count, (x + count, y)));
            match next {
                Some((from, count, next)) if next == at => self.blanks = Some((from, count + 1)),
                _ => {
                    self.blanks(out);
                    self.blanks = Some((at, 1));
                }
            }
            return;
        }
        self.blanks(out);
        if is_blank && look.modifier.difference(UNSEEN).is_empty() {
            // Of a space only the background is visible.
            look.ink = self.look.ink;
            look.modifier = self.look.modifier & UNSEEN;
        }
        self.go(out, at);
        self.restyle(out, look);
        self.write(out, cell.symbol());
    }

    fn write(&mut self, out: &mut Vec<u8>, sign: &str) {
        out.extend_from_slice(sign.as_bytes());
        let is_plain = sign.len() == 1;
        self.at = self.at.map(|((x, y), certain)| ((x + 1, y), certain && is_plain));
    }

    /// Writes the pending spaces.
    fn blanks(&mut self, out: &mut Vec<u8>) {
        let Some((at, count)) = self.blanks.take() else { return };
        self.go(out, at);
        let seen = self.look.modifier.difference(UNSEEN);
        if self.look.paper != Color::Reset || !seen.is_empty() {
            self.restyle(out, Look::default());
        }
        if count >= ERASED_MIN {
            number(out, b"\x1b[", count, b"X");
        } else {
            (0..count).for_each(|_| self.write(out, " "));
        }
    }

    /// Moves the cursor.
    fn go(&mut self, out: &mut Vec<u8>, (x, y): (u16, u16)) {
        match self.at {
            Some((at, _)) if at == (x, y) => return,
            Some(((from, row), true)) if row == y && from + 1 == x => {
                out.extend_from_slice(b"\x1b[C");
            }
            Some(((from, row), true)) if row == y && from < x => {
                number(out, b"\x1b[", x - from, b"C");
            }
            Some(((_, row), _)) if row == y => number(out, b"\x1b[", x + 1, b"G"),
            _ if x == 0 => number(out, b"\x1b[", y + 1, b"H"),
            _ => {
                number(out, b"\x1b[", y + 1, b"");
                number(out, b";", x + 1, b"H");
            }
        }
        self.at = Some(((x, y), true));
    }

    fn restyle(&mut self, out: &mut Vec<u8>, look: Look) {
        if self.look == look {
            return;
        }
        // Chooses the shorter sequence: the difference to the current style, or a reset and the
        // full style.
        let begin = out.len();
        out.extend_from_slice(b"\x1b[");
        difference(self.look, look, out);
        let changed = out.len() - begin;
        out.extend_from_slice(b"\x1b[");
        difference(Look::default(), look, out);
        if out.len() - begin - changed < changed {
            out.drain(begin..begin + changed);
        } else {
            out.truncate(begin + changed);
            // Removes the leading semicolon.
            out.remove(begin + 2);
        }
        if look == Look::default() {
            out.truncate(begin + 2);
        }
        out.push(b'm');
        self.look = look;
    }
}

/// Attributes that are invisible on a space.
const UNSEEN: Modifier = Modifier::BOLD.union(Modifier::DIM).union(Modifier::ITALIC);

/// Modifiers with the codes that switch them on and off.
const MODIFIERS: [(Modifier, u8, u8); 9] = [
    (Modifier::BOLD, 1, 22),
    (Modifier::DIM, 2, 22),
    (Modifier::ITALIC, 3, 23),
    (Modifier::UNDERLINED, 4, 24),
    (Modifier::SLOW_BLINK, 5, 25),
    (Modifier::RAPID_BLINK, 6, 25),
    (Modifier::REVERSED, 7, 27),
    (Modifier::HIDDEN, 8, 28),
    (Modifier::CROSSED_OUT, 9, 29),
];

/// Writes the parameters that change one style to another, each after a semicolon.
fn difference(before: Look, now: Look, out: &mut Vec<u8>) {
    let mut has = before.modifier;
    for (modifier, _, off) in MODIFIERS {
        if has.contains(modifier) && !now.modifier.contains(modifier) {
            number(out, b";", off.into(), b"");
            // One code can switch off two modifiers.
            let ended = MODIFIERS.iter().filter(|(.., other)| *other == off);
            ended.for_each(|(modifier, ..)| has.remove(*modifier));
        }
    }
    for (modifier, on, _) in MODIFIERS {
        if now.modifier.contains(modifier) && !has.contains(modifier) {
            number(out, b";", on.into(), b"");
        }
    }
    if before.ink != now.ink {
        color(now.ink, 30, out);
    }
    if before.paper != now.paper {
        color(now.paper, 40, out);
    }
}

/// Writes the parameters of a colour; `base` is 30 for foreground and 40 for background.
fn color(color: Color, base: u16, out: &mut Vec<u8>) {
    let of_sixteen = match color {
        Color::Reset => 9,
        Color::Rgb(red, green, blue) => {
            number(out, b";", base + 8, b";2");
            return [red, green, blue]
                .iter()
                .for_each(|part| number(out, b";", (*part).into(), b""));
        }
        Color::Indexed(index) => {
            number(out, b";", base + 8, b";5");
            return number(out, b";", index.into(), b"");
        }
        Color::Black => 0,
        Color::Red => 1,
        Color::Green => 2,
        Color::Yellow => 3,
        Color::Blue => 4,
        Color::Magenta => 5,
        Color::Cyan => 6,
        Color::Gray => 7,
        Color::DarkGray => 60,
        Color::LightRed => 61,
        Color::LightGreen => 62,
        Color::LightYellow => 63,
        Color::LightBlue => 64,
        Color::LightMagenta => 65,
        Color::LightCyan => 66,
        Color::White => 67,
    };
    number(out, b";", base + of_sixteen, b"");
}

/// Writes a number between two strings.
fn number(out: &mut Vec<u8>, before: &[u8], number: u16, after: &[u8]) {
    out.extend_from_slice(before);
    let mut unit = [10_000, 1_000, 100, 10].into_iter().find(|unit| number >= *unit).unwrap_or(1);
    while unit > 0 {
        out.push(b'0' + u8::try_from(number / unit % 10).unwrap_or(0));
        unit /= 10;
    }
    out.extend_from_slice(after);
}

#[cfg(test)]
mod tests;
