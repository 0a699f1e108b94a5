//! Checks one sealed segment on this disk, and replaces its damaged batches by those in memory, of
//! another replica or of the bucket. Intact batches are not copied. An index that is damaged or lacks the
//! digest is written again, and `scrub/state.rs` does that for the producer state.

mod state;

use std::{fmt, ops::Range, sync::Arc};

use bytes::Bytes;
pub use state::{HealedState, StateOrigin};
use walrus_backup::names::Object;
use walrus_metadata::{Digest, ReplicaId, Sealed};
use walrus_storage::segment::{
    Boundary, CHUNK_BYTES_MAX, Check, Checked, DamagedPart, Extent, Purpose, ReadError, Segment,
    SideFile,
};
use walrus_types::{Offset, SegmentId, batch, hash::Hasher, planted};

use super::{
    Pace, Replicas,
    copy::{lacks, peer_address},
    damaged_parts::DamagedParts,
    jobs::blocking,
    messages::{ReadRequest, Wanted},
    open::{SegmentState, segment_state},
    read::read_failure,
    repair::Whole,
    rewrite::DAMAGED,
};
use crate::peer::PeerError;

const OTHER_DIGEST: &str = "its copy has another digest";
const OTHER_SIZE: &str = "its batches do not fit in the place of the damaged ones";

/// The result of a check. The offsets reach from the first damaged one to the end of the last.
#[derive(Debug, PartialEq, Eq)]
pub enum Scrubbed {
    Intact,
    Healed {
        offsets: Range<Offset>,
        source: Source,
    },
    Damaged {
        offsets: Range<Offset>,
        why: String,
    },
    /// Damaged bytes at the end of the file were removed. The records from `end` on are being copied.
    Truncated {
        end: Offset,
    },
    /// The segment is open, or is being completed on this disk.
    NotYet,
    /// This broker has no replica of it any more.
    Gone,
}

/// Where intact batches come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// The hot tail and the page cache of this node, which a check does not read.
    Memory,
    Replica(ReplicaId),
    Bucket(Object),
    /// The tails in the bucket, while it lacks the segment's object.
    Tails,
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Memory => f.write_str("its memory"),
            Self::Replica(replica) => replica.node.fmt(f),
            Self::Bucket(_) | Self::Tails => f.write_str("the bucket"),
        }
    }
}

/// Whether the batches of a source have the size of the part that they are to replace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fit {
    Exact,
    OtherSize,
}

/// Gets the size of each piece that was read.
type Read<'a> = &'a (dyn Fn(u64) + Sync);

impl Replicas {
    pub async fn scrub(
        self: &Arc<Self>,
        id: SegmentId,
        pace: &mut Pace,
        read: Read<'_>,
    ) -> Scrubbed {
        let sealed = match self.own_sealed(id) {
            Ok(sealed) => sealed,
            Err(other) => return other,
        };
        let scrubbed = self.check_and_heal(id, &sealed, pace, read).await.unwrap_or_else(|why| {
            Scrubbed::Damaged { offsets: id.base..sealed.end, why: why.to_string() }
        });
        // What was deleted during the check looks damaged.
        self.own_sealed(id).err().unwrap_or(scrubbed)
    }

    /// Checks the batches that the file of an open segment has so far.
    pub(crate) async fn is_open_intact(
        &self,
        id: SegmentId,
        pace: &mut Pace,
        read: Read<'_>,
    ) -> bool {
        let segment = self.store.segment(id);
        let _held = segment.held_for(Purpose::Repair, None);
        let Ok(check) = on_disk(&segment, Segment::check_written).await else { return false };
        let checked = run_check(check, &segment, pace, read).await;
        checked.is_ok_and(|checked| checked.damaged.is_empty())
    }

    /// Reads the whole replica from the disk. Damage is left to the scrubber, so that one task heals
    /// a file and reports it; the controller repeats its request.
    pub(super) async fn check_own(
        &self,
        id: SegmentId,
        sealed: &Sealed,
        pace: &mut Pace,
    ) -> Result<Whole, PeerError> {
        if self.opened(id).is_some() {
            return Err(PeerError::not_ready("the replica is still being completed"));
        }
        let segment = self.store.segment(id);
        let _held = segment.held_for(Purpose::Repair, None);
        let found = find_whole(&segment, sealed, pace).await;
        if matches!(found, Err(PeerError::Failed(_))) {
            segment.report_damage();
        }
        found
    }

