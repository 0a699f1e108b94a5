//! Logical types as text: decimals, and times by RFC 3339.

use chrono::{DateTime, NaiveDate, NaiveDateTime, NaiveTime, SecondsFormat};
use num_bigint::{BigInt, Sign};

use crate::ordered::Ordered;

/// The conversion of a decimal takes the square of its length.
const DIGITS_MAX: usize = 2_000;
const SECOND_NS: i128 = 1_000_000_000;
const DAY_NS: i128 = 86_400 * SECOND_NS;

#[derive(Debug, Clone, Copy)]
pub(super) enum Logical {
    Decimal(Decimal),
    Clock(Clock),
}

#[derive(Debug, Clone, Copy)]
pub(super) struct Decimal {
    precision: usize,
    scale: usize,
}

/// A number of units since 1970, or since midnight.
#[derive(Debug, Clone, Copy)]
pub(super) struct Clock {
    shows: Shows,
    unit_ns: i128,
}

#[derive(Debug, Clone, Copy)]
enum Shows {
    Date,
    Time,
    Utc,
    Local,
}

impl Logical {
    /// An unknown or invalid one counts as none, as the specification says.
    pub(super) fn of(given: &Ordered) -> Option<Self> {
        let number = |key: &str| usize::try_from(given[key].as_u64()?).ok();
        let (shows, unit) = match given["logicalType"].as_str()? {
            "date" => return Some(Self::Clock(Clock { shows: Shows::Date, unit_ns: DAY_NS })),
            "decimal" => {
                let precision = number("precision")?.min(DIGITS_MAX);
                let scale = number("scale").unwrap_or(0);
                return (scale <= precision).then_some(Self::Decimal(Decimal { precision, scale }));
            }
            other => other.rsplit_once('-')?,
        };
        let shows = match shows {
            "time" => Shows::Time,
            "timestamp" => Shows::Utc,
            "local-timestamp" => Shows::Local,
            _ => return None,
        };
        let unit_ns = match unit {
            "millis" => 1_000_000,
            "micros" => 1_000,
            "nanos" => 1,
            _ => return None,
        };
        Some(Self::Clock(Clock { shows, unit_ns }))
    }

    pub(super) fn expected(self) -> String {
        match self {
            Self::Decimal(Decimal { precision, scale }) => format!(
                "a decimal with at most {precision} digits, {scale} of them after the point"
            ),
            Self::Clock(clock) => {
                format!("a number, or a time like {:?}", clock.show(0).unwrap_or_default())
            }
        }
    }
}

impl Clock {
    /// `None` outside the calendar.
    pub(super) fn show(self, units: i64) -> Option<String> {
        let ns = i128::from(units) * self.unit_ns;
        let at = DateTime::from_timestamp(
            ns.div_euclid(SECOND_NS).try_into().ok()?,
            ns.rem_euclid(SECOND_NS).try_into().ok()?,
        )?;
        match self.shows {
            Shows::Date => Some(at.date_naive().to_string()),
            Shows::Time => (0..DAY_NS).contains(&ns).then(|| at.time().to_string()),
            Shows::Utc => Some(at.to_rfc3339_opts(SecondsFormat::AutoSi, true)),
            Shows::Local => Some(format!("{}T{}", at.date_naive(), at.time())),
        }
    }

    /// `None` also if the text is more exact than the unit.
    pub(super) fn read(self, text: &str) -> Option<i64> {
        let at = match self.shows {
            Shows::Date => text.parse::<NaiveDate>().ok()?.and_time(NaiveTime::MIN).and_utc(),
            Shows::Time => DateTime::UNIX_EPOCH.date_naive().and_time(text.parse().ok()?).and_utc(),
            Shows::Utc => text.parse().ok()?,
            Shows::Local => text.parse::<NaiveDateTime>().ok()?.and_utc(),
        };
        let ns = i128::from(at.timestamp()) * SECOND_NS + i128::from(at.timestamp_subsec_nanos());
        (ns / self.unit_ns).try_into().ok().filter(|_| ns % self.unit_ns == 0)
    }
}

impl Decimal {
    pub(super) fn show(self, bytes: &[u8]) -> Option<String> {
        let number = (bytes.len() <= DIGITS_MAX).then(|| BigInt::from_signed_bytes_be(bytes))?;
        let mut digits = format!("{:01$}", number.magnitude(), self.scale + 1);
        if self.scale > 0 {
            digits.insert(digits.len() - self.scale, '.');
        }
        Some(if number.sign() == Sign::Minus { format!("-{digits}") } else { digits })
    }

    /// At least `size` bytes.
    pub(super) fn read(self, text: &str, size: usize) -> Option<Vec<u8>> {
        let (whole, fraction) = text.split_once('.').unwrap_or((text, ""));
        let fraction = fraction.trim_end_matches('0');
        let is_digits = |it: &str| it.bytes().all(|byte| byte.is_ascii_digit());
        let unsigned = whole.strip_prefix('-').unwrap_or(whole);
        let fits = !unsigned.is_empty()
            && is_digits(unsigned)
            && is_digits(fraction)
            && size <= DIGITS_MAX
            && fraction.len() <= self.scale
            && unsigned.trim_start_matches('0').len() + self.scale <= self.precision;
        let number: BigInt =
            fits.then(|| format!("{whole}{fraction:0<0$}", self.scale))?.parse().ok()?;
        let bytes = number.to_signed_bytes_be();
        let sign = if number.sign() == Sign::Minus { 0xff } else { 0 };
        Some([vec![sign; size.saturating_sub(bytes.len())], bytes].concat())
    }
}
