//! Replays the WAL into the segment files when the store opens.
//!
//! The first entry of a segment in the WAL has the position of its batch in the file. Everything
//! before is durable in the file, because the WAL is released only after the file was flushed. So
//! only segments with entries in the WAL are read. Their batches are written again at their
//! positions, in case an earlier write reached only the page cache, and the file is truncated after
//! the last one. Batches that were written directly are checked in the file instead.
//!
//! Missing entries in the WAL, or a file that is too short, are damage: the store reports the
//! offsets, and reads of them fail. The store starts all the same. If the WAL has lost its last
//! entries and the file has their batches, these stay.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use walrus_types::{Offset, SegmentId, batch::BatchHeader};

use super::{
    Removal, StoreConfig,
    control::Saved,
    entry::{self, Head},
    files::OpenFiles,
    reached,
    segment::{
        StoreFailed,
        index::{Index, Spot},
        path::{self, FileKind},
        scan::Log,
        sizes::in_file,
        state::{IndexFile, Known, State, Work},
    },
    unsynced::Unsynced,
};
use crate::{
    disk::Disk,
    planted,
    wal::{Lsn, Replayed, ReplayedBody},
};

const DIRECT: &str = "a batch that was flushed in the segment's file is not intact there";
const FILE_TOO_SHORT: &str = "the segment's file is shorter than the part that was flushed";

/// The memory for batches before they are written.
const BUFFERED_BYTES_MAX: u64 = 8 << 20;

/// Offsets of a segment that were durable and are damaged on this disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Damage {
    pub segment: SegmentId,
    /// The first damaged offset.
    pub from: Offset,
    /// The first readable offset after it. Equal to `from` when the extent of the damage is not
    /// known.
    pub to: Offset,
    pub why: &'static str,
}

impl Damage {
    /// Whether the segment's file has lost these batches, and the WAL has only later ones.
    #[must_use]
    pub fn is_missing_in_file(&self) -> bool {
        self.why == FILE_TOO_SHORT
    }
}

/// The state of a replay.
pub(super) struct Replay<'a> {
    disk: &'a Arc<dyn Disk>,
    dir: &'a Path,
    config: &'a StoreConfig,
    files: &'a OpenFiles,
    segments: BTreeMap<SegmentId, Recovering>,
    controls: Saved,
    ends: reached::Saved,
    /// The newest state of each segment that has one in the WAL.
    states: BTreeMap<SegmentId, Bytes>,
    unsynced: Unsynced,
    last: Lsn,
    /// The last group that has truncated or deleted something.
    last_removal: Lsn,
    buffered: u64,
    /// The bytes written to segment files.
    written: u64,
}

/// A segment that has entries in the WAL.
#[derive(Debug)]
struct Recovering {
    /// The length of the log file when recovery first opened it.
    file_bytes: Option<u64>,
    /// The position of its first entry in the WAL: the file is durable up to here.
    first: Spot,
    end: Spot,
    index: Index,
    sealed: bool,
    was_cut: bool,
    /// Direct writes may have left bytes after the end.
    was_announced: bool,
    /// Consecutive batches to be written at `batches_at`.
    batches: Vec<Bytes>,
    batches_at: u64,
    gaps: Vec<Gap>,
}

/// A part of the log that the WAL does not have. It is checked in the file.
#[derive(Debug, Clone, Copy)]
struct Gap {
    /// `None` when the file ends before `to`.
    from: Option<Spot>,
    to: Spot,
    why: &'static str,
}

/// A recovered segment.
pub(super) struct Recovered {
    pub(super) id: SegmentId,
    pub(super) state: State,
    pub(super) damage: Vec<Damage>,
    /// An entry has truncated or sealed it.
    pub(super) was_cut: bool,
}

impl<'a> Replay<'a> {
    pub(super) fn new(
        disk: &'a Arc<dyn Disk>,
        dir: &'a Path,
        config: &'a StoreConfig,
        files: &'a OpenFiles,
        controls: Saved,
        ends: reached::Saved,
    ) -> Self {
        Self {
            disk,
            dir,
            config,
            files,
            segments: BTreeMap::new(),
            controls,
            ends,
            states: BTreeMap::new(),
            unsynced: Unsynced::default(),
            last: Lsn::ZERO,
            last_removal: Lsn::ZERO,
            buffered: 0,
            written: 0,
        }
    }

