//! The quarantines of all disks of a node, as one.

use std::{collections::BTreeMap, io, path::PathBuf, sync::Arc};

use walrus_types::{Offset, SegmentId};

use super::{Member, Stores};
use crate::store::{
    QuarantineCursor, QuarantineError, QuarantineId, QuarantineNote, QuarantinePage, Quarantined,
};

#[expect(clippy::missing_errors_doc, reason = "each is as the method of `Store` with its name")]
impl Stores {
    /// The entries by id, each with the [path](Member::path) of its disk.
    pub fn quarantined(&self) -> io::Result<Vec<(PathBuf, Arc<Quarantined>)>> {
        let mut all = BTreeMap::new();
        for Member { path, store, .. } in self.members() {
            for entry in store.quarantined()? {
                all.insert(entry.id, (path.clone(), entry));
            }
        }
        Ok(all.into_values().collect())
    }

    pub fn quarantine_segments(
        &self,
        segments: &[(SegmentId, QuarantineNote)],
    ) -> Result<Vec<Arc<Quarantined>>, QuarantineError> {
        let mut entries = Vec::new();
        for store in self.each() {
            let mut own = segments.to_vec();
            own.retain(|(id, _)| self.that_may_have(*id).any(|holder| holder.is(&store)));
            entries.extend(store.quarantine_segments(&own)?);
        }
        Ok(entries)
    }

    pub fn quarantine_tail(
        &self,
        id: SegmentId,
        from: Offset,
        note: QuarantineNote,
    ) -> Result<Option<Arc<Quarantined>>, QuarantineError> {
        let holder = self.holder(id).map(|member| member.store);
        match holder.or_else(|| self.that_may_have(id).next()) {
            Some(store) => store.quarantine_tail(id, from, note),
            None => Ok(None),
        }
    }

    pub fn quarantine_batches(
        &self,
        id: SegmentId,
        batches: &[u8],
        note: QuarantineNote,
    ) -> Result<Option<Arc<Quarantined>>, QuarantineError> {
        let member = roomiest(self.members()).ok_or(QuarantineError::NoRoom)?;
        member.store.quarantine_batches(id, batches, note)
    }

    pub fn quarantine_damaged_end(
        &self,
        id: SegmentId,
        note: QuarantineNote,
    ) -> Result<Option<Arc<Quarantined>>, QuarantineError> {
        let holder = self.holder(id).map(|member| member.store);
        match holder.or_else(|| self.that_may_have(id).next()) {
            Some(store) => store.quarantine_damaged_end(id, note),
            None => Ok(None),
        }
    }

    pub fn read_quarantined(
        &self,
        id: QuarantineId,
        from: Option<QuarantineCursor>,
    ) -> io::Result<Option<QuarantinePage>> {
        for store in self.each() {
            if let Some(page) = store.read_quarantined(id, from)? {
                return Ok(Some(page));
            }
        }
        Ok(None)
    }

    pub fn discard_quarantined(&self, ids: &[QuarantineId]) -> io::Result<Vec<Arc<Quarantined>>> {
        let mut all = BTreeMap::new();
        for store in self.each() {
            all.extend(store.discard_quarantined(ids)?.into_iter().map(|entry| (entry.id, entry)));
        }
        Ok(all.into_values().collect())
    }

    /// Moves an entry from a disk that drains to the other disk with the most room. Blocks on the
    /// disks.
    ///
    /// # Errors
    /// [`QuarantineError`]; the entry stays where it was.
    pub fn move_quarantined(
        &self,
        entry: &Quarantined,
        from: &Member,
    ) -> Result<(), QuarantineError> {
        let mut others = self.members();
        others.retain(|other| !other.store.is(&from.store));
        let to = roomiest(others).ok_or(QuarantineError::NoRoom)?;
        from.store.hand_over_quarantined(entry, &to.store)
    }
}

/// The disk with the most room, of those that do not drain.
fn roomiest(mut members: Vec<Member>) -> Option<Member> {
    members.retain(|member| !member.drains);
    members.into_iter().max_by_key(|member| member.store.shared().reserve.room())
}
