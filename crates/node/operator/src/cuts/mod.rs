//! What a cut of a log affects, for the plan of every command that makes one.
//!
//! | file | job |
//! |---|---|
//! | `mod.rs` | asks the coordinators about [`Sketch`]es, and makes the documents for a plan |
//! | `questions.rs` | what nodes are asked for a plan |
//! | `readers.rs` | the positions of groups and queues |
//! | `seals.rs` | the cuts of unsafe seals |
//! | `lost.rs` | finds the sealed segments that no running node has, to give them up |
//! | `damaged.rs` | finds the damaged ranges that no running node has intact |
//! | `disks.rs` | the cuts of a disk that is given up |
//!
//! Nothing here adapts a transaction or a position. Leaders and coordinators do that when they see
//! the cut in the chain: `docs/internals/cuts.md`.

pub(crate) mod damaged;
pub mod disks;
pub(crate) mod lost;
pub(crate) mod questions;
pub mod readers;
pub(crate) mod seals;

use std::{sync::Arc, time::Duration};

use walrus_admin_api::cut::{CutOutcome, CutReader, CutTransaction, PlannedCut};
use walrus_broker::{GROUPS_TOPIC, INTERNAL_TOPICS, TRANSACTIONS_TOPIC};
use walrus_frontend::transactions::verdicts::{Purpose, Verdicts};
use walrus_groups::Position;
use walrus_metadata::{Feature, Metadata};
use walrus_replication::DividedTransaction;
use walrus_transactions::TransactionOutcome;
use walrus_types::{NodeId, Offset, SegmentId, TopicPartition, marker::Ending};

use self::{
    questions::{GetOpenTransactions, Read},
    readers::Readers,
};
use crate::Operator;

/// The most cuts of one plan whose effects are looked up, because a plan may take only seconds.
pub(crate) const DESCRIBED_MAX: usize = 1_000;

/// How long a node may take to read a segment for the plan of a gap. What it has read is in its
/// cache for the next attempt.
pub(crate) const PLAN_READ_MAX: Duration = Duration::from_secs(7);

/// A cut that is planned, as its partition sees it.
#[derive(Debug, Clone)]
pub struct Sketch {
    pub id: TopicPartition,
    pub topic: String,
    /// See [`PlannedCut::from`].
    pub from: Offset,
    /// See [`PlannedCut::to`].
    pub to: Option<Offset>,
    /// The transactions that are open at `from`, or why they are not known.
    pub open: Result<Vec<DividedTransaction>, String>,
}

/// Which groups and queues a plan lists for a cut at the end of a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Listed {
    All,
    /// Only those that go back. A restore and a recovery cut every partition of every group.
    Beyond,
}

impl Sketch {
    /// The document for a plan. `verdict` returns the transactional id and the outcome.
    fn planned(
        &self,
        verdict: impl Fn(&DividedTransaction) -> (Option<String>, TransactionOutcome),
        readers: &Readers,
        listed: Listed,
    ) -> PlannedCut {
        let mut cut = PlannedCut {
            topic: self.topic.clone(),
            partition: self.id.partition,
            from: self.from,
            to: self.to,
            unchecked: readers.unchecked.clone(),
            ..PlannedCut::default()
        };
        for open in self.open.iter().flatten() {
            let (transactional_id, verdict) = verdict(open);
            cut.transactions.push(CutTransaction {
                producer_id: open.producer.id.0,
                transactional_id,
                first_offset: Some(open.first),
                outcome: outcome(verdict),
            });
        }
        // See `Gap::markers_within`: the marker that aborts all may also end a committed one.
        let is_aborted = |listed: &&CutTransaction| listed.outcome != CutOutcome::Commit;
        let aborted = cut.transactions.iter().filter(is_aborted).count() as u64;
        if self.to.is_some_and(|to| aborted > to.since(self.from)) {
            for listed in &mut cut.transactions {
                if listed.outcome == CutOutcome::Commit {
                    listed.outcome = CutOutcome::Unknown;
                }
            }
        }
        if let Err(why) = &self.open {
            cut.unchecked.push(format!(
                "Some open transactions are not listed, and one whose outcome is not known may be \
                 partly visible: {why}."
            ));
        }
        self.add_readers(&mut cut, readers, listed);
        cut
    }

    /// The document for a log that is put together from copies, where no coordinator knows an
    /// outcome. `None` if the cut affects nobody.
    pub fn planned_alone(&self, readers: &Readers) -> Option<PlannedCut> {
        let cut = self.planned(|_| (None, TransactionOutcome::Unknown), readers, Listed::Beyond);
        cut.affects_somebody().then_some(cut)
    }

    fn add_readers(&self, cut: &mut PlannedCut, readers: &Readers, listed: Listed) {
        for found in readers.of(&self.topic, self.id.partition) {
            let position = found.position.start();
            let is_affected = match (self.to, listed) {
                (Some(gap_end), _) => position < gap_end,
                (None, Listed::All) => true,
                (None, Listed::Beyond) => found.position.reaches_beyond(self.from),
            };
            if !is_affected {
                continue;
            }
            let reader = CutReader { group: found.group.clone(), position };
            match found.position {
                Position::Offset(_) => cut.groups.push(reader),
                Position::Queue(_) => cut.queues.push(reader),
            }
        }
    }
}

const fn outcome(verdict: TransactionOutcome) -> CutOutcome {
    match verdict {
        TransactionOutcome::Decided(Ending::Commit) => CutOutcome::Commit,
        TransactionOutcome::Decided(Ending::Abort) | TransactionOutcome::Ongoing => {
            CutOutcome::Abort
        }
        TransactionOutcome::Unknown => CutOutcome::Unknown,
    }
}

