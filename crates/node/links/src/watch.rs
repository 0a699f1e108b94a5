//! Watches the source of a promoted partition for records that were written there after the cut.
//!
//! Such records are missing here. A second site is the exception: it gets copies of our records.

use tokio::time::sleep;
use walrus_kafka_client::{At, Isolation};
use walrus_link::compare;
use walrus_types::Offset;

use crate::{
    source::{Contact, Halt},
    worker::{PATIENCE, Worker, read},
};

/// Returns only when something fails.
pub(crate) async fn run(worker: &Worker) -> Result<(), Halt> {
    let (contact, located) = worker.locate().await?;
    let session = worker.source.session(&contact, located.leader);
    let cut = worker.chain()?.link_cut().unwrap_or(Offset::ZERO);
    let mut known_end = cut;
    let mut at_once = true;
    loop {
        // The response is dropped at once, because the session's memory is held with it.
        let fetched = session.fetch(&located, known_end, at_once).await;
        let fetched = fetched.map(|answer| answer.high_watermark).map_err(Halt::from);
        at_once = false;
        let end = match fetched {
            Err(Halt::OutOfRange(_)) => {
                sleep(PATIENCE).await;
                contact.client.offset(&located.topic, located.index, At::End).await?
            }
            other => other?,
        };
        // Without topic ids, only its records show that a shorter topic was created again.
        let may_be_recreated = located.id.is_nil() && end > Offset::ZERO && end < cut;
        let has_foreign =
            (end > cut || may_be_recreated) && !ends_with_our_record(worker, &contact, end).await?;
        // This comes first, because offsets of groups are copied up to the end that is noted next.
        worker.state.progress.lock().has_foreign = has_foreign;
        worker.note_success(&contact, &located, end, 0);
        if end != known_end {
            known_end = end;
            // A source that keeps growing is not followed batch by batch.
            sleep(PATIENCE).await;
        }
    }
}

/// Whether the last record of a source that ends at `end` is a copy of ours.
async fn ends_with_our_record(
    worker: &Worker,
    contact: &Contact,
    end: Offset,
) -> Result<bool, Halt> {
    let partition = worker.partition().await?;
    let last = end.plus(-1);
    let marks = partition.marks();
    let topic = &*worker.topic_name;
    let index = worker.id.partition.0;
    let source_start = contact.client.offset(topic, index, At::Beginning).await?;
    let in_both = marks.log_start.max(source_start)..marks.high_watermark;
    if !in_both.contains(&last) {
        return Ok(end == marks.high_watermark);
    }
    let theirs = contact.client.fetch(topic, index, last, 1, Isolation::Uncommitted).await?;
    let ours = read(&worker.links.broker, &partition, last, 1).await?;
    // A mirror has a greater epoch than its source. Only then may compaction explain a difference.
    let mirrors_us = contact.locate(&worker.topic()?.topic, index)?.epoch > marks.epoch.0;
    let is_compacted = mirrors_us && worker.topic()?.config.cleanup.compact;
    Ok(compare::overlap([&theirs.batches, &ours], last, is_compacted).is_ok())
}
