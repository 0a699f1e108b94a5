//! The names of kept files. A name says which stage its file has reached.
//!
//! | name | stage |
//! |---|---|
//! | `<id, 20 digits>.wal` | a part of the write-ahead log |
//! | `<id>.<bytes>.kept` | has this many bytes of batches that segments referred to, and no others |
//! | `<id>.mixed.kept` | may have any other batches too, because a restart came before its cleaning |

use std::path::{Path, PathBuf};

/// Identifies a kept file. No id is used twice, and 0 is none.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct KeptId(pub(crate) u64);

/// How far a kept file has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stage {
    InLog,
    Clean { batch_bytes: u64 },
    Mixed,
}

impl KeptId {
    /// The file in `dir`, at `stage`.
    pub(crate) fn path(self, dir: &Path, stage: Stage) -> PathBuf {
        let id = self.0;
        dir.join(match stage {
            Stage::InLog => format!("{id:020}.wal"),
            Stage::Clean { batch_bytes } => format!("{id:020}.{batch_bytes}.kept"),
            Stage::Mixed => format!("{id:020}.mixed.kept"),
        })
    }

    /// `None` for the name of any other file.
    pub(crate) fn parse(name: &str) -> Option<(Self, Stage)> {
        let (id, rest) = name.split_once('.')?;
        let id = Self(id.parse().ok()?);
        let stage = match rest {
            "wal" => Stage::InLog,
            "mixed.kept" => Stage::Mixed,
            _ => Stage::Clean { batch_bytes: rest.strip_suffix(".kept")?.parse().ok()? },
        };
        let is_ours = id.0 > 0 && id.path(Path::new(""), stage) == Path::new(name);
        is_ours.then_some((id, stage))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_gives_back_its_id_and_stage() {
        for stage in [Stage::InLog, Stage::Clean { batch_bytes: 12 }, Stage::Mixed] {
            let path = KeptId(7).path(Path::new(""), stage);
            assert_eq!(KeptId::parse(path.to_str().unwrap()), Some((KeptId(7), stage)));
        }
    }

    #[test]
    fn a_file_with_a_similar_name_is_not_taken_for_a_kept_file() {
        for name in ["7.wal", "00000000000000000007.wal.bak", "00000000000000000007.+1.kept"] {
            assert_eq!(KeptId::parse(name), None, "{name}");
        }
    }
}
