//! Two clients of the text protocol on a topic of their own: one sends PUT, and one sends GET.
//!
//! The checker judges them as in a playbook, except for repeated records. It would excuse those
//! only after a lost reply, but a cursor also goes back if its node fails between two commands.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeSet,
    time::Duration,
};

use futures::future::try_join;
use walrus_checker::entry::{Entry, Promise, Span};
use walrus_wire::text::Reply;

use super::job::Job;
use crate::{
    clients::{
        error::Error,
        reading::{known_bounds, read_range},
        text::TextClient,
        witness::{Purpose, Reader, Writer},
    },
    outcome::Rule,
    run::Phase,
    scenario::workloads::Isolation,
};

const PARTITION: i32 = 0;
/// The writer sends this many records quickly, so that GET returns most before the first event.
const QUICK_RECORDS: usize = 60;
/// A record that was lost between two nodes returns after 5 s. A delayed GET may take it once more.
const EMPTY_FOR: Duration = Duration::from_secs(12);
/// The events count their time from a slightly earlier moment than this workload.
const EVENT_MARGIN_MS: u64 = 100;

struct Queue<'a> {
    job: &'a Job,
    /// No event begins before this time, so GET must return no record twice.
    quiet_until: Duration,
    /// The payloads whose PUT has the reply `OK`.
    acked: RefCell<BTreeSet<Vec<u8>>>,
    is_written: Cell<bool>,
}

pub(super) async fn work(job: &Job) -> Result<(), Error> {
    let events = job.run.scenario.events.iter();
    let quiet_for = events.map(|event| event.at_ms.saturating_sub(EVENT_MARGIN_MS)).min();
    let queue = Queue {
        job,
        quiet_until: quiet_for
            .map_or(Duration::MAX, |ms| job.run.now() + Duration::from_millis(ms)),
        acked: RefCell::default(),
        is_written: Cell::new(false),
    };
    Box::pin(create_topic(job)).await?;
    try_join(Box::pin(queue.put()), Box::pin(queue.get())).await?;
    Box::pin(read_back(job)).await
}

/// REGISTER would leave the retention on.
async fn create_topic(job: &Job) -> Result<(), Error> {
    job.run.history.record_first(Entry::Retained { t: 0, topic: job.name.clone() });
    let configs = [("segment.ms", "5000"), ("walrus.rollover.leader", "rotate")];
    job.create_topic(&job.name, 1, &configs).await
}

impl Queue<'_> {
    /// Ends with the first acknowledged record after the faults.
    async fn put(&self) -> Result<(), Error> {
        let topic = &self.job.name;
        let mut client = TextClient::new(self.job.session());
        let mut writer = Writer::new(&client.session, topic, Promise::Once);
        while !self.is_written.get() {
            let is_last = self.job.has_reached(Phase::Healed);
            let span = writer.sends_plain(PARTITION);
            let payload = payload_of(span);
            match client.ask(&format!("PUT {topic} {payload}")).await {
                Ok(frame) if Reply::parse(&frame) == Some(Reply::Ok) => {
                    writer.put(span);
                    self.acked.borrow_mut().insert(payload.into_bytes());
                    self.is_written.set(is_last);
                }
                Ok(frame) => return Err(unexpected("PUT", &frame)),
                Err(why) => {
                    // The record may be stored behind later ones, so those get another writer.
                    writer.unknown(span);
                    writer = Writer::new(&client.session, topic, Promise::Once);
                    client.session.back_off(why).await?;
                }
            }
            let pause_ms = if self.acked.borrow().len() < QUICK_RECORDS { 20 } else { 400 };
            client.session.pause(0, pause_ms).await;
        }
        Ok(())
    }

    /// Ends when it has all acknowledged records, or the queue stays empty after the last PUT.
    async fn get(&self) -> Result<(), Error> {
        let Job { run, name, .. } = self.job;
        let mut client = TextClient::new(self.job.session());
        let reader = Reader::new(&client.session, name, Isolation::Committed, Purpose::Alone);
        let mut returned = BTreeSet::new();
        let mut empty_since = None;
        loop {
            let was_written = self.is_written.get();
            let asked_at = run.now();
            let frame = match client.ask(&format!("GET {name}")).await {
                Ok(frame) => frame,
                Err(why) => {
                    if matches!(why, Error::Unanswered(_)) {
                        reader.unanswered();
                    }
                    empty_since = None;
                    client.session.back_off(why).await?;
                    continue;
                }
            };
            if let Some(Reply::Payload(payload)) = Reply::parse(&frame) {
                let span = span_of(payload).ok_or_else(|| unexpected("GET", &frame))?;
                if returned.insert(payload.to_vec()) {
                    run.count("text: records returned", 1);
                    reader.got(span);
                } else {
                    self.judge_repeat(span);
                }
                empty_since = None;
                continue;
            }
            if Reply::parse(&frame) != Some(Reply::Empty) {
                return Err(unexpected("GET", &frame));
            }
            if was_written {
                let since = *empty_since.get_or_insert(run.now());
                if self.acked.borrow().is_subset(&returned) || asked_at >= since + EMPTY_FOR {
                    reader.emptied();
                    return Ok(());
                }
            }
            client.session.pause(100, 600).await;
        }
    }

    fn judge_repeat(&self, span: Span) {
        let Job { run, name, .. } = self.job;
        if run.now() < self.quiet_until {
            let payload = payload_of(span);
            let what = format!("{name}: GET has returned \"{payload}\" twice before any event");
            run.fail(Rule::History.broken(what));
        }
        run.count("text: records returned again", 1);
    }
}

/// Reads the topic with Kafka's protocol, as its last reader.
async fn read_back(job: &Job) -> Result<(), Error> {
    let isolation = Isolation::Committed;
    let mut session = job.session();
    let reader = Reader::new(&session, &job.name, isolation, Purpose::Last);
    let asked = job.run.micros();
    let offsets = known_bounds(&mut session, &job.name, PARTITION, isolation).await?;
    reader.bounds(PARTITION, &offsets, asked);
    reader.starts(PARTITION, offsets.start);
    for mut record in read_range(&mut session, &job.name, PARTITION, isolation, offsets).await? {
        record.origin = record.value.as_deref().and_then(span_of);
        reader.read(&record);
    }
    reader.stops(PARTITION);
    Ok(())
}

fn payload_of(span: Span) -> String {
    format!("{} {}", span.writer, span.seq)
}

fn span_of(payload: &[u8]) -> Option<Span> {
    let (writer, seq) = str::from_utf8(payload).ok()?.split_once(' ')?;
    Some(Span {
        writer: writer.parse().ok()?,
        partition: PARTITION,
        seq: seq.parse().ok()?,
        count: 1,
    })
}

fn unexpected(command: &str, frame: &[u8]) -> Error {
    Error::Invalid(format!("{command} has the reply \"{}\"", frame.escape_ascii()))
}
