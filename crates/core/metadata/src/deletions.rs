//! The positive records of deletions. A node deletes a file only if one of them, or the chain of
//! its partition, explains why the file is not needed.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use walrus_types::{Epoch, Offset, TopicId, TopicPartition};

use crate::{features::Feature, limits::DELETED_TOPICS_KEPT, map::Map, metadata::Metadata};

/// Empty below the level of [`Feature::Quarantine`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Deletions {
    /// Deleted topics. When there are [`DELETED_TOPICS_KEPT`], they replace `earlier`.
    recent: Map<TopicId, ()>,
    earlier: Map<TopicId, ()>,
    /// The offsets over which a recovery has moved a log start offset. Nobody has deleted them.
    skipped: Map<TopicPartition, Range<Offset>>,
}

/// [`Deletions`] in a snapshot.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Image {
    recent: Vec<TopicId>,
    earlier: Vec<TopicId>,
    skipped: Vec<(TopicPartition, Range<Offset>)>,
}

impl Metadata {
    /// Whether the deletion of this topic is recorded. That holds from the level of
    /// [`Feature::Quarantine`] on, and for at least [`DELETED_TOPICS_KEPT`] further deletions.
    pub fn is_deletion_recorded(&self, topic: TopicId) -> bool {
        let Deletions { recent, earlier, .. } = &self.deletions;
        self.topic(topic).is_none()
            && (recent.get(&topic).is_some() || earlier.get(&topic).is_some())
    }

    /// Whether a topic may ever have been deleted. Every feature level knows that, because a
    /// deletion raises the first epoch of later topics with the same name.
    pub fn may_have_deleted_topics(&self) -> bool {
        !self.tombstones.is_empty()
            || self.epoch_floor > Epoch::FIRST
            || self.topics().any(|topic| topic.first_epoch != Epoch::FIRST)
    }

    /// The offset before which retention or an operator has deleted the records of a partition.
    /// It is the log start offset, unless a recovery was the last to move that.
    pub fn deleted_before(&self, partition: TopicPartition) -> Option<Offset> {
        let log_start = self.partition(partition)?.log_start;
        match self.deletions.skipped.get(&partition) {
            Some(skipped) if skipped.end == log_start => Some(skipped.start),
            Some(_) | None => Some(log_start),
        }
    }

    pub(crate) fn record_deletion(&mut self, topic: TopicId) {
        if !self.features.allows(Feature::Quarantine) {
            return;
        }
        let Deletions { recent, earlier, skipped } = &mut self.deletions;
        if recent.len() >= DELETED_TOPICS_KEPT {
            *earlier = std::mem::take(recent);
        }
        recent.insert(topic, ());
        while let Some((last, _)) = skipped.last_where(|partition| partition.topic <= topic)
            && last.topic == topic
        {
            let last = *last;
            skipped.remove(&last);
        }
    }

    /// Records which log start offsets a recovery has moved since `before`.
    pub(crate) fn record_skipped(&mut self, before: &Self) {
        assert!(self.features.allows(Feature::Quarantine), "a recovery raises the feature level");
        for (id, _) in before.partitions() {
            let from = before.deleted_before(id).expect("it is one of its partitions");
            let to = self.partition(id).expect("a recovery keeps all partitions").log_start;
            if from < to {
                self.deletions.skipped.insert(id, from..to);
            }
        }
    }
}

impl Deletions {
    pub(crate) fn image(&self) -> Image {
        let ids = |topics: &Map<TopicId, ()>| topics.iter().map(|(id, ())| *id).collect();
        let skipped = self.skipped.iter().map(|(id, offsets)| (*id, offsets.clone())).collect();
        Image { recent: ids(&self.recent), earlier: ids(&self.earlier), skipped }
    }

    pub(crate) fn from_image(Image { recent, earlier, skipped }: Image) -> Self {
        let set = |topics: Vec<TopicId>| topics.into_iter().map(|id| (id, ())).collect();
        Self { recent: set(recent), earlier: set(earlier), skipped: skipped.into_iter().collect() }
    }
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::features::{FeatureLevel, Features};

    fn topic(number: usize) -> TopicId {
        TopicId(Uuid::from_u128(number as u128))
    }

    #[test]
    fn a_deletion_is_remembered_for_a_bounded_number_of_later_ones() {
        let mut metadata =
            Metadata { features: Features(FeatureLevel::NEWEST), ..Metadata::default() };
        for number in 0..=2 * DELETED_TOPICS_KEPT {
            metadata.record_deletion(topic(number));
            assert!(
                metadata.is_deletion_recorded(topic(number.saturating_sub(DELETED_TOPICS_KEPT)))
            );
        }
        assert!(!metadata.is_deletion_recorded(topic(0)));
        assert_eq!(Deletions::from_image(metadata.deletions.image()), metadata.deletions);
    }

    #[test]
    fn nothing_is_recorded_that_an_older_node_would_lack() {
        let mut metadata = Metadata { features: Features(FeatureLevel(4)), ..Metadata::default() };
        metadata.record_deletion(topic(1));
        assert_eq!(metadata.deletions, Deletions::default());
    }
}
