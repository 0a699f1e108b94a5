//! A store that keeps files of its write-ahead log, with all its threads.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    thread,
};

use walrus_machines::simulate;
use walrus_storage::{
    disk::Backend,
    store::{Keeping, Store, StoreConfig},
    wal::WalConfig,
};
use walrus_types::{
    Epoch, Offset, PartitionIndex, SegmentId, TopicId, TopicPartition,
    batch::{self, BatchHeader},
};

use crate::support::{HOUR, SECOND, machine, start};

const EPOCH: Epoch = Epoch(1);

/// What a drive has after a power cut.
#[derive(Debug, PartialEq, Eq)]
struct Found {
    files: Vec<(PathBuf, u64)>,
    own_file: Vec<u8>,
    log: Vec<u8>,
    hash: u64,
}

fn batches() -> Vec<Vec<u8>> {
    let mut batches = Vec::new();
    for offset in 0..90 {
        let header =
            BatchHeader { base_offset: Offset(offset), epoch: EPOCH, ..batch::plain_header(1) };
        batches.push(batch::build(&header, &[7; 100]));
    }
    batches
}

/// This takes nine seconds. The log moves from its ring to a kept file after about five.
fn append_slowly() {
    let wal = WalConfig { file_bytes: 1 << 20, files: 8, ..WalConfig::default() };
    let config =
        StoreConfig { wal, checkpoint_bytes: 1 << 20, reserve_bytes: 0, ..StoreConfig::default() };
    let disk = walrus_host::fs::disk(Backend::Auto);
    let (store, _opened) = Store::open(disk, Path::new("/store"), config).unwrap();
    store.set_keeping(Keeping::Always, Arc::new(|_topic| true));
    let topic = TopicId::from_bytes([1; 16]);
    let partition = TopicPartition { topic, partition: PartitionIndex(0) };
    let segment = store.segment(SegmentId::original(partition, Offset::ZERO, EPOCH));
    for batch in batches() {
        segment.append(batch.into(), Box::new(|_durable| {})).unwrap();
        thread::sleep(SECOND / 10);
    }
    thread::sleep(HOUR);
}

fn after_power_cut(seed: u64) -> Found {
    let found = simulate(seed, |world| {
        let machine = machine(world);
        start(&machine, append_slowly);
        thread::sleep(30 * SECOND);
        machine.cut_power();
        let drive = machine.drive(Path::new("/")).unwrap();
        let files = drive.files();
        let is_log = |path: &Path| path.extension().is_some_and(|extension| extension == "log");
        let (path, _bytes) = files.iter().find(|(path, _bytes)| is_log(path)).unwrap();
        let own_file = drive.content(path).unwrap();
        let log = drive.log_content(path).unwrap();
        Found { files, own_file, log, hash: world.hash() }
    });
    found.unwrap()
}

#[test]
fn a_log_is_read_with_its_bytes_in_kept_files() {
    let Found { own_file, log, .. } = after_power_cut(1);
    assert!(log == batches().concat());
    assert!(own_file != log, "no batch has stayed in a kept file");
}

#[test]
fn the_seed_decides_the_names_and_bytes_of_kept_files() {
    assert_eq!(after_power_cut(2), after_power_cut(2));
}
