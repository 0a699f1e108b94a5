//! Escapes names and values for URLs, terminals and tables. Groups and clients may have any name.

use std::{borrow::Cow, fmt::Write as _};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// Escapes a name for a path segment or a query parameter.
pub fn escape(name: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_');
    utf8_percent_encode(name, ESCAPED).to_string()
}

/// The inverse of [`escape`]; `None` for text that `escape` cannot return.
pub fn unescape(escaped: &str) -> Option<String> {
    let name = percent_decode_str(escaped).decode_utf8().ok()?;
    // The library keeps a `%` that no two digits follow.
    (name.len() + 2 * escaped.matches('%').count() == escaped.len()).then(|| name.into_owned())
}

/// Escapes text of a user for one line of output: line ends, control characters, direction marks
/// and invisible characters become `\n` or `\u{1b}`.
pub fn printable(text: &str) -> Cow<'_, str> {
    escaped(text, is_hidden)
}

/// Like [`printable`], but keeps line ends.
pub fn printable_lines(text: &str) -> Cow<'_, str> {
    escaped(text, |character| character != '\n' && is_hidden(character))
}

/// Like [`printable`], for bytes such as a record's value: bytes that are not UTF-8 become `\xff`.
/// Keeps tabs.
pub fn printable_bytes(bytes: &[u8]) -> Cow<'_, str> {
    let is_escaped = |character| character != '\t' && is_hidden(character);
    if let Ok(text) = str::from_utf8(bytes) {
        return escaped(text, is_escaped);
    }
    let mut shown = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        shown.push_str(&escaped(chunk.valid(), is_escaped));
        for byte in chunk.invalid() {
            write!(shown, "\\x{byte:02x}").expect("a String takes all");
        }
    }
    Cow::Owned(shown)
}

/// Quotes a word for a command that a person may copy into a shell.
pub fn in_shell(word: &str) -> Cow<'_, str> {
    let is_plain =
        |character: char| character.is_ascii_alphanumeric() || "-_.,:=@/+%".contains(character);
    if !word.is_empty() && word.chars().all(is_plain) {
        return Cow::Borrowed(word);
    }
    Cow::Owned(format!("'{}'", word.replace('\'', r"'\''")))
}

fn escaped(text: &str, is_escaped: impl Fn(char) -> bool) -> Cow<'_, str> {
    let Some(first) = text.find(&is_escaped) else { return Cow::Borrowed(text) };
    let (plain, rest) = text.split_at(first);
    let mut shown = plain.to_owned();
    for character in rest.chars() {
        if is_escaped(character) {
            shown.extend(character.escape_default());
        } else {
            shown.push(character);
        }
    }
    Cow::Owned(shown)
}

/// Control characters, direction marks and characters without a shape. Not the two joiners that
/// Persian words and emoji need.
fn is_hidden(character: char) -> bool {
    character.is_control()
        || matches!(
            character,
            '\u{ad}'
                | '\u{61c}'
                | '\u{180e}'
                | '\u{200b}'
                | '\u{200e}'..='\u{200f}'
                | '\u{2028}'..='\u{202e}'
                | '\u{2060}'..='\u{206f}'
                | '\u{feff}'
                | '\u{fff9}'..='\u{fffb}'
                | '\u{e0000}'..='\u{e007f}'
        )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_shown_of_a_name_is_one_line_in_which_every_character_is_seen() {
        for (name, expected) in [
            ("orders-1 é 日本", "orders-1 é 日本"),
            ("DOMAIN\\user \"a\"", "DOMAIN\\user \"a\""),
            ("a\u{1b}[2J\u{7}", "a\\u{1b}[2J\\u{7}"),
            ("a\n  next: rm\r\t", "a\\n  next: rm\\r\\t"),
            ("\u{202e}cba\u{200f}", "\\u{202e}cba\\u{200f}"),
            ("\u{9b}31m\u{2028}", "\\u{9b}31m\\u{2028}"),
            ("a\u{301} \u{1f469}\u{200d}\u{1f4bb}", "a\u{301} \u{1f469}\u{200d}\u{1f4bb}"),
        ] {
            assert_eq!(printable(name), expected);
            assert_eq!(printable(expected), expected, "it may be shown by several in turn");
        }
        assert_eq!(printable_lines("a\n\u{1b}b\n"), "a\n\\u{1b}b\n");
        assert_eq!(printable_bytes(b"a\tb\n\xffc\x1b"), "a\tb\\n\\xffc\\u{1b}");
    }

    #[test]
    fn any_name_comes_back_as_it_went_and_is_one_part_of_a_path() {
        for name in ["", "orders", "a/b", "..", "100%", "a b?c&d=e#f", "näme", "\0"] {
            let escaped = escape(name);
            assert_eq!(unescape(&escaped).as_deref(), Some(name));
            assert!(!escaped.contains(['/', '.', '?', '&', ' ']), "{escaped}");
        }
        assert_eq!(unescape("a.b-c"), Some("a.b-c".into()), "who needs no escapes writes none");
        for wrong in ["%", "%2", "%zz", "%ff", "%+1"] {
            assert_eq!(unescape(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn a_word_is_quoted_if_a_shell_would_change_it() {
        for (word, expected) in [
            ("topic:orders", "topic:orders"),
            ("CN=a,O=b", "CN=a,O=b"),
            ("topic:orders*", "'topic:orders*'"),
            ("a b", "'a b'"),
            ("it's", r"'it'\''s'"),
            ("", "''"),
        ] {
            assert_eq!(in_shell(word), expected);
        }
    }
}
