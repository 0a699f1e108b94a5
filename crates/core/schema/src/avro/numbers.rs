//! From the numbers of JSON to Avro's integers and floats, without the loss of a digit.

use crate::ordered::{Exact, Float, Number};

/// No long has more digits.
const LONG_DIGITS_MAX: usize = 19;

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
