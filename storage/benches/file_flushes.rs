//! The time to make many segment files durable at once: with a flush of each, with one flush of the
//! file system, and as the store does it, with that one flush and a check of each file's error.
//!
//! `cargo bench -p walrus-storage --bench file_flushes`

#![expect(clippy::unwrap_used, reason = "a benchmark may panic")]
#![expect(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::{
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use rustix::fs::syncfs;
use walrus_storage::disk::{Backend, Disk as _, DiskFile, OpenMode, RealDisk};

const ROUNDS: usize = 21;

type Files = [Arc<dyn DiskFile>];
type Way = (&'static str, fn(&RealDisk, &Files));

const WAYS: [Way; 3] = [
    ("a flush for each", |_, files| files.iter().for_each(|file| file.sync().unwrap())),
    ("syncfs alone", |_, files| syncfs(files[0].fd().unwrap()).unwrap()),
    ("syncfs, and each file's error", |disk, files| disk.sync_files(files).unwrap()),
];

/// The median time of one method for `count` files with a dirty page each.
fn measure(disk: &RealDisk, dir: &Path, count: usize, (_, way): Way) -> Duration {
    let open = |name| disk.open(&dir.join(format!("{name}")), OpenMode::Create).unwrap();
    let files: Vec<_> = (0..count).map(open).collect();
    let mut took = Vec::with_capacity(ROUNDS);
    for round in 0..ROUNDS {
        for file in &files {
            file.write_at(&[7; 4096], round as u64 * 4096).unwrap();
        }
        let begun = Instant::now();
        way(disk, &files);
        took.push(begun.elapsed());
    }
    took.sort_unstable();
    took[ROUNDS / 2]
}

fn main() {
    let base = std::env::var("WALRUS_BENCH_DIR").map_or_else(|_| std::env::temp_dir(), Into::into);
    let disk = RealDisk::new(Backend::Blocking);
    for count in [4, 32, 512] {
        for way in WAYS {
            let dir = tempfile::tempdir_in(&base).unwrap();
            println!("{count} files, {}: {:?}", way.0, measure(&disk, dir.path(), count, way));
        }
    }
}
