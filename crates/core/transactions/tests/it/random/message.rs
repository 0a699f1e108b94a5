//! What producers, the coordinator and leaders send each other.

use walrus_transactions::{Protocol, TransactionError};
use walrus_types::{
    Offset,
    marker::{Ending, Marker, Producer},
};

pub(crate) const IDS: [&str; 2] = ["a", "b"];
pub(crate) const PARTITIONS: usize = 2;
pub(crate) const TIMEOUT_MS: i32 = 600;

/// The sender of a request. It sends each one, also a repeated one, on a new connection.
#[derive(Debug, Clone, Copy)]
pub(crate) struct From {
    pub(crate) client: usize,
    pub(crate) id: &'static str,
    pub(crate) connection: u64,
    pub(crate) protocol: Protocol,
}

/// One record: the number of its transaction, and its place in it.
pub(crate) type Value = (usize, usize);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Batch {
    pub(crate) from: From,
    pub(crate) producer: Producer,
    pub(crate) partition: usize,
    pub(crate) sequence: i32,
    pub(crate) value: Value,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Request {
    Init(Option<Producer>),
    Add(Producer, usize),
    End(Producer, Ending),
}

/// A batch that waits for the coordinator, with the leader epoch and the log end of that moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Parked {
    pub(crate) batch: Batch,
    pub(crate) leader_epoch: i32,
    pub(crate) asked_at: Offset,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Order {
    pub(crate) id: &'static str,
    pub(crate) producer: Producer,
    pub(crate) marker: Marker,
    pub(crate) serial: i64,
    pub(crate) partition: usize,
    pub(crate) leader_epoch: i32,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Message {
    /// To the coordinator, also if that has moved away and back when the request arrives.
    Request(From, Request),
    Produce(Batch),
    /// A refused batch has the error `NotInTransaction`.
    Response(From, Result<Option<Producer>, TransactionError>),
    Confirm(Parked),
    Confirmed(Parked, Result<i64, TransactionError>),
    Marker(Order),
    Marked(Order),
}