    fn own_sealed(&self, id: SegmentId) -> Result<Sealed, Scrubbed> {
        let chain = self.chain(id.partition);
        // An unconfirmed copy counts too: with a damaged end, nothing else can complete it.
        let is_member = self.is_member_in(chain.as_deref(), id);
        match segment_state(chain.as_deref(), id) {
            SegmentState::Sealed(sealed) if is_member => Ok(sealed.clone()),
            SegmentState::Open(_) => Err(Scrubbed::NotYet),
            SegmentState::Sealed(_) | SegmentState::Dropped | SegmentState::Unknown => {
                Err(Scrubbed::Gone)
            }
        }
    }

    async fn check_and_heal(
        self: &Arc<Self>,
        id: SegmentId,
        sealed: &Sealed,
        pace: &mut Pace,
        read: Read<'_>,
    ) -> Result<Scrubbed, PeerError> {
        let segment = self.store.segment(id);
        if let Some(damaged) = self.short_only_replica(&segment, sealed).await? {
            return Ok(damaged);
        }
        if self.opened(id).is_some() {
            return Ok(Scrubbed::NotYet);
        }
        let _held = segment.held_for(Purpose::Repair, None);
        let extent = on_disk(&segment, |segment| segment.load()).await?;
        if !extent.sealed {
            let has_end = on_disk(&segment, |segment| Ok(segment.end().is_ok())).await?;
            if !has_end {
                if let Err(why) = self.find_rest(id, sealed, extent.end).await {
                    return Ok(Scrubbed::Damaged { offsets: extent.end..sealed.end, why });
                }
                self.remove_damaged_end(&segment).await?;
            }
            // The file is missing or short: it is completed as after a start.
            self.jobs.spawn(Arc::clone(self).finish_later(id, sealed.leader == self.me.node));
            let end = extent.end;
            return Ok(if has_end { Scrubbed::NotYet } else { Scrubbed::Truncated { end } });
        }
        self.heal_sealed(&segment, sealed, extent, pace, read).await
    }

    /// Checks a segment that is sealed on this disk, and tries one source after the other.
    async fn heal_sealed(
        self: &Arc<Self>,
        segment: &Arc<Segment>,
        sealed: &Sealed,
        extent: Extent,
        pace: &mut Pace,
        read: Read<'_>,
    ) -> Result<Scrubbed, PeerError> {
        let id = segment.id();
        let digest = sealed.digest.or(extent.digest.map(Digest::from));
        let Some(mut left) = check(segment, extent, digest, pace, read).await? else {
            return Ok(Scrubbed::NotYet);
        };
        let (Some(first), Some(last)) = (left.parts.first(), left.parts.last()) else {
            self.note_unhealed(id, left);
            return Ok(Scrubbed::Intact);
        };
        let offsets = first.from.offset..last.to.offset;
        let mut refusals = Vec::new();
        let mut sources = self.other_replicas(sealed);
        sources.extend(self.in_bucket(id));
        if extent.bytes != sealed.bytes && self.is_whole_elsewhere(id, sealed, &sources).await {
            self.copy_again(id).await?;
            return Ok(Scrubbed::Truncated { end: id.base });
        }
        if !planted::is("memory-heals-nothing") && is_readable(segment, &left.parts).await? {
            sources.insert(0, Source::Memory);
        }
        for source in sources {
            let copied = self.heal_from(segment, &left.parts, extent, digest, source).await;
            left = check(segment, extent, digest, pace, read).await?.unwrap_or(left);
            if left.parts.is_empty() {
                self.note_unhealed(id, left);
                return Ok(Scrubbed::Healed { offsets, source });
            }
            let why = copied.err().map_or(OTHER_DIGEST.into(), |why| why.to_string());
            refusals.push(format!("{source}: {why}"));
        }
        if digest.is_none() && self.do_other_replicas_agree(id, sealed).await {
            self.copy_again(id).await?;
            return Ok(Scrubbed::Truncated { end: id.base });
        }
        if self.replace_damaged_gaps(id, sealed, &left.parts).await? {
            return Ok(Scrubbed::Truncated { end: id.base });
        }
        self.note_unhealed(id, left);
        Ok(Scrubbed::Damaged { offsets, why: why_unhealed(&refusals) })
    }

