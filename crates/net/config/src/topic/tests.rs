use super::{table::MAX_MESSAGE_BYTES, *};
use crate::Config;

fn any() -> TopicConfig {
    TopicConfig { timestamp_after_max_ms: i64::MAX, ..TopicConfig::defaults(&Config::default()) }
}

fn set(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
}

#[test]
fn the_table_is_sorted_for_its_search() {
    assert!(ENTRIES.windows(2).all(|pair| pair[0].name < pair[1].name));
    for entry in ENTRIES {
        assert_eq!(super::entry(entry.name).unwrap().name, entry.name);
    }
}

/// A valid value that is not the default.
fn another(entry: &Entry) -> String {
    let default = entry.default(&any());
    let candidates = match entry.values {
        Values::Numbers(ranges) => {
            ranges.iter().flat_map(|(min, max)| [min.to_string(), max.to_string()]).collect()
        }
        Values::Fraction => vec!["0.25".to_owned()],
        Values::Boolean => vec!["true".to_owned(), "false".to_owned()],
        Values::Word(words) | Values::Words(words) => {
            words.iter().map(|word| (*word).to_owned()).collect()
        }
        Values::Rate => vec!["7".to_owned()],
        Values::Names | Values::Text => vec!["a,b".to_owned()],
        Values::Replicas => vec!["0:1".to_owned()],
        Values::Version => vec!["2.8-IV1".to_owned()],
    };
    candidates.into_iter().find(|value| *value != default).unwrap()
}

#[test]
fn each_config_is_applied_or_stored_or_refused() {
    for entry in all_entries() {
        let value = another(entry);
        let set = set(&[(entry.name, &value)]);
        let config = any().with(&set);
        match entry.role {
            Role::Works(_) => {
                assert_ne!(config, any(), "{}={value} is in force", entry.name);
                assert_eq!(entry.value(&set, &any()), value, "{} is shown", entry.name);
            }
            Role::Kept(_) => {
                assert_eq!(config, any(), "{}={value} changes nothing", entry.name);
                assert_eq!(entry.value(&set, &any()), value, "{} is shown", entry.name);
                assert!(entry.doc.starts_with("No effect"), "{} says so", entry.name);
            }
            Role::Only(only, _) => {
                assert!(matches!(entry.check(&value), Err(ConfigRefusal::Unsupported { .. })));
                assert_eq!(entry.check(only).as_deref(), Ok(only), "{} may be named", entry.name);
                assert_eq!(config, any());
            }
        }
        let default = entry.default(&any());
        assert_eq!(entry.check(&default), Ok(default), "the default of {} is taken", entry.name);
    }
}

/// All topic configs of Kafka 4.3 with their defaults, as Terraform, Strimzi and others write them.
#[test]
fn every_kafka_default_is_accepted_and_shown() {
    let never = i64::MAX.to_string();
    for (name, default) in [
        ("cleanup.policy", "delete"),
        ("compression.gzip.level", "-1"),
        ("compression.lz4.level", "9"),
        ("compression.type", "producer"),
        ("compression.zstd.level", "3"),
        ("delete.retention.ms", "86400000"),
        ("file.delete.delay.ms", "60000"),
        ("flush.messages", &never),
        ("flush.ms", &never),
        ("follower.replication.throttled.replicas", ""),
        ("index.interval.bytes", "4096"),
        ("leader.replication.throttled.replicas", ""),
        ("local.retention.bytes", "-2"),
        ("local.retention.ms", "-2"),
        ("max.compaction.lag.ms", &never),
        ("max.message.bytes", "1048588"),
        ("message.timestamp.after.max.ms", "3600000"),
        ("message.timestamp.before.max.ms", &never),
        ("message.timestamp.type", "CreateTime"),
        ("min.cleanable.dirty.ratio", "0.5"),
        ("min.compaction.lag.ms", "0"),
        ("min.insync.replicas", "1"),
        ("preallocate", "false"),
        ("remote.log.copy.disable", "false"),
        ("remote.log.delete.on.disable", "false"),
        ("remote.storage.enable", "false"),
        ("retention.bytes", "-1"),
        ("retention.ms", "604800000"),
        ("segment.bytes", "1073741824"),
        ("segment.index.bytes", "10485760"),
        ("segment.jitter.ms", "0"),
        ("segment.ms", "604800000"),
        ("unclean.leader.election.enable", "false"),
    ] {
        assert_eq!(check(name, default).as_deref(), Ok(default), "{name}");
        let defaults = TopicConfig::defaults(&Config::default());
        assert_eq!(entry(name).unwrap().default(&defaults), default, "{name} without a setting");
    }
}

