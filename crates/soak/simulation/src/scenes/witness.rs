//! The clients of a scene. They take one drawn step at a time, so the ledger is exact at a cut.

use std::{collections::BTreeMap, ops::Range, rc::Rc, time::Duration};

use tokio::{task::spawn_local, time::timeout};
use walrus_admin_api::cut::PlannedCut;
use walrus_types::chance::Chance;
use walrus_wire::kafka_protocol::error::ResponseError;

use super::{
    ledger::{Ledger, Outcome, PartitionRead, Written},
    site::Site,
};
use crate::{
    clients::{
        Committer, Error, Guarantee, Position, Producer, Session, Transactional, bounds,
        commit_offsets, committed_offsets, read_all,
    },
    operator::act::{eventually, sleep_ms},
    outcome::{Failure, Rule},
    scenario::{
        scenes::Script,
        workloads::{Isolation, TransactionProtocol},
    },
};

const TRANSACTORS: usize = 3;
/// No transaction times out by itself, so one that a cut leaves hanging is noticed.
const TRANSACTION_TIMEOUT_MS: i32 = 850_000;
/// A request may take the time of the scenario and this much more.
const PATIENCE: Duration = Duration::from_secs(180);
/// A cut costs a producer its sequence numbers or its id, but not again and again.
const ATTEMPTS_MAX: u32 = 4;
const BALLAST_BYTES: usize = 256 << 10;
/// The first partition is folded when 17 of its segments have left the nodes.
const SEGMENTS_FOR_MANIFEST: u32 = 20;

pub(super) struct Witness {
    pub(super) site: Site,
    pub(super) ledger: Ledger,
    pub(super) random: Chance,
    /// The start of its transactional ids, and its group. A fork keeps it.
    name: String,
    session: Session,
    writer: Producer,
    transactors: Vec<Transactor>,
    records: u64,
    /// By partition: the offset from which a cut has used offsets again.
    reused_from: BTreeMap<i32, i64>,
}

