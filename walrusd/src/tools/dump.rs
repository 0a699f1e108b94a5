//! `walrusd storage dump`: the batches of a partition, or the entries of a log, one on each line.

use std::{fmt, io, path::Path, sync::Arc};

use anyhow::{Context as _, Result, bail};
use serde::Serialize;
use walrus_admin_api::{printable, printable_bytes};
use walrus_metadata::Metadata;
use walrus_storage::{
    segment::{CHUNK_BYTES_MAX, ReadError, Segment},
    store::{logged, replay_wal},
    wal::{ReplayedBody, WalOpenError},
};
use walrus_types::{
    Offset, PartitionIndex, TopicId, TopicPartition,
    batch::{self, BatchHeader},
    time::Utc,
};
use walrus_wire::records::Records;

use super::{Integrity, Out, folder::Folder};

/// The size of a batch's records without compression, at most.
const INFLATED_MAX: usize = 256 << 20;

#[derive(Debug, Serialize)]
#[serde(tag = "kind")]
enum Line {
    Batch {
        offset: Offset,
        end: Offset,
        records: i32,
        bytes: usize,
        epoch: i32,
        max_timestamp: i64,
        attributes: i16,
        producer: i64,
        producer_epoch: i16,
        sequence: i32,
    },
    /// Bytes that are not text are escaped.
    Record {
        offset: i64,
        key: Option<String>,
        value: Option<String>,
    },
    Damaged {
        what: String,
    },
    WalEntry {
        group: u64,
        what: &'static str,
        partition: Option<String>,
        offset: Option<Offset>,
        bytes: usize,
    },
    /// Only the name: commands may have password hashes.
    Command {
        index: u64,
        name: String,
    },
}

pub(super) fn run(
    folder: &Folder,
    what: &str,
    from: u64,
    records: bool,
    out: &mut Out<'_>,
) -> Result<Integrity> {
    if what.eq_ignore_ascii_case("metadata") {
        let stored = folder.metadata()?.context("this node has no metadata log")?;
        for (index, command) in stored.commands.iter().filter(|(index, _)| *index >= from) {
            let name =
                format!("{command:?}").chars().take_while(char::is_ascii_alphanumeric).collect();
            out.show(&Line::Command { index: *index, name })?;
        }
        return Ok(Integrity::Intact);
    }
    // Without metadata, topics go by their ids.
    let metadata =
        folder.metadata().ok().flatten().map(|stored| stored.metadata).unwrap_or_default();
    if what.eq_ignore_ascii_case("wal") {
        let mut verdicts = Vec::new();
        for disk in folder.disks()? {
            verdicts.push(match disk {
                Ok((own, dir)) => wal(folder, &own, &dir, &metadata, from, out)?,
                Err(what) => out.show(&Line::Damaged { what }).map(|()| Integrity::Damaged)?,
            });
        }
        return Ok(if verdicts.contains(&Integrity::Damaged) {
            Integrity::Damaged
        } else {
            Integrity::Intact
        });
    }
    let partition = named(&metadata, what)?;
    let opened = folder.store()?;
    let store = &opened.store;
    for what in opened.missing.iter().cloned() {
        out.show(&Line::Damaged { what })?;
    }
    let ids = store.segments_on_disk(partition)?;
    if ids.is_empty() {
        bail!(
            "this node has no records of {what}\n  next: see its partitions: walrusd storage inspect"
        );
    }
    let mut verdict =
        if opened.missing.is_empty() { Integrity::Intact } else { Integrity::Damaged };
    for id in ids {
        let from = Offset(i64::try_from(from).unwrap_or(i64::MAX)).max(id.base);
        if batches(&store.segment(id), from, records, out)? == Integrity::Damaged {
            verdict = Integrity::Damaged;
        }
    }
    Ok(verdict)
}

fn named(metadata: &Metadata, what: &str) -> Result<TopicPartition> {
    let parts = what.rsplit_once('/').and_then(|(topic, index)| Some((topic, index.parse().ok()?)));
    let (name, index) = parts.with_context(|| {
        format!(
            "cannot dump {what:?}\n  next: name a partition, like orders/0, or wal, or metadata"
        )
    })?;
    let topic = metadata.topic_named(name).map(|topic| topic.id).or(name.parse().ok().map(TopicId));
    let topic = topic.with_context(|| {
        format!("there is no topic {name:?}\n  next: see the partitions: walrusd storage inspect")
    })?;
    Ok(TopicPartition { topic, partition: PartitionIndex(index) })
}

