//! Clients of the text protocol: some send PUT at a steady rate, and as many send GET.
//!
//! A client sends one command at a time. If a PUT has no response, its record may still be stored
//! later. So the client continues as a new writer in the history, whose records have their own
//! order.

use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use walrus_checker::entry::{Entry, Promise, Span};
use walrus_playbook::spec::Text;

use super::journal::Book;
use super::link::Link;
use super::shared::{ASK_AGAIN, SETTLE_MAX, Work};
use crate::pace::Pace;
use crate::payload::Payloads;
use crate::verify::{ValueId, fresh_run};

const VALUE_BYTES: usize = 100;
/// The pause after a GET without a record.
const EMPTY: Duration = Duration::from_millis(20);
/// A topic of the text protocol has one partition.
const PARTITION: i32 = 0;

/// Writes records until the workload ends. `putting` is the number of clients that still write.
pub(super) fn put(work: &Work, text: &Text, number: u32, putting: &AtomicU32) -> Result<()> {
    let done = put_until_end(work, text, number);
    putting.fetch_sub(1, Ordering::AcqRel);
    done
}

fn put_until_end(work: &Work, text: &Text, number: u32) -> Result<()> {
    let Some(mut link) = register(work, text, number)? else { return Ok(()) };
    let book = work.journal.book();
    let began_us = work.clock.now_us();
    let pace = Pace::PerSecond(text.rate.max(1));
    let mut filling = Payloads::new(VALUE_BYTES, 1);
    let mut writer = new_writer(work, text, &book);
    let mut seq = 0;
    let mut index = u64::from(number);
    let mut value = Vec::new();
    let mut command = Vec::new();
    while !work.ending.has_begun() {
        let due_us = began_us + pace.due_ns(index).unwrap_or_default() / 1000;
        let wait_us = due_us.saturating_sub(work.clock.now_us());
        if wait_us > 0 {
            work.ending.wait(Duration::from_micros(wait_us));
            continue;
        }
        if !link.connect() {
            work.ending.wait(ASK_AGAIN);
            continue;
        }
        let id = ValueId { run: writer, partition: PARTITION, seq };
        id.encode_over(&mut value, filling.next_value(), VALUE_BYTES);
        command.clear();
        command.extend_from_slice(format!("PUT {} ", text.topic).as_bytes());
        command.extend_from_slice(&value);
        work.tally.sent(PARTITION, due_us);
        let span = Span { writer, partition: PARTITION, seq, count: 1 };
        match link.ask(&command) {
            Ok(reply) if reply == b"OK" => {
                let t = book.note_in(PARTITION, |t| Entry::Acked { t, span, o: None });
                work.tally.acked(PARTITION, due_us, t);
                seq += 1;
            }
            failed => {
                let why = failed.map_or_else(
                    |error| format!("{error:#}"),
                    |reply| String::from_utf8_lossy(&reply).into_owned(),
                );
                book.note_in(PARTITION, |t| Entry::Unknown { t, span, why });
                work.tally.unknown(PARTITION);
                writer = new_writer(work, text, &book);
                seq = 0;
            }
        }
        index += u64::from(text.clients);
    }
    Ok(())
}

/// Reads records until the workload has ended and the queue is empty.
pub(super) fn get(work: &Work, text: &Text, number: u32, putting: &AtomicU32) -> Result<()> {
    let Some(mut link) = register(work, text, number)? else { return Ok(()) };
    let r = fresh_run();
    let book = work.journal.book();
    let workload = work.name.clone();
    let topic = text.topic.clone();
    book.note(|t| Entry::Reader { t, id: r, workload, topic, group: None, last: false });
    let command = format!("GET {}", text.topic).into_bytes();
    let mut until: Option<Instant> = None;
    while until.is_none_or(|until| Instant::now() < until) {
        if work.ending.has_begun() {
            until.get_or_insert(Instant::now() + SETTLE_MAX);
        }
        if !link.connect() {
            thread::sleep(ASK_AGAIN);
            continue;
        }
        // Read this before sending GET: records of a concurrent PUT may be missing in the response.
        let all_put = putting.load(Ordering::Acquire) == 0;
        match link.ask(&command) {
            Ok(reply) if reply == b"EMPTY" => {
                if all_put {
                    book.note(|t| Entry::Emptied { t, r });
                    return Ok(());
                }
                thread::sleep(EMPTY);
            }
            Ok(reply) => match reply.strip_prefix(b"OK ") {
                Some(value) => received(work, &book, r, value),
                None => thread::sleep(ASK_AGAIN),
            },
            Err(_) => book.note(|t| Entry::Unanswered { t, r }),
        }
    }
    Ok(())
}

fn received(work: &Work, book: &Book, r: u64, value: &[u8]) {
    book.note_in(PARTITION, |t| match ValueId::decode(value) {
        Some(ValueId { run: writer, partition, seq }) => {
            Entry::Read { t, r, span: Span { writer, partition, seq, count: 1 }, o: None }
        }
        // The text protocol has no offsets.
        None => Entry::Foreign { t, r, p: PARTITION, o: -1 },
    });
    work.tally.handed_out();
}

fn new_writer(work: &Work, text: &Text, book: &Book) -> u64 {
    let id = fresh_run();
    let workload = work.name.clone();
    let topic = text.topic.clone();
    book.note(|t| Entry::Writer { t, id, workload, topic, promise: Promise::Once });
    id
}

/// Creates the topic. Retries until the workload ends.
fn register(work: &Work, text: &Text, number: u32) -> Result<Option<Link>> {
    let mut link = Link::new(&work.cluster, number)?;
    let command = format!("REGISTER {}", text.topic);
    while !work.ending.has_begun() {
        if link.connect() && link.ask(command.as_bytes()).is_ok_and(|reply| reply == b"OK") {
            return match work.partitions(&text.topic)? {
                Some(1) => Ok(Some(link)),
                Some(partitions) => bail!(
                    "topic {} has {partitions} partitions, but a text workload needs a topic with \
                     one: remove it from `topics` of the playbook, so that the workload creates it",
                    text.topic
                ),
                None => Ok(None),
            };
        }
        work.ending.wait(ASK_AGAIN);
    }
    Ok(None)
}
