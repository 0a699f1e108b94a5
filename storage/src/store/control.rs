//! Control records: small values of this node that must stay available, such as fences.
//!
//! A control record is durable with the WAL's next flush. Before the WAL behind it is released, a
//! checkpoint saves all records to two files with the same content, so that damage to one loses
//! nothing. (Appending them to the WAL again could deadlock: the WAL could be full because of the
//! old copies.)
//!
//! A save is flushed under another name before it replaces a file. If it were written in place and
//! its flush failed, the file would be torn on disk and intact in the page cache. After a restart
//! both files would look intact, the next save would overwrite the good one first, and a power cut
//! then would leave none.
//!
//! ```text
//! 0 "WLCT" · 4 u16 version · 6 u16 0 · 8 u64 number of the save · 16 u32 records
//! 20 n x (u32 key · u64 group · u32 bytes · value) · u32 CRC-32C of all before
//! ```
//!
//! All numbers are little-endian. A record has the number of the WAL's group that made it durable:
//! a replay of older groups does not replace it.

use std::{collections::BTreeMap, io, path::Path, sync::Arc};

use bytes::Bytes;
use parking_lot::Mutex;
use walrus_types::batch::crc32c;

use super::{
    entry,
    segment::{StoreFailed, sizes::in_memory},
    shared::Shared,
    small_file::{read, replace},
    unsynced::failed,
};
use crate::{
    disk::{Disk, unreadable::is_unreadable},
    planted,
    wal::{AppendRefused, Done, Lsn},
};

/// The greatest number of keys.
pub const CONTROLS_MAX: usize = 4096;
/// The greatest length of a value.
pub const CONTROL_BYTES_MAX: usize = 16 << 10;

const MAGIC: [u8; 4] = *b"WLCT";
const VERSION: u16 = 1;
const HEADER_BYTES: usize = 20;
const RECORD_BYTES: usize = 16;
/// The two files.
const NAMES: [&str; 2] = ["controls.1", "controls.2"];

/// Why a control record was not stored. Nothing was written, and its `done` is not called.
#[derive(Debug, thiserror::Error)]
pub enum ControlError {
    /// The value is too long.
    #[error("control record {key} has {bytes} bytes, at most {CONTROL_BYTES_MAX} are allowed")]
    TooLarge {
        /// The key of the record.
        key: u32,
        /// The length of the value.
        bytes: usize,
    },
    /// There are too many keys.
    #[error("there are {CONTROLS_MAX} control records already; {key} would be one more")]
    TooMany {
        /// The new key.
        key: u32,
    },
    /// The WAL's queue is full; try again.
    #[error("the write-ahead log's queue is full; try again")]
    Busy,
    /// The store has stopped for good.
    #[error(transparent)]
    Failed(#[from] StoreFailed),
}

/// A value and the WAL's group that made it durable.
pub(super) type Durable = (Bytes, Lsn);

/// The records by key.
#[derive(Debug, Default)]
pub(crate) struct Controls {
    records: Mutex<Records>,
}

#[derive(Debug, Default)]
struct Records {
    /// The newest value of each key, durable or not.
    newest: BTreeMap<u32, Bytes>,
    durable: BTreeMap<u32, Durable>,
    /// A record became durable since the last save.
    changed: bool,
    saves: u64,
}

/// The content of a saved file.
#[derive(Debug, Default)]
pub(super) struct Saved {
    number: u64,
    pub(super) records: BTreeMap<u32, Durable>,
    /// Both files are damaged.
    pub(super) is_lost: bool,
}

impl Controls {
    /// The records after recovery, and whether they must be saved before the store is used.
    ///
    /// `next` is the number of the WAL's next group. Records of greater groups are from a WAL that
    /// was deleted since. They get the lowest number: otherwise a replay of new records would take
    /// the old ones for newer.
    pub(super) fn recovered(mut saved: Saved, next: Lsn) -> (Self, bool) {
        let mut must_save = saved.is_lost;
        for (_, lsn) in saved.records.values_mut().filter(|(_, lsn)| *lsn >= next) {
            *lsn = Lsn::ZERO;
            must_save = true;
        }
        let newest = saved.records.iter().map(|(key, (value, _))| (*key, value.clone())).collect();
        // The next checkpoint saves them again, because the replay may have brought newer values.
        let records =
            Records { newest, durable: saved.records, changed: true, saves: saved.number };
        (Self { records: Mutex::new(records) }, must_save)
    }

