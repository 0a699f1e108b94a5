//! Frees the space of kept files, and erases their deleted batches. One thread does it, or the
//! simulation, which may cut the power between any two steps.
//!
//! The live bytes of a file are copied to the own files of their logs, and then it is deleted. So no
//! byte is written more than twice. A failure costs no record, and the step is tried again. Only a
//! failed flush of a log stops the store, as it does everywhere.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use super::{
    cleaning, extents::Extent, files::if_found, keeper, ledger::Situation, log_file::begin_reads,
    map::Map,
};
use crate::{
    disk::{DiskFile, OpenMode},
    planted,
    store::{segment::sizes::in_file, shared::Shared, unsynced::failed},
    wal::{KeptId, Stage},
};

/// The time between two looks at the deadlines, and after which a failed step is tried again.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A file that could not be given up leaves the others their turn for this long.
const RETRY_AFTER: Duration = Duration::from_secs(10);
/// About the size of one step of a copy.
const STEP_BYTES: usize = 1 << 20;
/// Dead bytes up to the size of this number of files are never worth a copy.
const DEAD_FILES_FREE: u64 = 2;

/// A kept file that is being given up.
#[derive(Debug)]
struct GivingUp {
    id: KeptId,
    /// The logs that wait for their copy.
    logs: Vec<PathBuf>,
    current: Option<Copying>,
    /// The maps of logs that have their copy. Loaded again, they would name the file again.
    copied: Vec<Arc<Map>>,
}

/// A log that is getting its bytes of that file.
#[derive(Debug)]
struct Copying {
    map: Arc<Map>,
    own: Arc<dyn DiskFile>,
    /// Its extents before this position are copied.
    position: u64,
}

#[derive(Debug)]
pub(crate) struct Reclaimer {
    shared: Arc<Shared>,
    /// The logs whose records this start still has to read; `None` until they are listed.
    unread: Option<Vec<PathBuf>>,
    giving_up: Option<GivingUp>,
    /// The files that could not be given up, each with the time of its next attempt.
    failed: BTreeMap<KeptId, Duration>,
}

impl Reclaimer {
    pub(crate) const fn new(shared: Arc<Shared>) -> Self {
        Self { shared, unread: None, giving_up: None, failed: BTreeMap::new() }
    }

    /// Takes steps until the store stops.
    pub(crate) fn run(&mut self) {
        let shared = Arc::clone(&self.shared);
        let reclaiming = &shared.reclaiming;
        loop {
            let stepped = self.step(shared.kept.files.now());
            self.report(stepped.as_ref().err());
            let goes_on = match stepped {
                Ok(Some(bytes)) => reclaiming.pause(shared.background.spend(bytes)),
                Ok(None) if shared.kept.files.has_dir() => reclaiming.wait(LOOK_EVERY),
                Ok(None) => reclaiming.wait(Duration::MAX),
                Err(_) => reclaiming.pause(LOOK_EVERY),
            };
            if !goes_on {
                return;
            }
        }
    }

    /// A problem stands until nothing is left to do, because most steps before the one that fails
    /// again succeed.
    fn report(&self, error: Option<&io::Error>) {
        let is_complete = self.shared.kept.files.ledger.lock().is_complete();
        let reclaiming = &self.shared.reclaiming;
        let Some(error) = error else {
            if self.giving_up.is_none() && is_complete && self.failed.is_empty() {
                reclaiming.set_problem(None);
            }
            return;
        };
        let problem = format!("a kept file cannot be freed: {error}");
        if reclaiming.set_problem(Some(problem)) {
            let dir = self.shared.kept.files.dir.display();
            tracing::warn!(%error, %dir, "cannot free a kept file; trying again");
        }
    }

