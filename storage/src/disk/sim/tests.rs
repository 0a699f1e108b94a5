//! The rules of the simulated disk.

use super::*;
use crate::disk::{AlignedBuffer, GroupWritten};

const DIR: &str = "/d";

fn disk(seed: u64) -> SimDisk {
    let disk = SimDisk::new(seed);
    disk.create_dir_all(Path::new(DIR)).unwrap();
    disk
}

fn write(disk: &SimDisk, name: &str, bytes: &[u8]) -> io::Result<()> {
    disk.open(&Path::new(DIR).join(name), OpenMode::Create)?.write_at(bytes, 0)
}

fn sync(disk: &SimDisk, name: &str) -> io::Result<()> {
    disk.open(&Path::new(DIR).join(name), OpenMode::ReadWrite)?.sync()
}

fn names(disk: &SimDisk) -> Vec<String> {
    disk.list(Path::new(DIR)).unwrap().into_iter().map(|entry| entry.name).collect()
}

#[test]
fn a_name_that_was_not_synced_may_be_lost_and_a_synced_one_is_not() {
    let mut lost = 0;
    for seed in 0..50 {
        let disk = disk(seed);
        write(&disk, "kept", b"1").unwrap();
        disk.sync_dir(Path::new(DIR)).unwrap();
        write(&disk, "new", b"1").unwrap();
        let found = names(&disk.power_cut());
        assert!(found.contains(&"kept".to_owned()), "seed {seed}");
        lost += usize::from(!found.contains(&"new".to_owned()));
    }
    assert!((1..50).contains(&lost), "{lost} of 50");
}

#[test]
fn a_rename_happens_or_does_not() {
    for seed in 0..50 {
        let disk = disk(seed);
        write(&disk, "old", b"1").unwrap();
        disk.sync_dir(Path::new(DIR)).unwrap();
        disk.rename(&Path::new(DIR).join("old"), &Path::new(DIR).join("new")).unwrap();
        assert_eq!(names(&disk), ["new"]);
        assert_eq!(names(&disk.power_cut()).len(), 1, "seed {seed}");
    }
}

#[test]
fn the_write_or_flush_that_is_told_to_fail_fails() {
    let disk = disk(1);
    disk.set_faults(SimFaults {
        write_fails_at: Some(2),
        sync_fails_at: Some(1),
        ..SimFaults::default()
    });
    write(&disk, "a", b"1").unwrap();
    write(&disk, "a", b"2").unwrap_err();
    write(&disk, "a", b"3").unwrap();
    sync(&disk, "a").unwrap_err();
    sync(&disk, "a").unwrap();
    assert_eq!((disk.writes(), disk.syncs()), (3, 2));
}

#[test]
fn a_full_disk_takes_no_more_until_something_is_removed() {
    let disk = disk(1);
    disk.set_faults(SimFaults { bytes_max: Some(1000), ..SimFaults::default() });
    write(&disk, "a", &[1; 900]).unwrap();
    assert_eq!(write(&disk, "b", &[1; 200]).unwrap_err().kind(), io::ErrorKind::StorageFull);
    write(&disk, "a", &[2; 900]).unwrap();
    disk.remove_file(&Path::new(DIR).join("a")).unwrap();
    write(&disk, "b", &[1; 200]).unwrap();
    assert_eq!(disk.free_bytes(Path::new(DIR)).unwrap(), 800);
}

#[test]
fn a_hole_takes_space_only_when_it_is_written() {
    let disk = disk(1);
    disk.set_faults(SimFaults { bytes_max: Some(1000), ..SimFaults::default() });
    disk.fill(&Path::new(DIR).join("allocated"), 300, 0).unwrap();
    let file = disk.open(&Path::new(DIR).join("sparse"), OpenMode::Create).unwrap();
    file.set_len_bytes(5000).unwrap();
    file.write_at(&[1; 600], 100).unwrap();
    assert_eq!(disk.bytes_used(), 900);
    assert_eq!(file.write_at(&[1; 200], 2000).unwrap_err().kind(), io::ErrorKind::StorageFull);
    file.sync().unwrap();
    disk.sync_dir(Path::new(DIR)).unwrap();
    assert_eq!(disk.power_cut().bytes_used(), 900);
    file.set_len_bytes(200).unwrap();
    assert_eq!(disk.bytes_used(), 400);
}

