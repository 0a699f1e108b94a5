//! Parses and writes config values as Kafka does.
//!
//! The rules are those of Kafka's `ConfigDef`: spaces around a value are ignored, `+5` is 5,
//! `TRUE` is true, and words are case-sensitive.

/// The valid values of a config.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Values {
    /// Whole numbers in one of these ranges, both ends included.
    Numbers(&'static [(i64, i64)]),
    /// A number from 0 to 1.
    Fraction,
    /// A number above 0 as Java writes it, such as `1.0E7`. It is rounded up to a whole one.
    Rate,
    /// Any text.
    Text,
    /// `true` or `false`.
    Boolean,
    /// One of these words.
    Word(&'static [&'static str]),
    /// Any of these words, separated by commas; an empty list is valid.
    Words(&'static [&'static str]),
    /// Any names, separated by commas; an empty list is valid.
    Names,
    /// Replicas as `partition:broker`, separated by commas, or `*` for all of them.
    Replicas,
    /// A version of Kafka, such as `2.8-IV1`.
    Version,
}

/// `min` and all greater numbers of 64 bits.
pub(super) const fn from(min: i64) -> (i64, i64) {
    (min, i64::MAX)
}

/// `min` and all greater numbers of 32 bits.
pub(super) const fn from_32(min: i64) -> (i64, i64) {
    (min, i32::MAX as i64)
}

/// Longer than the name of any version of Kafka.
const VERSION_BYTES_MAX: usize = 32;

impl Values {
    /// The value as Kafka writes it; `None` if it is invalid.
    pub fn read(self, given: &str) -> Option<String> {
        let given = given.trim();
        match self {
            Self::Numbers(ranges) => {
                let number: i64 = given.parse().ok()?;
                let taken = ranges.iter().any(|(min, max)| (*min..=*max).contains(&number));
                taken.then(|| number.to_string())
            }
            Self::Fraction => {
                let number: f64 = given.parse().ok()?;
                // With a decimal point, as Java writes it.
                (0.0..=1.0).contains(&number).then(|| format!("{number:?}"))
            }
            Self::Rate => {
                let number: f64 = given.parse().ok()?;
                let whole = format!("{:.0}", number.ceil()).parse().unwrap_or(i64::MAX);
                (number > 0.0).then(|| whole.to_string())
            }
            Self::Text => Some(given.to_owned()),
            Self::Boolean => {
                let given = given.to_ascii_lowercase();
                matches!(&*given, "true" | "false").then_some(given)
            }
            Self::Word(words) => words.contains(&given).then(|| given.to_owned()),
            Self::Words(words) => {
                let mut taken: Vec<&str> = Vec::new();
                for word in list(given) {
                    if !words.contains(&word) {
                        return None;
                    }
                    if !taken.contains(&word) {
                        taken.push(word);
                    }
                }
                Some(taken.join(","))
            }
            Self::Names => Some(list(given).collect::<Vec<_>>().join(",")),
            Self::Replicas => {
                let all = given == "*" || list(given).all(is_replica);
                all.then(|| list(given).collect::<Vec<_>>().join(","))
            }
            Self::Version => {
                let legal = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'-');
                let begins = given.starts_with(|first: char| first.is_ascii_digit());
                let begins = begins && given.len() <= VERSION_BYTES_MAX;
                (begins && given.bytes().all(legal)).then(|| given.to_owned())
            }
        }
    }

    /// The valid values, worded to follow "expected".
    pub fn expected(self) -> String {
        match self {
            Self::Numbers(ranges) => {
                let range = |(min, max): &(i64, i64)| match (min, max) {
                    (min, max) if min == max => min.to_string(),
                    (min, &i64::MAX) => format!("{min} or more"),
                    (min, max) => format!("{min} to {max}"),
                };
                let ranges: Vec<String> = ranges.iter().map(range).collect();
                format!("a whole number, {}", ranges.join(" or "))
            }
            Self::Fraction => "a number from 0 to 1".into(),
            Self::Rate => "a number above 0".into(),
            Self::Text => "any text".into(),
            Self::Boolean => "true or false".into(),
            Self::Word(words) => format!("one of {}", words.join(", ")),
            Self::Words(words) => {
                format!("any of {}, separated by commas, or nothing", words.join(", "))
            }
            Self::Names => "names, separated by commas, or nothing".into(),
            Self::Replicas => "replicas as partition:broker,partition:broker,... or *".into(),
            Self::Version => "a version of Kafka, such as 2.8-IV1".into(),
        }
    }
}

/// The entries of a comma-separated list.
pub fn list(given: &str) -> impl Iterator<Item = &str> {
    given.split(',').map(str::trim).filter(|word| !word.is_empty())
}

fn is_replica(given: &str) -> bool {
    let is_id = |id: &str| !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_digit());
    given.split_once(':').is_some_and(|(partition, broker)| is_id(partition) && is_id(broker))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_read_and_written_as_kafka_does() {
        const WORDS: &[&str] = &["compact", "delete"];
        let numbers = Values::Numbers(&[(-1, -1), (1, 9)]);
        for (values, given, expected) in [
            (numbers, " 5 ", Some("5")),
            (numbers, "+5", Some("5")),
            (numbers, "005", Some("5")),
            (numbers, "-1", Some("-1")),
            (numbers, "0", None),
            (numbers, "5.0", None),
            (numbers, "5 0", None),
            (numbers, "", None),
            (numbers, "99999999999999999999", None),
            (Values::Fraction, "0.5", Some("0.5")),
            (Values::Fraction, " 1", Some("1.0")),
            (Values::Fraction, "5e-1", Some("0.5")),
            (Values::Fraction, "1.1", None),
            (Values::Fraction, "NaN", None),
            (Values::Rate, "1.0E7", Some("10000000")),
            (Values::Rate, "0.5", Some("1")),
            (Values::Rate, "1.7976931348623157E308", Some("9223372036854775807")),
            (Values::Rate, "0", None),
            (Values::Rate, "NaN", None),
            (Values::Boolean, " TRUE", Some("true")),
            (Values::Boolean, "False", Some("false")),
            (Values::Boolean, "yes", None),
            (Values::Boolean, "1", None),
            (Values::Word(WORDS), " delete ", Some("delete")),
            (Values::Word(WORDS), "Delete", None),
            (Values::Word(WORDS), "", None),
            (Values::Words(WORDS), "compact , delete", Some("compact,delete")),
            (Values::Words(WORDS), "delete,delete", Some("delete")),
            (Values::Words(WORDS), "", Some("")),
            (Values::Words(WORDS), "delete,keep", None),
            (Values::Replicas, "", Some("")),
            (Values::Replicas, "*", Some("*")),
            (Values::Replicas, "0:1, 12:3", Some("0:1,12:3")),
            (Values::Replicas, "0:1,*", None),
            (Values::Replicas, "0", None),
            (Values::Replicas, "0:n1", None),
            (Values::Version, "2.8-IV1", Some("2.8-IV1")),
            (Values::Version, "newest", None),
        ] {
            let read = values.read(given);
            assert_eq!(read.as_deref(), expected, "{given:?} of {}", values.expected());
            let again = read.as_deref().map(|value| values.read(value));
            assert_eq!(again, read.map(Some), "a written value is read as itself");
        }
    }
}
