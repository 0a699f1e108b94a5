//! Points the log's writer at the file of each turn: that of the ring, or a kept one.

use std::{
    io,
    path::{Path, PathBuf},
};

use super::{
    name::KeptId,
    turns::{KeptTurns, Place},
};
use crate::{
    disk::GroupWriter,
    wal::{
        core::Begun,
        format::{HEADER_BYTES, Header},
        ring::{GROUPS_START, path_of},
    },
};

/// The files that a [`GroupWriter`] has open in place of those of the ring.
#[derive(Debug)]
pub(crate) struct TurnFiles {
    ring_dir: PathBuf,
    turn: u64,
    /// The file of the current turn, unless that is a file of the ring.
    current: Option<KeptId>,
    /// The numbers of the ring's files that are replaced, each with the turn of its kept file.
    replaced: Vec<(u32, u64)>,
}

impl TurnFiles {
    /// `current` is the kept file of `turn`, which the writer has open under the number `file`.
    pub(crate) fn new(ring_dir: &Path, turn: u64, file: u32, current: Option<KeptId>) -> Self {
        let replaced = if current.is_some() { vec![(file, turn)] } else { Vec::new() };
        Self { ring_dir: ring_dir.to_path_buf(), turn, current, replaced }
    }

    pub(crate) const fn is_kept(&self) -> bool {
        self.current.is_some()
    }

    /// The file that `turn` is written to, for messages. `file` is its number in the ring.
    pub(crate) fn path(&self, kept: &KeptTurns, turn: u64, file: u32) -> PathBuf {
        match self.current {
            Some(id) if turn == self.turn => kept.path(id),
            Some(_) | None => path_of(&self.ring_dir, file),
        }
    }

    /// Makes `writer` ready for a group.
    ///
    /// # Errors
    /// The group belongs into a file of the ring that cannot be opened again.
    pub(crate) fn prepare(
        &mut self,
        writer: &mut dyn GroupWriter,
        kept: &KeptTurns,
        begun: &Begun,
    ) -> io::Result<()> {
        if begun.header.turn == self.turn {
            return Ok(());
        }
        self.turn = begun.header.turn;
        self.current = None;
        let was_replaced = self.replaced.iter().any(|(file, _)| *file == begun.file);
        self.replaced.retain(|(file, _)| *file != begun.file);
        if let Some(id) = kept.begin_turn(begun.header.lsn) {
            let path = kept.path(id);
            match writer.replace_file(begun.file as usize, &path) {
                Ok(()) => {
                    self.current = Some(id);
                    self.replaced.push((begun.file, self.turn));
                    return Ok(());
                }
                Err(error) => {
                    let file = path.display();
                    tracing::warn!(%file, %error, "cannot open a kept file; the log uses its ring");
                    kept.cancel_turn();
                }
            }
        }
        if was_replaced {
            writer.replace_file(begun.file as usize, &path_of(&self.ring_dir, begun.file))?;
        }
        Ok(())
    }

    /// Notes a group that is about to be written to the current kept file at `at`. `bodies` has the
    /// start of each body among the bodies, and its length. Returns their places.
    pub(crate) fn add_group(
        &self,
        kept: &KeptTurns,
        header: &Header,
        at: u64,
        bodies: impl Iterator<Item = (usize, usize)>,
    ) -> Vec<Place> {
        let file = self.current.expect("the log writes to a kept file");
        let in_file = |bytes: u64| u32::try_from(bytes).expect("a file is at most 1 GiB");
        let start = in_file(at + HEADER_BYTES as u64) + header.heads_bytes;
        let first = (at == GROUPS_START).then_some(*header);
        kept.add_group(first, start..in_file(at) + header.used);
        let mut places = Vec::with_capacity(header.entries as usize);
        for (from, bytes) in bodies {
            let at = start + in_file(from as u64);
            places.push(Place { file, at, bytes: in_file(bytes as u64) });
        }
        places
    }

    /// A group of `turn` is durable. The kept files of earlier turns are closed, because a file that
    /// is open keeps its space when it is deleted. After a failure the next group tries again.
    pub(crate) fn close_before(&mut self, writer: &mut dyn GroupWriter, turn: u64) {
        self.replaced.retain(|(file, of_turn)| {
            *of_turn >= turn
                || writer.replace_file(*file as usize, &path_of(&self.ring_dir, *file)).is_err()
        });
    }
}
