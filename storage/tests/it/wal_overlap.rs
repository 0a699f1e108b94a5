//! Real files on a disk with slow flushes.

use std::{
    sync::{Arc, mpsc},
    thread,
    time::{Duration, Instant},
};

use walrus_storage::{
    disk::{Backend, Disk as _, DiskFault, DiskFaults, FaultyDisk, OpenMode, RealDisk},
    wal::{Entry, EntryHead, KIND_FIRST, Wal, WalConfig},
};

const FLUSH: Duration = Duration::from_millis(40);
const ENTRIES: u8 = 250;

#[test]
fn slow_flushes_overlap_where_the_system_allows_it_and_entries_keep_their_order() {
    static FAULTS: DiskFaults = DiskFaults::none();
    for backend in [Backend::Auto, Backend::Blocking] {
        let folder = tempfile::tempdir().unwrap();
        let disk = Arc::new(FaultyDisk::new(Arc::new(RealDisk::new(backend)), &FAULTS));
        let probe = folder.path().join("probe");
        disk.fill(&probe, 4096, 4096).unwrap();
        let can_overlap = disk.group_writer(&[probe], 1).unwrap().can_overlap();
        let config = WalConfig { groups_in_flight: 8, ..WalConfig::small() };
        let dir = folder.path().join("wal");
        let (wal, _) = Wal::open(disk.clone(), &dir, config, &mut |_| Ok(())).unwrap();

        let fault = DiskFault { flush_delay: FLUSH, ..DiskFault::default() };
        FAULTS.set(fault, Instant::now() + 1000 * FLUSH);
        let (report, reported) = mpsc::channel();
        let mut most_in_flight = 0;
        for number in 0..ENTRIES {
            let entry =
                Entry { kind: KIND_FIRST, head: EntryHead::new(&[number]), body: "x".into() };
            let report = report.clone();
            wal.append(entry, Box::new(move |done| report.send(done.map(|_| number)).unwrap()))
                .unwrap();
            thread::sleep(FLUSH / 8);
            let stats = wal.stats();
            most_in_flight = most_in_flight.max(stats.next.0 - stats.durable.0 - 1);
        }
        drop(report);
        wal.close();
        FAULTS.set(DiskFault::default(), Instant::now());
        assert_eq!(most_in_flight >= 2, can_overlap, "{backend:?}: {most_in_flight} in flight");
        assert!(reported.iter().map(Result::unwrap).eq(0..ENTRIES));

        let mut replayed = Vec::new();
        Wal::open(disk, &dir, config, &mut |entry| {
            replayed.extend_from_slice(entry.head);
            Ok(())
        })
        .unwrap();
        assert!(replayed.into_iter().eq(0..ENTRIES));
    }
}

#[test]
fn files_that_are_flushed_side_by_side_each_get_their_own_result() {
    let folder = tempfile::tempdir().unwrap();
    let disk = RealDisk::new(Backend::Auto);
    let create = |number: u8| disk.open(&folder.path().join(number.to_string()), OpenMode::Create);
    let mut files: Vec<_> = (0..40).map(|number| create(number).unwrap()).collect();
    // The kernel refuses to flush this device.
    files[33] = disk.open("/dev/null".as_ref(), OpenMode::Read).unwrap();
    let results = disk.sync_side_by_side(&files);
    assert!(results.iter().map(Result::is_err).eq((0..40).map(|index| index == 33)));
}
