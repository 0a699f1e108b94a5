//! Copies the batches of the kept files to their logs, and deletes each file as soon as its batches
//! are durable there.
//!
//! The newest file comes first. If a log has lost its extents, and two files have a batch for the same
//! position, the newer batch then gets the hole.

use std::{
    collections::{BTreeMap, BTreeSet},
    io, mem,
    path::{Path, PathBuf},
    rc::Rc,
    sync::Arc,
    time::{Duration, Instant},
};

use walrus_types::SegmentId;

use super::{
    content::{Batch, Content},
    extents::{self, Extents, fills_only_zeros},
    left::{LeftFile, Unclaimed},
    logs::{Log, Logs},
    names::{self, KeptFile, KeptId, if_found},
    pieces::{self, Misfit, Piece, Recovery, Source},
};
use crate::{
    disk::{Disk, DiskFile, OpenMode},
    planted,
    store::{recovery::Damage, segment::sizes::in_file},
};

/// The time between two lines of progress in the log.
const REPORT_EVERY: Duration = Duration::from_secs(5);
/// The greatest number of logs that are open and wait for their flush.
const UNFLUSHED_MAX: usize = 64;

/// The last step of a migration.
#[derive(Debug)]
pub(super) struct Copier<'a> {
    disk: &'a dyn Disk,
    dir: &'a Path,
    ring_id: Option<u64>,
    recovery: Recovery,
    logs: Logs,
    /// The logs whose records name each kept file.
    users: BTreeMap<KeptId, Vec<Rc<Log>>>,
    /// The logs that are complete after each kept file.
    complete_after: BTreeMap<KeptId, Vec<Rc<Log>>>,
    /// The extents of the logs of the last kept file. Those of all logs would not fit into memory.
    loaded: BTreeMap<Log, Extents>,
    /// The logs that may still have holes or damaged batches in the end.
    suspects: BTreeSet<Log>,
    left: BTreeMap<PathBuf, LeftFile>,
    /// The bytes whose holes were found by their heads alone.
    rebuilt_bytes: u64,
}

impl<'a> Copier<'a> {
    /// Reads which logs of the store in `dir` need which of the `files`.
    pub(super) fn new(
        disk: &'a dyn Disk,
        dir: &'a Path,
        files: &[KeptFile],
        ring_id: Option<u64>,
        recovery: Recovery,
    ) -> io::Result<Self> {
        let mut copier = Self {
            disk,
            dir,
            ring_id,
            recovery,
            logs: Logs::find(disk, dir)?,
            users: BTreeMap::new(),
            complete_after: BTreeMap::new(),
            loaded: BTreeMap::new(),
            suspects: BTreeSet::new(),
            left: BTreeMap::new(),
            rebuilt_bytes: 0,
        };
        let present: BTreeSet<KeptId> = files.iter().map(|file| file.id).collect();
        for log in mem::take(&mut copier.logs.with_extents) {
            copier.add_user(log, &present)?;
        }
        Ok(copier)
    }

    fn add_user(&mut self, log: Log, present: &BTreeSet<KeptId>) -> io::Result<()> {
        if if_found(self.disk.open(&log.path, OpenMode::Read))?.is_none() {
            // If the log comes back, the heads of its batches are enough.
            return self.remove_extents(&log);
        }
        let extents = Extents::read(self.disk, &log.path)?;
        let log = Rc::new(log);
        let named: Vec<KeptId> = extents.files.intersection(present).copied().collect();
        for id in &named {
            self.users.entry(*id).or_default().push(Rc::clone(&log));
        }
        // A file that is not there was copied out or is lost. Only the log's bytes can tell which.
        let lacks_file = extents.live.iter().any(|extent| !present.contains(&extent.file));
        match named.first() {
            Some(oldest) if !lacks_file && !extents.is_damaged => {
                self.complete_after.entry(*oldest).or_default().push(log);
            }
            Some(_) | None => {
                self.suspects.insert(Log::clone(&log));
            }
        }
        Ok(())
    }