    /// Replays one entry.
    pub(super) fn take(&mut self, replayed: &Replayed<'_>) -> io::Result<()> {
        self.last = replayed.lsn;
        let Some(head) = entry::decode(replayed.kind, replayed.head) else {
            let what =
                format!("an entry of kind {} that this version does not know", replayed.kind);
            return Err(io::Error::new(io::ErrorKind::InvalidData, what));
        };
        if let Head::Truncate { .. }
        | Head::Prune { .. }
        | Head::RemovePartition(_)
        | Head::RemoveTopic(_) = head
        {
            self.last_removal = replayed.lsn;
        }
        match head {
            Head::Append { segment, spot, end } => self.append(segment, spot, end, &replayed.body),
            Head::Announce { segment, spot } => {
                self.segment(segment, spot).was_announced = true;
                self.arrive(segment, spot)
            }
            Head::Direct { segment, spot, end } => self.direct(segment, spot, end, &replayed.body),
            Head::Truncate { segment, spot } => self.cut(segment, spot, false),
            Head::Seal { segment, spot } => self.cut(segment, spot, true),
            Head::State { segment } => {
                self.state(segment, &replayed.body);
                Ok(())
            }
            Head::Prune { segment } => self.prune(segment),
            Head::RemovePartition(partition) => self
                .remove(Removal::Partition(partition), &path::partition_dir(self.dir, partition)),
            Head::RemoveTopic(topic) => {
                self.remove(Removal::Topic(topic), &path::topic_dir(self.dir, topic))
            }
            Head::Control { key } => {
                let saved = self.controls.records.get(&key).map_or(Lsn::ZERO, |(_, lsn)| *lsn);
                if let ReplayedBody::Intact(value) = replayed.body
                    && replayed.lsn >= saved
                {
                    let value = Bytes::copy_from_slice(value);
                    self.controls.records.insert(key, (value, replayed.lsn));
                }
                Ok(())
            }
            Head::Mark => Ok(()),
        }
    }

    /// The segment's state in this replay, created for its first entry at `spot`.
    fn segment(&mut self, id: SegmentId, spot: Spot) -> &mut Recovering {
        let interval = self.config.index_interval_bytes;
        self.segments.entry(id).or_insert_with(|| Recovering {
            file_bytes: None,
            first: spot,
            end: spot,
            index: Index::new(spot.position, interval),
            sealed: false,
            was_cut: false,
            was_announced: false,
            batches: Vec::new(),
            batches_at: spot.position,
            gaps: Vec::new(),
        })
    }

    fn append(
        &mut self,
        id: SegmentId,
        spot: Spot,
        end: Offset,
        body: &ReplayedBody<'_>,
    ) -> io::Result<()> {
        self.arrive(id, spot)?;
        let segment = self.segment(id, spot);
        assert_eq!(segment.end.position, spot.position, "{id}: a batch goes to the end");
        segment.index.note(spot);
        segment.end = match body {
            ReplayedBody::Intact(batch) => {
                let header = BatchHeader::parse(batch);
                let header =
                    header.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
                segment.batches.push(Bytes::clone(batch));
                Spot {
                    offset: end,
                    position: spot.position + in_file(batch.len()),
                    max_before: spot.max_before.max(header.max_timestamp),
                }
            }
            ReplayedBody::Damaged { bytes } => {
                Spot { offset: end, position: spot.position + u64::from(*bytes), ..spot }
            }
        };
        let from = spot;
        let to = segment.end;
        if let ReplayedBody::Damaged { .. } = body {
            walrus_types::rare::Branch::ReplayDamagedBatch.reached();
            let why = "its entry in the write-ahead log is damaged";
            segment.gaps.push(Gap { from: Some(from), to, why });
            self.write_out(id)?;
            self.segment(id, spot).batches_at = to.position;
            return Ok(());
        }
        self.buffered += to.position - from.position;
        if self.buffered >= BUFFERED_BYTES_MAX {
            self.write_all_out()?;
        }
        Ok(())
    }

    /// Replays a batch that is in the file, but for the bytes in `body`.
    fn direct(
        &mut self,
        id: SegmentId,
        spot: Spot,
        end: Spot,
        body: &ReplayedBody<'_>,
    ) -> io::Result<()> {
        self.arrive(id, spot)?;
        self.write_out(id)?;
        let segment = self.segment(id, spot);
        segment.index.note(spot);
        segment.end = end;
        segment.batches_at = end.position;
        if let ReplayedBody::Intact(rest) = body
            && (1..=end.position - spot.position).contains(&in_file(rest.len()))
        {
            segment.batches_at -= in_file(rest.len());
            segment.batches.push(Bytes::copy_from_slice(rest));
        }
        walrus_types::rare::Branch::ReplayDirectBatch.reached();
        match segment.gaps.last_mut() {
            Some(last) if last.why == DIRECT && last.to == spot => last.to = end,
            _ => segment.gaps.push(Gap { from: Some(spot), to: end, why: DIRECT }),
        }
        Ok(())
    }

