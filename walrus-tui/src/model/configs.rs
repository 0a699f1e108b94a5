//! The configs of a topic, each with its meaning and the origin of its value.

use walrus_config::topic::{self, Entry};
use walrus_kafka_client::Config;
use walrus_types::UptimeMs;

use super::{Fetched, Model};

/// Where the value of a config comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Origin {
    Topic,
    /// A setting that is stored in the cluster.
    ClusterSetting,
    /// A setting of some node, as from its file or its flags.
    NodeSetting,
    /// A setting or the default. The settings, which would decide it, are not loaded.
    Inherited,
    /// Not set for the topic of a Kafka cluster.
    Broker,
    Default,
}

impl Origin {
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Topic => "set for the topic",
            Self::ClusterSetting => "cluster setting",
            Self::NodeSetting => "node setting",
            Self::Inherited => "setting or default",
            Self::Broker => "broker or default",
            Self::Default => "default",
        }
    }
}

#[derive(Debug, Clone)]
pub struct TopicConfig {
    pub name: String,
    /// As Kafka writes it; `None` for a secret.
    pub value: Option<String>,
    pub origin: Origin,
    /// `None` for a config that only a newer node knows.
    pub entry: Option<&'static Entry>,
}

/// The last request for the configs of a topic.
#[derive(Debug)]
pub struct ConfigsRequest {
    pub topic: String,
    /// The number of reloads and changes before it.
    pub refreshes: u64,
    pub sent_at: UptimeMs,
}

impl Model {
    /// Forgets the configs that were read, unless they are those of `topic` in the present.
    pub fn keep_configs_of(&mut self, topic: &str, is_present: bool) {
        if !is_present || self.configs.as_ref().is_none_or(|configs| configs.of != topic) {
            self.configs = Some(Fetched { of: topic.to_owned(), newest: None, failed: None });
        }
    }

    /// The configs of the open topic: first those that somebody has set, and last those without an
    /// effect. If they could not be read, these are only the ones that are set for the topic.
    #[must_use]
    pub fn topic_configs(&self) -> Vec<TopicConfig> {
        let Some(read) = &self.configs else { return Vec::new() };
        let configs = read.known().cloned().or_else(|| self.own_configs(&read.of));
        let mut all = Vec::new();
        for Config { name, value, is_set } in configs.unwrap_or_default() {
            // The meanings and the limits in this table are those of Walrus.
            let entry = topic::entry(&name).filter(|_| self.observed().is_none());
            let origin = if is_set { Origin::Topic } else { self.inherited_from(entry) };
            all.push(TopicConfig { name, value, origin, entry });
        }
        all.sort_by_key(|config| (config.origin, config.entry.is_some_and(Entry::is_kept)));
        all
    }

    /// The configs that are set for a topic, as the admin port reports them.
    #[must_use]
    pub fn own_configs(&self, topic: &str) -> Option<Vec<Config>> {
        let status = Fetched::about(self.topic.as_ref(), &topic.to_owned())?;
        if status.unmeasured.as_ref().is_some_and(|unmeasured| unmeasured.configs.is_some()) {
            return None;
        }
        let config = |(name, value): (&String, &String)| Config {
            name: name.clone(),
            value: Some(value.clone()),
            is_set: true,
        };
        Some(status.configs.iter().map(config).collect())
    }

    fn inherited_from(&self, entry: Option<&Entry>) -> Origin {
        if self.observed().is_some() {
            return Origin::Broker;
        }
        let Some(entry) = entry else { return Origin::Inherited };
        let Some(key) = entry.setting else { return Origin::Default };
        let settings = self.settings.as_ref().and_then(Fetched::known);
        let Some(list) = settings.filter(|list| !list.items.is_empty()) else {
            return Origin::Inherited;
        };
        let values = list.items.iter().filter(|value| value.key == key);
        let origins = values.map(|value| match value.source.as_str() {
            "default" => Origin::Default,
            "cluster" => Origin::ClusterSetting,
            _ => Origin::NodeSetting,
        });
        origins.min().unwrap_or(Origin::Default)
    }
}