    pub(super) fn get(&self, key: u32) -> Option<Bytes> {
        self.records.lock().newest.get(&key).cloned()
    }

    fn made_durable(&self, key: u32, value: Bytes, lsn: Lsn) {
        let mut records = self.records.lock();
        let before = records.durable.insert(key, (value, lsn));
        assert!(
            before.is_none_or(|(_, before)| before <= lsn),
            "control record {key} becomes durable in the order of its values"
        );
        records.changed = true;
    }

    /// Whether a durable record is not saved yet.
    pub(super) fn has_changed(&self) -> bool {
        self.records.lock().changed
    }

    /// Encodes the records if any has changed since the last save.
    fn to_save(&self) -> Option<Vec<u8>> {
        let mut records = self.records.lock();
        if !std::mem::take(&mut records.changed) || planted::is("control-record-lost") {
            return None;
        }
        records.saves += 1;
        Some(encode(records.saves, &records.durable))
    }
}

impl Shared {
    pub(super) fn put_control(
        self: &Arc<Self>,
        key: u32,
        value: Bytes,
        done: Done,
    ) -> Result<(), ControlError> {
        self.check()?;
        if value.len() > CONTROL_BYTES_MAX {
            return Err(ControlError::TooLarge { key, bytes: value.len() });
        }
        let shared = Arc::clone(self);
        let kept = value.clone();
        let on_done: Done = Box::new(move |result| {
            if let Ok(lsn) = &result {
                // This comes before the group counts as durable: a checkpoint that releases the
                // group must save this record.
                shared.controls.made_durable(key, kept, *lsn);
                shared.progress.durable_up_to(*lsn);
                // The writer has to take a checkpoint, or control records alone would fill the WAL.
                shared.progress.nudge();
            }
            done(result);
        });
        // The lock gives the WAL the order of the calls.
        let mut records = self.controls.records.lock();
        if records.newest.len() >= CONTROLS_MAX && !records.newest.contains_key(&key) {
            return Err(ControlError::TooMany { key });
        }
        self.direct.log(entry::control(key, value.clone()), on_done).map_err(|refused| {
            match refused {
                AppendRefused::Full | AppendRefused::TooLarge { .. } => ControlError::Busy,
                AppendRefused::Failed(failed) => ControlError::Failed(failed.into()),
            }
        })?;
        records.newest.insert(key, value);
        Ok(())
    }

