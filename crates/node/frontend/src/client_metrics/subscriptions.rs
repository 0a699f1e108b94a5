//! Which metrics which clients are asked for. Pure.
//!
//! A subscription is Kafka's config resource `CLIENT_METRICS`. Its configs are stored among those
//! of the cluster, as `client-metrics.NAME.CONFIG`.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use regex_lite::{Regex, RegexBuilder};
use walrus_config::topic::list;
use walrus_metadata::Metadata;
use walrus_types::hash::hash_64;
use walrus_wire::kafka_protocol::error::ResponseError;

use crate::codes::Refusal;

/// The beginning of the keys in the configs of the cluster.
pub const PREFIX: &str = "client-metrics.";
/// The cluster has room for 200 configs, and each subscription takes up to three.
pub(crate) const SUBSCRIPTIONS_MAX: usize = 16;
pub(crate) const NAME_BYTES_MAX: usize = 200;

pub(crate) const METRICS: &str = "metrics";
pub(crate) const INTERVAL: &str = "interval.ms";
pub(crate) const MATCH: &str = "match";
const CONFIGS: [&str; 3] = [METRICS, INTERVAL, MATCH];

/// Kafka's default and limits.
pub(crate) const INTERVAL_MS: u32 = 300_000;
const INTERVALS_MS: RangeInclusive<u32> = 100..=3_600_000;
/// The entry of `metrics` that stands for all.
const ALL: &str = "*";
const PATTERN_BYTES_MAX: usize = 1 << 16;

/// What a pattern of `match` can be compared with, in the order of [`Traits`].
const SELECTORS: [&str; 6] = [
    "client_instance_id",
    "client_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// The value of each of [`SELECTORS`] for one client.
pub(crate) type Traits = [String; SELECTORS.len()];

/// The configs of each subscription, by its name.
pub(crate) type Configs = BTreeMap<String, BTreeMap<String, String>>;

/// The key of a config among those of the cluster.
pub(crate) fn key(subscription: &str, config: &str) -> String {
    format!("{PREFIX}{subscription}.{config}")
}

pub(crate) fn all(metadata: &Metadata) -> Configs {
    let mut all = Configs::new();
    for (key, value) in metadata.cluster_configs() {
        let Some(rest) = key.strip_prefix(PREFIX) else { continue };
        for config in CONFIGS {
            if let Some(name) = rest.strip_suffix(config).and_then(|name| name.strip_suffix('.')) {
                all.entry(name.to_owned()).or_default().insert(config.to_owned(), value.clone());
            }
        }
    }
    all
}

/// Returns the value as it is stored. The codes are Kafka's: `INVALID_CONFIG` for a value that
/// cannot be parsed, and `INVALID_REQUEST` for an unknown name or a number out of range.
pub(crate) fn check(config: &str, value: &str) -> Result<String, Refusal> {
    let unreadable = |why: String| Refusal::new(ResponseError::InvalidConfig, why);
    match config {
        METRICS => {}
        INTERVAL if interval_ms(value).is_some() => return Ok(value.trim().to_owned()),
        INTERVAL => {
            let (min, max) = INTERVALS_MS.into_inner();
            let why = format!("{INTERVAL} is {value:?}, and has to be from {min} to {max}");
            let is_number = value.trim().parse::<i32>().is_ok();
            return Err(if is_number { Refusal::invalid(why) } else { unreadable(why) });
        }
        MATCH => drop(patterns(value).map_err(unreadable)?),
        other => {
            let why = format!("unknown config {other:?}: use {}", CONFIGS.join(", "));
            return Err(Refusal::invalid(why));
        }
    }
    Ok(list(value).collect::<Vec<_>>().join(","))
}

fn interval_ms(value: &str) -> Option<u32> {
    value.trim().parse().ok().filter(|ms| INTERVALS_MS.contains(ms))
}

/// Each pattern with the index of its selector.
fn patterns(value: &str) -> Result<Vec<(usize, Regex)>, String> {
    let mut patterns = Vec::new();
    for entry in list(value) {
        let wrong =
            || format!("{entry:?} is not SELECTOR=PATTERN with one of {}", SELECTORS.join(", "));
        let (selector, pattern) = entry.split_once('=').ok_or_else(wrong)?;
        let at = SELECTORS.iter().position(|known| *known == selector.trim()).ok_or_else(wrong)?;
        let whole = format!("^(?:{})$", pattern.trim());
        let regex = RegexBuilder::new(&whole).size_limit(PATTERN_BYTES_MAX).build();
        patterns.push((at, regex.map_err(|why| format!("the pattern of {entry:?}: {why}"))?));
    }
    Ok(patterns)
}

#[derive(Debug, Default)]
pub(crate) struct Subscriptions(Vec<Subscription>);

#[derive(Debug)]
struct Subscription {
    prefixes: Vec<String>,
    interval_ms: u32,
    patterns: Vec<(usize, Regex)>,
}

/// What all subscriptions together ask of one client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Wanted {
    /// The beginnings of the names of metrics, or only `*` for all.
    pub(crate) prefixes: BTreeSet<String>,
    pub(crate) interval_ms: u32,
}

