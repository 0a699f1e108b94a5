//! Simulated machines, on which the code of a node runs unchanged. One seed decides everything.
//!
//! Threads are real, but only one of them runs at a time. When it has to wait, `schedule.rs` picks
//! the next one, and moves the clock to the moment at which that is due. Computing takes no
//! simulated time, and waiting takes no real time.
//!
//! ```text
//!  a node:    std, tokio, parking_lot             walrus-host
//!                      │                               │
//!  here:      c_library.rs                        host.rs
//!             threads, locks, clocks, getrandom   sockets, files, bucket, signals
//!                      │                               │
//!             threads.rs, schedule.rs             network/, disks/, bucket.rs
//! ```
//!
//! A killed [`Process`] is never scheduled again. So no destructor runs, as after `kill -9`, and its
//! memory is not freed. Each simulation should therefore have a program run of its own.

mod bucket;
mod c_library;
mod cpu;
mod disks;
mod host;
mod machine;
mod network;
mod process;
mod schedule;
mod start;
mod threads;
mod timeline;
mod world;

pub use bucket::{Bucket, BucketFaults};
pub use cpu::CPU_PERIOD;
pub use disks::{Drive, DriveFaults, Snapshot};
pub use machine::Machine;
pub use network::{Firewall, Link};
pub use process::Process;
pub use start::{Stuck, simulate};
pub use world::World;
