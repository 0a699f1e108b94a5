//! The rules for the bucket: a segment loses its last replica only after the bucket has it, and
//! chains from the bucket keep all invariants.

use std::sync::Arc;

use walrus_types::{Epoch, PartitionIndex, SegmentId, TopicId, planted};

use super::configs::change;
use crate::{
    bucket::{AdoptedChain, AdoptedTopic, Bucket, BucketChange, Followed, Restore, Staged},
    compaction::Compaction,
    features,
    limits::{CONFIG_VALUE_BYTES_MAX, INHERITED_MAX, snapshot_bytes_max},
    manifest::Refold,
    metadata::Metadata,
    partition::Chain,
    reply::{BucketRefusal, CreateRefusal},
    segment::{Digest, Sealed, SegmentKey},
    topic::Undeleted,
};

impl Metadata {
    pub(super) fn change_bucket(&mut self, wanted: &BucketChange) -> Result<(), BucketRefusal> {
        let mut changed = self.clone();
        match wanted {
            BucketChange::Add { url } => {
                let folders = self.cluster.into_iter().collect();
                let url = url.clone();
                changed.add_bucket(Bucket { url, folders, hold_until: None, read_only: None })?;
            }
            BucketChange::Uploaded { segment, digest } => changed.uploaded(*segment, *digest)?,
            BucketChange::Lost(segment) => {
                let sealed = changed.sealed_mut(*segment)?;
                if sealed.replicas.is_empty() {
                    return Err(BucketRefusal::LastCopy);
                }
                sealed.folder = 0;
            }
            BucketChange::DropReplicas(segments) => changed.drop_replicas(segments),
            BucketChange::Adopt(topic) => changed.adopt(topic)?,
            BucketChange::Undelete(topic, id, name) => changed.undelete(topic, *id, name)?,
            BucketChange::Restore(restore) => changed.restore(restore)?,
            BucketChange::Follow(partitions) => {
                for followed in partitions {
                    changed.follow(followed)?;
                }
            }
            BucketChange::Refold(steps) => {
                for step in steps {
                    changed.refold(step);
                }
            }
            BucketChange::Replace { url } => changed.replace_bucket(url.as_ref())?,
            BucketChange::WrittenTo { url, change } => {
                let known = self.bucket.as_ref().ok_or(BucketRefusal::NoBucket)?;
                return match postcard::from_bytes(change) {
                    _ if known.url != *url => Err(BucketRefusal::HasOne { url: known.url.clone() }),
                    Ok(BucketChange::Part { .. } | BucketChange::WrittenTo { .. }) | Err(_) => {
                        Err(BucketRefusal::Invalid("it contains no change".into()))
                    }
                    Ok(inner) => self.change_bucket(&inner),
                };
            }
            BucketChange::InheritedStates(all) => {
                for (id, state) in all {
                    if let Some(chain) = changed.partition_mut(*id) {
                        chain.inherited_state = Some(state.as_slice().into());
                    }
                }
            }
            BucketChange::Part { change, position, bytes, is_last } => {
                return self.stage(*change, *position, bytes, *is_last);
            }
        }
        *self = changed;
        Ok(())
    }

    fn add_bucket(&mut self, bucket: Bucket) -> Result<(), BucketRefusal> {
        if let Some(known) = self.bucket.as_deref().filter(|known| **known != bucket) {
            return Err(BucketRefusal::HasOne { url: known.url.clone() });
        }
        let is_own_last = self.cluster.is_some() && bucket.folders.last() == self.cluster.as_ref();
        let fits = bucket.url.len() <= CONFIG_VALUE_BYTES_MAX
            && bucket.folders.len() <= usize::from(u8::MAX);
        if !is_own_last || !fits {
            return Err(BucketRefusal::Invalid("the URL or the directories are invalid".into()));
        }
        self.bucket = Some(Arc::new(bucket));
        Ok(())
    }

    fn replace_bucket(&mut self, url: Option<&String>) -> Result<(), BucketRefusal> {
        let old = self.bucket.take().ok_or(BucketRefusal::NoBucket)?;
        for (id, chain) in self.clone().partitions() {
            for (key, sealed) in chain.sealed.iter().filter(|(_, sealed)| sealed.folder > 0) {
                if !sealed.replicas.is_empty() {
                    self.sealed_mut(key.of(id))?.folder = 0;
                } else if url.is_none() {
                    return Err(BucketRefusal::LastCopy);
                }
            }
        }
        let Some(url) = url else { return Ok(()) };
        self.add_bucket(Bucket { url: url.clone(), ..Bucket::clone(&old) })
    }

