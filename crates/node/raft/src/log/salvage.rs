//! Reads what is intact of a damaged log.

use std::{collections::BTreeMap, io, path::Path, sync::Arc};

use openraft::entry::RaftEntry as _;
use tracing::debug;
use walrus_storage::{
    disk::{ALIGN_BYTES, Disk, OpenMode, UntouchedDisk},
    wal::{Wal, WalOpenError},
};

use super::{
    files::EntryFiles,
    records::{self, Record},
};
use crate::{config::RaftConfig, types::Entry};

/// The fields of the header of a ring's file lie within these bytes. The rest of its page is zero.
const HEADER_FIELD_BYTES: usize = 64;
/// A header with more bits to try has other damage than one flipped bit.
const FLIPS_MAX: usize = 1024;

/// The intact entries in `dir` by their indexes, with gaps.
pub(crate) fn salvage(disk: &UntouchedDisk, dir: &Path) -> BTreeMap<u64, Entry> {
    let disk: Arc<dyn Disk> = Arc::new(disk.clone());
    let mut entries = BTreeMap::new();
    let mut replayed = replay(&disk, dir, &mut entries);
    if let Err(WalOpenError::NotOurs { path, .. }) = &replayed {
        let mut is_accepted = || replay(&disk, dir, &mut entries).is_ok();
        if flip_header_back(&*disk, path, &mut is_accepted).unwrap_or(false) {
            replayed = Ok(());
        } else if disk.remove_file(path).is_ok() {
            replayed = replay(&disk, dir, &mut entries);
        }
    }
    if let Err(why) = replayed {
        debug!(%why, "the ring of the metadata log cannot be read to its end");
    }
    // Files have only committed entries, so theirs count where the ring differs.
    entries.extend(EntryFiles { disk, dir: dir.into() }.read_intact());
    entries
}

/// Tries one bit after another until the checksum of the header is right. A young log has only one
/// file, so one bit in its header would otherwise cost every entry.
fn flip_header_back(
    disk: &dyn Disk,
    path: &Path,
    is_accepted: &mut dyn FnMut() -> bool,
) -> io::Result<bool> {
    let file = disk.open(path, OpenMode::ReadWrite)?;
    let mut page = vec![0; ALIGN_BYTES];
    let found = file.read_at(&mut page, 0)?;
    let mut flips = Vec::new();
    for (at, byte) in page.iter().copied().enumerate().take(found) {
        for bit in 0..u8::BITS {
            let flipped = byte ^ (1_u8 << bit);
            if at < HEADER_FIELD_BYTES || flipped == 0 {
                flips.push((at as u64, byte, flipped));
            }
        }
    }
    for (at, byte, flipped) in flips.into_iter().take(FLIPS_MAX) {
        file.write_at(&[flipped], at)?;
        if is_accepted() {
            return Ok(true);
        }
        file.write_at(&[byte], at)?;
    }
    Ok(false)
}

fn replay(
    disk: &Arc<dyn Disk>,
    dir: &Path,
    entries: &mut BTreeMap<u64, Entry>,
) -> Result<(), WalOpenError> {
    let opened = Wal::open(Arc::clone(disk), dir, RaftConfig::default().wal, &mut |replayed| {
        match records::read(&replayed) {
            Ok(Record::Log { entry, .. }) => replace_from(entries, entry.index(), vec![entry]),
            Ok(Record::Rewritten(rewritten)) => {
                let from = rewritten.first().map_or(u64::MAX, Entry::index);
                replace_from(entries, from, rewritten);
            }
            Ok(Record::LostLog(log_id)) => replace_from(entries, log_id.index, Vec::new()),
            Ok(Record::TruncateFrom(from)) => replace_from(entries, from, Vec::new()),
            Ok(
                Record::Vote(_) | Record::PurgeTo(_) | Record::FiledTo(_) | Record::LostRewritten,
            )
            | Err(_) => {}
        }
        Ok(())
    });
    opened.map(drop)
}

fn replace_from(entries: &mut BTreeMap<u64, Entry>, from: u64, new: Vec<Entry>) {
    let _replaced = entries.split_off(&from);
    entries.extend(new.into_iter().map(|entry| (entry.index(), entry)));
}
