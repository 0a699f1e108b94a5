//! Keeps the list of damaged segments on the disk, so that a restart does not end their findings.

use std::collections::BTreeSet;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tracing::{debug, warn};
use walrus_admin_parts::scrub::{DamageKind, DamagedSegment};
use walrus_metadata::Malformed;
use walrus_types::{Offset, SegmentId, planted};

use crate::Broker;

/// The key of the store's control record.
const DAMAGED: u32 = 0x4441_4d47;
/// This many always fit into a control record.
const REMEMBERED_MAX: usize = 250;

/// The content of the control record.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Remembered {
    segments: Vec<(SegmentId, Found)>,
    /// Further segments were damaged, so the next start checks all.
    pub(super) has_more: bool,
}

/// What is known of a segment. Postcard numbers the variants, so new ones go to the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
enum Found {
    /// It has not been checked since something found damage in it.
    Suspect,
    Records {
        from: Offset,
        to: Offset,
    },
    ProducerState {
        to: Offset,
    },
}

impl Remembered {
    /// Reads the list, and gives health its findings back until the segments are checked again.
    pub(super) fn restore(broker: &Broker) -> Self {
        let Some(record) = broker.store.first().control(DAMAGED) else { return Self::default() };
        if planted::is("damage-forgotten") {
            return Self::default();
        }
        let decoded = postcard::from_bytes(&record).map_err(Malformed::from);
        let remembered: Self = decoded.unwrap_or_else(|why| {
            warn!(%why, "cannot read which segments were damaged before this start; all are checked");
            Self { segments: Vec::new(), has_more: true }
        });
        let metadata = broker.metadata();
        for (id, found) in &remembered.segments {
            let (from, to, kind) = match *found {
                Found::Suspect => continue,
                Found::Records { from, to } => (from, to, DamageKind::Records),
                Found::ProducerState { to } => (id.base, to, DamageKind::ProducerState),
            };
            let Some(topic) = metadata.topic(id.partition.topic) else { continue };
            let topic = topic.name.to_string();
            let partition = id.partition.partition;
            let why = "the node has restarted, and has not checked the segment again yet".into();
            broker.scrubs.set(*id, Some(DamagedSegment { topic, partition, from, to, why, kind }));
        }
        remembered
    }

    pub(super) fn ids(&self) -> impl Iterator<Item = SegmentId> {
        self.segments.iter().map(|(id, _)| *id)
    }

    /// Stores the findings and the `suspects`, if they have changed. With `is_searching`, the check
    /// of all segments that [`Remembered::has_more`] has started is not complete.
    pub(super) fn update(
        &mut self,
        broker: &Broker,
        suspects: &BTreeSet<SegmentId>,
        is_searching: bool,
    ) {
        let findings = broker.scrubs.all_damaged();
        let mut segments = Vec::new();
        for (&id, &DamagedSegment { from, to, kind, .. }) in &findings {
            match kind {
                DamageKind::Records => segments.push((id, Found::Records { from, to })),
                DamageKind::ProducerState => segments.push((id, Found::ProducerState { to })),
                // That file was replaced, so nothing is damaged any more.
                DamageKind::ProducerStateLost => {}
            }
        }
        for id in suspects {
            if !findings.contains_key(id) {
                segments.push((*id, Found::Suspect));
            }
        }
        let has_more = segments.len() > REMEMBERED_MAX || (self.has_more && is_searching);
        segments.truncate(REMEMBERED_MAX);
        let now = Self { segments, has_more };
        if now == *self {
            return;
        }
        let record = Bytes::from(postcard::to_vec(&now).expect("the list has only plain data"));
        match broker.store.first().put_control(DAMAGED, record, Box::new(|_durable_soon| {})) {
            Ok(()) => *self = now,
            Err(why) => debug!(%why, "cannot store the list of damaged segments now; will retry"),
        }
    }
}

#[cfg(test)]
mod tests {
    use walrus_storage::store::CONTROL_BYTES_MAX;
    use walrus_types::{Epoch, PartitionIndex, TopicId, TopicPartition};

    use super::*;

    #[test]
    fn the_longest_list_fits_into_a_control_record() {
        let partition =
            TopicPartition { topic: TopicId::default(), partition: PartitionIndex(i32::MAX) };
        let last = Offset(i64::MAX);
        let id = SegmentId { partition, base: last, epoch: Epoch(i32::MAX), revision: u32::MAX };
        let segments = vec![(id, Found::Records { from: last, to: last }); REMEMBERED_MAX];
        let bytes = postcard::to_vec(&Remembered { segments, has_more: true }).unwrap();
        assert!(bytes.len() <= CONTROL_BYTES_MAX, "{} bytes", bytes.len());
    }
}