    /// Returns the damage that the logs have in the end, and the files that stay.
    pub(super) fn run(mut self, files: &[KeptFile]) -> io::Result<(Vec<Damage>, Vec<LeftFile>)> {
        if files.is_empty() && self.suspects.is_empty() {
            return Ok((Vec::new(), Vec::new()));
        }
        let dir = self.dir.display();
        let began = Instant::now();
        let mut reported = began;
        let mut done = 0;
        tracing::info!(%dir, files = files.len(), "migrating the kept files of version 0.4.0");
        if_found(self.disk.remove_file(&names::directory(self.dir).join(names::UNFINISHED)))?;
        // A crash may have left a file under two names.
        for same_id in files.chunk_by(|first, next| first.id == next.id).rev() {
            for file in same_id {
                self.take(*file).map_err(|error| explained(&file.path(self.dir), &error))?;
            }
            for log in self.complete_after.remove(&same_id[0].id).unwrap_or_default() {
                if !self.suspects.contains(&*log) {
                    self.remove_extents(&log)?;
                }
            }
            done += same_id.len();
            if reported.elapsed() >= REPORT_EVERY {
                reported = Instant::now();
                let seconds_left =
                    began.elapsed().as_secs() * in_file(files.len() - done) / in_file(done);
                tracing::info!(%dir, done, files = files.len(), seconds_left, "migrating kept files");
            }
        }
        let damage = self.check_suspects()?;
        if self.rebuilt_bytes > 0 {
            tracing::warn!(
                %dir, bytes = self.rebuilt_bytes,
                "restored batches whose .extents files were missing or damaged"
            );
        }
        let left = self.left.len();
        tracing::info!(%dir, files = files.len(), left, took = ?began.elapsed(), "migrated the kept files");
        Ok((damage, self.left.into_values().collect()))
    }

    /// Copies what the logs can take from one kept file. Then it is deleted, or is left with the rest.
    fn take(&mut self, file: KeptFile) -> io::Result<()> {
        let content = Content::read(self.disk, &file.path(self.dir), self.ring_id)?;
        let pieces = self.pieces_by_log(file.id, &content)?;
        self.check_room(pieces.values().flatten())?;
        let mut unclaimed = Unclaimed::default();
        let mut unflushed = Vec::new();
        for (log, pieces) in &pieces {
            let own = if_found(self.disk.open(&log.path, OpenMode::ReadWrite))?;
            for piece in pieces.iter().filter(|piece| !piece.range.is_empty()) {
                let is_settled = match &own {
                    None => false,
                    Some(own) => match self.fill(log, &**own, piece, &content)? {
                        None => true,
                        Some(misfit) => {
                            pieces::is_obsolete(piece, misfit, log, file.stage, &self.recovery)
                        }
                    },
                };
                if !is_settled && !planted::is("migration-deletes-unclaimed") {
                    unclaimed.add(log.segment, &piece.range);
                }
            }
            unflushed.extend(own);
            if unflushed.len() == UNFLUSHED_MAX {
                self.flush(&mem::take(&mut unflushed))?;
            }
        }
        self.flush(&unflushed)?;

        let mut left = None;
        if pieces::may_hide_batches(file, &content, pieces.values().flatten()) {
            self.suspects.extend(pieces.into_keys());
            left = Some(unclaimed.keep_whole(self.disk, self.dir, file, &content)?);
        } else if unclaimed.is_empty() {
            self.disk.remove_file(&file.path(self.dir))?;
        } else {
            left = Some(unclaimed.keep_alone(self.disk, self.dir, file, &content)?);
        }
        self.left.extend(left.map(|left| (left.path.clone(), left)));
        // Some file systems give the space back only now.
        self.disk.sync_dir(&names::directory(self.dir))
    }

    /// What the extents and the heads give to each log.
    fn pieces_by_log(
        &mut self,
        id: KeptId,
        content: &Content,
    ) -> io::Result<BTreeMap<Log, Vec<Piece>>> {
        let mut by_segment: BTreeMap<SegmentId, Vec<&Batch>> = BTreeMap::new();
        for batch in &content.batches {
            by_segment.entry(batch.segment).or_default().push(batch);
        }
        let mut by_log = BTreeMap::new();
        for (segment, batches) in by_segment {
            by_log.insert(self.logs.of(self.disk, segment)?, batches);
        }
        for log in self.users.get(&id).into_iter().flatten() {
            by_log.entry(Log::clone(log)).or_default();
        }
        let mut loaded_before = mem::take(&mut self.loaded);
        let mut pieces = BTreeMap::new();
        for (log, batches) in by_log {
            let extents = match loaded_before.remove(&log) {
                Some(extents) => extents,
                None => Extents::read(self.disk, &log.path)?,
            };
            if !pieces::are_intact(id, content, &extents) {
                self.suspects.insert(log.clone());
            }
            pieces.insert(log.clone(), pieces::of_log(id, content, &extents, &batches));
            self.loaded.insert(log, extents);
        }
        Ok(pieces)
    }