#[test]
fn a_refused_value_names_the_allowed_values() {
    for (name, value, part) in [
        ("retention.ms", "-2", "expected a whole number, -1 or more"),
        ("retention.ms", "soon", "a whole number"),
        ("max.message.bytes", "99999999999", "0 to 2147483647"),
        ("compression.gzip.level", "0", "-1 or 1 to 9"),
        ("message.timestamp.type", "Now", "one of CreateTime, LogAppendTime"),
        ("walrus.rollover.leader", "me", "least-loaded, rotate, keep"),
        ("cleanup.policy", "compact,keep", "any of compact, delete"),
        ("preallocate", "yes", "true or false"),
        ("unclean.leader.election.enable", "TRUE", "unsafe-seal"),
        ("no.such", "1", "Unknown topic config name: no.such"),
        ("leader.replication.throttled.replicas", &"0:1,".repeat(4_000), "the maximum is 8192"),
    ] {
        let refusal = check(name, value).unwrap_err().to_string();
        assert!(refusal.contains(part), "{name}={value}: {refusal}");
    }
}

#[test]
fn during_an_upgrade_only_configs_that_older_nodes_support_are_accepted() {
    for (name, value, needs) in [
        ("cleanup.policy", "delete", false),
        ("cleanup.policy", "compact", true),
        ("cleanup.policy", "compact,delete", true),
        ("cleanup.policy", "", true),
        ("max.message.bytes", "33554432", false),
        ("max.message.bytes", "33554433", true),
        ("flush.ms", "1000", false),
        ("retention.ms", "1", false),
        ("no.such", "1", false),
    ] {
        assert_eq!(needs_upgraded_nodes(name, value), needs, "{name}={value}");
    }
}

#[test]
fn without_the_policy_delete_a_topic_keeps_its_records() {
    let limits =
        [("retention.ms", "1"), ("retention.bytes", "2"), ("walrus.retention.generations", "3")];
    for (policy, compact, kept) in [
        ("delete", false, [1, 2, 3]),
        ("compact,delete", true, [1, 2, 3]),
        ("delete, compact", true, [1, 2, 3]),
        ("compact", true, [-1; 3]),
        ("", false, [-1; 3]),
    ] {
        let set = set(&[&[(CLEANUP_POLICY, policy)], &limits[..]].concat());
        let config = any().with(&set);
        let found = [config.retention_ms, config.retention_bytes, config.retention_generations];
        assert_eq!((config.cleanup.compact, found), (compact, kept), "{policy:?}");
        let retention = entry("retention.ms").unwrap();
        assert_eq!(retention.value(&set, &any()), "1", "the configured value is shown");
    }
}

#[test]
fn max_message_bytes_is_limited_by_the_node() {
    for (value, in_force) in [("0", 0), ("33554432", 32 << 20), ("2147483647", 32 << 20)] {
        let set = set(&[(MAX_MESSAGE_BYTES, value)]);
        assert_eq!(any().with(&set).batch_bytes_max, in_force, "{value}");
        assert_eq!(entry(MAX_MESSAGE_BYTES).unwrap().value(&set, &any()), value);
    }
}

#[test]
fn the_old_timestamp_limit_applies_if_the_new_ones_are_not_set() {
    let old = ("message.timestamp.difference.max.ms", "5");
    let before = ("message.timestamp.before.max.ms", "6");
    let after = ("message.timestamp.after.max.ms", "7");
    for (given, expected) in [
        (&[][..], (i64::MAX, i64::MAX)),
        (&[old][..], (5, 5)),
        (&[old, before][..], (6, 5)),
        (&[old, after][..], (5, 7)),
        (&[before, after][..], (6, 7)),
    ] {
        let config = any().with(&set(given));
        let found = (config.timestamp_before_max_ms, config.timestamp_after_max_ms);
        assert_eq!(found, expected, "{given:?}");
    }
}

#[test]
fn redpandas_names_turn_the_same_validation_on() {
    for (strategy, expected) in [
        ("TopicNameStrategy", None),
        ("RecordNameStrategy", Some("")),
        ("TopicRecordNameStrategy", Some("t-")),
    ] {
        let config = any().with(&set(&[
            ("confluent.key.schema.validation", "true"),
            ("redpanda.key.schema.id.validation", "false"),
            ("redpanda.value.schema.id.validation", "true"),
            ("redpanda.value.subject.name.strategy", strategy),
        ]));
        assert_eq!(config.key_validation.refuses(), validation::Depth::Id);
        assert_eq!(config.value_validation.refuses(), validation::Depth::Id);
        assert_eq!(config.value_validation.record_prefix("t").as_deref(), expected);
    }
    assert!(!copied::is_copied("redpanda.value.schema.id.validation"));
}

#[test]
fn a_negative_number_is_stored_as_no_limit_where_kafka_or_redpanda_accept_one() {
    let never = Some("9223372036854775807");
    for (name, given, stored) in [
        ("delete.retention.ms", "-1", never),
        ("segment.ms", " -5", never),
        ("retention.bytes", "-2", Some("-1")),
        ("segment.ms", "0", None),
        ("retention.ms", "-2", None),
    ] {
        assert_eq!(check(name, given).ok().as_deref(), stored, "{name}={given}");
    }
}
