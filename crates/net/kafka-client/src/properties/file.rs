//! The keys and values of a properties file.
//!
//! A backslash begins an escape for `java.util.Properties`, and is an ordinary character for the
//! tools of librdkafka. A file does not say for which it was written, so it is read in both ways.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use crate::secret_file;

/// The characters that Java takes for white space.
const BLANKS: [char; 3] = [' ', '\t', '\x0c'];

/// Values by their keys, which are in lower case.
type Values = BTreeMap<String, String>;

/// The content of a properties file. It has no `Debug`, because it contains passwords.
pub(super) struct Properties<'a> {
    java: Values,
    /// These values have all their backslashes, except one that continues a line.
    written: Values,
    file: &'a Path,
}

impl<'a> Properties<'a> {
    pub(super) fn read(file: &'a Path) -> Result<Self, String> {
        Ok(Self::parse(secret_file::read(file)?.expose(), file))
    }

    pub(super) fn parse(text: &str, file: &'a Path) -> Self {
        Self { java: java_values(text), written: written_values(text), file }
    }

    /// Lets each key with `prefix` replace the same key without it.
    pub(super) fn prefer(&mut self, prefix: &str) {
        for values in [&mut self.java, &mut self.written] {
            let mut preferred = Vec::new();
            for (key, value) in &*values {
                if let Some(key) = key.strip_prefix(prefix) {
                    preferred.push((key.to_owned(), value.clone()));
                }
            }
            values.extend(preferred);
        }
    }

    /// All keys with their values, as Java reads them.
    pub(super) fn entries(&self) -> impl Iterator<Item = (&str, &str)> {
        self.java.iter().map(|(key, value)| (key.as_str(), value.as_str()))
    }

    /// The value of the first of `keys` that is set, as Java reads it. Java and librdkafka often
    /// differ in their keys.
    pub(super) fn get(&self, keys: &[&str]) -> Option<&str> {
        first(&self.java, keys)
    }

    /// The same value with its backslashes.
    pub(super) fn as_written(&self, keys: &[&str]) -> Option<&str> {
        first(&self.written, keys)
    }

    /// Each reading of each of `keys`, for a caller that can try which password is right.
    pub(super) fn passwords(&self, keys: &[&str]) -> Vec<&str> {
        let mut passwords = Vec::new();
        for key in keys {
            passwords.extend(self.get(&[key]));
            passwords.extend(self.as_written(&[key]));
        }
        passwords.dedup();
        passwords
    }

    /// The value in upper case; empty if it is not set.
    pub(super) fn word(&self, keys: &[&str]) -> String {
        self.get(keys).unwrap_or_default().to_uppercase()
    }

    /// The path in the first of `keys` that is not empty. A relative path begins at the directory
    /// of the file. Its backslashes are escapes, unless a file has them in its name.
    pub(super) fn path(&self, keys: &[&str]) -> Option<PathBuf> {
        let key = keys.iter().find(|key| self.get(&[key]).is_some_and(|path| !path.is_empty()))?;
        let whole = |path| self.file.with_file_name(path);
        let written = self.as_written(&[key]).map(whole).filter(|path| path.is_file());
        written.or_else(|| self.get(&[key]).map(whole))
    }
}

fn first<'a>(values: &'a Values, keys: &[&str]) -> Option<&'a str> {
    keys.iter().find_map(|key| values.get(*key)).map(String::as_str)
}

fn is_comment(line: &str) -> bool {
    line.starts_with(['#', '!'])
}

fn written_values(text: &str) -> Values {
    let lines: Vec<&str> = text.lines().map(str::trim).filter(|line| !is_comment(line)).collect();
    // A backslash at the end of a line continues it, unless the line is a comment.
    let joined = lines.join("\n").replace("\\\n", "");
    let mut values = Values::new();
    for line in joined.lines() {
        if let Some((key, value)) = line.split_once(['=', ':']) {
            values.insert(key.trim().to_lowercase(), value.trim().to_owned());
        }
    }
    values
}

fn java_values(text: &str) -> Values {
    let mut values = Values::new();
    for line in logical_lines(text) {
        let (key, rest) = line.split_at(key_length(&line));
        let rest = rest.trim_start_matches(BLANKS);
        let value = rest.strip_prefix(['=', ':']).unwrap_or(rest);
        // Kafka's clients remove the white space around each value.
        values.insert(unescaped(key).to_lowercase(), unescaped(value).trim().to_owned());
    }
    values
}

/// The lines that have a key, each joined with those that continue it.
fn logical_lines(text: &str) -> Vec<String> {
    let mut lines = Vec::new();
    let mut line = String::new();
    for part in text.replace("\r\n", "\n").split(['\r', '\n']) {
        let part = part.trim_start_matches(BLANKS);
        if line.is_empty() && is_comment(part) {
            continue;
        }
        line.push_str(part);
        let backslashes = part.len() - part.trim_end_matches('\\').len();
        if backslashes % 2 == 1 {
            line.pop();
        } else {
            lines.push(std::mem::take(&mut line));
        }
    }
    lines.push(line);
    lines.retain(|line| !line.is_empty());
    lines
}

/// A key ends before the first separator or blank that is not escaped.
fn key_length(line: &str) -> usize {
    let mut is_escaped = false;
    for (at, character) in line.char_indices() {
        if !is_escaped && (matches!(character, '=' | ':') || BLANKS.contains(&character)) {
            return at;
        }
        is_escaped = !is_escaped && character == '\\';
    }
    line.len()
}

fn unescaped(text: &str) -> String {
    // Two escapes may be the halves of one character, so the text is collected in UTF-16.
    let mut units: Vec<u16> = Vec::new();
    let mut rest = text;
    while let Some((before, escape)) = rest.split_once('\\') {
        units.extend(before.encode_utf16());
        if let Some((unit, after)) = unicode_escape(escape) {
            units.push(unit);
            rest = after;
            continue;
        }
        let mut characters = escape.chars();
        let meant = match characters.next() {
            Some('t') => '\t',
            Some('n') => '\n',
            Some('r') => '\r',
            Some('f') => '\x0c',
            Some(other) => other,
            None => '\\',
        };
        units.extend_from_slice(meant.encode_utf16(&mut [0; 2]));
        rest = characters.as_str();
    }
    units.extend(rest.encode_utf16());
    String::from_utf16_lossy(&units)
}

/// Reads a `u` with four hexadecimal digits, and returns their number and the text after them.
fn unicode_escape(escape: &str) -> Option<(u16, &str)> {
    let (digits, after) = escape.strip_prefix('u')?.split_at_checked(4)?;
    if !digits.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return None;
    }
    Some((u16::from_str_radix(digits, 16).ok()?, after))
}
