//! Exact arithmetic on the numbers of JSON. Its work depends on their digits, not on their exponents.

use std::{borrow::Cow, cmp::Ordering, fmt, iter};

use num_bigint::BigUint;

use crate::{budget::Budget, fault::Fault, ordered};

/// A number that needs more zeros than this before or after its digits is written with an exponent.
const ZEROS_MAX: usize = 32;
/// The digits that are divided at one time. They fit in 64 bits.
const CHUNK_DIGITS: usize = 18;
/// The most digits with which a program prints a 64-bit float.
const FLOAT_DIGITS_MAX: usize = 17;

/// A number in the one form that its value has, so that `1.0` and `1` have equal texts.
///
/// The derived order is that of the texts, which serves for searches. [`Self::compare`] has the
/// order of the values.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Number<'a>(Cow<'a, str>);

impl<'a> Number<'a> {
    /// `text` is a number of JSON. Returns `None` if its exponent has more than 32 bits.
    pub(super) fn new(text: &'a str) -> Option<Self> {
        if text.len() > ZEROS_MAX || text.contains(['e', 'E']) {
            return Some(Number::of(&ordered::Number::new(text)?));
        }
        let has_point = text.contains('.');
        let short = if has_point { text.trim_end_matches('0').trim_end_matches('.') } else { text };
        Some(Self(Cow::Borrowed(if short == "-0" { "0" } else { short })))
    }

    pub(super) fn of(number: &ordered::Number) -> Self {
        let exact = number.exact();
        let digits = if exact.digits.is_empty() { "0" } else { &exact.digits };
        let sign = if exact.is_negative { "-" } else { "" };
        let shift = usize::try_from(exact.exponent.unsigned_abs()).unwrap_or(usize::MAX);
        let text = if exact.exponent >= 0 && shift <= ZEROS_MAX {
            format!("{sign}{digits}{}", "0".repeat(shift))
        } else if exact.exponent < 0 && shift < digits.len() {
            let (whole, fraction) = digits.split_at(digits.len() - shift);
            format!("{sign}{whole}.{fraction}")
        } else if exact.exponent < 0 && shift - digits.len() <= ZEROS_MAX {
            format!("{sign}0.{}{digits}", "0".repeat(shift - digits.len()))
        } else {
            format!("{sign}{digits}e{}", exact.exponent)
        };
        Self(Cow::Owned(text))
    }

    pub(super) fn text_bytes(&self) -> usize {
        self.0.len()
    }

    pub(super) fn is_integer(&self) -> bool {
        !self.0.contains('.') && !self.0.contains("e-")
    }

    pub(super) fn is_positive(&self) -> bool {
        Parts::of(self).sign == Ordering::Greater
    }

    pub(super) fn compare(&self, other: &Number<'_>, budget: &Budget) -> Result<Ordering, Fault> {
        budget.spend((self.text_bytes() + other.text_bytes()) / 64)?;
        let left = Parts::of(self);
        let right = Parts::of(other);
        if left.sign != right.sign {
            return Ok(left.sign.cmp(&right.sign));
        }
        let by_size = left.magnitude().cmp(&right.magnitude());
        let by_size = by_size.then_with(|| left.digits().cmp(right.digits()));
        Ok(if left.sign == Ordering::Less { by_size.reverse() } else { by_size })
    }

