//! A search goes in short steps, so that the console shows its progress and can end it.

use std::{collections::BTreeMap, time::Duration};

use tokio::time::{Instant, timeout_at};
use walrus_kafka_client::{At, Client, Error, Isolation, Reader};
use walrus_schema_client::{Decoder, unquoted};

use crate::{
    model::PartitionName,
    source::{
        latest::{Item, PAGE_BYTES_MAX, Page},
        query::{Cursor, Query},
    },
};

const STEP: Duration = Duration::from_secs(1);
/// Who follows a topic begins with so many records of each partition.
const TAIL: i64 = 5;

pub(super) async fn step(
    kafka: &Client,
    decoders: &mut [Decoder; 2],
    of: &PartitionName,
    query: &Query,
    cursor: Option<Cursor>,
) -> Result<Page, Error> {
    let mut cursor = match cursor {
        Some(cursor) => cursor,
        None => start(kafka, of, query).await?,
    };
    if query.follows && cursor.left() == 0 {
        tokio::time::sleep(STEP / 2).await;
        let partitions: Vec<i32> = cursor.next.keys().copied().collect();
        cursor.until = kafka.offsets(&of.topic, &partitions, end(query)).await?;
    }
    let first = query.filter.first_partition(cursor.next.len());
    let first = first.filter(|index| cursor.next.get(index) < cursor.until.get(index));
    let mut from = cursor.next.clone();
    from.retain(|index, _| first.is_none_or(|first| first == *index));
    let isolation = if query.latest { Isolation::Committed } else { Isolation::Uncommitted };
    let mut reader = Reader::new(kafka, &of.topic, &from, Some(&cursor.until), Some(isolation));
    // A record that is not wanted still replaces an older one of its key.
    let takes_all = query.latest && query.filter.key.is_none();
    let key = query.filter.key.as_ref().filter(|_| query.latest).map(String::as_bytes);
    let mut items = Vec::new();
    let mut bytes = 0;
    let deadline = Instant::now() + STEP;
    // The first page or its error is awaited, however slow the cluster is.
    let mut next = reader.next().await?;
    loop {
        let Some(page) = next else {
            // Retention may have deleted the rest.
            cursor.next.extend(cursor.until.iter().filter(|(index, _)| from.contains_key(index)));
            break;
        };
        cursor.next.insert(page.partition, page.next);
        page.visit(|record, uncommitted| {
            if bytes >= PAGE_BYTES_MAX {
                cursor.next.insert(page.partition, record.offset.0);
                return false;
            }
            let decoded = decoders.each_mut().map(|it| it.decode(record));
            let json = |part: usize| Some(&decoded[part].as_ref()?.as_ref().ok()?.json[..]);
            let its_key = json(0).map(unquoted).or(record.key);
            let value = json(1).or(record.value);
            let is_wanted =
                || query.filter.wants_parts(its_key, value, || record.headers().flatten());
            if takes_all || key.map_or_else(is_wanted, |key| its_key == Some(key)) {
                let item = Item {
                    partition: page.partition,
                    uncommitted,
                    ..Item::decoded(record, decoded)
                };
                bytes += item.bytes();
                items.push(item);
            }
            true
        })?;
        if bytes >= PAGE_BYTES_MAX || Instant::now() >= deadline {
            break;
        }
        let Ok(read) = timeout_at(deadline, reader.next()).await else { break };
        next = read?;
    }
    Ok(Page { items, cursor: Some(cursor), ..Page::default() })
}

const fn end(query: &Query) -> At {
    if query.latest { At::Stable } else { At::End }
}

async fn start(kafka: &Client, of: &PartitionName, query: &Query) -> Result<Cursor, Error> {
    let partitions: Vec<i32> = match query.offset {
        Some(_) => vec![of.partition.0],
        None => kafka.topic(&of.topic).await?.partitions.iter().map(|one| one.index).collect(),
    };
    let begins = kafka
        .offsets(&of.topic, &partitions, query.time.map_or(At::Beginning, |at| At::Time(at.0)))
        .await?;
    let until = kafka.offsets(&of.topic, &partitions, end(query)).await?;
    let is_tail = query.follows && query.time.is_none() && !query.latest;
    let next: BTreeMap<i32, i64> = begins
        .into_iter()
        .map(|(index, begin)| {
            let end = until.get(&index).copied().unwrap_or(begin);
            (
                index,
                query.offset.or(is_tail.then_some(end - TAIL)).unwrap_or(begin).min(end).max(begin),
            )
        })
        .collect();
    let cursor = Cursor { next, until, total: 0 };
    Ok(Cursor { total: cursor.left(), ..cursor })
}