fn batches(
    segment: &Segment,
    mut from: Offset,
    records: bool,
    out: &mut Out<'_>,
) -> Result<Integrity> {
    let mut verdict = Integrity::Intact;
    loop {
        let read = segment.read(from, Offset(i64::MAX), CHUNK_BYTES_MAX);
        let read =
            read.and_then(
                |chunk| if chunk.total == 0 { segment.end().and(Ok(chunk)) } else { Ok(chunk) },
            );
        let chunk = match read {
            Err(damage @ ReadError::Damaged { to, .. }) => {
                out.show(&Line::Damaged { what: damage.to_string() })?;
                if to <= from {
                    return Ok(Integrity::Damaged);
                }
                (from, verdict) = (to, Integrity::Damaged);
                continue;
            }
            read => read?,
        };
        if chunk.total == 0 {
            return Ok(verdict);
        }
        for item in chunk.bytes.iter().flat_map(|bytes| batch::batches(bytes)) {
            let (header, batch) = item?;
            out.show(&of_header(&header))?;
            if records && !of_records(&header, batch, out)? {
                verdict = Integrity::Damaged;
            }
        }
        from = chunk.next;
    }
}

fn of_header(header: &BatchHeader) -> Line {
    Line::Batch {
        offset: header.base_offset,
        end: header.end(),
        records: header.record_count,
        bytes: header.batch_bytes,
        epoch: header.epoch.0,
        max_timestamp: header.max_timestamp.0,
        attributes: header.attributes,
        producer: header.producer_id.0,
        producer_epoch: header.producer_epoch.0,
        sequence: header.base_sequence.0,
    }
}

/// Prints the records of a batch; returns whether all could be decoded.
fn of_records(header: &BatchHeader, batch: &[u8], out: &mut Out<'_>) -> io::Result<bool> {
    let undecoded =
        |why| Line::Damaged { what: format!("the batch at {}: {why}", header.base_offset) };
    let records = match Records::decode(batch, INFLATED_MAX) {
        Ok(records) => records,
        Err(why) => return out.show(&undecoded(why)).map(|()| false),
    };
    for record in &records {
        let record = match record {
            Ok(record) => record,
            Err(why) => return out.show(&undecoded(why)).map(|()| false),
        };
        let text = |bytes: Option<&[u8]>| bytes.map(|bytes| printable_bytes(bytes).to_string());
        out.show(&Line::Record {
            offset: record.offset.0,
            key: text(record.key),
            value: text(record.value),
        })?;
    }
    Ok(true)
}

fn wal(
    folder: &Folder,
    own: &Path,
    dir: &Path,
    metadata: &Metadata,
    from: u64,
    out: &mut Out<'_>,
) -> Result<Integrity> {
    let disk = Arc::new(folder.disk.clone());
    let opened = replay_wal(disk, own, dir, folder.settings.wal, &mut |entry| {
        let about = logged(entry.kind, entry.head);
        let partition = about.segment.map(|id| {
            let topic = metadata.topic(id.partition.topic).map(|topic| topic.name.to_string());
            format!(
                "{}/{}",
                topic.unwrap_or_else(|| id.partition.topic.0.to_string()),
                id.partition.partition.0
            )
        });
        let bytes = match entry.body {
            ReplayedBody::Intact(body) => body.len(),
            ReplayedBody::Damaged { .. } => 0,
        };
        let line = Line::WalEntry {
            group: entry.lsn.0,
            what: about.what,
            partition,
            offset: about.offset,
            bytes,
        };
        if entry.lsn.0 >= from { out.show(&line) } else { Ok(()) }
    });
    let opened = match opened {
        Err(WalOpenError::Replay { source, .. }) => return Err(source.into()),
        opened => opened?,
    };
    for damage in &opened.damage {
        out.show(&Line::Damaged { what: damage.to_string() })?;
    }
    Ok(if opened.damage.is_empty() { Integrity::Intact } else { Integrity::Damaged })
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Batch {
                offset, end, records, bytes, epoch, max_timestamp, attributes, ..
            } => {
                let last = end.plus(-1);
                let at = Utc::from(walrus_types::TimestampMs(*max_timestamp));
                write!(
                    f,
                    "offsets {offset} to {last}: records {records}, bytes {bytes}, epoch {epoch}, "
                )?;
                write!(f, "time {at}, attributes {attributes:#06x}")?;
                match self {
                    Self::Batch { producer: producer @ 0.., producer_epoch, sequence, .. } => {
                        write!(
                            f,
                            ", producer {producer} epoch {producer_epoch} sequence {sequence}"
                        )
                    }
                    _ => Ok(()),
                }
            }
            Self::Record { offset, key, value } => {
                let [key, value] = [key, value].map(|text| text.as_deref().unwrap_or("(null)"));
                write!(f, "  {offset}\t{key}\t{value}")
            }
            Self::Damaged { what } => write!(f, "DAMAGED: {what}"),
            Self::WalEntry { group, what, partition, offset, bytes } => {
                write!(f, "group {group}: {what}")?;
                partition.iter().try_for_each(|name| write!(f, " {}", printable(name)))?;
                offset.iter().try_for_each(|offset| write!(f, " at offset {offset}"))?;
                write!(f, ", {bytes} bytes")
            }
            Self::Command { index, name } => write!(f, "{index}: {name}"),
        }
    }
}
