//! `walrusd storage selftest`: measures the disk of the data directory, and says what to expect.

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use anyhow::{Context as _, Result, ensure};
use serde::Serialize;
use walrus_config::Config;
use walrus_host::{fs, process};
use walrus_storage::{
    disk::Backend,
    selftest::{Limits, Load, Measured, Selftest, WAL_BYTES},
    store::DirectWrites,
};

use super::{Progress, size};
use crate::shutdown::Signals;

/// With less room the figures would be those of the disk's cache.
const BYTES_MIN: u64 = 64 << 20;

const LOADS: [(&str, Load); 3] = [
    ("1 KiB, one at a time", Load { batch_bytes: 1 << 10, in_flight: 1, partitions: 1 }),
    ("1 KiB, 256 at a time", Load { batch_bytes: 1 << 10, in_flight: 256, partitions: 64 }),
    ("1 MiB, 32 at a time", Load { batch_bytes: 1 << 20, in_flight: 32, partitions: 4 }),
];

#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename = "StorageSelftest")]
pub(super) struct Report {
    folder: PathBuf,
    file_system: &'static str,
    /// Every write goes to a new place, the write-ahead log's too.
    copies_on_write: bool,
    backend: &'static str,
    /// From this many waiting bytes of a partition on, batches are written once.
    direct_from_bytes: Option<u64>,
    appends: Vec<Row>,
    cold_read: Row,
    bare_loop: Row,
}

#[derive(Debug, Serialize)]
struct Row {
    what: &'static str,
    per_second: f64,
    megabytes_per_second: f64,
    p50_us: Option<u128>,
    p99_us: Option<u128>,
    /// The bytes that the kernel wrote for each byte.
    write_amplification: Option<f64>,
}

fn row(what: &'static str, measured: Measured) -> Row {
    let Measured { operations, bytes, took, latency, written_bytes } = measured;
    let per_second = |count: u64| count as f64 / took.as_secs_f64().max(1e-6);
    Row {
        what,
        per_second: per_second(operations).round(),
        megabytes_per_second: (per_second(bytes) / 1e5).round() / 10.0,
        p50_us: latency.map(|(median, _)| median.as_micros()),
        p99_us: latency.map(|(_, slow)| slow.as_micros()),
        write_amplification: written_bytes
            .filter(|written| *written > 0)
            .map(|written| (written as f64 * 100.0 / bytes.max(1) as f64).round() / 100.0),
    }
}

pub(super) fn run(config: &Config, time: Duration, bytes_max: u64) -> Result<Report> {
    // The directory may not exist before the first start.
    let folder = fs::absolute(&config.node.data_dir)?;
    let folder = folder.ancestors().find(|dir| fs::is_dir(dir)).unwrap_or(&folder).to_path_buf();
    let backend = if config.storage.disable_io_uring { Backend::Blocking } else { Backend::Auto };
    let disk = fs::disk(backend);
    let free =
        disk.free_bytes(&folder).with_context(|| format!("cannot use {}", folder.display()))?;
    let needed = WAL_BYTES + config.storage.disk_reserve_bytes;
    let bytes = free.saturating_sub(needed) / 2;
    ensure!(
        bytes >= BYTES_MIN,
        "{} has {} free, and the test needs {}",
        folder.display(),
        size(free),
        size(needed + 2 * BYTES_MIN)
    );
    let limits = Limits { time, bytes: bytes.min(bytes_max) };
    let mut progress = Progress::new();
    let stop = stop_on_signal()?;
    let mut step = |number: usize, what: &str| {
        ensure!(!stop.load(Ordering::Relaxed), "interrupted; the files of the test are deleted");
        progress.now(format_args!("{number} of 6: {what}"));
        Ok(())
    };
    let failed = || {
        format!(
            "cannot measure {}\n  next: set --data-dir to a directory that this user can write to",
            folder.display()
        )
    };
    step(1, "creating a write-ahead log")?;
    let direct =
        if config.storage.direct_writes { DirectWrites::WhenCheaper } else { DirectWrites::Never };
    let dir = folder.join(format!("walrus-selftest-{}", process::id()));
    let mut test = Selftest::begin(disk, &dir, direct).with_context(failed)?;
    let mut appends = Vec::new();
    for (number, (what, load)) in (2..).zip(LOADS) {
        step(number, what)?;
        appends.push(row(what, test.append(load, limits).with_context(failed)?));
    }
    let direct_from_bytes = test.direct_from_bytes();
    step(5, "reading from the disk")?;
    let cold_read = row("read from the start", test.read(limits).with_context(failed)?);
    step(6, "writing without the engine")?;
    let bare_loop = row("bare write loop", test.bare_loop(limits).with_context(failed)?);
    let (file_system, copies_on_write) = file_system(&folder);
    let backend = test.backend;
    Ok(Report {
        folder,
        file_system,
        copies_on_write,
        backend,
        direct_from_bytes,
        appends,
        cold_read,
        bare_loop,
    })
}

