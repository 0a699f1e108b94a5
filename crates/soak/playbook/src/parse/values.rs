//! Parses values. Each function returns `None` for an invalid text; the message comes from the type
//! of the key.

use std::time::Duration;

pub(super) use walrus_types::units::{bytes, whole};
use walrus_types::{NodeId, units};

use crate::{
    spec::{Acks, Codec, Direction, Habit, Library, RestoreCase, Sizes, Until, Who},
    witnessed::Damaged,
};

/// The longest duration: a year.
const DURATION_MAX: Duration = Duration::from_secs(366 * 24 * 3600);

pub(super) fn text(given: &str) -> Option<String> {
    (!given.trim().is_empty()).then(|| given.trim().to_owned())
}

pub(super) fn count<T: TryFrom<u64>>(given: &str) -> Option<T> {
    whole(given).filter(|count| *count > 0).and_then(|count| T::try_from(count).ok())
}

pub(super) fn factor(given: &str) -> Option<f64> {
    given.trim().parse().ok().filter(|factor: &f64| *factor > 0.0 && *factor <= 100.0)
}

/// `90s`, `1m 30s`, `1.5 minutes`; more than 0.
pub(super) fn duration(given: &str) -> Option<Duration> {
    since(given).filter(|duration| !duration.is_zero())
}

/// Like [`duration`], but also `0s` or `0`.
pub(super) fn since(given: &str) -> Option<Duration> {
    units::duration(given).filter(|duration| *duration <= DURATION_MAX)
}

/// `10s`, or `10s to 30s`.
pub(super) fn durations(given: &str) -> Option<(Duration, Duration)> {
    let (least, most) = range(given);
    let least = duration(least)?;
    let most = duration(most)?;
    (least <= most).then_some((least, most))
}

/// Seconds, which may be negative.
pub(super) fn shift(given: &str) -> Option<i64> {
    let given = given.trim();
    let (sign, amount) = match given.strip_prefix('-') {
        Some(amount) => (-1, amount),
        None => (1, given.strip_prefix('+').unwrap_or(given)),
    };
    let shift = duration(amount).filter(|shift| shift.subsec_nanos() == 0)?;
    i64::try_from(shift.as_secs()).ok().map(|seconds| sign * seconds)
}

/// Shortest value that has room for the number of its record.
const VALUE_BYTES_MIN: u32 = 32;

pub(super) fn sizes(given: &str) -> Option<Sizes> {
    let (least, most) = range(given);
    let least = u32::try_from(bytes(least)?).ok()?;
    let most = u32::try_from(bytes(most)?).ok()?;
    (VALUE_BYTES_MIN <= least && least <= most).then_some(Sizes { least, most })
}

pub(super) fn bandwidth(given: &str) -> Option<u64> {
    per_second(given).and_then(bytes).filter(|bytes| *bytes > 0)
}

/// `1000/s`, `1000 per second`, `1000`; `unlimited` is 0.
pub(super) fn rate(given: &str) -> Option<u64> {
    match given.trim().to_ascii_lowercase().as_str() {
        "unlimited" | "max" => Some(0),
        _ => pace(given),
    }
}

pub(super) fn pace<T: TryFrom<u64>>(given: &str) -> Option<T> {
    count(per_second(given).unwrap_or(given))
}

fn per_second(given: &str) -> Option<&str> {
    let given = given.trim();
    ["/s", "per second"].iter().find_map(|end| given.strip_suffix(end)).map(str::trim_end)
}

/// A share in records per million.
pub(super) fn share(given: &str) -> Option<u64> {
    let given = given.trim();
    if let Some(percent) = given.strip_suffix('%') {
        let (whole_percent, part) = percent.trim().split_once('.').unwrap_or((percent.trim(), ""));
        let part = if part.len() <= 4 { format!("{part:0<4}") } else { return None };
        let million = whole(whole_percent)?.checked_mul(10_000)?.checked_add(whole(&part)?)?;
        return Some(million).filter(|million| *million <= 1_000_000);
    }
    let count = if given == "0" { "0" } else { given.strip_suffix("per million")? };
    whole(count).filter(|million| *million <= 1_000_000)
}

