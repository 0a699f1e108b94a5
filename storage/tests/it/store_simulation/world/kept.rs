//! The steps of a store that keeps files of its WAL.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use rand::RngExt as _;
use uuid::Uuid;
use walrus_storage::{
    disk::{Disk as _, SimFaults},
    segment::Boundary,
    store::{Keeping, RetainedLimit, Store, read_log},
};
use walrus_types::{SegmentId, TimestampMs, TopicId};

use super::{DIR, Op, World, log_path};
use crate::store_simulation::model::header;

/// The batches of the other topic are written to their own files, and erased in kept ones.
const HOT: TopicId = TopicId(Uuid::from_u128(7));

pub(super) fn choose(store: &Store) {
    store.set_keeping(Keeping::Always, Arc::new(|topic| topic == HOT));
}

impl World {
    pub(super) fn kept_step(&mut self) {
        let drawn = self.random.random_range(0..100);
        self.tell(|| format!("kept {drawn}"));
        match drawn {
            0..8 => self.driver().offer_kept_file(),
            8..11 => self.driver().end_turn(),
            // A failure of a step must cost nothing.
            11..36 => drop(self.driver().reclaim()),
            36..38 => self.hurry_out_of_the_log(),
            38 => self.heal_somewhere(),
            39 => self.prune_and_retain(),
            _ => {}
        }
        self.settle();
        if self.store().failed().is_some() {
            self.kill();
        }
    }

    /// Brings kept files to their later stages, which single random steps seldom reach, and stops
    /// at any step of that. A power cut may follow.
    fn hurry_out_of_the_log(&mut self) {
        self.release_the_turn();
        for _ in 0..self.random.random_range(0..12) {
            drop(self.driver().reclaim());
        }
        if self.random.random_ratio(1, 4) {
            self.crash_with_power_cut();
        }
    }

    /// Ends the turn of the WAL, and has two groups record that it is released.
    fn release_the_turn(&mut self) {
        self.driver().end_turn();
        for _ in 0..3 {
            while self.driver().step_wal() {}
            self.put_control();
            while self.driver().step_wal() {}
            self.driven(|driver| {
                driver.begin_checkpoint().and_then(|()| driver.finish_checkpoint()).is_ok()
            });
        }
    }

    /// The sealed segments that are durable, written and not pruned.
    fn settled_segments(&self) -> Vec<SegmentId> {
        let sealed = self.durable.segments.iter().filter(|(id, segment)| {
            segment.sealed && !segment.batches.is_empty() && !self.pruned.contains(*id)
        });
        let is_written = |id: &SegmentId| matches!(self.store().segment(*id).check(), Ok(Some(_)));
        sealed.map(|(id, _)| *id).filter(is_written).collect()
    }

    /// Overwrites the first batch of a sealed segment with itself, as the scrubber would. Whichever
    /// flush fails, the batch stays intact.
    fn heal_somewhere(&mut self) {
        let Some(id) = self.settled_segments().pop() else { return };
        let batch = self.durable.segments[&id].batches[0].clone();
        let from = Boundary { offset: id.base, position: 0 };
        let to = Boundary { offset: header(&batch).end(), position: batch.len() as u64 };
        let sync_fails_at = Some(self.random.random_range(1..6));
        self.disk.set_faults(SimFaults { sync_fails_at, ..SimFaults::default() });
        let healed = self.store().segment(id).heal(from, to, &batch);
        self.disk.set_faults(SimFaults::default());
        if healed.is_err() {
            self.crash_with_power_cut();
        }
    }

    /// A log that is retained keeps its bytes, also while the files that they lie in are given up.
    fn prune_and_retain(&mut self) {
        self.disk.set_faults(SimFaults::default());
        let Some(id) = self.settled_segments().pop() else { return };
        let expected = self.durable.segments[&id].batches.concat();
        self.pruned.insert(id);
        if self.store().prune_and_retain(id, TimestampMs(0)).is_err() {
            self.unsure.insert(id);
            return;
        }
        self.asked_for(Op::Prune(id));
        for _ in 0..self.random.random_range(0..20) {
            self.driver().reclaim().unwrap();
        }
        let name = format!(
            "pruned/0.{}.{}.{:020}.{}.pruned",
            id.partition.topic.0, id.partition.partition, id.base.0, id.epoch.0
        );
        let dir = Path::new(DIR);
        let log = read_log(Arc::new(self.disk.clone()), dir, &dir.join(name)).unwrap();
        let mut found = vec![0; expected.len()];
        log.read_at(&mut found, 0).unwrap();
        assert!(found == expected, "the retained log of {id} has other bytes");
        if self.random.random() {
            self.delete_retained();
        }
    }

    fn delete_retained(&self) {
        let limit = RetainedLimit { since: TimestampMs(1), bytes_max: 0, bytes_missing: 0 };
        self.store().delete_retained(limit).unwrap();
    }

    /// The kept files whose names end like this.
    pub(super) fn kept_files(&self, name_end: &str) -> Vec<PathBuf> {
        let dir = Path::new(DIR).join("kept");
        let names = self.disk.list(&dir).unwrap_or_default().into_iter().map(|entry| entry.name);
        names.filter(|name| name.ends_with(name_end)).map(|name| dir.join(name)).collect()
    }

    /// Sometimes another file that `log` may depend on: that of its extents, or a kept one.
    pub(super) fn file_beside(&mut self, log: &Path) -> Option<PathBuf> {
        let mut kept = self.kept_files(".kept");
        match self.random.random_range(0..3) {
            0 => Some(log.with_extension("log.extents")),
            1 if !kept.is_empty() => {
                Some(kept.swap_remove(self.random.random_range(0..kept.len())))
            }
            _ => None,
        }
    }

    /// In the end no kept file has a batch that no segment has, and all segments are whole.
    pub(super) fn check_erasure(&mut self) {
        self.delete_retained();
        self.release_the_turn();
        self.release_the_turn();
        while self.driver().reclaim().unwrap() {}
        self.settle();
        assert_eq!(self.differs(&self.live), None);
        assert_eq!(self.kept_files(".wal"), [] as [PathBuf; 0]);

        let mut live = Vec::new();
        for (id, segment) in &self.live.segments {
            if id.partition.topic == HOT && self.disk.content(&log_path(*id)).is_ok() {
                live.extend(segment.batches.iter().map(|batch| &batch[..]));
            }
        }
        let kept = self.kept_files("").into_iter().map(|file| self.disk.content(&file).unwrap());
        let kept = kept.collect::<Vec<_>>().concat();
        let pieces: std::collections::HashSet<&[u8]> = kept.windows(NOISE_BYTES).collect();
        for batch in self.ever.iter().filter(|batch| batch.len() > 100) {
            let is_there = pieces.contains(&batch[batch.len() - NOISE_BYTES..]);
            assert!(!is_there || live.contains(&&batch[..]), "a deleted batch is in a kept file");
        }
    }
}

/// So many bytes of a batch's payload identify it.
const NOISE_BYTES: usize = 16;
