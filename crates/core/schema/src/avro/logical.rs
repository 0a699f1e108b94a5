//! Avro's logical types as text: decimals as digits, and dates and times by RFC 3339.

use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime, SecondsFormat, Utc};
use num_bigint::{BigInt, Sign};

use crate::ordered::Ordered;

/// The greatest length of a decimal, in digits and in bytes. The time to convert one grows with the
/// square of its length.
const DECIMAL_LENGTH_MAX: usize = 2_000;
const SECOND_NS: i128 = 1_000_000_000;
const DAY_NS: i128 = 86_400 * SECOND_NS;

/// What the bytes or the number of a type mean.
#[derive(Debug, Clone, Copy)]
pub(super) enum Logical {
    Decimal(Decimal),
    Temporal(Temporal),
}

/// A decimal, which is encoded without its point as a big-endian number in two's complement.
#[derive(Debug, Clone, Copy)]
pub(super) struct Decimal {
    /// The greatest number of digits.
    precision: usize,
    /// The number of digits after the point.
    scale: usize,
}

/// A date or time, which is encoded as a number of units since 1970, or since midnight.
#[derive(Debug, Clone, Copy)]
pub(super) struct Temporal {
    kind: TemporalKind,
    unit_ns: i128,
}

#[derive(Debug, Clone, Copy)]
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
            name => Temporal::named(name).map(Self::Temporal),
        }
    }

    /// Says how a value of this type is written in JSON.
    pub(super) fn describe(self) -> String {
        match self {
            Self::Decimal(Decimal { precision, scale }) => format!(
                "a decimal with at most {precision} digits, {scale} of them after the point"
            ),
            Self::Temporal(temporal) => {
                let example = temporal.format(0).unwrap_or_default();
                format!("a number, or a time like {example:?}")
            }
        }
    }
}

impl Temporal {
    /// The type with a name like `date` or `timestamp-millis`.
    fn named(name: &str) -> Option<Self> {
        if name == "date" {
            return Some(Self { kind: TemporalKind::Date, unit_ns: DAY_NS });
        }
        let (kind, unit) = name.rsplit_once('-')?;
        let kind = match kind {
            "time" => TemporalKind::TimeOfDay,
            "timestamp" => TemporalKind::Timestamp,
            "local-timestamp" => TemporalKind::LocalTimestamp,
            _ => return None,
        };
        let unit_ns = match unit {
            "millis" => 1_000_000,
            "micros" => 1_000,
            "nanos" => 1,
            _ => return None,
        };
        Some(Self { kind, unit_ns })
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
    /// gives `None`, as an invalid one does.
    pub(super) fn parse(self, text: &str) -> Option<i64> {
        let moment = self.parse_moment(text)?;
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

    /// The bytes to encode for a text like `-12.50`, padded to `size_min`. Returns `None` if the
    /// text is not a decimal, or has more digits than this type.
    pub(super) fn parse(self, text: &str, size_min: usize) -> Option<Vec<u8>> {
        if size_min > DECIMAL_LENGTH_MAX {
            return None;
        }
        let number = self.parse_without_point(text)?;
        let bytes = number.to_signed_bytes_be();
        let sign_byte = if number.sign() == Sign::Minus { 0xff } else { 0 };
        let mut padded = vec![sign_byte; size_min.saturating_sub(bytes.len())];
        padded.extend(bytes);
        Some(padded)
    }

    /// The number that `text` is when its point has moved `scale` places to the right.
    fn parse_without_point(self, text: &str) -> Option<BigInt> {
        let Self { precision, scale } = self;
        let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
        let whole_digits = whole.strip_prefix('-').unwrap_or(whole);
        let fraction = fraction.trim_end_matches('0');
        if whole_digits.is_empty() || !is_digits(whole_digits) || !is_digits(fraction) {
            return None;
        }
        let digit_count = whole_digits.trim_start_matches('0').len() + scale;
        if fraction.len() > scale || digit_count > precision {
            return None;
        }
        format!("{whole}{fraction:0<scale$}").parse().ok()
    }
}

fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}
