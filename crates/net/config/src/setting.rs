//! One setting: its names, its description, and a typed slot that parses, checks and shows its
//! value.

use std::{
    fmt,
    ops::RangeInclusive,
    path::{Path, PathBuf},
    str::FromStr,
};

use serde_json::Value;
use walrus_types::units;

use super::kafka_kind::KafkaKind;

/// A section of the configuration file.
pub(super) trait Section {
    /// All settings of the section. Implementations destructure the section, so that a new field
    /// does not compile until it is declared here.
    fn settings(&mut self) -> Vec<Setting<'_>>;

    /// Contradictions between settings of this section whose values are valid one by one.
    fn conflicts(&self) -> Vec<Conflict> {
        Vec::new()
    }
}

/// A value that contradicts another setting. It is reported at the place of `key`.
pub(super) struct Conflict {
    pub(super) key: &'static str,
    pub(super) why: String,
}

/// One setting of a section.
pub(super) struct Setting<'a> {
    /// Section and name in the file, joined by a dot.
    pub(super) key: &'static str,
    /// What it does, with its unit: one sentence, no full stop.
    pub(super) about: &'static str,
    /// The reason for the default, and when to change it: whole sentences.
    pub(super) advice: &'static str,
    pub(super) flag: Option<&'static str>,
    pub(super) env: Option<&'static str>,
    /// Kafka's broker config with the same meaning.
    pub(super) kafka: Option<(&'static str, KafkaKind)>,
    pub(super) slot: Box<dyn Slot + 'a>,
}

impl<'a> Setting<'a> {
    pub(super) fn new(
        key: &'static str,
        about: &'static str,
        advice: &'static str,
        slot: impl Slot + 'a,
    ) -> Self {
        Self { key, about, advice, flag: None, env: None, kafka: None, slot: Box::new(slot) }
    }

    pub(super) fn flag(self, flag: &'static str) -> Self {
        Self { flag: Some(flag), ..self }
    }

    pub(super) fn env(self, env: &'static str) -> Self {
        Self { env: Some(env), ..self }
    }

    pub(super) fn kafka(self, name: &'static str, kind: KafkaKind) -> Self {
        Self { kafka: Some((name, kind)), ..self }
    }
}

/// A typed reference to the field of a setting.
pub(super) trait Slot {
    /// Parses a value and stores it. On `Err`, which is [`Slot::allowed`], the old value remains.
    fn put(&mut self, given: &str) -> Result<(), String>;
    /// The value as JSON: a number, a word, true or false, a list, or null for "unset".
    fn show(&self) -> Value;
    /// The valid values, worded to follow "must be".
    fn allowed(&self) -> String;
    /// Whether [`Slot::put`] would accept the current value.
    fn holds(&self) -> bool {
        true
    }
    /// The valid value that is closest to `given`, if that is a number outside the range.
    fn nearest(&self, _given: &str) -> Option<String> {
        None
    }
}

/// The unit of a number, which decides the suffixes that are accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Unit {
    Plain,
    Bytes,
    Millis,
}

impl Unit {
    /// Suffixes with their factors, greatest first; `ms` precedes `m` and `s`, which it ends with.
    fn endings(self) -> &'static [(&'static str, i128)] {
        match self {
            Self::Plain => &[],
            Self::Bytes => &[("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1024)],
            Self::Millis => {
                &[("ms", 1), ("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1000)]
            }
        }
    }

    fn show(self, value: i128) -> String {
        let fits = |&&(_, size): &&(&str, i128)| size > 1 && value != 0 && value % size == 0;
        match self.endings().iter().find(fits) {
            Some((ending, size)) => format!("{}{ending}", value / size),
            None => value.to_string(),
        }
    }
}

/// A whole number in a range.
pub(super) struct WholeNumber<'a, T> {
    at: &'a mut T,
    range: RangeInclusive<i128>,
    unit: Unit,
    /// Whether -1 is accepted too and means "no limit".
    or_unlimited: bool,
}

pub(super) fn whole<T: Into<i128>>(at: &mut T, range: RangeInclusive<T>) -> WholeNumber<'_, T> {
    let (min, max) = range.into_inner();
    WholeNumber { at, range: min.into()..=max.into(), unit: Unit::Plain, or_unlimited: false }
}

pub(super) fn bytes<T: Into<i128>>(at: &mut T, range: RangeInclusive<T>) -> WholeNumber<'_, T> {
    WholeNumber { unit: Unit::Bytes, ..whole(at, range) }
}

pub(super) fn millis<T: Into<i128>>(at: &mut T, range: RangeInclusive<T>) -> WholeNumber<'_, T> {
    WholeNumber { unit: Unit::Millis, ..whole(at, range) }
}

