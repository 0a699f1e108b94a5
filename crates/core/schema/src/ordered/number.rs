//! A number of JSON with all its digits.

use std::str::FromStr;

use serde::{Serialize, Serializer, ser::Error as _};
use serde_json::value::RawValue;

/// No double has more significant digits, even if it is written out in full.
const DOUBLE_DIGITS_MAX: usize = 767;

/// `f32` or `f64`.
pub(crate) trait Float: FromStr + Into<f64> + Serialize + Copy {}

impl Float for f32 {}
impl Float for f64 {}

/// A number as it is written. Two numbers are equal if their values are, such as `10` and `1.0e1`.
#[derive(Debug, Clone)]
pub(crate) struct Number(Box<str>);

/// The value of a number: `digits` times ten to the power of `exponent`. Each value has one form.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Exact {
    /// Zero is never negative.
    pub(crate) is_negative: bool,
    /// They neither begin nor end with a zero, so zero has none.
    pub(crate) digits: String,
    pub(crate) exponent: i64,
}

impl Number {
    /// Returns `None` unless `text` is a number of JSON whose exponent has at most 32 bits.
    pub(crate) fn new(text: &str) -> Option<Self> {
        let Parts { whole, .. } = Parts::of(text)?;
        let has_leading_zero = whole.len() > 1 && whole.starts_with('0');
        if has_leading_zero { None } else { Some(Self(text.into())) }
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }

    pub(crate) fn exact(&self) -> Exact {
        Exact::of(&self.0).unwrap_or_default()
    }
}

impl PartialEq for Number {
    fn eq(&self, other: &Self) -> bool {
        self.exact() == other.exact()
    }
}

impl Eq for Number {}

/// A number has the form that serde_json gives it, such as `1000.0` for `1e3`, because stored
/// digests depend on that form. If that form has another value, the number stays as it is written.
impl Serialize for Number {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if let Ok(usual) = self.0.parse::<serde_json::Number>()
            && Exact::of(&usual.to_string()) == Some(self.exact())
        {
            return usual.serialize(serializer);
        }
        let written: &RawValue = serde_json::from_str(&self.0).map_err(S::Error::custom)?;
        written.serialize(serializer)
    }
}

impl Exact {
    /// The value of a text like `-012.50` or `1e-6`.
    pub(crate) fn of(text: &str) -> Option<Self> {
        Self::of_parts(Parts::of(text)?)
    }

    /// Also reads texts like `+1`, `.5` and `5.`.
    pub(crate) fn of_lenient(text: &str) -> Option<Self> {
        Self::of_parts(Parts::of_lenient(text)?)
    }

    /// Whether this number is a way to write `float`.
    ///
    /// No float is exactly 0.1, and programs print the nearest one as 0.1, 0.100000001 or
    /// 0.10000000149011612. So it is enough that the float shows the same digits in as many places.
    pub(crate) fn is_kept_by(&self, float: impl Float) -> bool {
        if self.digits.len() > DOUBLE_DIGITS_MAX {
            return false;
        }
        let is_given = |text: &str| Self::of(text).as_ref() == Some(self);
        let double: f64 = float.into();
        let places = self.digits.len().saturating_sub(1);
        // Near a power of two, the shortest text for a float is not always the rounded one.
        serde_json::to_string(&float).is_ok_and(|shortest| is_given(&shortest))
            || serde_json::to_string(&double).is_ok_and(|shortest| is_given(&shortest))
            || is_given(&format!("{double:.places$e}"))
    }

    fn of_parts(parts: Parts<'_>) -> Option<Self> {
        let Parts { is_negative, whole, fraction, exponent, .. } = parts;
        let all_digits = format!("{whole}{fraction}");
        let without_last_zeros = all_digits.trim_end_matches('0');
        let digits = without_last_zeros.trim_start_matches('0');
        if digits.is_empty() {
            return Some(Self::default());
        }
        let last_zeros = i64::try_from(all_digits.len() - without_last_zeros.len()).ok()?;
        let exponent = i64::from(exponent) + last_zeros - i64::try_from(fraction.len()).ok()?;
        Some(Self { is_negative, digits: digits.to_owned(), exponent })
    }
}

/// The text of a number, taken apart.
#[derive(Clone, Copy)]
struct Parts<'a> {
    is_negative: bool,
    whole: &'a str,
    fraction: &'a str,
    exponent: i32,
    /// Whether it begins with a digit or a minus, and has digits on both sides of a point.
    is_strict: bool,
}

impl<'a> Parts<'a> {
    fn of(text: &'a str) -> Option<Self> {
        Self::of_lenient(text).filter(|parts| parts.is_strict)
    }

    fn of_lenient(text: &'a str) -> Option<Self> {
        let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
        let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let has_only_digits =
            whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit());
        if !has_only_digits || (whole.is_empty() && fraction.is_empty()) {
            return None;
        }
        Some(Self {
            is_negative: text.starts_with('-'),
            whole,
            fraction,
            exponent: exponent.parse().ok()?,
            is_strict: !text.starts_with('+') && !whole.is_empty() && !mantissa.ends_with('.'),
        })
    }
}
