//! What the released version left: its program, and data folders that it wrote. They lie in
//! `tests/released`, and `make.py` beside them made the folders.

use std::{
    fs::{self, File, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

/// The commit that is released.
const RELEASED: &str = "3c7d4d6";

fn file(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("released").join(RELEASED).join(name)
}

/// Puts the released `walrusd` into a folder. `None` on machines that cannot run it: it is for Linux
/// on x86-64.
///
/// # Errors
/// When it cannot be unpacked.
pub fn walrusd(folder: &Path) -> Result<Option<PathBuf>> {
    if !cfg!(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")) {
        return Ok(None);
    }
    let path = folder.join("walrusd-released");
    let program = zstd::decode_all(File::open(file("walrusd.zst"))?)?;
    fs::write(&path, program)?;
    fs::set_permissions(&path, Permissions::from_mode(0o755))?;
    Ok(Some(path))
}

/// Unpacks the data folders of that name into `folder`: `1`, `2` and so on, for each node one.
/// Answers with what they hold.
///
/// # Errors
/// When they cannot be unpacked.
pub fn data(name: &str, folder: &Path) -> Result<Value> {
    let packed = file(&format!("{name}.tar.gz"));
    let unpacked = Command::new("tar").arg("-xzf").arg(&packed).arg("-C").arg(folder).status()?;
    ensure!(unpacked.success(), "{} was not unpacked", packed.display());
    let held = fs::read_to_string(file(&format!("{name}.json")))?;
    serde_json::from_str(&held).with_context(|| format!("{name}.json"))
}

/// What the released version offered to programs and scripts: see `tests/nodes/interface.rs`.
///
/// # Errors
/// When the file is damaged.
pub fn interface() -> Result<Value> {
    serde_json::from_str(&fs::read_to_string(file("interface.json"))?).context("interface.json")
}