    /// Takes the next step that is due at `now`. Returns the bytes that it has moved, or `None` if
    /// there was none.
    pub(crate) fn step(&mut self, now: Duration) -> io::Result<Option<u64>> {
        // After a failed flush, what this process has read may not be what the disk has.
        if self.shared.check_files().is_err() || self.shared.wal.failed().is_some() {
            return Ok(None);
        }
        match self.take_from_log() {
            Ok(true) => Ok(Some(0)),
            Ok(false) => self.free(now),
            // The cause may be a full disk, so the other files are freed all the same.
            Err(error) => self.free(now)?.map(Some).ok_or(error),
        }
    }

    /// Lets a file leave the log, and returns whether one was ready.
    fn take_from_log(&self) -> io::Result<bool> {
        let Shared { wal, kept, .. } = &*self.shared;
        let Some(turn) = wal.let_go_of_kept()? else { return Ok(false) };
        cleaning::leave_log(&kept.files, &turn)?;
        wal.kept().has_left(turn.id);
        Ok(true)
    }

    /// One step towards the deletion of a file that has left the log.
    fn free(&mut self, now: Duration) -> io::Result<Option<u64>> {
        if self.shared.kept.files.ledger.lock().is_complete() {
            return self.give_up(now);
        }
        match self.read_records() {
            Ok(bytes) => Ok(Some(bytes)),
            // The files of this run are freed all the same, or the disk would fill up.
            Err(error) => self.give_up(now)?.map(Some).ok_or(error),
        }
    }

    fn give_up(&mut self, now: Duration) -> io::Result<Option<u64>> {
        let Some(giving_up) = self.giving_up.take().or_else(|| self.choose(now)) else {
            return Ok(None);
        };
        let id = giving_up.id;
        let stepped = self.go_on(giving_up);
        if stepped.is_err() {
            self.failed.insert(id, now.saturating_add(RETRY_AFTER));
        }
        stepped.map(Some)
    }

    fn choose(&mut self, now: Duration) -> Option<GivingUp> {
        let dead_bytes_free = DEAD_FILES_FREE * self.shared.wal.file_bytes();
        let is_short = keeper::is_short(&self.shared);
        let situation = Situation { now, dead_bytes_free, is_short };
        let ledger = self.shared.kept.files.ledger.lock();
        self.failed.retain(|id, _| ledger.stage(*id).is_some());
        let may_try = |id| self.failed.get(&id).is_none_or(|next| *next <= now);
        let Some(id) = ledger.next_to_give_up(situation, may_try) else {
            // A file whose time has come and that is not chosen does not have to go now.
            self.failed.retain(|_, next| *next > now);
            return None;
        };
        Some(GivingUp { id, logs: ledger.users_of(id), current: None, copied: Vec::new() })
    }

    /// One step of the scan after a start, which enters all files and logs in the ledger.
    fn read_records(&mut self) -> io::Result<u64> {
        let kept = &self.shared.kept;
        let files = &kept.files;
        let Some(unread) = &mut self.unread else {
            let all = files.ledger.lock().files();
            for (id, stage) in all.into_iter().filter(|(_, stage)| *stage != Stage::InLog) {
                let path = id.path(&files.dir, stage);
                let file = if_found(files.disk.open(&path, OpenMode::Read))?;
                let bytes = file.map_or(Ok(0), |file| file.len_bytes())?;
                if matches!(stage, Stage::Clean { batch_bytes } if bytes < batch_bytes) {
                    let file = path.display();
                    tracing::warn!(%file, bytes, "a kept file is too short: its segments are damaged");
                }
                files.ledger.lock().measured(id, bytes);
            }
            self.unread = Some(kept.logs_with_records(&self.shared.dir)?);
            return Ok(0);
        };
        let Some(log) = unread.last() else {
            self.unread = None;
            files.ledger.lock().completed(files.now());
            return Ok(0);
        };
        let bytes = kept.with_map(log, |map, changing| {
            if if_found(files.disk.open(log, OpenMode::Read))?.is_none() {
                kept.remove_records(log)?;
            }
            changing.load()?;
            Ok(in_file(size_of_val(map.extents.read().all())))
        });
        let bytes = bytes.map_err(|error| of_file(log, &error))?;
        unread.pop();
        Ok(bytes)
    }

