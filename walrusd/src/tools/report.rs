//! `walrusd storage inspect` and `verify`: what a data directory has, and what is damaged in it.

use std::{fmt, ops::Range, path::PathBuf};

use anyhow::Result;
use serde::Serialize;
use walrus_admin_api::{LastResort, advice_lines, finding::count, printable};
use walrus_broker::disks::list::first_line;
use walrus_metadata::{Digest, Metadata, Sealed, SegmentKey};
use walrus_storage::{
    segment::{ReadError, SideFile},
    store::{StoreOpened, Stores},
};
use walrus_types::{NodeId, Offset, SegmentId, StorageId};

use super::{
    Integrity, Progress,
    folder::{Folder, segments_on_disk},
    size,
};

const REPLACE: &str = "replace this node as after a lost disk: docs/runbooks.md";
const SCRUB: &str = "start the node with walrusd --scrub: it repairs this from another replica";
const NO_REPLICA: &str = "no other node has a replica: restore the file from a backup, or start the \
                          node with walrusd --scrub, which heals what the bucket has";
const COPIES: &str = "start the node: it copies them from another replica";
const SHORT_ONLY_REPLICA: &str = "no other node has a replica: if you have a copy of the file, put \
                                  it back before you start the node";

#[derive(Debug, Serialize)]
#[serde(tag = "kind", rename = "StorageReport")]
pub(super) struct Report {
    folder: PathBuf,
    node: NodeId,
    storage: StorageId,
    /// Whether every batch was read.
    verified: bool,
    wal: Option<Log>,
    metadata: Option<Meta>,
    partitions: Vec<Partition>,
    findings: Vec<Finding>,
}

/// The part of the write-ahead log that the next start replays.
#[derive(Debug, Serialize)]
struct Log {
    entries: u64,
    bytes: u64,
    /// The last write was torn by a crash. Nothing of it was acknowledged.
    torn_end: bool,
}

#[derive(Debug, Serialize)]
struct Meta {
    version: u64,
    snapshot: Option<u64>,
    feature_level: u16,
    nodes: usize,
    topics: usize,
}

#[derive(Debug, Serialize)]
struct Partition {
    /// The name, or the id if the metadata does not have it.
    topic: String,
    partition: i32,
    segments: Vec<Segment>,
}

#[derive(Debug, Serialize)]
struct Segment {
    base: Offset,
    end: Offset,
    epoch: i32,
    revision: u32,
    bytes: u64,
    sealed: bool,
}

#[derive(Debug, Serialize)]
struct Finding {
    /// False for what the node fixes by itself without another node.
    damage: bool,
    what: String,
    next: &'static str,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    last_resorts: Vec<LastResort>,
}

impl Finding {
    fn new(damage: bool, what: String, next: &'static str) -> Self {
        let mut last_resorts = Vec::new();
        if next == NO_REPLICA {
            last_resorts.push(LastResort::new(
                "if the damage stays: walrusctl segment give-up, while the node runs",
                "these records",
            ));
        } else if next == SHORT_ONLY_REPLICA {
            last_resorts.push(LastResort::new(
                "start the node: it continues behind these offsets",
                "those of these records that the bucket lacks",
            ));
        }
        Self { damage, what, next, last_resorts }
    }
}

pub(super) fn of(folder: &Folder, verified: bool) -> Result<Report> {
    let mut report = Report {
        folder: folder.dir.clone(),
        node: folder.identity.node_id,
        storage: folder.identity.storage_id,
        verified,
        wal: None,
        metadata: None,
        partitions: Vec::new(),
        findings: Vec::new(),
    };
    let stored = folder.metadata().unwrap_or_else(|why| {
        report.damage(first_line(&why), REPLACE);
        None
    });
    report.metadata = stored.as_ref().map(|stored| Meta {
        version: stored.metadata.applied(),
        snapshot: stored.snapshot,
        feature_level: stored.metadata.features().level().0,
        nodes: stored.metadata.nodes().iter().count(),
        topics: stored.metadata.topics_total(),
    });
    if stored.is_none() && folder.identity.registered && report.findings.is_empty() {
        report.damage("the metadata log is missing".into(), REPLACE);
    }
    let metadata = stored.map(|stored| stored.metadata).unwrap_or_default();
    match folder.store() {
        Ok(opened) => {
            for why in &opened.missing {
                report.damage(first_line(why), "mount the disk, or start the node without it");
            }
            opened.logs.iter().for_each(|log| report.add_log(log));
            report.add_segments(&opened.store, &metadata, &opened.logs)?;
        }
        Err(why) => report.damage(first_line(&why), REPLACE),
    }
    Ok(report)
}

