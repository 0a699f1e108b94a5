//! The list of segment deletions over all nodes: deleted but in use, failed removals, due, next.
//! Partitions that wait for compaction are in it too.

use std::cmp::Reverse;

use walrus_admin_api::{
    compaction::PendingCompaction,
    gc::{DueSegment, GcView, HeldSegment, Leftover, NextSegment},
    snapshot::{NodeEntry, Snapshot},
};
use walrus_types::{Epoch, PartitionIndex};

use super::lists::passes;
use crate::model::PartitionName;

/// A deletion.
#[derive(Debug, Clone, Copy)]
pub enum Entry<'a> {
    /// Deleted, but a reader or writer still uses it.
    Held(&'a HeldSegment),
    /// Its files could not be removed.
    Leftover(&'a Leftover),
    /// Due, and waiting.
    Due(&'a DueSegment),
    /// One of the next to be deleted.
    Next(&'a NextSegment),
    /// A partition that is being compacted or waits for it.
    Compaction(&'a PendingCompaction),
}

impl Entry<'_> {
    /// The state, for the table and the filter.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Held(_) => "in use",
            Self::Leftover(_) => "failed",
            Self::Due(_) => "due",
            Self::Next(_) => "next",
            Self::Compaction(_) => "compact",
        }
    }

    /// Partition and epoch, or the name of the files.
    #[must_use]
    pub fn name(self) -> String {
        let of = |topic: &str, partition: PartitionIndex, epoch: Epoch| {
            format!("{topic}/{partition} epoch {epoch}")
        };
        match self {
            Self::Held(segment) => of(&segment.topic, segment.partition, segment.epoch),
            Self::Leftover(leftover) => leftover.what.clone(),
            Self::Due(segment) => of(&segment.topic, segment.partition, segment.epoch),
            Self::Next(segment) => of(&segment.topic, segment.partition, segment.epoch),
            Self::Compaction(compaction) => {
                format!("{}/{}", compaction.topic, compaction.partition)
            }
        }
    }

    /// The partition of the segment.
    #[must_use]
    pub fn partition(self) -> Option<PartitionName> {
        let (topic, partition) = match self {
            Self::Held(segment) => (&segment.topic, segment.partition),
            Self::Leftover(_) => return None,
            Self::Due(segment) => (&segment.topic, segment.partition),
            Self::Next(segment) => (&segment.topic, segment.partition),
            Self::Compaction(compaction) => (&compaction.topic, compaction.partition),
        };
        Some(PartitionName { topic: topic.clone(), partition })
    }

    /// Size of the segment, if known.
    #[must_use]
    pub const fn bytes(self) -> Option<u64> {
        match self {
            Self::Held(segment) => segment.bytes,
            Self::Leftover(_) | Self::Compaction(_) => None,
            Self::Due(segment) => Some(segment.bytes),
            Self::Next(segment) => Some(segment.bytes),
        }
    }

    const fn urgency(self) -> u8 {
        match self {
            Self::Held(_) => 0,
            Self::Leftover(_) => 1,
            Self::Due(_) | Self::Compaction(_) => 2,
            Self::Next(_) => 3,
        }
    }
}

/// All deletions of a node.
fn entries(gc: &GcView) -> impl Iterator<Item = Entry<'_>> {
    let look = gc.look.iter();
    let due = look.clone().flat_map(|look| &look.due).map(Entry::Due);
    let next = look.flat_map(|look| &look.next).map(Entry::Next);
    let failed = gc.leftovers.iter().map(Entry::Leftover);
    let compactions = gc.compaction.iter().flat_map(|view| &view.pending).map(Entry::Compaction);
    gc.held.iter().map(Entry::Held).chain(failed).chain(due).chain(compactions).chain(next)
}

fn told(node: &NodeEntry) -> Option<&GcView> {
    node.vitals.as_ref()?.gc.as_ref()
}

/// Finds the deletion of a row: index of the node, index within the node.
#[must_use]
pub fn entry_at(snapshot: &Snapshot, row: (usize, usize)) -> Option<(&NodeEntry, Entry<'_>)> {
    let node = snapshot.nodes.get(row.0)?;
    Some((node, entries(told(node)?).nth(row.1)?))
}

/// The rows that match the filter, sorted.
pub(super) fn rows(snapshot: &Snapshot, filter: &str, order: usize) -> Vec<(usize, usize)> {
    let mut found: Vec<((usize, usize), Entry<'_>)> = Vec::new();
    for (at, node) in snapshot.nodes.iter().enumerate() {
        let Some(gc) = told(node) else { continue };
        let kept = entries(gc).enumerate().filter(|(_, entry)| {
            passes(filter, |text| {
                let id = node.node.node;
                entry.word() == text || id.to_string() == text || entry.name().contains(text)
            })
        });
        found.extend(kept.map(|(index, entry)| ((at, index), entry)));
    }
    match order {
        1 => found.sort_by_key(|(_, entry)| Reverse(entry.bytes())),
        2 => {}
        _ => found.sort_by_key(|(_, entry)| entry.urgency()),
    }
    found.into_iter().map(|(row, _)| row).collect()
}
