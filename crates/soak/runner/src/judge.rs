//! Makes verdict and report from the files of a run.

use std::{
    fs::{self, File},
    io::{BufRead as _, BufReader},
    path::Path,
};

use walrus_checker::{
    check::{Limits, check},
    files,
    verdict::HistoryCheck,
};
use walrus_playbook::{judge, run::RunEntry, spec::Playbook, verdict::RunVerdict};
use walrus_report::{RUN_LOG, VERDICT, Written};

use crate::error::{Error, Kind};

/// Judges the run in this directory.
///
/// # Errors
/// A file cannot be read. If only the histories cannot be checked, the verdict says so.
pub fn judge(report: &Path) -> Result<RunVerdict, Error> {
    let path = report.join("playbook.json");
    let failed = |why: String| Error::failed(format!("cannot read {}", path.display()), why);
    let playbook = fs::read(&path).map_err(|why| failed(why.to_string()))?;
    let playbook: Playbook =
        serde_json::from_slice(&playbook).map_err(|why| failed(why.to_string()))?;
    let history = histories(report);
    Ok(judge::judge(&playbook, entries(report)?, history.as_ref().map_err(Clone::clone)))
}

/// The run log in this directory.
pub(crate) fn entries(report: &Path) -> Result<impl Iterator<Item = RunEntry> + use<>, Error> {
    let path = report.join(RUN_LOG);
    let log = File::open(&path)
        .map_err(|why| Error::failed(format!("cannot read {}", path.display()), why))?;
    // The last line may be incomplete if the runner was killed.
    let lines = BufReader::new(log).lines().map_while(Result::ok);
    Ok(lines.filter_map(|line| serde_json::from_str(&line).ok()))
}

/// Writes the report of a run from the files in its directory. If the runner was killed before the
/// verdict, the verdict is made first.
///
/// # Errors
/// The directory has no run log, or a file cannot be read or written.
pub fn report(folder: &Path) -> Result<Written, Error> {
    let path = folder.join(VERDICT);
    if !path.is_file() && folder.join(RUN_LOG).is_file() {
        let verdict = serde_json::to_vec_pretty(&judge(folder)?).expect("it has only plain data");
        fs::write(&path, verdict)
            .map_err(|why| Error::failed(format!("cannot write {}", path.display()), why))?;
    }
    walrus_report::write(folder).map_err(|why| match why {
        walrus_report::Error::NoRun(_) => Error::new(Kind::Usage, "cannot find the run", why)
            .next("give the directory to which `walrusctl playbook run` has written its report"),
        walrus_report::Error::File { .. } => Error::failed("cannot write the report", why),
    })
}

/// Checks the clients' histories.
fn histories(report: &Path) -> Result<HistoryCheck, String> {
    let mut inputs = Vec::new();
    for path in files::find(&report.join("history")).map_err(|why| why.to_string())? {
        let name = path.display().to_string();
        let file = File::open(&path).map_err(|why| format!("{name}: {why}"))?;
        inputs.push((name, BufReader::new(file)));
    }
    if inputs.is_empty() {
        return Err("the clients have written no history".to_owned());
    }
    check(inputs, &Limits::default()).map_err(|why| why.to_string())
}
