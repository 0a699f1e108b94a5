//! XXH3, the hash in the digests of segments and in ids that are derived from names.

use std::fmt;

use twox_hash::{XxHash3_64, XxHash3_128};

/// The 64-bit hash of `bytes`.
pub fn hash_64(bytes: &[u8]) -> u64 {
    XxHash3_64::oneshot(bytes)
}

/// The 128-bit hash of `bytes`.
pub fn hash_128(bytes: &[u8]) -> u128 {
    XxHash3_128::oneshot(bytes)
}

/// Computes [`hash_128`] of bytes that arrive in pieces.
#[derive(Clone, Default)]
pub struct Hasher(Box<XxHash3_128>);

impl Hasher {
    pub fn write(&mut self, bytes: &[u8]) {
        self.0.write(bytes);
    }

    /// The hash of all bytes so far. More can follow.
    pub fn finish(&self) -> u128 {
        self.0.finish_128()
    }
}

impl fmt::Debug for Hasher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Hasher")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Digests and ids are on disks, so the algorithm and its seed can never change.
    #[test]
    fn no_bytes_have_the_hashes_that_the_specification_of_xxh3_gives() {
        assert_eq!(hash_64(b""), 0x2d06_8005_38d3_94c2);
        assert_eq!(hash_128(b""), 0x99aa_06d3_0147_98d8_6001_c324_468d_497f);
    }

    #[test]
    fn pieces_have_the_hash_of_the_whole() {
        let whole: Vec<u8> = (0..=u8::MAX).cycle().take(5000).collect();
        for piece_bytes in [1, 240, 1024, 5000] {
            let mut hasher = Hasher::default();
            for piece in whole.chunks(piece_bytes) {
                hasher.write(piece);
            }
            assert_eq!(hasher.finish(), hash_128(&whole), "pieces of {piece_bytes}");
        }
    }
}
