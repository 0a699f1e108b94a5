//! Makes up the records of a workload.

use walrus_types::{TimestampMs, chance::Chance};

use crate::{
    clients::{
        producer::Producer,
        records::{self, Draft},
    },
    run::Run,
    scenario::Topic,
};

/// A compacted topic has few keys, so that most of its records are replaced.
const KEYS: u64 = 20;
/// A large value repeats this many random bytes, which is no divisor of any block size.
const PATTERN_BYTES: usize = 251;
const LATE_MS_MAX: u64 = 60_000;

pub(super) struct Drafts {
    /// Whether some records of a compacted topic are tombstones.
    pub(super) has_tombstones: bool,
    has_keys: bool,
    partitions: i32,
    random: Chance,
}

impl Drafts {
    pub(super) fn new(run: &Run, topic: &Topic) -> Self {
        Self {
            has_tombstones: topic.is_compacted(),
            has_keys: topic.is_compacted(),
            partitions: topic.partitions,
            random: run.world.new_random(),
        }
    }

    pub(super) fn partition(&mut self) -> i32 {
        let drawn = self.random.below(self.partitions.unsigned_abs().into());
        i32::try_from(drawn).expect("it is below the number of partitions")
    }

    /// Gives the producer up to as many small batches as it may have in flight. Returns their number.
    pub(super) fn enqueue_some(&mut self, producer: &mut Producer) -> u64 {
        let batches = 1 + self.random.below(producer.in_flight as u64);
        let favourite = self.partition();
        for _ in 0..batches {
            let partition = if self.random.one_in(3) { self.partition() } else { favourite };
            let count = self.random.between(1, 3);
            let drafts: Vec<Draft> = (0..count).map(|_| self.small()).collect();
            producer.enqueue(partition, &drafts);
        }
        batches
    }

    /// Gives the producer one record for each partition.
    pub(super) fn enqueue_everywhere(&mut self, producer: &mut Producer) {
        for partition in 0..self.partitions {
            producer.enqueue(partition, &[self.small()]);
        }
    }

    pub(super) fn small(&mut self) -> Draft {
        let bytes = self.random.index(100);
        let mut draft = self.of_size(bytes);
        if self.has_tombstones && self.random.one_in(8) {
            draft.value = None;
        }
        draft
    }

    pub(super) fn of_size(&mut self, bytes: usize) -> Draft {
        let pattern = (0..bytes.min(PATTERN_BYTES)).map(|_| self.random.draw().to_le_bytes()[0]);
        let mut value = pattern.collect::<Vec<u8>>().repeat(bytes.div_ceil(PATTERN_BYTES));
        value.truncate(bytes);
        let key =
            if self.has_keys { Some(format!("key-{}", self.random.below(KEYS))) } else { None };
        let late_ms = if self.random.one_in(10) { self.random.below(LATE_MS_MAX) } else { 0 };
        let timestamp = TimestampMs(records::now().0 - late_ms.cast_signed());
        Draft { key, value: Some(value), timestamp }
    }
}
