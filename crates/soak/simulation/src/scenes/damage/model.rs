//! Knows which records the damage has left without an intact copy. Only those may be lost.
//!
//! Damage takes no time, so a census just before it and one just after it differ only by the damage.
//! A copy that disappears at any other moment is the work of Walrus, and excuses nothing.

use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::OsStr,
    ops::Range,
    path::{Path, PathBuf},
    time::Duration,
};

use walrus_metadata::Metadata;
use walrus_types::{NodeId, batch::crc32c};

use crate::{
    census::{BatchLocation, Found, Mark},
    clients::Record,
    faults::segment_file,
    scenario::{
        Topic,
        damage::{FileDamage, FileHarm, Files},
    },
    scenes::ledger::Written,
};

/// A write that was drafted this long before a strike may still be on its way.
pub(super) const IN_FLIGHT: Duration = Duration::from_secs(1);

/// The other nodes and a checkpoint know of a write this long after it (`docs/disks.md`).
const NOTICED_AFTER: Duration = Duration::from_secs(5);

/// What the damage has left of the knowledge that records have existed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Evidence {
    /// The drives may look as if the lost records had never been written.
    Nothing,
    /// They show that records are lost, but may not show how many.
    OfLoss,
    /// They show how far each segment has reached.
    #[default]
    OfEnd,
}

/// One strike, as it has turned out.
pub(super) struct Blow<'a> {
    pub(super) at: Duration,
    pub(super) node: NodeId,
    pub(super) damage: FileDamage,
    pub(super) is_running: bool,
    /// The newest group of the node's write-ahead log is gone, as after a torn write.
    pub(super) took_end_of_log: bool,
    pub(super) before: Vec<Found>,
    pub(super) after: Vec<Found>,
    pub(super) metadata: &'a Metadata,
    pub(super) nodes: usize,
    pub(super) topic: &'a Topic,
}

#[derive(Debug, Default)]
pub(super) struct Model {
    pub(super) evidence: Evidence,
    first_blow_at: Option<Duration>,
    /// What each blow so far has done.
    damages: Vec<FileDamage>,
    harmed_nodes: BTreeSet<NodeId>,
    /// The nodes whose damage may have taken the end of an open segment, or the proof of it.
    may_lack_vote: BTreeSet<NodeId>,
    /// Only one node is harmed, and the topic has other replicas.
    has_spared_a_replica: bool,
    doomed: BTreeSet<Mark>,
    /// The last doomed offset of each partition. `None` stands for batches that were in no segment's
    /// file, so that their partition is not known.
    last_doomed: BTreeMap<Option<i32>, i64>,
    /// The records whose last copies are in the bucket.
    only_in_bucket: BTreeSet<Mark>,
    /// The records that only a write-ahead log had when a page of their file became unreadable.
    only_in_log: BTreeSet<Mark>,
    /// No replica is left with a batch that compaction had emptied. Its offsets have to be given up.
    has_lost_empty_batch: bool,
    /// Batches that look intact, but that Walrus cannot be expected to use.
    void: BTreeSet<BatchLocation>,
    /// The times in which a node may have written to a file that was deleted.
    leaks: Vec<Range<Duration>>,
}

