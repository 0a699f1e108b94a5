//! The range of schema ids that a linked cluster has for itself.
//!
//! Linked clusters copy records with ids in them, and either may fail before the other has learnt of
//! its newest ids. So they must never give out the same id, without asking each other. Each takes a
//! range that follows from its cluster id. Of two clusters that are linked to each other, the one
//! with the lesser id takes an even range, and the other an odd one.

use std::collections::BTreeSet;

use walrus_types::{batch::crc32c, limits::CHANGES_PER_COMMAND_MAX, planted};

use super::{change::ID_JUMP, state::Schemas};

/// No range has a lower id. Those belong to registries that count from 1.
pub const RANGED_ID_MIN: i32 = 1 << 24;
const RANGE_IDS: i32 = 1 << 17;
/// The ranges end here, so that restores and imports can still skip ids after the greatest one.
const RANGED_ID_END: i32 = i32::MAX - 100 * ID_JUMP;

impl Schemas {
    /// Whether the range of this cluster has an id for each registration of one command.
    pub(crate) fn has_own_ids(&self) -> bool {
        self.own_ids.as_ref().is_some_and(|ids| ids.len() >= CHANGES_PER_COMMAND_MAX)
    }

    /// Takes a range in which no id is known. If imports have left none, ids go on counting from the
    /// greatest one.
    pub(crate) fn claim_ids(&mut self, cluster: &str, source: Option<&str>) {
        if planted::is("schema-ids-shared") {
            return;
        }
        let known =
            self.schemas.iter().map(|(id, _)| id).chain(self.spent.iter().map(|(id, _)| id));
        let used: BTreeSet<i32> = known.map(|id| id.number / RANGE_IDS).collect();
        let parity = source.map(|source| i32::from(cluster > source));
        let first = self.id_floor.max(RANGED_ID_MIN - 1) / RANGE_IDS + 1;
        let mut free = Vec::new();
        for range in first..RANGED_ID_END / RANGE_IDS {
            if !used.contains(&range) && parity.is_none_or(|parity| range % 2 == parity) {
                free.push(range);
            }
        }
        // After a recovery, the cluster may have used a range of which it knows nothing. The floor
        // has changed then, and leads to another one.
        let hash = crc32c(format!("{cluster} {}", self.id_floor).as_bytes()) as usize;
        let chosen = hash.checked_rem(free.len()).map(|index| free[index] * RANGE_IDS);
        self.own_ids = chosen.map(|start| start..start + RANGE_IDS);
    }

    /// Makes sure that the range does not give out `id`.
    pub(super) fn pass_own_id(&mut self, id: i32) {
        if let Some(ids) = self.own_ids.as_mut().filter(|ids| ids.contains(&id)) {
            ids.start = id + 1;
        }
    }
}
