//! `rounds`.

use super::{
    CLUSTER, Key, Kind, TOPIC,
    Without::{Else, Refused, Value},
};

/// `rounds`.
pub const ROUNDS: &[Key] = &[
    Key::new("lasts", Kind::Duration, Refused, "length of the run; `--for` sets another one"),
    Key::new(
        "limit",
        Kind::Duration,
        Else("six times `lasts`"),
        "without `--for`, the longest that the run continues to cover every pair",
    ),
    Key::new("calm", Kind::Duration, Value("8s"), "load before the first event and after the last"),
    Key::new("between", Kind::Duration, Value("3s"), "load after each event"),
    Key::new("features", Kind::Named(FEATURE), Refused, "each round has about half of these"),
    Key::new(
        "settings",
        Kind::Named(FEATURE),
        Else("no settings"),
        "like features, but they need no `shown-by` and are in no pairs",
    ),
    Key::new("events", Kind::Events, Refused, "each round has about half of these, in any order"),
    Key::new("first", Kind::Events, Else("no such events"), "events with which every round begins"),
];

/// Each of `features` and `settings`.
pub const FEATURE: &[Key] = &[
    Key::new(
        "cluster",
        Kind::Section(CLUSTER),
        Else("no change"),
        "keys that it adds to `cluster`",
    ),
    Key::new("topics", Kind::Named(TOPIC), Else("no change"), "keys that it adds to `topics`"),
    Key::new(
        "workloads",
        Kind::Changes,
        Else("no change"),
        "workloads that it adds, and keys that it adds to the other workloads of a round",
    ),
    Key::new(
        "quiet",
        Kind::Duration,
        Else("events happen under load"),
        "producers pause for this time before each event, and until it is over",
    ),
    Key::new(
        "not-with",
        Kind::Texts,
        Else("it may meet all others"),
        "features, settings and events that are never in the same round",
    ),
    Key::new(
        "shown-by",
        Kind::Evidence,
        Else("only a setting may omit it"),
        "counts that show that it is in use",
    ),
];
