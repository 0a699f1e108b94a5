//! Release 0.3 has rounded the numbers of schemas and payloads to 64 bits. Its schemas must still be
//! found, and must still accept the records that they have accepted there.

/// The JSON `text` with each number as release 0.3 has read and written it. Returns `None` if a
/// number is too large for a float, because that release has rejected such a text.
pub fn rounded(text: &str) -> Option<String> {
    with_numbers(text, nearest)
}

/// `print` with the exponents that release 0.3 could have written in upper case, which it never
/// has. So a stored `1E+20` is known to be exact. The print of the result is `print` again.
pub fn marked_as_exact(print: &str) -> String {
    let mark = |number: &str| {
        let is_usual = nearest(number).is_some_and(|usual| usual == number);
        Some(if is_usual { number.to_ascii_uppercase() } else { number.to_owned() })
    };
    with_numbers(print, mark).unwrap_or_else(|| print.to_owned())
}

/// Whether all numbers in the JSON `text` are written as release 0.3 has stored them.
pub(crate) fn may_be_rounded(text: &str) -> bool {
    rounded(text).is_some_and(|rounded| rounded == text)
}

fn nearest(number: &str) -> Option<String> {
    Some(number.parse::<serde_json::Number>().ok()?.to_string())
}

/// Replaces each number of the JSON `text`, unless `replace` returns `None` for any of them.
fn with_numbers(text: &str, replace: impl Fn(&str) -> Option<String>) -> Option<String> {
    let mut replaced = String::with_capacity(text.len());
    let mut number = String::new();
    let mut is_in_string = false;
    let mut is_escaped = false;
    for character in text.chars() {
        let begins_number = !is_in_string && matches!(character, '-' | '0'..='9');
        if begins_number || (!number.is_empty() && matches!(character, '.' | 'e' | 'E' | '+')) {
            number.push(character);
            continue;
        }
        if !number.is_empty() {
            replaced += &replace(&number)?;
            number.clear();
        }
        if character == '"' && !is_escaped {
            is_in_string = !is_in_string;
        }
        is_escaped = character == '\\' && !is_escaped;
        replaced.push(character);
    }
    if !number.is_empty() {
        replaced += &replace(&number)?;
    }
    Some(replaced)
}