    /// Overwrites the damaged `parts` with the batches of one source, or else the whole segment.
    async fn heal_from(
        &self,
        segment: &Arc<Segment>,
        parts: &[DamagedPart],
        extent: Extent,
        digest: Option<Digest>,
        source: Source,
    ) -> Result<(), PeerError> {
        let id = segment.id();
        let whole = whole(id, extent);
        if parts != [whole] {
            let mut copied = Ok(());
            let mut has_misfit = false;
            for part in parts {
                // Each part may be intact on another replica.
                match self.heal(segment, *part, source).await {
                    Ok(fit) => has_misfit |= fit == Fit::OtherSize,
                    Err(why) => copied = copied.and(Err(why)),
                }
            }
            if !has_misfit {
                return copied;
            }
            // A lost or misdirected write has left other batches beside the damage, which look intact.
            // Without a digest, those of the source could be the wrong ones.
            if digest.is_none() && source != Source::Memory {
                return Err(PeerError::failed(OTHER_SIZE));
            }
        }
        self.prepare_overwrite(id, extent.end, source, digest).await?;
        match self.heal(segment, whole, source).await? {
            Fit::Exact => Ok(()),
            Fit::OtherSize => Err(PeerError::failed(OTHER_SIZE)),
        }
    }

    /// Whether two other replicas have the whole segment with the same bytes. That proves them
    /// right for a segment that has no digest.
    async fn do_other_replicas_agree(&self, id: SegmentId, sealed: &Sealed) -> bool {
        let others = self.other_replicas(sealed);
        if others.len() < 2 || self.has_gaps(id) {
            return false;
        }
        let mut digests = Vec::new();
        for source in others {
            let Ok(digest) = self.digest_of(id, sealed.end, source).await else { continue };
            if digests.contains(&digest) {
                return true;
            }
            digests.push(digest);
        }
        false
    }

    /// Such a segment is never copied again here, because `rewrite.rs` replaces its file.
    fn has_gaps(&self, id: SegmentId) -> bool {
        self.chain(id.partition).is_some_and(|chain| !chain.gaps_of(id.into()).is_empty())
    }

    /// Whether one of the `sources` has the segment with the digest of the metadata.
    async fn is_whole_elsewhere(&self, id: SegmentId, sealed: &Sealed, sources: &[Source]) -> bool {
        let Some(digest) = sealed.digest.filter(|_| !self.has_gaps(id)) else { return false };
        for source in sources {
            if self.has_digest(id, sealed.end, *source, digest).await.is_ok() {
                return true;
            }
        }
        false
    }

    /// Replaces a file that has been sealed with the batches of another partition. They have other
    /// sizes, so the right batches cannot be written in their place.
    async fn copy_again(self: &Arc<Self>, id: SegmentId) -> Result<(), PeerError> {
        let alone = self.replacing.lock().await;
        self.quarantine_damaged(id, DAMAGED).await?;
        drop(alone);
        self.jobs.spawn(Arc::clone(self).finish_later(id, false));
        Ok(())
    }

    /// Must succeed before a whole segment is overwritten, whose batches may have valid checksums.
    /// Only those with the right digest replace them.
    async fn prepare_overwrite(
        &self,
        id: SegmentId,
        end: Offset,
        source: Source,
        digest: Option<Digest>,
    ) -> Result<(), PeerError> {
        if let Some(digest) = digest {
            self.has_digest(id, end, source, digest).await?;
        }
        if source == Source::Memory {
            return Ok(());
        }
        self.save_before_overwrite(id).await.map_err(|why| {
            PeerError::Failed(format!("the damaged copy cannot be put into the quarantine: {why}"))
        })
    }

    /// The damage of an only replica that lacks its last records, unless the bucket gives them. Its
    /// completion would wait for ever.
    async fn short_only_replica(
        self: &Arc<Self>,
        segment: &Arc<Segment>,
        sealed: &Sealed,
    ) -> Result<Option<Scrubbed>, PeerError> {
        let id = segment.id();
        let chain = self.chain(id.partition);
        let is_only = chain.is_some_and(|chain| chain.members(id.into()) == [self.me]);
        // Health has a finding of its own for the segments of a lost disk.
        if !is_only || self.store.loss(id).is_some() {
            return Ok(None);
        }
        let extent = on_disk(segment, |segment| segment.load()).await?;
        if !extent.sealed
            && let Err(why) = self.find_rest(id, sealed, extent.end).await
        {
            return Ok(Some(Scrubbed::Damaged { offsets: extent.end..sealed.end, why }));
        }
        Ok(None)
    }

