//! Several appends in one frame: all batches of a request, or the high watermarks that are due.
//!
//! The body of a push with the subject [`Subject::Appends`] has one after the other:
//!
//! ```text
//!  0  …    the head of an append: see `append.rs`
//! 76  u8   1 if the append is quiet, else 0
//! 77  u32  length of the batch; 0 without one
//! 81  …    the batch
//! ```

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use walrus_types::limits::{SHARED_BATCH_BYTES_MIN, keeps_too_much};

use super::{
    append::{APPEND_HEAD_BYTES, AppendMessage, Malformed},
    frame::{Outgoing, Subject},
    hello::PeerIdentity,
};

const ENTRY_HEAD_BYTES: usize = APPEND_HEAD_BYTES + 1 + 4;
/// A follower begins with a frame only when all of it has arrived. This size holds a request of a
/// producer with default settings and six partitions. A single append may be larger.
const BODY_BYTES_MAX: usize = 120 << 10;

/// The bytes that a message adds to its frame.
pub(super) fn entry_bytes(message: &AppendMessage) -> usize {
    ENTRY_HEAD_BYTES + message.batch_bytes()
}

/// Adds the pieces of one frame to `out`, and returns how many of `messages` it has, from the front.
pub(super) fn encode(messages: &[AppendMessage], out: &mut Vec<Outgoing>) -> usize {
    let mut count = 0;
    let mut body_bytes = 0;
    let mut copied_bytes = 0;
    for message in messages {
        if count > 0 && body_bytes + entry_bytes(message) > BODY_BYTES_MAX {
            break;
        }
        count += 1;
        body_bytes += entry_bytes(message);
        copied_bytes += if is_shared(message) { ENTRY_HEAD_BYTES } else { entry_bytes(message) };
    }
    out.push(Outgoing::begin_push(Subject::Appends, body_bytes));
    let mut copied = BytesMut::with_capacity(copied_bytes);
    for message in &messages[..count] {
        copied.put_slice(&message.head());
        copied.put_u8(message.is_quiet.into());
        copied.put_u32(u32::try_from(message.batch_bytes()).expect("the queue limits a batch"));
        let Some(batch) = &message.batch else { continue };
        if is_shared(message) {
            out.push(Outgoing::piece(copied.split().freeze()));
            out.push(Outgoing::piece(batch.clone()));
        } else {
            copied.put_slice(batch);
        }
    }
    out.push(Outgoing::piece(copied.freeze()));
    count
}

/// A copy of a small batch costs less than a piece of its own in the system call.
fn is_shared(message: &AppendMessage) -> bool {
    message.batch_bytes() >= SHARED_BATCH_BYTES_MIN
}

/// Passes the appends of a push to `each`, in their order. The push may be of either format.
///
/// # Errors
/// At the first append that cannot be decoded. Those before it have been passed on.
pub(crate) fn decode(
    from: &PeerIdentity,
    subject: Subject,
    mut body: Bytes,
    mut each: impl FnMut(AppendMessage),
) -> Result<(), Malformed> {
    if subject == Subject::Append {
        return AppendMessage::decode(from, body).map(each);
    }
    if subject != Subject::Appends {
        return Err(Malformed::Kind(subject.code()));
    }
    let body_bytes = body.len();
    while !body.is_empty() {
        let mut message = AppendMessage::decode_head(from, &body)?;
        body.advance(APPEND_HEAD_BYTES);
        message.is_quiet = body.try_get_u8()? != 0;
        let batch_bytes = usize::try_from(body.try_get_u32()?).unwrap_or(usize::MAX);
        if batch_bytes > body.len() {
            return Err(Malformed::Short { needed: batch_bytes, given: body.len() });
        }
        if batch_bytes > 0 {
            let batch = body.split_to(batch_bytes);
            let is_copied = keeps_too_much(batch_bytes, body_bytes);
            message.batch = Some(if is_copied { Bytes::copy_from_slice(&batch) } else { batch });
        }
        each(message);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peer::append::tests::{FROM, message};

    fn with_batches(sizes: &[usize]) -> Vec<AppendMessage> {
        let of_size = |bytes: &usize| {
            let batch = (*bytes > 0).then(|| Bytes::from(vec![7; *bytes]));
            AppendMessage { is_quiet: batch.is_none(), batch, ..message() }
        };
        sizes.iter().map(of_size).collect()
    }

    /// The body of the first frame, and the number of its messages.
    fn first_frame(messages: &[AppendMessage]) -> (Bytes, usize) {
        let mut pieces = Vec::new();
        let count = encode(messages, &mut pieces);
        (pieces.iter().flat_map(|piece| piece.body().to_vec()).collect(), count)
    }

    fn decoded(body: Bytes) -> Result<Vec<AppendMessage>, Malformed> {
        let mut messages = Vec::new();
        decode(&FROM, Subject::Appends, body, |message| messages.push(message))?;
        Ok(messages)
    }

    #[test]
    fn a_frame_takes_appends_in_their_order_until_it_is_full() {
        for (sizes, expected) in [
            (&[100, 0, 9_000, 20_000, 1][..], 5),
            (&[170; 50], 50),
            (&[16 << 10; 8], 7),
            (&[1 << 20, 1], 1),
        ] {
            let messages = with_batches(sizes);
            let (body, count) = first_frame(&messages);
            assert_eq!(count, expected, "{sizes:?}");
            assert!(decoded(body).unwrap() == messages[..count], "{sizes:?}");
        }
    }

    #[test]
    fn a_frame_that_ends_inside_an_append_is_rejected() {
        let (body, _) = first_frame(&with_batches(&[10]));
        for kept in 1..body.len() {
            assert!(matches!(decoded(body.slice(..kept)), Err(Malformed::Short { .. })), "{kept}");
        }
    }

    #[test]
    fn a_batch_that_would_keep_much_more_than_itself_in_memory_is_copied() {
        let (body, _) = first_frame(&with_batches(&[9_000, 100_000]));
        let messages = decoded(body.clone()).unwrap();
        let is_in_frame = |index: usize| {
            body.as_ptr_range().contains(&messages[index].batch.as_ref().unwrap().as_ptr())
        };
        assert_eq!([is_in_frame(0), is_in_frame(1)], [false, true]);
    }
}