impl Subscriptions {
    pub(crate) fn parse(all: &Configs) -> Self {
        let parsed = all.values().filter_map(|configs| {
            let value = |config| configs.get(config).map_or("", String::as_str);
            Some(Subscription {
                prefixes: list(value(METRICS)).map(str::to_owned).collect(),
                interval_ms: interval_ms(value(INTERVAL)).unwrap_or(INTERVAL_MS),
                patterns: patterns(value(MATCH)).ok()?,
            })
        });
        Self(parsed.collect())
    }

    pub(crate) fn wanted(&self, client: &Traits) -> Wanted {
        let fits = |one: &&Subscription| {
            one.patterns.iter().all(|(at, regex)| regex.is_match(&client[*at]))
        };
        let fitting = || self.0.iter().filter(fits);
        let mut prefixes: BTreeSet<String> =
            fitting().flat_map(|one| one.prefixes.clone()).collect();
        if prefixes.contains(ALL) {
            prefixes.retain(|prefix| prefix == ALL);
        }
        // As in Kafka, a subscription can only shorten the default interval.
        let interval_ms = fitting().map(|one| one.interval_ms).fold(INTERVAL_MS, u32::min);
        Wanted { prefixes, interval_ms }
    }
}

impl Wanted {
    /// The subscription id. It follows from the content, so all nodes agree on it without a state.
    pub(crate) fn id(&self) -> i32 {
        if self.prefixes.is_empty() {
            return 0;
        }
        let prefixes: Vec<&str> = self.prefixes.iter().map(String::as_str).collect();
        let hash = hash_64(format!("{} {}", self.interval_ms, prefixes.join(",")).as_bytes());
        i32::try_from(hash >> 33).expect("31 bits fit") | 1
    }

    pub(crate) fn has(&self, metric: &str) -> bool {
        self.prefixes.iter().any(|prefix| prefix == ALL || metric.starts_with(prefix))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_is_asked_only_for_the_metrics_of_subscriptions_that_match_it_whole() {
        let subscription = |name: &str, values: [&str; 3]| {
            let configs = CONFIGS.map(str::to_owned).into_iter().zip(values.map(str::to_owned));
            (name.to_owned(), configs.collect())
        };
        let subscriptions = Subscriptions::parse(&Configs::from([
            subscription("shop", ["producer.", "1000", "client_id=shop-.*"]),
            subscription("web", ["consumer.", "5000", "client_id=.*-web"]),
            subscription("slow", ["consumer.", "600000", "client_id=slow"]),
        ]));
        let wanted = |client_id: &str| {
            subscriptions.wanted(&["", client_id, "", "", "", ""].map(str::to_owned))
        };
        assert_eq!(wanted("workshop-1").id(), 0);
        assert!(wanted("shop-1").has("producer.queue") && !wanted("shop-1").has("consumer.lag"));
        assert!(wanted("shop-web").has("consumer.lag"));
        assert_eq!(wanted("shop-web").interval_ms, 1_000);
        assert_eq!(wanted("slow").interval_ms, INTERVAL_MS);
        assert_ne!(wanted("shop-web").id(), wanted("shop-1").id());
    }

    #[test]
    fn wrong_values_are_rejected_with_kafkas_codes() {
        use ResponseError::{InvalidConfig, InvalidRequest};
        for (config, value, code) in [
            (INTERVAL, "99", InvalidRequest),
            (INTERVAL, "soon", InvalidConfig),
            (MATCH, "user=a", InvalidConfig),
            (MATCH, "client_id=(", InvalidConfig),
            ("x", "", InvalidRequest),
        ] {
            assert_eq!(check(config, value).unwrap_err().code, code, "{config}={value}");
        }
    }
}
