//! Clients that use Kafka's protocol as the Java client and librdkafka do, and write the history.
//!
//! ```text
//!  workloads/                      the clients of a scenario, and their habits
//!  producer/, consumer, reading    step-by-step clients for any cluster and topic
//!  membership, offsets             the requests of groups
//!  session, connection             find the node for a request, and talk to it
//!  text                            the same for the text protocol
//!  careless                        a client that misbehaves, and writes no history
//!  records, witness, error         batches, entries of the history, and what a client survives
//! ```
//!
//! A client retries until it knows the outcome, so its caller sets the time limit. An [`Error`] that
//! reaches the caller would have ended a real client too.

mod careless;
mod connection;
mod consumer;
mod error;
mod membership;
mod offsets;
mod producer;
mod reading;
mod records;
mod session;
mod text;
mod unanswered;
mod witness;
mod workloads;

pub(crate) use self::{
    careless::Careless,
    connection::Connection,
    error::Error,
    offsets::{Committer, Position, bounds, commit_offsets, committed_offsets},
    producer::{Guarantee, Producer, Transactional},
    reading::{known_bounds, read_all, read_back, read_stable},
    records::{Record, now},
    session::Session,
    workloads::{Role, describe_topics},
};
