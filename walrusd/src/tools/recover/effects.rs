//! Finds the transactions, groups and queues that a recovery affects, as far as the disks of this
//! node show them. The rules of a cut also apply to those that the plan cannot name.

use anyhow::{Result, bail, ensure};
use walrus_admin_api::cut::PlannedCut;
use walrus_broker::{
    GROUPS_TOPIC,
    replica::{feed, read_state},
};
use walrus_frontend::groups::Replayed;
use walrus_metadata::{Chain, Metadata, recovery::Recovery};
use walrus_operator::cuts::{Sketch, readers::Readers};
use walrus_replication::{DividedTransaction, ProducerTable};
use walrus_storage::{segment::CHUNK_BYTES_MAX, store::Stores};
use walrus_types::{ReplicaId, TopicPartition};

use crate::tools::Progress;

const ELSEWHERE: &str = "only another survivor or the bucket has their records";

/// The disks of the node that recovers.
pub(super) struct Disks<'a> {
    pub(super) me: ReplicaId,
    pub(super) store: &'a Stores,
}

impl Disks<'_> {
    /// The cuts that affect somebody.
    pub(super) fn cuts(&self, old: &Metadata, recovery: &Recovery) -> Vec<PlannedCut> {
        let new = &recovery.metadata;
        let mut readers = Readers::default();
        let groups_topic = new.topic_named(GROUPS_TOPIC).map(|topic| topic.id);
        for (id, chain) in new.partitions().filter(|(id, _)| Some(id.topic) == groups_topic) {
            let mut groups = Replayed::new(old, id);
            match self.replay(id, chain, &mut groups) {
                Ok(()) => readers.add(groups.positions()),
                Err(why) => readers.add_unchecked(&why),
            }
        }
        let mut progress = Progress::new();
        let mut cuts = Vec::new();
        for (done, (id, chain)) in new.partitions().enumerate() {
            let total = recovery.partitions.len();
            progress
                .sometimes(format_args!("open transactions: partition {} of {total}", done + 1));
            let topic = new.topic(id.topic).expect("a partition has a topic").name.to_string();
            let open = self.open_at_end(id, chain).map_err(|why| why.to_string());
            let sketch = Sketch { id, topic, from: chain.open().key.base, to: None, open };
            cuts.extend(sketch.planned_alone(&readers));
        }
        cuts
    }

    fn replay(&self, id: TopicPartition, chain: &Chain, groups: &mut Replayed<'_>) -> Result<()> {
        for (key, sealed) in chain.sealed() {
            ensure!(sealed.replicas.contains(&self.me), ELSEWHERE);
            let segment = self.store.segment(key.of(id));
            let mut from = key.base;
            while from < sealed.end {
                let chunk = segment.read(from, sealed.end, CHUNK_BYTES_MAX)?;
                ensure!(chunk.next > from, "{} ends at offset {from}", segment.id());
                for batches in &chunk.bytes {
                    groups.add(batches)?;
                }
                from = chunk.next;
            }
        }
        Ok(())
    }

    /// Takes the last saved producer state, and adds the batches after it.
    fn open_at_end(&self, id: TopicPartition, chain: &Chain) -> Result<Vec<DividedTransaction>> {
        let end = chain.open().key.base;
        let sealed: Vec<_> = chain.sealed().iter().collect();
        let mut table = ProducerTable::starting_at(end);
        let mut unread = Vec::new();
        for (key, sealed) in sealed.into_iter().rev() {
            // Compaction takes only transactions that have ended.
            if key.revision > 0 {
                break;
            }
            if !sealed.replicas.contains(&self.me) {
                bail!(ELSEWHERE);
            }
            let segment = self.store.segment(key.of(id));
            if let Some(saved) = read_state(&segment, sealed.end) {
                table = saved;
                break;
            }
            table = ProducerTable::starting_at(key.base);
            unread.push((segment, sealed.end));
        }
        for (segment, end) in unread.iter().rev() {
            feed(&mut table, segment, *end, *end)?;
        }
        Ok(table.transactions().open_before(end))
    }
}
