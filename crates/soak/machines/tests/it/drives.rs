//! What drives keep, and how they fail.

use std::{
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::Duration,
};

use walrus_machines::{Drive, DriveFaults, Machine, simulate};
use walrus_storage::disk::{AlignedBuffer, Backend, Disk, DiskFile, OpenMode};

use crate::support::{HOUR, SECOND, machine, run, start};

const FILE: &str = "/file";

fn disk() -> Arc<dyn Disk> {
    walrus_host::fs::disk(Backend::Auto)
}

fn root(machine: &Machine) -> Arc<Drive> {
    machine.drive(Path::new("/")).unwrap()
}

/// Opens [`FILE`], and makes its name durable.
fn create() -> Arc<dyn DiskFile> {
    let file = disk().open(Path::new(FILE), OpenMode::Create).unwrap();
    disk().sync_dir(Path::new("/")).unwrap();
    file
}

#[test]
fn flushed_bytes_survive_a_power_cut_and_others_sometimes_do_not() {
    let mut lost = 0;
    for seed in 0..30 {
        let found = simulate(seed, |world| {
            let machine = machine(world);
            let process = start(&machine, || {
                let file = create();
                file.write_at(&[1; 1024], 0).unwrap();
                file.sync().unwrap();
                file.write_at(&[2; 512], 512).unwrap();
                thread::sleep(HOUR);
            });
            process.kill();
            assert_eq!(root(&machine).content(Path::new(FILE)).unwrap()[512..], [2; 512]);
            machine.cut_power();
            root(&machine).content(Path::new(FILE)).unwrap()
        });
        let found = found.unwrap();
        assert_eq!(found[..512], [1; 512], "seed {seed}");
        lost += usize::from(found[512..] != [2; 512]);
    }
    assert!((1..30).contains(&lost), "{lost} of 30");
}

#[test]
fn a_power_cut_can_tear_a_flush_that_has_not_ended() {
    let found = simulate(1, |world| {
        let machine = machine(world);
        let drive = root(&machine);
        start(&machine, move || {
            let file = create();
            file.write_at(&[1; 8192], 0).unwrap();
            drive.set_faults(DriveFaults { delay: HOUR, ..DriveFaults::default() });
            file.sync().unwrap();
        });
        machine.cut_power();
        assert_eq!(root(&machine).faults().delay, HOUR);
        root(&machine).content(Path::new(FILE)).unwrap()
    });
    assert!(found.unwrap() != [1; 8192]);
}

#[test]
fn a_hang_ends_with_its_fault() {
    let ended = simulate(1, |world| {
        let machine = machine(world);
        root(&machine).set_faults(DriveFaults { delay: Duration::MAX, ..DriveFaults::default() });
        let process = start(&machine, || drop(create()));
        assert_eq!(process.exit_status(), None);
        root(&machine).set_faults(DriveFaults::default());
        thread::sleep(SECOND);
        assert_eq!(process.exit_status(), Some(0));
    });
    ended.unwrap();
}

#[test]
fn a_full_drive_takes_more_after_a_removal_and_a_broken_one_fails_reads() {
    let ended = simulate(1, |world| {
        let machine = machine(world);
        let drive = root(&machine);
        run(&machine, move || {
            disk().fill(Path::new("/old"), 4096, 4096).unwrap();
            drive.set_faults(DriveFaults { free_bytes_max: Some(100), ..DriveFaults::default() });
            let file = create();
            assert_eq!(file.write_at(&[1; 101], 0).unwrap_err().kind(), ErrorKind::StorageFull);
            disk().remove_file(Path::new("/old")).unwrap();
            file.write_at(&[1; 4196], 0).unwrap();
            drive.set_faults(DriveFaults { is_broken: true, ..DriveFaults::default() });
            assert_eq!(file.read_at(&mut [0], 0).unwrap_err().raw_os_error(), Some(libc::EIO));
        });
    });
    ended.unwrap();
}

