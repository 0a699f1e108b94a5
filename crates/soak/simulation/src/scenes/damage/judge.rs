//! Judges what consumers get after damage. It only decides.
//!
//! The checker cannot do this, because no plan names these losses. Whether a record may be missing,
//! and its offset be used again, depends on the copies and the evidence that the strikes have left.

use std::collections::{BTreeMap, BTreeSet};

use walrus_metadata::{Cut, CutCause};
use walrus_types::batch::crc32c;

use super::model::{Evidence, Model};
use crate::{
    clients::Record,
    outcome::{Failure, Rule},
    scenes::ledger::{Ledger, Outcome, Written},
};

/// What the cluster has shown.
#[derive(Debug, Default)]
pub(super) struct Shown {
    /// The topic of the records.
    pub(super) topic: String,
    pub(super) uncommitted: Vec<Record>,
    pub(super) committed: Vec<Record>,
    /// The offset and the checksum of the value of each record in a quarantine that health names.
    pub(super) quarantined: BTreeSet<(i64, u32)>,
    /// The cuts that the chains have had at any time, each with its partition.
    pub(super) cuts: Vec<(i32, Cut)>,
    /// The partitions of any topic that have had a cut, such as `orders/0`.
    pub(super) with_cuts: BTreeSet<String>,
    /// By partition: the offset up to which compaction has come.
    pub(super) compacted_to: BTreeMap<i32, i64>,
    /// Health has had a finding about lost or damaged records.
    pub(super) has_finding: bool,
    /// The operator has confirmed `walrusd recover`, which warns of lost records and transactions.
    pub(super) is_recovered: bool,
    /// The partitions for which the operator has confirmed `segment unsafe-seal`.
    pub(super) sealed_by_force: BTreeSet<String>,
    /// The operator has run a command while a node with intact copies was down.
    pub(super) was_impatient: bool,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Judged {
    pub(super) served: u64,
    pub(super) quarantined: u64,
    pub(super) lost: u64,
    /// By partition: the first offset that a reported loss has freed for new records.
    pub(super) reused_from: BTreeMap<i32, i64>,
}

pub(super) struct Judge<'a> {
    pub(super) ledger: &'a Ledger,
    pub(super) model: &'a Model,
    pub(super) shown: &'a Shown,
}

