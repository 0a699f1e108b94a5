//! Sets the leader epoch in the batches that a client fetches. They are stored with the epoch of
//! their segment, and clients see that of `Partition::epoch_at`.

use bytes::{Bytes, BytesMut};
use walrus_types::{
    Epoch,
    batch::{self, BatchHeader, HEADER_BYTES},
};

/// Batches up to this size are copied as a whole. Of larger ones only the header is copied.
const COPIED_BYTES_MAX: usize = 4 << 10;

/// Replaces the epoch of all batches.
pub(super) fn labelled(pieces: Vec<Bytes>, epoch: Epoch) -> Vec<Bytes> {
    let mut labelled = Vec::with_capacity(2 * pieces.len());
    for mut piece in pieces {
        let mut copied = BytesMut::new();
        while let Ok(header) = BatchHeader::parse(&piece) {
            let mut batch = piece.split_to(header.batch_bytes);
            let is_small = batch.len() <= COPIED_BYTES_MAX;
            let front = batch.split_to(if is_small { batch.len() } else { HEADER_BYTES });
            let at = copied.len();
            copied.extend_from_slice(&front);
            batch::set_place(&mut copied[at..], header.base_offset, epoch);
            if !batch.is_empty() {
                labelled.extend([copied.split().freeze(), batch]);
            }
        }
        labelled.extend([copied.freeze(), piece].into_iter().filter(|rest| !rest.is_empty()));
    }
    labelled
}

#[cfg(test)]
mod tests {
    use walrus_types::{
        Offset,
        batch::{batches, build, plain_header},
    };

    use super::*;

    #[test]
    fn batches_differ_only_in_their_epoch() {
        let batch = |base: i64, epoch: i32, bytes: usize| {
            let base_offset = Offset(base);
            let epoch = Epoch(epoch);
            build(&BatchHeader { base_offset, epoch, ..plain_header(1) }, &vec![7; bytes])
        };
        let all = |epoch: i32| {
            let sizes = [10, 5_000, 20, 30, 9_000];
            let batches = (0..).zip(sizes).map(|(base, bytes)| batch(base, epoch, bytes));
            batches.collect::<Vec<_>>().concat()
        };
        let two = vec![Bytes::from(all(9)), Bytes::from(batch(5, 9, 40))];
        let found = labelled(two, Epoch(4));
        assert_eq!(found.concat(), [all(4), batch(5, 4, 40)].concat());
        for batch in batches(&found.concat()) {
            assert_eq!(batch.unwrap().0.epoch, Epoch(4));
        }
        assert_eq!(labelled(Vec::new(), Epoch(4)), Vec::<Bytes>::new());
    }
}
