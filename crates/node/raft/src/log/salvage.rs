//! Reads what is intact of a damaged log.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use openraft::entry::RaftEntry as _;
use tracing::debug;
use walrus_storage::{disk::Disk, wal::Wal};

use super::{
    files::EntryFiles,
    records::{self, Record},
};
use crate::{config::RaftConfig, types::Entry};

/// The intact entries in `dir` by their indexes, with gaps. `disk` must be one that changes no file.
pub(crate) fn salvage(disk: &Arc<dyn Disk>, dir: &Path) -> BTreeMap<u64, Entry> {
    let mut entries = BTreeMap::new();
    let opened = Wal::open(Arc::clone(disk), dir, RaftConfig::default().wal, &mut |replayed| {
        match records::read(&replayed) {
            Ok(Record::Log { entry, .. }) => replace_from(&mut entries, entry.index(), vec![entry]),
            Ok(Record::Rewritten(rewritten)) => {
                let from = rewritten.first().map_or(u64::MAX, Entry::index);
                replace_from(&mut entries, from, rewritten);
            }
            Ok(Record::LostLog(log_id)) => replace_from(&mut entries, log_id.index, Vec::new()),
            Ok(Record::TruncateFrom(from)) => replace_from(&mut entries, from, Vec::new()),
            Ok(
                Record::Vote(_) | Record::PurgeTo(_) | Record::FiledTo(_) | Record::LostRewritten,
            )
            | Err(_) => {}
        }
        Ok(())
    });
    if let Err(why) = opened {
        debug!(%why, "the ring of the metadata log cannot be read to its end");
    }
    // Files have only committed entries, so theirs count where the ring differs.
    entries.extend(EntryFiles { disk: Arc::clone(disk), dir: dir.into() }.read_intact());
    entries
}

fn replace_from(entries: &mut BTreeMap<u64, Entry>, from: u64, new: Vec<Entry>) {
    let _replaced = entries.split_off(&from);
    entries.extend(new.into_iter().map(|entry| (entry.index(), entry)));
}