pub(super) fn acks(given: &str) -> Option<Acks> {
    match given.trim().to_ascii_lowercase().as_str() {
        "idempotent" => Some(Acks::Idempotent),
        "all" | "-1" => Some(Acks::All),
        "1" | "one" => Some(Acks::One),
        "0" | "zero" => Some(Acks::Zero),
        _ => None,
    }
}

pub(super) fn codec(given: &str) -> Option<Vec<Codec>> {
    let codecs = match given.trim().to_ascii_lowercase().as_str() {
        "none" => vec![Codec::None],
        "gzip" => vec![Codec::Gzip],
        "snappy" => vec![Codec::Snappy],
        "lz4" => vec![Codec::Lz4],
        "zstd" => vec![Codec::Zstd],
        "all" => vec![Codec::None, Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd],
        _ => return None,
    };
    Some(codecs)
}

pub(super) fn direction(given: &str) -> Option<Direction> {
    match given.trim().to_ascii_lowercase().as_str() {
        "both" => Some(Direction::Both),
        "in" => Some(Direction::In),
        "out" => Some(Direction::Out),
        _ => None,
    }
}

pub(super) fn restore_case(given: &str) -> Option<RestoreCase> {
    serde_json::from_value(given.trim().to_ascii_lowercase().replace([' ', '_'], "-").into()).ok()
}

pub(super) fn habit(given: &str) -> Option<Habit> {
    serde_json::from_value(given.trim().to_ascii_lowercase().replace([' ', '_'], "-").into()).ok()
}

pub(super) fn damaged(given: &str) -> Option<Damaged> {
    serde_json::from_value(given.trim().to_ascii_lowercase().into()).ok()
}

pub(super) fn flag(given: &str) -> Option<bool> {
    given.trim().to_ascii_lowercase().parse().ok()
}

pub(super) fn until(given: &str) -> Option<Until> {
    serde_json::from_value(given.trim().to_ascii_lowercase().into()).ok()
}

pub(super) fn library(given: &str) -> Option<Library> {
    serde_json::from_value(given.trim().to_ascii_lowercase().into()).ok()
}

/// The value of a quota: a number above 0, or bytes with a unit.
pub(super) fn quota(given: &str) -> Option<f64> {
    let value = bytes(given).map(|bytes| bytes as f64).or_else(|| given.trim().parse().ok());
    value.filter(|value| value.is_finite() && *value > 0.0)
}

/// A name that Kafka allows for a topic.
pub(super) fn name(given: &str) -> Option<String> {
    let given = given.trim();
    let is_legal = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    let is_name = (1..=249).contains(&given.len()) && given.bytes().all(is_legal);
    (is_name && given != "." && given != "..").then(|| given.to_owned())
}

/// Nodes: `the leader of orders/0`. Articles are optional; names are case-sensitive.
pub(super) fn who(given: &str) -> Option<Who> {
    let words: Vec<&str> = given
        .split(|character: char| character.is_whitespace() || character == ',')
        .filter(|word| !word.is_empty())
        .collect();
    let low: Vec<String> = words.iter().map(|word| word.to_ascii_lowercase()).collect();
    let mut low: Vec<&str> = low.iter().map(String::as_str).collect();
    let mut words = &words[..];
    if let ["the" | "a" | "an", ..] = low[..] {
        low = low.split_off(1);
        words = &words[1..];
    }
    match low[..] {
        ["all"] | ["all", "nodes"] => Some(Who::All),
        ["controller"] => Some(Who::Controller),
        ["leader", "of", _] => partition(words[2]).map(|(topic, at)| Who::Leader(topic, at)),
        ["follower", "of", _] => partition(words[2]).map(|(topic, at)| Who::Follower(topic, at)),
        ["coordinator", "of", _] => Some(Who::Coordinator(words[2].to_owned())),
        ["coordinator", "of", "group", _] => Some(Who::Coordinator(words[3].to_owned())),
        ["random"] | ["random", "node"] => Some(Who::Random(1)),
        [number, "random"] | [number, "random", "nodes" | "node"] => count(number).map(Who::Random),
        ["rack", _] => Some(Who::Rack(words[1].to_owned())),
        ["all", "nodes", "of", "rack", _] => Some(Who::Rack(words[4].to_owned())),
        ["node" | "nodes", ref nodes @ ..] => self::nodes(nodes),
        ref nodes if nodes.first().is_some_and(|first| first.starts_with('n')) => {
            self::nodes(nodes)
        }
        _ => None,
    }
}

