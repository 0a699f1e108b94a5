//! Runs `walrusd recover` on a local node that is stopped.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::{error::Error, local::Setup};

/// What `walrusd recover -o json` keeps of each partition.
#[derive(Deserialize)]
pub(super) struct RecoveryPlan {
    pub(super) topics: BTreeMap<String, Vec<RecoveredRange>>,
}

#[derive(Deserialize)]
pub(super) struct RecoveredRange {
    pub(super) start: i64,
    pub(super) end: i64,
}

pub(super) fn cannot(why: impl std::fmt::Display) -> Error {
    Error::failed("cannot recover the cluster", why)
}

pub(super) fn recover(setup: &Setup) -> Result<RecoveryPlan, Error> {
    let id = setup.id.0.to_string();
    let mut command = setup.command();
    command.args(["recover", "-o", "json", "--node-id", &id, "--confirm", &id]);
    let ran = command.arg("--data-dir").arg(&setup.data_dir).output().map_err(cannot)?;
    if !ran.status.success() {
        return Err(cannot(String::from_utf8_lossy(&ran.stderr)));
    }
    serde_json::from_slice(&ran.stdout).map_err(cannot)
}
