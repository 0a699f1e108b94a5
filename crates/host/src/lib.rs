//! The way of a node to its machine.
//!
//! Each function uses the real machine, or the [`machine::Machine`] that a simulation has installed.
//! No other crate knows which. `crates/node/clippy.toml` forbids the functions that these replace.
//!
//! Threads, locks, `Instant` and timers are those of the standard library and of tokio. They reach
//! the kernel through the C library, whose functions the simulation defines itself. Sockets, files
//! and the calls of rustix cannot be replaced there, and neither can the state in a `static`.
//!
//! Three things stay real in a simulation: files of certificates and keys, the log file of
//! the process, and the download of OAuth key sets.
//!
//! `walrusctl` and `walrus-tui` use this crate on other systems too. There it lacks the parts that
//! need Linux, which only a node uses. The bucket is in `walrus-host-bucket`.

pub mod clock;
pub mod fs;
pub mod machine;
pub mod net;
mod per_process;
pub mod process;
pub mod random;
mod threads;

pub use per_process::PerProcess;
pub use threads::{local_runtime, runtime, spawn_blocking, spawn_blocking_in};
