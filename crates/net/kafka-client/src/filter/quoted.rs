//! Reads a string like `"200.00"` as a number, where a condition compares it with one.
//!
//! Avro's decimals are shown as such strings, and JSONPath never orders a string and a number.

use serde_json::{Number, Value};

use super::numbers::numbers_in;

const OPERATOR: [char; 4] = ['<', '>', '=', '!'];

/// The names of the members that a condition compares with numbers.
#[derive(Debug, Clone)]
pub(super) struct NumericMembers(Vec<String>);

impl NumericMembers {
    pub(super) fn of(condition: &str) -> Self {
        let mut compared = Vec::new();
        for place in numbers_in(condition) {
            compared.extend(name_before(&condition[..place.start]));
            compared.extend(name_after(&condition[place.end..]));
        }
        // A member stays a string if another part of the condition may need it as one.
        let may_need_strings = condition.contains(['"', '\'', '(']);
        let mut names = Vec::new();
        for &name in &compared {
            let uses = condition.split(is_outside_name).filter(|word| *word == name).count();
            let comparisons = compared.iter().filter(|other| **other == name).count();
            if !may_need_strings || uses == comparisons {
                names.push(name.to_owned());
            }
        }
        Self(names)
    }

    /// Whether one of these members, at any level of `value`, is a decimal in quotes.
    pub(super) fn are_quoted_in(&self, value: &Value) -> bool {
        match value {
            Value::Object(members) => members.iter().any(|(name, member)| match member {
                Value::String(text) => self.0.contains(name) && is_decimal(text),
                _ => self.are_quoted_in(member),
            }),
            Value::Array(items) => items.iter().any(|item| self.are_quoted_in(item)),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => false,
        }
    }

    /// The JSON `text` without those quotes. A change of the text keeps all digits.
    pub(super) fn unquoted(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for name in &self.0 {
            let key = format!("\"{name}\"");
            let pieces: Vec<String> = text.split(&key).map(without_first_quotes).collect();
            text = pieces.join(&key);
        }
        text
    }
}

/// Turns `:"200.00"` at the start of `piece` into `:200.00`.
fn without_first_quotes(piece: &str) -> String {
    if let Some(value) = piece.trim_start().strip_prefix(':')
        && let Some(inside) = value.trim_start().strip_prefix('"')
        && let Some((digits, rest)) = inside.split_once('"')
        && is_decimal(digits)
    {
        return format!(":{digits}{rest}");
    }
    piece.to_owned()
}

/// A text like `1e3` or `007` is more likely a code.
fn is_decimal(text: &str) -> bool {
    !text.contains(['e', 'E']) && text.parse::<Number>().is_ok()
}

/// The name in a text that ends like `@.amount > `.
fn name_before(text: &str) -> Option<&str> {
    let path = text.trim_end().strip_suffix(OPERATOR)?.trim_end_matches(OPERATOR);
    last_name(path.trim_end())
}

/// The name in a text that begins like ` < @.amount`.
fn name_after(text: &str) -> Option<&str> {
    let operand = text.trim_start().strip_prefix(OPERATOR)?.trim_start_matches(OPERATOR);
    let path = operand.trim_start().strip_prefix('@')?;
    last_name(path.split([' ', '&', '|', ')']).next()?)
}

fn last_name(path: &str) -> Option<&str> {
    let name = path.trim_end_matches([']', '\'', '"']).rsplit(is_outside_name).next()?;
    (!name.is_empty()).then_some(name)
}

const fn is_outside_name(character: char) -> bool {
    character.is_ascii() && !character.is_ascii_alphanumeric() && character != '_'
}
