//! The WAL records: log entry, vote, truncation, purge, move to files, rewritten entries.
//!
//! ```text
//!  kind 16  log entry   u8   0 blank, 1 command, 2 membership
//!                       u64  term            ┐
//!                       16B  storage id      │ of the leader that proposed it
//!                       u64  index           ┘
//!                       u64  committed index at that time, all ones for none
//!                       body: nothing, the command's bytes, postcard of the membership
//!  kind 17  vote        postcard of the vote
//!  kind 18  truncate    u64  entries from this index on are gone
//!  kind 19  purge       term, storage id, index: entries up to here are gone
//!  kind 20  filed       u64  entries up to this index are in files (`files.rs`)
//!  kind 21  rewritten   body: postcard of a list of entries, which replace those from the first
//!                       one on (`rewrite.rs`; from feature level 4 on)
//! ```
//!
//! Numbers are little-endian. The committed index is part of the entries, because it is not worth a
//! flush of its own.

use std::io;

use bytes::Bytes;
use openraft::entry::RaftEntry as _;
use uuid::Uuid;
use walrus_metadata::Malformed;
use walrus_storage::wal::{self, EntryHead, KIND_FIRST, Replayed, ReplayedBody};

use crate::types::{Entry, LeaderId, LogId, Payload, Proposal, RaftId, Vote};

const LOG: u8 = KIND_FIRST;
const VOTE: u8 = KIND_FIRST + 1;
const TRUNCATE: u8 = KIND_FIRST + 2;
const PURGE: u8 = KIND_FIRST + 3;
const FILED: u8 = KIND_FIRST + 4;
const REWRITTEN: u8 = KIND_FIRST + 5;

const BLANK: u8 = 0;
const COMMAND: u8 = 1;
const MEMBERSHIP: u8 = 2;

const NOT_COMMITTED: u64 = u64::MAX;

#[derive(Debug)]
pub(super) enum Record {
    Log {
        entry: Entry,
        committed: Option<u64>,
    },
    /// The entry was durable but its body is damaged.
    LostLog(LogId),
    Vote(Vote),
    TruncateFrom(u64),
    PurgeTo(LogId),
    FiledTo(u64),
    Rewritten(Vec<Entry>),
    /// The record was durable but its body is damaged.
    LostRewritten,
}

pub(super) fn log(entry: &Entry, committed: Option<u64>) -> wal::Entry {
    let (payload, body) = match &entry.payload {
        Payload::Blank => (BLANK, Bytes::new()),
        Payload::Normal(Proposal(bytes)) => (COMMAND, bytes.clone()),
        Payload::Membership(membership) => {
            let bytes = postcard::to_vec(membership).expect("a membership is plain data");
            (MEMBERSHIP, Bytes::from(bytes))
        }
    };
    let mut head = vec![payload];
    put_log_id(&mut head, &entry.log_id());
    head.extend(committed.unwrap_or(NOT_COMMITTED).to_le_bytes());
    wal::Entry { kind: LOG, head: EntryHead::new(&head), body }
}

pub(super) fn vote(vote: &Vote) -> wal::Entry {
    bare(VOTE, &postcard::to_vec(vote).expect("a vote is plain data"))
}

pub(super) fn truncate_from(index: u64) -> wal::Entry {
    bare(TRUNCATE, &index.to_le_bytes())
}

pub(super) fn purge_to(log_id: &LogId) -> wal::Entry {
    let mut head = Vec::new();
    put_log_id(&mut head, log_id);
    bare(PURGE, &head)
}

pub(super) fn filed_to(index: u64) -> wal::Entry {
    bare(FILED, &index.to_le_bytes())
}

pub(super) fn rewritten(entries: &[Entry]) -> wal::Entry {
    let body = postcard::to_vec(entries).expect("entries are plain data");
    wal::Entry { kind: REWRITTEN, head: EntryHead::new(&[]), body: Bytes::from(body) }
}

fn bare(kind: u8, head: &[u8]) -> wal::Entry {
    wal::Entry { kind, head: EntryHead::new(head), body: Bytes::new() }
}

/// Decodes a record. Its head has a checksum, so a head that does not parse was written by another
/// program or version.
pub(super) fn read(replayed: &Replayed<'_>) -> io::Result<Record> {
    let mut head = replayed.head;
    let record = match replayed.kind {
        LOG => {
            let payload = take::<1>(&mut head)?[0];
            let log_id = take_log_id(&mut head)?;
            let committed = Some(take_u64(&mut head)?).filter(|index| *index != NOT_COMMITTED);
            match replayed.body {
                ReplayedBody::Intact(body) => {
                    let payload = read_payload(payload, body)?;
                    Record::Log { entry: Entry::new(log_id, payload), committed }
                }
                ReplayedBody::Damaged { .. } => Record::LostLog(log_id),
            }
        }
        VOTE => {
            let (vote, rest) = postcard::take_from_bytes(head).map_err(malformed)?;
            head = rest;
            Record::Vote(vote)
        }
        TRUNCATE => Record::TruncateFrom(take_u64(&mut head)?),
        PURGE => Record::PurgeTo(take_log_id(&mut head)?),
        FILED => Record::FiledTo(take_u64(&mut head)?),
        REWRITTEN => match replayed.body {
            ReplayedBody::Intact(body) => {
                Record::Rewritten(postcard::from_bytes(body).map_err(malformed)?)
            }
            ReplayedBody::Damaged { .. } => Record::LostRewritten,
        },
        kind => {
            return Err(invalid(format!(
                "the metadata log has a record of unknown kind {kind}; was it written by a newer version?"
            )));
        }
    };
    if head.is_empty() {
        Ok(record)
    } else {
        Err(invalid("a record of the metadata log has trailing bytes"))
    }
}

fn read_payload(payload: u8, body: &Bytes) -> io::Result<Payload> {
    match payload {
        BLANK => Ok(Payload::Blank),
        // A copy, because a slice would keep the whole WAL group in memory.
        COMMAND => Ok(Payload::Normal(Proposal(Bytes::copy_from_slice(body)))),
        MEMBERSHIP => postcard::from_bytes(body).map(Payload::Membership).map_err(malformed),
        other => Err(invalid(format!(
            "the metadata log has an entry of unknown kind {other}; was it written by a newer version?"
        ))),
    }
}

fn put_log_id(to: &mut Vec<u8>, log_id: &LogId) {
    to.extend(log_id.leader_id.term.to_le_bytes());
    to.extend(log_id.leader_id.node_id.0.as_bytes());
    to.extend(log_id.index.to_le_bytes());
}

fn take_log_id(from: &mut &[u8]) -> io::Result<LogId> {
    let term = take_u64(from)?;
    let node_id = RaftId(Uuid::from_bytes(*take::<16>(from)?));
    let index = take_u64(from)?;
    Ok(LogId::new(LeaderId { term, node_id }, index))
}

fn take_u64(from: &mut &[u8]) -> io::Result<u64> {
    take::<8>(from).map(|bytes| u64::from_le_bytes(*bytes))
}

fn take<'a, const N: usize>(from: &mut &'a [u8]) -> io::Result<&'a [u8; N]> {
    let (bytes, rest) = from
        .split_first_chunk()
        .ok_or_else(|| invalid("a record of the metadata log is truncated"))?;
    *from = rest;
    Ok(bytes)
}

fn malformed(why: impl Into<Malformed>) -> io::Error {
    invalid(why.into())
}

fn invalid(what: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}
