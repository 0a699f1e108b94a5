//! Threads, clocks and processes.

use std::{
    collections::HashMap,
    sync::{
        Arc, Condvar, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

use walrus_machines::{Process, simulate};

use crate::support::{HOUR, SECOND, machine, run, start};

#[derive(Debug, PartialEq, Eq)]
struct Race {
    thread_order: Vec<u8>,
    map_order: Vec<u8>,
    hash: u64,
}

fn race(seed: u64) -> Race {
    let raced = simulate(seed, |world| {
        let race = run(&machine(world), || {
            let order = Mutex::new(Vec::new());
            thread::scope(|scope| {
                for number in 0..12_u8 {
                    let order = &order;
                    scope.spawn(move || order.lock().unwrap().push(number));
                }
            });
            let thread_order = order.into_inner().unwrap();
            walrus_host::fs::write("/order", &thread_order).unwrap();
            let map: HashMap<u8, ()> = (0..20).map(|key| (key, ())).collect();
            Race { thread_order, map_order: map.into_keys().collect(), hash: 0 }
        });
        Race { hash: world.hash(), ..race }
    });
    raced.unwrap()
}

#[test]
fn the_seed_decides_the_order_of_threads_and_of_hash_maps_and_the_hash() {
    let first = race(1);
    assert_eq!(race(1), first);
    let other = race(2);
    assert_ne!(other.thread_order, first.thread_order);
    assert_ne!(other.map_order, first.map_order);
    assert_ne!(other.hash, first.hash);
}

#[test]
fn an_hour_of_sleep_takes_no_real_time() {
    let began = Instant::now();
    let slept = simulate(1, |_world| {
        let began = Instant::now();
        thread::sleep(HOUR);
        began.elapsed()
    });
    assert_eq!(slept, Ok(HOUR));
    // The simulations of the other tests may run first.
    assert!(began.elapsed() < 60 * SECOND);
}

#[test]
fn the_time_out_of_a_condition_variable_is_exact() {
    const LIMIT: Duration = Duration::from_micros(1_234_567);
    let waited = simulate(1, |_world| {
        let began = Instant::now();
        let lock = Mutex::new(());
        assert!(Condvar::new().wait_timeout(lock.lock().unwrap(), LIMIT).unwrap().1.timed_out());
        let lock = parking_lot::Mutex::new(());
        assert!(parking_lot::Condvar::new().wait_for(&mut lock.lock(), LIMIT).timed_out());
        began.elapsed()
    });
    assert_eq!(waited, Ok(2 * LIMIT));
}

#[test]
fn a_wait_with_the_longest_time_out_ends_only_with_a_wake_up() {
    let waited = simulate(1, |_world| {
        let is_done = parking_lot::Mutex::new(false);
        let changed = parking_lot::Condvar::new();
        let began = Instant::now();
        thread::scope(|scope| {
            scope.spawn(|| {
                thread::sleep(HOUR);
                *is_done.lock() = true;
                changed.notify_all();
            });
            changed.wait_while_for(&mut is_done.lock(), |is_done| !*is_done, Duration::MAX);
            began.elapsed()
        })
    });
    assert!((HOUR..HOUR + SECOND).contains(&waited.unwrap()));
}

#[test]
fn a_killed_process_runs_no_destructor() {
    struct Counted(Arc<AtomicU64>);
    impl Drop for Counted {
        fn drop(&mut self) {
            self.0.fetch_add(1, Ordering::Relaxed);
        }
    }
    let ended = simulate(1, |world| {
        let machine = machine(world);
        let drops = Arc::new(AtomicU64::new(0));
        let [killed, spared] = [(); 2].map(|()| {
            let counted = Counted(Arc::clone(&drops));
            start(&machine, move || {
                thread::sleep(10 * SECOND);
                drop(counted);
            })
        });
        killed.kill();
        thread::sleep(HOUR);
        assert_eq!(killed.exit_status(), Some(Process::KILLED));
        assert_eq!(spared.exit_status(), Some(0));
        assert_eq!(drops.load(Ordering::Relaxed), 1);
    });
    ended.unwrap();
}

#[test]
fn a_process_whose_main_panics_ends_with_status_101() {
    let status = simulate(1, |world| start(&machine(world), || panic!("on purpose")).exit_status());
    assert_eq!(status, Ok(Some(101)));
}

#[test]
fn a_paused_process_makes_no_step() {
    let ended = simulate(1, |world| {
        let steps = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&steps);
        let process = start(&machine(world), move || {
            loop {
                counter.fetch_add(1, Ordering::Relaxed);
                thread::sleep(SECOND / 10);
            }
        });
        process.pause();
        let before = steps.load(Ordering::Relaxed);
        thread::sleep(HOUR);
        assert_eq!(steps.load(Ordering::Relaxed), before);
        process.resume();
        thread::sleep(SECOND);
        assert_eq!(steps.load(Ordering::Relaxed), before + 10);
    });
    ended.unwrap();
}
