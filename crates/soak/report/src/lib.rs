//! The report of a playbook run: as text, as JSON, and as a self-contained HTML page with plots.
//! [`write()`] writes all three to the directory of a run.

use std::{
    fs::{self, File},
    io::{self, BufReader},
    path::{Path, PathBuf},
};

use serde::de::DeserializeOwned;
use walrus_playbook::verdict::Outcome;

mod axis;
mod faults;
mod html;
mod log;
mod plot;
mod report;
mod run;
mod series;
mod text;
mod words;

pub use faults::{Fault, Kind};
pub use log::Lines;
pub use report::{Report, Totals};
pub use run::{Moment, Peak, Workload};

/// The run log: `walrus_playbook::run`.
pub const RUN_LOG: &str = "run.jsonl";
/// The playbook with all defaults: `walrus_playbook::spec`.
pub const PLAYBOOK: &str = "playbook.json";
/// The verdict: `walrus_playbook::verdict`. A run without one is reported as not judged.
pub const VERDICT: &str = "verdict.json";

/// Why a report could not be written.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The directory has no run log.
    #[error("{} has no {RUN_LOG}", .0.display())]
    NoRun(PathBuf),
    /// A file cannot be read or written.
    #[error("{}: {why}", path.display())]
    File { path: PathBuf, why: io::Error },
}

/// A written report.
#[derive(Debug, Clone)]
pub struct Written {
    /// `None`: the run was not judged.
    pub outcome: Option<Outcome>,
    /// The content of `report.txt`.
    pub text: String,
    /// The path of `report.html`.
    pub html: PathBuf,
}

/// Writes `report.txt`, `report.json` and `report.html` from the other files in a run's directory.
///
/// # Errors
///
/// The directory has no run log, or a file cannot be read or written.
pub fn write(folder: &Path) -> Result<Written, Error> {
    let report = read(folder)?;
    let save = |name: &str, content: &str| {
        let path = folder.join(name);
        fs::write(&path, content).map_err(|why| Error::File { path, why })
    };
    let text = text::page(&report);
    save("report.txt", &text)?;
    save("report.html", &html::page(&report))?;
    let json = serde_json::to_string_pretty(&report);
    let json =
        json.map_err(|why| Error::File { path: folder.join("report.json"), why: why.into() });
    save("report.json", &(json? + "\n"))?;
    Ok(Written { outcome: report.outcome, text, html: folder.join("report.html") })
}

/// Reads the files of a run's directory.
///
/// # Errors
///
/// The directory has no run log, or a file cannot be read.
pub fn read(folder: &Path) -> Result<Report, Error> {
    let path = folder.join(RUN_LOG);
    let file = match File::open(&path) {
        Ok(file) => file,
        Err(why) if why.kind() == io::ErrorKind::NotFound => {
            return Err(Error::NoRun(folder.to_owned()));
        }
        Err(why) => return Err(Error::File { path, why }),
    };
    let mut run = run::Run::default();
    let read = log::read(BufReader::with_capacity(1 << 16, file), |entry| run.take(entry));
    let lines = read.map_err(|why| Error::File { path, why })?;
    Ok(Report::new(run, lines, document(folder, VERDICT)?, document(folder, PLAYBOOK)?))
}

/// Reads a JSON file of the directory, if it exists.
fn document<T: DeserializeOwned>(folder: &Path, name: &str) -> Result<Option<T>, Error> {
    let path = folder.join(name);
    let content = match fs::read(&path) {
        Ok(content) => content,
        Err(why) if why.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(why) => return Err(Error::File { path, why }),
    };
    let parsed = serde_json::from_slice(&content).map(Some);
    parsed.map_err(|why| Error::File { path, why: why.into() })
}

#[cfg(test)]
mod tests;
