//! From the numbers of JSON to Avro's integers and floats, without the loss of a digit.

use std::str::FromStr;

use serde::Serialize;

use crate::ordered::{Exact, Number};

/// No long has more digits.
const LONG_DIGITS_MAX: usize = 19;
/// No double has more significant digits, even if it is written out in full.
const DOUBLE_DIGITS_MAX: usize = 767;

/// `f32` or `f64`.
pub(super) trait Float: FromStr + Into<f64> + Serialize + Copy {}

impl Float for f32 {}
impl Float for f64 {}

/// The value of a number that has neither a point nor an exponent. `-0` is a float.
pub(super) fn plain_integer(number: &Number) -> Option<i64> {
    if number.as_str() == "-0" { None } else { number.as_str().parse().ok() }
}

/// The value of a whole number in any form, such as `3.0` or `1e3`.
pub(super) fn whole_number(number: &Number) -> Option<i64> {
    shifted(&number.exact(), 0, LONG_DIGITS_MAX)?.parse().ok()
}

/// The sign and the digits of `number` after its point has moved `places` to the right. Returns
/// `None` if a fraction remains, or if there are more than `digits_max` digits.
pub(super) fn shifted(number: &Exact, places: usize, digits_max: usize) -> Option<String> {
    let Exact { is_negative, digits, exponent } = number;
    if digits.is_empty() {
        return Some("0".to_owned());
    }
    let zeros = usize::try_from(exponent + i64::try_from(places).ok()?).ok()?;
    if digits.len() + zeros > digits_max {
        return None;
    }
    let sign = if *is_negative { "-" } else { "" };
    Some(format!("{sign}{digits}{}", "0".repeat(zeros)))
}

/// The float that is nearest to `number`, unless the number is too large for the type.
pub(super) fn nearest<F: Float>(number: &Number) -> Option<F> {
    number.as_str().parse().ok().filter(|float: &F| (*float).into().is_finite())
}

/// Whether `number` is a way to write `float`.
///
/// No float is exactly 0.1, and programs print the nearest one as 0.1, 0.100000001 or
/// 0.10000000149011612. So it is enough that the float shows the same digits in as many places.
pub(super) fn keeps_digits(float: impl Float, number: &Number) -> bool {
    let given = number.exact();
    if given.digits.len() > DOUBLE_DIGITS_MAX {
        return false;
    }
    let is_given = |text: &str| Exact::of(text).is_some_and(|shown| shown == given);
    let double: f64 = float.into();
    let places = given.digits.len().saturating_sub(1);
    // Near a power of two, the shortest text that identifies a float is not always the rounded one.
    serde_json::to_string(&float).is_ok_and(|shortest| is_given(&shortest))
        || serde_json::to_string(&double).is_ok_and(|shortest| is_given(&shortest))
        || is_given(&format!("{double:.places$e}"))
}