/// The first signal ends the test after the current measurement, so that its files are deleted.
fn stop_on_signal() -> Result<Arc<AtomicBool>> {
    let runtime = walrus_host::local_runtime().build()?;
    let mut signals = runtime.block_on(async { Signals::install() })?;
    let stop = Arc::new(AtomicBool::new(false));
    let stops = Arc::clone(&stop);
    std::thread::spawn(move || {
        runtime.block_on(signals.next());
        stops.store(true, Ordering::Relaxed);
        runtime.block_on(async {
            signals.exit_on_next(|| {});
            std::future::pending::<()>().await;
        });
    });
    Ok(stop)
}

/// The name of a directory's file system, and whether it copies on write.
#[expect(clippy::disallowed_methods, reason = "the self-test measures only real disks")]
fn file_system(dir: &Path) -> (&'static str, bool) {
    match rustix::fs::statfs(dir).ok().and_then(|found| u64::try_from(found.f_type).ok()) {
        Some(0xEF53) => ("ext4", false),
        Some(0x5846_5342) => ("XFS", false),
        Some(0x9123_683E) => ("Btrfs", true),
        Some(0x2FC1_2FC1) => ("ZFS", true),
        Some(0xF2F5_2010) => ("F2FS", true),
        Some(0x0102_1994) => ("tmpfs", false),
        Some(0x794C_7630) => ("overlayfs", false),
        Some(0x6969) => ("NFS", false),
        _ => ("unknown file system", false),
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let copies = if self.copies_on_write { ", which copies on write" } else { "" };
        writeln!(f, "{}: {}{copies}, {}\n", self.folder.display(), self.file_system, self.backend)?;
        writeln!(
            f,
            "{:22}{:>10}{:>9}{:>11}{:>11}  WRITTEN PER BYTE",
            "", "PER SECOND", "MB/s", "p50", "p99"
        )?;
        for row in self.appends.iter().chain([&self.cold_read, &self.bare_loop]) {
            let Row { what, per_second, megabytes_per_second: rate, .. } = row;
            let [median, slow] =
                [row.p50_us, row.p99_us].map(|us| us.map_or("-".into(), milliseconds));
            let written = row.write_amplification.map_or("-".into(), |times| format!("{times:.2}"));
            writeln!(
                f,
                "{what:22}{per_second:>10.0}{rate:>9.0}{median:>11}{slow:>11}{written:>18}"
            )?;
        }
        let [lone, _, large] = &self.appends[..] else { return Ok(()) };
        let share =
            100.0 * large.megabytes_per_second / self.bare_loop.megabytes_per_second.max(0.1);
        writeln!(f, "\nWhat to expect of a node on this disk:")?;
        writeln!(
            f,
            "  A flush adds {} to an acknowledgement.",
            milliseconds(lone.p50_us.unwrap_or(0))
        )?;
        write!(
            f,
            "  It stores up to {:.0} MB/s of large batches, its replicas included: {share:.0} % of a bare loop.",
            large.megabytes_per_second
        )?;
        if let Some(bytes) = self.direct_from_bytes {
            write!(
                f,
                "\n  Batches go straight to their segment file when {} of a partition wait.",
                size(bytes)
            )?;
        }
        if self.file_system == "tmpfs" {
            write!(f, "\n  tmpfs is memory: no record survives a restart of the machine.")?;
        }
        Ok(())
    }
}

fn milliseconds(us: u128) -> String {
    format!("{:.2} ms", us as f64 / 1000.0)
}
