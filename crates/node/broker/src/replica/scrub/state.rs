//! Writes the `.state` file of a sealed segment again if it is damaged or missing.
//!
//! It is copied from another replica or the bucket, or else computed from the batches. The batches
//! of a compacted segment have no producers and may lack markers, so its state begins empty instead.
//! That loses the sequence numbers, but no outcome of a transaction: compaction reads only
//! transactions that have ended, and leaves only committed records.

use std::sync::Arc;

use bytes::Bytes;
use walrus_backup::names::Object;
use walrus_metadata::{Sealed, SegmentKey};
use walrus_replication::ProducerTable;
use walrus_storage::segment::SideFile;
use walrus_types::{Offset, SegmentId, TopicPartition, planted};

use super::{Source, on_disk};
use crate::{
    bucket,
    peer::PeerError,
    replica::{
        Replicas,
        asking::reading_order,
        jobs::blocking,
        table::{feed, read_state},
    },
};

/// A state file that was written again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HealedState {
    /// A crash leaves a missing file, but only a faulty disk leaves a damaged one.
    pub was_damaged: bool,
    pub origin: StateOrigin,
}

/// Where a producer state has come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StateOrigin {
    Copied(Source),
    Batches,
    /// No copy is left, so the sequence numbers are lost.
    Empty,
    /// An operator has given up the sequence numbers with the records, so the disk is not at fault.
    GivenUp,
}

/// What the other replicas and the bucket have of a state.
enum Search {
    Found(Box<ProducerTable>, Source),
    /// A source that may have it does not answer.
    Unanswered(String),
    Nowhere,
}

impl Replicas {
    /// `None` if the state is intact, or the segment is not sealed on this disk.
    ///
    /// # Errors
    /// The state cannot be healed now.
    pub async fn heal_state(
        self: &Arc<Self>,
        id: SegmentId,
    ) -> Result<Option<HealedState>, PeerError> {
        let Ok(sealed) = self.own_sealed(id) else { return Ok(None) };
        let end = sealed.end;
        let segment = self.store.segment(id);
        let needs_healing = on_disk(&segment, move |segment| {
            Ok(segment.is_sealed()? && read_state(segment, end).is_none())
        });
        if !needs_healing.await? || id.revision > 0 && planted::is("state-from-compacted-batches") {
            return Ok(None);
        }
        let files = on_disk(&segment, |segment| segment.side_files()).await;
        let was_damaged = !matches!(files, Ok((_, SideFile::Missing)));
        let (table, mut origin) = if id.revision > 0 {
            self.state_of_compacted(id, &sealed).await?
        } else {
            self.state_of_original(id, &sealed).await?
        };
        let key = SegmentKey::from(id);
        let has_gap =
            self.chain(id.partition).is_some_and(|chain| chain.gaps().get(&key).is_some());
        if origin == StateOrigin::Empty && has_gap && !was_damaged {
            origin = StateOrigin::GivenUp;
        }
        let state = Bytes::from(table.encode());
        let written = blocking(move || segment.write_state(state, Box::new(|_or_healed_again| {})));
        written.await?.map_err(PeerError::failed)?;
        Ok(Some(HealedState { was_damaged, origin }))
    }

    /// The producer state at `end`, if this disk lacks only that of a compacted segment before it.
    pub(in crate::replica) async fn table_without_compacted_state(
        self: &Arc<Self>,
        id: TopicPartition,
        end: Offset,
    ) -> Result<Option<ProducerTable>, PeerError> {
        let Some(chain) = self.chain(id) else { return Ok(None) };
        let is_compacted =
            |(key, sealed): &(&SegmentKey, &Sealed)| key.revision > 0 && sealed.end <= end;
        let newest = chain.sealed().iter().filter(is_compacted).last();
        let Some((key, sealed)) = newest.filter(|(_, sealed)| self.holds(sealed)) else {
            return Ok(None);
        };
        let compacted = key.of(id);
        let compacted_end = sealed.end;
        let segment = self.store.segment(compacted);
        if blocking(move || read_state(&segment, compacted_end)).await?.is_some() {
            return Ok(None);
        }
        let (table, _) = self.state_of_compacted(compacted, sealed).await?;
        let replicas = Arc::clone(self);
        blocking(move || replicas.table_on_disk(id, &chain, end, Some(table))).await
    }

    async fn state_of_compacted(
        &self,
        id: SegmentId,
        sealed: &Sealed,
    ) -> Result<(ProducerTable, StateOrigin), PeerError> {
        match self.search_state(id, sealed).await {
            Search::Found(table, source) => Ok((*table, StateOrigin::Copied(source))),
            Search::Unanswered(why) => Err(PeerError::NotReady(why)),
            Search::Nowhere => Ok((ProducerTable::after_gap(sealed.end), StateOrigin::Empty)),
        }
    }

    async fn state_of_original(
        self: &Arc<Self>,
        id: SegmentId,
        sealed: &Sealed,
    ) -> Result<(ProducerTable, StateOrigin), PeerError> {
        if let Search::Found(table, source) = self.search_state(id, sealed).await
            && table.has_aborted_from(id.base)
        {
            return Ok((*table, StateOrigin::Copied(source)));
        }
        let mut table = self.fetch_producers(id.partition, id.base).await?;
        let end = sealed.end;
        let segment = self.store.segment(id);
        let fed = on_disk(&segment, move |segment| {
            feed(&mut table, segment, end, end)?;
            Ok(table)
        });
        let table = fed.await?;
        if table.end() != end {
            return Err(PeerError::Failed(format!("its batches end at {}", table.end())));
        }
        Ok((table, StateOrigin::Batches))
    }

    async fn search_state(&self, id: SegmentId, sealed: &Sealed) -> Search {
        let metadata = self.state();
        let mut search = Search::Nowhere;
        for replica in reading_order(&metadata, &sealed.replicas, self.me.node) {
            // A node that is out of service may never return, and the partition must continue.
            let serves = metadata.node(replica.node).is_some_and(|node| node.state.serves());
            match self.ask_member_for_table(&metadata, id, replica, sealed.end).await {
                Ok(table) => return Search::Found(Box::new(table), Source::Replica(replica)),
                Err(PeerError::NotReady(why) | PeerError::NoAnswer(why)) if serves => {
                    search = Search::Unanswered(format!("{}: {why}", replica.node));
                }
                Err(_) => {}
            }
        }
        let (Some(bucket), Some(object)) = (self.bucket.get(), Object::of(&metadata, id)) else {
            return search;
        };
        let footer = async { bucket::footer(&bucket.store()?, object).await }.await;
        bucket.note_read(id.partition, object, &footer);
        match footer.map(|footer| ProducerTable::decode(&footer.state)) {
            Ok(Ok(table)) if table.end() == sealed.end => {
                Search::Found(Box::new(table), Source::Bucket(object))
            }
            Err(why) if why.of_object().is_none() => {
                Search::Unanswered(format!("the bucket: {why}"))
            }
            Ok(_) | Err(_) => search,
        }
    }
}
