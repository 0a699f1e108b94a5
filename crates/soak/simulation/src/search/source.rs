//! Where the scenario of a run comes from.

use std::{fmt, path::PathBuf};

use anyhow::Result;

use super::file;
use crate::scenario::Scenario;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Source {
    Seed(u64),
    /// A seed with `--damage`.
    DamageSeed(u64),
    File(PathBuf),
}

impl Source {
    pub(crate) const fn of_seed(seed: u64, only_damage: bool) -> Self {
        if only_damage { Self::DamageSeed(seed) } else { Self::Seed(seed) }
    }

    pub(crate) fn scenario(&self) -> Result<Scenario> {
        match self {
            Self::Seed(seed) => Ok(Scenario::of_seed(*seed)),
            Self::DamageSeed(seed) => Ok(Scenario::of_damage_seed(*seed)),
            Self::File(path) => file::read(path),
        }
    }

    /// The command that repeats the run with its logs.
    pub(crate) fn replay(&self) -> String {
        match self {
            Self::Seed(seed) => format!("make simulate SEED={seed} LOGS=1"),
            Self::DamageSeed(seed) => format!("make simulate SEED={seed} DAMAGE=1 LOGS=1"),
            Self::File(path) => format!("make simulate SCENARIO='{}' LOGS=1", path.display()),
        }
    }

    /// The name of the file for its shrunken scenario. It differs from the name of the original.
    pub(crate) fn shrunken_name(&self) -> String {
        match self {
            Self::Seed(seed) => format!("seed-{seed}.yaml"),
            Self::DamageSeed(seed) => format!("damage-seed-{seed}.yaml"),
            Self::File(path) => {
                format!("{}-shrunken.yaml", path.file_stem().unwrap_or_default().display())
            }
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Seed(seed) => write!(f, "seed {seed}"),
            Self::DamageSeed(seed) => write!(f, "damage seed {seed}"),
            Self::File(path) => write!(f, "{}", path.display()),
        }
    }
}