impl Judge<'_> {
    pub(super) fn judge(&self) -> Result<Judged, Failure> {
        let records = self.ledger.records();
        let mut judged = Judged::default();
        for (index, record) in records.iter().enumerate() {
            if is_among(&self.shown.uncommitted, record) {
                judged.served += 1;
                self.check_outcome(&records, index)?;
            } else if !self.may_be_compacted(&records, index) {
                self.check_missing(&records, index, &mut judged)?;
            }
        }
        self.check_strangers(&records)?;
        self.check_needless_cut()?;
        Ok(judged)
    }

    /// Whether even `read_uncommitted` may lack this record: it may be aborted or replaced.
    fn may_be_compacted(&self, records: &[&Written], index: usize) -> bool {
        let old = records[index];
        let replaces = |new: &&Written| {
            let may_be_committed =
                matches!(self.outcome(new), Outcome::Committed | Outcome::Unknown);
            new.partition == old.partition && new.key == old.key && may_be_committed
        };
        let may_be_aborted = self.outcome(old) != Outcome::Committed;
        self.ledger.is_compacted() && (may_be_aborted || records[index + 1..].iter().any(replaces))
    }

    /// A record without a transaction counts as committed.
    fn outcome(&self, record: &Written) -> Outcome {
        record.transaction.map_or(Outcome::Committed, |number| self.ledger.outcome(number))
    }

    /// This also protects the internal topics, whose records the ledger does not have.
    fn check_needless_cut(&self) -> Result<(), Failure> {
        let mut unforced = self.shown.with_cuts.difference(&self.shown.sealed_by_force);
        let Some(partition) = unforced.next() else { return Ok(()) };
        if self.model.must_heal_itself() && !self.shown.was_impatient {
            let what = format!("{partition} has a cut, although each record has an intact copy");
            return Err(Rule::IntactCopies.broken(what));
        }
        Ok(())
    }

    fn check_missing(
        &self,
        records: &[&Written],
        index: usize,
        judged: &mut Judged,
    ) -> Result<(), Failure> {
        let record = records[index];
        let name = name_of(record);
        let is_quarantined =
            self.shown.quarantined.contains(&(record.offset, crc32c(&record.value)));
        // The plans of both commands say that a restore or a fork would keep these records.
        let is_warned = self.shown.is_recovered || self.is_sealed_by_force(record);
        let is_given_up = is_warned && self.model.is_only_in_bucket(record);
        // A loss may abort a committed transaction, whose records compaction then removes.
        let may_look_compacted = self.ledger.is_compacted() && record.transaction.is_some();
        let may_be_aborted = may_look_compacted && self.model.may_lose_outcome(record);
        let is_undecided = may_be_aborted && self.may_be_forgotten(records, index);
        if is_quarantined
            && self.model.must_serve(record)
            && !is_undecided
            && !is_warned
            && !self.shown.was_impatient
        {
            return Err(Rule::IntactCopies.broken(format!(
                "{name} is only in a quarantine, although the damage has left an intact copy and \
                 the evidence that the log has it"
            )));
        }
        // Without a cut, the node cannot distinguish that abort from one that the producer requested.
        let has_lost_commit = may_be_aborted && self.model.evidence == Evidence::Nothing;
        if is_quarantined {
            judged.quarantined += 1;
        } else if self.model.may_lose(record) || is_given_up || has_lost_commit {
            judged.lost += 1;
        } else {
            return Err(Rule::IntactCopies.broken(format!(
                "the damage has left an intact copy of {name}, but it is neither served nor in a \
                 quarantine that health names"
            )));
        }
        let later: Vec<_> = records[index + 1..]
            .iter()
            .filter(|other| other.partition == record.partition)
            .collect();
        let reuser = later.iter().position(|other| other.offset <= record.offset);
        let mut evidence = self.model.evidence;
        let shows_gap = |other: &&&Written| {
            self.model.is_older_than_damage(other)
                && !self.model.may_lose(other)
                && is_among(&self.shown.uncommitted, other)
        };
        if is_quarantined || (later.iter().any(shows_gap) && !may_look_compacted) {
            evidence = evidence.max(Evidence::OfLoss);
        }
        if evidence == Evidence::Nothing {
            return Ok(());
        }
        if !is_quarantined {
            self.check_reported(record)?;
        }
        let Some(reuser) = reuser else { return Ok(()) };
        self.check_reused(record, later[reuser].offset, evidence, judged)
    }

    /// Judges a lost record after which a later one has got the offset `new`, which is not higher.
    fn check_reused(
        &self,
        record: &Written,
        new: i64,
        evidence: Evidence,
        judged: &mut Judged,
    ) -> Result<(), Failure> {
        let name = name_of(record);
        // The plan of this command says that new records get the offsets of the absent node's.
        let is_sealed_without_it = self.is_sealed_by_force(record) && self.shown.was_impatient;
        if evidence == Evidence::OfEnd && !is_sealed_without_it {
            return Err(Rule::History.broken(format!(
                "{name} is lost, and a later record has got offset {new}, although the end of the \
                 segment was known"
            )));
        }
        let from = judged.reused_from.entry(record.partition).or_insert(i64::MAX);
        *from = record.offset.min(*from);
        Ok(())
    }

    fn is_sealed_by_force(&self, record: &Written) -> bool {
        let partition = format!("{}/{}", self.shown.topic, record.partition);
        self.shown.sealed_by_force.contains(&partition)
    }

    fn check_reported(&self, record: &Written) -> Result<(), Failure> {
        let covers = |(partition, cut): &(i32, Cut)| {
            let is_before_end = cut.cause != CutCause::Gap || record.offset < cut.divides.0;
            *partition == record.partition && cut.from.0 <= record.offset && is_before_end
        };
        // A compaction may remove a cut from the chain before the operator has seen it.
        let compacted_to = self.shown.compacted_to.get(&record.partition);
        let is_compacted = compacted_to.is_some_and(|to| record.offset < *to);
        let has_cut = self.shown.cuts.iter().any(covers) || is_compacted;
        let lacking = if self.shown.is_recovered {
            return Ok(());
        } else if !has_cut {
            "its chain has no cut there"
        } else if !self.shown.has_finding {
            "health has had no finding about it"
        } else {
            return Ok(());
        };
        Err(Rule::LossIsReported.broken(format!("{} is lost, but {lacking}", name_of(record))))
    }

    /// Checks a record that `read_uncommitted` gets.
    fn check_outcome(&self, records: &[&Written], index: usize) -> Result<(), Failure> {
        let record = records[index];
        let is_visible = is_among(&self.shown.committed, record);
        let is_wanted = match self.outcome(record) {
            Outcome::Committed => true,
            Outcome::Open | Outcome::Aborted => false,
            Outcome::Unknown => records.iter().any(|other| {
                other.transaction == record.transaction && is_among(&self.shown.committed, other)
            }),
        };
        // A compaction may lie between the two reads.
        if is_visible == is_wanted || (is_wanted && self.may_be_compacted(records, index)) {
            return Ok(());
        }
        if record.transaction.is_some() {
            let is_unnoticed =
                self.model.evidence == Evidence::Nothing && self.model.may_lose_any();
            let is_forgotten =
                self.model.may_lose_outcome(record) && self.may_be_forgotten(records, index);
            // Only a loss that nobody can notice may publish an aborted record.
            if is_unnoticed || (is_wanted && (is_forgotten || self.shown.is_recovered)) {
                return Ok(());
            }
        }
        let change = if is_wanted { "lacks the committed" } else { "gets the aborted" };
        Err(Rule::History.broken(format!("read_committed {change} {}", name_of(record))))
    }

    /// Whether the coordinator may not know that this record was committed (`docs/recovery.md`).
    fn may_be_forgotten(&self, records: &[&Written], index: usize) -> bool {
        let is_not_committed = |other: &&Written| {
            other.partition == records[index].partition && self.outcome(other) != Outcome::Committed
        };
        self.model.may_lose_coordinator_state() || records[index + 1..].iter().any(is_not_committed)
    }

    /// A retry is stored again if the partition has lost the first attempt's sequence number.
    fn check_strangers(&self, records: &[&Written]) -> Result<(), Failure> {
        if self.model.may_lose_any() || self.ledger.is_compacted() {
            return Ok(());
        }
        for read in &self.shown.committed {
            if !records.iter().any(|record| is_same(read, record)) {
                return Err(Rule::History.broken(format!(
                    "read_committed gets a record at offset {} of partition {} that was not \
                     acknowledged there",
                    read.offset, read.partition
                )));
            }
        }
        Ok(())
    }
}