impl<T> WholeNumber<'_, T> {
    pub(super) fn or_unlimited(self) -> Self {
        Self { or_unlimited: true, ..self }
    }

    fn accepts(&self, value: i128) -> bool {
        self.range.contains(&value) || (self.or_unlimited && value == -1)
    }

    fn range_text(&self, show: impl Fn(i128) -> String) -> String {
        let min = *self.range.start();
        let max = *self.range.end();
        if max == i128::from(i64::MAX) {
            format!("{} or more", show(min))
        } else {
            format!("{} to {}", show(min), show(max))
        }
    }

    fn parse(&self, given: &str) -> Option<i128> {
        let (sign, amount) = given.strip_prefix('-').map_or((1, given), |amount| (-1, amount));
        let amount = units::whole(amount).or_else(|| match self.unit {
            Unit::Plain => None,
            Unit::Bytes => units::bytes(amount),
            Unit::Millis => units::millis(amount),
        });
        Some(sign * i128::from(amount?))
    }
}

impl<T: Copy + Into<i128> + TryFrom<i128>> Slot for WholeNumber<'_, T> {
    fn put(&mut self, given: &str) -> Result<(), String> {
        let value = self.parse(given).filter(|value| self.accepts(*value));
        let value = value.and_then(|value| T::try_from(value).ok());
        *self.at = value.ok_or_else(|| self.allowed())?;
        Ok(())
    }

    fn show(&self) -> Value {
        // Every bound in the sections fits 64 bits; a number past i64 is shown as text.
        let value: i128 = (*self.at).into();
        i64::try_from(value).map_or_else(|_| Value::from(value.to_string()), Value::from)
    }

    fn allowed(&self) -> String {
        let (noun, units) = match self.unit {
            Unit::Plain => ("a whole number", ""),
            Unit::Bytes => ("a number of bytes", "; KiB, MiB, GiB or TiB may follow"),
            Unit::Millis => ("a number of milliseconds", "; ms, s, m, h or d may follow"),
        };
        let plain = self.range_text(|value| value.to_string());
        let with_units = self.range_text(|value| self.unit.show(value));
        let with_units =
            if with_units == plain { String::new() } else { format!(" ({with_units})") };
        let unlimited = if self.or_unlimited { ", or -1 for no limit" } else { "" };
        format!("{noun}, {plain}{with_units}{units}{unlimited}")
    }

    fn holds(&self) -> bool {
        self.accepts((*self.at).into())
    }

    fn nearest(&self, given: &str) -> Option<String> {
        let value = self.parse(given)?;
        // A negative number is not a small amount: it means that there is no limit.
        if value < 0 {
            return self.or_unlimited.then(|| "-1".into());
        }
        Some(value.clamp(*self.range.start(), *self.range.end()).to_string())
    }
}

/// A boolean.
pub(super) struct Switch<'a>(pub(super) &'a mut bool);

impl Slot for Switch<'_> {
    fn put(&mut self, given: &str) -> Result<(), String> {
        *self.0 = match given.to_ascii_lowercase().as_str() {
            "true" | "1" | "yes" | "on" => true,
            "false" | "0" | "no" | "off" => false,
            _ => return Err(self.allowed()),
        };
        Ok(())
    }

    fn show(&self) -> Value {
        Value::Bool(*self.0)
    }

    fn allowed(&self) -> String {
        "true or false (also 1, 0, yes, no, on, off)".into()
    }
}

/// A value that is parsed by its own type.
pub(super) struct Parsed<'a, T> {
    at: &'a mut T,
    allowed: &'static str,
}

pub(super) fn parsed<'a, T>(at: &'a mut T, allowed: &'static str) -> Parsed<'a, T> {
    Parsed { at, allowed }
}

impl<T: FromStr + fmt::Display> Slot for Parsed<'_, T> {
    fn put(&mut self, given: &str) -> Result<(), String> {
        *self.at = given.parse().ok().ok_or_else(|| self.allowed())?;
        Ok(())
    }

    fn show(&self) -> Value {
        Value::from(self.at.to_string())
    }

    fn allowed(&self) -> String {
        self.allowed.into()
    }

    fn holds(&self) -> bool {
        self.at.to_string().parse::<T>().is_ok()
    }
}

/// An optional value; empty text unsets it.
pub(super) struct OptionalValue<'a, T> {
    at: &'a mut Option<T>,
    allowed: &'static str,
}

pub(super) fn maybe<'a, T>(at: &'a mut Option<T>, allowed: &'static str) -> OptionalValue<'a, T> {
    OptionalValue { at, allowed }
}

