//! Settings whose value means the same in Kafka and here. They are found by the Kafka names that
//! the settings declare.

use super::{
    classes::{self, Safer},
    given::Entry,
    listeners::items,
    translation::{Input, Translation},
};
use crate::{
    Config, KafkaKind, contradictions::REQUEST_OVERHEAD_BYTES, storage::smallest_wal_ring_bytes,
};

/// Other names that Kafka has for a setting, in the order of their precedence, each with the size
/// of its unit.
const SYNONYMS: [(&str, &str, i64); 5] = [
    ("node.id", "broker.id", 1),
    ("log.dirs", "log.dir", 1),
    ("log.retention.ms", "log.retention.minutes", 60_000),
    ("log.retention.ms", "log.retention.hours", 3_600_000),
    ("log.roll.ms", "log.roll.hours", 3_600_000),
];

/// Before Kafka 3.6, this limited timestamps in both directions.
const TIMESTAMP_DIFFERENCE: &str = "log.message.timestamp.difference.max.ms";
const TIMESTAMP_LIMITS: [&str; 2] =
    ["log.message.timestamp.before.max.ms", "log.message.timestamp.after.max.ms"];

/// The least `security.login-max-ms` other than 0.
const LOGIN_MS_MIN: u64 = 60_000;

/// A setting of the node that has a Kafka name.
#[derive(Debug, Clone, Copy)]
struct Target {
    key: &'static str,
    name: &'static str,
    kind: KafkaKind,
}

fn targets() -> Vec<Target> {
    let mut targets = Vec::new();
    for setting in Config::default().settings() {
        if let Some((name, kind)) = setting.kafka {
            targets.push(Target { key: setting.key, name, kind });
        }
    }
    targets
}

/// Whether this module translates the Kafka setting `name`.
pub(super) fn is_translated(name: &str) -> bool {
    SYNONYMS.iter().any(|(_, synonym, _)| *synonym == name)
        || targets().iter().any(|target| target.name == name)
}

pub(super) fn translate(translation: &mut Translation) {
    if let Some(directory) = translation.given.data_dir.clone() {
        translation.set("node.data-dir", &directory, "WALRUS_DATA_DIR");
    }
    if let Some(entry) = translation.take(TIMESTAMP_DIFFERENCE) {
        for name in TIMESTAMP_LIMITS {
            translation.given.entries.entry(name.into()).or_insert_with(|| entry.clone());
        }
    }
    for target in targets() {
        let mut names = vec![target.name];
        for (name, synonym, _) in SYNONYMS {
            if name == target.name {
                names.push(synonym);
            }
        }
        let Some((name, mut entry)) = translation.take_first(&names) else { continue };
        if has_comment(&entry.value) && !matches!(target.kind, KafkaKind::String) {
            let why = "Java reads the comment after its value as a part of the value";
            translation.reject(&entry.label, why, "put the comment on a line of its own");
            continue;
        }
        if let Some((_, _, unit)) = SYNONYMS.iter().find(|(_, synonym, _)| *synonym == name) {
            match entry.value.parse::<i64>() {
                // A negative number means "none" in any unit.
                Ok(number) => entry.value = number.saturating_mul(*unit).max(-1).to_string(),
                Err(_) if *unit > 1 => {
                    let why = "it must be a whole number, in the unit of its name";
                    translation.break_promise(&entry.label, why, "correct it");
                }
                Err(_) => {}
            }
        }
        match target.key {
            "node.data-dir" => directories(translation, &entry),
            "node.id" if entry.value == "-1" => {
                translation.leave_out(&entry.label, "Walrus generates no ids; this node gets 1");
            }
            _ => value(translation, target, &entry),
        }
    }
}

fn has_comment(value: &str) -> bool {
    value.contains(" #") || value.contains("\t#")
}

fn directories(translation: &mut Translation, entry: &Entry) {
    let directories: Vec<&str> = items(&entry.value).collect();
    let Some((first, others)) = directories.split_first() else {
        translation.leave_out(&entry.label, "it is empty");
        return;
    };
    translation.set("node.data-dir", first, &entry.label);
    if !others.is_empty() {
        translation.set("storage.more-data-dirs", &others.join(","), &entry.label);
    }
    if translation.input == Input::File {
        let remark = "Walrus does not read Kafka's files, and Kafka does not start beside those \
                      of Walrus; choose other directories if Kafka still uses these";
        translation.remark(&entry.label, remark);
    }
}

