//! Colours and characters. Every colour has a character or a word with the same meaning, for
//! terminals without colours and for colour-blind users.

use ratatui::style::{Color, Modifier, Style};

use walrus_admin_client::context::Colour;

use crate::{model::change::Level, view::Tone};

/// How many colours a terminal has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Colors {
    /// Only bold, dim and reverse.
    None,
    /// The 16 standard colours, in the terminal's palette.
    #[default]
    Sixteen,
    True,
}

/// Colours and character set.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Theme {
    /// Colours that the terminal supports.
    pub colors: Colors,
    /// Whether to use only ASCII characters.
    pub ascii: bool,
}

/// Blue, violet, cyan, pink, and paler and darker shades of them. Green, amber and red are not among
/// them, because those mean levels.
const NODES_TRUE: [(u8, u8, u8); 8] = [
    (76, 141, 255),
    (186, 140, 255),
    (72, 202, 228),
    (232, 130, 205),
    (158, 186, 255),
    (130, 100, 220),
    (52, 140, 175),
    (214, 196, 235),
];
const NODES_SIXTEEN: [Color; 6] = [
    Color::LightBlue,
    Color::Magenta,
    Color::Cyan,
    Color::LightMagenta,
    Color::Blue,
    Color::LightCyan,
];

impl Theme {
    /// The next theme in the cycle.
    #[must_use]
    pub const fn next(self) -> Self {
        let colors = match self.colors {
            Colors::True => Colors::Sixteen,
            Colors::Sixteen => Colors::None,
            Colors::None => Colors::True,
        };
        Self { colors, ..self }
    }