impl Report {
    pub(super) fn verdict(&self) -> Integrity {
        if self.findings.iter().any(|finding| finding.damage) {
            Integrity::Damaged
        } else {
            Integrity::Intact
        }
    }

    fn damage(&mut self, what: String, next: &'static str) {
        self.findings.push(Finding::new(true, what, next));
    }

    fn add_log(&mut self, StoreOpened { wal, .. }: &StoreOpened) {
        let sum = self.wal.get_or_insert(Log { entries: 0, bytes: 0, torn_end: false });
        sum.entries += wal.entries;
        sum.bytes += wal.bytes;
        sum.torn_end |= wal.cut.is_some();
        for damage in &wal.damage {
            let next = if damage.entries_lost == Some(0) { SCRUB } else { REPLACE };
            self.damage(format!("write-ahead log: {damage}"), next);
        }
    }

    fn add_segments(
        &mut self,
        store: &Stores,
        metadata: &Metadata,
        logs: &[StoreOpened],
    ) -> Result<()> {
        let mut ids = segments_on_disk(store)?;
        // Those that should be here count too.
        for (partition, chain) in metadata.partitions() {
            let own =
                chain.sealed().iter().filter(|(_, sealed)| self.has(sealed) && sealed.bytes > 0);
            ids.extend(own.map(|(key, _)| key.of(partition)));
            let open = chain.open().key.of(partition);
            ids.extend(store.reached(open).map(|_| open));
        }
        let mut progress = Progress::new();
        let mut read = 0;
        let mut last = None;
        for (done, id) in ids.iter().enumerate() {
            let topic = metadata.topic(id.partition.topic).map(|topic| topic.name.to_string());
            let topic = topic.unwrap_or_else(|| id.partition.topic.0.to_string());
            let sealed = metadata.partition(id.partition);
            let sealed = sealed.and_then(|chain| chain.sealed().get(&SegmentKey::from(*id)));
            let partition = id.partition.partition.0;
            let name = Name(&topic, *id).to_string();
            let has_others = metadata.partition(id.partition).is_some_and(|chain| {
                let replicas = sealed.map_or(&chain.open().replicas, |sealed| &sealed.replicas);
                replicas.iter().any(|replica| replica.storage != self.storage)
            });
            let mut step = |bytes| {
                read += bytes;
                progress.sometimes(format_args!(
                    "segment {} of {}, {} read",
                    done + 1,
                    ids.len(),
                    size(read)
                ));
            };
            let (segment, mut problems) = self.examine(store, *id, &name, sealed, &mut step);
            let is_open = metadata
                .partition(id.partition)
                .is_some_and(|chain| chain.open().key == (*id).into());
            if let Some(end) = segment.as_ref().map(|segment| segment.end)
                && let Some(reached) =
                    store.reached(*id).filter(|reached| is_open && end < reached.end)
            {
                // That says more than "the batches from this offset on are damaged".
                problems.retain(|what| *what != damaged(end..end));
                let last = reached.end.plus(-1);
                let what =
                    format!("{name}: offsets {end} to {last} of this open segment are missing");
                self.damage(what, if has_others { COPIES } else { SHORT_ONLY_REPLICA });
            }
            if !self.verified {
                let recovered =
                    logs.iter().flat_map(|log| &log.damage).filter(|damage| damage.segment == *id);
                problems.extend(recovered.map(|damage| damaged(damage.from..damage.to)));
            }
            for what in problems {
                self.damage(format!("{name}: {what}"), if has_others { SCRUB } else { NO_REPLICA });
            }
            if last.replace(id.partition) != Some(id.partition) {
                self.partitions.push(Partition { topic, partition, segments: Vec::new() });
            }
            if let Some(partition) = self.partitions.last_mut() {
                partition.segments.extend(segment);
            }
        }
        self.partitions.sort_by(|a, b| (&a.topic, a.partition).cmp(&(&b.topic, b.partition)));
        Ok(())
    }

    fn has(&self, sealed: &Sealed) -> bool {
        sealed.replicas.iter().any(|replica| replica.storage == self.storage)
    }