impl Model {
    pub(super) fn take(&mut self, blow: &Blow<'_>) {
        self.void.extend(left_in_logs(blow));
        let before = self.with_copies(&blow.before, blow.metadata);
        let places: BTreeSet<_> = blow.before.iter().map(|found| &found.place).collect();
        // The damage has altered these batches outside their checksum, or has put them there.
        let strays = blow.after.iter().filter(|found| !places.contains(&found.place));
        self.void.extend(strays.map(|found| found.place.clone()));
        if blow.is_running {
            self.void.extend(released_unawares(blow));
        }
        self.first_blow_at.get_or_insert(blow.at);
        self.damages.push(blow.damage);
        self.harmed_nodes.insert(blow.node);
        if !matches!(blow.damage.files, Files::SealedSegment | Files::BesideSegment)
            || blow.damage.harm == FileHarm::MisdirectedWrite
        {
            self.may_lack_vote.insert(blow.node);
        }
        self.has_spared_a_replica = self.harmed_nodes.len() == 1 && blow.topic.replicas > 1;
        self.evidence = self.evidence.min(self.evidence_after(blow));
        if self.evidence == Evidence::Nothing && !self.has_spared_a_replica {
            // A node that misses nothing takes nothing from the bucket. Only a restore does.
            let in_bucket = blow.after.iter().filter(|found| found.place.node.is_none());
            self.void.extend(in_bucket.map(|found| found.place.clone()));
        }
        let after = self.with_copies(&blow.after, blow.metadata);
        let mut doomed: BTreeSet<_> = before.difference(&after).copied().collect();
        doomed.extend(markers_left_in_other_partitions(blow));
        let offsets: Vec<_> = doomed.iter().map(|mark| mark.offset).collect();
        tracing::info!(node = %blow.node, ?offsets, "these offsets have no intact copy any more");
        for mark in &doomed {
            for partition in partitions_of(mark, blow) {
                let last = self.last_doomed.entry(partition).or_default();
                *last = mark.offset.max(*last);
            }
        }
        self.doomed.extend(doomed);
        let mut on_drives = blow.after.clone();
        on_drives.retain(|found| found.place.node.is_some());
        let on_drives = self.with_copies(&on_drives, blow.metadata);
        self.only_in_bucket.extend(after.difference(&on_drives));
        if blow.damage.harm == FileHarm::UnreadableSector {
            let mut in_files = blow.after.clone();
            in_files.retain(|found| !found.place.is_in_log());
            let in_files = self.with_copies(&in_files, blow.metadata);
            self.only_in_log.extend(after.difference(&in_files));
        }
        self.has_lost_empty_batch |= takes_empty_batch(blow);
    }

    fn evidence_after(&self, blow: &Blow<'_>) -> Evidence {
        match blow.damage.files {
            files if files.are_of_segments() => Evidence::OfEnd,
            Files::WriteAheadLog if !blow.took_end_of_log => Evidence::OfLoss,
            Files::Metadata | Files::UserData => Evidence::OfLoss,
            // The other nodes remember a drive.
            Files::Drive if 2 * self.harmed_nodes.len() < blow.nodes => Evidence::OfLoss,
            _ => Evidence::Nothing,
        }
    }

    /// The records that have a copy which counts.
    fn with_copies(&self, census: &[Found], metadata: &Metadata) -> BTreeSet<Mark> {
        let mut surplus = BTreeSet::new();
        for Found { place, marks } in census {
            if is_surplus(place, metadata) {
                surplus.extend(marks.iter().map(|mark| (place.node, *mark)));
            }
        }
        let mut all = BTreeSet::new();
        for Found { place, marks } in
            census.iter().filter(|found| !self.void.contains(&found.place))
        {
            if place.is_in_log() {
                all.extend(marks.iter().filter(|mark| !surplus.contains(&(place.node, **mark))));
            } else if !is_surplus(place, metadata) {
                all.extend(marks);
            }
        }
        all
    }

    pub(super) fn leak(&mut self, time: Range<Duration>) {
        self.leaks.push(time);
    }

    /// A node that still serves these records long after the damage has a copy, if only in memory.
    pub(super) fn note_served(&mut self, records: &[Record]) {
        let is_served = |mark: &Mark| {
            records.iter().any(|record| {
                let value = record.value.as_deref().unwrap_or_default();
                record.offset == mark.offset && crc32c(value) == mark.value_crc
            })
        };
        self.doomed.retain(|mark| !is_served(mark));
    }

    /// Whether Walrus can know that the log has this record, so that a quarantine is not enough.
    pub(super) fn must_serve(&self, record: &Written) -> bool {
        let is_noticed = self.first_blow_at.is_none_or(|at| record.drafted_at + NOTICED_AFTER < at);
        // A second strike may take the evidence of the first.
        let has_witnesses = self.has_spared_a_replica && self.damages.len() == 1 && is_noticed;
        // A node, or the replay of its log, may have appended it to a page that cannot be read.
        let has_bad_page = self.damages.iter().any(|one| one.harm == FileHarm::UnreadableSector);
        let may_be_unreadable = (has_bad_page && !self.is_older_than_damage(record))
            || is_among(&self.only_in_log, record);
        let is_intact = !self.may_lose(record) && !may_be_unreadable;
        // If only the digest shows the damage, the whole segment has to be given up.
        let is_located = self.evidence == Evidence::OfEnd
            && self.damages.iter().all(|damage| damage.harm != FileHarm::ForeignBatch);
        is_intact && (is_located || has_witnesses)
    }

    pub(super) fn is_older_than_damage(&self, record: &Written) -> bool {
        self.first_blow_at.is_none_or(|at| record.drafted_at + IN_FLIGHT < at)
    }

