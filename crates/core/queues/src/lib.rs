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
//! form in a [`Stored`], which only the leader with the newest claim can change. Both list only the
//! unfinished records, so a record that is held for long takes one place and stalls nothing.
//!
//! Where to read next: `run.rs` has the states of records, and `queue.rs` what time and retention
//! do to them. `acquire.rs` gives records to members, and `acknowledge.rs` applies their verdicts.
//! `redeliver.rs` makes records available again without a verdict. `resend.rs` does so for the
//! records of dead letters, which `identity.rs` recognises and `resent.rs` remembers.

#![warn(clippy::float_arithmetic)]

mod acknowledge;
mod acquire;
mod identity;
mod now;
mod queue;
mod redeliver;
mod resend;
mod resent;
mod rules;
mod run;
mod saved;
mod verdicts;

pub use acquire::{Delivery, Demand, Read};
pub use identity::{Evidence, Fingerprint, Found, Identity};
pub use now::Now;
pub use queue::Queue;
pub use resend::{
    Candidate, Overrides, RESEND_LETTERS_MAX, Resend, ResendPlan, SkipReason, Skipped,
};
pub use resent::{LetterId, Resent};
pub use rules::{DELAY_MS_MAX, Isolation, Reset, Rules, UNFINISHED_MAX};
pub use run::{Run, State};
pub use saved::{Cause, Fenced, Saved, Stored, Totals};
pub use verdicts::{AcknowledgeType, Refused, Verdicts};
