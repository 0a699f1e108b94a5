//! One life of a store, repeated with the first, second, … operation on its disk failing, until a
//! run has no failure. Whatever fails, the next start has every acknowledged batch and no wrong one.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use bytes::Bytes;
use walrus_storage::{
    disk::{Backend, Disk, RealDisk, SimDisk},
    store::{DirectWrites, Store, StoreConfig, StoreDriver},
    wal::WalConfig,
};
use walrus_types::{Offset, SegmentId};

use super::failing::{Counter, Failing};
use crate::store_support::{self, batch_of, id, read_all};

const ERRORS: [i32; 2] = [libc::EIO, libc::ENOSPC];

/// The batches of each segment, and how many of them were acknowledged.
type Appended = BTreeMap<SegmentId, (Vec<Bytes>, Arc<AtomicUsize>)>;

fn config() -> StoreConfig {
    let wal = WalConfig { file_bytes: 128 << 10, files: 2, ..WalConfig::small() };
    let checkpoint_bytes = 16 << 10;
    StoreConfig { wal, checkpoint_bytes, past_cache_bytes_per_s: 0, ..store_support::config() }
}

struct Life<'a> {
    store: Store,
    driver: StoreDriver,
    appended: &'a mut Appended,
}

impl<'a> Life<'a> {
    fn open(disk: &Arc<dyn Disk>, dir: &Path, appended: &'a mut Appended) -> Option<Self> {
        let (store, driver, _) = Store::open_inline(Arc::clone(disk), dir, config()).ok()?;
        store.set_direct_writes(DirectWrites::From(8000));
        Some(Self { store, driver, appended })
    }

    fn append(&mut self, id: SegmentId, bytes: usize) -> Option<()> {
        let (batches, acknowledged) = self.appended.entry(id).or_default();
        let batch = batch_of(id, id.base.0 + i64::try_from(batches.len()).ok()?, 1, bytes, 0);
        let count = Arc::clone(acknowledged);
        let done = move |result: Result<_, _>| {
            count.fetch_add(usize::from(result.is_ok()), Ordering::Relaxed);
        };
        self.store.segment(id).append(batch.clone(), Box::new(done)).ok()?;
        batches.push(batch);
        self.settle()
    }

    fn settle(&mut self) -> Option<()> {
        while self.driver.step_wal() {}
        self.store.failed().is_none().then_some(())
    }

    fn checkpoint(&mut self) -> Option<()> {
        self.settle()?;
        self.driver.begin_checkpoint().and_then(|()| self.driver.finish_checkpoint()).ok()
    }
}

/// Creates, appends both ways, crashes, recovers, rolls, prunes and closes, up to the first error.
fn live(disk: &Arc<dyn Disk>, dir: &Path, appended: &mut Appended) -> Option<()> {
    let first = id(0, 0, 1);
    let second = id(0, 5, 2);
    let mut life = Life::open(disk, dir, appended)?;
    [100, 20_000, 9000].into_iter().try_for_each(|bytes| life.append(first, bytes))?;
    assert!(life.store.stats().direct.bytes > 0);
    drop(life);
    let mut life = Life::open(disk, dir, appended)?;
    life.append(first, 100)?;
    life.checkpoint()?;
    life.append(first, 20_000)?;
    let segment = life.store.segment(first);
    segment.write_state(Bytes::from_static(b"state"), Box::new(drop)).ok()?;
    segment.seal(Offset(5)).ok()?;
    life.store.put_control(1, Bytes::from_static(b"fence"), Box::new(drop)).ok()?;
    life.append(second, 20_000)?;
    life.checkpoint()?;
    life.appended.remove(&first);
    life.store.prune(first).ok()?;
    life.append(second, 100)?;
    life.driver.close(life.store).ok()
}

/// Returns whether the run had fewer operations than `fails_at`.
fn run(
    disk: Arc<dyn Disk>,
    dir: &Path,
    fails_at: u64,
    errno: i32,
    restarted: impl FnOnce() -> Arc<dyn Disk>,
) -> bool {
    let counter = Arc::new(Counter { operations: 0.into(), fails_at, errno, panics_in: None });
    let failing = Arc::new(Failing(disk, Arc::clone(&counter)));
    let mut appended = Appended::new();
    let lived = live(&(failing as Arc<dyn Disk>), dir, &mut appended);
    let is_clean = counter.operations.load(Ordering::Relaxed) < fails_at;
    let case = format!("error {errno} at operation {fails_at}");
    assert!(lived.is_some() || !is_clean, "{case}: the run failed without a cause");
    let opened = Store::open_inline(restarted(), dir, config());
    let (store, _driver, opened) = opened.unwrap_or_else(|why| panic!("{case}: {why}"));
    assert!(
        opened.damage.iter().all(|damage| !appended.contains_key(&damage.segment)),
        "{case}: {opened:?}"
    );
    for (id, (batches, acknowledged)) in appended {
        let found = read_all(&store.segment(id), id.base, 1 << 20);
        let least = batches[..acknowledged.load(Ordering::Relaxed)].concat();
        assert!(found.len() >= least.len(), "{case}: {id} has lost acknowledged batches");
        assert!(batches.concat().starts_with(&found), "{case}: {id} has wrong bytes");
    }
    is_clean
}

#[test]
fn any_operation_may_fail_before_a_power_cut() {
    for errno in ERRORS {
        let operations = (1..).find(|fails_at| {
            let disk = SimDisk::new(*fails_at);
            run(
                Arc::new(disk.clone()) as Arc<dyn Disk>,
                Path::new("/data"),
                *fails_at,
                errno,
                || Arc::new(disk.power_cut()),
            )
        });
        assert!(operations > Some(100), "{operations:?}");
    }
}

#[test]
fn any_operation_may_fail_on_a_real_disk() {
    let disk = || Arc::new(RealDisk::new(Backend::Blocking)) as Arc<dyn Disk>;
    for errno in ERRORS {
        let operations = walrus_testing::seeds::some_of(1..).find(|fails_at| {
            run(disk(), tempfile::tempdir().unwrap().path(), *fails_at, errno, disk)
        });
        assert!(operations > Some(100), "{operations:?}");
    }
}
