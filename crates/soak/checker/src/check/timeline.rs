//! Checks the events of each partition in the order of time: the positions of consumers, the bounds
//! of the log, and the commits of groups.

use std::{collections::BTreeMap, io};

use super::{
    clients::{Clients, PartitionKey, Reader},
    event::{self, Event},
    group::Group,
    partitions::Partitions,
    rising::Rising,
    sort::Sorter,
    sparse::{Jump, Sparse},
    tally::Tally,
};
use crate::verdict::{Kind, Seen};

/// Checks all events.
pub(super) struct Timeline<'a> {
    pub(super) clients: &'a Clients,
    pub(super) partitions: &'a mut Partitions,
    pub(super) seen: &'a mut Seen,
    pub(super) tally: &'a mut Tally,
    pub(super) sparse: &'a mut Sparse,
    /// How many microseconds two members of a group may read the same partition.
    pub(super) handover_us: u64,
}

/// The state of one partition.
#[derive(Debug, Default)]
struct Scene {
    acked: Rising,
    log_start: Rising,
    /// Of each active reader.
    positions: BTreeMap<u32, Position>,
    bounds: BTreeMap<u32, Bounds>,
    groups: BTreeMap<u32, Group>,
}

/// The next offset of a reader, and when it started or sought last.
#[derive(Debug, Clone, Copy)]
struct Position {
    next: u64,
    since: u64,
}

/// The bounds of the log that a reader received.
#[derive(Debug, Clone, Copy)]
struct Bounds {
    t: u64,
    start: u64,
    end: u64,
}

/// The partition, time and reader of an event.
#[derive(Debug, Clone, Copy)]
struct At {
    place: PartitionKey,
    t: u64,
    reader: u32,
}

