//! Reads the text of JSON. Only the escapes in strings are left to serde_json, because it hands
//! over a number after it has rounded it.

use std::fmt::Display;

use super::{Mapping, Number, Ordered};
use crate::fault::Fault;

/// The levels of arrays and objects. An optional Avro record in a field takes four of them, so the
/// limit on nested types is reached before this one.
const DEPTH_MAX: usize = 400;

/// Reads JSON by RFC 8259. A repeated key is rejected, because one of its values would be lost.
pub(crate) fn parse(text: &str) -> Result<Ordered, Fault> {
    Reader { text, rest: text, syntax: Syntax::Strict }.whole_text()
}

/// Also reads what the parsers of Avro accept: a byte-order mark, comments, and a repeated key,
/// whose last value counts. A bare `NaN`, `Infinity` or `-Infinity` is read as a string.
pub(crate) fn parse_leniently(text: &str) -> Result<Ordered, Fault> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    Reader { text, rest: text, syntax: Syntax::Lenient }.whole_text()
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Syntax {
    Strict,
    Lenient,
}

struct Reader<'a> {
    text: &'a str,
    /// The end of `text` that is still to be read.
    rest: &'a str,
    syntax: Syntax,
}

impl Reader<'_> {
    fn whole_text(mut self) -> Result<Ordered, Fault> {
        let value = self.value(0)?;
        self.skip_space()?;
        if !self.rest.is_empty() {
            return Err(self.not_json("more text follows the value"));
        }
        Ok(value)
    }

    /// Reads a value that stands inside `depth` arrays and objects.
    fn value(&mut self, depth: usize) -> Result<Ordered, Fault> {
        if depth > DEPTH_MAX {
            return Err(Fault::new(format_args!(
                "it exceeds the limit of {DEPTH_MAX} nested arrays and objects"
            )));
        }
        if self.take('[')? {
            self.array(depth + 1)
        } else if self.take('{')? {
            self.object(depth + 1)
        } else if self.rest.starts_with('"') {
            self.string().map(Ordered::String)
        } else {
            self.word()
        }
    }

    fn array(&mut self, depth: usize) -> Result<Ordered, Fault> {
        let mut elements = Vec::new();
        while !self.take(']')? {
            if !elements.is_empty() && !self.take(',')? {
                return Err(self.not_json("expected `,` or `]`"));
            }
            elements.push(self.value(depth)?);
        }
        elements.shrink_to_fit();
        Ok(elements.into())
    }

    fn object(&mut self, depth: usize) -> Result<Ordered, Fault> {
        let mut entries = Mapping::new();
        while !self.take('}')? {
            if !entries.is_empty() && !self.take(',')? {
                return Err(self.not_json("expected `,` or `}`"));
            }
            let key = self.string()?;
            if self.syntax == Syntax::Strict && entries.contains_key(&key) {
                return Err(self.fault_here(format_args!("the key {key:?} occurs twice")));
            }
            if !self.take(':')? {
                return Err(self.not_json("expected `:`"));
            }
            entries.insert(key, self.value(depth)?);
        }
        entries.shrink_to_fit();
        Ok(entries.into())
    }

    fn string(&mut self) -> Result<String, Fault> {
        self.skip_space()?;
        if !self.rest.starts_with('"') {
            return Err(self.not_json("expected a key in double quotes"));
        }
        let mut strings = serde_json::Deserializer::from_str(self.rest).into_iter();
        let Some(Ok(string)) = strings.next() else {
            let why = "a string has no end, a control character or an invalid escape";
            return Err(self.not_json(why));
        };
        self.rest = &self.rest[strings.byte_offset()..];
        Ok(string)
    }

    /// Reads a number, or a word like `true`.
    fn word(&mut self) -> Result<Ordered, Fault> {
        let after = self.rest.trim_start_matches(|character: char| {
            character.is_ascii_alphanumeric() || matches!(character, '+' | '-' | '.')
        });
        let word = &self.rest[..self.rest.len() - after.len()];
        let value = match word {
            "null" => Ordered::Null,
            "true" => Ordered::Bool(true),
            "false" => Ordered::Bool(false),
            "NaN" | "Infinity" | "-Infinity" if self.syntax == Syntax::Lenient => word.into(),
            _ => Ordered::Number(Number::new(word).ok_or_else(|| self.not_json("expected value"))?),
        };
        self.rest = after;
        Ok(value)
    }

    /// Skips white space, and then `sign` if that follows.
    fn take(&mut self, sign: char) -> Result<bool, Fault> {
        self.skip_space()?;
        let Some(after) = self.rest.strip_prefix(sign) else { return Ok(false) };
        self.rest = after;
        Ok(true)
    }

    fn skip_space(&mut self) -> Result<(), Fault> {
        loop {
            self.rest = self.rest.trim_start_matches([' ', '\t', '\n', '\r']);
            if self.syntax == Syntax::Strict {
                return Ok(());
            }
            if let Some(comment) = self.rest.strip_prefix("//") {
                self.rest = comment.split_once(['\n', '\r']).map_or("", |(_, after)| after);
            } else if let Some(comment) = self.rest.strip_prefix("/*") {
                let Some((_, after)) = comment.split_once("*/") else {
                    return Err(self.not_json("a comment has no end"));
                };
                self.rest = after;
            } else {
                return Ok(());
            }
        }
    }

    fn not_json(&self, why: &str) -> Fault {
        self.fault_here(format_args!("it is not JSON: {why}"))
    }

    fn fault_here(&self, why: impl Display) -> Fault {
        let before = &self.text[..self.text.len() - self.rest.len()];
        let line = before.matches('\n').count() + 1;
        let column = before.chars().rev().take_while(|character| *character != '\n').count() + 1;
        Fault::new(format_args!("{why} at line {line} column {column}"))
    }
}
