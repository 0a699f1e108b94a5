//! A small file that changes often. It has two slots, and a write replaces the older one in place.
//! So it costs one flush and no space, and a crash leaves the newer slot intact.
//!
//! ```text
//!  0  u32  CRC-32C of the rest of the value       little-endian, as all here
//!  4  u32  bytes of the body
//!  8  u64  sequence number
//! 16  …    postcard of the value; later versions may add fields at its end
//! ```

use std::{
    io,
    path::{Path, PathBuf},
};

use serde::{Serialize, de::DeserializeOwned};
use walrus_host::fs;
use walrus_storage::disk::{Backend, DiskFile, OpenMode};
use walrus_types::batch::crc32c;

const HEAD_BYTES: usize = 16;

/// What a file has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Found<T> {
    Missing,
    /// Neither slot can be read.
    Damaged,
    /// It has a value, which a power cut may still take away.
    NotFlushed(io::ErrorKind),
    /// The newest value with its sequence number.
    Intact(u64, T),
}

/// The name of such a file in any directory, and the size of its slots.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SlotFile {
    pub(crate) name: &'static str,
    pub(crate) slot_bytes: usize,
}

struct Slot {
    at: u64,
    sequence: u64,
    body: Vec<u8>,
}

impl SlotFile {
    /// Reads the newest value, and flushes it: a process that was killed may have left it in the page
    /// cache only.
    pub(crate) fn read<T: DeserializeOwned>(self, dir: &Path) -> Found<T> {
        let file = match fs::disk(Backend::Blocking).open(&self.path(dir), OpenMode::Read) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Found::Missing,
            Err(_) => return Found::Damaged,
        };
        let Some(slot) = self.newest(&*file) else { return Found::Damaged };
        let flushed = fs::File::open(self.path(dir))
            .and_then(|file| file.sync_data())
            .and_then(|()| fs::sync_dir(dir));
        match (flushed, postcard::from_bytes(&slot.body)) {
            (Ok(()), Ok(value)) => Found::Intact(slot.sequence, value),
            (Err(error), Ok(_)) => Found::NotFlushed(error.kind()),
            (_, Err(_)) => Found::Damaged,
        }
    }

    /// Writes a value durably. A file that is missing or damaged is created again.
    pub(crate) fn write<T: Serialize>(
        self,
        dir: &Path,
        sequence: u64,
        value: &T,
    ) -> io::Result<()> {
        let mut bytes = self.encode(sequence, value)?;
        let disk = fs::disk(Backend::Blocking);
        if let Ok(file) = disk.open(&self.path(dir), OpenMode::ReadWrite)
            && let Some(newest) = self.newest(&*file)
            && newest.sequence < sequence
        {
            file.write_at(&bytes, self.slot_bytes as u64 - newest.at)?;
            return file.sync();
        }
        bytes.resize(2 * self.slot_bytes, 0);
        let aside = dir.join(format!("{}.tmp", self.name));
        let file = disk.open(&aside, OpenMode::Create)?;
        file.write_at(&bytes, 0)?;
        file.sync()?;
        disk.rename(&aside, &self.path(dir))?;
        disk.sync_dir(dir)
    }

    fn path(self, dir: &Path) -> PathBuf {
        dir.join(self.name)
    }

    fn encode<T: Serialize>(self, sequence: u64, value: &T) -> io::Result<Vec<u8>> {
        let body = postcard::to_vec(value).map_err(io::Error::other)?;
        if HEAD_BYTES + body.len() > self.slot_bytes {
            return Err(io::Error::other(format!("{} bytes do not fit into a slot", body.len())));
        }
        let length = u32::try_from(body.len()).map_err(io::Error::other)?;
        let rest = [&length.to_le_bytes()[..], &sequence.to_le_bytes(), &body].concat();
        Ok([&crc32c(&rest).to_le_bytes()[..], &rest].concat())
    }

    fn newest(self, file: &dyn DiskFile) -> Option<Slot> {
        let slots = [0, self.slot_bytes as u64].map(|at| self.slot(file, at));
        slots.into_iter().flatten().max_by_key(|slot| slot.sequence)
    }

    fn slot(self, file: &dyn DiskFile, at: u64) -> Option<Slot> {
        let mut bytes = vec![0; self.slot_bytes];
        let found = file.read_at(&mut bytes, at).ok()?;
        let (crc, rest) = bytes.get(..found)?.split_first_chunk::<4>()?;
        let (length, after_length) = rest.split_first_chunk::<4>()?;
        let (sequence, after_head) = after_length.split_first_chunk::<8>()?;
        let body = after_head.get(..usize::try_from(u32::from_le_bytes(*length)).ok()?)?;
        let covered = rest.get(..length.len() + sequence.len() + body.len())?;
        if crc32c(covered) != u32::from_le_bytes(*crc) {
            return None;
        }
        Some(Slot { at, sequence: u64::from_le_bytes(*sequence), body: body.to_vec() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: SlotFile = SlotFile { name: "file", slot_bytes: 32 };

    #[test]
    fn a_damaged_byte_costs_one_write_at_most_and_the_next_write_works() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        assert_eq!(FILE.read::<u8>(dir), Found::Missing);
        for value in 1..=3_u8 {
            FILE.write(dir, value.into(), &value).unwrap();
            assert_eq!(FILE.read(dir), Found::Intact(value.into(), value));
        }
        let intact = fs::read(FILE.path(dir)).unwrap();
        for at in 0..intact.len() {
            let mut bytes = intact.clone();
            bytes[at] ^= 1;
            fs::write(FILE.path(dir), bytes).unwrap();
            let expected: u8 = if at <= HEAD_BYTES { 2 } else { 3 };
            assert_eq!(FILE.read(dir), Found::Intact(expected.into(), expected), "byte {at}");
        }
        fs::write(FILE.path(dir), &intact[..5]).unwrap();
        assert_eq!(FILE.read::<u8>(dir), Found::Damaged);
        FILE.write(dir, 4, &4_u8).unwrap();
        assert_eq!(FILE.read(dir), Found::Intact(4, 4_u8));
    }
}