    fn sealed_mut(&mut self, id: SegmentId) -> Result<&mut Sealed, BucketRefusal> {
        let chain = self.partition_mut(id.partition);
        chain.and_then(|chain| chain.sealed.get_mut(&id.into())).ok_or(BucketRefusal::Gone)
    }

    fn uploaded(&mut self, id: SegmentId, digest: Digest) -> Result<(), BucketRefusal> {
        let own = self.bucket.as_ref().ok_or(BucketRefusal::NoBucket)?.own_number();
        let sealed = self.sealed_mut(id)?;
        if let Some(known) = sealed.digest.filter(|known| *known != digest) {
            return Err(BucketRefusal::OtherDigest { known });
        }
        if sealed.folder == 0 {
            sealed.digest = Some(digest);
            sealed.folder = own;
        }
        Ok(())
    }

    fn drop_replicas(&mut self, segments: &[SegmentId]) {
        for id in segments {
            if let Ok(sealed) = self.sealed_mut(*id)
                && (sealed.folder > 0 || planted::is("replicas-dropped-early"))
            {
                sealed.replicas = Arc::default();
                let chain = self.partition_mut(id.partition).expect("it has the segment");
                chain.forget_outdated();
            }
        }
    }

    fn refold(&mut self, step: &Refold) -> Option<()> {
        let own = self.bucket.as_ref()?.own_number();
        match step {
            Refold::Fold(id, entry) => {
                let chain = self.partition_mut(*id)?;
                // A cluster writes manifests only to its own folder.
                if entry.folder != own {
                    return None;
                }
                chain.fold(entry)
            }
            Refold::Unfold(id, listed) => self.partition_mut(*id)?.unfold(listed),
        }
    }

    fn adopt(&mut self, adopted: &AdoptedTopic) -> Result<(), BucketRefusal> {
        let folders = self.bucket.as_ref().ok_or(BucketRefusal::NoBucket)?.own_number();
        let AdoptedTopic { topic: new, first_epoch, chains } = adopted;
        let created = self.create_topic(new)?;
        let topic = Arc::make_mut(self.topics.get_mut(&new.id).expect("it was just created"));
        if chains.len() != topic.partitions.len() {
            return Err(BucketRefusal::Invalid("a partition has no chain".into()));
        }
        topic.first_epoch = *first_epoch;
        for (index, chain) in (0..).zip(chains) {
            let partition = topic.partitions.get_mut(&PartitionIndex(index));
            let partition = Arc::make_mut(partition.expect("partitions have no gaps"));
            partition.adopt(chain, created.epoch);
            partition.check_adopted(folders, *first_epoch)?;
        }
        Ok(())
    }

    fn undelete(
        &mut self,
        adopted: &AdoptedTopic,
        id: TopicId,
        name: &str,
    ) -> Result<(), BucketRefusal> {
        // A later topic of that name begins after all epochs of the deleted one.
        let next_of_name = match self.topic_named(name) {
            Some(later) => later.first_epoch,
            None => self.first_epoch(name),
        };
        self.adopt(adopted)?;
        let epochs = adopted.first_epoch..next_of_name;
        let undeleted = Undeleted { id, name: name.to_owned(), epochs };
        self.topic_mut(adopted.topic.id).undeleted = Some(Arc::new(undeleted));
        Ok(())
    }

    /// The open segment is empty, because the cluster refuses all appends. If the chain grows, one
    /// with the same replicas and a greater epoch replaces it.
    fn follow(&mut self, followed: &Followed) -> Result<(), BucketRefusal> {
        let Followed { partition: id, kept_end, chain } = followed;
        let bucket = self.bucket.as_ref().filter(|bucket| bucket.read_only.is_some());
        let not = |why: &str| BucketRefusal::Invalid(why.into());
        let folders = bucket.ok_or_else(|| not("the cluster is not read-only"))?.own_number();
        let first_epoch = self.topic(id.topic).ok_or(BucketRefusal::Gone)?.first_epoch;
        let partition = self.partition_mut(*id).ok_or(BucketRefusal::Gone)?;
        let before = partition.clone();
        let open = partition.open.key;
        if chain.open.0 < open.base || chain.log_start < before.log_start {
            return Err(not("the offsets of a partition would go back"));
        }
        partition.adopt(chain, open.epoch.next());
        if chain.open.0 == open.base {
            partition.open.key = open;
        }
        let added = std::mem::replace(&mut partition.sealed, before.sealed.clone());
        for (key, sealed) in &before.sealed {
            if key.base >= *kept_end || sealed.end <= chain.log_start {
                partition.sealed.remove(key);
            }
        }
        for (key, sealed) in &added {
            partition.sealed.insert(*key, sealed.clone());
        }
        partition.losses = crate::map::Map::default();
        partition.check_adopted(folders, first_epoch)
    }

