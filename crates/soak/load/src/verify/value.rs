//! Record values with run, partition, sequence number and checksum.
//!
//! ```text
//!  0      4      12         16       24     32            size
//!  | WVAL | run  | partition | seq   | sum  | filling ... |
//! ```
//! Little-endian. The checksum covers all other bytes, so any change of a value is detected.

use twox_hash::XxHash3_64;

/// The size of the header, which is the smallest value.
pub(crate) const HEAD_BYTES: usize = 32;
const MAGIC: &[u8; 4] = b"WVAL";

/// The identity of one value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize)]
pub struct ValueId {
    /// The producer session.
    pub run: u64,
    pub partition: i32,
    /// Counts from 0 in each partition of a run.
    pub seq: u64,
}

impl ValueId {
    /// The value with `size` bytes, at least [`HEAD_BYTES`].
    pub fn encode(self, size: usize) -> Vec<u8> {
        let filling = (self.run ^ self.seq.rotate_left(17)).to_le_bytes();
        let filling = filling.repeat(size.saturating_sub(HEAD_BYTES).div_ceil(8));
        let mut value = Vec::new();
        self.encode_over(&mut value, &filling, size);
        value
    }

    /// Writes the value to an existing buffer, filled up to `size` with bytes of `filling`.
    pub(crate) fn encode_over(self, value: &mut Vec<u8>, filling: &[u8], size: usize) {
        value.clear();
        value.extend_from_slice(MAGIC);
        value.extend_from_slice(&self.run.to_le_bytes());
        value.extend_from_slice(&self.partition.to_le_bytes());
        value.extend_from_slice(&self.seq.to_le_bytes());
        value.extend_from_slice(&[0; 8]);
        let room = size.saturating_sub(HEAD_BYTES).min(filling.len());
        value.extend_from_slice(&filling[..room]);
        let sum = checksum(value).to_le_bytes();
        value[24..32].copy_from_slice(&sum);
    }

    /// `None` if the value was not created by [`Self::encode`], or was changed.
    pub fn decode(value: &[u8]) -> Option<Self> {
        let (head, _) = value.split_at_checked(HEAD_BYTES)?;
        let word = |at: usize| Some(u64::from_le_bytes(head.get(at..at + 8)?.try_into().ok()?));
        if !head.starts_with(MAGIC) || word(24)? != checksum(value) {
            return None;
        }
        let partition = i32::from_le_bytes(head[12..16].try_into().ok()?);
        Some(Self { run: word(4)?, partition, seq: word(16)? })
    }
}

/// The checksum of all bytes except its own.
fn checksum(value: &[u8]) -> u64 {
    let head = XxHash3_64::oneshot(&value[..24]);
    head ^ XxHash3_64::oneshot(&value[HEAD_BYTES..]).rotate_left(32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_read_as_written_unless_a_bit_is_flipped() {
        let id = ValueId { run: 0xfeed_beef_0000_0001, partition: 4999, seq: u64::MAX - 3 };
        for size in [0, 32, 33, 40, 1024] {
            let value = id.encode(size);
            assert_eq!(value.len(), size.max(HEAD_BYTES));
            assert_eq!(ValueId::decode(&value), Some(id), "size {size}");
            for byte in 0..value.len() {
                let mut damaged = value.clone();
                damaged[byte] ^= 1;
                assert_eq!(ValueId::decode(&damaged), None, "size {size}, byte {byte}");
            }
        }
    }

    #[test]
    fn other_bytes_are_not_a_value() {
        for bytes in [&b""[..], b"WVAL", &[0; 32], &[b'W'; 100]] {
            assert_eq!(ValueId::decode(bytes), None);
        }
    }
}
