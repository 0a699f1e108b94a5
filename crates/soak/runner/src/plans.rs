//! Writes to the history what the plans of a run have named. The checker allows no other loss.

use std::{fs::File, io::Write as _, path::Path};

use walrus_checker::entry::Entry;

use crate::error::Error;

/// The checker reads the files in the order of their names, and needs this one before the clients'.
const FILE: &str = "history/00-cuts.jsonl";

/// Appends entries to the history of the run in `folder`.
pub(crate) fn record(folder: &Path, entries: &[Entry]) -> Result<(), Error> {
    let mut lines = Vec::new();
    for entry in entries {
        serde_json::to_writer(&mut lines, entry).expect("an entry is plain data");
        lines.push(b'\n');
    }
    let path = folder.join(FILE);
    let file = File::options().create(true).append(true).open(&path);
    file.and_then(|mut file| file.write_all(&lines))
        .map_err(|why| Error::failed(format_args!("cannot write {}", path.display()), why))
}