/// `1 and 3`, `n1 n3`: sorted, without duplicates.
fn nodes(words: &[&str]) -> Option<Who> {
    let ids = words.iter().filter(|word| **word != "and");
    let mut ids: Vec<NodeId> = ids.map(|word| word.parse().ok()).collect::<Option<_>>()?;
    ids.sort_unstable();
    ids.dedup();
    (!ids.is_empty()).then_some(Who::Nodes(ids))
}

fn partition(given: &str) -> Option<(String, i32)> {
    let (topic, partition) = given.rsplit_once('/')?;
    Some((name(topic)?, i32::try_from(whole(partition)?).ok()?))
}

/// Both ends of `A to B`. For a single value both are the same.
fn range(given: &str) -> (&str, &str) {
    given.split_once(" to ").or_else(|| given.split_once("..")).unwrap_or((given, given))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_as_people_write_them() {
        for (given, ms) in [
            ("500ms", 500),
            ("10s", 10_000),
            (" 10 seconds ", 10_000),
            ("1.5m", 90_000),
            ("1m 30s", 90_000),
            ("1h30m", 5_400_000),
            ("8 Hours", 28_800_000),
        ] {
            assert_eq!(duration(given), Some(Duration::from_millis(ms)), "{given}");
        }
        for given in ["", "10", "0s", "-1s", "s", "1 fortnight", "1..5s", "99999d", "1e9s", "5 s s"]
        {
            assert_eq!(duration(given), None, "{given}");
        }
        let ten = Duration::from_secs(10);
        let thirty = Duration::from_secs(30);
        assert_eq!(durations("10s to 30s"), Some((ten, thirty)));
        assert_eq!(durations("10s"), Some((ten, ten)));
        assert_eq!(durations("30s to 10s"), None);
        assert_eq!((shift("1h"), shift("-30s"), shift("1.5s")), (Some(3600), Some(-30), None));
    }

    #[test]
    fn sizes_rates_and_shares_have_units() {
        for (given, expected) in [
            ("500", Some(500)),
            ("10KiB", Some(10_240)),
            ("1 MB", Some(1_000_000)),
            ("1_000", Some(1_000)),
            ("10 apples", None),
            ("-1", None),
            ("99999999TiB", None),
        ] {
            assert_eq!(bytes(given), expected, "{given}");
        }
        assert_eq!(sizes("100 to 10KiB"), Some(Sizes { least: 100, most: 10_240 }));
        assert_eq!((sizes("10"), sizes("200 to 100")), (None, None));
        assert_eq!(
            (rate("1000/s"), rate("1000"), rate("unlimited")),
            (Some(1000), Some(1000), Some(0))
        );
        assert_eq!((bandwidth("1 MiB/s"), bandwidth("1MiB")), (Some(1 << 20), None));
        for (given, expected) in [
            ("0", Some(0)),
            ("0.1%", Some(1_000)),
            ("100%", Some(1_000_000)),
            ("5 per million", Some(5)),
            ("101%", None),
            ("5", None),
        ] {
            assert_eq!(share(given), expected, "{given}");
        }
    }

    #[test]
    fn nodes_are_named_in_words_and_their_display_is_read_back() {
        let nodes = |ids: &[i32]| Who::Nodes(ids.iter().copied().map(NodeId).collect());
        for (given, expected) in [
            ("leader of orders/3", Who::Leader("orders".into(), 3)),
            ("a follower of Orders/0", Who::Follower("Orders".into(), 0)),
            ("Controller", Who::Controller),
            ("coordinator of group Readers", Who::Coordinator("Readers".into())),
            ("random", Who::Random(1)),
            ("2 random", Who::Random(2)),
            ("node 2", nodes(&[2])),
            ("nodes 3, 1 and 2", nodes(&[1, 2, 3])),
            ("n1, n3", nodes(&[1, 3])),
            ("rack A", Who::Rack("A".into())),
            ("all", Who::All),
        ] {
            assert_eq!(who(given).as_ref(), Some(&expected), "{given}");
            assert_eq!(who(&expected.to_string()), Some(expected), "{given}");
        }
        for given in
            ["", "the", "leader", "leader of orders", "0 random", "2", "node", "node x", "nobody"]
        {
            assert_eq!(who(given), None, "{given}");
        }
    }
}