    fn restore(&mut self, restore: &Restore) -> Result<(), BucketRefusal> {
        if let Some((name, _)) = self.names.first() {
            return Err(BucketRefusal::HasTopics { example: name.to_string() });
        }
        self.add_bucket(restore.bucket.clone())?;
        restore.topics.iter().try_for_each(|topic| self.adopt(topic))?;
        let configs = restore.configs.iter().filter(|(key, _)| *key != features::CONFIG);
        let configs = change(&self.cluster_configs, configs.map(|(key, value)| (key, Some(value))));
        self.cluster_configs = Arc::new(configs.map_err(CreateRefusal::from)?);
        self.security =
            Arc::new(restore.security.clone().with_revoked(self.security.revoked().clone()));
        self.quotas = Arc::new(restore.quotas.clone());
        self.next_producer = self.next_producer.max(restore.next_producer);
        self.epoch_floor = self.epoch_after_all().max(restore.epoch_floor);
        self.tombstones = crate::map::Map::default();
        Ok(())
    }

    fn stage(
        &mut self,
        change: u64,
        position: u64,
        bytes: &[u8],
        is_last: bool,
    ) -> Result<(), BucketRefusal> {
        let mut staged =
            if position == 0 { Staged { change, parts: Vec::new() } } else { self.staged.clone() };
        let length: usize = staged.parts.iter().map(|part| part.len()).sum();
        if (staged.change, length as u64) != (change, position) {
            return Err(BucketRefusal::Interrupted);
        }
        if (length + bytes.len()) as u64 > snapshot_bytes_max(self.features) {
            return Err(BucketRefusal::Invalid("the change is too large".into()));
        }
        staged.parts.push(Arc::new(bytes.to_vec()));
        if !is_last {
            self.staged = staged;
            return Ok(());
        }
        self.staged = Staged::default();
        let parts: Vec<&[u8]> = staged.parts.iter().map(|part| &part[..]).collect();
        match postcard::from_bytes(&parts.concat()) {
            Ok(BucketChange::Part { .. }) | Err(_) => {
                Err(BucketRefusal::Invalid("its parts are not a change".into()))
            }
            Ok(whole) => self.change_bucket(&whole),
        }
    }
}

impl Chain {
    fn check_adopted(&self, folders: u8, first_epoch: Epoch) -> Result<(), BucketRefusal> {
        let fits = self.inherited.len() <= INHERITED_MAX
            && self.sealed.iter().all(|(_, sealed)| sealed.folder <= folders)
            && self.chain().all(|link| link.key().epoch >= first_epoch);
        if !fits {
            return Err(BucketRefusal::Invalid("a chain exceeds a limit".into()));
        }
        if self.open.key.epoch.0 == i32::MAX {
            return Err(CreateRefusal::EpochsSpent.into());
        }
        self.verify().map_err(|why| BucketRefusal::Invalid(why.into()))
    }

    /// Puts `chain` before the open segment of a new partition, whose epoch is at least `least`.
    fn adopt(&mut self, chain: &AdoptedChain, least: Epoch) {
        self.sealed =
            chain.sealed.iter().map(|archived| (archived.key, archived.sealed())).collect();
        self.open.key = SegmentKey::original(chain.open.0, chain.open.1.max(least));
        self.led_since = None;
        self.log_start = chain.log_start;
        self.inherited = chain.inherited.as_slice().into();
        // Later runs of the compaction have revisions that no earlier owner's object has.
        let revisions = chain.inherited.iter().map(|inherited| inherited.revision_max);
        let used = revisions.max().filter(|max| *max > 0);
        self.compaction = used.map(|used| {
            Arc::new(Compaction { run: used.saturating_add(1), ..Compaction::default() })
        });
    }
}