#[test]
fn the_same_seed_gives_the_same_disk() {
    let run = |seed| {
        let disk = disk(seed);
        for name in ["a", "b", "c"] {
            write(&disk, name, &[7; 5000]).unwrap();
        }
        let after = disk.power_cut();
        names(&after)
            .into_iter()
            .map(|name| after.content(&Path::new(DIR).join(name)).unwrap())
            .collect::<Vec<_>>()
    };
    assert_eq!(run(3), run(3));
    assert!((0..20).any(|seed| run(seed) != run(3)));
}

#[test]
fn group_writes_complete_in_any_order_and_are_durable_then() {
    let mut orders = std::collections::BTreeSet::new();
    for seed in 0..30 {
        let disk = disk(seed);
        let path = Path::new(DIR).join("ring");
        disk.fill(&path, 3 * 4096, 3 * 4096).unwrap();
        disk.sync_dir(Path::new(DIR)).unwrap();
        disk.set_faults(SimFaults { waits_max: 3, ..SimFaults::default() });
        let mut writer = disk.group_writer(std::slice::from_ref(&path), 3).unwrap();
        for ticket in 0..3u8 {
            let mut buffer = AlignedBuffer::zeroed(4096);
            buffer.fill(ticket + 1);
            writer.submit(ticket.into(), 0, buffer, 4096, u64::from(ticket) * 4096).unwrap();
        }
        let mut finished = Vec::new();
        while finished.len() < 2 {
            writer.wait(&mut finished, None).unwrap();
        }
        let after = disk.power_cut().content(&path).unwrap();
        for GroupWritten { ticket, result, .. } in &finished {
            result.as_ref().unwrap();
            let ticket = usize::try_from(*ticket).unwrap();
            let page = &after[ticket * 4096..][..4096];
            assert!(page.iter().all(|byte| usize::from(*byte) == ticket + 1), "seed {seed}");
        }
        orders.insert(finished.iter().map(|group| group.ticket).collect::<Vec<_>>());
    }
    assert!(orders.len() > 3, "{orders:?}");
}

#[test]
fn a_flipped_byte_is_flipped_on_the_disk_too() {
    let disk = disk(1);
    write(&disk, "a", &[0; 10]).unwrap();
    sync(&disk, "a").unwrap();
    disk.sync_dir(Path::new(DIR)).unwrap();
    disk.flip(&Path::new(DIR).join("a"), 3, 0x80).unwrap();
    let expected = [0, 0, 0, 0x80, 0, 0, 0, 0, 0, 0];
    assert_eq!(disk.power_cut().content(&Path::new(DIR).join("a")).unwrap(), expected);
    disk.flip(&Path::new(DIR).join("a"), 10, 1).unwrap_err();
}

#[test]
fn what_is_written_during_a_flush_may_be_lost() {
    let path = Path::new(DIR).join("a");
    let mut lost_bytes = 0;
    let mut lost_names = 0;
    for seed in 0..30 {
        let disk = disk(seed);
        let file = disk.open_file(&path, OpenMode::Create).unwrap();
        disk.sync_dir_after(Path::new(DIR), || write(&disk, "late", b"1")).unwrap();
        file.write_at(&[1; 512], 0).unwrap();
        file.sync_after(|| file.write_at(&[2; 512], 512)).unwrap();
        let after = disk.power_cut();
        let found = after.content(&path).unwrap();
        assert_eq!(found[..512], [1; 512], "seed {seed}");
        lost_bytes += usize::from(found[512..] != [2; 512]);
        lost_names += usize::from(names(&after) == ["a"]);
        file.sync().unwrap();
        assert_eq!(disk.power_cut().content(&path).unwrap()[512..], [2; 512], "seed {seed}");
    }
    assert!(lost_bytes > 0 && lost_names > 0, "{lost_bytes} and {lost_names} of 30");
}

#[test]
fn a_removed_file_is_readable_while_it_is_open_and_takes_no_space() {
    let disk = disk(1);
    let path = Path::new(DIR).join("a");
    write(&disk, "a", b"123").unwrap();
    let file = disk.open(&path, OpenMode::Read).unwrap();
    assert_eq!(disk.bytes_used(), 3);
    disk.remove_file(&path).unwrap();
    disk.sync_dir(Path::new(DIR)).unwrap();
    let mut read = [0; 3];
    file.read_at(&mut read, 0).unwrap();
    assert_eq!(&read, b"123");
    assert_eq!(disk.bytes_used(), 0);
}
