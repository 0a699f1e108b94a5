//! How a segment's object and a tail end: with a value that describes the batches before it.
//!
//! ```text
//!  batches · postcard(value) · u32 its length · u32 its CRC-32C · "WLB" · u8 version (1)
//! ```
//!
//! Numbers are little-endian.

use serde::{Serialize, de::DeserializeOwned};
use walrus_types::batch::crc32c;

/// The bytes after the value.
pub const FIXED_BYTES: usize = 12;
/// No checksum covers the length, so a greater one counts as damage and is never downloaded.
const VALUE_BYTES_MAX: usize = 256 << 20;
const MAGIC: [u8; 4] = *b"WLB\x01";

/// Why an object cannot be used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Damage(pub &'static str);

/// The footer with this value.
pub fn encode(value: &impl Serialize) -> Vec<u8> {
    let mut bytes = postcard::to_vec(value).expect("plain data can always be encoded");
    let length = u32::try_from(bytes.len()).expect("a state has a limit");
    let crc = crc32c(&bytes);
    bytes.extend([length.to_le_bytes(), crc.to_le_bytes(), MAGIC].concat());
    bytes
}

/// The length of the whole footer, from the last bytes of an object.
///
/// # Errors
/// They are not a footer of this version.
pub fn length(end: &[u8]) -> Result<usize, Damage> {
    let unknown = Damage("its end is damaged, or of a later version of Walrus");
    let fixed = end.last_chunk::<FIXED_BYTES>().ok_or(unknown)?;
    if !fixed.ends_with(&MAGIC) {
        return Err(unknown);
    }
    let value_bytes = u32::from_le_bytes(*fixed.first_chunk().ok_or(unknown)?) as usize;
    if value_bytes > VALUE_BYTES_MAX {
        return Err(Damage("the length of its index is damaged"));
    }
    Ok(value_bytes + FIXED_BYTES)
}

/// Decodes the footer with which `end` ends.
///
/// # Errors
/// It is damaged or incomplete.
pub fn decode<T: DeserializeOwned>(end: &[u8]) -> Result<T, Damage> {
    let damage = Damage("its index is damaged");
    let start = end.len().checked_sub(length(end)?).ok_or(damage)?;
    let (value, fixed) = end[start..].split_at(end.len() - start - FIXED_BYTES);
    let stored_crc = &fixed[4..8];
    if stored_crc != crc32c(value).to_le_bytes() {
        return Err(damage);
    }
    postcard::from_bytes(value).map_err(|_undecodable| damage)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_damaged_length_never_asks_for_a_huge_download() {
        let mut footer = encode(&7_u64);
        let highest_byte = footer.len() - FIXED_BYTES + 3;
        footer[highest_byte] ^= 0x20;
        assert_eq!(length(&footer), Err(Damage("the length of its index is damaged")));
    }

    #[test]
    fn a_footer_is_read_whole_or_not_at_all() {
        let good = encode(&(7_u64, "seven"));
        let read = |bytes: &[u8]| decode::<(u64, String)>(bytes).ok();
        assert_eq!(read(&[b"batches", &good[..]].concat()), Some((7, "seven".into())));
        for at in 0..good.len() {
            let mut flipped = good.clone();
            flipped[at] ^= 1;
            assert_eq!(
                [read(&flipped), read(&good[..at]), read(&good[at + 1..])],
                [None, None, None]
            );
        }
    }
}
