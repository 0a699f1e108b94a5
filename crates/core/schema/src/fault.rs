//! What is wrong with a schema or a payload, and where.

use std::fmt::{self, Display, Write as _};

/// A message is cut to this length, because it may quote a long input.
const WHY_BYTES_MAX: usize = 500;
/// The same limit for each step of a path.
const STEP_BYTES_MAX: usize = 80;

/// Why a schema or a payload is rejected. It is shown as `/path/to/field: reason`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// The innermost step comes first, because each level adds its step while the walk returns.
    path: Vec<String>,
    why: String,
    is_undecided: bool,
}

/// Why a decoded record may not be what its producer meant, as a sentence for people.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Doubt(pub String);

impl Fault {
    pub(crate) fn new(why: impl Display) -> Self {
        Self { path: Vec::new(), why: truncated(why, WHY_BYTES_MAX), is_undecided: false }
    }

    /// The fault of a walk that has reached a limit.
    pub(crate) fn undecided(why: impl Display) -> Self {
        Self { is_undecided: true, ..Self::new(why) }
    }

    /// Whether a limit has ended the work before a verdict, so that nothing is known to be wrong.
    pub fn is_undecided(&self) -> bool {
        self.is_undecided
    }

    /// The same fault, seen from one level further out.
    pub(crate) fn at(mut self, step: impl Display) -> Self {
        self.path.push(truncated(step, STEP_BYTES_MAX));
        self
    }
}

impl Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for step in self.path.iter().rev() {
            write!(f, "/{step}")?;
        }
        if !self.path.is_empty() {
            f.write_str(": ")?;
        }
        f.write_str(&self.why)
    }
}

impl std::error::Error for Fault {}

/// Returns a fault with this message unless the condition holds.
macro_rules! require {
    ($holds:expr, $($why:tt)+) => {{
        let holds: bool = $holds;
        if !holds {
            return Err($crate::fault::Fault::new(format_args!($($why)+)));
        }
    }};
}
pub(crate) use require;

/// Makes `attempts` until one succeeds.
///
/// If all fail, the fault with the longest path is returned, because that alternative was probably
/// the intended one. If no attempt gets below the top level, the fault is `none_fits`.
pub(crate) fn first_success<T>(
    attempts: impl Iterator<Item = Result<T, Fault>>,
    none_fits: impl FnOnce() -> Fault,
) -> Result<T, Fault> {
    let mut deepest: Option<Fault> = None;
    for attempt in attempts {
        let Err(fault) = attempt else { return attempt };
        let depth_max = deepest.as_ref().map_or(0, |deepest| deepest.path.len());
        if fault.path.len() > depth_max {
            deepest = Some(fault);
        }
    }
    Err(deepest.unwrap_or_else(none_fits))
}

/// The first `bytes_max` bytes of `text`. The rest is never formatted, because it may be megabytes.
fn truncated(text: impl Display, bytes_max: usize) -> String {
    let mut limited = LimitedText { text: String::new(), bytes_max };
    if write!(limited, "{text}").is_err() {
        limited.text.push('…');
    }
    limited.text
}

/// A text that takes what fits, and then stops the formatter with an error.
struct LimitedText {
    text: String,
    bytes_max: usize,
}

impl fmt::Write for LimitedText {
    fn write_str(&mut self, more: &str) -> fmt::Result {
        let fitting_bytes = more.floor_char_boundary(self.bytes_max - self.text.len());
        self.text.push_str(&more[..fitting_bytes]);
        if fitting_bytes == more.len() { Ok(()) } else { Err(fmt::Error) }
    }
}
