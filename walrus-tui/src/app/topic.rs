//! The tabs of a topic, and the reading of its configs.

use std::sync::Arc;

use walrus_kafka_client::Config;

use super::{App, Effect, Location};
use crate::{
    model::{
        Fetched,
        configs::{ConfigsRequest, TopicConfig},
    },
    source::{latest::ReadError, tape::Direction},
};

/// The configs are read again after this time. It is longer than a read that fails.
const CONFIGS_EVERY_MS: u64 = 10_000;

/// The selected config of a topic.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChosenConfig {
    pub topic: String,
    pub name: String,
    /// As Kafka writes it; `None` for a secret.
    pub value: Option<String>,
}

impl App {
    /// Replaces the current tab of a topic by another one.
    pub(super) fn show_tab(&mut self, tab: Location) -> Vec<Effect> {
        self.places.pop();
        // The way back must not lead through another tab of the same topic.
        self.places.retain(|place| place.topic_of_tab() != tab.topic_of_tab());
        self.places.push(tab);
        self.link = 0;
        self.look_up();
        self.relist();
        vec![self.ask()]
    }

    /// Shows the neighbour of the current tab; `None` if no topic is open.
    pub(super) fn go_to_topic_tab(&mut self, way: Direction) -> Option<Vec<Effect>> {
        let tabs = self.kind().topic_tabs(self.place().topic_of_tab()?);
        let at = tabs.iter().position(|(_, tab)| tab == self.place())?;
        let (_, tab) = &tabs[super::navigation::beside(at, tabs.len(), way)];
        Some(self.show_tab(tab.clone()))
    }

    /// The topic whose partitions are listed. The past has no records, so there the first tab of a
    /// topic lists them too.
    pub(super) fn partitions_of(&self) -> Option<&String> {
        match self.place() {
            Location::Partitions(topic) => Some(topic),
            Location::Topic(topic) if self.past.is_some() => Some(topic),
            _ => None,
        }
    }

    /// Requests the configs while their tab is open.
    pub(super) fn read_configs(&mut self) -> Option<Effect> {
        let last = self.configs_request.take();
        let Location::Configs(topic) = self.place().clone() else { return None };
        if self.past.is_some() {
            return None;
        }
        let is_current = |last: &ConfigsRequest| {
            last.topic == topic
                && last.refreshes == self.refreshes
                && self.clock.since(last.sent_at) < CONFIGS_EVERY_MS
        };
        if last.as_ref().is_some_and(is_current) {
            self.configs_request = last;
            return None;
        }
        let refreshes = self.refreshes;
        self.configs_request =
            Some(ConfigsRequest { topic: topic.clone(), refreshes, sent_at: self.clock });
        Some(Effect::ReadConfigs(topic))
    }

    /// Takes the configs of a topic, unless their tab was left.
    pub fn take_configs(&mut self, topic: String, read: Result<Vec<Config>, ReadError>) {
        if *self.place() == Location::Configs(topic.clone()) {
            let read = read.map(Arc::new).map_err(|error| error.why);
            Fetched::take(&mut self.model.configs, topic, read, self.now);
            self.relist();
        }
    }

    /// The selected row of the configs of a topic.
    #[must_use]
    pub fn chosen_topic_config(&self) -> Option<TopicConfig> {
        let Location::Configs(_) = self.place() else { return None };
        self.model.topic_configs().into_iter().nth(self.chosen_index()?)
    }

    /// What a change of the selected config begins with.
    #[must_use]
    pub fn chosen_config(&self) -> Option<ChosenConfig> {
        let TopicConfig { name, value, .. } = self.chosen_topic_config()?;
        Some(ChosenConfig { topic: self.place().topic_of_tab()?.to_owned(), name, value })
    }
}
