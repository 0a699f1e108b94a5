//! Warns about producers whose timestamps are in seconds instead of milliseconds, so that their
//! records seem to be from January 1970. The records are accepted. There is one warning per topic.

use std::{collections::BTreeSet, sync::Arc};

use parking_lot::Mutex;
use tracing::warn;
use walrus_admin_api::event::Severity;
use walrus_broker::{Broker, TopicView, node_events};
use walrus_types::{
    TimestampMs, TopicId,
    time::{Utc, looks_like_seconds},
};

use crate::net::client::Client;

/// Most topics that are remembered. Then the list starts again, and warnings may repeat.
const REMEMBERED_MAX: usize = 1_000;

/// The topics that already had a warning.
#[derive(Debug, Default)]
pub(crate) struct SecondsWarnings(Mutex<BTreeSet<TopicId>>);

impl SecondsWarnings {
    /// Whether `newest` looks like seconds, for the first time in this topic.
    fn is_first(&self, topic: TopicId, newest: TimestampMs) -> bool {
        if !looks_like_seconds(newest) {
            return false;
        }
        let mut warned = self.0.lock();
        if warned.len() == REMEMBERED_MAX && !warned.contains(&topic) {
            warned.clear();
        }
        warned.insert(topic)
    }

    /// Logs a warning and records an event if `newest`, the greatest timestamp of a batch, looks
    /// like seconds.
    pub(super) fn check(
        &self,
        broker: &Arc<Broker>,
        topic: &TopicView,
        client: &Client,
        newest: TimestampMs,
    ) {
        if !self.is_first(topic.id(), newest) {
            return;
        }
        let topic = &*topic.topic.name;
        let client = &client.connection;
        let read_as = Utc::from(newest);
        warn!(
            topic, %client, timestamp = newest.0, %read_as,
            "a producer sends timestamps in seconds, but Kafka expects milliseconds: change the producer"
        );
        let message = format!(
            "timestamps of topic {topic} look like seconds, but Kafka expects milliseconds: \
             {client} sent {newest}, which means {read_as}. Change the producer"
        );
        node_events::add_own(broker, Severity::Warn, message);
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    #[test]
    fn each_topic_has_one_warning_and_memory_is_bounded() {
        let warned = SecondsWarnings::default();
        let seconds = TimestampMs(1_797_831_911);
        let milliseconds = TimestampMs(1_797_831_911_000);
        let topic = |number| TopicId(Uuid::from_u128(number));
        for (number, newest, expected) in [
            (1, milliseconds, false),
            (1, TimestampMs::NONE, false),
            (1, seconds, true),
            (1, seconds, false),
            (2, seconds, true),
        ] {
            assert_eq!(warned.is_first(topic(number), newest), expected, "{number} {newest}");
        }
        for number in 0..3 * REMEMBERED_MAX as u128 {
            warned.is_first(topic(number), seconds);
        }
        assert!(warned.0.lock().len() <= REMEMBERED_MAX);
    }
}
