//! What has to be known about the text of a file before the library parses it.

use std::borrow::Cow;

use super::known::CONFLUENT_META;
use crate::fault::{Fault, require};

/// The parser copies the options of `extensions 1, 2, 3 [...]` for each range. This limits the text
/// of all such copies in a file.
const COPIED_OPTION_BYTES_MAX: usize = 100_000;

/// The text as the library needs it: without a byte-order mark, and with the import that the
/// converters of Confluent omit.
pub(super) fn prepared(text: &str) -> Result<Cow<'_, str>, Fault> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let code = code_of(text);
    require!(
        copied_option_bytes(&code) <= COPIED_OPTION_BYTES_MAX,
        "the options that its extension ranges share exceed {COPIED_OPTION_BYTES_MAX} bytes; join \
         the ranges"
    );
    let lacks_import = |text: &str| text.contains("(confluent.") && !text.contains(CONFLUENT_META);
    // A comment must not prevent the import. It can cause one, because the import is part of the
    // identity of schemas that are stored.
    if lacks_import(&code) || lacks_import(text) {
        // The import comes last, so that faults have the right line numbers.
        return Ok(Cow::Owned(format!("{text}\nimport '{CONFLUENT_META}';")));
    }
    Ok(Cow::Borrowed(text))
}

/// `text` without its comments, and without the square brackets inside its strings.
fn code_of(mut text: &str) -> String {
    let mut code = String::new();
    while let Some(start) = text.find(['/', '#', '"', '\'']) {
        let (before, rest) = text.split_at(start);
        code.push_str(before);
        let length = if rest.starts_with("//") || rest.starts_with('#') {
            rest.find('\n').unwrap_or(rest.len())
        } else if let Some(comment) = rest.strip_prefix("/*") {
            comment.find("*/").map_or(rest.len(), |end| end + "/**/".len())
        } else if rest.starts_with('/') {
            code.push('/');
            1
        } else {
            let length = literal_length(rest);
            code.push_str(&rest[..length].replace(['[', ']'], "_"));
            length
        };
        text = &rest[length..];
    }
    code + text
}

/// The length of the string at the start of `text`, with its quotes.
fn literal_length(text: &str) -> usize {
    let quote = text.bytes().next();
    let mut is_escaped = false;
    for (position, byte) in text.bytes().enumerate().skip(1) {
        if byte == b'\n' || (Some(byte) == quote && !is_escaped) {
            return position + 1;
        }
        is_escaped = byte == b'\\' && !is_escaped;
    }
    text.len()
}

/// Counts each byte in square brackets once for each comma in the list before them.
fn copied_option_bytes(code: &str) -> usize {
    let mut copied = 0_usize;
    let mut commas = 0;
    let mut depth = 0_usize;
    for byte in code.bytes() {
        match byte {
            b'[' => depth += 1,
            b']' => depth = depth.saturating_sub(1),
            _ if depth > 0 => copied = copied.saturating_add(commas),
            b',' => commas += 1,
            b';' | b':' | b'=' | b'{' | b'}' => commas = 0,
            _ => {}
        }
    }
    copied
}
