//! The state as bytes.
//!
//! ```text
//!  0       u8   version (4)                 5
//!  1       …    postcard of [`Image`]       varint of the finalised feature level, then the same
//!  end-4   u32  CRC-32C of all before, little-endian
//! ```
//!
//! Version 4 is written until a feature level beyond the first is finalised, version 5 from then on
//! (see `encoding.rs`). Fields of a later level follow the image as a value of their own, which is
//! read if the snapshot has that level.
//!
//! The image is separate from [`Metadata`], so that the state in memory can change its structure.
//! It stores each list of replicas once, because thousands of segments share the same one. A sealed
//! segment takes about 30 bytes, and 16 more with its digest.

mod sites;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use walrus_quotas::Quotas;
use walrus_security::{Revoked, Security};
use walrus_types::{
    ClusterId, Epoch, NodeId, Offset, OperationId, PartitionIndex, ProducerId, SegmentId,
    StorageId, TimestampMs, TopicId, TopicPartition, batch,
};

use self::sites::SitesImage;
use crate::{
    bucket::{Bucket, Inherited, Staged},
    compaction::Compaction,
    deletions::{self, Deletions},
    encoding::{DecodeError, Versions, extended, whole},
    features::{Feature, FeatureLevel, Features},
    gap::{Gap, GivenUp},
    link::{LinkedPartition, LinkedTopic, Links},
    malformed::Malformed,
    map::Map,
    metadata::Metadata,
    node::{Leader, Node, ReplicaId},
    operation::Operation,
    partition::{Assignment, Chain, Pin},
    schemas::{self, Schemas},
    segment::{Digest, Loss, Open, Reason, Sealed, SegmentKey},
    topic::{Topic, Undeleted},
};

const VERSIONS: Versions = Versions { plain: 4, levelled: 5 };
const CRC_BYTES: usize = 4;
/// The content since feature level 2: users, rules and tokens follow the image, then quotas, then
/// the partitions that were compacted.
type Levelled = (Image, Security, Quotas, Vec<(TopicPartition, Compaction)>);

/// Follows [`Levelled`], unless it is empty and nothing follows it.
#[derive(Default, PartialEq, Serialize, Deserialize)]
struct BucketImage {
    bucket: Option<Bucket>,
    staged: Staged,
    /// The folder of each sealed segment, in the order of the image.
    folders: Vec<u8>,
    inherited: Vec<(TopicPartition, Vec<Inherited>)>,
}

/// Follows [`BucketImage`] since feature level 3, unless it is empty: where leaderships began.
type Leaderships = Vec<(TopicPartition, Epoch)>;
/// Follows [`Leaderships`], unless it is empty: the journal.
type Entries = Vec<(u64, crate::journal::Entry)>;
/// Follows [`Entries`], unless both lists are empty: revocations, and inherited producer states.
type Additions = (BTreeSet<Revoked>, Vec<(TopicPartition, Vec<u8>)>);

/// Follows [`Additions`], unless it is empty.
type GroupConfigs = Vec<(String, BTreeMap<String, String>)>;

/// Follows [`GroupConfigs`], unless it is empty. The schemas follow it in the same way.
type LinksImage = (Links, Vec<(TopicId, LinkedTopic)>, Vec<(TopicPartition, LinkedPartition)>);

/// Follows the schemas since feature level 4, unless it is empty.
#[derive(Default, PartialEq, Serialize, Deserialize)]
struct CutsImage {
    unconfirmed: Vec<(SegmentId, Vec<ReplicaId>)>,
    gaps: Vec<(SegmentId, Gap)>,
    undeleted: Vec<(TopicId, Undeleted)>,
}

/// Follows [`CutsImage`], unless it is empty. The deletions follow it in the same way.
type Pins = Vec<(TopicPartition, Pin)>;

/// Follows the deletions, unless it is empty. [`SitesImage`] follows it in the same way.
type GivenUpImage = Vec<(TopicPartition, Vec<GivenUp>)>;

