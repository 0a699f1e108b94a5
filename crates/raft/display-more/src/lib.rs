//! Stands in for the crate of this name, with which openraft writes its log lines. That one has
//! the time zones of the world for one function that openraft does not call, and builds a regular
//! expression engine to make them.

use std::{
    collections::BTreeSet,
    fmt::{self, Display, Formatter},
};

/// How many elements of a list are written where the caller does not say.
const SHOWN_MAX: usize = 5;

/// An option as its value, or `None`.
pub trait DisplayOptionExt {
    /// What can be written.
    fn display(&self) -> impl Display;
}

impl<T: Display> DisplayOptionExt for Option<T> {
    fn display(&self) -> impl Display {
        fmt::from_fn(|out| match self {
            Some(value) => value.fmt(out),
            None => out.write_str("None"),
        })
    }
}

/// A result as `Ok(value)` or `Err(error)`.
pub trait DisplayResultExt {
    /// What can be written.
    fn display(&self) -> impl Display;
}

impl<T: Display, E: Display> DisplayResultExt for Result<T, E> {
    fn display(&self) -> impl Display {
        fmt::from_fn(|out| match self {
            Ok(value) => write!(out, "Ok({value})"),
            Err(error) => write!(out, "Err({error})"),
        })
    }
}

/// A slice as `[1,2,..,9]`: its first elements and the last.
pub trait DisplaySliceExt {
    /// What can be written, with five elements at most.
    fn display(&self) -> impl Display {
        self.display_n(SHOWN_MAX)
    }

    /// The same with `n` elements at most.
    fn display_n(&self, n: usize) -> impl Display;
}

impl<T: Display> DisplaySliceExt for [T] {
    fn display_n(&self, n: usize) -> impl Display {
        fmt::from_fn(move |out| list(out, ('[', ']'), self.iter(), n))
    }
}

/// A set as `{1,2,..,9}`: its first elements and the last.
pub trait DisplayBTreeSetExt {
    /// What can be written, with five elements at most.
    fn display(&self) -> impl Display {
        self.display_n(SHOWN_MAX)
    }

    /// The same with `n` elements at most.
    fn display_n(&self, n: usize) -> impl Display;
}

impl<T: Display> DisplayBTreeSetExt for BTreeSet<T> {
    fn display_n(&self, n: usize) -> impl Display {
        fmt::from_fn(move |out| list(out, ('{', '}'), self.iter(), n))
    }
}

fn list<T: Display>(
    out: &mut Formatter<'_>,
    (open, close): (char, char),
    all: impl ExactSizeIterator<Item = T>,
    n: usize,
) -> fmt::Result {
    let count = all.len();
    write!(out, "{open}")?;
    for (index, one) in all.enumerate() {
        let is_last = index + 1 == count;
        match index {
            0 if n > 0 => write!(out, "{one}")?,
            _ if index + 1 < n || (is_last && index < n) => write!(out, ",{one}")?,
            _ if is_last => write!(out, ",..,{one}")?,
            _ => {}
        }
    }
    write!(out, "{close}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lists_are_cut_before_their_last_element() {
        let cases = [(0, "[]"), (1, "[1]"), (5, "[1,2,3,4,5]"), (6, "[1,2,3,4,..,6]")];
        for (count, expected) in cases {
            let list: Vec<i32> = (1..=count).collect();
            assert_eq!(list.as_slice().display().to_string(), expected);
            let set: BTreeSet<i32> = list.into_iter().collect();
            assert_eq!(set.display().to_string(), expected.replace('[', "{").replace(']', "}"));
        }
        assert_eq!([1, 2, 3, 4].display_n(2).to_string(), "[1,..,4]");
    }

    #[test]
    fn values_are_written_as_themselves() {
        assert_eq!(Some(1).display().to_string(), "1");
        assert_eq!(None::<i32>.display().to_string(), "None");
        assert_eq!(Ok::<_, i32>(1).display().to_string(), "Ok(1)");
        assert_eq!(Err::<i32, _>("x").display().to_string(), "Err(x)");
    }
}