fn value(translation: &mut Translation, target: Target, entry: &Entry) {
    let Target { key, name, kind } = target;
    let Entry { label, value } = entry;
    let Err(why) = translation.try_set(key, value, label) else {
        if has_comment(value) {
            translation.remark(label, "as in Kafka, the comment after its value is a part of it");
        }
        return;
    };
    let is_valid_for_kafka = match kind {
        KafkaKind::Int | KafkaKind::Short | KafkaKind::Long => value.parse::<i64>().is_ok(),
        KafkaKind::Double => value.parse::<f64>().is_ok(),
        KafkaKind::Boolean => false,
        KafkaKind::String | KafkaKind::List => true,
    };
    if !is_valid_for_kafka || key == "node.id" {
        translation.reject(label, &format!("it {why}"), "correct it");
        return;
    }
    // Who asks for messages of 100 MiB is better served by the maximum than by the default.
    let setting = translation.config.settings().into_iter().find(|setting| setting.key == key);
    let nearest = setting.and_then(|setting| setting.slot.nearest(value));
    let is_text = matches!(kind, KafkaKind::String | KafkaKind::List);
    match (classes::guard_of(name), nearest) {
        (Some((subject, safer)), nearest) if !is_as_safe(nearest.as_deref(), value, safer) => {
            let subject = subject.name();
            let why = format!("it is a promise about {subject}, and becomes {key}, which {why}");
            translation.break_promise(label, &why, "choose such a value");
            // Only a node with earlier data gets this far, and it has run with that value.
            if let Some(nearest) = nearest {
                translation.set(key, &nearest, label);
            }
        }
        (_, Some(nearest)) => {
            translation.set(key, &nearest, label);
            translation.remark(label, &format!("{nearest} applies, because {key} {why}"));
        }
        // A text is a name or a rule, for which no default can stand in.
        (_, None) if is_text => {
            translation.break_promise(
                label,
                &format!("it becomes {key}, which {why}"),
                "correct it",
            );
        }
        (_, None) => translation.leave_out(label, &format!("{key} {why}")),
    }
}

/// Whether `nearest` protects at least as much as `given`.
fn is_as_safe(nearest: Option<&str>, given: &str, safer: Safer) -> bool {
    // A negative number means that there is no limit.
    let size = |number: &str| number.parse::<u64>().unwrap_or(u64::MAX);
    nearest.is_some_and(|nearest| match safer {
        Safer::Greater => size(nearest) >= size(given),
        Safer::Less => size(nearest) <= size(given),
    })
}

/// Kafka accepts some combinations that Walrus rejects. This raises the limit that is in the way.
pub(super) fn reconcile(translation: &mut Translation) {
    let topics = &translation.config.topics;
    let min_insync = u64::from(topics.min_insync_replicas.unsigned_abs());
    let message = u64::from(topics.message_bytes_max) + REQUEST_OVERHEAD_BYTES;
    raise(translation, "topics.replication-factor", min_insync, "topics.min-insync-replicas");
    raise(translation, "client.request-bytes-max", message, "topics.message-bytes-max");
    let request = u64::from(translation.config.client.request_bytes_max);
    raise(translation, "memory.requests-bytes-max", request, "client.request-bytes-max");
    if (1..LOGIN_MS_MIN).contains(&translation.config.security.login_max_ms)
        && let Some(label) = translation.origin("security.login-max-ms")
    {
        let why = format!("a login would last longer: Walrus ends none before {LOGIN_MS_MIN} ms");
        translation.break_promise(&label, &why, &format!("use {LOGIN_MS_MIN} or more"));
        translation.set("security.login-max-ms", &LOGIN_MS_MIN.to_string(), &label);
    }
    let client = &translation.config.client;
    if client.connections_per_ip_max == 0
        && client.network.address_limits.is_empty()
        && let Some(label) = translation.origin("client.connections-per-ip-max")
    {
        let next = "list the IP addresses of the clients in max.connections.per.ip.overrides";
        translation.break_promise(&label, "it is 0, and no address has a limit of its own", next);
        translation.set("client.connections-per-ip-max", "1", &label);
    }
}

/// Such containers mostly serve tests, for which writing a large log at each start is a waste.
pub(super) fn shrink_log(translation: &mut Translation) {
    let ring_bytes = smallest_wal_ring_bytes(translation.config.topics.message_bytes_max);
    let hot_tail_bytes = translation.config.storage.hot_tail_bytes.min(ring_bytes / 2);
    let origin = "a small log for containers";
    translation.set("storage.wal-ring-bytes", &ring_bytes.to_string(), origin);
    translation.set("storage.hot-tail-bytes", &hot_tail_bytes.to_string(), origin);
}

fn raise(translation: &mut Translation, key: &'static str, least: u64, because_of: &str) {
    if translation.config.text_of(key).parse::<u64>().is_ok_and(|value| value >= least) {
        return;
    }
    let label = translation.origin(key).or_else(|| translation.origin(because_of));
    let label = label.unwrap_or_else(|| key.to_owned());
    translation.set(key, &least.to_string(), &label);
    translation.remark(&label, &format!("{key} is raised to {least}, to fit {because_of}"));
}