    /// The name in messages.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self.colors {
            Colors::None => "none",
            Colors::Sixteen => "sixteen",
            Colors::True => "all",
        }
    }

    /// The header of a context with its own colour.
    #[must_use]
    pub fn bar_of(self, colour: Colour) -> Style {
        let Colour { red, green, blue } = colour;
        match self.colors {
            Colors::None => self.bar(),
            Colors::Sixteen => Style::new().fg(Color::White).bg(match colour.nearest() {
                "red" => Color::Red,
                "orange" | "yellow" => Color::Yellow,
                "green" => Color::Green,
                "cyan" => Color::Cyan,
                "blue" => Color::Blue,
                "magenta" => Color::Magenta,
                _ => Color::DarkGray,
            }),
            Colors::True => {
                let light = u32::from(red) * 3 + u32::from(green) * 6 + u32::from(blue);
                let ink =
                    if light > 1_500 { Color::Rgb(10, 14, 20) } else { Color::Rgb(245, 248, 252) };
                Style::new().fg(ink).bg(Color::Rgb(red, green, blue))
            }
        }
    }

    /// Plain text.
    #[must_use]
    pub fn text(self) -> Style {
        Style::new()
    }

    /// Less important text: column titles, labels, units.
    #[must_use]
    pub fn dim(self) -> Style {
        match self.colors {
            Colors::None => Style::new().add_modifier(Modifier::DIM),
            Colors::Sixteen => Style::new().fg(Color::DarkGray),
            Colors::True => Style::new().fg(Color::Rgb(125, 132, 142)),
        }
    }

    /// Important text.
    #[must_use]
    pub fn strong(self) -> Style {
        Style::new().add_modifier(Modifier::BOLD)
    }

    /// The header.
    #[must_use]
    pub fn bar(self) -> Style {
        match self.colors {
            Colors::None => Style::new().add_modifier(Modifier::REVERSED),
            Colors::Sixteen => Style::new().fg(Color::White).bg(Color::Blue),
            Colors::True => Style::new().fg(Color::Rgb(235, 240, 248)).bg(Color::Rgb(32, 58, 96)),
        }
    }

    /// The selected row. With 24-bit colours the cells keep theirs.
    #[must_use]
    pub fn chosen(self) -> Style {
        match self.colors {
            Colors::None => Style::new().add_modifier(Modifier::REVERSED),
            Colors::Sixteen => Style::new().fg(Color::Black).bg(Color::Gray),
            Colors::True => Style::new().bg(Color::Rgb(46, 60, 84)).add_modifier(Modifier::BOLD),
        }
    }

    /// The style of a severity.
    #[must_use]
    pub fn level(self, level: Level) -> Style {
        let color = match (self.colors, level) {
            (Colors::None, Level::Info) => return Style::new(),
            (Colors::None, _) => return Style::new().add_modifier(Modifier::BOLD),
            (Colors::Sixteen, Level::Info) => Color::Green,
            (Colors::Sixteen, Level::Warn) => Color::Yellow,
            (Colors::Sixteen, Level::Error) => Color::LightRed,
            (Colors::True, Level::Info) => Color::Rgb(84, 196, 130),
            (Colors::True, Level::Warn) => Color::Rgb(240, 178, 60),
            (Colors::True, Level::Error) => Color::Rgb(255, 99, 88),
        };
        Style::new().fg(color)
    }

    /// The colour of a node, by its index.
    #[must_use]
    pub fn node(self, place: usize) -> Style {
        match self.colors {
            Colors::None => Style::new(),
            Colors::Sixteen => Style::new().fg(NODES_SIXTEEN[place % NODES_SIXTEEN.len()]),
            Colors::True => {
                let (red, green, blue) = NODES_TRUE[place % NODES_TRUE.len()];
                Style::new().fg(Color::Rgb(red, green, blue))
            }
        }
    }

    /// The style of what a view describes.
    #[must_use]
    pub fn tone(self, tone: Tone) -> Style {
        match (tone, self.colors) {
            (Tone::Plain, _) | (Tone::Amount, Colors::None) => self.text(),
            (Tone::Dim, _) => self.dim(),
            (Tone::Strong, _) => self.strong(),
            (Tone::Level(level), _) => self.level(level),
            (Tone::Node(place), _) => self.node(place),
            (Tone::Amount, Colors::Sixteen) => Style::new().fg(Color::Gray),
            (Tone::Amount, Colors::True) => Style::new().fg(Color::Rgb(150, 168, 194)),
        }
    }

    /// The same for a large area, which would glare in the colour of text.
    #[must_use]
    pub fn fill(self, tone: Tone) -> Style {
        let style = self.tone(tone);
        let Some(Color::Rgb(red, green, blue)) = style.fg else { return style };
        let darker = |part: u8| part - part / 4;
        style.fg(Color::Rgb(darker(red), darker(green), darker(blue)))
    }

    /// Boxes, axes and connections.
    #[must_use]
    pub fn faint(self) -> Style {
        if self.colors == Colors::True {
            Style::new().fg(Color::Rgb(78, 88, 104))
        } else {
            self.dim()
        }
    }

    /// The title of a box, over its line.
    #[must_use]
    pub fn heading(self) -> Style {
        Style::new().fg(Color::Reset).remove_modifier(Modifier::DIM)
    }

    /// The current tab.
    #[must_use]
    pub fn current(self) -> Style {
        self.bar().add_modifier(Modifier::BOLD)
    }

    /// The current screen of that tab.
    #[must_use]
    pub fn underlined(self) -> Style {
        self.strong().add_modifier(Modifier::UNDERLINED)
    }

    #[must_use]
    pub fn sign(self, level: Level) -> &'static str {
        match (level, self.ascii) {
            (Level::Info, false) => "✔",
            (Level::Info, true) => "+",
            (Level::Warn, _) => "!",
            (Level::Error, false) => "✗",
            (Level::Error, true) => "X",
        }
    }

    /// Characters for eight heights of a bar, lowest first.
    #[must_use]
    pub const fn heights(self) -> [&'static str; 8] {
        if self.ascii {
            ["_", ".", "-", "-", "=", "=", "#", "#"]
        } else {
            ["▁", "▂", "▃", "▄", "▅", "▆", "▇", "█"]
        }
    }

    /// The character for a height from 0 to 1.
    #[must_use]
    #[expect(clippy::cast_possible_truncation, reason = "it is between 0 and 7")]
    #[expect(clippy::cast_sign_loss, reason = "it is between 0 and 7")]
    pub fn height(self, share: f32) -> &'static str {
        self.heights()[(share.clamp(0.0, 1.0) * 7.0).round() as usize]
    }

    /// Chooses the Unicode or the ASCII version of a character.
    #[must_use]
    pub const fn glyph(self, utf8: &'static str, ascii: &'static str) -> &'static str {
        if self.ascii { ascii } else { utf8 }
    }
}