    pub(super) fn may_lose(&self, record: &Written) -> bool {
        is_among(&self.doomed, record)
            || self.leaks.iter().any(|time| time.contains(&record.drafted_at))
    }

    pub(super) fn is_only_in_bucket(&self, record: &Written) -> bool {
        is_among(&self.only_in_bucket, record)
    }

    /// Whether only the coordinator can know how the transaction of this record has ended. Any later
    /// batch of the partition that is lost may have been its marker.
    pub(super) fn may_lose_outcome(&self, record: &Written) -> bool {
        let has_lost_later =
            |partition| self.last_doomed.get(&partition).is_some_and(|last| *last > record.offset);
        let may_lose_marker = has_lost_later(Some(record.partition)) || has_lost_later(None);
        // The `.state` file of a sealed segment has the outcomes of its transactions.
        let has_outcomes = self.is_only_in_place()
            && self.damages.iter().all(|damage| damage.files == Files::SealedSegment);
        !self.leaks.is_empty() || (may_lose_marker && !has_outcomes)
    }

    /// Whether only segments are harmed, and each still has its file and its length.
    pub(super) fn is_only_in_place(&self) -> bool {
        self.damages
            .iter()
            .all(|damage| damage.files.are_of_segments() && damage.harm.is_in_place())
    }

    /// Whether anything may be lost, also of the internal topics.
    pub(super) fn may_lose_any(&self) -> bool {
        !self.doomed.is_empty() || !self.leaks.is_empty()
    }

    pub(super) fn may_lose_coordinator_state(&self) -> bool {
        !self.leaks.is_empty() || self.doomed.iter().any(|mark| !mark.has_producer)
    }

    /// Whether every record has an intact copy, on a node that can know that it has them all.
    pub(super) fn must_heal_itself(&self) -> bool {
        let has_proof = self.evidence == Evidence::OfEnd || self.has_spared_a_replica;
        has_proof && !self.may_lose_any() && !self.has_lost_empty_batch
    }

    /// Whether too few replicas of an open segment may be left with a vote on its end.
    pub(super) fn may_lack_votes(&self) -> bool {
        self.may_lack_vote.len() > 1
    }

    pub(super) fn doomed(&self) -> u64 {
        self.doomed.len() as u64
    }
}

fn is_among(marks: &BTreeSet<Mark>, record: &Written) -> bool {
    marks.iter().any(|mark| mark.offset == record.offset && mark.value_crc == crc32c(&record.value))
}

/// The partitions of the scene's topic that have had this record or marker.
fn partitions_of(mark: &Mark, blow: &Blow<'_>) -> Vec<Option<i32>> {
    let mut files = Vec::new();
    for Found { place, marks } in &blow.before {
        if partition_directory(place).is_some() && marks.contains(mark) {
            files.push(&place.path);
        }
    }
    let topic = blow.metadata.topic_named(&blow.topic.name);
    let Some(topic) = topic.filter(|_| !files.is_empty()) else { return vec![None] };
    let mut partitions = Vec::new();
    for partition in 0..blow.topic.partitions {
        let directory = format!("{}/{partition}", topic.id.0);
        if files.iter().any(|file| directory_of(file).ends_with(&directory)) {
            partitions.push(Some(partition));
        }
    }
    partitions
}

/// The markers that a partition has lost, and that only seem to have a copy: a marker of the same
/// transaction can have the same offset and epoch in another partition.
fn markers_left_in_other_partitions(blow: &Blow<'_>) -> Vec<Mark> {
    let mut lost = Vec::new();
    for Found { place, marks } in &blow.before {
        let Some(partition) = partition_directory(place) else { continue };
        if is_surplus(place, blow.metadata) {
            continue;
        }
        for mark in marks.iter().filter(|mark| mark.is_marker) {
            let is_elsewhere = |copy: &Found| {
                partition_directory(&copy.place).is_some_and(|other| other != partition)
            };
            if blow.after.iter().filter(|copy| copy.marks.contains(mark)).all(is_elsewhere) {
                lost.push(*mark);
            }
        }
    }
    lost
}

/// The name of the directory that has a segment's file; `None` for any other place.
fn partition_directory(place: &BatchLocation) -> Option<&OsStr> {
    let is_segment = place.node.is_some() && !place.is_in_log() && !place.is_in_quarantine();
    if is_segment { directory_of(&place.path).file_name() } else { None }
}

