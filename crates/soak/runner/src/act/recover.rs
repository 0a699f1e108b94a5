//! Runs `walrusd recover` on a local node that is stopped.

use std::collections::BTreeMap;

use serde::Deserialize;

use crate::{error::Error, local::Setup};

/// What `walrusd recover -o json` keeps of each partition.
#[derive(Deserialize)]
pub(super) struct Plan {
    pub(super) topics: BTreeMap<String, Vec<Kept>>,
}

#[derive(Deserialize)]
pub(super) struct Kept {
    pub(super) start: i64,
    pub(super) end: i64,
}

pub(super) fn cannot(why: impl std::fmt::Display) -> Error {
    Error::failed("cannot recover the cluster", why)
}

pub(super) fn recover(Setup { id, program, data_dir, flags, .. }: &Setup) -> Result<Plan, Error> {
    let id = id.0.to_string();
    let mut command = crate::programs::without_settings(program);
    command.args(flags).args(["recover", "-o", "json", "--node-id", &id, "--confirm", &id]);
    let ran = command.arg("--data-dir").arg(data_dir).output().map_err(cannot)?;
    if !ran.status.success() {
        return Err(cannot(String::from_utf8_lossy(&ran.stderr)));
    }
    serde_json::from_slice(&ran.stdout).map_err(cannot)
}
