//! Passes the batches of producers to the source of a mirror, unchanged and one at a time.
//!
//! A batch is acknowledged when the link has copied it back and it is committed here. So no promotion
//! and no failover can lose it, whatever else was on its way.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::OwnedMutexGuard,
    time::{Instant, sleep, timeout_at},
};
use walrus_broker::partition::{AppendFailure, Appended};
use walrus_frontend::{
    Refusal,
    linked::{Forwarded, MirrorWrite},
};
use walrus_kafka_client::{Client, Isolation, Located, ResponseError};
use walrus_link::copy::{is_compacted_copy, is_copy};
use walrus_metadata::Metadata;
use walrus_replication::Verdict;

use crate::{
    state::{Links, Shared},
    worker::{MOMENT, committed, read},
};

const COPIED_WITHIN: Duration = Duration::from_secs(30);

pub(crate) async fn begin(links: Arc<Links>, write: MirrorWrite) -> Result<Forwarded, Refusal> {
    let broker = &links.broker;
    let id = write.partition.id();
    while Instant::now() < write.until && !write.partition.is_closed() {
        let shared = links.partitions.lock().get(&id).cloned().unwrap_or_default();
        let Ok(turn) = timeout_at(write.until, Arc::clone(&shared.forwarding).lock_owned()).await
        else {
            break;
        };
        let metadata = broker.metadata();
        let is_mirror = write.partition.is_mirror();
        match metadata.topic(id.topic).and_then(|topic| topic.mirrored_by()) {
            None if !is_mirror => return Ok(Forwarded::Promoted(write.batch)),
            None => {}
            Some(link) => {
                check(&links, &metadata, link, &write)?;
                let route = shared.progress.lock().route.clone().filter(|_| is_mirror);
                if let Some(route) = route {
                    return Ok(Forwarded::Sent(tokio::spawn(send(
                        Arc::clone(&links),
                        write,
                        shared,
                        route,
                        turn,
                    ))));
                }
            }
        }
        drop(turn);
        sleep(MOMENT).await;
    }
    refuse_next(&links, &write);
    Err(Refusal::new(
        ResponseError::NotLeaderOrFollower,
        "the link of this mirror cannot forward the batch now: see walrusctl link status",
    ))
}

fn check(
    links: &Links,
    metadata: &Metadata,
    link: &str,
    write: &MirrorWrite,
) -> Result<(), Refusal> {
    let header = &write.batch.header;
    let now = links.broker.clock.uptime();
    let why = if !links.source(metadata, link).is_some_and(|it| it.settings.forwards) {
        "write to its source until walrusctl link promote"
    } else if metadata
        .topic(write.partition.id().topic)
        .and_then(|it| it.linked())
        .is_some_and(|it| it.is_reversed)
    {
        // The source has got the earlier batches without their sequence numbers.
        "it has gone back to its source; restart the producer there"
    } else if header.is_transactional() {
        "transactions are not forwarded"
    } else if (0..metadata.links().shared_ids).contains(&header.producer_id.0) {
        "both clusters have given out this producer id; restart the producer"
    } else {
        let before = match &write.origin {
            Some(origin) => origin.before(now),
            None => links.broker.leader_context().refused.before(write.partition.id(), header, now),
        };
        return before.map_or(Ok(()), |why| Err(Refusal::from(&why)));
    };
    Err(Refusal::new(
        ResponseError::PolicyViolation,
        format!("the topic is a mirror of link {link}: {why}"),
    ))
}

/// The later batches of its producer must not overtake this one.
fn refuse_next(links: &Links, write: &MirrorWrite) {
    let why = AppendFailure::NotLeader;
    let now = links.broker.clock.uptime();
    links.broker.leader_context().refused.note(
        write.partition.id(),
        &write.batch.header,
        &why,
        now,
    );
    write.origin.iter().for_each(|origin| origin.note(&why, now));
}

async fn send(
    links: Arc<Links>,
    mut write: MirrorWrite,
    shared: Arc<Shared>,
    (client, to): (Client, Located),
    turn: OwnedMutexGuard<()>,
) -> Result<Appended, Refusal> {
    let records = write.batch.header.record_count.unsigned_abs();
    shared.progress.lock().forwarded += u64::from(records);
    let high_watermark_before = write.partition.marks().high_watermark;
    let sent = client.produce_batch(&to, std::mem::take(&mut write.batch.bytes).freeze()).await;
    let (base, log_append_time) = sent.map_err(|why| {
        shared.progress.lock().forwarded = 0;
        // Kafka may have stored a batch for which it returns a retriable error.
        let code = why
            .code()
            .filter(|code| !code.is_retriable() && *code != ResponseError::DuplicateSequenceNumber);
        if code.is_none() {
            refuse_next(&links, &write);
        }
        Refusal::new(
            code.unwrap_or(ResponseError::RequestTimedOut),
            format!("at the source of the mirror: {why}"),
        )
    })?;
    drop(turn);
    let partition = &write.partition;
    let end = base.plus(records.into());

    committed(partition, end, COPIED_WITHIN).await.map_err(|why| Refusal::from(&why))?;
    let cut = links.broker.metadata().partition(partition.id()).and_then(|chain| chain.link_cut());
    // Compaction may have rewritten a batch that is sent again. The producer state outlasts that.
    let header = &write.batch.header;
    let known = partition.with_leader(|it| it.producers().check(header));
    let mut is_copied = matches!(known, Ok(Verdict::Duplicate(batch)) if batch.base == base)
        || read(&links.broker, partition, base, 1)
            .await
            .is_ok_and(|ours| is_copy(&ours, base, header));
    if !is_copied {
        let theirs = client.fetch((&to.topic, to.index), base, 1, Isolation::Uncommitted).await;
        is_copied = theirs.is_ok_and(|theirs| {
            is_compacted_copy(header, base, high_watermark_before, &theirs.batches)
        });
    }
    // The source may have lost the batch, and given its offsets to another one.
    if cut.is_some_and(|cut| cut < end) || !is_copied {
        return Err(Refusal::from(&AppendFailure::Unknown));
    }
    Ok(Appended { base, log_append_time, log_start: partition.marks().log_start, flushed_at: None })
}
