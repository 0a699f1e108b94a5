//! Splits a typed command into words.
//!
//! A shell removes quotes and backslashes wherever they stand, which would turn pasted JSON or a
//! name like `DOMAIN\user` into other text. Here quotes count only around a whole word, or around
//! the value in `KEY=VALUE` and `TYPE:NAME`. Everything else stays as it was typed.

const QUOTES: [char; 2] = ['\'', '"'];

/// All words; `None` if a quote is not closed at the end of a word.
#[must_use]
pub(crate) fn split(typed: &str) -> Option<Vec<String>> {
    let mut words = Vec::new();
    let mut rest = typed.trim_start();
    while !rest.is_empty() {
        let (word, after) = first(rest)?;
        words.push(word);
        rest = after;
    }
    Some(words)
}

/// The first word, and the text from the second one on.
#[must_use]
pub(crate) fn first(typed: &str) -> Option<(String, &str)> {
    let typed = typed.trim_start();
    let (key, value) = typed.split_at(key_length(typed));
    if !value.starts_with(QUOTES) {
        let (word, rest) = typed.split_once(char::is_whitespace).unwrap_or((typed, ""));
        return (!word.is_empty()).then(|| (word.to_owned(), rest.trim_start()));
    }
    let (content, rest) = unquoted(value)?;
    let ends_word = rest.is_empty() || rest.starts_with(char::is_whitespace);
    ends_word.then(|| (format!("{key}{content}"), rest.trim_start()))
}

/// The rest of a command as one value: as it was typed, or without the quotes around all of it.
#[must_use]
pub(crate) fn value(typed: &str) -> Option<String> {
    if !typed.starts_with(QUOTES) {
        return (!typed.is_empty()).then(|| typed.to_owned());
    }
    let (content, rest) = unquoted(typed)?;
    rest.trim().is_empty().then_some(content)
}

/// The length of `KEY=` or `TYPE:` at the start, or 0.
fn key_length(typed: &str) -> usize {
    let rest = typed.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || "-_.".contains(c));
    if rest.starts_with(['=', ':']) { typed.len() - rest.len() + 1 } else { 0 }
}

/// The content of the quotes at the start, and the text after them.
fn unquoted(typed: &str) -> Option<(String, &str)> {
    let quote = typed.chars().next()?;
    // These are the ways of a shell to write a quote or a backslash inside quotes.
    let escapes: &[(&str, char)] =
        if quote == '"' { &[("\\\"", '"'), ("\\\\", '\\')] } else { &[("'\\''", '\'')] };
    let mut content = String::new();
    let mut rest = &typed[1..];
    loop {
        if let Some((escape, meant)) = escapes.iter().find(|(escape, _)| rest.starts_with(escape)) {
            content.push(*meant);
            rest = &rest[escape.len()..];
            continue;
        }
        let character = rest.chars().next()?;
        rest = &rest[character.len_utf8()..];
        if character == quote {
            return Some((content, rest));
        }
        content.push(character);
    }
}

#[cfg(test)]
mod tests {
    use walrus_admin_api::in_shell;

    use super::*;

    #[test]
    fn only_quotes_around_a_word_or_a_value_are_removed() {
        let cases: &[(&str, Option<&[&str]>)] = &[
            (r#" a  'b c' "d \"e\"" "#, Some(&["a", "b c", r#"d "e""#])),
            (r#"user="CN=a, O=b" group:'x y'"#, Some(&["user=CN=a, O=b", "group:x y"])),
            (r#"key={"id":"a"}"#, Some(&[r#"key={"id":"a"}"#])),
            (r"DOMAIN\ann #1 o'neil", Some(&[r"DOMAIN\ann", "#1", "o'neil"])),
            ("''", Some(&[""])),
            ("'open", None),
            (r#""id":1"#, None),
        ];
        for (typed, expected) in cases {
            let expected = expected.map(|words| words.iter().map(ToString::to_string).collect());
            assert_eq!(split(typed), expected, "{typed}");
        }
    }

    #[test]
    fn a_name_that_the_console_has_quoted_is_read_back() {
        for name in ["a", "a b", "it's", "'", r#""a""#, r"a\b", "k='v'", "日本", ""] {
            assert_eq!(split(&in_shell(name)), Some(vec![name.to_owned()]), "{name}");
        }
    }
}