    /// Fails before the copies take the last bytes of the disk, which 0.4.0 would need for a start.
    fn check_room<'p>(&self, pieces: impl Iterator<Item = &'p Piece>) -> io::Result<()> {
        let needed = in_file(pieces.map(|piece| piece.range.len()).sum());
        let free = self.disk.free_bytes(self.dir)?;
        if free < needed {
            let why = format!("its batches need {needed} bytes, and the disk has {free} free");
            return Err(io::Error::new(io::ErrorKind::StorageFull, why));
        }
        Ok(())
    }

    /// Writes a piece to the file `own` of its log, or returns why that is not allowed.
    fn fill(
        &mut self,
        log: &Log,
        own: &dyn DiskFile,
        piece: &Piece,
        content: &Content,
    ) -> io::Result<Option<Misfit>> {
        let kept = &content.bytes[piece.range.clone()];
        let mut there = vec![0; kept.len()];
        if piece.position.saturating_add(in_file(kept.len())) > own.len_bytes()? {
            return Ok(Some(Misfit::AfterEnd));
        }
        if own.read_at(&mut there, piece.position).is_err() {
            // Bytes that cannot be read may be any, so the piece stays in its kept file.
            self.suspects.insert(log.clone());
            return Ok(Some(Misfit::Unreadable));
        }
        if !fills_only_zeros(&there, kept) && !planted::is("migration-overwrites") {
            if piece.source == Source::Extent {
                self.suspects.insert(log.clone());
            }
            return Ok(Some(Misfit::OtherBytes));
        }
        if piece.source != Source::Extent && there != kept {
            self.rebuilt_bytes += in_file(kept.len());
            self.suspects.insert(log.clone());
        }
        // Equal bytes are written too. After a failed flush they may be only in the page cache.
        own.write_at(kept, piece.position)?;
        Ok(None)
    }

    fn flush(&self, logs: &[Arc<dyn DiskFile>]) -> io::Result<()> {
        if planted::is("migration-copy-unflushed") { Ok(()) } else { self.disk.sync_files(logs) }
    }

    /// A damaged log keeps a file of extents. So each start checks and reports it, until it is healed
    /// or deleted, or its kept file is back.
    fn check_suspects(&self) -> io::Result<Vec<Damage>> {
        let mut all = Vec::new();
        let mut reported = Instant::now();
        for (done, log) in self.suspects.iter().enumerate() {
            let damage = log.damage(self.disk)?;
            if damage.is_empty() {
                self.remove_extents(log)?;
            } else if log.is_pruned {
                tracing::warn!(file = %log.path.display(), "the file of a deleted segment is damaged");
                self.remove_extents(log)?;
            } else {
                self.disk.open(&extents::path_of(&log.path), OpenMode::Create)?;
                all.extend(damage);
            }
            if reported.elapsed() >= REPORT_EVERY {
                reported = Instant::now();
                let segments = self.suspects.len();
                tracing::info!(dir = %self.dir.display(), done, segments, "checking migrated segments");
            }
        }
        Ok(all)
    }

    fn remove_extents(&self, log: &Log) -> io::Result<()> {
        let path = extents::path_of(&log.path);
        if if_found(self.disk.remove_file(&path))?.is_some() {
            self.disk.sync_dir(path.parent().expect("a log lies in a directory"))?;
        }
        Ok(())
    }
}

/// Adds the kept file to an error, and what the operator can do.
fn explained(file: &Path, error: &io::Error) -> io::Error {
    let advice = match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            "Make room on this disk for one file of that size, and start again. To delete topics for \
             that, start version 0.4.0 first"
        }
        _ => "Check the disk, and start again",
    };
    let what = format!("{}: {error}. No record is lost. {advice}", file.display());
    io::Error::new(error.kind(), what)
}