/// Follows [`SitesImage`], unless it is empty.
type Homes = Vec<(TopicPartition, Vec<ReplicaId>)>;

/// Why a snapshot was refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum SnapshotError {
    /// The bytes were damaged.
    #[error("metadata snapshot is damaged: its CRC is {computed:#010x}, not {stored:#010x}")]
    Crc {
        /// The checksum at the end of the snapshot.
        stored: u32,
        /// The checksum of the bytes before it.
        computed: u32,
    },
    /// The checksum is right, but this program cannot decode the content.
    #[error("metadata snapshot cannot be read: {0}")]
    Decode(#[from] DecodeError),
    /// The content breaks an invariant of the metadata.
    #[error("metadata snapshot is inconsistent: {0}")]
    Broken(&'static str),
}

#[derive(Serialize, Deserialize)]
struct Image {
    applied: u64,
    cluster: Option<ClusterId>,
    epoch_floor: Epoch,
    next_producer: ProducerId,
    nodes: Vec<(NodeId, Node)>,
    spent: Vec<(StorageId, NodeId)>,
    cluster_configs: BTreeMap<String, String>,
    tombstones: Vec<(String, Epoch)>,
    replicas: Vec<Vec<ReplicaId>>,
    topics: Vec<TopicImage>,
    operations: Vec<(OperationId, Operation)>,
}

#[derive(Serialize, Deserialize)]
struct TopicImage {
    id: TopicId,
    name: String,
    replicas_target: u8,
    first_epoch: Epoch,
    configs: BTreeMap<String, String>,
    partitions: Vec<PartitionImage>,
}

#[derive(Serialize, Deserialize)]
struct PartitionImage {
    log_start: Offset,
    sealed: Vec<SealedImage>,
    losses: Vec<(SegmentKey, Loss)>,
    key: SegmentKey,
    leader: Leader,
    replicas: u32,
    write_quorum: u8,
    opened_at: TimestampMs,
    reason: Reason,
    assignment: Option<Assignment>,
}

#[derive(Serialize, Deserialize)]
struct SealedImage {
    key: SegmentKey,
    end: Offset,
    bytes: u64,
    max_timestamp: TimestampMs,
    replicas: u32,
    leader: NodeId,
    reason: Reason,
    digest: Option<Digest>,
}

impl Metadata {
    /// Encodes the state. This is slow for a large state: call it on a clone, outside of `apply`.
    pub fn encode(&self) -> Vec<u8> {
        let mut table = ReplicaTable::default();
        let topics = self.topics.iter().map(|(_, topic)| topic_image(topic, &mut table)).collect();
        let operations = self.operations.iter();
        let image = Image {
            applied: self.applied,
            cluster: self.cluster,
            epoch_floor: self.epoch_floor,
            next_producer: self.next_producer,
            nodes: self.nodes.iter().map(|(id, node)| (*id, Node::clone(node))).collect(),
            spent: self.spent.iter().map(|(storage, node)| (*storage, *node)).collect(),
            cluster_configs: self.cluster_configs.as_ref().clone(),
            tombstones: self.tombstones.iter().map(|(n, e)| ((**n).to_owned(), *e)).collect(),
            replicas: table.lists,
            topics,
            operations: operations
                .map(|(id, operation)| (*id, Operation::clone(operation)))
                .collect(),
        };
        let features = self.features();
        let mut bytes = if features.allows(Feature::Security) {
            let compacted = self
                .partitions()
                .filter_map(|(id, chain)| Some((id, chain.compaction.as_deref()?)));
            let all = (image, &*self.security, &*self.quotas, compacted.collect::<Vec<_>>());
            VERSIONS.encode(Some(features.level()), &all)
        } else {
            VERSIONS.encode(None, &image)
        };
        let bucket = self.bucket_image();
        let leaderships: Leaderships =
            self.partitions().filter_map(|(id, chain)| Some((id, chain.led_since?))).collect();
        let journal: Vec<_> = self.journal.since(0).collect();
        let states = self
            .partitions()
            .filter_map(|(id, chain)| Some((id, chain.inherited_state()?.to_vec())));
        let more: Additions = (self.security.revoked().clone(), states.collect());
        let groups: Vec<_> = self.group_configs.iter().collect();
        let links = self.links_image();
        let cuts = self.cuts_image();
        let after_cuts = self.encode_after_cuts();
        if cuts != CutsImage::default() || !after_cuts.is_empty() {
            let schemas = self.schemas.image();
            let all = (bucket, leaderships, journal, more, groups, links, schemas, cuts);
            bytes = extended(bytes, &all);
            bytes.extend(after_cuts);
        } else if self.schemas.revision() > 0 {
            bytes = extended(
                bytes,
                &(bucket, leaderships, journal, more, groups, links, self.schemas.image()),
            );
        } else if links != LinksImage::default() {
            bytes = extended(bytes, &(bucket, leaderships, journal, more, groups, links));
        } else if !groups.is_empty() {
            bytes = extended(bytes, &(bucket, leaderships, journal, more, groups));
        } else if more != Additions::default() {
            bytes = extended(bytes, &(bucket, leaderships, journal, more));
        } else if !journal.is_empty() {
            bytes = extended(bytes, &(bucket, leaderships, journal));
        } else if !leaderships.is_empty() {
            bytes = extended(bytes, &(bucket, leaderships));
        } else if bucket != BucketImage::default() {
            bytes = extended(bytes, &bucket);
        }
        bytes.extend(batch::crc32c(&bytes).to_le_bytes());
        bytes
    }

    /// The values that follow [`CutsImage`], without the empty ones at the end.
    fn encode_after_cuts(&self) -> Vec<u8> {
        let pins: Pins =
            self.partitions().filter_map(|(id, chain)| Some((id, chain.pin()?.clone()))).collect();
        let deletions = self.deletions.image();
        let mut given_up = GivenUpImage::new();
        for (id, chain) in self.partitions().filter(|(_, chain)| !chain.given_up.is_empty()) {
            given_up.push((id, chain.given_up.to_vec()));
        }
        let sites = self.sites_image();
        let mut homes = Homes::new();
        for (id, chain) in self.partitions().filter(|(_, chain)| !chain.home.is_empty()) {
            homes.push((id, chain.home.to_vec()));
        }
        if !homes.is_empty() {
            extended(Vec::new(), &(pins, deletions, given_up, sites, homes))
        } else if sites != SitesImage::default() {
            extended(Vec::new(), &(pins, deletions, given_up, sites))
        } else if !given_up.is_empty() {
            extended(Vec::new(), &(pins, deletions, given_up))
        } else if deletions != deletions::Image::default() {
            extended(Vec::new(), &(pins, deletions))
        } else if !pins.is_empty() {
            extended(Vec::new(), &pins)
        } else {
            Vec::new()
        }
    }

    fn cuts_image(&self) -> CutsImage {
        let mut image = CutsImage::default();
        for (id, chain) in self.partitions() {
            for (key, members) in &chain.unconfirmed {
                image.unconfirmed.push((key.of(id), members.to_vec()));
            }
            for (key, gaps) in &chain.gaps {
                image.gaps.extend(gaps.iter().map(|gap| (key.of(id), gap.clone())));
            }
        }
        for topic in self.topics() {
            if let Some(undeleted) = topic.undeleted() {
                image.undeleted.push((topic.id, undeleted.clone()));
            }
        }
        image
    }

    fn set_cuts(&mut self, image: CutsImage) -> Option<()> {
        for (id, members) in image.unconfirmed {
            self.partition_mut(id.partition)?.unconfirmed.insert(id.into(), members.into());
        }
        for (id, gap) in image.gaps {
            self.partition_mut(id.partition)?.add_gap(id.into(), gap);
        }
        for (id, undeleted) in image.undeleted {
            Arc::make_mut(self.topics.get_mut(&id)?).undeleted = Some(Arc::new(undeleted));
        }
        Some(())
    }

    fn set_pins(&mut self, pins: Pins) -> Option<()> {
        for (id, pin) in pins {
            self.partition_mut(id)?.pin = Some(Arc::new(pin));
        }
        Some(())
    }

    fn set_given_up(&mut self, image: GivenUpImage) -> Option<()> {
        for (id, given_up) in image {
            self.partition_mut(id)?.given_up = given_up.into();
        }
        Some(())
    }

    fn set_homes(&mut self, homes: Homes) -> Option<()> {
        for (id, home) in homes {
            self.partition_mut(id)?.home = home.into();
        }
        Some(())
    }

    fn links_image(&self) -> LinksImage {
        let topics = self.topics().filter_map(|topic| Some((topic.id, topic.linked()?.clone())));
        let partitions =
            self.partitions().filter_map(|(id, chain)| Some((id, chain.linked()?.clone())));
        (self.links().clone(), topics.collect(), partitions.collect())
    }

    fn set_links(&mut self, (links, topics, partitions): LinksImage) -> Option<()> {
        self.links = Arc::new(links);
        for (id, linked) in topics {
            Arc::make_mut(self.topics.get_mut(&id)?).linked = Some(Arc::new(linked));
        }
        for (id, linked) in partitions {
            *self.partition_mut(id)?.linked_mut() = linked;
        }
        Some(())
    }

    fn bucket_image(&self) -> BucketImage {
        let bucket = self.bucket.as_deref().cloned();
        let mut image = BucketImage { bucket, staged: self.staged.clone(), ..Default::default() };
        for (id, chain) in self.partitions() {
            if self.bucket.is_some() {
                image.folders.extend(chain.sealed.iter().map(|(_, sealed)| sealed.folder));
            }
            if !chain.inherited.is_empty() {
                image.inherited.push((id, chain.inherited.to_vec()));
            }
        }
        image
    }

    /// Decodes a snapshot that [`Metadata::encode`] wrote.
    ///
    /// # Errors
    /// When the bytes are anything else, or break an invariant.
    pub fn decode(bytes: &[u8]) -> Result<Self, SnapshotError> {
        let short = DecodeError::Malformed(Malformed::CutShort);
        let (body, crc) = bytes.split_last_chunk::<CRC_BYTES>().ok_or(short)?;
        let stored = u32::from_le_bytes(*crc);
        let computed = batch::crc32c(body);
        if stored != computed {
            return Err(SnapshotError::Crc { stored, computed });
        }
        let ((image, security, quotas, compacted), rest) = if VERSIONS.names_level(body) {
            VERSIONS.take::<Levelled>(body)?
        } else {
            ((VERSIONS.decode(body)?, Security::default(), Quotas::default(), Vec::new()), &[][..])
        };
        let (BucketImage { bucket, staged, folders, inherited }, rest) = optional(rest)?;
        let (leaderships, rest): (Leaderships, _) = optional(rest)?;
        let (journal, rest): (Entries, _) = optional(rest)?;
        let ((revoked, states), rest): (Additions, _) = optional(rest)?;
        let (groups, rest): (GroupConfigs, _) = optional(rest)?;
        let (links, rest) = optional(rest)?;
        let (schemas, rest): (schemas::Image, _) = optional(rest)?;
        let (cuts, rest): (CutsImage, _) = optional(rest)?;
        let (pins, rest): (Pins, _) = optional(rest)?;
        let (deletions, rest): (deletions::Image, _) = optional(rest)?;
        let (given_up, rest): (GivenUpImage, _) = optional(rest)?;
        let (sites, rest): (SitesImage, _) = optional(rest)?;
        let homes: Homes = whole(optional(rest)?)?;
        let security = Arc::new(security.with_revoked(revoked));
        let quotas = Arc::new(quotas);
        let bucket = bucket.map(Arc::new);
        let mut state =
            Self { security, quotas, bucket, staged, ..state_of(image, &mut folders.into_iter())? };
        state.deletions = Deletions::from_image(deletions);
        state.group_configs = groups.into_iter().collect();
        for (number, entry) in journal {
            state.journal.0.insert(number, Arc::new(entry));
        }
        for (id, inherited) in inherited {
            let chain = state
                .partition_mut(id)
                .ok_or(SnapshotError::Broken("a restored partition does not exist"))?;
            chain.inherited = inherited.into();
        }
        for (id, producers) in states {
            let chain = state
                .partition_mut(id)
                .ok_or(SnapshotError::Broken("a producer state has no partition"))?;
            chain.inherited_state = Some(producers.into());
        }
        for (id, compaction) in compacted {
            let chain = state
                .partition_mut(id)
                .ok_or(SnapshotError::Broken("a compacted partition does not exist"))?;
            chain.compaction = Some(Arc::new(compaction));
        }
        for (id, since) in leaderships {
            let chain = state
                .partition_mut(id)
                .ok_or(SnapshotError::Broken("a leadership has no partition"))?;
            chain.led_since = Some(since);
        }
        state.set_links(links).ok_or(SnapshotError::Broken("a mirror does not exist"))?;
        state.set_cuts(cuts).ok_or(SnapshotError::Broken("a cut has no partition"))?;
        state.set_pins(pins).ok_or(SnapshotError::Broken("a pin has no partition"))?;
        state.set_given_up(given_up).ok_or(SnapshotError::Broken("a gap has no partition"))?;
        state.schemas = Arc::new(Schemas::from_image(schemas).map_err(SnapshotError::Broken)?);
        state.set_sites(sites).ok_or(SnapshotError::Broken("a demoted topic has no link"))?;
        state.set_homes(homes).ok_or(SnapshotError::Broken("a home has no partition"))?;
        state.verify().map_err(SnapshotError::Broken)?;
        Ok(state)
    }
}

/// A value at the end of a snapshot, which is left out when it is empty, and the bytes after it.
fn optional<T: DeserializeOwned + Default>(bytes: &[u8]) -> Result<(T, &[u8]), DecodeError> {
    if bytes.is_empty() {
        return Ok((T::default(), bytes));
    }
    Ok(postcard::take_from_bytes(bytes).map_err(Malformed::from)?)
}

/// Numbers the distinct lists of replicas.
#[derive(Default)]
struct ReplicaTable {
    lists: Vec<Vec<ReplicaId>>,
    numbers: BTreeMap<Arc<[ReplicaId]>, u32>,
    /// The last list and its number: neighbouring segments mostly have the same one.
    last: Option<(Arc<[ReplicaId]>, u32)>,
}

impl ReplicaTable {
    fn number(&mut self, replicas: &Arc<[ReplicaId]>) -> u32 {
        if let Some((last, number)) = &self.last
            && Arc::ptr_eq(last, replicas)
        {
            return *number;
        }
        let next = u32::try_from(self.lists.len()).expect("fewer lists than segments");
        let number = *self.numbers.entry(Arc::clone(replicas)).or_insert(next);
        if number == next {
            self.lists.push(replicas.to_vec());
        }
        self.last = Some((Arc::clone(replicas), number));
        number
    }
}

fn topic_image(topic: &Topic, table: &mut ReplicaTable) -> TopicImage {
    let partitions = &topic.partitions;
    TopicImage {
        id: topic.id,
        name: (*topic.name).to_owned(),
        replicas_target: topic.replicas_target,
        first_epoch: topic.first_epoch,
        configs: topic.configs.as_ref().clone(),
        partitions: partitions.iter().map(|(_, p)| partition_image(p, table)).collect(),
    }
}

fn partition_image(partition: &Chain, table: &mut ReplicaTable) -> PartitionImage {
    let mut sealed_image = |(key, sealed): (&SegmentKey, &Sealed)| SealedImage {
        key: *key,
        end: sealed.end,
        bytes: sealed.bytes,
        max_timestamp: sealed.max_timestamp,
        replicas: table.number(&sealed.replicas),
        leader: sealed.leader,
        reason: sealed.reason,
        digest: sealed.digest,
    };
    let sealed = partition.sealed.iter().map(&mut sealed_image).collect();
    let Open { key, leader, ref replicas, write_quorum, opened_at, reason } = partition.open;
    PartitionImage {
        log_start: partition.log_start,
        sealed,
        losses: partition.losses.iter().map(|(key, loss)| (*key, *loss)).collect(),
        key,
        leader,
        replicas: table.number(replicas),
        write_quorum,
        opened_at,
        reason,
        assignment: partition.assignment.as_deref().cloned(),
    }
}

/// The folder of the next sealed segment; none without a bucket.
type Folders = std::vec::IntoIter<u8>;

fn state_of(image: Image, folders: &mut Folders) -> Result<Metadata, SnapshotError> {
    let replicas: Vec<Arc<[ReplicaId]>> = image.replicas.into_iter().map(Into::into).collect();
    let mut state = Metadata {
        applied: image.applied,
        cluster: image.cluster,
        epoch_floor: image.epoch_floor,
        next_producer: image.next_producer,
        features: Features(FeatureLevel::of(&image.cluster_configs)),
        cluster_configs: Arc::new(image.cluster_configs),
        ..Metadata::default()
    };
    for (id, node) in image.nodes {
        if state.nodes.insert(id, Arc::new(node)).is_some() {
            return Err(SnapshotError::Broken("a node occurs twice"));
        }
    }
    state.spent = image.spent.into_iter().collect();
    for (name, epoch) in image.tombstones {
        state.tombstones.insert(name.into(), epoch);
    }
    for topic in image.topics {
        let topic = topic_of(topic, &replicas, folders)?;
        state.partitions += topic.partitions.len();
        let named = state.names.insert(Arc::clone(&topic.name), topic.id);
        if state.topics.insert(topic.id, Arc::new(topic)).is_some() || named.is_some() {
            return Err(SnapshotError::Broken("a topic occurs twice"));
        }
    }
    for (id, operation) in image.operations {
        if state.operations.insert(id, Arc::new(operation)).is_some() {
            return Err(SnapshotError::Broken("an operation occurs twice"));
        }
    }
    state.count_all_open();
    Ok(state)
}

fn topic_of(
    image: TopicImage,
    replicas: &[Arc<[ReplicaId]>],
    folders: &mut Folders,
) -> Result<Topic, SnapshotError> {
    let mut partitions = Map::default();
    for (index, partition) in (0..).zip(image.partitions) {
        let partition = partition_of(partition, replicas, folders)?;
        partitions.insert(PartitionIndex(index), Arc::new(partition));
    }
    Ok(Topic {
        id: image.id,
        name: image.name.into(),
        replicas_target: image.replicas_target,
        first_epoch: image.first_epoch,
        configs: Arc::new(image.configs),
        linked: None,
        undeleted: None,
        partitions,
    })
}

fn partition_of(
    image: PartitionImage,
    replicas: &[Arc<[ReplicaId]>],
    folders: &mut Folders,
) -> Result<Chain, SnapshotError> {
    let list = |number: u32| {
        let list = usize::try_from(number).ok().and_then(|number| replicas.get(number));
        list.cloned().ok_or(SnapshotError::Broken("a list of replicas is not in the table"))
    };
    let mut sealed = Map::default();
    for segment in image.sealed {
        let SealedImage { key, end, bytes, max_timestamp, leader, reason, digest, .. } = segment;
        let replicas = list(segment.replicas)?;
        let folder = folders.next().unwrap_or(0);
        let segment =
            Sealed { end, bytes, max_timestamp, replicas, leader, reason, digest, folder };
        sealed.insert(key, segment);
    }
    let PartitionImage { key, leader, write_quorum, opened_at, reason, log_start, .. } = image;
    let replicas = list(image.replicas)?;
    let open = Open { key, leader, replicas, write_quorum, opened_at, reason };
    let losses = image.losses.into_iter().collect();
    let assignment = image.assignment.map(Arc::new);
    Ok(Chain { sealed, log_start, losses, assignment, ..Chain::new(open) })
}
