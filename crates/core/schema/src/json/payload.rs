//! Reads JSON from bytes.

use std::{borrow::Cow, fmt::Display};

use serde::de::{DeserializeOwned, IgnoredAny};

use super::{
    number::Number,
    value::{Property, Value},
};
use crate::fault::{Fault, require};

/// The levels of arrays and objects in a payload that is validated.
const DEPTH_MAX: usize = 128;

pub(crate) fn read<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Fault> {
    let text = str::from_utf8(bytes).map_err(not_json)?;
    serde_json::from_str(text).map_err(not_json)
}

/// Appends `payload` to `out` as one line, if it is JSON. It is not compared with its schema.
pub(crate) fn decode(payload: &[u8], out: &mut Vec<u8>) -> Result<(), Fault> {
    read::<IgnoredAny>(payload)?;
    // A line end in a string is escaped, so each of these bytes is only white space.
    out.extend(payload.iter().filter(|byte| !matches!(byte, b'\n' | b'\r')));
    Ok(())
}

/// Reads a payload with all digits of its numbers, which serde_json would round.
pub(super) fn read_exactly(payload: &[u8]) -> Result<Value<'_>, Fault> {
    let text = str::from_utf8(payload).map_err(not_json)?;
    serde_json::from_str::<IgnoredAny>(text).map_err(not_json)?;
    Splitter { rest: text }.value(0)
}

/// Takes apart a text whose syntax is checked, so that commas and colons say nothing new.
struct Splitter<'a> {
    rest: &'a str,
}

impl<'a> Splitter<'a> {
    /// Reads a value that stands inside `depth` arrays and objects.
    fn value(&mut self, depth: usize) -> Result<Value<'a>, Fault> {
        require!(depth <= DEPTH_MAX, "it exceeds the limit of {DEPTH_MAX} nested levels");
        if self.take('[') {
            let mut items = Vec::new();
            while !self.take(']') {
                items.push(self.value(depth + 1)?);
            }
            return Ok(Value::Array(fitted(items).into()));
        }
        if self.take('{') {
            let mut properties = Vec::new();
            while !self.take('}') {
                properties.push(Property { name: self.string()?, value: self.value(depth + 1)? });
            }
            return Ok(Value::object(fitted(properties)));
        }
        if self.rest.starts_with('"') {
            return self.string().map(Value::String);
        }
        let is_end = |byte: u8| byte.is_ascii_whitespace() || matches!(byte, b',' | b']' | b'}');
        let length = self.rest.bytes().position(is_end).unwrap_or(self.rest.len());
        let (word, rest) = self.rest.split_at(length);
        self.rest = rest;
        match word {
            "null" => Ok(Value::Null),
            "true" => Ok(Value::Bool(true)),
            "false" => Ok(Value::Bool(false)),
            _ => Number::new(word)
                .map(Value::Number)
                .ok_or_else(|| Fault::new("the exponent of a number exceeds the limit of 32 bits")),
        }
    }

    fn string(&mut self) -> Result<Cow<'a, str>, Fault> {
        let inside = &self.rest[1..];
        if let Some(length) = inside.bytes().position(|byte| matches!(byte, b'"' | b'\\'))
            && let Some(rest) = inside[length..].strip_prefix('"')
        {
            self.rest = rest;
            return Ok(Cow::Borrowed(&inside[..length]));
        }
        let mut strings = serde_json::Deserializer::from_str(self.rest).into_iter();
        let Some(Ok(unescaped)) = strings.next() else {
            return Err(not_json("a string has half of a surrogate pair"));
        };
        self.rest = &self.rest[strings.byte_offset()..];
        Ok(Cow::Owned(unescaped))
    }

    /// Skips to the next value or bracket, and takes it if it is `bracket`.
    fn take(&mut self, bracket: char) -> bool {
        self.rest = self.rest.trim_start_matches([' ', '\t', '\n', '\r', ',', ':']);
        let Some(rest) = self.rest.strip_prefix(bracket) else { return false };
        self.rest = rest;
        true
    }
}

/// Moves a short list into a block of its own size. An allocator may not reuse what shrinking
/// frees, and a payload can have a million such lists.
fn fitted<T>(mut list: Vec<T>) -> Vec<T> {
    const SHORT: usize = 64;
    if list.len() > SHORT || list.len() == list.capacity() {
        return list;
    }
    let mut exact = Vec::with_capacity(list.len());
    exact.append(&mut list);
    exact
}

fn not_json(why: impl Display) -> Fault {
    Fault::new(format_args!("it is not JSON: {why}"))
}
