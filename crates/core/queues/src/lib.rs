//! A queue is one share group (KIP-932) on one partition.
//!
//! ```text
//!              acquire                accept
//!  Available ──────────> Acquired ──────────────────────────────────> finished
//!      ^                    │  │     reject, or last attempt             ^
//!      └────────────────────┘  └──────────────────────────> Archiving ───┘
//!       release, expiry, end of the session                     its dead letter is committed
//! ```
//!
//! The leader of the partition has the [`Queue`]. The coordinator of the group keeps its [`Saved`]
//! form in a [`Stored`], which only the leader with the newest claim can change. Both list the
//! unfinished records alone, so a record that is held for long takes one place and stalls nothing.

#![warn(clippy::float_arithmetic)]

mod acknowledge;
mod acquire;
mod queue;
mod rules;
mod saved;

pub use acknowledge::{Refused, Verdict, Verdicts};
pub use acquire::{Delivery, Demand, Read};
pub use queue::{Now, Queue, Run, State};
pub use rules::{DELAY_MS_MAX, Isolation, Reset, Rules, UNFINISHED_MAX};
pub use saved::{Cause, Fenced, Saved, Stored, Totals};