    /// `factor` is positive.
    pub(super) fn is_multiple_of(
        &self,
        factor: &Number<'_>,
        budget: &Budget,
    ) -> Result<bool, Fault> {
        if let Ok(number) = self.0.parse::<i64>()
            && let Ok(factor) = factor.0.parse::<i64>()
        {
            return Ok(number.checked_rem(factor) == Some(0));
        }
        budget.scan(self.text_bytes() + factor.text_bytes())?;
        let dividend = Parts::of(self).scaled();
        let divisor = Parts::of(factor).scaled();
        if dividend.digits.is_empty() {
            return Ok(true);
        }
        // The last digit of the dividend is not zero, so no multiple of ten divides it.
        let Ok(shift) = usize::try_from(dividend.exponent - divisor.exponent) else {
            return Ok(false);
        };
        // Each zero adds a 2 and a 5, and a divisor has fewer than four of either for each digit.
        let zeros = shift.min(4 * divisor.digits.len());
        let mut digits = dividend.digits;
        digits.extend(iter::repeat_n(0, zeros));
        let divisor_chunks = divisor.digits.len().div_ceil(CHUNK_DIGITS);
        budget.scan((digits.len() / CHUNK_DIGITS + divisor_chunks) * divisor_chunks)?;
        match BigUint::from_radix_be(&divisor.digits, 10) {
            Some(divisor) if divisor != BigUint::ZERO => Ok(divides(&divisor, &digits)),
            _ => Ok(false),
        }
    }

    /// Whether this may be a multiple of `factor` that was computed in floats, such as 0.1 + 0.2.
    pub(super) fn is_float_multiple_of(&self, factor: &Number<'_>) -> bool {
        let is_whole = self.0.parse::<i64>().is_ok() || self.0.parse::<u64>().is_ok();
        if (is_whole && factor.is_integer())
            || Parts::of(self).scaled().digits.len() > FLOAT_DIGITS_MAX
        {
            return false;
        }
        let Ok(number) = self.0.parse::<f64>() else { return false };
        let Ok(factor) = factor.0.parse::<f64>() else { return false };
        let quotient = number / factor;
        (quotient - quotient.round()).abs() <= quotient.abs() * 4.0 * f64::EPSILON
    }
}

impl fmt::Display for Number<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The text of a [`Number`], taken apart.
struct Parts<'a> {
    /// How the number compares with zero.
    sign: Ordering,
    whole: &'a str,
    fraction: &'a str,
    exponent: i64,
}

/// A number without its sign, as `digits` times ten to the power of `exponent`.
struct Scaled {
    /// They neither begin nor end with a zero.
    digits: Vec<u8>,
    exponent: i64,
}

impl<'a> Parts<'a> {
    fn of(number: &'a Number<'_>) -> Self {
        let text: &str = &number.0;
        let unsigned = text.trim_start_matches('-');
        let (mantissa, exponent) = unsigned.split_once('e').unwrap_or((unsigned, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let sign = match text {
            "0" => Ordering::Equal,
            _ if text.starts_with('-') => Ordering::Less,
            _ => Ordering::Greater,
        };
        Self { sign, whole, fraction, exponent: exponent.parse().unwrap_or(0) }
    }

    /// The digits from the first one that is not zero.
    fn digits(&self) -> impl Iterator<Item = u8> {
        let all = self.whole.bytes().chain(self.fraction.bytes());
        all.map(|digit| digit - b'0').skip_while(|digit| *digit == 0)
    }

    /// The place of the first of those digits. It is 1 for 5, and -1 for 0.05.
    fn magnitude(&self) -> i64 {
        let count = |length| i64::try_from(length).unwrap_or(0);
        if self.whole == "0" {
            -count(self.fraction.len() - self.fraction.trim_start_matches('0').len())
        } else {
            count(self.whole.len()) + self.exponent
        }
    }

    fn scaled(&self) -> Scaled {
        let mut digits = Vec::from_iter(self.digits());
        while digits.last() == Some(&0) {
            digits.pop();
        }
        let exponent = self.magnitude() - i64::try_from(digits.len()).unwrap_or(0);
        Scaled { digits, exponent }
    }
}

/// Divides piece by piece, because converting all `digits` at once would take quadratic time.
fn divides(divisor: &BigUint, digits: &[u8]) -> bool {
    let mut remainder = BigUint::ZERO;
    for chunk in digits.chunks(CHUNK_DIGITS) {
        let mut scale = 1_u64;
        let mut value = 0_u64;
        for digit in chunk {
            scale *= 10;
            value = value * 10 + u64::from(*digit);
        }
        remainder = (remainder * scale + value) % divisor;
    }
    remainder == BigUint::ZERO
}