struct Transactor {
    settings: Transactional,
    producer: Producer,
    /// The number of its open transaction in the ledger.
    open: Option<usize>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Step {
    Write,
    WriteInTransaction,
    EndTransaction,
    Roll,
    CommitOffsets,
    Pause,
    Read,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ending {
    Commit,
    Abort,
}

/// Each step with its weight.
const STEPS: [(Step, usize); 7] = [
    (Step::Write, 2),
    (Step::WriteInTransaction, 6),
    (Step::EndTransaction, 4),
    (Step::Roll, 4),
    (Step::CommitOffsets, 1),
    (Step::Pause, 1),
    (Step::Read, 1),
];

/// Gives a request of a client its time limit.
pub(super) async fn in_time<T>(
    site: &Site,
    what: &str,
    work: impl Future<Output = T>,
) -> Result<T, Failure> {
    let limit = Duration::from_millis(site.run.scenario.lasts_ms) + PATIENCE;
    timeout(limit, Box::pin(work)).await.map_err(|_elapsed| {
        let name = &site.topic.name;
        let why = site.run.troubles.borrow().get(name).cloned().unwrap_or_default();
        Rule::Recovery.broken(format!("{name}: {what} has not ended within {limit:?}: {why}"))
    })
}

/// Accepts the errors with which a cut or a wrong clock ends a transaction or a sequence.
fn tolerate(site: &Site, why: &Error) -> Result<(), Failure> {
    let is_forgotten = matches!(
        why.code(),
        Some(
            ResponseError::InvalidProducerIdMapping
                | ResponseError::InvalidTxnState
                | ResponseError::TransactionAbortable
                | ResponseError::OutOfOrderSequenceNumber
                | ResponseError::UnknownProducerId
        )
    );
    if !is_forgotten && !why.is_fenced() {
        return Err(Rule::Protocol.broken(format!("{}: {why}", site.topic.name)));
    }
    site.run.note_trouble(&site.topic.name, why);
    site.run.count("witness: rejected producers", 1);
    Ok(())
}

pub(super) fn session_at(site: &Site) -> Session {
    Session::new(&site.run, &site.cluster, &site.topic.name)
}

pub(super) async fn producer_at(site: &Site, guarantee: Guarantee) -> Result<Producer, Failure> {
    let starting = Producer::new(session_at(site), &site.topic.name, guarantee);
    Ok(in_time(site, "the start of a producer", starting).await??)
}

impl Transactor {
    /// It has the producer id of its predecessor, unless the coordinator has forgotten that.
    async fn start(site: &Site, settings: Transactional) -> Result<Self, Failure> {
        let producer = producer_at(site, Guarantee::Transactional(settings.clone())).await?;
        Ok(Self { settings, producer, open: None })
    }
}

impl Witness {
    pub(super) async fn start(site: &Site, script: &Script) -> Result<Box<Self>, Failure> {
        let mut random = Chance::seeded(script.seed);
        let name = site.topic.name.clone();
        let mut transactors = Vec::new();
        for number in 0..=random.index(TRANSACTORS) {
            let protocol =
                if random.one_in(2) { TransactionProtocol::V1 } else { TransactionProtocol::V2 };
            let id = format!("{name}-{number}");
            let settings = Transactional { id, protocol, timeout_ms: TRANSACTION_TIMEOUT_MS };
            transactors.push(Transactor::start(site, settings).await?);
        }
        let writer = producer_at(site, Guarantee::Idempotent).await?;
        let mut witness = Box::new(Self {
            site: site.clone(),
            ledger: Ledger::new(site.topic.is_compacted()),
            random,
            name,
            session: session_at(site),
            writer,
            transactors,
            records: 0,
            reused_from: BTreeMap::new(),
        });
        // This creates the topic of the groups, which would otherwise cause a snapshot in mid-scene.
        Box::pin(witness.commit_offsets()).await?;
        Ok(witness)
    }

    /// Takes drawn steps. On a cluster of its own it also kills nodes, one at a time.
    pub(super) async fn play(&mut self, steps: u32) -> Result<(), Failure> {
        for _ in 0..steps {
            if self.site.has_own_cluster() && self.random.one_in(15) {
                self.kill_for_a_moment().await?;
            }
            self.play_calmly(1).await?;
        }
        Ok(())
    }

    pub(super) async fn play_calmly(&mut self, steps: u32) -> Result<(), Failure> {
        for _ in 0..steps {
            let step = self.any_step();
            Box::pin(self.take(step)).await?;
        }
        Ok(())
    }

    /// Skips the reads, because they would miss the records that retention has deleted.
    pub(super) async fn play_without_reads(&mut self, steps: u32) -> Result<(), Failure> {
        self.play_without(steps, &[Step::Read]).await
    }

    /// Only writes and pauses. A roll could heal damage, and a commit could hide a group's position.
    pub(super) async fn play_as_clients(&mut self, steps: u32) -> Result<(), Failure> {
        self.play_without(steps, &[Step::Read, Step::Roll, Step::CommitOffsets]).await
    }

    async fn play_without(&mut self, steps: u32, skipped: &[Step]) -> Result<(), Failure> {
        for _ in 0..steps {
            let step = self.any_step();
            if !skipped.contains(&step) {
                Box::pin(self.take(step)).await?;
            }
        }
        Ok(())
    }

    fn any_step(&mut self) -> Step {
        let weighted = STEPS.iter().flat_map(|(step, weight)| std::iter::repeat_n(*step, *weight));
        let choices: Vec<Step> = weighted.collect();
        choices[self.random.index(choices.len())]
    }

    /// Plays the steps of a script, and leaves the cluster with all its nodes and replicas.
    pub(super) async fn prepare(&mut self, script: &Script) -> Result<(), Failure> {
        let calm_steps = script.steps / 3;
        self.play(script.steps - calm_steps).await?;
        self.site.calm().await?;
        self.play_calmly(calm_steps).await
    }

    async fn take(&mut self, step: Step) -> Result<(), Failure> {
        // The first partition gets most steps, so the others are idle for long.
        let partition = if self.random.one_in(2) { 0 } else { self.any_partition() };
        let who = self.random.index(self.transactors.len());
        tracing::debug!(topic = %self.site.topic.name, ?step, partition, who, "a witness takes a step");
        self.site.run.count("witness: steps", 1);
        match step {
            Step::Write => self.write(partition).await?,
            Step::WriteInTransaction => self.write_in_transaction(who, partition).await?,
            Step::EndTransaction => {
                let ending = self.any_ending();
                self.end_transaction(who, ending).await?;
            }
            Step::Roll => {
                let which = if self.random.one_in(2) { Some(partition) } else { None };
                self.site.roll(which).await?;
            }
            Step::CommitOffsets => self.commit_offsets().await?,
            Step::Pause => sleep_ms(self.random.below(2000)).await,
            Step::Read => self.read().await?,
        }
        Ok(())
    }

    fn partitions(&self) -> Range<i32> {
        0..self.site.topic.partitions
    }

    pub(super) fn any_partition(&mut self) -> i32 {
        let partitions = Vec::from_iter(self.partitions());
        partitions[self.random.index(partitions.len())]
    }

    fn any_ending(&mut self) -> Ending {
        if self.random.one_in(2) { Ending::Commit } else { Ending::Abort }
    }

    /// The next steps begin while the node is down.
    async fn kill_for_a_moment(&mut self) -> Result<(), Failure> {
        self.site.all_ready().await?;
        let nodes = self.site.cluster.nodes();
        let node = Rc::clone(&nodes[self.random.index(nodes.len())]);
        let down = if self.random.one_in(3) { node.cut_power() } else { node.kill() };
        let for_ms = self.random.between(50, 3000);
        tracing::info!(node = node.name(), for_ms, "a witness kills a node");
        spawn_local(async move {
            sleep_ms(for_ms).await;
            drop(down);
        });
        Ok(())
    }

    /// A record without its offset.
    fn draft(&mut self, partition: i32, bytes: usize, transaction: Option<usize>) -> Written {
        self.records += 1;
        let key = if self.random.one_in(3) { 0 } else { self.records };
        let mut value = self.records.to_be_bytes().to_vec();
        value.resize(value.len() + bytes, b'.');
        let drafted_at = self.site.run.now();
        let key = Some(key.to_string());
        Written { partition, offset: -1, key, value, transaction, drafted_at }
    }

    pub(super) async fn write(&mut self, partition: i32) -> Result<(), Failure> {
        let bytes = self.random.index(400);
        self.write_bytes(partition, bytes).await
    }

    /// Writes without replacing the producer. Only a clock jump excuses a rejected sequence number.
    pub(super) async fn write_in_sequence(&mut self, partition: i32) -> Result<(), Failure> {
        let record = self.draft(partition, 0, None);
        match in_time(&self.site, "a write", send(&mut self.writer, record)).await? {
            Ok(record) => self.ledger.add(record),
            Err(why) if self.site.run.has_happened("clock-jump") => tolerate(&self.site, &why)?,
            Err(why) => return Err(why.into()),
        }
        Ok(())
    }

    pub(super) async fn write_ballast(&mut self, mib: u8) -> Result<(), Failure> {
        for _ in 0..(usize::from(mib) << 20) / BALLAST_BYTES {
            self.write_bytes(0, BALLAST_BYTES).await?;
        }
        Ok(())
    }

    async fn write_bytes(&mut self, partition: i32, bytes: usize) -> Result<(), Failure> {
        for _ in 0..ATTEMPTS_MAX {
            let record = self.draft(partition, bytes, None);
            match in_time(&self.site, "a write", send(&mut self.writer, record)).await? {
                Ok(record) => {
                    self.ledger.add(record);
                    return Ok(());
                }
                Err(why) => tolerate(&self.site, &why)?,
            }
        }
        Err(self.rejected_each_time("write"))
    }

    fn rejected_each_time(&self, what: &str) -> Failure {
        let name = &self.site.topic.name;
        let why = self.site.run.troubles.borrow().get(name).cloned().unwrap_or_default();
        Rule::Recovery.broken(format!("{name} rejects a {what} {ATTEMPTS_MAX} times: {why}"))
    }

    /// After an error the transaction is aborted.
    async fn write_in_transaction(&mut self, who: usize, partition: i32) -> Result<(), Failure> {
        let is_new = self.transactors[who].open.is_none();
        let transaction = *self.transactors[who].open.get_or_insert_with(|| self.ledger.begin());
        let bytes = self.random.index(400);
        let record = self.draft(partition, bytes, Some(transaction));
        let producer = &mut self.transactors[who].producer;
        let writing = async {
            if is_new {
                producer.begin().await?;
            }
            send(producer, record).await
        };
        match in_time(&self.site, "a write in a transaction", writing).await? {
            Ok(record) => self.ledger.add(record),
            Err(why) => {
                self.note_end(transaction, Outcome::Aborted);
                self.restart(who, &why).await?;
            }
        }
        Ok(())
    }

    /// Returns whether a transaction was committed.
    async fn end_transaction(&mut self, who: usize, ending: Ending) -> Result<bool, Failure> {
        let Some(transaction) = self.transactors[who].open.take() else { return Ok(false) };
        let producer = &mut self.transactors[who].producer;
        let request = async {
            match ending {
                Ending::Commit => producer.commit().await,
                Ending::Abort => producer.abort().await,
            }
        };
        let result = in_time(&self.site, "the end of a transaction", request).await?;
        let outcome = match (ending, &result) {
            (Ending::Commit, Ok(())) => Outcome::Committed,
            (Ending::Commit, Err(_)) => Outcome::Unknown,
            (Ending::Abort, _) => Outcome::Aborted,
        };
        self.note_end(transaction, outcome);
        if let Err(why) = result {
            self.restart(who, &why).await?;
        }
        Ok(outcome == Outcome::Committed)
    }

    fn note_end(&mut self, transaction: usize, outcome: Outcome) {
        tracing::debug!(topic = %self.site.topic.name, transaction, ?outcome, "a transaction ends");
        self.ledger.end(transaction, outcome);
    }

    /// Replaces a producer, as an application does after a fatal error.
    async fn restart(&mut self, who: usize, why: &Error) -> Result<(), Failure> {
        tolerate(&self.site, why)?;
        let settings = self.transactors[who].settings.clone();
        self.transactors[who] = Transactor::start(&self.site, settings).await?;
        Ok(())
    }

    pub(super) async fn end_transactions(&mut self) -> Result<(), Failure> {
        for who in 0..self.transactors.len() {
            let ending = self.any_ending();
            Box::pin(self.end_transaction(who, ending)).await?;
        }
        Ok(())
    }

    /// This must not publish the records of the producer's earlier transactions.
    async fn commit_in(&mut self, who: usize, partition: i32) -> Result<(), Failure> {
        for _ in 0..ATTEMPTS_MAX {
            self.write_in_transaction(who, partition).await?;
            if self.end_transaction(who, Ending::Commit).await? {
                return Ok(());
            }
        }
        Err(self.rejected_each_time("transaction"))
    }

    /// Gives the first partition a manifest. The last one stays open, and so keeps their tails.
    pub(super) async fn fold(&mut self) -> Result<(), Failure> {
        for _ in 0..SEGMENTS_FOR_MANIFEST {
            for partition in self.partitions() {
                self.write(partition).await?;
            }
            let step = [Step::WriteInTransaction, Step::EndTransaction][self.random.index(2)];
            Box::pin(self.take(step)).await?;
            sleep_ms(self.random.below(800)).await;
            self.site.roll(Some(0)).await?;
        }
        self.site.hope_for("a manifest", |_revision, sealed| sealed.is_folded()).await;
        Ok(())
    }

    /// Lets compaction run twice, because only the second run removes markers.
    pub(super) async fn compact(&mut self) -> Result<(), Failure> {
        self.end_transactions().await?;
        for _ in 0..2 {
            let mut newest = 0;
            for (key, _) in self.site.chains().await?[0].sealed() {
                newest = newest.max(key.revision);
            }
            self.write(0).await?;
            self.site.roll(None).await?;
            self.site.hope_for("a compaction", |revision, _sealed| revision > newest).await;
        }
        Ok(())
    }

    /// The end of each partition.
    async fn ends(&mut self, isolation: Isolation) -> Result<BTreeMap<i32, i64>, Failure> {
        let topic = self.site.topic.name.as_str();
        let mut all = BTreeMap::new();
        for partition in 0..self.site.topic.partitions {
            let ask =
                async |session: &mut Session| bounds(session, topic, partition, isolation).await;
            let asking = self.session.persist(ask);
            all.insert(partition, in_time(&self.site, "ListOffsets", asking).await??.end);
        }
        Ok(all)
    }

    /// The group has read all that there is.
    pub(super) async fn commit_offsets(&mut self) -> Result<(), Failure> {
        let ends = self.ends(Isolation::Uncommitted).await?;
        let positions: BTreeMap<i32, Position> =
            ends.into_iter().map(|(partition, end)| (partition, Position::at(end))).collect();
        let committer = Committer::outside(&self.name);
        let topic = self.site.topic.name.as_str();
        let commit = async |session: &mut Session| {
            commit_offsets(session, &committer, topic, &positions).await
        };
        Ok(in_time(&self.site, "OffsetCommit", self.session.persist(commit)).await??)
    }

    /// Reads and judges all that is stable.
    pub(super) async fn read(&mut self) -> Result<(), Failure> {
        let stable = self.ends(Isolation::Committed).await?;
        self.judge(&stable).await
    }

    async fn judge(&mut self, stable: &BTreeMap<i32, i64>) -> Result<(), Failure> {
        let topic = &self.site.topic.name;
        let mut reads = Vec::new();
        for partition in self.partitions() {
            let reading = read_all(&mut self.session, topic, partition, Isolation::Committed);
            let records = in_time(&self.site, "a read", reading).await??;
            self.site.run.count("witness: records judged", records.len() as u64);
            let stable_end = stable.get(&partition).copied();
            reads.push(PartitionRead { partition, records, start: 0, stable_end });
        }
        self.ledger.judge(topic, &reads)
    }

    /// Notes that a partition has only these offsets, and continues at their end.
    pub(super) fn keeps(&mut self, partition: i32, offsets: &Range<i64>) {
        tracing::info!(topic = %self.site.topic.name, partition, ?offsets, "a plan keeps offsets");
        self.ledger.give_up(partition, &(0..offsets.start));
        self.ledger.give_up(partition, &(offsets.end..i64::MAX));
        self.reused_from.insert(partition, offsets.end);
    }

    /// Notes what a plan says about transactions.
    pub(super) fn excuse(&mut self, cuts: &[PlannedCut]) {
        // The name of a fork begins with that of its source.
        for cut in cuts.iter().filter(|cut| cut.topic.starts_with(&self.name)) {
            tracing::info!(?cut, "a plan cuts a log");
            self.site.run.count("witness: transactions in plans", cut.transactions.len() as u64);
            self.ledger.excuse(cut);
        }
    }

    /// Notes the cuts of a plan that gives up records which only a node or a disk had.
    pub(super) fn loses(&mut self, cuts: &[PlannedCut]) {
        self.excuse(cuts);
        for cut in cuts {
            if cut.topic != self.site.topic.name {
                continue;
            }
            match cut.to {
                Some(to) => self.ledger.give_up(cut.partition.0, &(cut.from.0..to.0)),
                None => self.keeps(cut.partition.0, &(0..cut.from.0)),
            }
        }
        self.ledger.divide_open();
    }

    /// Continues in another topic with the same transactional ids, which aborts open transactions.
    pub(super) async fn follow(&mut self, fork: String, ledger: Ledger) -> Result<(), Failure> {
        self.site.topic.name = fork;
        self.ledger = ledger;
        self.session = session_at(&self.site);
        self.writer = producer_at(&self.site, Guarantee::Idempotent).await?;
        for transactor in &mut self.transactors {
            *transactor = Transactor::start(&self.site, transactor.settings.clone()).await?;
        }
        Ok(())
    }

    /// A coordinator learns of a cut a moment after the command has ended.
    pub(super) async fn check_group_before(
        &self,
        reused_from: &BTreeMap<i32, i64>,
    ) -> Result<(), Failure> {
        let partitions = Vec::from_iter(self.partitions());
        let Self { site, name, .. } = self;
        let attempt = async || {
            let mut session = session_at(site);
            let asked = committed_offsets(&mut session, name, &site.topic.name, &partitions).await;
            for (partition, Position { offset, .. }) in asked.map_err(|why| why.to_string())? {
                if let Some(cut) = reused_from.get(&partition).filter(|cut| offset > **cut) {
                    return Err(format!(
                        "it is at {offset} of partition {partition}, cut at {cut}"
                    ));
                }
            }
            Ok(())
        };
        let wanted = format!("the group {name} is not beyond a cut");
        eventually(&site.run, Rule::History, &wanted, attempt).await
    }

    /// Old and new producers write to every partition, and then the whole log is judged.
    pub(super) async fn finish(&mut self) -> Result<(), Failure> {
        self.write_everywhere().await?;
        Box::pin(self.check_group_before(&self.reused_from)).await?;
        self.read_back().await
    }

    pub(super) async fn write_everywhere(&mut self) -> Result<(), Failure> {
        // An open transaction may get more records before its producer learns of the cut.
        for _ in 0..self.random.below(3) {
            Box::pin(self.take(Step::WriteInTransaction)).await?;
        }
        self.end_transactions().await?;
        for partition in self.partitions() {
            for who in 0..self.transactors.len() {
                Box::pin(self.commit_in(who, partition)).await?;
            }
            self.write(partition).await?;
        }
        self.writer = producer_at(&self.site, Guarantee::Idempotent).await?;
        for partition in self.partitions() {
            self.write(partition).await?;
        }
        Ok(())
    }

    /// Judges the whole log as soon as its transactions have their markers.
    pub(super) async fn read_back(&mut self) -> Result<(), Failure> {
        self.all_stable().await?;
        self.judge(&BTreeMap::new()).await
    }

    pub(super) async fn all_stable(&mut self) -> Result<(), Failure> {
        let site = self.site.clone();
        let ends = self.ends(Isolation::Uncommitted).await?;
        let attempt = async || {
            let stable = self.ends(Isolation::Committed).await.map_err(|failure| failure.what)?;
            if ends.iter().all(|(partition, end)| stable[partition] >= *end) {
                return Ok(());
            }
            Err(format!("its partitions end at {ends:?}, but are stable up to {stable:?}"))
        };
        let wanted = format!("{} has no open transaction", site.topic.name);
        eventually(&site.run, Rule::Recovery, &wanted, attempt).await
    }
}

async fn send(producer: &mut Producer, record: Written) -> Result<Written, Error> {
    let sending = producer.send(record.partition, record.key.as_deref(), Some(&record.value));
    let offset = Box::pin(sending).await?;
    Ok(Written { offset, ..record })
}
