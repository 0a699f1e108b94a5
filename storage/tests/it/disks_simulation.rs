//! A seeded simulation of a node with three disks, each of which goes at its own pace: appends,
//! fences, drains, disks that are missing for a while, and power cuts. With odd seeds the
//! write-ahead logs are apart from the segments.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use bytes::Bytes;
use parking_lot::Mutex;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::IteratorRandom as _};
use walrus_storage::{
    disk::{Disk as _, SimDisk},
    store::{DirectWrites, Move, MoveError, Moved, Store, StoreConfig, StoreDriver, Stores},
    wal::{Done, WalConfig},
};
use walrus_testing::{planted_bugs, seeds};
use walrus_types::{Offset, SegmentId};

use crate::store_support::{batch_of, config, id, read_all};

const DISKS: usize = 3;
const STEPS: u32 = 800;

/// What a segment was given, and how much of that must survive.
#[derive(Debug, Default)]
struct Written {
    bytes: Vec<u8>,
    confirmed: usize,
}

struct Node {
    moving: Option<Move>,
    stores: Stores,
    drivers: Vec<StoreDriver>,
}

struct World {
    random: StdRng,
    is_apart: bool,
    disks: Vec<SimDisk>,
    model: Arc<Mutex<BTreeMap<SegmentId, Written>>>,
    /// The segments that may be on the disk which is missing.
    away: Vec<SegmentId>,
    moves: u32,
}

impl World {
    fn start(&mut self, missing: Option<usize>) -> Node {
        let wal = WalConfig { file_bytes: 64 << 10, ..config().wal };
        let config = StoreConfig { wal, checkpoint_bytes: 16 << 10, ..config() };
        let mut stores = None::<Stores>;
        let mut drivers = Vec::new();
        for (number, disk) in self.disks.iter().enumerate().filter(|(at, _)| Some(*at) != missing) {
            let wal = if self.is_apart { "/logs/wal" } else { "/data/wal" };
            let opened = Store::open_inline_apart(
                Arc::new(disk.clone()),
                "/data".as_ref(),
                wal.as_ref(),
                config,
            );
            let (store, driver, _) = opened.unwrap();
            drivers.push(driver);
            match &stores {
                Some(stores) => stores.add(path(number), store).unwrap(),
                None => stores = Some(Stores::new(path(number), store)),
            }
        }
        let stores = stores.unwrap();
        stores.set_direct_writes(DirectWrites::From(
            [1, 3000, u64::MAX][self.random.random_range(0..3)],
        ));
        self.compare(&stores, missing.is_some());
        Node { moving: None, stores, drivers }
    }

    fn compare(&mut self, stores: &Stores, lacks_one: bool) {
        self.away.clear();
        for (id, written) in &mut *self.model.lock() {
            assert!(
                stores.each().filter(|store| store.has(*id)).count() <= 1,
                "{id} is on two disks"
            );
            let segment = stores.segment(*id);
            let mut found = Vec::new();
            let mut from = id.base;
            // Up to damage, which a deleted copy may have while the whole one is away.
            while let Ok(chunk) = segment.read(from, Offset(i64::MAX), 1)
                && chunk.total > 0
            {
                found.extend(chunk.bytes.concat());
                from = chunk.next;
            }
            assert!(written.bytes.starts_with(&found), "{id} has other bytes");
            if lacks_one && found.len() < written.bytes.len() {
                self.away.push(*id);
                continue;
            }
            assert!(
                found.len() >= written.confirmed,
                "{id} has {} of {} bytes",
                found.len(),
                written.confirmed
            );
            *written = Written { confirmed: found.len(), bytes: found };
        }
    }

    /// A `done` that confirms what these segments have now.
    fn confirms(&self, which: impl Fn(&SegmentId) -> bool) -> Done {
        let lengths: Vec<_> = self
            .model
            .lock()
            .iter()
            .filter(|(id, _)| which(id))
            .map(|(id, written)| (*id, written.bytes.len()))
            .collect();
        let model = Arc::clone(&self.model);
        Box::new(move |result| {
            if result.is_err() {
                return;
            }
            for (id, length) in lengths {
                if let Some(written) = model.lock().get_mut(&id) {
                    written.confirmed = written.confirmed.max(length);
                }
            }
        })
    }