impl<T: FromStr + fmt::Display> Slot for OptionalValue<'_, T> {
    fn put(&mut self, given: &str) -> Result<(), String> {
        *self.at = match given {
            "" => None,
            word => Some(word.parse().ok().ok_or_else(|| self.allowed())?),
        };
        Ok(())
    }

    fn show(&self) -> Value {
        self.at.as_ref().map_or(Value::Null, |value| Value::from(value.to_string()))
    }

    fn allowed(&self) -> String {
        self.allowed.into()
    }
}

/// A list, separated by commas.
pub(super) struct ValueList<'a, T> {
    pub(super) at: &'a mut Vec<T>,
    pub(super) allowed: &'static str,
}

impl<T: FromStr + fmt::Display> Slot for ValueList<'_, T> {
    fn put(&mut self, given: &str) -> Result<(), String> {
        let words = given.split(',').map(str::trim).filter(|word| !word.is_empty());
        let parsed: Result<Vec<T>, _> = words.map(str::parse).collect();
        *self.at = parsed.ok().ok_or_else(|| self.allowed())?;
        Ok(())
    }

    fn show(&self) -> Value {
        Value::from(self.at.iter().map(T::to_string).collect::<Vec<_>>())
    }

    fn allowed(&self) -> String {
        self.allowed.into()
    }
}

/// A path. Whether it can be used shows when it is opened.
pub(super) struct PathSlot<'a>(pub(super) &'a mut PathBuf);

impl Slot for PathSlot<'_> {
    fn put(&mut self, given: &str) -> Result<(), String> {
        if given.is_empty() || given.contains('\0') {
            return Err(self.allowed());
        }
        *self.0 = PathBuf::from(given);
        Ok(())
    }

    fn show(&self) -> Value {
        Value::from(self.0.display().to_string())
    }

    fn allowed(&self) -> String {
        "a path".into()
    }

    fn holds(&self) -> bool {
        self.0.as_path() != Path::new("")
    }
}

/// An optional path.
pub(super) struct MaybePlace<'a>(pub(super) &'a mut Option<PathBuf>);

impl Slot for MaybePlace<'_> {
    fn put(&mut self, given: &str) -> Result<(), String> {
        if given.contains('\0') {
            return Err(self.allowed());
        }
        *self.0 = Some(given).filter(|given| !given.is_empty()).map(PathBuf::from);
        Ok(())
    }

    fn show(&self) -> Value {
        self.0.as_ref().map_or(Value::Null, |path| Value::from(path.display().to_string()))
    }

    fn allowed(&self) -> String {
        "a path".into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_accept_unit_suffixes_and_must_be_in_range() {
        let mut at = 5u64;
        for (given, expected) in [
            ("64", Some(64)),
            ("1KiB", Some(1024)),
            ("1 KiB", Some(1024)),
            ("2MiB", Some(2 << 20)),
            ("2 mib", Some(2 << 20)),
            ("2MB", Some(2_000_000)),
            ("1é", None),
            ("3MiB", None),
            ("9", None),
            ("", None),
            ("KiB", None),
            ("+64", None),
            ("1e3", None),
            ("-1", None),
            ("64 ", Some(64)),
            ("99999999999999999999999999999999999999999", None),
            ("99999999999999999999999999999TiB", None),
        ] {
            let mut slot = bytes(&mut at, 10..=2 << 20);
            assert_eq!(slot.put(given).is_ok(), expected.is_some(), "{given:?}");
            assert!(slot.holds() || given.is_empty(), "{given:?}");
            if let Some(expected) = expected {
                assert_eq!(at, expected, "{given:?}");
            }
            at = 10;
        }
    }

    #[test]
    fn minus_one_means_unlimited_only_where_declared() {
        let mut at = 0i64;
        assert!(millis(&mut at, 0..=i64::MAX).put("-1").is_err());
        assert!(millis(&mut at, 0..=i64::MAX).or_unlimited().put("-1").is_ok());
        assert_eq!(at, -1);
        assert!(millis(&mut at, 0..=i64::MAX).or_unlimited().put("7d").is_ok());
        assert_eq!(at, 604_800_000);
        assert!(millis(&mut at, 0..=i64::MAX).put("15m").is_ok());
        assert_eq!(at, 900_000);
    }

    #[test]
    fn the_allowed_range_is_shown_with_and_without_units() {
        let mut at = 1i64;
        assert_eq!(whole(&mut at, 0..=9).allowed(), "a whole number, 0 to 9");
        assert_eq!(
            bytes(&mut at, 1..=4096).allowed(),
            "a number of bytes, 1 to 4096 (1 to 4KiB); KiB, MiB, GiB or TiB may follow"
        );
        assert_eq!(
            millis(&mut at, 1..=i64::MAX).or_unlimited().allowed(),
            "a number of milliseconds, 1 or more; ms, s, m, h or d may follow, or -1 for no limit"
        );
    }
}
