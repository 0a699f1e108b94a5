//! Decides which bytes of a kept file belong where in a log, and what becomes of those that the log
//! cannot take. Nothing here does I/O.

use std::{collections::BTreeSet, ops::Range};

use walrus_types::{SegmentId, batch};

use super::{
    content::{Batch, Content},
    extents::Extents,
    logs::Log,
    names::{KeptFile, KeptId, Stage},
};
use crate::store::segment::sizes::{in_file, in_memory};

/// One or more batches of a log, in a kept file.
#[derive(Debug)]
pub(super) struct Piece {
    /// Its position in the log.
    pub(super) position: u64,
    /// Where the kept file has it.
    pub(super) range: Range<usize>,
    pub(super) source: Source,
}

/// What says that a piece belongs to its log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Source {
    /// A live extent.
    Extent,
    /// Only its head, and the log has had extents up to there. Either a later record has given the
    /// range back to the log's own file, or the extent's record is damaged.
    HeadAmongExtents,
    /// Only its head.
    Head,
}

/// Why a log that exists cannot take a piece.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Misfit {
    AfterEnd,
    OtherBytes,
    Unreadable,
}

/// What the replay of the write-ahead log has shown about the ends of the logs.
#[derive(Debug)]
pub(super) enum Recovery {
    /// No entry is lost. These segments were truncated or sealed by an entry.
    Complete(BTreeSet<SegmentId>),
    /// Entries are lost, so any log may be too short.
    LostEntries,
}

/// The pieces of one log in a kept file. `batches` are those that the file's heads give to the log.
///
/// If two have the same position, a truncation came between them. The later one is first here, so
/// that it gets the hole.
pub(super) fn of_log(
    id: KeptId,
    content: &Content,
    extents: &Extents,
    batches: &[&Batch],
) -> Vec<Piece> {
    let mut pieces = Vec::new();
    for extent in extents.live.iter().filter(|extent| extent.file == id) {
        let start = in_memory(extent.at).min(content.bytes.len());
        let end = in_memory(extent.at + extent.bytes).min(content.bytes.len());
        pieces.push(Piece { position: extent.position, range: start..end, source: Source::Extent });
    }
    for batch in batches.iter().rev() {
        let end = batch.position.saturating_add(in_file(batch.body.len()));
        if extents.within(&(batch.position..end)).is_empty() {
            let source =
                if end <= extents.reached { Source::HeadAmongExtents } else { Source::Head };
            pieces.push(Piece { position: batch.position, range: batch.body.clone(), source });
        }
    }
    pieces
}

/// Whether the kept file has intact batches for all extents of a log that name it.
pub(super) fn are_intact(id: KeptId, content: &Content, extents: &Extents) -> bool {
    for extent in extents.live.iter().filter(|extent| extent.file == id) {
        let range = in_memory(extent.at)..in_memory(extent.at + extent.bytes);
        let Some(mut rest) = content.bytes.get(range) else { return false };
        while !rest.is_empty() {
            let Ok(header) = batch::check_crc(rest) else { return false };
            rest = &rest[header.batch_bytes..];
        }
    }
    true
}

/// Whether something records that a piece which its log cannot take was deleted, or never acknowledged.
pub(super) fn is_obsolete(
    piece: &Piece,
    misfit: Misfit,
    log: &Log,
    stage: Stage,
    recovery: &Recovery,
) -> bool {
    if log.is_pruned && misfit != Misfit::Unreadable {
        return true;
    }
    match (piece.source, misfit, recovery) {
        (_, Misfit::AfterEnd, Recovery::LostEntries) | (_, Misfit::Unreadable, _) => false,
        (Source::HeadAmongExtents, _, _) => true,
        (Source::Extent, Misfit::AfterEnd, Recovery::Complete(cut)) => cut.contains(&log.segment),
        (Source::Head, Misfit::AfterEnd, Recovery::Complete(_)) => stage == Stage::Mixed,
        (Source::Extent | Source::Head, Misfit::OtherBytes, _) => false,
    }
}

/// Whether a kept file may have batches that neither its heads nor the `pieces` name.
pub(super) fn may_hide_batches<'a>(
    file: KeptFile,
    content: &Content,
    pieces: impl Iterator<Item = &'a Piece>,
) -> bool {
    let batch_bytes = match file.stage {
        _ if content.has_unreadable_pages => return true,
        Stage::Damaged => return true,
        Stage::InLog | Stage::Mixed => return content.has_damaged_heads,
        Stage::Clean { batch_bytes } | Stage::Unclaimed { batch_bytes } => batch_bytes,
    };
    let mut named: Vec<_> = pieces.map(|piece| piece.range.clone()).collect();
    named.extend(content.batches.iter().map(|batch| batch.body.clone()));
    named.sort_unstable_by_key(|range| range.start);
    let mut named_bytes = 0;
    let mut counted_up_to = 0;
    for range in named {
        named_bytes += range.end.saturating_sub(range.start.max(counted_up_to));
        counted_up_to = counted_up_to.max(range.end);
    }
    in_file(named_bytes) < batch_bytes
}
