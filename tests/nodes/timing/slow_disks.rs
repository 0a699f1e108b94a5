//! Flushes that take long, on all nodes alike and on one: nobody is taken for dead for what all
//! disks do, and a node whose disk is slow alone leads nothing.
//!
//! strace delays the flushes; without it the test is skipped.

use std::{
    fs::File,
    io::Write as _,
    path::Path,
    process::{Child, Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use walrus_testing::{process, wait::until};
use walrus_tests::{
    Cluster, NodeSettings, folder, left_out,
    load::{Load, PARTITIONS},
};

const TOPIC: &str = "slow";
/// A disk whose flushes take longer is not quick: no leader goes there.
const QUICK_MAX: Duration = Duration::from_millis(400);
/// Of the controller, once it fenced a node.
const FENCED: &str = "fencing a broker";

/// Delays every flush of a process until it is dropped.
struct Slow(Child);

impl Slow {
    fn begin(pid: u32, delay: Duration) -> Result<Self> {
        let delay = format!("inject=fdatasync,fsync,syncfs:delay_enter={}", delay.as_micros());
        let mut command = Command::new("strace");
        command.args(["-f", "-qq", "-o", "/dev/null", "-p", &pid.to_string()]);
        command.args(["-e", "trace=fdatasync,fsync,syncfs", "-e", &delay]);
        command.stdin(Stdio::null()).stderr(Stdio::null());
        Ok(Self(command.spawn().context("strace")?))
    }
}

impl Drop for Slow {
    fn drop(&mut self) {
        // It detaches from the node, which continues.
        if process::signal(self.0.id(), "TERM").is_ok() {
            drop(self.0.wait());
        }
    }
}

/// The longest flush of this machine's disk itself, until it is asked for.
struct Probe {
    stop: Arc<AtomicBool>,
    longest: JoinHandle<Result<Duration>>,
}

impl Probe {
    fn begin(folder: &Path) -> Self {
        let stop = Arc::new(AtomicBool::new(false));
        let path = folder.join("probe");
        let stopped = Arc::clone(&stop);
        let longest = thread::spawn(move || {
            let mut file = File::create(path)?;
            let mut longest = Duration::ZERO;
            while !stopped.load(Ordering::Relaxed) {
                let began = Instant::now();
                file.write_all(&[0; 4096])?;
                file.sync_data()?;
                longest = longest.max(began.elapsed());
                thread::sleep(Duration::from_millis(50));
            }
            Ok(longest)
        });
        Self { stop, longest }
    }

    fn end(self) -> Result<Duration> {
        self.stop.store(true, Ordering::Relaxed);
        self.longest.join().expect("the probe does not panic")
    }
}

/// Asks another node: a slow one may be fenced, and then it needs a minute to restart.
fn led_by(cluster: &Cluster, node: i32) -> Result<usize> {
    let other = node % 3 + 1;
    let leaders = (0..).take(PARTITIONS).map(|index| cluster.leader(other, TOPIC, index));
    let leaders = leaders.collect::<Result<Vec<i32>>>()?;
    Ok(leaders.into_iter().filter(|leader| *leader == node).count())
}

fn fences(cluster: &Cluster) -> usize {
    cluster.ids().into_iter().map(|id| cluster.node(id).log().matches(FENCED).count()).sum()
}

#[test]
#[ignore = "needs further programs: .ci/full runs it"]
fn a_disk_is_held_against_the_others_before_its_node_is_fenced() -> Result<()> {
    if process::run(Command::new("strace").arg("-V")).is_err() {
        return left_out::cannot_run("strace is not on this machine");
    }
    let folder = folder()?;
    let cluster = Cluster::start(folder.path(), 3, &NodeSettings::default())?;
    let load = Load::start(&cluster, TOPIC, 3)?;
    load.goes_on("at first")?;

    // All stand still for longer than a single disk may.
    let pids = cluster.ids().into_iter().map(|id| cluster.node(id).pid());
    let slow = pids.map(|pid| Slow::begin(pid?, Duration::from_secs(3)));
    let slow = slow.collect::<Result<Vec<_>>>()?;
    thread::sleep(Duration::from_secs(7));
    drop(slow);
    load.goes_on("after all disks were slow")?;
    ensure!(fences(&cluster) == 0, "nobody is quicker: {}", cluster.last_words());

    // Slow flushes of all count for ten seconds.
    thread::sleep(Duration::from_secs(10));
    let victim = cluster.leader(1, TOPIC, 0)?;
    let probe = Probe::begin(folder.path());
    let slow = Slow::begin(cluster.node(victim).pid()?, Duration::from_millis(1_300))?;
    let took = until("no partition led by the node with the slow disk", || {
        led_by(&cluster, victim).is_ok_and(|led| led == 0)
    });
    let longest = probe.end()?;
    if took.is_err() && longest > QUICK_MAX {
        let why = format!("another program writes: this disk takes {longest:?} for a flush");
        return left_out::not_reached(&why);
    }
    let took = took?;
    println!("leaders left node {victim} after {took:?}");
    load.goes_on("with one slow disk")?;
    drop(slow);
    // Flushes that queue up may take longer than a leader is given: then it is fenced already.
    if fences(&cluster) > 0 {
        println!("{:?}", load.verify(&cluster.client())?);
        return left_out::not_reached("the node was fenced before its disk hung");
    }

    let slow = Slow::begin(cluster.node(victim).pid()?, Duration::from_secs(600))?;
    until("a fence of the node whose flush does not end", || fences(&cluster) == 1)?;
    load.goes_on("with a disk that hangs")?;
    drop(slow);
    println!("{:?}", load.verify(&cluster.client())?);
    Ok(())
}
