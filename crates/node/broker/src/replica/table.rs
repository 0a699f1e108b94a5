//! Carries the producer state (for idempotent producers) from one segment to the next.
//!
//! Every replica adds its batches to the producer state and writes it to disk when the segment is
//! sealed and complete. A follower that opens the next segment earlier stores batches without it,
//! and loads it later. Without a copy of the previous segment it asks another broker.

use std::{ops::Range, sync::Arc, time::Duration};

use futures::future::BoxFuture;
use tokio::time::Instant;
use tracing::{debug, warn};
use walrus_backup::names::Object;
use walrus_metadata::{Chain, Feature, Metadata, Sealed, SegmentKey};
use walrus_replication::{ProducerTable, ReplicaId};
use walrus_storage::segment::{ReadError, Segment};
use walrus_storage::store::Loss;
use walrus_types::{Offset, SegmentId, TopicPartition, planted};

use super::{
    Replicas,
    asking::{around_bucket, first_success},
    copy::peer_address,
    jobs::blocking,
    messages::{ProducersRequest, Wanted},
    segment::Replica,
};
use crate::{bucket, peer::PeerError, wait};

/// Batch headers between two cleanups of the producer state.
const FEED_STRIDE: u32 = 1_000;
/// Attempts to catch up with a growing log before appends are blocked for the rest.
const FEED_ROUNDS: usize = 8;
/// The first pause before the producer state is looked for again; it doubles each time.
const LOOK_AGAIN_MIN: Duration = Duration::from_millis(20);
/// The longest pause before the producer state is looked for again.
const LOOK_AGAIN_MAX: Duration = Duration::from_secs(5);
/// The shortest time between two warnings about a rebuild, which each request may attempt.
const WARN_EVERY: Duration = Duration::from_secs(10);

impl Replicas {
    /// The producer state at `base`, if this broker has it; with the aborted transactions of the
    /// segment that ends there, if it has these too. May block on the disk.
    pub fn producers_at(&self, id: TopicPartition, base: Offset) -> Option<ProducerTable> {
        let in_memory = self.table_in_memory(id, base);
        let Some(chain) = self.chain(id) else { return in_memory };
        let aborted_from = before(&chain, base).map_or(base, |(key, _)| key.base);
        match in_memory {
            Some(table) if table.has_aborted_from(aborted_from) => Some(table),
            passed_on => self.table_on_disk(id, &chain, base, None).or(passed_on),
        }
    }

