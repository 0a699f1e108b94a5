//! Takes characters and numbers from the start of a pattern.

/// The part of a pattern that is still to be read. A copy marks a place to return to.
#[derive(Debug, Clone, Copy)]
pub(super) struct Scanner<'a> {
    pub(super) rest: &'a str,
}

impl<'a> Scanner<'a> {
    pub(super) fn peek(self) -> Option<char> {
        self.rest.chars().next()
    }

    pub(super) fn take(&mut self) -> Option<char> {
        let first = self.peek()?;
        self.rest = &self.rest[first.len_utf8()..];
        Some(first)
    }

    /// Takes `expected` if it comes next.
    pub(super) fn skip(&mut self, expected: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(expected) else { return false };
        self.rest = rest;
        true
    }

    /// Takes the characters for which `holds` is true.
    pub(super) fn take_while(&mut self, holds: impl Fn(char) -> bool) -> &'a str {
        let length = self.rest.find(|character| !holds(character)).unwrap_or(self.rest.len());
        let (taken, rest) = self.rest.split_at(length);
        self.rest = rest;
        taken
    }

    /// Takes a decimal number. A number that is too large counts as the largest one.
    pub(super) fn decimal(&mut self) -> Option<usize> {
        let digits = self.take_while(|character| character.is_ascii_digit());
        if digits.is_empty() { None } else { Some(digits.parse().unwrap_or(usize::MAX)) }
    }

    /// Takes exactly `count` hexadecimal digits, or nothing.
    pub(super) fn hexadecimal(&mut self, count: usize) -> Option<u32> {
        let (digits, rest) = self.rest.split_at_checked(count)?;
        if digits.starts_with('+') {
            return None;
        }
        let number = u32::from_str_radix(digits, 16).ok()?;
        self.rest = rest;
        Some(number)
    }

    /// Takes the name of a group and the `>` after it.
    pub(super) fn group_name(&mut self) -> Option<&'a str> {
        let name = self.take_while(|letter| letter.is_alphanumeric() || "_$".contains(letter));
        (!name.is_empty() && self.skip(">")).then_some(name)
    }
}
