//! Checks that acknowledged records are stored: once, in order, at their offsets, without gaps.
//!
//! [`VerifyProducer`] sends records with unique values and writes the result of each to a
//! [`history`], while the caller disturbs the brokers. Then [`read_back`] reads the topic and
//! compares the two.
//!
//! ```text
//!  producer.rs --values--> broker --values--> read.rs
//!       |                                        |
//!       +--> history.rs (acked | refused | unknown) --> check.rs --> TopicVerification
//! ```
//!
//! A record without an acknowledgement is *unknown*: it may be stored or not, and both are correct.
//! Checkers that count it as failed report errors that are none.

mod check;
mod history;
mod producer;
mod read;
mod value;

pub use check::{Anomaly, TopicVerification};
pub use history::{History, Outcome, RunInfo, Sent};
pub use producer::{VerifyProducer, VerifySettings};
pub(crate) use producer::{fresh_run, is_refusal};
pub use read::read_back;
pub(crate) use read::watermarks;
pub use value::ValueId;
