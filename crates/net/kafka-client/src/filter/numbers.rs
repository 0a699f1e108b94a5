//! Compares the numbers of a value with those of a condition by all their digits.
//!
//! The library for JSONPath compares floats, in which neighbouring ids of 64 bits are equal. So each
//! number of the condition gets a float of its own, its stand-in. A number of the value that is too
//! close to one of them is replaced by a float on the correct side of that stand-in.

use std::{cmp::Ordering, ops::Range};

use serde_json::Value;

/// The numbers of a condition in ascending order, each of them once.
#[derive(Debug, Clone)]
pub(super) struct Literals(Vec<Literal>);

#[derive(Debug, Clone)]
struct Literal {
    exact: Decimal,
    rounded: f64,
    /// It is not less than `rounded`, and there is a float between it and the previous stand-in.
    stand_in: f64,
}

/// The number `0.DIGITS` times ten to the power of `exponent`, with a sign.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Decimal {
    /// How the number compares with zero.
    sign: Ordering,
    exponent: i64,
    /// It has no zero at either end.
    digits: String,
}

impl Literals {
    pub(super) fn of(condition: &str) -> Self {
        let mut literals = Vec::new();
        for place in numbers_in(condition) {
            let text = &condition[place];
            if let Some(exact) = Decimal::parse(text)
                && let Ok(rounded) = text.parse()
            {
                literals.push(Literal { exact, rounded, stand_in: rounded });
            }
        }
        literals.sort_by(|left, right| left.exact.compare(&right.exact));
        literals.dedup_by(|left, right| left.exact == right.exact);
        let mut least = f64::NEG_INFINITY;
        for literal in &mut literals {
            literal.stand_in = literal.rounded.max(least);
            least = literal.stand_in.next_up().next_up();
        }
        Self(literals)
    }

    /// Whether `value` has a number whose float does not tell how it compares with a literal.
    pub(super) fn are_close_to(&self, value: &Value) -> bool {
        match value {
            Value::Number(number) => number.as_f64().is_some_and(|float| {
                self.0.iter().any(|literal| (literal.rounded..=literal.stand_in).contains(&float))
            }),
            Value::Array(items) => items.iter().any(|item| self.are_close_to(item)),
            Value::Object(members) => members.values().any(|member| self.are_close_to(member)),
            Value::Null | Value::Bool(_) | Value::String(_) => false,
        }
    }

    /// A condition or a JSON text in which the floats compare as the exact numbers do.
    pub(super) fn with_stand_ins(&self, text: &str) -> String {
        let mut replaced = String::with_capacity(text.len());
        let mut copied = 0;
        for place in numbers_in(text) {
            if let Some(stand_in) = self.stand_in(&text[place.clone()]) {
                replaced += &text[copied..place.start];
                replaced += &format!("{stand_in:e}");
                copied = place.end;
            }
        }
        replaced + &text[copied..]
    }

    /// Returns `None` if the number can stay, which an index in a condition must.
    fn stand_in(&self, number: &str) -> Option<f64> {
        let exact = Decimal::parse(number)?;
        let rounded: f64 = number.parse().ok()?;
        let mut float = rounded;
        for literal in &self.0 {
            float = match exact.compare(&literal.exact) {
                Ordering::Less => float.min(literal.stand_in.next_down()),
                Ordering::Equal => literal.stand_in,
                Ordering::Greater => float.max(literal.stand_in.next_up()),
            };
        }
        float.partial_cmp(&rounded)?.is_ne().then_some(float)
    }
}

impl Decimal {
    fn parse(text: &str) -> Option<Self> {
        let unsigned = text.strip_prefix('-').unwrap_or(text);
        let (mantissa, power) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all_digits = format!("{whole}{fraction}");
        let significant = all_digits.trim_start_matches('0');
        if significant.is_empty() {
            return Some(Self { sign: Ordering::Equal, exponent: 0, digits: String::new() });
        }
        let shift = i64::try_from(significant.len()).ok()? - i64::try_from(fraction.len()).ok()?;
        Some(Self {
            sign: if text.starts_with('-') { Ordering::Less } else { Ordering::Greater },
            exponent: shift.checked_add(power.parse().ok()?)?,
            digits: significant.trim_end_matches('0').to_owned(),
        })
    }

    fn compare(&self, other: &Self) -> Ordering {
        let size = self.exponent.cmp(&other.exponent).then_with(|| self.digits.cmp(&other.digits));
        self.sign.cmp(&other.sign).then(if self.sign.is_lt() { size.reverse() } else { size })
    }
}

/// The places of the numbers in a condition or a JSON text. Digits in strings and names are none.
pub(super) fn numbers_in(text: &str) -> Vec<Range<usize>> {
    let is_of_number = |byte: &u8| byte.is_ascii_digit() || b"+-.eE".contains(byte);
    let is_of_name = |byte: &u8| byte.is_ascii_alphanumeric() || *byte == b'_' || !byte.is_ascii();
    let bytes = text.as_bytes();
    let mut places = Vec::new();
    let mut quote = None;
    let mut at = 0;
    while let Some(&byte) = bytes.get(at) {
        let rest = &bytes[at..];
        let mut length = 1;
        if quote == Some(byte) {
            quote = None;
        } else if quote.is_some() {
            length += usize::from(byte == b'\\');
        } else if byte == b'"' || byte == b'\'' {
            quote = Some(byte);
        } else if byte == b'-' || byte.is_ascii_digit() {
            length = rest.iter().take_while(|next| is_of_number(next)).count();
            places.push(at..at + length);
        } else if is_of_name(&byte) {
            length = rest.iter().take_while(|next| is_of_name(next)).count();
        }
        at += length;
    }
    places
}