/// Asks the coordinators of this cluster what the cuts would affect.
pub(crate) async fn describe(operator: &Arc<Operator>, sketches: &[Sketch]) -> Vec<PlannedCut> {
    if sketches.is_empty() {
        return Vec::new();
    }
    let topics = sketches.iter().map(|sketch| sketch.topic.clone()).collect();
    let readers = readers::all(operator, Read::Topics(topics)).await;
    let mut cuts = describe_for(operator, sketches, &readers).await;
    let metadata = operator.broker.metadata();
    for (cut, sketch) in cuts.iter_mut().zip(sketches) {
        cut.unchecked.extend(unlisted(&metadata, &cut.topic).map(str::to_owned));
        let Some(topic) = operator.broker.topic_by_id(sketch.id.topic) else { continue };
        if topic.config.cleanup.compact {
            cut.unchecked.push(format!(
                "{} is compacted: a key whose newest record or tombstone is lost has its older \
                 value again.",
                cut.topic
            ));
        }
        let is_internal = INTERNAL_TOPICS.contains(&cut.topic.as_str());
        if cut.to.is_none() && operator.broker.is_uploaded(&topic) && !is_internal {
            cut.unchecked.push(format!(
                "The bucket may have some of the lost records. To keep them, first run walrusctl \
                 topic fork {} NEW_NAME.",
                cut.topic
            ));
        }
    }
    cuts
}

/// Like [`describe`], for a caller that has the positions of the readers already.
pub(crate) async fn describe_for(
    operator: &Operator,
    sketches: &[Sketch],
    readers: &Readers,
) -> Vec<PlannedCut> {
    let verdicts = verdicts(operator, sketches).await;
    let metadata = operator.broker.metadata();
    let none = Verdicts::default();
    let known = verdicts.as_ref().unwrap_or(&none);
    let mut cuts = Vec::new();
    for sketch in sketches {
        let verdict = |open: &DividedTransaction| {
            let (id, verdict) = known.of(&metadata, sketch.id, open);
            (id.map(str::to_owned), verdict)
        };
        let mut cut = sketch.planned(verdict, readers, Listed::All);
        add_ongoing(&mut cut, &metadata, sketch.id, known);
        if let Err(why) = &verdicts {
            cut.unchecked
                .push(format!("The outcomes of transactions are looked up after the cut: {why}."));
        }
        cuts.push(cut);
    }
    cuts
}

async fn verdicts(operator: &Operator, sketches: &[Sketch]) -> Result<Verdicts, String> {
    if !operator.broker.metadata().features().allows(Feature::Cuts) {
        return Ok(Verdicts::default());
    }
    let mut open = Vec::new();
    for sketch in sketches {
        open.extend(sketch.open.iter().flatten().map(|transaction| (sketch.id, *transaction)));
    }
    let purpose = Purpose::Plan(sketches.iter().map(|sketch| sketch.id).collect());
    operator.frontend.transactions.verdicts(&operator.broker, &open, purpose).await
}

/// Adds the unfinished transactions of which the partition has no record before the cut.
fn add_ongoing(cut: &mut PlannedCut, metadata: &Metadata, id: TopicPartition, verdicts: &Verdicts) {
    let gap_epoch = match metadata.partition(id) {
        Some(chain) if cut.to.is_some() => {
            chain.segment_at(cut.from).map(|segment| segment.key().epoch)
        }
        _ => None,
    };
    for ongoing in verdicts.ongoing.iter().filter(|ongoing| ongoing.partition == id) {
        let outcome = outcome(ongoing.verdict);
        let is_listed = |listed: &CutTransaction| {
            listed.producer_id == ongoing.producer.0 && listed.outcome == outcome
        };
        let began_after_gap = gap_epoch.is_some_and(|epoch| ongoing.since > epoch);
        if !began_after_gap && !cut.transactions.iter().any(is_listed) {
            cut.transactions.push(CutTransaction {
                producer_id: ongoing.producer.0,
                transactional_id: Some(ongoing.transactional_id.clone()),
                first_offset: None,
                outcome,
            });
        }
    }
}

/// What no plan can list, because only the lost records of this topic showed it.
fn unlisted(metadata: &Metadata, topic: &str) -> Option<&'static str> {
    match topic {
        GROUPS_TOPIC => Some(
            "Groups and queues lose the positions that were stored in the lost records. They go back \
             to older ones, or follow their auto.offset.reset, which skips records if it is latest: \
             stop the consumers first, and check their positions afterwards.",
        ),
        TRANSACTIONS_TOPIC => Some(
            "Coordinators forget transactions: open ones are aborted, and one that was being \
             committed may be partly visible. Restart transactional producers afterwards.",
        ),
        _ => metadata.topic_named(TRANSACTIONS_TOPIC).map(|_used| {
            "A committed transaction that began among the lost records keeps its other records, \
             and cannot be listed."
        }),
    }
}

/// The transactions that are open at an offset of a segment, from a node that has it up to there.
async fn open_at(
    operator: &Arc<Operator>,
    node: NodeId,
    segment: SegmentId,
    offset: Offset,
    follows_gap: bool,
    patience: Duration,
) -> Result<Vec<DividedTransaction>, String> {
    let request = GetOpenTransactions { segment, offset, follows_gap };
    let answer = questions::ask(operator, node, request, patience).await;
    answer.unwrap_or_else(|why| Err(why.to_string())).map_err(|why| format!("{node}: {why}"))
}