fn is_same(read: &Record, written: &Written) -> bool {
    read.partition == written.partition
        && read.offset == written.offset
        && read.value.as_ref() == Some(&written.value)
}

fn is_among(read: &[Record], written: &Written) -> bool {
    read.iter().any(|record| is_same(record, written))
}

fn name_of(record: &Written) -> String {
    format!("offset {} of partition {}", record.offset, record.partition)
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use walrus_types::{Epoch, Offset};

    use super::*;

    /// The value of each record is its position in `offsets`. The last one is aborted.
    fn ledger_of(offsets: &[i64]) -> Ledger {
        let mut ledger = Ledger::new(false);
        let aborted = ledger.begin();
        ledger.end(aborted, Outcome::Aborted);
        for (number, offset) in (0_u8..).zip(offsets) {
            ledger.add(Written {
                partition: 0,
                offset: *offset,
                key: None,
                value: vec![number],
                transaction: (usize::from(number) + 1 == offsets.len()).then_some(aborted),
                drafted_at: Duration::from_secs(number.into()),
            });
        }
        ledger
    }

    fn read(ledger: &Ledger, numbers: &[usize]) -> Vec<Record> {
        let records = ledger.records();
        let read = |number: &usize| Record {
            partition: 0,
            offset: records[*number].offset,
            timestamp: 0,
            key: None,
            value: Some(records[*number].value.clone()),
            origin: None,
        };
        numbers.iter().map(read).collect()
    }

    /// The cluster lacks the second record, and has reported that.
    fn without_second(ledger: &Ledger) -> Shown {
        let gap = Cut {
            cause: CutCause::Gap,
            from: Offset(1),
            divides: Offset(2),
            epochs: Epoch(0)..Epoch(1),
        };
        Shown {
            uncommitted: read(ledger, &[0, 2]),
            committed: read(ledger, &[0]),
            cuts: vec![(0, gap)],
            has_finding: true,
            ..Shown::default()
        }
    }

    fn model_without_second() -> Model {
        let mut model = Model::default();
        model.leak(Duration::from_secs(1)..Duration::from_secs(2));
        model
    }

    fn broken(ledger: &Ledger, model: &Model, shown: &Shown) -> Option<Rule> {
        Judge { ledger, model, shown }.judge().err().map(|failure| failure.rule)
    }

    #[test]
    fn a_record_with_an_intact_copy_is_served_unless_an_operator_has_given_it_up() {
        let ledger = ledger_of(&[0, 1, 2]);
        let mut shown = without_second(&ledger);
        assert_eq!(broken(&ledger, &Model::default(), &shown), Some(Rule::IntactCopies));
        shown.quarantined.insert((1, crc32c(&[1])));
        assert_eq!(broken(&ledger, &Model::default(), &shown), Some(Rule::IntactCopies));
        shown.was_impatient = true;
        assert_eq!(broken(&ledger, &Model::default(), &shown), None);
        shown.quarantined.clear();
        assert_eq!(broken(&ledger, &Model::default(), &shown), Some(Rule::IntactCopies));
    }

    #[test]
    fn a_loss_needs_a_cut_and_a_finding() {
        let ledger = ledger_of(&[0, 1, 2]);
        let model = model_without_second();
        assert_eq!(broken(&ledger, &model, &without_second(&ledger)), None);
        let no_cut = Shown { cuts: Vec::new(), ..without_second(&ledger) };
        let no_finding = Shown { has_finding: false, ..without_second(&ledger) };
        for shown in [no_cut, no_finding] {
            assert_eq!(broken(&ledger, &model, &shown), Some(Rule::LossIsReported));
        }
    }

    #[test]
    fn an_offset_is_reused_only_if_the_end_was_not_known() {
        let ledger = ledger_of(&[0, 1, 1]);
        let mut model = model_without_second();
        assert_eq!(broken(&ledger, &model, &without_second(&ledger)), Some(Rule::History));
        model.evidence = Evidence::OfLoss;
        assert_eq!(broken(&ledger, &model, &without_second(&ledger)), None);
    }

    #[test]
    fn a_reported_loss_publishes_no_aborted_record() {
        let ledger = ledger_of(&[0, 1, 2]);
        let shown = Shown { committed: read(&ledger, &[0, 2]), ..without_second(&ledger) };
        assert_eq!(broken(&ledger, &model_without_second(), &shown), Some(Rule::History));
    }
}