    /// Like [`Replicas::producers_at`], but asks other replicas and the bucket if this disk does
    /// not have it. The state may lack the aborted transactions.
    pub fn fetch_producers<'a>(
        self: &'a Arc<Self>,
        id: TopicPartition,
        base: Offset,
    ) -> BoxFuture<'a, Result<ProducerTable, PeerError>> {
        self.fetch_with_aborted(id, base..base)
    }

    /// The producer state at the end of `offsets`, with the transactions that were aborted in them.
    pub(crate) fn fetch_with_aborted<'a>(
        self: &'a Arc<Self>,
        id: TopicPartition,
        offsets: Range<Offset>,
    ) -> BoxFuture<'a, Result<ProducerTable, PeerError>> {
        Box::pin(async move {
            let replicas = Arc::clone(self);
            let Range { start, end } = offsets;
            let suits = |table: &ProducerTable| table.has_aborted_from(start);
            let here = blocking(move || replicas.producers_at(id, end)).await?;
            if let Some(table) = here.filter(suits) {
                return Ok(table);
            }
            let why = match self.table_from_others(id, start..end).await {
                Ok(table) => return Ok(table),
                Err(why) => why,
            };
            if let Some(table) = self.table_without_compacted_state(id, end).await?.filter(suits) {
                return Ok(table);
            }
            self.table_from_batches(id, end).await?.filter(suits).ok_or(why)
        })
    }

    /// Adds the batches of the segment that ends at `end` to the state before it, which another node
    /// has. That is all that is left when this node has the only copy of the segment, and was
    /// absent at its seal, or when the segment is damaged.
    ///
    /// # Errors
    /// The damage in the segment cannot be passed now.
    async fn table_from_batches(
        self: &Arc<Self>,
        id: TopicPartition,
        end: Offset,
    ) -> Result<Option<ProducerTable>, PeerError> {
        let Some(chain) = self.chain(id) else { return Ok(None) };
        let own = before(&chain, end).filter(|(key, _)| chain.is_member(*key, self.me));
        let Some((key, sealed)) = own else { return Ok(None) };
        // The bucket has the true state of an uploaded segment, so none is decided here.
        let may_pass_damage = has_producers(key.of(id)) && sealed.folder == 0;
        let Ok(earlier) = self.fetch_producers(id, key.base).await else { return Ok(None) };
        let replicas = Arc::clone(self);
        let known = Some(earlier.clone());
        let table = blocking(move || replicas.table_on_disk(id, &chain, end, known)).await?;
        if table.is_some() || !may_pass_damage {
            return Ok(table);
        }
        Box::pin(self.table_across_damage(key.of(id), earlier, end)).await
    }

    /// The state at the end of the newest segment before `base` that the bucket has, with the
    /// batches after it from this disk.
    async fn table_from_bucket(
        self: &Arc<Self>,
        id: TopicPartition,
        base: Offset,
    ) -> Result<Option<ProducerTable>, PeerError> {
        let metadata = self.state();
        let (Some(bucket), Some(chain)) = (self.bucket.get(), metadata.partition(id)) else {
            return Ok(None);
        };
        let newest = |chain: &Chain| {
            let stored = chain.sealed().iter().filter(|(key, segment)| {
                segment.folder > 0
                    && (segment.end <= base || segment.is_folded() && key.base < base)
            });
            stored.last().map(|(key, _)| *key)
        };
        let chain = &bucket
            .unfolded(id, chain, newest)
            .await
            .map_err(|why| PeerError::NotReady(why.to_string()))?;
        let Some(object) = newest(chain).and_then(|key| Object::at(&metadata, id, chain, key.base))
        else {
            return Ok(None);
        };
        let footer = async { bucket::footer(&bucket.store()?, object).await }.await;
        bucket.note_read(id, object, &footer);
        let state = footer.map_err(|why| PeerError::NotReady(why.to_string()))?.state;
        let mut table = ProducerTable::decode(&state).map_err(PeerError::failed)?;
        if chain.inherited().iter().any(|inherited| inherited.end == object.end) {
            table.forget_sequences();
        }
        let replicas = Arc::clone(self);
        let chain = Arc::clone(chain);
        blocking(move || replicas.table_on_disk(id, &chain, base, Some(table))).await
    }

    /// The producer state for a new segment, if it is available without the disk.
    pub(super) fn table_before(&self, id: SegmentId) -> Option<ProducerTable> {
        // The replica would add the batches that it copies, and save the result.
        if !has_producers(id) {
            return None;
        }
        self.table_in_memory(id.partition, id.base).or_else(|| {
            let chain = self.chain(id.partition)?;
            is_first(&chain, id.base).then(|| ProducerTable::starting_at(id.base))
        })
    }

    fn table_in_memory(&self, id: TopicPartition, base: Offset) -> Option<ProducerTable> {
        let opened = self.opened_of(id);
        let kept = opened.iter().find_map(|replica| replica.producers_at(base));
        kept.or_else(|| {
            self.next_tables.lock().get(&id).filter(|table| table.end() == base).cloned()
        })
    }

    /// Takes the last saved producer state, or the `known` one, and adds the batches sealed after
    /// it, if all of them are on this disk.
    pub(super) fn table_on_disk(
        &self,
        id: TopicPartition,
        chain: &Chain,
        base: Offset,
        mut known: Option<ProducerTable>,
    ) -> Option<ProducerTable> {
        let mut unread: Vec<(Arc<Segment>, Offset)> = Vec::new();
        let mut next = base;
        let mut inherited =
            chain.inherited_state().and_then(|bytes| ProducerTable::decode(bytes).ok());
        let mut table = loop {
            if let Some(table) = [&mut known, &mut inherited]
                .into_iter()
                .find_map(|candidate| candidate.take_if(|table| table.end() == next))
            {
                break table;
            }
            if is_first(chain, next) {
                break ProducerTable::starting_at(next);
            }
            let (key, sealed) = before(chain, next)?;
            let segment = key.of(id);
            let is_planted = planted::is("empty-state-invented");
            if sealed.folder == 0
                && (*sealed.replicas == [self.me] || is_planted && sealed.replicas.len() == 1)
                && self.store.loss(segment) == Some(Loss::GivenUp)
            {
                if is_planted {
                    break ProducerTable::starting_at(next);
                }
                // A transaction may stay open across a gap, and an empty state would publish its
                // records. So the state has to come from the gap, which is filled soon.
                if has_producers(segment) && self.state().features().allows(Feature::Cuts) {
                    return None;
                }
                break ProducerTable::after_gap(next);
            }
            let segment = self.store.segment(segment);
            // The file need not be sealed: the end is decided, and everything below it is valid.
            if !chain.is_member(key, self.me) || segment.end().ok()? < sealed.end {
                return None;
            }
            // Until its seal, a segment that was given up still has the state of the lost records.
            let is_stale = has_producers(segment.id())
                && chain.gap_at_end(key).is_some()
                && !segment.is_sealed().unwrap_or(false);
            if !is_stale && let Some(table) = read_state(&segment, sealed.end) {
                break table;
            }
            // Until its file is sealed, a segment of the leader has no state yet.
            if key.revision > 0 || segment.is_sealed().unwrap_or(false) {
                segment.report_damage();
            }
            if !has_producers(segment.id()) && !planted::is("state-from-compacted-batches") {
                return None;
            }
            next = key.base;
            unread.push((segment, sealed.end));
        };
        for (segment, end) in unread.iter().rev() {
            if let Err(why) = feed(&mut table, segment, *end, *end) {
                let mut warned_at = self.rebuild_warned_at.lock();
                if warned_at.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
                    *warned_at = Some(Instant::now());
                    warn!(segment = %segment.id(), %why, "cannot rebuild producer state from a segment");
                }
                return None;
            }
        }
        (table.end() == base).then_some(table)
    }

    /// The producer state at the end of a complete segment that has not loaded it yet.
    pub(super) async fn table_of_whole(
        self: &Arc<Self>,
        replica: &Arc<Replica>,
        end: Offset,
    ) -> Option<ProducerTable> {
        let id = replica.partition();
        let base = replica.id().base;
        let replicas = Arc::clone(self);
        let fed = Arc::clone(replica);
        let turn = self.jobs.turn().await;
        let built = blocking(move || {
            if !has_producers(fed.id()) {
                return read_state(fed.segment(), end);
            }
            let mut table = replicas.producers_at(id, base)?;
            feed(&mut table, fed.segment(), end, end).ok()?;
            (table.end() == end).then_some(table)
        });
        let built = built.await.ok().flatten();
        drop(turn);
        if built.is_some() {
            return built;
        }
        match Box::pin(self.table_from_others(id, end..end)).await {
            Ok(table) => Some(table),
            Err(why) => {
                let table = self.table_from_batches(id, end).await.ok().flatten();
                if table.is_none() {
                    walrus_types::rare::Branch::SealWithoutState.reached();
                    // A broker that needs it asks one that has it.
                    debug!(segment = %replica.id(), %why, "sealed a segment without its producer state; it is fetched when needed");
                }
                table
            }
        }
    }

    /// Starts a task that looks for missing producer state, unless one is running. Never blocks.
    pub(super) fn start_table_search(self: &Arc<Self>, replica: &Arc<Replica>) {
        if replica.begin_table_search() {
            self.jobs.spawn(Arc::clone(self).search_table(Arc::clone(replica)));
        }
    }

    async fn search_table(self: Arc<Self>, replica: Arc<Replica>) {
        let id = replica.partition();
        let base = replica.id().base;
        let mut pause = LOOK_AGAIN_MIN;
        while replica.lacks_producers() {
            // The topic may have been deleted.
            self.settle(&replica);
            // A sealed segment gets its producer state at completion. After a restart the high
            // watermark is unknown until the leader sends it, and the producer state must remember
            // all uncommitted batches.
            let marks = replica.marks();
            if marks.sealed.is_some() {
                return;
            }
            if (marks.end == base || marks.readable > base)
                && let Ok(table) = self.look_for_table(id, base, pause > LOOK_AGAIN_MIN).await
            {
                let taught = Arc::clone(&replica);
                let turn = self.jobs.turn().await;
                let is_taught = blocking(move || catch_up(&taught, table)).await;
                drop(turn);
                match is_taught {
                    Ok(Ok(true)) => {
                        debug!(segment = %replica.id(), "producer state loaded");
                        return;
                    }
                    Ok(Ok(false)) => {}
                    Ok(Err(why)) => {
                        warn!(segment = %replica.id(), %why, "cannot read batch headers to rebuild producer state");
                    }
                    Err(why) => {
                        debug!(segment = %replica.id(), %why, "cannot rebuild producer state now; will retry");
                    }
                }
            }
            // If the wait ends early, there is one more attempt.
            drop(tokio::time::timeout(pause, replica.wait_for_previous()).await);
            pause = (pause * 2).min(LOOK_AGAIN_MAX);
        }
    }

    async fn look_for_table(
        self: &Arc<Self>,
        id: TopicPartition,
        base: Offset,
        anywhere: bool,
    ) -> Result<ProducerTable, PeerError> {
        if anywhere {
            return self.fetch_producers(id, base).await;
        }
        let replicas = Arc::clone(self);
        let _turn = self.jobs.turn().await;
        let found = blocking(move || replicas.producers_at(id, base)).await?;
        found.ok_or_else(|| PeerError::not_ready("not on this broker"))
    }

    /// Gets the producer state at the end of `offsets`, with the transactions that were aborted in
    /// them, from the other members of the segment that ends there or from the bucket.
    async fn table_from_others(
        self: &Arc<Self>,
        id: TopicPartition,
        offsets: Range<Offset>,
    ) -> Result<ProducerTable, PeerError> {
        let Range { start, end } = offsets;
        let suits = |table: &ProducerTable| table.has_aborted_from(start);
        let metadata = self.state();
        let unknown = || PeerError::failed("unknown topic or partition");
        let chain = metadata.partition(id).ok_or_else(unknown)?;
        let Some((key, _)) = before(chain, end) else {
            // A manifest may list the segment.
            let stored = self.table_from_bucket(id, end).await?;
            let missing = || PeerError::Failed(format!("no sealed segment ends at {end}"));
            return stored.filter(suits).ok_or_else(missing);
        };
        let segment = key.of(id);
        let is_uploaded = Object::of(&metadata, segment).is_some();
        let members = around_bucket(&metadata, &chain.members(key), self.me.node, is_uploaded);
        let why = match self.ask_for_table(&metadata, segment, &members.before, end).await {
            Ok(table) if suits(&table) => return Ok(table),
            Ok(_) => PeerError::failed("the producer state lacks the aborted transactions"),
            Err(why) => why,
        };
        let why = match self.table_from_bucket(id, end).await {
            Ok(Some(table)) if suits(&table) => return Ok(table),
            Ok(_) => why,
            Err(why) => why,
        };
        match self.ask_for_table(&metadata, segment, &members.after, end).await {
            Ok(table) if suits(&table) => Ok(table),
            Ok(_) | Err(_) => Err(why),
        }
    }

    /// The producer state at the end of `segment`, from the first of `members` that has it.
    async fn ask_for_table(
        &self,
        metadata: &Metadata,
        segment: SegmentId,
        members: &[ReplicaId],
        end: Offset,
    ) -> Result<ProducerTable, PeerError> {
        let mut requests = Vec::new();
        for &member in members {
            requests.push(async move {
                let asked = self.ask_member_for_table(metadata, segment, member, end).await;
                asked.map_err(|why| format!("{}: {why}", member.node))
            });
        }
        first_success(requests).await.map_err(|mut failures| {
            let last = failures.pop();
            PeerError::NotReady(last.unwrap_or_else(|| "no other broker has a replica".to_owned()))
        })
    }

    /// Asks `holder` for the producer state at the end of `segment`.
    pub(super) async fn ask_member_for_table(
        &self,
        metadata: &Metadata,
        segment: SegmentId,
        holder: ReplicaId,
        end: Offset,
    ) -> Result<ProducerTable, PeerError> {
        let absent = || PeerError::failed("not in the cluster");
        let at = peer_address(metadata, holder).ok_or_else(absent)?;
        let wanted = Wanted::Producers(ProducersRequest { segment, storage: holder.storage });
        let holder_gone = wait::until_gone(self.metadata.clone(), holder.node);
        let found = wait::unless(holder_gone, self.sources.read(at, wanted)).await??;
        let table = ProducerTable::decode(&found).map_err(PeerError::failed)?;
        if table.end() == end {
            Ok(table)
        } else {
            Err(PeerError::Failed(format!("its producer state ends at {}", table.end())))
        }
    }
}

