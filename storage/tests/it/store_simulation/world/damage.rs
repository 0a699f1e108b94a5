//! Flips bytes on the disk, and checks that the damage is reported.

use std::path::Path;

use rand::RngExt as _;
use walrus_storage::{
    disk::{Disk as _, SimFaults},
    segment::ReadError,
};
use walrus_types::SegmentId;

use super::{DIR, World, log_path};
use crate::store_simulation::model::header;

impl World {
    /// Flips a byte of a segment's log. Every later read must be right or fail.
    pub(super) fn rot_a_log(&mut self) -> bool {
        if !self.come_to_rest() {
            return true;
        }
        self.driven(|driver| driver.begin_checkpoint().is_ok());
        self.driven(|driver| driver.finish_checkpoint().is_ok());
        if self.store().failed().is_some() {
            return true;
        }
        let ids = self.live.segments.iter().filter(|(_, segment)| !segment.batches.is_empty());
        let ids = ids.filter(|(id, _)| !self.pruned.contains(*id));
        let ids: Vec<SegmentId> = ids.map(|(id, _)| *id).collect();
        if ids.is_empty() {
            return true;
        }
        let id = ids[self.random.random_range(0..ids.len())];
        let path = log_path(id);
        let Ok(content) = self.disk.content(&path) else {
            return true;
        };
        if content.is_empty() {
            return true;
        }
        let at = self.random.random_range(0..content.len() as u64);
        self.disk.flip(&path, at, 1 << self.random.random_range(0..8)).unwrap();
        self.rotten = true;
        self.look_at_rot(false);
        self.settle();
        self.running = None;
        self.start();
        self.look_at_rot(false);
        false
    }

    /// Makes everything durable; returns false when that fails.
    fn come_to_rest(&mut self) -> bool {
        self.disk.set_faults(SimFaults::default());
        // A slow disk may do nothing in some steps.
        for _ in 0..50 {
            while self.driver().step_wal() {}
        }
        self.settle();
        self.store().failed().is_none() && self.pending.is_empty()
    }

    /// Flips a byte of the WAL after an idle mark. The damage must be reported.
    pub(super) fn rot_the_wal(&mut self) -> bool {
        // A full WAL has no room for the mark, without which damage looks like a torn end.
        if !self.come_to_rest() || !self.store().stats().wal.settled {
            return true;
        }
        let wal = Path::new(DIR).join("wal");
        let files = self.disk.list(&wal).unwrap();
        let file = wal.join(&files[self.random.random_range(0..files.len())].name);
        let bytes = self.disk.content(&file).unwrap().len() as u64;
        // Not in a file's header: without it the store may not open.
        let at = self.random.random_range(4096..bytes);
        self.running = None;
        self.tell(|| format!("flips {} at {at}", file.display()));
        self.disk.flip(&file, at, 1 << self.random.random_range(0..8)).unwrap();
        self.disk = self.disk.power_cut();
        self.rotten = true;
        let opened = self.start();
        let named = !opened.damage.is_empty() || !opened.wal.damage.is_empty();
        let whole = self.look_at_rot(named);
        assert!(whole || named, "something was lost and nobody says so");
        false
    }

    /// Reads everything: each batch must be right or an error. Returns whether all batches were
    /// right.
    fn look_at_rot(&self, cuts_lost: bool) -> bool {
        let mut whole = true;
        for (id, expected) in &self.live.segments {
            if self.pruned.contains(id) {
                continue;
            }
            let segment = self.store().segment(*id);
            for batch in &expected.batches {
                let header = header(batch);
                match segment.read(header.base_offset, header.end(), 1) {
                    Ok(chunk) if chunk.bytes.is_empty() => {
                        self.tell(|| format!("{id}: {} is not there", header.base_offset));
                        whole = false;
                    }
                    Ok(chunk) => {
                        let given = chunk.bytes.concat();
                        // The entry of a truncation may be among the damage that was reported.
                        let was_cut = cuts_lost && self.ever.contains(&given);
                        assert!(given == *batch || was_cut, "{id}: wrong bytes");
                        whole &= given == *batch;
                    }
                    Err(ReadError::Damaged { from, to, .. }) => {
                        assert!(
                            from <= header.base_offset && (to > header.base_offset || to == from),
                            "{id}: damage {from} to {to} does not hold {}",
                            header.base_offset
                        );
                        self.tell(|| format!("{id}: {from} to {to} is damaged"));
                        whole = false;
                    }
                    Err(error) => panic!("{id}: {error}"),
                }
            }
        }
        whole
    }
}