    fn step(&mut self, node: &mut Node) {
        let count = i32::try_from(self.model.lock().len()).unwrap();
        let id = id(self.random.random_range((count - 5).max(0)..=count), 0, 1);
        let driver = node.drivers.iter_mut().choose(&mut self.random).unwrap();
        match self.random.random_range(0..100) {
            0..20 if self.away.contains(&id) => {}
            0..15 => self.append(&node.stores, id),
            15..20 => {
                let segment = node.stores.segment(id);
                if segment.bytes().unwrap() > 0 {
                    segment.seal(segment.end().unwrap()).unwrap();
                }
            }
            20..23 => {
                let done = self.confirms(|id| !self.away.contains(id));
                node.stores.put_control(1, &Bytes::new(), done).unwrap();
            }
            23..40 => self.go_on_moving(node),
            40..44 => driver.begin_checkpoint().unwrap(),
            44..48 => driver.finish_checkpoint().unwrap(),
            48..50 => driver.sweep().unwrap(),
            _ => {
                driver.step_wal();
            }
        }
    }

    fn append(&mut self, stores: &Stores, id: SegmentId) {
        let segment = stores.segment(id);
        if !segment.is_sealed().unwrap() {
            let batch =
                batch_of(id, segment.end().unwrap().0, 3, self.random.random_range(1..5000), 0);
            self.model.lock().entry(id).or_default().bytes.extend(&batch);
            segment.append(batch, self.confirms(|other| *other == id)).unwrap();
        }
    }

    fn go_on_moving(&mut self, node: &mut Node) {
        if let Some(moving) = &node.moving {
            let is_done = moving.step().unwrap() == Moved::Done;
            let id = moving.segments()[0].id();
            let read = read_all(&node.stores.segment(id), id.base, 1 << 20);
            assert!(
                read == self.model.lock()[&id].bytes,
                "a reader gets a part of {id} during its move"
            );
            self.moves += u32::from(node.moving.take_if(|_| is_done).is_some());
            return;
        }
        let drains = node.stores.members().into_iter().choose(&mut self.random).unwrap();
        (0..DISKS).for_each(|at| node.stores.set_drains(&path(at), path(at) == drains.path));
        // The broker moves only what the metadata has sealed, which is committed.
        let is_committed = |id: &SegmentId| {
            let is_confirmed = |written: &Written| written.confirmed == written.bytes.len();
            !self.away.contains(id) && self.model.lock().get(id).is_some_and(is_confirmed)
        };
        let Some(id) =
            drains.store.segments().into_iter().filter(is_committed).choose(&mut self.random)
        else {
            return;
        };
        match node.stores.begin_move(id) {
            Err(MoveError::NotSealed) => {}
            begun => node.moving = Some(begun.unwrap()),
        }
    }

    fn cut_power(&mut self, node: Node, missing: Option<usize>) -> Node {
        self.disks = self.disks.iter().map(SimDisk::power_cut).collect();
        drop(node);
        self.start(missing)
    }
}

fn path(number: usize) -> PathBuf {
    number.to_string().into()
}

/// Returns the number of segments that were moved.
fn run(seed: u64) -> u32 {
    let mut random = StdRng::seed_from_u64(seed);
    let disks: Vec<_> = (0..DISKS).map(|_| SimDisk::new(random.random())).collect();
    for disk in &disks {
        disk.create_dir_all("/data".as_ref()).and(disk.create_dir_all("/logs".as_ref())).unwrap();
        disk.sync_dir("/".as_ref()).unwrap();
    }
    let mut world = World {
        random,
        is_apart: seed % 2 == 1,
        disks,
        model: Arc::default(),
        away: Vec::new(),
        moves: 0,
    };
    let mut node = world.start(None);
    for _ in 0..STEPS {
        world.step(&mut node);
        if world.random.random_ratio(1, 120) {
            let missing = Some(world.random.random_range(1..3 * DISKS)).filter(|at| *at < DISKS);
            node = world.cut_power(node, missing);
        }
    }
    world.cut_power(node, None);
    world.moves
}

#[test]
fn what_was_confirmed_is_on_exactly_one_disk_after_a_power_cut() {
    let mut moves = 0;
    seeds::each(60, |seed| moves += run(seed));
    assert!(moves > 0, "no segment was moved");
}

// Odd seeds keep the write-ahead logs apart from their disks.
planted_bugs!(
    |seed| run(2 * seed + 1),
    [
        ("fence-on-first-disk", 300),
        ("moved-before-flush", 300),
        ("first-copy-kept", 300),
        ("copies-not-read", 300),
        ("ack-before-flush", 300),
        ("released-before-flush", 300),
    ]
);