/// Whether the batches of a segment give its producer state. Compaction removes the producers and
/// the markers, so a transaction that was open before such a segment would never end.
const fn has_producers(id: SegmentId) -> bool {
    id.revision == 0
}

/// Whether the partition has no segment before `base`.
fn is_first(chain: &Chain, base: Offset) -> bool {
    let first = chain.sealed().first().map_or(chain.open().key, |(key, _)| *key);
    first.base == base
}

fn before(chain: &Chain, end: Offset) -> Option<(SegmentKey, &Sealed)> {
    let (key, sealed) = chain.sealed().last_where(|key| key.base < end)?;
    (sealed.end == end).then_some((*key, sealed))
}

/// The saved producer state, if it matches the end of the segment.
pub fn read_state(segment: &Segment, end: Offset) -> Option<ProducerTable> {
    let state = segment.read_state().ok()??;
    match ProducerTable::decode(&state) {
        Ok(table) if table.end() == end => Some(table),
        Ok(_) => {
            walrus_types::rare::Branch::StateFileMismatch.reached();
            warn!(segment = %segment.id(), "producer state file does not match the segment; it is healed");
            None
        }
        Err(why) => {
            warn!(segment = %segment.id(), %why, "cannot read a producer state file; it is healed");
            None
        }
    }
}

