//! Reads partitions to their ends.

use std::{ops::Range, rc::Rc};

use super::{
    consumer::Consumer,
    error::Error,
    offsets::{LATEST, Position, bounds, list_offset},
    records::Record,
    session::Session,
    witness::{Purpose, Reader},
};
use crate::{
    outcome::Failure,
    run::Run,
    scenario::workloads::{Fetching, Isolation},
};

/// Reads every topic of the scenario as its last reader.
pub(crate) async fn read_back(run: Rc<Run>) -> Result<(), Failure> {
    let mut session = Session::new(&run, &run.cluster, "the last read");
    for topic in &run.scenario.topics {
        read_last(&mut session, &topic.name).await?;
    }
    Ok(())
}

/// Reads a topic as the last reader of the history, as soon as its open transactions have ended.
async fn read_last(session: &mut Session, topic: &str) -> Result<(), Error> {
    let isolation = Isolation::Committed;
    let reader = Reader::new(session, topic, isolation, Purpose::Last);
    let mut consumer = Consumer::new(topic, Fetching::plain(isolation), Some(reader.clone()));
    let routes = session.persist(async |session| session.routes(topic).await.cloned()).await?;
    for partition in routes.leaders.into_keys() {
        stable_end(session, topic, partition).await?;
        let asked = session.run.micros();
        let offsets = known_bounds(session, topic, partition, isolation).await?;
        reader.bounds(partition, &offsets, asked);
        consumer.seek(partition, Position::at(offsets.start));
        while consumer.is_before(partition, offsets.end) {
            consumer.poll(session).await?;
        }
        consumer.stop(partition);
    }
    Ok(())
}

/// The records that a partition has now. This writes nothing to the history.
pub(crate) async fn read_all(
    session: &mut Session,
    topic: &str,
    partition: i32,
    isolation: Isolation,
) -> Result<Vec<Record>, Error> {
    let offsets = known_bounds(session, topic, partition, isolation).await?;
    read_range(session, topic, partition, isolation, offsets).await
}

pub(super) async fn read_range(
    session: &mut Session,
    topic: &str,
    partition: i32,
    isolation: Isolation,
    offsets: Range<i64>,
) -> Result<Vec<Record>, Error> {
    let mut consumer = Consumer::new(topic, Fetching::plain(isolation), None);
    consumer.seek(partition, Position::at(offsets.start));
    let mut records = Vec::new();
    while consumer.is_before(partition, offsets.end) {
        records.extend(consumer.poll(session).await?);
    }
    records.retain(|record| record.offset < offsets.end);
    Ok(records)
}

/// Reads `stable` with `read_committed`. Returns `None` if the last stable offset falls to the log
/// start meanwhile: a new leader may know a transaction that began in deleted records.
pub(crate) async fn read_stable(
    session: &mut Session,
    topic: &str,
    partition: i32,
    stable: &Range<i64>,
) -> Result<Option<Vec<Record>>, Error> {
    let isolation = Isolation::Committed;
    let mut consumer = Consumer::new(topic, Fetching::plain(isolation), None);
    consumer.seek(partition, Position::at(stable.start));
    let mut records = Vec::new();
    while consumer.is_before(partition, stable.end) {
        let end = known_bounds(session, topic, partition, isolation).await?.end;
        if end < stable.end {
            // The start may advance at any time, so it is requested after the end.
            let start = known_bounds(session, topic, partition, isolation).await?.start;
            if start == 0 || end > start {
                return Err(Error::Invalid(format!(
                    "the last stable offset of {topic}/{partition} goes back from {} to {end}",
                    stable.end
                )));
            }
            session.count("retention: last stable offsets that fall to the log start");
            return Ok(None);
        }
        records.extend(consumer.poll(session).await?);
    }
    records.retain(|record| record.offset < stable.end);
    Ok(Some(records))
}

pub(crate) async fn known_bounds(
    session: &mut Session,
    topic: &str,
    partition: i32,
    isolation: Isolation,
) -> Result<Range<i64>, Error> {
    session.persist(async |session| bounds(session, topic, partition, isolation).await).await
}

/// Waits until the partition has no open transaction, and returns its end.
pub(super) async fn stable_end(
    session: &mut Session,
    topic: &str,
    partition: i32,
) -> Result<i64, Error> {
    session.persist(async |session| end_if_stable(session, topic, partition).await).await
}

async fn end_if_stable(session: &mut Session, topic: &str, partition: i32) -> Result<i64, Error> {
    let end = list_offset(session, topic, partition, Isolation::Uncommitted, LATEST).await?;
    let stable = list_offset(session, topic, partition, Isolation::Committed, LATEST).await?;
    if stable < end {
        let why = format!("{topic}/{partition} ends at {end}, but is only stable up to {stable}");
        return Err(Error::Excused(why));
    }
    Ok(stable)
}
