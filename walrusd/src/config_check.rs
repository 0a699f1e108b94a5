//! `walrusd config check`: finds out whether a node would start, without its data directory and its
//! ports. It reads each file with the code of the start, so that the two agree.

use anyhow::{Result, ensure};
use walrus_config::Config;
use walrus_host::fs;
use walrus_operator::certificates::Certificates;

use crate::key_set;

/// All reasons why a node would not start with settings that have been loaded.
pub fn problems(config: &Config) -> Vec<anyhow::Error> {
    let checks = [
        config.check_for_start().map_err(Into::into),
        Certificates::load(config).map(drop).map_err(Into::into),
        config.file_users().map(drop).map_err(Into::into),
        key_set::check(&config.oauth),
        check_log_file(config),
    ];
    checks.into_iter().filter_map(Result::err).collect()
}

/// The file is not opened, because that would create it.
fn check_log_file(config: &Config) -> Result<()> {
    let Some(path) = &config.log.file else { return Ok(()) };
    // The data directory need not be there during the check.
    if path.starts_with(&config.node.data_dir) {
        return Ok(());
    }
    let has_directory = fs::absolute(path)?.parent().is_some_and(fs::is_dir);
    ensure!(
        has_directory && !fs::is_dir(path),
        "log.file is {path:?}, which is not a file in an existing directory\n  next: create the \
         directory, or correct log.file"
    );
    Ok(())
}
