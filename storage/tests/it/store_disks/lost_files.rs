//! Files of the write-ahead log that are missing at a start.

use std::{path::Path, sync::Arc};

use walrus_storage::{
    disk::{Disk as _, SimDisk},
    store::Store,
};

use crate::store_support::{batch_of, config, id};

#[test]
fn the_loss_of_the_newest_file_of_the_ring_counts_as_lost_entries() {
    let dir = Path::new("/data");
    // The ring has four files. In the first pass, only a later file shows that one was created.
    for last_turn in [0, 2, 4, 7] {
        let disk = SimDisk::new(1);
        let start = || Store::open_inline(Arc::new(disk.clone()), dir, config()).unwrap();
        let (store, mut driver, _) = start();
        store.make_all_files();
        let segment = store.segment(id(0, 0, 1));
        // A file has room for one of these batches.
        for turn in 0..=last_turn {
            segment.append(batch_of(segment.id(), turn, 1, 600_000, 0), Box::new(|_| {})).unwrap();
            while driver.step_wal() {}
            driver.begin_checkpoint().unwrap();
            driver.finish_checkpoint().unwrap();
        }
        drop((segment, store, driver));
        disk.remove_file(&dir.join(format!("wal/{:04}.wal", last_turn % 4))).unwrap();
        let (store, _driver, _) = start();
        assert!(store.has_lost_entries().unwrap(), "turn {last_turn}");
    }
}