/// Whether the last usable copy of a batch without records is gone.
fn takes_empty_batch(blow: &Blow<'_>) -> bool {
    let is_left = |before: &BatchLocation| {
        blow.after.iter().any(|Found { place, .. }| {
            let is_other_replica = blow.topic.replicas > 1 && place.has_same_batch(before);
            place == before || (is_other_replica && !is_surplus(place, blow.metadata))
        })
    };
    blow.before.iter().any(|found| found.marks.is_empty() && !is_left(&found.place))
}

/// The copies in the log of a running node that it will release, because it takes them for written.
fn released_unawares(blow: &Blow<'_>) -> Vec<BatchLocation> {
    let is_own = |found: &&Found| found.place.node == Some(blow.node);
    let mut written = BTreeSet::new();
    for found in blow.before.iter().filter(is_own).filter(|found| !found.place.is_in_log()) {
        written.extend(found.marks.iter().copied());
    }
    let may_go_to_deleted_file = matches!(blow.damage.harm, FileHarm::Missing | FileHarm::Older);
    let mut places = Vec::new();
    for found in blow.after.iter().filter(is_own).filter(|found| found.place.is_in_log()) {
        if may_go_to_deleted_file || found.marks.iter().any(|mark| written.contains(mark)) {
            places.push(found.place.clone());
        }
    }
    places
}

/// The copies in the log of a node that has given their sealed segment to other nodes or to the
/// bucket, and has already deleted its file.
fn left_in_logs(blow: &Blow<'_>) -> Vec<BatchLocation> {
    let mut holders: BTreeMap<Mark, BTreeSet<NodeId>> = BTreeMap::new();
    for Found { place, marks } in &blow.before {
        for node in holders_of_sealed(place, blow.metadata) {
            for mark in marks {
                holders.entry(*mark).or_default().insert(node);
            }
        }
    }
    let mut places = Vec::new();
    for Found { place, marks } in blow.before.iter().filter(|found| found.place.is_in_log()) {
        let is_elsewhere = |mark: &Mark| {
            holders.get(mark).zip(place.node).is_some_and(|(nodes, node)| !nodes.contains(&node))
        };
        if marks.iter().any(|mark| is_elsewhere(mark) || is_tiered(mark, blow)) {
            tracing::info!(?place, "a log has a batch of a segment that its node no longer stores");
            places.push(place.clone());
        }
    }
    places
}

/// Whether the bucket has this record, and the nodes have dropped their files of its segment.
fn is_tiered(mark: &Mark, blow: &Blow<'_>) -> bool {
    let mut is_in_bucket = false;
    for Found { place, .. } in blow.before.iter().filter(|found| found.marks.contains(mark)) {
        if place.node.is_none() {
            is_in_bucket = true;
        } else if !place.is_in_log() {
            return false;
        }
    }
    let mut tiered = blow.metadata.partitions().flat_map(|(_, chain)| chain.remote());
    is_in_bucket && tiered.any(|(key, sealed)| (key.base.0..sealed.end.0).contains(&mark.offset))
}

/// The nodes that store the sealed segment in this file; none if it is another file.
fn holders_of_sealed(place: &BatchLocation, metadata: &Metadata) -> Vec<NodeId> {
    for (partition, chain) in metadata.partitions() {
        for (key, sealed) in chain.sealed() {
            if place.path.ends_with(segment_file(key.of(partition), "log")) {
                return sealed.replicas.iter().map(|replica| replica.node).collect();
            }
        }
    }
    Vec::new()
}

/// Whether the node may delete this file, because the metadata has its records elsewhere.
fn is_surplus(place: &BatchLocation, metadata: &Metadata) -> bool {
    let Some(node) = place.node else { return false };
    if place.is_in_log() || place.is_in_quarantine() {
        return false;
    }
    for (partition, chain) in metadata.partitions() {
        let open = segment_file(chain.open().key.of(partition), "log");
        if !place.path.parent().is_some_and(|dir| dir.ends_with(directory_of(&open))) {
            continue;
        }
        // The metadata may be older than the newest segments.
        if place.path.file_name() >= open.file_name() {
            return false;
        }
        let is_this = |file: PathBuf| place.path.ends_with(file);
        let mut keys = chain.sealed().iter().map(|(key, _)| *key);
        let key = keys.find(|key| is_this(segment_file(key.of(partition), "log")));
        return key.is_none_or(|key| chain.members(key).iter().all(|member| member.node != node));
    }
    true
}

fn directory_of(file: &Path) -> &Path {
    file.parent().unwrap_or(file)
}