/// Adds the batches of a segment up to `end`; those below `commit` can never be truncated.
///
/// # Errors
/// The disk cannot be read.
pub fn feed(
    table: &mut ProducerTable,
    segment: &Segment,
    end: Offset,
    commit: Offset,
) -> Result<(), ReadError> {
    let from = table.end();
    if end <= from {
        return Ok(());
    }
    table.begin_segment(segment.id().base);
    let mut fed = 0_u32;
    segment.headers(from, end, &mut |header| {
        table.appended(header);
        fed += 1;
        if fed.is_multiple_of(FEED_STRIDE) {
            table.committed(header.end().min(commit));
        }
    })?;
    table.committed(table.end().min(commit));
    Ok(())
}

/// Adds all batches of a segment and sets its producer state. Returns false when the log was
/// truncated meanwhile.
fn catch_up(replica: &Replica, mut table: ProducerTable) -> Result<bool, ReadError> {
    for _ in 0..FEED_ROUNDS {
        let marks = replica.marks();
        feed(&mut table, replica.segment(), marks.end, marks.readable)?;
        match replica.set_producers(table) {
            Ok(()) => return Ok(true),
            Err(back) => table = *back,
        }
    }
    // The log grows faster than it is read. The rest is small and in memory.
    let mut failed = None;
    let is_taught = replica.set_producers_with(table, |table, end| {
        failed = feed(table, replica.segment(), end, table.end()).err();
    });
    failed.map_or(Ok(is_taught), Err)
}