    /// Checks that an entry at `spot` continues the segment. If not, records the gap.
    fn arrive(&mut self, id: SegmentId, spot: Spot) -> io::Result<()> {
        let end = self.segment(id, spot).end;
        if end.position == spot.position && end.offset == spot.offset {
            return Ok(());
        }
        self.write_out(id)?;
        if spot.position < end.position {
            self.last_removal = self.last;
        }
        let segment = self.segment(id, spot);
        if spot.position < end.position {
            walrus_types::rare::Branch::ReplayTruncationLost.reached();
            // The entry of a truncation was lost.
            segment.index.cut(spot.position);
            segment.was_cut = true;
        } else {
            walrus_types::rare::Branch::ReplayEntriesMissing.reached();
            let why = "entries are missing in the write-ahead log";
            segment.gaps.push(Gap { from: Some(end), to: spot, why });
        }
        segment.end = spot;
        segment.batches_at = spot.position;
        Ok(())
    }

    fn cut(&mut self, id: SegmentId, spot: Spot, sealed: bool) -> io::Result<()> {
        let end = self.segment(id, spot).end;
        if spot.position > end.position {
            self.arrive(id, spot)?;
        } else {
            self.write_out(id)?;
        }
        let segment = self.segment(id, spot);
        segment.end = spot;
        segment.batches_at = spot.position;
        segment.index.cut(spot.position);
        if spot.position < segment.first.position {
            segment.first = spot;
        }
        // Entries that are missing after the cut do not matter.
        segment.gaps.retain(|gap| gap.from.is_none_or(|from| from.position < spot.position));
        for gap in segment.gaps.iter_mut().filter(|gap| gap.to.position > spot.position) {
            gap.to = spot;
        }
        segment.was_cut = true;
        segment.sealed |= sealed;
        Ok(())
    }

    fn state(&mut self, id: SegmentId, body: &ReplayedBody<'_>) {
        // If it is damaged, the segment keeps the previous state in its file.
        let ReplayedBody::Intact(bytes) = body else {
            return;
        };
        self.states.insert(id, Bytes::copy_from_slice(bytes));
    }

    fn prune(&mut self, id: SegmentId) -> io::Result<()> {
        self.segments.remove(&id);
        self.states.remove(&id);
        self.ends.forget(Removal::Segment(id));
        self.files.forget(id);
        for kind in FileKind::ALL {
            ignore_missing(self.disk.remove_file(&path::file(self.dir, id, kind)))?;
        }
        self.unsynced.add_dir(path::partition_dir(self.dir, id.partition));
        Ok(())
    }

    fn remove(&mut self, what: Removal, dir: &Path) -> io::Result<()> {
        let goes = |id: &SegmentId| what.covers(*id);
        self.ends.forget(what);
        self.segments.retain(|id, _| !goes(id));
        self.states.retain(|id, _| !goes(id));
        drop(self.files.forget_where(goes));
        ignore_missing(self.disk.remove_dir_all(dir))?;
        self.unsynced.add_dir(dir.parent().map(PathBuf::from).unwrap_or_default());
        Ok(())
    }

    fn write_all_out(&mut self) -> io::Result<()> {
        let waiting: Vec<SegmentId> = self
            .segments
            .iter()
            .filter(|(_, segment)| !segment.batches.is_empty())
            .map(|(id, _)| *id)
            .collect();
        for id in waiting {
            self.write_out(id)?;
        }
        self.buffered = 0;
        Ok(())
    }

    /// Writes the buffered batches of one segment.
    fn write_out(&mut self, id: SegmentId) -> io::Result<()> {
        let Some(segment) = self.segments.get_mut(&id) else {
            return Ok(());
        };
        let batches = std::mem::take(&mut segment.batches);
        let at = segment.batches_at;
        if batches.is_empty() {
            return Ok(());
        }
        let piece = batches.concat();
        segment.batches_at = at + in_file(piece.len());
        let file = self.log(id)?;
        let bytes = file.len_bytes()?;
        if let Some(segment) = self.segments.get_mut(&id) {
            segment.file_bytes.get_or_insert(bytes);
        }
        file.write_at(&piece, at)?;
        self.written += in_file(piece.len());
        self.unsynced.close_some(self.config.open_files_max);
        Ok(())
    }

    fn log(&mut self, id: SegmentId) -> io::Result<Arc<dyn crate::disk::DiskFile>> {
        self.unsynced.log(&**self.disk, self.files, self.dir, id).map_err(io_error)
    }