    /// One step of giving up a file. After a failure it begins again, and writes all bytes again.
    fn go_on(&mut self, mut giving_up: GivingUp) -> io::Result<u64> {
        let files = &self.shared.kept.files;
        let id = giving_up.id;
        let mut bytes = 0;
        if let Some(mut copying) = giving_up.current.take() {
            let step = copying.step(&self.shared, id);
            bytes = step.map_err(|error| of_file(&copying.map.log, &error))?;
            files.ledger.lock().copied_out(bytes);
            if bytes > 0 {
                giving_up.current = Some(copying);
            } else {
                giving_up.copied.push(copying.map);
            }
        } else if let Some(log) = giving_up.logs.pop() {
            giving_up.current = self.begin_copy(&log, id).map_err(|error| of_file(&log, &error))?;
        } else {
            // A log that was renamed meanwhile still needs the file, and gets its copy next time.
            if files.ledger.lock().live(id) == 0 {
                files.delete(id)?;
            }
            return Ok(0);
        }
        self.giving_up = Some(giving_up);
        Ok(bytes)
    }

    /// `None` if the log does not exist.
    fn begin_copy(&self, log: &Path, id: KeptId) -> io::Result<Option<Copying>> {
        let kept = &self.shared.kept;
        // The copy may use the disk's reserve, because it frees more than it takes.
        let live = kept.files.ledger.lock().live(id);
        if kept.files.disk.free_bytes(&kept.files.dir)? < 2 * live {
            let why = format!("the disk has no room for a copy of {live} bytes");
            return Err(io::Error::new(io::ErrorKind::StorageFull, why));
        }
        kept.with_map(log, |map, changing| {
            let Some(own) = if_found(kept.files.disk.open(log, OpenMode::ReadWrite))? else {
                kept.remove_records(log)?;
                changing.deleted(Duration::ZERO);
                return Ok(None);
            };
            changing.load_and_report()?;
            begin_reads(&kept.files, &extents_in(map, id, 0));
            Ok(Some(Copying { map: Arc::clone(map), own, position: 0 }))
        })
    }
}

impl Copying {
    /// Copies the next extents of file `id`, and returns their bytes. If there are none, it makes the
    /// copy durable, and takes the file from the log.
    fn step(&mut self, shared: &Shared, id: KeptId) -> io::Result<u64> {
        // No healing or truncation may come between a read and its write.
        let changing = self.map.lock();
        let extents = extents_in(&self.map, id, self.position);
        let kept = self.map.files.get(id)?;
        let (Some(first), Some(kept), false) = (extents.first(), kept, changing.is_gone()) else {
            drop(changing);
            if !planted::is("kept-copy-unflushed") {
                self.flush(shared)?;
            }
            self.map.lock().copied_out(id);
            return Ok(0);
        };
        let mut bytes = Vec::new();
        for Extent { position, place } in &extents {
            if bytes.len() >= STEP_BYTES || *position != first.position + in_file(bytes.len()) {
                break;
            }
            let start = bytes.len();
            bytes.resize(start + place.bytes as usize, 0);
            kept.read_at(&mut bytes[start..], place.at.into())?;
        }
        self.own.write_past_cache_at(&bytes, first.position)?;
        self.position = first.position + in_file(bytes.len());
        Ok(in_file(bytes.len()))
    }

    /// A failure may concern any bytes of the log, and the kernel reports it only once.
    fn flush(&self, shared: &Shared) -> io::Result<()> {
        let _flushing = shared.reclaiming.flushing.lock();
        self.own.sync().map_err(|source| {
            let failure = failed(&self.map.log, "flushed", source);
            shared.fail(failure.clone());
            io::Error::other(failure)
        })
    }
}

/// The extents of a log in file `id`, from `position` on.
fn extents_in(map: &Map, id: KeptId, position: u64) -> Vec<Extent> {
    let extents = map.extents.read();
    let in_file = extents.all().iter().filter(|extent| extent.place.file == id);
    in_file.filter(|extent| extent.position >= position).copied().collect()
}

fn of_file(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
