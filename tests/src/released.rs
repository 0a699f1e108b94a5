//! What released versions have left: data directories, interfaces, and one program. They lie in
//! `tests/released`, whose README describes them.

use std::{
    fs::{self, File, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context as _, Result};
use serde_json::Value;
use walrus_testing::process;

/// A released version.
#[derive(Debug, Clone, Copy)]
pub struct Release {
    /// The commit, which names its directory.
    pub commit: &'static str,
    /// In its clusters of three nodes, node 1 has the peer port after this one. The metadata stores
    /// these ports, so the nodes cannot have others.
    pub peer_port_base: u16,
}

pub const V0_1: Release = Release { commit: "3c7d4d6", peer_port_base: 21_000 };
pub const V0_2: Release = Release { commit: "28823c9", peer_port_base: 36_000 };
pub const V0_3: Release = Release { commit: "a1e9986d", peer_port_base: 36_000 };
pub const V0_4: Release = Release { commit: "f0fddb46", peer_port_base: 36_000 };
pub const V0_5: Release = Release { commit: "f784320f", peer_port_base: 36_000 };
pub const ALL: [Release; 5] = [V0_1, V0_2, V0_3, V0_4, V0_5];

impl Release {
    /// The path of one of its files.
    pub fn file(self, name: &str) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("released").join(self.commit).join(name)
    }

    /// Unpacks the data of that name into `folder`, and returns the description of what it holds.
    ///
    /// # Errors
    /// When it cannot be unpacked.
    pub fn data(self, name: &str, folder: &Path) -> Result<Value> {
        let mut archive = self.file(&format!("{name}.tar.xz"));
        if !archive.try_exists()? {
            archive.set_extension("gz");
        }
        let mut tar = Command::new("tar");
        tar.args(["--no-same-owner", "-xf"]).arg(&archive).arg("-C").arg(folder);
        process::run(&mut tar)?.text().with_context(|| archive.display().to_string())?;
        self.json(name)
    }

    /// What it offered to programs and scripts: see `tests/nodes/interface.rs`.
    ///
    /// # Errors
    /// When the file is damaged.
    pub fn interface(self) -> Result<Value> {
        self.json("interface")
    }

    fn json(self, name: &str) -> Result<Value> {
        let path = self.file(&format!("{name}.json"));
        serde_json::from_str(&fs::read_to_string(&path)?)
            .with_context(|| path.display().to_string())
    }
}

/// Puts `walrusd` 0.1.0 into a directory. Returns `None` on machines that cannot run it: it is for
/// Linux on x86-64.
///
/// # Errors
/// When it cannot be unpacked.
pub fn walrusd(folder: &Path) -> Result<Option<PathBuf>> {
    if !cfg!(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")) {
        return Ok(None);
    }
    let path = folder.join("walrusd-released");
    let program = zstd::decode_all(File::open(V0_1.file("walrusd.zst"))?)?;
    fs::write(&path, program)?;
    fs::set_permissions(&path, Permissions::from_mode(0o755))?;
    Ok(Some(path))
}
