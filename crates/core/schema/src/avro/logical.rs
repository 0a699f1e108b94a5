//! Avro's logical types as text: decimals as digits, and dates and times by RFC 3339. The
//! others are shown as their underlying types.

use std::fmt;

use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime, SecondsFormat, Utc};
use num_bigint::{BigInt, Sign};

use super::numbers::shifted;
use crate::{
    ordered::{Exact, Ordered},
    wire::{read_zigzag, take},
};

/// The greatest length of a decimal, in digits and in bytes. The time to convert one grows with the
/// square of its length.
const DECIMAL_LENGTH_MAX: usize = 2_000;
const SECOND_NS: i128 = 1_000_000_000;
/// The places after the point of a second that count nanoseconds.
const SECOND_PLACES: usize = 9;
const DAY_NS: i128 = 86_400 * SECOND_NS;

/// What the bytes or the number of a type mean.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Logical {
    Decimal(Decimal),
    Temporal(Temporal),
    /// A decimal whose bytes contain its scale.
    BigDecimal,
    Uuid,
    Duration,
}

/// A decimal, which is encoded without its point as a big-endian number in two's complement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Decimal {
    /// The greatest number of digits.
    precision: usize,
    /// The number of digits after the point.
    scale: usize,
}

/// A date or time, which is encoded as a number of units since 1970, or since midnight.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Temporal {
    name: &'static str,
    kind: TemporalKind,
    unit_ns: i128,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum TemporalKind {
    Date,
    TimeOfDay,
    /// A moment, which is shown in UTC.
    Timestamp,
    /// A date and a time without a zone.
    LocalTimestamp,
}

impl Logical {
    /// The logical type that the definition of a type names. An unknown or invalid one counts as
    /// none, as the specification says.
    pub(super) fn of(given: &Ordered) -> Option<Self> {
        match given["logicalType"].as_str()? {
            "decimal" => Decimal::of(given).map(Self::Decimal),
            "big-decimal" => Some(Self::BigDecimal),
            "uuid" => Some(Self::Uuid),
            "duration" => Some(Self::Duration),
            name => Temporal::named(name).map(Self::Temporal),
        }
    }

    /// Says how a value of this type is written in JSON, if the underlying type does not.
    pub(super) fn describe(self) -> Option<String> {
        match self {
            Self::Decimal(Decimal { precision, scale }) => Some(format!(
                "a decimal with at most {precision} digits, {scale} of them after the point"
            )),
            Self::Temporal(temporal) => {
                let precision = match temporal.unit_ns {
                    1 => " with a precision of nanoseconds",
                    1_000 => " with a precision of microseconds",
                    1_000_000 => " with a precision of milliseconds",
                    _ => "",
                };
                Some(format!("a number, or a time like {:?}{precision}", temporal.format(0)?))
            }
            Self::BigDecimal => Some("the bytes of a big-decimal in base64".to_owned()),
            Self::Uuid | Self::Duration => None,
        }
    }
}

impl fmt::Display for Logical {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Decimal(Decimal { precision, scale }) => {
                write!(f, "a decimal with precision {precision} and scale {scale}")
            }
            Self::Temporal(temporal) => f.write_str(temporal.name),
            Self::BigDecimal => f.write_str("big-decimal"),
            Self::Uuid => f.write_str("uuid"),
            Self::Duration => f.write_str("duration"),
        }
    }
}

impl Temporal {
    const ALL: [Self; 10] = [
        Self::new("date", TemporalKind::Date, DAY_NS),
        Self::new("time-millis", TemporalKind::TimeOfDay, 1_000_000),
        Self::new("time-micros", TemporalKind::TimeOfDay, 1_000),
        Self::new("time-nanos", TemporalKind::TimeOfDay, 1),
        Self::new("timestamp-millis", TemporalKind::Timestamp, 1_000_000),
        Self::new("timestamp-micros", TemporalKind::Timestamp, 1_000),
        Self::new("timestamp-nanos", TemporalKind::Timestamp, 1),
        Self::new("local-timestamp-millis", TemporalKind::LocalTimestamp, 1_000_000),
        Self::new("local-timestamp-micros", TemporalKind::LocalTimestamp, 1_000),
        Self::new("local-timestamp-nanos", TemporalKind::LocalTimestamp, 1),
    ];

    const fn new(name: &'static str, kind: TemporalKind, unit_ns: i128) -> Self {
        Self { name, kind, unit_ns }
    }

    fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|temporal| temporal.name == name)
    }

    /// The text for an encoded number. Returns `None` outside the calendar, or outside the day.
    pub(super) fn format(self, units: i64) -> Option<String> {
        let total_ns = i128::from(units) * self.unit_ns;
        let seconds = i64::try_from(total_ns.div_euclid(SECOND_NS)).ok()?;
        let fraction_ns = u32::try_from(total_ns.rem_euclid(SECOND_NS)).ok()?;
        let moment = DateTime::from_timestamp(seconds, fraction_ns)?;
        match self.kind {
            TemporalKind::Date => Some(moment.date_naive().to_string()),
            TemporalKind::TimeOfDay => {
                (0..DAY_NS).contains(&total_ns).then(|| moment.time().to_string())
            }
            TemporalKind::Timestamp => Some(moment.to_rfc3339_opts(SecondsFormat::AutoSi, true)),
            TemporalKind::LocalTimestamp => {
                Some(format!("{}T{}", moment.date_naive(), moment.time()))
            }
        }
    }

    /// The number to encode for a text. A text that is more exact than the unit is not rounded: it
    /// gives `None`, as an invalid one does. So does a leap second, which Avro cannot encode.
    pub(super) fn parse(self, text: &str) -> Option<i64> {
        let moment = self.parse_moment(text)?;
        let is_leap_second = i128::from(moment.timestamp_subsec_nanos()) >= SECOND_NS;
        if is_leap_second || is_finer_than_nanoseconds(text) {
            return None;
        }
        let total_ns = i128::from(moment.timestamp()) * SECOND_NS
            + i128::from(moment.timestamp_subsec_nanos());
        if total_ns % self.unit_ns != 0 {
            return None;
        }
        i64::try_from(total_ns / self.unit_ns).ok()
    }

    /// What the text lacks is taken from midnight of 1970-01-01 in UTC.
    fn parse_moment(self, text: &str) -> Option<DateTime<Utc>> {
        match self.kind {
            TemporalKind::Date => {
                let date: NaiveDate = text.parse().ok()?;
                Some(date.and_time(NaiveTime::MIN).and_utc())
            }
            TemporalKind::TimeOfDay => {
                let time: NaiveTime = text.parse().ok()?;
                Some(DateTime::UNIX_EPOCH.date_naive().and_time(time).and_utc())
            }
            TemporalKind::Timestamp => text.parse().ok(),
            TemporalKind::LocalTimestamp => Some(text.parse::<NaiveDateTime>().ok()?.and_utc()),
        }
    }
}

impl Decimal {
    fn of(given: &Ordered) -> Option<Self> {
        let precision = given["precision"].as_usize()?.min(DECIMAL_LENGTH_MAX);
        let scale = given["scale"].as_usize().unwrap_or(0);
        (scale <= precision).then_some(Self { precision, scale })
    }

    /// The digits for encoded bytes. Returns `None` if there are too many bytes.
    pub(super) fn format(self, bytes: &[u8]) -> Option<String> {
        if bytes.len() > DECIMAL_LENGTH_MAX {
            return None;
        }
        let number = BigInt::from_signed_bytes_be(bytes);
        // Zeros fill the places after the point, and one place before it.
        let width = self.scale + 1;
        let mut text = format!("{:0width$}", number.magnitude());
        if self.scale > 0 {
            text.insert(text.len() - self.scale, '.');
        }
        if number.sign() == Sign::Minus {
            text.insert(0, '-');
        }
        Some(text)
    }

    /// The bytes to encode for `value`, padded to `size_min`. Returns `None` if the value is not a
    /// decimal, or has more digits than this type.
    pub(super) fn parse(self, value: &Ordered, size_min: usize) -> Option<Vec<u8>> {
        if size_min > DECIMAL_LENGTH_MAX {
            return None;
        }
        let exact = match value {
            Ordered::Number(number) => number.exact(),
            // A text like `1e3` is more likely a code, and meant for another branch of a union.
            Ordered::String(text) if !text.contains(['e', 'E']) => {
                Exact::of(text.strip_suffix('.').unwrap_or(text))?
            }
            _ => return None,
        };
        let number: BigInt = shifted(&exact, self.scale, self.precision)?.parse().ok()?;
        let bytes = number.to_signed_bytes_be();
        let sign_byte = if number.sign() == Sign::Minus { 0xff } else { 0 };
        let mut padded = vec![sign_byte; size_min.saturating_sub(bytes.len())];
        padded.extend(bytes);
        Some(padded)
    }
}

/// Whether `bytes` are a number with its length, and then a scale. Digits like `1234` are valid
/// base64 too, and must not be written as the bytes that they stand for.
pub(super) fn is_big_decimal(mut bytes: &[u8]) -> bool {
    let number = read_zigzag(&mut bytes).and_then(|length| take(&mut bytes, length));
    number.is_ok() && read_zigzag(&mut bytes).is_ok() && bytes.is_empty()
}

/// The parser of chrono silently drops the digits after the nanoseconds.
fn is_finer_than_nanoseconds(time: &str) -> bool {
    let fraction = time.split_once('.').map_or("", |(_, fraction)| fraction);
    fraction.bytes().take_while(u8::is_ascii_digit).skip(SECOND_PLACES).any(|digit| digit != b'0')
}