    /// The extent of a segment, and its damage in words.
    fn examine(
        &mut self,
        store: &Stores,
        id: SegmentId,
        name: &str,
        sealed: Option<&Sealed>,
        step: &mut dyn FnMut(u64),
    ) -> (Option<Segment>, Vec<String>) {
        let segment = store.segment(id);
        let mut problems = Vec::new();
        let mut looked = || -> Result<Segment, ReadError> {
            let extent = segment.load()?;
            let end = extent.end;
            let bytes = extent.bytes;
            if let Some(sealed) = sealed.filter(|sealed| self.has(sealed) && end < sealed.end) {
                let what = format!("{name}: offsets {end} to {} are missing", sealed.end.plus(-1));
                // A follower that was behind at the seal looks the same.
                let damage = sealed.replicas.len() == 1;
                let next = if damage { NO_REPLICA } else { COPIES };
                self.findings.push(Finding::new(damage, what, next));
            }
            if let Some(mut check) = segment.check()?.filter(|_| self.verified) {
                std::iter::from_fn(|| check.step()).for_each(&mut *step);
                let checked = check.finish();
                problems.extend(
                    checked.damaged.iter().map(|part| damaged(part.from.offset..part.to.offset)),
                );
                let known =
                    sealed.filter(|sealed| sealed.end == end).and_then(|sealed| sealed.digest);
                let known = known.or(extent.digest.map(Digest::from));
                if let Some((found, known)) = checked.digest.map(Digest::from).zip(known)
                    && found != known
                {
                    problems.push(format!("its digest is {found} instead of {known}"));
                }
                let (index, state) = segment.side_files()?;
                for (file, _) in [("index", index), ("state", state)]
                    .iter()
                    .filter(|(_, is)| *is == SideFile::Damaged)
                {
                    let what = format!("{name}: its {file} file is damaged");
                    let next = "start the node with --scrub: it writes the file again";
                    self.findings.push(Finding::new(false, what, next));
                }
            } else if segment.end().is_err() {
                problems.push(damaged(end..end));
            }
            let SegmentId { base, epoch, revision, .. } = id;
            Ok(Segment { base, end, epoch: epoch.0, revision, bytes, sealed: extent.sealed })
        };
        let found = looked().map_err(|why| problems.push(why.to_string())).ok();
        (found, problems)
    }
}

struct Name<'a>(&'a str, SegmentId);

impl fmt::Display for Name<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(topic, SegmentId { partition, base, epoch, .. }) = self;
        write!(
            f,
            "{}/{}, segment at {base} of epoch {}",
            printable(topic),
            partition.partition.0,
            epoch.0
        )
    }
}

fn damaged(offsets: Range<Offset>) -> String {
    if offsets.is_empty() {
        return format!("the batches from offset {} on are damaged", offsets.start);
    }
    format!("offsets {} to {} are damaged", offsets.start, offsets.end.plus(-1))
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}: {}, storage {}", self.folder.display(), self.node, self.storage)?;
        if let Some(Log { entries, bytes, torn_end }) = &self.wal {
            let torn = if *torn_end {
                "; a crash tore its last write, which was not acknowledged"
            } else {
                ""
            };
            writeln!(f, "write-ahead log  {entries} entries to replay, {}{torn}", size(*bytes))?;
        }
        if let Some(Meta { version, snapshot, feature_level, nodes, topics }) = &self.metadata {
            let snapshot = snapshot.map_or("no snapshot".into(), |at| format!("snapshot at {at}"));
            writeln!(
                f,
                "metadata         version {version}, {snapshot}, feature level {feature_level}, \
                 nodes {nodes}, topics {topics}"
            )?;
        }
        let all = || self.partitions.iter().flat_map(|partition| &partition.segments);
        let segments = all().count();
        let bytes = size(all().map(|segment| segment.bytes).sum());
        let partitions = count(self.partitions.len(), "partition");
        writeln!(f, "segments         {segments} in {partitions}, {bytes}")?;
        if !self.verified && segments > 0 {
            let name = |partition: &Partition| {
                format!("{}/{}", printable(&partition.topic), partition.partition)
            };
            let width =
                self.partitions.iter().map(|partition| name(partition).len()).fold(9, usize::max);
            writeln!(
                f,
                "\n{:width$}  SEGMENTS  {:>12}  {:>12}  {:>10}",
                "PARTITION", "FROM", "END", "SIZE"
            )?;
            for partition in &self.partitions {
                let (Some(first), Some(last)) =
                    (partition.segments.first(), partition.segments.last())
                else {
                    continue;
                };
                let count = partition.segments.len();
                let bytes = size(partition.segments.iter().map(|s| s.bytes).sum());
                writeln!(
                    f,
                    "{:width$}  {count:>8}  {:>12}  {:>12}  {bytes:>10}",
                    name(partition),
                    first.base.0,
                    last.end.0
                )?;
            }
        }
        writeln!(f)?;
        for Finding { damage, what, next, last_resorts } in &self.findings {
            writeln!(f, "{}: {what}", if *damage { "DAMAGED" } else { "note" })?;
            for line in advice_lines(Some(next), last_resorts) {
                writeln!(f, "  {line}")?;
            }
        }
        f.write_str(match (self.verdict(), self.verified) {
            (Integrity::Damaged, _) => "The directory is damaged.",
            (Integrity::Intact, true) => "Every batch is intact.",
            (Integrity::Intact, false) => "To check every batch: walrusd storage verify",
        })
    }
}
