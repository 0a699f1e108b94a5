//! Prototypes of the ways to make large batches of several partitions durable, without the store.
//! Each round has one batch for each partition and ends when all of them are durable.
//!
//! `WALRUS_BENCH_DIR=directory cargo bench -p walrus-storage --bench large_batches`

#![expect(clippy::unwrap_used, reason = "a benchmark may panic")]
#![expect(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use rustix::fs::{copy_file_range, syncfs};
use walrus_storage::disk::{AlignedBuffer, Backend, Disk as _, DiskFile, OpenMode, RealDisk};

const PARTITIONS: usize = 6;
const ROUNDS: usize = 3;
/// The bytes of one measurement.
const BYTES: usize = 384 << 20;
/// The write-ahead log is one file of this size, which is filled before and then reused.
const RING_BYTES: usize = 96 << 20;
const PAGE_BYTES: usize = 4096;

/// The files of one measurement.
struct Files {
    ring: Arc<dyn DiskFile>,
    /// A log that grows and is never reused.
    log: Arc<dyn DiskFile>,
    cached: Vec<Arc<dyn DiskFile>>,
    direct: Vec<Arc<dyn DiskFile>>,
}

/// A round: its batches back to back, and the bytes of all rounds before it.
#[derive(Clone, Copy)]
struct Round<'a> {
    bytes: &'a [u8],
    before: usize,
}

impl Round<'_> {
    fn batches(&self) -> impl Iterator<Item = &[u8]> {
        self.bytes.chunks(self.bytes.len() / PARTITIONS)
    }

    const fn in_ring(&self) -> u64 {
        (self.before % RING_BYTES) as u64
    }

    const fn in_segment(&self) -> u64 {
        (self.before / PARTITIONS) as u64
    }
}

type Way = (&'static str, fn(&Files, Round<'_>));

const WAYS: [Way; 4] = [
    ("log, then segment", twice),
    ("segment, then an entry in the log", direct),
    ("segments are extents of the log", extents),
    ("log, then its extents are shared", shared),
];

fn durably(file: &dyn DiskFile, bytes: &[u8], at: u64) {
    file.write_at(bytes, at).unwrap();
    file.sync().unwrap();
}

fn twice(files: &Files, round: Round<'_>) {
    durably(&*files.ring, round.bytes, round.in_ring());
    for (file, batch) in files.cached.iter().zip(round.batches()) {
        file.write_at(batch, round.in_segment()).unwrap();
    }
}

fn direct(files: &Files, round: Round<'_>) {
    for (file, batch) in files.direct.iter().zip(round.batches()) {
        file.write_at(batch, round.in_segment()).unwrap();
    }
    files.direct.iter().for_each(|file| file.sync().unwrap());
    durably(&*files.ring, &round.bytes[..PAGE_BYTES], round.in_ring());
}

fn extents(files: &Files, round: Round<'_>) {
    durably(&*files.log, round.bytes, round.before as u64);
}

/// XFS and Btrfs share whole blocks between the two files; other file systems copy them.
fn shared(files: &Files, round: Round<'_>) {
    extents(files, round);
    let mut from = round.before as u64;
    for (file, batch) in files.cached.iter().zip(round.batches()) {
        let log = files.log.fd().unwrap();
        let mut to = round.in_segment();
        let copied =
            copy_file_range(log, Some(&mut from), file.fd().unwrap(), Some(&mut to), batch.len());
        assert_eq!(copied, Ok(batch.len()));
    }
}

fn open(dir: &Path, bytes: &[u8]) -> Files {
    let disk = RealDisk::new(Backend::Blocking);
    let cached = |name: &str| disk.open(&dir.join(name), OpenMode::Create).unwrap();
    let direct = |name: &str| {
        cached(name);
        disk.open_past_cache(&dir.join(name)).unwrap()
    };
    let ring = direct("ring");
    (0..RING_BYTES).step_by(bytes.len()).for_each(|at| ring.write_at(bytes, at as u64).unwrap());
    syncfs(ring.fd().unwrap()).unwrap();
    let names = || (0..PARTITIONS).map(|partition| partition.to_string());
    Files {
        ring,
        log: direct("log"),
        cached: names().map(|name| cached(&name)).collect(),
        direct: names().map(|name| direct(&name)).collect(),
    }
}

/// The time until everything is on the disk, also the writes that nobody waits for.
fn measure(base: &Path, batch_bytes: usize, (_, way): Way) -> Duration {
    let dir = tempfile::tempdir_in(base).unwrap();
    let mut buffer = AlignedBuffer::zeroed(PARTITIONS * batch_bytes);
    buffer.fill(7);
    let bytes = &buffer[..PARTITIONS * batch_bytes];
    let files = open(dir.path(), bytes);
    let began = Instant::now();
    (0..BYTES).step_by(bytes.len()).for_each(|before| way(&files, Round { bytes, before }));
    syncfs(files.ring.fd().unwrap()).unwrap();
    began.elapsed()
}

fn main() {
    let base = std::env::var("WALRUS_BENCH_DIR").map_or_else(|_| std::env::temp_dir(), Into::into);
    for batch_bytes in [64 << 10, 1 << 20] {
        let mut took = [[Duration::ZERO; ROUNDS]; WAYS.len()];
        for round in 0..ROUNDS {
            for (way, took) in WAYS.into_iter().zip(&mut took) {
                took[round] = measure(&base, batch_bytes, way);
            }
        }
        for ((name, _), mut took) in WAYS.into_iter().zip(took) {
            took.sort_unstable();
            let megabytes_per_s = BYTES as u128 / took[ROUNDS / 2].as_micros();
            println!("batches of {} KiB, {name}: {megabytes_per_s} MB/s", batch_bytes >> 10);
        }
    }
}
