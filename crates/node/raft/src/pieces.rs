//! Puts a snapshot together from its pieces. A transfer that broke off continues where it stopped.

use walrus_metadata::limits::SNAPSHOT_BYTES_MAX;

use crate::{
    message::{SnapshotPiece, SnapshotRequest},
    types::{SnapshotMeta, Vote},
};

/// The start of one snapshot. It grows by what has arrived, never by the announced length.
#[derive(Debug, Default)]
pub(crate) struct Pieces {
    /// Sender, snapshot and length.
    of: Option<(Vote, SnapshotMeta, usize)>,
    state: Vec<u8>,
}

/// What follows from a piece.
#[derive(Debug)]
pub(crate) enum Added {
    /// The next piece begins at this position.
    Wanted(usize),
    Whole(Box<SnapshotRequest>),
    TooLarge,
}

impl Pieces {
    pub(crate) fn add(&mut self, SnapshotPiece { at, of, part }: SnapshotPiece) -> Added {
        if of as u64 > SNAPSHOT_BYTES_MAX || at.saturating_add(part.state.len()) > of {
            return Added::TooLarge;
        }
        let of_piece = Some((part.vote, part.meta.clone(), of));
        if self.of != of_piece {
            *self = Self { of: of_piece, state: Vec::new() };
        }
        if at == self.state.len() {
            self.state.extend_from_slice(&part.state);
        }
        if self.state.len() < of {
            return Added::Wanted(self.state.len());
        }
        let state = std::mem::take(self).state.into();
        Added::Whole(Box::new(SnapshotRequest { state, ..part }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::RaftId;

    #[test]
    fn a_snapshot_is_whole_only_with_all_pieces_of_one_sender_in_their_order() {
        let mut pieces = Pieces::default();
        for (term, at, bytes, expected) in [
            (1, 2, "cd", "from 0"),
            (1, 0, "ab", "from 2"),
            (1, 2, "cd", "from 4"),
            // The sender begins again, and another one does.
            (1, 0, "ab", "from 4"),
            (2, 4, "ef", "from 0"),
            (2, 0, "ABCD", "from 4"),
            (2, 4, "EFG", "too large"),
            (2, 4, "EF", "ABCDEF"),
            (2, 4, "EF", "from 0"),
        ] {
            let vote = Vote::new(term, RaftId::from(7));
            let meta = SnapshotMeta::default();
            let part = SnapshotRequest { vote, meta, state: bytes.into() };
            let found = match pieces.add(SnapshotPiece { at, of: 6, part }) {
                Added::Wanted(from) => format!("from {from}"),
                Added::Whole(whole) => String::from_utf8(whole.state.to_vec()).unwrap(),
                Added::TooLarge => "too large".to_owned(),
            };
            assert_eq!(found, expected, "{bytes} at {at} in term {term}");
        }
    }
}
