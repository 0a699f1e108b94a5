//! Which producers stricter configs of a topic would reject, by their last five minutes. Pure.

use walrus_admin_api::{
    finding::count,
    topic::{TopicStatus, listed},
};
use walrus_config::topic::TopicConfig;

pub(super) fn is_stricter(old: &TopicConfig, new: &TopicConfig) -> bool {
    new.batch_bytes_max < old.batch_bytes_max
        || new.decompressed_bytes_max < old.decompressed_bytes_max
        || validates_more(old, new)
}

fn validates_more(old: &TopicConfig, new: &TopicConfig) -> bool {
    new.key_validation.refuses() > old.key_validation.refuses()
        || new.value_validation.refuses() > old.value_validation.refuses()
}

/// One sentence for each stricter config.
pub(super) fn rejected(old: &TopicConfig, new: &TopicConfig, status: &TopicStatus) -> Vec<String> {
    let mut effects = Vec::new();
    if new.batch_bytes_max < old.batch_bytes_max {
        let limit = u64::try_from(new.batch_bytes_max).unwrap_or(0);
        let over = status.largest_batches.iter().filter(|(_, bytes)| **bytes > limit);
        let each = over.map(|(client, bytes)| format!("{client} (batches of up to {bytes} bytes)"));
        effects.push(sentence("max.message.bytes", each.collect()));
    }
    if new.decompressed_bytes_max < old.decompressed_bytes_max {
        // Leaders do not open compressed batches without a limit, so they cannot name the producers.
        effects.push(format!(
            "max.decompressed.message.bytes rejects compressed batches with a record of more than \
             {} bytes; it is not known whether a producer sends such records",
            new.decompressed_bytes_max
        ));
    }
    if validates_more(old, new) {
        let has_schema = |writer: &String| status.schemas.values().any(|all| all.contains(writer));
        let mut each = Vec::new();
        for writer in &status.writers {
            if let Some(invalid) = status.invalid.get(writer) {
                each.push(format!("{writer} ({})", invalid.why));
            } else if !has_schema(writer) {
                each.push(format!("{writer} (no schema was seen in its records)"));
            }
        }
        effects.push(sentence("the schema validation", each));
    }
    effects
}

fn sentence(rule: &str, producers: Vec<String>) -> String {
    if producers.is_empty() {
        return format!("no producer of the last five minutes is known to fail {rule}");
    }
    let number = count(producers.len(), "producer");
    format!("{rule} would reject {number}: {}", listed(producers.into_iter(), ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_lower_limit_for_decompressed_records_warns_of_rejections() {
        let unlimited = TopicConfig::defaults(&walrus_config::Config::default());
        let limited = TopicConfig { decompressed_bytes_max: 1024, ..unlimited.clone() };
        let status = TopicStatus::default();

        assert!(is_stricter(&unlimited, &limited));
        let effects = rejected(&unlimited, &limited, &status);
        assert_eq!(effects.len(), 1);
        assert!(effects[0].contains("a record of more than 1024 bytes"), "{effects:?}");

        assert!(!is_stricter(&limited, &unlimited));
        assert_eq!(rejected(&limited, &unlimited, &status), Vec::<String>::new());
    }
}