    fn in_bucket(&self, id: SegmentId) -> Option<Source> {
        let object = Object::of(&self.state(), id).map(Source::Bucket);
        object.or_else(|| self.may_have_tails(id).then_some(Source::Tails))
    }

    fn other_replicas(&self, sealed: &Sealed) -> Vec<Source> {
        let others = sealed.replicas.iter().filter(|replica| **replica != self.me).copied();
        others.map(Source::Replica).collect()
    }

    /// Checks that the records from `from` on can be copied from another replica or the bucket, or
    /// are not needed. Until then a damaged end stays in the file, so that health keeps reporting it.
    pub(super) async fn find_rest(
        self: &Arc<Self>,
        id: SegmentId,
        sealed: &Sealed,
        from: Offset,
    ) -> Result<(), String> {
        let chain = self.chain(id.partition);
        let gap = chain.as_deref().and_then(|chain| chain.gap_at_end(id.into()));
        let records_end = gap.map_or(sealed.end, |gap| gap.from);
        if from >= records_end || self.is_being_rewritten(id).await {
            return Ok(());
        }
        // The completion asks unconfirmed members as well.
        let mut members = chain.map(|chain| chain.members(id.into())).unwrap_or_default();
        members.retain(|member| member.node != self.me.node);
        let mut sources: Vec<Source> = members.into_iter().map(Source::Replica).collect();
        // The completion turns to tails only for an only replica.
        let is_only = sources.is_empty();
        sources.extend(self.in_bucket(id).filter(|source| is_only || *source != Source::Tails));
        let mut refusals = Vec::new();
        for source in sources {
            match self.batches_of(source, id, from..sealed.end).await {
                Ok(_batches) => return Ok(()),
                Err(why) => refusals.push(format!("{source}: {why}")),
            }
        }
        Err(why_unhealed(&refusals))
    }

    /// Reads the whole segment from `source`, and compares its digest.
    async fn has_digest(
        &self,
        id: SegmentId,
        end: Offset,
        source: Source,
        digest: Digest,
    ) -> Result<(), PeerError> {
        let is_same = self.digest_of(id, end, source).await? == digest;
        is_same.then_some(()).ok_or_else(|| PeerError::failed(OTHER_DIGEST))
    }

    async fn digest_of(
        &self,
        id: SegmentId,
        end: Offset,
        source: Source,
    ) -> Result<Digest, PeerError> {
        let mut hasher = Hasher::default();
        let mut from = id.base;
        while from < end {
            let batches = self.batches_of(source, id, from..end).await?;
            hasher.write(&batches);
            let last = batch::batches(&batches).flatten().last().map(|(header, _)| header.end());
            from = last.filter(|last| *last > from).ok_or_else(|| lacks(from))?;
        }
        Ok(Digest::from(hasher.finish()))
    }

    /// Overwrites a damaged part with the batches of `source`.
    async fn heal(
        &self,
        segment: &Arc<Segment>,
        DamagedPart { mut from, to }: DamagedPart,
        source: Source,
    ) -> Result<Fit, PeerError> {
        while from != to {
            let batches = self.batches_of(source, segment.id(), from.offset..to.offset).await?;
            let written = on_disk(segment, move |segment| match segment.heal(from, to, &batches) {
                Err(ReadError::Damaged { .. }) => Ok(None),
                written => written.map(Some),
            });
            let Some(end) = written.await? else { return Ok(Fit::OtherSize) };
            from = end;
        }
        Ok(Fit::Exact)
    }

    /// The first batches of `offsets`; at least one.
    async fn batches_of(
        &self,
        source: Source,
        segment: SegmentId,
        Range { start: from, end: to }: Range<Offset>,
    ) -> Result<Bytes, PeerError> {
        let source = match source {
            Source::Memory => {
                let own = self.store.segment(segment);
                let chunk = on_disk(&own, move |own| own.read(from, to, CHUNK_BYTES_MAX)).await?;
                return if chunk.total == 0 {
                    Err(lacks(from))
                } else {
                    Ok(chunk.bytes.concat().into())
                };
            }
            Source::Replica(replica) => replica,
            Source::Bucket(object) => return self.batches_in_bucket(object, from..to).await,
            Source::Tails => {
                return self.batches_in_tails(segment, from..to).await?.ok_or_else(|| lacks(from));
            }
        };
        let address = peer_address(&self.state(), source);
        let address = address.ok_or_else(|| PeerError::failed("it has another disk now"))?;
        let bytes_max = u32::try_from(CHUNK_BYTES_MAX).unwrap_or(u32::MAX);
        let request = ReadRequest { segment, storage: source.storage, from, to, bytes_max };
        let batches = self.sources.read(address, Wanted::Batches(request)).await?;
        if batches.is_empty() { Err(lacks(from)) } else { Ok(batches) }
    }
}