    /// Saves the records to both files, one after the other.
    pub(super) fn save_controls(&self) -> Result<(), StoreFailed> {
        let Some(bytes) = self.controls.to_save() else {
            return Ok(());
        };
        save(&*self.disk, &self.dir, &bytes)
    }
}

fn save(disk: &dyn Disk, dir: &Path, bytes: &[u8]) -> Result<(), StoreFailed> {
    for name in NAMES {
        let path = dir.join(name);
        replace(disk, &path, bytes).map_err(|source| failed(&path, "written", source))?;
    }
    disk.sync_dir(dir).map_err(|source| failed(dir, "flushed", source))
}

/// Reads the newer of the two files. One may be damaged.
pub(super) fn load(disk: &dyn Disk, dir: &Path) -> io::Result<Saved> {
    let mut best: Option<Saved> = None;
    let mut damaged = 0;
    for name in NAMES {
        let path = dir.join(name);
        let decoded = match read(disk, &path) {
            Ok(Some(bytes)) => decode(&bytes),
            Ok(None) => continue,
            Err(error) if is_unreadable(&error) => None,
            Err(error) => return Err(error),
        };
        match decoded {
            Some(saved) if best.as_ref().is_none_or(|best| best.number < saved.number) => {
                best = Some(saved);
            }
            Some(_) => {}
            None => damaged += 1,
        }
    }
    // One damaged file alone loses nothing: the WAL is released only after the first save of both.
    Ok(best.unwrap_or_else(|| Saved { is_lost: damaged == NAMES.len(), ..Saved::default() }))
}

fn encode(number: u64, records: &BTreeMap<u32, Durable>) -> Vec<u8> {
    assert!(records.len() <= CONTROLS_MAX, "{} control records", records.len());
    let count = u32::try_from(records.len()).expect("there are at most CONTROLS_MAX");
    let mut bytes = Vec::new();
    bytes.extend_from_slice(&MAGIC);
    bytes.extend_from_slice(&VERSION.to_le_bytes());
    bytes.extend_from_slice(&[0; 2]);
    bytes.extend_from_slice(&number.to_le_bytes());
    bytes.extend_from_slice(&count.to_le_bytes());
    for (key, (value, lsn)) in records {
        let length = u32::try_from(value.len()).expect("a value has at most CONTROL_BYTES_MAX");
        bytes.extend_from_slice(&key.to_le_bytes());
        bytes.extend_from_slice(&lsn.0.to_le_bytes());
        bytes.extend_from_slice(&length.to_le_bytes());
        bytes.extend_from_slice(value);
    }
    let crc = crc32c(&bytes);
    bytes.extend_from_slice(&crc.to_le_bytes());
    bytes
}

fn decode(bytes: &[u8]) -> Option<Saved> {
    let (bytes, crc) = bytes.split_last_chunk::<4>()?;
    let (header, mut rest) = bytes.split_first_chunk::<HEADER_BYTES>()?;
    let version = u16::from_le_bytes([header[4], header[5]]);
    if header[..4] != MAGIC || version != VERSION || u32::from_le_bytes(*crc) != crc32c(bytes) {
        return None;
    }
    let number = u64::from_le_bytes(header[8..16].try_into().ok()?);
    let count = u32::from_le_bytes(header[16..20].try_into().ok()?);
    let mut records = BTreeMap::new();
    for _ in 0..count {
        let (record, after) = rest.split_first_chunk::<RECORD_BYTES>()?;
        let key = u32::from_le_bytes(record[..4].try_into().ok()?);
        let lsn = Lsn(u64::from_le_bytes(record[4..12].try_into().ok()?));
        let length = in_memory(u64::from(u32::from_le_bytes(record[12..].try_into().ok()?)));
        let value = after.get(..length)?;
        records.insert(key, (Bytes::copy_from_slice(value), lsn));
        rest = &after[length..];
    }
    rest.is_empty().then_some(Saved { number, records, is_lost: false })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::disk::{SimDisk, SimFaults};

    /// Any flush of a save may fail, any flush of the next save after a restart, and then the
    /// power.
    #[test]
    fn saves_that_fail_leave_one_that_is_whole() {
        let dir = Path::new("/data");
        for seed in 0..200 {
            let first = 1 + seed % 4;
            let second = 1 + seed / 4 % 4;
            let mut disk = SimDisk::new(seed);
            disk.create_dir_all(dir).unwrap();
            let number_of = |disk: &SimDisk| load(disk, dir).map(|saved| saved.number);
            let save_of = |number: u64| {
                let value = Bytes::from(vec![1; 700 * in_memory(number)]);
                encode(number, &BTreeMap::from([(7, (value, Lsn(number)))]))
            };
            save(&disk, dir, &save_of(1)).unwrap();
            for (number, sync_fails_at) in [(2, first), (3, second)] {
                let faults =
                    SimFaults { sync_fails_at: Some(sync_fails_at), ..SimFaults::default() };
                disk.set_faults(faults);
                let _fails_or_not = save(&disk, dir, &save_of(number));
                let found = number_of(&disk).unwrap_or_else(|lost| panic!("seed {seed}: {lost}"));
                assert!((1..=number).contains(&found), "seed {seed}: save {found}");
            }
            disk = disk.power_cut();
            let found = number_of(&disk).unwrap_or_else(|lost| panic!("seed {seed}: {lost}"));
            assert!((1..=3).contains(&found), "seed {seed}: save {found}");
        }
    }

    #[test]
    fn a_save_is_read_back_whole_or_not_at_all() {
        let mut records = BTreeMap::new();
        records.insert(7, (Bytes::from_static(b"incarnation 3"), Lsn(40)));
        records.insert(9, (Bytes::new(), Lsn(2)));
        let good = encode(5, &records);
        let saved = decode(&good).unwrap();
        assert_eq!((saved.number, saved.records), (5, records));
        for at in 0..good.len() {
            let mut flipped = good.clone();
            flipped[at] ^= 1;
            assert!(decode(&flipped).is_none(), "byte {at}");
            assert!(decode(&good[..at]).is_none(), "cut at {at}");
        }
    }
}