impl Timeline<'_> {
    pub(super) fn judge(mut self, sorter: Sorter<7>) -> io::Result<()> {
        let mut sorted = sorter.finish()?;
        let mut place = PartitionKey(0);
        let mut scene = Scene::default();
        while let Some(item) = sorted.next()? {
            let (key, t, reader, event) = event::read(item);
            if place != key {
                place = key;
                scene = Scene::default();
            }
            self.event(At { place, t, reader }, &mut scene, event);
        }
        Ok(())
    }

    fn event(&mut self, at: At, scene: &mut Scene, event: Event) {
        match event {
            Event::Acked { end } => scene.acked.add(at.t, end),
            Event::Bounds { start, end, asked } => {
                self.bounds(at, scene, Bounds { t: at.t, start, end }, asked);
            }
            Event::Starts { offset } => self.starts(at, scene, offset),
            Event::Reached { offset } => {
                if let Some(position) = scene.positions.get_mut(&at.reader) {
                    self.jump(at, *position, offset);
                    position.next = position.next.max(offset);
                }
            }
            Event::Stops => self.stops(at, scene),
            Event::Read { from, to, until } => {
                if let Some(position) = scene.positions.get_mut(&at.reader) {
                    self.position(at, *position, from, to);
                    position.next = to;
                }
                if let Some(group) = self.group(at, scene) {
                    group.furthest = group.furthest.max(Some(to));
                }
                self.read_back(at, to);
                self.shared(at, scene, from, until);
            }
            Event::Committed { offset, asked } => {
                let group = self.group(at, scene);
                let before = group.and_then(|group| group.commits(at.reader, at.t, offset, asked));
                if let Some(before) = before {
                    self.add(at, Kind::CommitWentBack, 1, offset, |who| {
                        format!("{who} committed offset {offset}; the group was at offset {before}")
                    });
                }
            }
            Event::Fetched { offset, asked } => {
                let group = self.group(at, scene);
                if let Some(least) = group.and_then(|group| group.lost(offset, asked)) {
                    self.add(at, Kind::CommitLost, 1, least, |who| {
                        let found = offset.map_or("none".to_owned(), |found| found.to_string());
                        format!("the committed offset was {least}, but {who} received {found}")
                    });
                }
            }
        }
    }

    fn starts(&mut self, at: At, scene: &mut Scene, offset: u64) {
        scene.positions.insert(at.reader, Position { next: offset, since: at.t });
        self.read_back(at, offset);
        let Some(group) = self.group(at, scene) else { return };
        self.seen.handovers += u64::from(group.starts(at.reader, at.t, offset));
        // A group skips records if a member starts behind all that the others have received.
        if let Some(next) = group.furthest.filter(|next| *next < offset) {
            group.furthest = Some(offset);
            self.jump(at, Position { next, since: at.t }, offset);
        }
    }

    /// After the run, a reader stops only at the end of the log.
    fn stops(&mut self, at: At, scene: &mut Scene) {
        let position = scene.positions.remove(&at.reader);
        if !self.reader(at).last {
            return;
        }
        self.partitions.at(at.place).is_read = true;
        let Some(position) = position else { return };
        if self.sparse.has(at.place) {
            self.jump(at, position, u64::MAX);
        } else if let Some(bounds) = scene.bounds.get(&at.reader)
            // A later high watermark may include a write that was still on its way.
            && bounds.t <= position.since
            && self.partitions.get(at.place).is_written
        {
            self.jump(at, position, bounds.end);
        }
    }

    /// Compares the bounds that a broker returned with what was known when they were requested.
    fn bounds(&mut self, at: At, scene: &mut Scene, now: Bounds, asked: Option<u64>) {
        let Bounds { start, end, .. } = now;
        let before = scene.bounds.insert(at.reader, now);
        // The responses to concurrent requests may arrive in any order.
        let before = before.filter(|before| asked.is_none_or(|asked| asked >= before.t));
        if let Some(before) = before.filter(|before| before.end > end) {
            self.add(at, Kind::HighWatermarkWentBack, 1, end, |who| {
                format!("{who} saw high watermark {end} after {}", before.end)
            });
        }
        let known = asked.and_then(|asked| scene.log_start.before(asked));
        let known = known.max(before.map(|before| before.start));
        if let Some(known) = known.filter(|known| *known > start) {
            self.add(at, Kind::LogStartWentBack, 1, start, |who| {
                format!("{who} saw log start {start}; it had been {known}")
            });
        }
        // After the run, records above the high watermark count as lost instead.
        let is_last = self.reader(at).last;
        let acked = asked.and_then(|asked| scene.acked.before(asked));
        if let Some(acked) = acked
            && acked > end
            && !is_last
            && !self.sparse.waits_for_transactions(at.place, at.reader)
        {
            self.add(at, Kind::Stale, 1, end, |who| {
                format!("{who} saw high watermark {end}; offset {} was acknowledged", acked - 1)
            });
        }
        scene.log_start.add(at.t, start);
        if is_last {
            let partition = self.partitions.at(at.place);
            partition.end = partition.end.max(end);
        }
    }

    /// Compares the next records of a reader with its position.
    fn position(&mut self, at: At, position: Position, from: u64, to: u64) {
        let next = position.next;
        if from < next {
            self.add(at, Kind::Repeated, next.min(to) - from, from, |who| {
                format!("{who} was at offset {next} and received offset {from} again")
            });
        }
        self.jump(at, position, from);
    }

    /// A reader continues at the offset `from`, which may be behind its position.
    fn jump(&mut self, at: At, Position { next, since }: Position, from: u64) {
        // If retention deletes the next records, a reader continues at the log start offset.
        let missed = next.max(self.partitions.get(at.place).log_start);
        if from > missed && self.sparse.has(at.place) {
            let At { place, t, reader } = at;
            self.sparse.jumps.push(Jump { place, reader, over: missed..from, since, t });
        } else if from > missed {
            let kind = if self.reader(at).last { Kind::Gap } else { Kind::Skipped };
            self.add(at, kind, from - missed, missed, |who| {
                format!("{who} was at offset {next} and received offset {from} next")
            });
        }
    }

    /// Records how far the log was read after the run.
    fn read_back(&mut self, at: At, offset: u64) {
        if self.reader(at).last {
            let partition = self.partitions.at(at.place);
            partition.read_to = partition.read_to.max(Some(offset));
        }
    }

    fn shared(&mut self, at: At, scene: &mut Scene, from: u64, until: u64) {
        let handover_us = self.handover_us;
        let group = self.group(at, scene);
        let other = group.and_then(|group| group.reads(at.reader, at.t, until, handover_us));
        if let Some(other) = other {
            let other = self.clients.who_reads(other);
            self.add(at, Kind::SharedPartition, 1, from, |who| {
                let seconds = handover_us / 1_000_000;
                format!("{who} and {other} of one group both read it, for more than {seconds} s")
            });
        }
    }

    fn reader(&self, at: At) -> &Reader {
        &self.clients.readers[at.reader as usize]
    }

    fn group<'scene>(&self, at: At, scene: &'scene mut Scene) -> Option<&'scene mut Group> {
        self.reader(at).group.map(|group| scene.groups.entry(group).or_default())
    }

    /// Reports anomalies. `what` gets the name of the reader.
    fn add(
        &mut self,
        at: At,
        kind: Kind,
        count: u64,
        offset: u64,
        what: impl FnOnce(String) -> String,
    ) {
        self.tally.add(self.clients, kind, at.place, count, || {
            (Some(at.t), i64::try_from(offset).ok(), what(self.clients.who_reads(at.reader)))
        });
    }
}
