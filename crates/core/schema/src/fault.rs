//! What is wrong with a schema or a payload, and where.

use std::fmt::{self, Display, Write as _};

/// Messages quote their input, which may be long.
const WHY_BYTES_MAX: usize = 500;
const STEP_BYTES_MAX: usize = 80;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// The innermost step first.
    path: Vec<String>,
    why: String,
}

impl Fault {
    pub(crate) fn new(why: impl Display) -> Self {
        Self { path: Vec::new(), why: cut(why, WHY_BYTES_MAX) }
    }

    /// The same fault, seen from one level further out.
    pub(crate) fn at(mut self, step: impl Display) -> Self {
        self.path.push(cut(step, STEP_BYTES_MAX));
        self
    }
}

impl Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.path.iter().rev().try_for_each(|step| write!(f, "/{step}"))?;
        write!(f, "{}{}", if self.path.is_empty() { "" } else { ": " }, self.why)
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

/// The first success. Otherwise the deepest fault, since that alternative was probably meant, or
/// `none` if all fail at once.
pub(crate) fn any(
    tries: impl Iterator<Item = Result<(), Fault>>,
    none: impl FnOnce() -> Fault,
) -> Result<(), Fault> {
    let mut deepest: Option<Fault> = None;
    for result in tries {
        let Err(fault) = result else { return Ok(()) };
        if fault.path.len() > deepest.as_ref().map_or(0, |it| it.path.len()) {
            deepest = Some(fault);
        }
    }
    Err(deepest.unwrap_or_else(none))
}

fn cut(text: impl Display, room: usize) -> String {
    struct Short(String, usize);

    impl fmt::Write for Short {
        fn write_str(&mut self, more: &str) -> fmt::Result {
            let fits = more.floor_char_boundary(self.1 - self.0.len());
            self.0.push_str(&more[..fits]);
            if fits == more.len() { Ok(()) } else { Err(fmt::Error) }
        }
    }

    let mut short = Short(String::new(), room);
    if write!(short, "{text}").is_err() {
        short.0.push('…');
    }
    short.0
}
