//! `playbooks.json` in the data directory: the known playbook runs.

use std::{
    io::{self, Read as _},
    path::{Path, PathBuf},
};

use parking_lot::Mutex;
use tracing::warn;
use walrus_admin_api::playbook::PlaybookRun;
use walrus_host::fs::{self, File};

const NAME: &str = "playbooks.json";
/// Much more than the kept runs need.
const BYTES_MAX: u64 = 32 << 20;

/// All methods block on the disk.
#[derive(Debug)]
pub(super) struct RunsFile {
    path: PathBuf,
    /// Held while the file is written.
    writes: Mutex<()>,
}

impl RunsFile {
    pub(super) fn in_dir(dir: &Path) -> Self {
        Self { path: dir.join(NAME), writes: Mutex::new(()) }
    }

    /// The runs in the file. None if it is missing or damaged, because the node can serve without
    /// them.
    pub(super) fn read(&self) -> Vec<PlaybookRun> {
        let read = || -> io::Result<Vec<PlaybookRun>> {
            let mut text = Vec::new();
            File::open(&self.path)?.take(BYTES_MAX).read_to_end(&mut text)?;
            Ok(serde_json::from_slice(&text)?)
        };
        match read() {
            Ok(runs) => runs,
            Err(why) if why.kind() == io::ErrorKind::NotFound => Vec::new(),
            Err(why) => {
                warn!(%why, file = %self.path.display(), "cannot read past playbook runs; they are missing in walrusctl playbook list");
                Vec::new()
            }
        }
    }

    pub(super) fn write(&self, runs: &[PlaybookRun]) {
        let _one = self.writes.lock();
        let aside = self.path.with_extension("new");
        let written = serde_json::to_vec(runs).map_err(io::Error::from);
        let written = written.and_then(|text| fs::write(&aside, text));
        if let Err(why) = written.and_then(|()| fs::rename(&aside, &self.path)) {
            warn!(%why, file = %self.path.display(), "cannot save playbook runs; a restart of this node forgets them");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn runs_are_read_as_they_were_written_and_a_damaged_file_has_none() {
        let dir = tempfile::tempdir().unwrap();
        let file = RunsFile::in_dir(dir.path());
        assert_eq!(file.read(), []);
        let runs = [PlaybookRun { run: 7, name: "smoke".into(), ..PlaybookRun::default() }];
        file.write(&runs);
        assert_eq!(file.read(), runs);
        fs::write(dir.path().join(NAME), "[{\"run\":").unwrap();
        assert_eq!(file.read(), []);
    }
}