/// Whether an ordinary read still gets the start of any of these parts.
async fn is_readable(segment: &Arc<Segment>, parts: &[DamagedPart]) -> Result<bool, PeerError> {
    let parts = parts.to_vec();
    on_disk(segment, move |segment| {
        Ok(parts.iter().any(|part| segment.read(part.from.offset, part.to.offset, 1).is_ok()))
    })
    .await
}

fn why_unhealed(refusals: &[String]) -> String {
    if refusals.is_empty() { "no other node has a replica".into() } else { refusals.join("; ") }
}

const fn whole(id: SegmentId, extent: Extent) -> DamagedPart {
    let from = Boundary { offset: id.base, position: 0 };
    DamagedPart { from, to: Boundary { offset: extent.end, position: extent.bytes } }
}

/// The damaged parts; `None` when the file is not completely written yet.
async fn check(
    segment: &Arc<Segment>,
    extent: Extent,
    digest: Option<Digest>,
    pace: &mut Pace,
    read: Read<'_>,
) -> Result<Option<DamagedParts>, PeerError> {
    let Some(check) = on_disk(segment, Segment::check).await? else { return Ok(None) };
    let checked = run_check(check, segment, pace, read).await?;
    let Some(found) = checked.digest else {
        return Ok(Some(DamagedParts { parts: checked.damaged, is_only_digest: false }));
    };
    if digest.is_some_and(|known| Digest::from(found) != known) {
        let parts = vec![whole(segment.id(), extent)];
        return Ok(Some(DamagedParts { parts, is_only_digest: true }));
    }
    on_disk(segment, move |segment| heal_index(segment, found)).await?;
    Ok(Some(DamagedParts::default()))
}

async fn run_check(
    mut check: Check,
    segment: &Segment,
    pace: &mut Pace,
    read: Read<'_>,
) -> Result<Checked, PeerError> {
    loop {
        let bytes;
        (bytes, check) = blocking(move || (check.step(), check)).await?;
        let Some(bytes) = bytes else { return Ok(check.finish()) };
        read(bytes);
        pace.passed(segment, usize::try_from(bytes).unwrap_or(0).min(4 * CHUNK_BYTES_MAX)).await;
    }
}

/// Succeeds if the file has all records of the segment, and they are intact.
async fn find_whole(
    segment: &Arc<Segment>,
    sealed: &Sealed,
    pace: &mut Pace,
) -> Result<Whole, PeerError> {
    let extent = on_disk(segment, |segment| segment.load()).await?;
    if !extent.sealed || extent.end != sealed.end {
        return Err(PeerError::failed("the replica is incomplete"));
    }
    let known = sealed.digest.or(extent.digest.map(Digest::from));
    let Some(damaged) = check(segment, extent, known, pace, &|_bytes| {}).await? else {
        return Err(PeerError::not_ready("the replica is still being written"));
    };
    // The check has given an intact segment its digest, if it had none.
    let digest = on_disk(segment, |segment| segment.load()).await?.digest;
    match digest {
        Some(digest) if damaged.parts.is_empty() => {
            Ok(Whole { bytes: extent.bytes, digest: Digest::from(digest) })
        }
        Some(_) | None => Err(PeerError::failed("the replica is damaged")),
    }
}

/// Writes the index of an intact log again, unless it is intact too and has this digest.
fn heal_index(segment: &Arc<Segment>, digest: u128) -> Result<(), ReadError> {
    let index = segment.side_files().map_or(SideFile::Damaged, |(index, _)| index);
    if index == SideFile::Damaged {
        walrus_types::rare::Branch::ScrubHealsIndex.reached();
        tracing::warn!(segment = %segment.id(), "the index of a segment is damaged; writing it again");
    }
    if index != SideFile::Intact || segment.load()?.digest != Some(digest) {
        segment.rewrite_index(digest)?;
    }
    Ok(())
}

async fn on_disk<T: Send + 'static>(
    segment: &Arc<Segment>,
    work: impl FnOnce(&Arc<Segment>) -> Result<T, ReadError> + Send + 'static,
) -> Result<T, PeerError> {
    let segment = Arc::clone(segment);
    blocking(move || work(&segment)).await?.map_err(read_failure)
}
