//! What simulated clients see, in the same format as for real clients and for the same checker.

mod entries;

use walrus_checker::entry::Entry;
use walrus_types::{Offset, batch::BatchHeader};

pub(crate) use self::entries::History;
use self::entries::span;
use crate::world::World;

impl World {
    /// A producer receives the acknowledgement of a batch.
    pub(crate) fn saw_ack(&mut self, part: usize, batch: &BatchHeader, base: Option<Offset>) {
        let t = self.now * 1000;
        let p = self.partition(part);
        if let Some(playbook) = &mut self.playbook {
            let pause = playbook.acked_at.insert(part, self.now).map_or(0, |last| self.now - last);
            playbook.longest_pause_ms = playbook.longest_pause_ms.max(pause);
            let o = base.map(|base| base.0);
            playbook.history.push(Entry::Acked { t, span: span(batch, p), o });
        }
    }

    /// A consumer receives batches.
    pub(crate) fn saw_read(&mut self, part: usize, reader: u64, batches: &[BatchHeader]) {
        let t = self.now * 1000;
        let p = self.partition(part);
        if let Some(playbook) = &mut self.playbook {
            playbook.history.read(t, reader, p, batches);
        }
    }

    /// A group member receives the committed offset, and reads from there.
    pub(crate) fn saw_committed(&mut self, r: u64, p: i32, o: Option<i64>, asked: u64) {
        let t = self.now * 1000;
        if let Some(playbook) = &mut self.playbook {
            playbook.history.push(Entry::Fetched { t, r, p, o, asked: Some(asked * 1000) });
            playbook.history.push(Entry::Starts { t, r, p, o: o.unwrap_or(0) });
        }
    }

    pub(crate) fn saw_commit(&mut self, r: u64, p: i32, offset: Offset, asked: u64) {
        let t = self.now * 1000;
        if let Some(playbook) = &mut self.playbook {
            playbook.history.push(Entry::Committed {
                t,
                r,
                p,
                o: offset.0,
                asked: Some(asked * 1000),
            });
        }
    }

    pub(crate) fn saw_stop(&mut self, r: u64, p: i32) {
        let t = self.now * 1000;
        if let Some(playbook) = &mut self.playbook {
            playbook.history.push(Entry::Stops { t, r, p });
        }
    }

    fn partition(&self, part: usize) -> i32 {
        self.raft.chains[part].id.partition.0
    }

    /// New consumers read everything, from any node that has it.
    pub(crate) fn read_back(&mut self) {
        let t = self.now * 1000;
        let offsets = self.offsets_part();
        for part in (0..self.raft.chains.len()).filter(|part| Some(*part) != offsets) {
            let p = self.partition(part);
            let topic = self.raft.chains[part].topic;
            let commits = self.nodes.iter().filter_map(|node| node.memory.leads.get(&part));
            let end = commits.map(|lead| lead.leader.cursors().high_watermark()).max();
            let Some(playbook) = &mut self.playbook else { return };
            let reader =
                playbook.history.reads(t, "read-back", &playbook.topics[topic], None, true);
            playbook.history.push(Entry::Starts { t, r: reader, p, o: 0 });
            let mut at = Offset::ZERO;
            while let Some(batches) = self.nodes.iter().find_map(|node| {
                let batches = node.readable(part, at);
                (!batches.is_empty()).then_some(batches)
            }) {
                at = batches.last().map_or(at, BatchHeader::end);
                playbook.history.read(t, reader, p, &batches);
            }
            let end = end.unwrap_or(at).0;
            playbook.history.push(Entry::Bounds { t, r: reader, p, start: 0, end, asked: Some(t) });
        }
    }
}