    /// Ends the replay: truncates the files, and creates the state of each segment.
    pub(super) fn finish(mut self, has_lost_entries: bool) -> io::Result<Finished> {
        self.write_all_out()?;
        let mut recovered = Vec::new();
        for (id, mut segment) in std::mem::take(&mut self.segments) {
            self.keep_later_batches(id, &mut segment, has_lost_entries)?;
            recovered.push(self.finish_segment(id, segment)?);
        }
        let Self { controls, ends, unsynced, last, last_removal, written, states, .. } = self;
        Ok(Finished { recovered, controls, ends, states, unsynced, last, last_removal, written })
    }

    /// Extends a segment by the intact batches that its file has after the last entry in the WAL.
    ///
    /// Only a direct write reaches the file before it is durable in the WAL. Any other batch there
    /// may have been acknowledged, and its entry is lost.
    fn keep_later_batches(
        &mut self,
        id: SegmentId,
        segment: &mut Recovering,
        has_lost_entries: bool,
    ) -> io::Result<()> {
        let end = segment.end.position;
        let is_no_longer = segment.file_bytes.is_some_and(|bytes| bytes <= end);
        if segment.was_cut || is_no_longer || planted::is("replay-cuts-later-batches") {
            return Ok(());
        }
        let Some(file) = self.files.get(id)? else { return Ok(()) };
        let mut limit = file.len_bytes()?;
        if segment.was_announced && !has_lost_entries {
            limit = limit.min(self.ends.get(id).map_or(0, |reached| reached.bytes));
        }
        if limit <= end {
            return Ok(());
        }
        let log = Log { file: &*file, epoch: id.epoch, limit, end: None };
        let scanned = log.scan(segment.end, &mut |spot, _| segment.index.note(spot))?;
        let why = "entries are missing at the end of the write-ahead log";
        segment.gaps.push(Gap { from: Some(segment.end), to: scanned.end, why });
        segment.end = scanned.end;
        Ok(())
    }

    fn finish_segment(&mut self, id: SegmentId, segment: Recovering) -> io::Result<Recovered> {
        let Recovering {
            file_bytes, first, mut end, index, sealed, was_cut, was_announced, ..
        } = segment;
        let mut gaps = segment.gaps;
        let mut damage = Vec::new();
        // Most files need no further check.
        let as_it_should = file_bytes
            .is_some_and(|bytes| first.position <= bytes && bytes <= end.position)
            && !was_cut
            && !was_announced
            && gaps.is_empty();
        if first.position == 0 {
            // No checkpoint has flushed the file's first byte, so its name may not be durable
            // either.
            self.unsynced.add_dirs(self.dir, &path::partition_dir(self.dir, id.partition));
        }
        if !as_it_should && (end.position > 0 || was_cut || was_announced) {
            let file = self.log(id)?;
            let bytes = file.len_bytes()?;
            if file_bytes.unwrap_or(bytes) < first.position {
                walrus_types::rare::Branch::ReplayFileTooShort.reached();
                gaps.push(Gap { from: None, to: first, why: FILE_TOO_SHORT });
            }
            if bytes != end.position {
                file.set_len_bytes(end.position)?;
            }
            for gap in gaps {
                let limit = gap.to.position;
                let log = Log { file: &*file, epoch: id.epoch, limit, end: Some(gap.to.offset) };
                let from = gap.from.unwrap_or(Known::empty(id.base).end);
                let scanned = log.scan(from, &mut |_, _| {})?;
                // A damaged entry in the WAL has no timestamp, but its batch in the file may.
                end.max_before = end.max_before.max(scanned.end.max_before);
                for hole in scanned.holes {
                    let from = hole.from;
                    let to = hole.to;
                    damage.push(Damage { segment: id, from, to, why: gap.why });
                }
            }
            self.unsynced.close_some(self.config.open_files_max);
        }
        let mut work = Work::at_rest(end.position, self.config.index_interval_bytes);
        work.index = index;
        work.seal_durable = sealed;
        work.digest = None;
        if was_cut {
            work.index_file = IndexFile::Stale;
        }
        let known = Known { end, sealed, end_damaged: false, digest: None };
        let state = State { known: Some(known), work: Some(Box::new(work)), ..State::default() };
        Ok(Recovered { id, state, damage, was_cut })
    }
}

/// The result of a replay.
pub(super) struct Finished {
    pub(super) recovered: Vec<Recovered>,
    pub(super) controls: Saved,
    pub(super) ends: reached::Saved,
    /// The newest state of each segment that has one in the WAL.
    pub(super) states: BTreeMap<SegmentId, Bytes>,
    pub(super) unsynced: Unsynced,
    pub(super) last: Lsn,
    pub(super) last_removal: Lsn,
    pub(super) written: u64,
}

fn ignore_missing(result: io::Result<()>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

fn io_error(failed: StoreFailed) -> io::Error {
    io::Error::other(failed)
}