#[test]
fn a_path_belongs_to_the_drive_with_the_longest_mount_point() {
    let ended = simulate(1, |world| {
        let machine = machine(world);
        let data = machine.mount(Path::new("/data"), 1 << 20);
        run(&machine, || {
            assert_eq!(disk().list(Path::new("/")).unwrap()[0].name, "data");
            disk().fill(Path::new("/data/ring"), 4096, 0).unwrap();
            let renamed = disk().rename(Path::new("/data/ring"), Path::new("/ring"));
            assert_eq!(renamed.unwrap_err().kind(), ErrorKind::CrossesDevices);
        });
        assert_eq!(data.files(), [(PathBuf::from("/data/ring"), 4096)]);
        assert!(root(&machine).files().is_empty());
    });
    ended.unwrap();
}

#[test]
fn groups_complete_in_any_order_and_a_wait_for_them_can_be_cut_short() {
    let ended = simulate(1, |world| {
        let machine = machine(world);
        let tickets = run(&machine, move || {
            drop(create());
            disk().fill(Path::new(FILE), 8 * 4096, 0).unwrap();
            let mut writer = disk().group_writer(&[FILE.into()], 8).unwrap();
            for ticket in 0..8 {
                let mut buffer = AlignedBuffer::zeroed(4096);
                buffer.fill(1);
                writer.submit(ticket, 0, buffer, 4096, ticket * 4096).unwrap();
            }
            let mut finished = Vec::new();
            let began = world.now();
            writer.waker().wake();
            writer.wait(&mut finished, None).unwrap();
            writer.wait(&mut finished, Some(Duration::from_micros(10))).unwrap();
            assert_eq!(world.now(), began + Duration::from_micros(10));
            assert!(finished.is_empty());
            while finished.len() < 8 {
                writer.wait(&mut finished, None).unwrap();
            }
            finished.iter().map(|group| group.ticket).collect::<Vec<_>>()
        });
        assert!(!tickets.is_sorted(), "{tickets:?}");
        machine.cut_power();
        assert!(root(&machine).content(Path::new(FILE)).unwrap() == vec![1; 8 * 4096]);
    });
    ended.unwrap();
}

#[test]
fn an_unreadable_sector_fails_only_its_reads_until_it_is_written() {
    let played = simulate(1, |world| {
        let machine = machine(world);
        let drive = root(&machine);
        drive.overwrite(Path::new(FILE), 0, &[1; 1536]).unwrap();
        drive.make_unreadable(Path::new(FILE), 600).unwrap();
        machine.cut_power();
        run(&machine, || {
            let moved = Path::new("/moved");
            disk().rename(Path::new(FILE), moved).unwrap();
            let file = disk().open(moved, OpenMode::ReadWrite).unwrap();
            let is_readable = |at| file.read_at(&mut [0; 512], at).is_ok();
            let before = [0, 1, 1023, 1024].map(is_readable);
            file.write_at(&[2; 512], 512).unwrap();
            (before, is_readable(1))
        })
    });
    assert_eq!(played.unwrap(), ([true, false, false, true], true));
}

#[test]
fn a_drive_that_is_set_back_has_the_files_of_its_snapshot() {
    let found = simulate(1, |world| {
        let drive = root(&machine(world));
        drive.overwrite(Path::new(FILE), 0, b"older").unwrap();
        let snapshot = drive.snapshot();
        drive.set_len_bytes(Path::new(FILE), 2).unwrap();
        drive.overwrite(Path::new("/newer"), 0, b"newer").unwrap();
        drive.set_back(&snapshot);
        (drive.files().len(), drive.content(Path::new(FILE)).unwrap())
    });
    assert_eq!(found.unwrap(), (1, b"older".to_vec()));
}

#[test]
fn a_directory_is_renamed_with_all_its_files() {
    let found = simulate(1, |world| {
        let machine = machine(world);
        root(&machine).overwrite(Path::new("/old/inner/file"), 0, b"1").unwrap();
        run(&machine, || disk().rename(Path::new("/old"), Path::new("/new")).unwrap());
        machine.cut_power();
        root(&machine).files()
    });
    assert_eq!(found.unwrap(), [(PathBuf::from("/new/inner/file"), 1)]);
}
