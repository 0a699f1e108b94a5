//! Settings as Kafka's broker configs, for DescribeConfigs.

use super::{CLIENT, Config, HostPort, KafkaKind, Source, topic::internal};

/// A setting as a Kafka broker config.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KafkaEntry {
    /// Kafka's name.
    pub name: &'static str,
    /// As text; `None` if it is unset.
    pub value: Option<String>,
    /// The value without any flag, variable or file.
    pub default: Option<String>,
    pub source: Source,
    /// Whether AlterConfigs refuses it.
    pub read_only: bool,
    /// The declared type.
    pub kind: KafkaKind,
    /// The description of the setting.
    pub documentation: &'static str,
    /// The setting that has the value.
    pub key: &'static str,
}

impl Config {
    /// Every setting that is also a Kafka broker config, sorted by Kafka's name.
    ///
    /// `advertised.listeners` has no value if the host is a wildcard and no address is advertised:
    /// then each client gets the address that it connected to.
    pub fn kafka_entries(&self) -> Vec<KafkaEntry> {
        let mut entries: Vec<KafkaEntry> = self
            .listed()
            .into_iter()
            .filter_map(|listed| {
                let (name, kind) = listed.kafka?;
                Some(KafkaEntry {
                    name,
                    value: listed.value_text().map(|value| self.as_number(listed.key, value)),
                    default: listed.default_text().map(|value| self.as_number(listed.key, value)),
                    source: listed.source,
                    read_only: crate::dynamic::reach(listed.key).is_none(),
                    kind,
                    documentation: listed.about,
                    key: listed.key,
                })
            })
            .collect();
        let entry = |name, value: Option<String>, key, documentation| KafkaEntry {
            name,
            value,
            default: None,
            source: self.source(key).clone(),
            read_only: true,
            kind: KafkaKind::List,
            documentation,
            key,
        };
        let listeners = self.client_listeners();
        // Kafka's default name of a listener.
        let named = |name: &str, at: HostPort| match name {
            CLIENT => format!("PLAINTEXT://{at}"),
            name => format!("{name}://{at}"),
        };
        let listen = listeners.iter().map(|listener| named(&listener.name, listener.bind.clone()));
        let listen = Some(listen.collect::<Vec<_>>().join(","));
        let advertised = listeners
            .iter()
            .filter_map(|listener| Some(named(&listener.name, listener.advertised()?)));
        let advertised =
            Some(advertised.collect::<Vec<_>>().join(",")).filter(|all| !all.is_empty());
        entries.push(entry(
            "listeners",
            listen,
            "client.host",
            "Addresses on which the broker accepts clients",
        ));
        entries.push(entry(
            "advertised.listeners",
            advertised,
            "client.advertise",
            "Addresses that clients get in Metadata responses",
        ));
        entries.sort_by_key(|entry| entry.name);
        entries
    }

    /// Kafka's tools expect a number of replicas where a setting follows another one.
    fn as_number(&self, key: &str, value: String) -> String {
        internal::followed(key, &value).map_or(value, |followed| self.text_of(followed))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::Flags;

    fn entry(config: &Config, name: &str) -> KafkaEntry {
        config.kafka_entries().into_iter().find(|entry| entry.name == name).unwrap()
    }

    #[test]
    fn kafka_s_names_show_the_current_values() {
        let flags = Flags {
            client_host: Some("0.0.0.0".into()),
            node_id: Some("n4".into()),
            ..Flags::default()
        };
        let config = Config::load(&flags, &std::collections::BTreeMap::new()).unwrap();
        for (name, value, default, from_flag) in [
            ("node.id", Some("4"), Some("1"), true),
            ("num.partitions", Some("1"), Some("1"), false),
            ("auto.create.topics.enable", Some("true"), Some("true"), false),
            ("message.max.bytes", Some("1048588"), Some("1048588"), false),
            ("log.retention.ms", Some("604800000"), Some("604800000"), false),
            ("offsets.topic.replication.factor", Some("3"), Some("3"), false),
            ("delete.topic.enable", Some("true"), Some("true"), false),
            ("broker.rack", None, None, false),
            ("listeners", Some("PLAINTEXT://0.0.0.0:9091"), None, true),
            ("advertised.listeners", None, None, false),
        ] {
            let entry = entry(&config, name);
            let found = (entry.value.as_deref(), entry.default.as_deref());
            assert_eq!(found, (value, default), "{name}");
            assert_eq!(entry.source != Source::Default, from_flag, "{name}");
            let is_default =
                ["topics.", "segments."].iter().any(|section| entry.key.starts_with(section));
            assert_eq!(entry.read_only, !is_default, "{name}");
        }
    }

    #[test]
    fn each_key_flag_variable_and_kafka_name_belongs_to_one_setting() {
        let config = Config::default();
        let mut keys = BTreeSet::new();
        let mut names = BTreeSet::new();
        for listed in config.listed() {
            assert!(keys.insert(listed.key), "{} twice", listed.key);
            for name in [listed.flag, listed.env].into_iter().flatten() {
                assert!(names.insert(name), "{name} twice");
            }
            assert!(!listed.about.ends_with('.') && !listed.about.contains('\n'), "{}", listed.key);
            assert!(
                listed.advice.ends_with('.') && !listed.advice.contains('\n'),
                "{}",
                listed.key
            );
        }
        let entries = config.kafka_entries();
        assert!(entries.windows(2).all(|pair| pair[0].name < pair[1].name));
        assert!(config.check().is_ok());
    }
}
